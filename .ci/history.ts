/** What a plan takes from git: the turn of the commit, and what has changed. It needs no other branch, and works in a shallow clone. */
import { execFileSync, spawnSync } from 'node:child_process'

export const COMMITS_PER_TURN = 50
/** Changes count as recent in their own turn, and in this many after it. */
const RECENT_TURNS = 2

/** The number of changed lines, by path. */
export type Changes = ReadonlyMap<string, number>

export interface Position {
  readonly commit: string
  readonly turn: number
  /** How many further commits have the same turn. */
  readonly commitsLeft: number
  /** The base of the recent changes. It is the same for a whole turn. */
  readonly base: string
}

const git = (cwd: string, ...args: string[]): string => execFileSync('git', args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 })

export function positionOf(clone: string): Position {
  const commits = git(clone, 'rev-list', '--first-parent', '--reverse', 'HEAD').trim().split('\n')
  const turn = Math.floor((commits.length - 1) / COMMITS_PER_TURN)
  return {
    commit: commits.at(-1)!,
    turn,
    commitsLeft: (turn + 1) * COMMITS_PER_TURN - commits.length,
    base: commits[Math.max(0, turn - RECENT_TURNS) * COMMITS_PER_TURN]!,
  }
}

export function hasCommit(clone: string, revision: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${revision}^{commit}`], { cwd: clone }).status === 0
}

/** Includes what is not committed. A binary or untracked file counts as one line. */
export function changesSince(clone: string, base: string): Changes {
  const untracked = git(clone, 'ls-files', '-z', '--others', '--exclude-standard').split('\0').slice(0, -1)
  const changes = new Map(untracked.map(path => [path, 1]))
  for (const entry of git(clone, 'diff', '-z', '--numstat', '--no-renames', '--merge-base', base, '--').split('\0').slice(0, -1)) {
    const [added, removed, ...path] = entry.split('\t')
    changes.set(path.join('\t'), Number(added) + Number(removed) || 1)
  }
  return changes
}
