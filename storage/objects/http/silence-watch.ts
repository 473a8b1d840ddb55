/**
 * Finds connections that have died without a reset, because a gateway has forgotten them or their host has vanished, long before their
 * requests time out (ADR 18). Such connections die together. So a late request is only slow as long as another connection that would
 * have died with its own still receives bytes.
 */
import type { Clock } from '../../env.ts'

export interface WatchedConnection {
  /** Undefined until it is connected, and with a proxy. */
  readonly address: string | undefined
  readonly openedMs: number
  /** When it last received bytes of a response; -Infinity before the first. */
  readonly heardMs: number
}

const SILENCE_MS_MIN = 2000
/** A silence must be this many times as long as the slowest recent response. */
const SLACK = 3
/** With each response, earlier ones count this much less. */
const FADING = 0.97

export class SilenceWatch {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The connections of all pools to one server, each with the function that closes it. */
  readonly #connections = new Map<WatchedConnection, (error: Error) => void>()
  #slowestMs = 0

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** How long connections may be silent. It grows on a slow store, until only the timeouts of requests apply. */
  get silenceMs(): number {
    return Math.max(SILENCE_MS_MIN, SLACK * this.#slowestMs)
  }

  add(connection: WatchedConnection, close: (error: Error) => void): void {
    this.#connections.set(connection, close)
  }

  delete(connection: WatchedConnection): void {
    this.#connections.delete(connection)
  }

  /** Reports the time that a small request has taken. */
  answered(ms: number): void {
    this.#slowestMs = Math.max(ms, this.#slowestMs * FADING)
  }

  /** Whether the server has sent bytes on any open connection during the last `ms`. */
  hasAnswerWithin(ms: number): boolean {
    const sinceMs = this.#clock.monotonic() - ms
    return this.#connections.keys().some(({ heardMs }) => heardMs > sinceMs)
  }

  /** Whether the connection of a late request seems dead. */
  isDead(connection: WatchedConnection): boolean {
    const sinceMs = this.#clock.monotonic() - this.silenceMs
    const alive = [...this.#connections.keys()].filter(({ heardMs }) => heardMs > sinceMs)
    // A new connection is only given up for an address that answers. Otherwise a store that has become slow would finish no request.
    if (connection.heardMs === -Infinity && (connection.address === undefined || alive.length === 0)) return false
    return !alive.some(other => diesWith(connection, other))
  }

  /** Closes a dead connection, and all others to its address that have been silent as long. */
  closeWith(dead: WatchedConnection, error: Error): void {
    const sinceMs = this.#clock.monotonic() - this.silenceMs
    // The request may be of a kind that is slow at every address, so its repetition gets more time.
    this.#slowestMs = dead.heardMs === -Infinity ? this.silenceMs : this.silenceMs / 2
    const isSilent = ({ address, openedMs, heardMs }: WatchedConnection): boolean =>
      address === dead.address && Math.max(openedMs, heardMs) <= sinceMs
    for (const [, close] of [...this.#connections].filter(([other]) => other === dead || isSilent(other))) close(error)
  }
}

/** `dead` has worked until it was last heard, so its fault has also hit the connections to its address that were open by then. */
function diesWith(dead: WatchedConnection, other: WatchedConnection): boolean {
  return other.address === dead.address && (dead.heardMs === -Infinity || other.openedMs <= dead.heardMs)
}
