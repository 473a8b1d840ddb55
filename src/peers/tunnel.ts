/**
 * Carries the connections between two brokers through the store while the network between them is cut (ADR 14). It passes their TLS bytes
 * to the other broker's own listener, so they are authenticated and encrypted as on the network.
 */
import { Duplex } from 'node:stream'
import { MESSAGE_BYTES_MAX, Mailbox } from '../../storage/cluster/mailbox.ts'
import type { MailboxConfig } from '../../storage/cluster/mailbox.ts'

export interface TunnelConfig extends Omit<MailboxConfig, 'next' | 'received' | 'signal'> {
  /** Opens a connection to this broker's own listener. */
  readonly connectHere: () => Duplex
}

interface Frame {
  readonly bytes: Buffer
  readonly taken: (() => void) | undefined
}

const [OPEN, DATA, CLOSE] = [0, 1, 2]
/** The kind, the connection's id, and the length of the data. */
const HEADER_BYTES = 9
const DATA_BYTES_MAX = 64 * 1024
/** A connection is closed if its reader falls this far behind, because it must not hold up the others. */
const UNREAD_BYTES_MAX = 64 * 1024 * 1024
const CONNECTIONS_MAX = 1024

export class Tunnel {
  readonly #deps: TunnelConfig
  readonly #over = new AbortController()
  readonly #mailbox: Mailbox
  readonly #connections = new Map<number, Duplex>()
  #frames: Frame[] = []
  /** The older broker's connections have even ids. */
  #nextId: number
  #isOpen = false

  constructor(deps: TunnelConfig) {
    this.#deps = deps
    this.#nextId = deps.own.incarnation < deps.peer.incarnation ? 0 : 1
    const { signal } = this.#over
    this.#mailbox = new Mailbox({ ...deps, signal, next: () => this.#nextMessage(), received: message => this.#received(message) })
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Closing ends all connections. The tunnel can be opened again. */
  setOpen(isOpen: boolean): void {
    this.#isOpen = isOpen
    this.#mailbox.setReading(isOpen)
    if (isOpen) return
    this.#frames = []
    this.#disconnect()
  }

  /** Closes the tunnel for good. */
  end(): void {
    this.setOpen(false)
    this.#over.abort()
  }

  /** Returns a connection to the peer's listener. Only for an open tunnel. */
  connect(): Duplex {
    const id = (this.#nextId += 2)
    this.#send(OPEN, id)
    return this.#add(id)
  }

  #add(id: number): Duplex {
    const connection = new Duplex({
      writableHighWaterMark: MESSAGE_BYTES_MAX,
      read: () => undefined,
      writev: (chunks, done) => {
        let data = Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer))
        for (; data.length > DATA_BYTES_MAX; data = data.subarray(DATA_BYTES_MAX)) this.#send(DATA, id, data.subarray(0, DATA_BYTES_MAX))
        // A writer waits only when a whole message may be queued. Otherwise each of its writes would take a message of its own.
        const isFull = this.#frames.length * DATA_BYTES_MAX >= MESSAGE_BYTES_MAX
        this.#send(DATA, id, data, isFull ? done : undefined)
        if (!isFull) done()
      },
      destroy: (error, done) => {
        if (this.#connections.delete(id)) this.#send(CLOSE, id)
        done(error)
      },
    })
    this.#connections.set(id, connection)
    return connection.once('finish', () => connection.destroy())
  }

  #send(kind: number, id: number, data: Uint8Array = new Uint8Array(), taken?: () => void): void {
    if (!this.#isOpen) return
    const bytes = Buffer.allocUnsafe(HEADER_BYTES + data.length)
    bytes.writeUInt8(kind, 0)
    bytes.writeUInt32BE(id, 1)
    bytes.writeUInt32BE(data.length, 5)
    bytes.set(data, HEADER_BYTES)
    this.#frames.push({ bytes, taken })
    this.#mailbox.send()
  }

  #nextMessage(): Buffer[] {
    let size = 0
    const beyond = this.#frames.findIndex(({ bytes }) => (size += bytes.length) > MESSAGE_BYTES_MAX)
    const frames = this.#frames.splice(0, beyond === -1 ? Infinity : beyond)
    for (const { taken } of frames) taken?.()
    return frames.map(({ bytes }) => bytes)
  }

  #received(message: Uint8Array): void {
    for (let rest = Buffer.from(message); rest.length > 0 && this.#isOpen;) {
      const end = rest.length < HEADER_BYTES ? Infinity : HEADER_BYTES + rest.readUInt32BE(5)
      if (end > rest.length || rest[0]! > CLOSE) {
        this.#deps.failed(new Error('a message is damaged'))
        return this.#disconnect()
      }
      this.#handle(rest[0]!, rest.readUInt32BE(1), rest.subarray(HEADER_BYTES, end))
      rest = rest.subarray(end)
    }
  }

  #handle(kind: number, id: number, data: Buffer): void {
    const connection = this.#connections.get(id)
    if (connection !== undefined) {
      if (kind === DATA && connection.readableLength < UNREAD_BYTES_MAX) connection.push(data)
      else connection.destroy()
    } else if (kind === OPEN && this.#connections.size < CONNECTIONS_MAX) this.#accept(id)
    else if (kind !== CLOSE) this.#send(CLOSE, id)
  }

  #accept(id: number): void {
    const [far, near] = [this.#add(id), this.#deps.connectHere()]
    // The peer learns of a failure by the end of its connection.
    near.on('error', () => far.destroy())
    far.once('close', () => near.destroy())
    far.pipe(near).pipe(far)
  }

  #disconnect(): void {
    for (const connection of this.#connections.values()) connection.destroy()
  }
}
