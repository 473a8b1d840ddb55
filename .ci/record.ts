/** The record of which stage has passed or failed on which code: a file with a line of JSON for each result, which only grows. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'

export interface Entry {
  readonly stage: string
  /** See keys.ts. */
  readonly key: string
  readonly commit: string
  readonly seed: number
  readonly result: 'passed' | 'failed'
  readonly seconds: number
  readonly cpuSeconds: number
  /** The load average of the last minute. */
  readonly load: number
  /** The file with the output. */
  readonly log: string
}

/** Explains all that was unsteady about a stage so far. */
export interface Cause {
  readonly stage: string
  readonly cause: string
}

export class RunRecord {
  readonly #file: string
  readonly #lines: (Entry | Cause)[]

  constructor(file: string) {
    this.#file = file
    // A line without its end is from a machine that stopped while it was written.
    const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []
    this.#lines = lines.filter(line => line.endsWith('}')).map(line => JSON.parse(line) as Entry | Cause)
  }

  add(line: Entry | Cause): void {
    mkdirSync(dirname(this.#file), { recursive: true })
    appendFileSync(this.#file, `\n${JSON.stringify({ at: new Date(), ...line })}`)
    this.#lines.push(line)
  }

  /** The last result on this code or, without a key, on any. */
  last(stage: string, key?: string): Entry | undefined {
    return this.#lines.findLast((line): line is Entry => line.stage === stage && 'key' in line && (key ?? line.key) === line.key)
  }

  /** Returns a failure on code on which the stage has passed too, unless its cause was named since. Later changes of the code do not clear it. */
  unsteady(stage: string): Entry | undefined {
    const passed = new Set<string>()
    let failures: Entry[] = []
    for (const line of this.#lines) {
      if (line.stage !== stage) continue
      if ('cause' in line) failures = []
      else if (line.result === 'failed') failures.push(line)
      else passed.add(line.key)
    }
    return failures.find(({ key }) => passed.has(key))
  }
}
