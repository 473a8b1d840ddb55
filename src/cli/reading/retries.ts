/** Lets a long-running command go on after a broker has restarted. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ApiError } from '../../contract/api-error.ts'
import type { Terminal } from '../terminal/terminal.ts'

const RESUME_MS = 60_000
const PAUSE_MS = 250
const transientCodes = ['STREAM_INTERRUPTED', 'NOT_READY', 'NOT_LEADER_OR_FOLLOWER', 'HTTP_502']

export class Retries {
  readonly #terminal: Terminal
  /** The deadline for retries. 0 before the first success, so that a wrong address fails at once; null while all works. */
  #untilMs: number | null = 0

  constructor(terminal: Terminal) {
    this.#terminal = terminal
  }

  noteSuccess(): void {
    this.#untilMs = null
  }

  /** Resolves when the next attempt may begin. Rejects with `error` if there is to be none. */
  async after(error: unknown): Promise<void> {
    if (!(error instanceof ApiError && (error.status === 503 || transientCodes.includes(error.code)))) throw error
    if (this.#untilMs === null) this.#terminal.note(`${error.message}; retrying`)
    this.#untilMs ??= Date.now() + RESUME_MS
    if (Date.now() > this.#untilMs) throw error
    await sleep(PAUSE_MS)
  }
}
