/** The report of a release: a table with one line for each run of a stage. Lines are only added, so a pass never erases a failure. */
import { execFileSync, spawnSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Stage, Suite } from './stage.ts'
import { install, usual } from './usual.ts'

const FOLDER = '.ci/reports'
/** People write the notes. */
const HEADER = 'stage\tcommit\tseed\tresult\tnote\n'
const withoutReports = ['--', '.', `:!${FOLDER}`]
const usualStages: ReadonlySet<Stage> = new Set(usual.flatMap(({ stages }) => stages))

export interface Result {
  readonly stage: string
  readonly commit: string
  readonly seed: number
  readonly result: string
}

/** Returns undefined if the work tree has changes other than to reports. */
export function cleanCommitOf(clone: string): string | undefined {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: clone, encoding: 'utf8' }).trim()
  return git('status', '--porcelain', ...withoutReports) === '' ? git('rev-parse', '--short=8', 'HEAD') : undefined
}

export class ReleaseReport {
  /** That of package.json. */
  readonly version: string
  /** From the root of the clone. */
  readonly file: string
  readonly #clone: string

  constructor(clone: string) {
    this.version = (JSON.parse(readFileSync(join(clone, 'package.json'), 'utf8')) as { version: string }).version
    this.file = `${FOLDER}/${this.version}.tsv`
    this.#clone = clone
  }

  get exists(): boolean {
    return existsSync(join(this.#clone, this.file))
  }

  add({ stage, commit, seed, result }: Result): void {
    mkdirSync(join(this.#clone, FOLDER), { recursive: true })
    appendFileSync(join(this.#clone, this.file), `${this.exists ? '' : HEADER}${[stage, commit, seed, result].join('\t')}\n`)
  }

  /**
   * Returns the stages that a release still needs, each with a line that says why. The last result of a stage must be a pass, and for
   * the usual list one on the present code. `install` is about the machine, so it is not reported.
   */
  lacking(suites: readonly Suite[]): Map<Stage, string> {
    const last = new Map(this.#results().map(result => [result.stage, result]))
    const commits = new Set(last.values().map(({ commit }) => commit))
    const present = new Set(commits.values().filter(commit => this.#hasPresentCode(commit)))
    const lacking = new Map<Stage, string>()
    for (const stage of suites.flatMap(({ stages }) => stages).filter(one => one !== install)) {
      const found = last.get(stage.name)
      if (found === undefined) lacking.set(stage, `not run: ${stage.name}`)
      else if (found.result !== 'passed') lacking.set(stage, `failed: ${stage.name} (on ${found.commit})`)
      else if (usualStages.has(stage) && !present.has(found.commit))
        lacking.set(stage, `not run on this code: ${stage.name} (passed on ${found.commit})`)
    }
    return lacking
  }

  #results(): Result[] {
    const lines = this.exists ? readFileSync(join(this.#clone, this.file), 'utf8').trimEnd().split('\n') : []
    return lines.slice(1).map(line => {
      const [, stage, commit, seed, result] = /^(\S+)\t([\da-f]+)\t(\d+)\t(passed|failed)(\t|$)/.exec(line) ?? []
      if (stage === undefined) throw new Error(`${this.file} has a line that is no result: ${line.slice(0, 80)}`)
      return { stage, commit: commit!, seed: Number(seed), result: result! }
    })
  }

  /** Is false for a commit that the clone lacks. */
  #hasPresentCode(commit: string): boolean {
    return spawnSync('git', ['diff', '--quiet', commit, ...withoutReports], { cwd: this.#clone }).status === 0
  }
}
