/** The network between one broker and the store: a TCP proxy that can fail. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'

/** `resets` ends every connection. `hangs` holds all bytes back and delivers them afterwards, also those of requests that were given up. */
export type LinkState = 'works' | 'resets' | 'hangs'

export class StoreLink {
  readonly #sockets = new Set<Socket>()
  readonly #held: (() => void)[] = []
  #state: LinkState = 'works'

  /** Returns the URL that leads to the store at `endpoint`. */
  async listen(endpoint: string): Promise<string> {
    const server = createServer({ noDelay: true }, broker => {
      if (this.#state === 'resets') return void broker.resetAndDestroy()
      const store = connect({ host: '127.0.0.1', port: Number(new URL(endpoint).port), noDelay: true })
      this.#forward(broker, store)
      this.#forward(store, broker)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }

  set(state: LinkState): void {
    this.#state = state
    if (state === 'resets') for (const socket of this.#sockets) socket.destroy()
    if (state === 'works') for (const deliver of this.#held.splice(0)) deliver()
  }

  async whenWorking(): Promise<void> {
    if (this.#state !== 'works') await new Promise<void>(resolve => this.#held.push(resolve))
  }

  #forward(from: Socket, to: Socket): void {
    const pass = (deliver: () => void): void => (this.#state === 'hangs' ? void this.#held.push(deliver) : deliver())
    this.#sockets.add(from)
    from.on('data', chunk => pass(() => to.write(chunk)))
    from.on('error', () => from.destroy())
    from.on('close', () => {
      this.#sockets.delete(from)
      pass(() => to.end())
    })
  }
}
