/**
 * The requests of one stream that wait for their parcels. A stream carries one client's requests from a front to the leaders, in order. No
 * other request of the stream to the same leader overtakes the waiting ones.
 */
import type { Incarnation } from '../../../storage/types.ts'
import type { Item, ParcelSender, Pointer } from './sender.ts'

export class Outbox {
  readonly #sender: ParcelSender
  /** By leader, oldest first. */
  readonly #waiting = new Map<Incarnation, Set<Item>>()

  constructor(sender: ParcelSender) {
    this.#sender = sender
  }

  /** Adds a request to a parcel, and calls `send` when it is the request's turn. Returns the result of `send`. */
  post<Reply>(
    to: Incarnation,
    content: Pick<Item, 'frame' | 'bytes' | 'memory'>,
    send: (pointer: Pointer | null) => Promise<Reply>,
  ): Promise<Reply> {
    const waiting = this.#waiting.getOrInsertComputed(to, () => new Set())
    return new Promise(resolve => {
      const item: Item = {
        ...content,
        isSent: false,
        send: pointer => {
          item.isSent = true
          waiting.delete(item)
          if (waiting.size === 0) this.#waiting.delete(to)
          resolve(send(pointer))
        },
      }
      waiting.add(item)
      this.#sender.add(to, item)
    })
  }

  /** Sends the waiting requests for this leader now, over the network instead of in a parcel. */
  flush(to: Incarnation): void {
    for (const item of this.#waiting.get(to) ?? []) item.send(null)
  }
}
