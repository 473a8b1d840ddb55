/**
 * The sockets of lifelines: idle connections between brokers that the operating system closes when a process ends, so that a crash is
 * noticed at once. `storage/cluster/lifelines.ts` uses them (docs/internals/FORMATS.md, "Requests between brokers").
 */
import { isIP } from 'node:net'
import { connect as connectWithTls } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import type { Lifeline, LifelineEnd, Pulse } from '../../storage/cluster/context.ts'
import type { Clock, Timer } from '../../storage/env.ts'
import type { Address } from '../config/setting.ts'
import { addresseeOf, lifelineProtocol, peerProtocol, provenKey } from './identity.ts'
import type { PeerIdentity } from './identity.ts'

/** The broker to connect to, at one of its addresses, and this broker's own identity. */
interface Target {
  readonly address: Address
  readonly key: string
  readonly identity: PeerIdentity
}

export interface LifelineOptions extends Target {
  readonly clock: Clock
  readonly signal: AbortSignal
}

const HERE = 0
const LEAVING = 1
const PULSES: Readonly<Record<Pulse, number>> = { hearing: 2, deaf: 3 }
/** Proxies close connections without traffic. */
const KEEP_ALIVE_MS = 20_000
const CONNECT_MS = 3000
/** Time limit for the handshake. It is long because the other end may be busy, and may have to read the journal. */
const HANDSHAKE_MS = 15_000
/** How long to wait for a proxy to close a connection for which it has no destination. */
const KNOCK_MS = 1000

/**
 * Opens a lifeline. Resolves to null if the broker cannot be reached at this address. If the peer's release has no lifelines, it resolves
 * only when the connection closes.
 */
export function openLifeline({ clock, signal, ...target }: LifelineOptions): Promise<Lifeline | null> {
  const { promise, resolve } = Promise.withResolvers<Lifeline | null>()
  const socket = connectTo(target, [lifelineProtocol])
  const lifeline = lifelineOf(socket)
  const giveUp = (): void => void socket.destroy()
  let timer: Timer = clock.schedule(CONNECT_MS, giveUp)
  const after = (ms: number, task: () => void): void => {
    timer.cancel()
    timer = clock.schedule(ms, task)
  }
  // Only this end sends keep-alives, since a process that dies with unread bytes resets the connection instead of closing it.
  const keepAlive = (): void => {
    if (socket.writable) socket.write(Uint8Array.of(HERE))
    after(KEEP_ALIVE_MS, keepAlive)
  }
  signal.addEventListener('abort', giveUp)
  socket.once('connect', () => after(HANDSHAKE_MS, giveUp))
  socket.once('secureConnect', () => {
    if (provenKey(socket) !== target.key) return giveUp()
    socket.once('data', () => {
      signal.removeEventListener('abort', giveUp)
      after(KEEP_ALIVE_MS, keepAlive)
      resolve(lifeline)
    })
  })
  socket.once('close', () => {
    signal.removeEventListener('abort', giveUp)
    timer.cancel()
    resolve(null)
  })
  return promise
}

/** Accepts a lifeline on a socket whose other end has proved that it is a live broker. */
export function acceptLifeline(socket: TLSSocket): Lifeline {
  socket.write(Uint8Array.of(HERE))
  return lifelineOf(socket)
}

/**
 * Whether the broker is gone from the address: a connection is refused, or two in a row are closed during the handshake, as by a proxy that
 * accepts before it tries the destination. False if the connections hang, or if the host is unknown or unreachable.
 */
export async function isRefused(target: Target): Promise<boolean> {
  const first = await knock(target)
  return (first === 'closed' ? await knock(target) : first) !== 'other'
}

function knock(target: Target): Promise<'refused' | 'closed' | 'other'> {
  return new Promise(resolve => {
    const socket = connectTo(target, []).setTimeout(CONNECT_MS)
    let isAccepted = false
    socket.once('connect', () => {
      isAccepted = true
      socket.setTimeout(KNOCK_MS)
    })
    socket.once('secureConnect', () => {
      resolve('other')
      socket.resume().end()
    })
    socket.on('timeout', () => {
      resolve('other')
      socket.destroy()
    })
    // A name may have several addresses, such as one of IPv6 that this machine cannot use.
    socket.on('error', (error: Error) => {
      const errors = (error instanceof AggregateError ? error.errors : [error]) as NodeJS.ErrnoException[]
      if (errors.some(({ code }) => code === 'ECONNREFUSED') && errors.every(({ code }) => code !== 'ETIMEDOUT')) resolve('refused')
    })
    socket.on('close', () => resolve(isAccepted ? 'closed' : 'other'))
  })
}

function connectTo({ address: { host, port }, key, identity }: Target, protocols: readonly string[]): TLSSocket {
  const ALPNProtocols = [...protocols, peerProtocol, addresseeOf(key)]
  // The key is checked in place of a chain of certificates.
  const tls = { secureContext: identity.secureContext, rejectUnauthorized: false, ALPNProtocols }
  return connectWithTls({ host, port, ...tls, ...(isIP(host) === 0 && { servername: host }) })
}

function lifelineOf(socket: TLSSocket): Lifeline {
  const { promise: ended, resolve } = Promise.withResolvers<LifelineEnd>()
  socket.unref()
  let arrived: Pulse | null = null
  socket.on('data', (bytes: Buffer) => {
    if (bytes.includes(LEAVING)) resolve('left')
    if (bytes.includes(PULSES.hearing)) arrived = 'hearing'
    if (bytes.includes(PULSES.deaf)) arrived ??= 'deaf'
  })
  socket.on('error', () => resolve('broken'))
  socket.on('end', () => {
    resolve('closed')
    socket.destroy()
  })
  socket.on('close', () => resolve('broken'))
  return {
    ended,
    sendPulse(pulse) {
      if (socket.writable) socket.write(Uint8Array.of(PULSES[pulse]))
    },
    takePulse() {
      const pulse = arrived
      arrived = null
      return pulse
    },
    close(isLeaving) {
      if (isLeaving && socket.writable) socket.write(Uint8Array.of(LEAVING), () => socket.destroy())
      else socket.destroy()
    },
  }
}
