/** Carries messages between two brokers through the store, once and in order. Each is a numbered object, which its reader deletes. */
import type { Clock } from '../env.ts'
import type { LaneId } from '../lane/types.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneMessageKey } from '../paths.ts'
import { Alarm } from '../tasks/alarm.ts'

export interface MailboxConfig {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly own: LaneId
  readonly peer: LaneId
  /** Returns the next message to send, of at most `MESSAGE_BYTES_MAX`, or no chunks if there is none. */
  readonly next: () => readonly Uint8Array[]
  readonly received: (message: Uint8Array) => void
  /** A request to the store has failed. Reads and writes are repeated, and what is not deleted goes with its lane. */
  readonly failed: (error: unknown) => void
  /** Aborts when one of the two brokers has gone. */
  readonly signal: AbortSignal
}

export const MESSAGE_BYTES_MAX = 2 * 1024 * 1024
/** The pause between two reads is this share of the time since the last message, within these limits. */
const POLL = { share: 0.1, msMin: 20, msMax: 500 }
/** The shortest time from one write to the next, which limits their cost. */
const WRITE_MS = 50
const RETRY_MS = 500

export class Mailbox {
  readonly #deps: MailboxConfig
  readonly #writer: Alarm
  readonly #reader: Alarm
  #isReading = false
  #usedMs = 0

  constructor(deps: MailboxConfig) {
    this.#deps = deps
    this.#writer = new Alarm(deps.clock, deps.signal)
    this.#reader = new Alarm(deps.clock, deps.signal)
    void this.#write()
    void this.#read()
  }

  /** Starts or stops polling for the peer's messages. They wait in the store meanwhile. */
  setReading(isReading: boolean): void {
    this.#isReading = isReading
    this.#expectMessage()
  }

  /** To be called when `next` has a message. */
  send(): void {
    this.#writer.ring()
  }

  #expectMessage(): void {
    this.#usedMs = this.#deps.clock.monotonic()
    this.#reader.ring()
  }

  async #write(): Promise<void> {
    const { store, clock, own, peer, next, signal } = this.#deps
    for (let number = 0; !signal.aborted;) {
      await this.#writer.wait(Infinity)
      for (let message = next(); message.length > 0 && !signal.aborted; message = next()) {
        const key = laneMessageKey(own.brokerId, own.incarnation, peer.incarnation, number++)
        await Promise.all([this.#repeat(() => store.put(key, message)), clock.sleep(WRITE_MS, signal)])
        this.#expectMessage()
      }
    }
  }

  async #read(): Promise<void> {
    const { store, clock, own, peer, received, failed, signal } = this.#deps
    for (let number = 0; !signal.aborted;) {
      const key = laneMessageKey(peer.brokerId, peer.incarnation, own.incarnation, number)
      const message = this.#isReading ? await this.#repeat(() => store.get(key, MESSAGE_BYTES_MAX)) : null
      if (message === null) {
        const pauseMs = Math.min(POLL.msMax, Math.max(POLL.msMin, POLL.share * (clock.monotonic() - this.#usedMs)))
        await this.#reader.wait(this.#isReading ? pauseMs : Infinity)
        continue
      }
      number++
      this.#usedMs = clock.monotonic()
      store.delete([key]).catch(failed)
      received(message)
    }
  }

  /** Returns null if the signal aborts before the request has succeeded. */
  async #repeat<T>(request: () => Promise<T>): Promise<T | null> {
    const { clock, failed, signal } = this.#deps
    while (!signal.aborted) {
      try {
        return await request()
      } catch (error) {
        failed(error)
        await clock.sleep(RETRY_MS, signal)
      }
    }
    return null
  }
}
