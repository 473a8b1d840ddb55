/** The record of CI: a file in the repository with one line of JSON for each stage, which has its newest result. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** From the root of a clone. */
export const recordFile = '.ci/results.jsonl'

export interface Result {
  readonly stage: string
  readonly result: 'passed' | 'failed'
  /** See keys.ts. */
  readonly key: string
  readonly commit: string
  readonly seed: number
  /** When the stage ended, in ISO 8601. */
  readonly at: string
  readonly seconds: number
  readonly cpuSeconds: number
  /** The load average of the last minute. */
  readonly load: number
}

export interface Entry extends Result {
  /** A commit on which the stage has both failed and passed with one key. */
  readonly flakyOn?: string | undefined
  /** Why it was flaky. */
  readonly cause?: string | undefined
}

/** Reads the file for each change, so that two runs can share it. */
export class RunRecord {
  readonly #file: string

  constructor(clone: string) {
    this.#file = join(clone, recordFile)
  }

  entries(): Map<string, Entry> {
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n') : []
    const entries = lines.filter(line => line.trim() !== '').map(line => this.#parse(line))
    return new Map(entries.map(entry => [entry.stage, entry]))
  }

  /** Replaces the stage's last result. A flaky stage stays flaky, also on later code, until its cause is named. */
  add(result: Result): void {
    this.#change(entries => {
      const last = entries.get(result.stage)
      const isSameCode = last?.key === result.key
      if (isSameCode && last.result !== result.result) entries.set(result.stage, { ...result, flakyOn: result.commit })
      else if (isSameCode || last?.cause === undefined) entries.set(result.stage, { ...result, flakyOn: last?.flakyOn, cause: last?.cause })
      else entries.set(result.stage, result)
    })
  }

  /** The cause stays beside the result until the stage has run on other code. */
  nameCause(stage: string, cause: string): void {
    this.#change(entries => entries.set(stage, { ...entries.get(stage)!, cause }))
  }

  /** Drops the results of stages that no longer exist. */
  keepOnly(stages: ReadonlySet<string>): void {
    this.#change(entries => entries.forEach((_, stage) => stages.has(stage) || entries.delete(stage)))
  }

  #parse(line: string): Entry {
    try {
      return JSON.parse(line) as Entry
    } catch {
      throw new Error(`${recordFile} has a line that is not JSON: ${line.slice(0, 80)}\nRestore the file from git.`)
    }
  }

  #change(change: (entries: Map<string, Entry>) => void): void {
    const entries = this.entries()
    change(entries)
    const lines = [...entries.keys()].sort().map(stage => `${JSON.stringify(entries.get(stage))}\n`)
    // A crash leaves the old file or the new one. git ignores the draft.
    const draft = `${this.#file}.${process.pid}.draft`
    writeFileSync(draft, lines.join(''))
    renameSync(draft, this.#file)
  }
}
