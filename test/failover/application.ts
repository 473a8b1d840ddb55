/** The process of one client's application. */
import { spawn } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'
import { PARTITIONS } from './history.ts'
import type { History } from './history.ts'
import { until } from './until.ts'

/** More records than can be durable without an acknowledgement when a fault begins. */
const NEW_RECORDS = 10

export class Application {
  readonly history: History
  readonly #input: Writable
  #committedMs = performance.now()
  #gapMs = 0

  constructor(history: History, [command, ...args]: readonly string[], brokers: string, logFile: string) {
    this.history = history
    const child = spawn(command!, [...args, brokers, history.name])
    this.#input = child.stdin
    process.once('exit', () => child.kill('SIGKILL'))
    child.once('exit', code => history.add(`error process exited with ${code}`))
    const log = (line: string): void => appendFileSync(logFile, `${new Date().toISOString()} ${line}\n`)
    createInterface({ input: child.stderr }).on('line', log)
    createInterface({ input: child.stdout }).on('line', line => {
      log(line)
      history.add(line)
      if (!line.startsWith('committed')) return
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

  /** Resolves when records that are not acknowledged yet have been copied and read. */
  async progress(): Promise<void> {
    const { history } = this
    const number = history.acked.length + NEW_RECORDS
    await until(`${history.name} produces, copies and reads ${number}`, () => history.hasRead(number))
  }

  /** Stops the producer, and resolves when its last records have been copied and read. */
  async finish(): Promise<void> {
    const { history } = this
    this.#input.end()
    await until(`${history.name} reads its last records`, () => history.sent !== null && history.hasRead(history.sent - PARTITIONS))
  }
}
