/**
 * Keeps the sockets of deletions and large writes open for a while after their timeout, because MinIO cancels a request whose socket closes.
 * It stops asking a vanished host for data only when one of these requests has waited 10 s for that host. Until then, each read waits as
 * long, and times out (ADR 18). Other requests do not linger, since they would only compete for the lock on their key.
 */
import type { Socket } from 'node:net'
import type { Clock } from '../../env.ts'

const LINGER_MS = 15_000
/** Further sockets are closed at once, so that a store that is overloaded can drop their requests. */
const SOCKETS_MAX = 32

export class LingeringSockets {
  readonly #clock: Clock
  readonly #sockets = new Set<Socket>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(socket: Socket): void {
    if (this.#sockets.size >= SOCKETS_MAX) return void socket.destroy()
    const timer = this.#clock.schedule(LINGER_MS, () => socket.destroy())
    this.#sockets.add(socket)
    socket.unref().once('close', () => {
      timer.cancel()
      this.#sockets.delete(socket)
    })
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
