/** What a list of CI is made of. usual.ts and full.ts have the two lists. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { needsSource } from '../test/runner/bundle/build.ts'

export interface Stage {
  readonly name: string
  /** For bash, in the root of the checkout. `$FRESH_SEED` is the value of `--seed`, or 0, and `$FUZZ_SEED` is one more. */
  readonly command: string
  /** A folder outside of the repository that the stage reads. Without it, the stage fails, unless the run has `--without-data`. */
  readonly data?: string
  /** If it fails, no further stage starts. */
  readonly isGate?: boolean
  /** Loads the source from the bundle (test/runner/bundle/). */
  readonly usesBundle?: boolean
}

/**
 * How the stages of a suite run.
 * - `first`: beside each other, before all others.
 * - `alone`: with nothing beside them, because they measure time or memory, or have deadlines.
 * - `queued`: beside each other, from one queue for all such suites.
 * - `shared`: one after the other, so that they can share ports and builds, and beside other such suites.
 */
export type Mode = 'first' | 'alone' | 'queued' | 'shared'

export interface Suite {
  readonly name: string
  readonly mode: Mode
  readonly stages: readonly Stage[]
  /** Runs with the machine's own Node, and may lack tools. */
  readonly isAsNewcomer?: true
}

export const root = join(import.meta.dirname, '..')

export const stage = (name: string, ...commands: string[]): Stage => ({ name, command: commands.join('\n') })
export const gate = (name: string, command: string): Stage => ({ name, command, isGate: true })
export const matching = (pattern: string, ...exclude: string[]): string[] => globSync(pattern, { cwd: root, exclude }).sort()

/** Runs test files one after the other. Options may stand before them. Threads inherit the import, also after a test has changed its directory. */
export const tests = (...files: string[]): string =>
  `node --test --import "$PWD/test/support/whole-report.ts" --test-force-exit --test-timeout=1200000 --test-concurrency=1 ${files.join(' ')}`

/** A broker lowers the priority of its queries and threads, so other files would starve them unless all have the lowest. */
export const queuedFile = (file: string): Stage => ({ ...stage(file, `nice -n 19 ${tests(file)}`), usesBundle: !needsSource(file) })

export const failover = (faults: string, ...flags: string[]): string =>
  ['node test/failover/main.ts --fault-seconds 20', ...flags, `--only '${faults}'`].join(' ')

export const reference = (scenes: string, ...flags: string[]): string =>
  ['node test/reference/main.ts', ...flags, `--only '${scenes}'`].join(' ')
