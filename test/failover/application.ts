/** The process of one client's application. */
import { spawn } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'
import { HOLD_MS } from '../../src/front/leader-lookup.ts'
import { until } from './until.ts'
import type { Workload } from './workload.ts'

/** Follows an error if the last commit is longer ago than a front holds a request, as after a take-over on a very busy machine. */
export const LATE = 'after a long outage'

export class Application {
  readonly history: Workload
  readonly #input: Writable
  #committedMs = performance.now()
  #gapMs = 0
  #ackedMs = performance.now()
  #ackGapMs = 0

  /** With a `zone`, the clients name it, and the input has keys so large that reading it through the store pays. */
  constructor(history: Workload, [command, ...args]: readonly string[], brokers: string, zone: string, logFile: string) {
    this.history = history
    const child = spawn(command!, [...args, brokers, history.name, zone])
    this.#input = child.stdin
    process.once('exit', () => child.kill('SIGKILL'))
    child.once('exit', code => history.add(`error process exited with ${code}`))
    const log = (line: string): void => appendFileSync(logFile, `${new Date().toISOString()} ${line}\n`)
    createInterface({ input: child.stderr }).on('line', log)
    createInterface({ input: child.stdout }).on('line', line => {
      log(line)
      const isLate = line.startsWith('error') && performance.now() - this.#committedMs >= HOLD_MS
      history.add(isLate ? `${line} ${LATE}` : line)
      if (line.startsWith('acked')) {
        this.#ackGapMs = Math.max(this.#ackGapMs, performance.now() - this.#ackedMs)
        this.#ackedMs = performance.now()
      }
      if (!history.isCommit(line)) return
      this.#gapMs = Math.max(this.#gapMs, performance.now() - this.#committedMs)
      this.#committedMs = performance.now()
    })
  }

  /** Returns the longest time between two commits since the last call. */
  takeGapMs(): number {
    const gapMs = this.#gapMs
    this.#gapMs = 0
    return gapMs
  }

  /** Returns the longest time between two acknowledgements since the last call. */
  takeAckGapMs(): number {
    const gapMs = this.#ackGapMs
    this.#ackGapMs = 0
    return gapMs
  }

  /** Resolves when records that are not acknowledged yet have gone through all roles. */
  async progress(): Promise<void> {
    await until(`${this.history.name} produces and reads new records`, this.history.nextProgress())
  }

  /** Stops the producers, and resolves when their last records have been read. */
  async finish(): Promise<void> {
    this.#input.end()
    await until(`${this.history.name} reads its last records`, () => this.history.isFinished)
  }
}
