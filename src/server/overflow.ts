/**
 * Connections beyond the limits, while there are other brokers. Clients must not be able to keep those out, and only the first bytes tell
 * them apart. A broker sends these at once, so few places and a short time are enough.
 */
import type { Socket } from 'node:net'
import type { Clock } from '../../storage/env.ts'

/** Beyond it, the socket that came first is closed. */
const socketsMax = 256
const waitMs = 1000

export class Overflow {
  readonly #clock: Clock
  readonly #sockets = new Set<Socket>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Closes the socket and calls `refused`, unless `divert` takes it over when it sees the first bytes. */
  add(socket: Socket, divert: (first: Buffer) => boolean, refused: () => void): void {
    const timer = this.#clock.schedule(waitMs, () => socket.destroy())
    const leave = (): void => {
      timer.cancel()
      this.#sockets.delete(socket)
    }
    socket.once('close', leave).once('close', refused)
    socket.once('data', (first: Buffer) => {
      leave()
      if (divert(first)) socket.off('close', refused)
      else socket.destroy()
    })
    socket.resume()
    if (this.#sockets.add(socket).size > socketsMax) this.#sockets.delete(this.#sockets.values().next().value!.destroy())
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
