/**
 * A connection to another broker. No request is sent before the other end has proved, in the TLS handshake, that it has that broker's key.
 */
import { Connection } from '../client/connection.ts'
import type { ConnectionOptions } from '../client/connection.ts'
import { addresseeOf, forwardingProtocol, peerProtocol, provenKey } from './identity.ts'
import type { PeerIdentity } from './identity.ts'

export { PeerError, pendingMax, unanswered } from '../client/connection.ts'
export type { PeerFailure } from '../client/connection.ts'

export interface PeerConnectionOptions extends Pick<ConnectionOptions, 'addresses' | 'carrier' | 'clock' | 'isForwarding' | 'traffic'> {
  readonly key: string
  readonly identity: PeerIdentity
}

const responseBytesMax = 64 * 1024 * 1024
/** The response to a forwarded fetch is limited by the leader's `fetch.max.bytes`, which may be as high as this. */
const forwardedResponseBytesMax = 0x7fff_ffff
const connectMs = 3000
/** Through a tunnel, the handshake counts too. */
const carriedConnectMs = 10_000

export class PeerConnection extends Connection {
  constructor({ key, identity, ...options }: PeerConnectionOptions) {
    const isForwarding = options.isForwarding === true
    const ALPNProtocols = [peerProtocol, addresseeOf(key), ...(isForwarding ? [forwardingProtocol] : [])]
    super({
      ...options,
      // The key is checked in place of a chain of certificates.
      tls: { secureContext: identity.secureContext, rejectUnauthorized: false, ALPNProtocols },
      isWanted: socket => provenKey(socket) === key,
      clientId: 'bayou-broker',
      connectMs: options.carrier === undefined ? connectMs : carriedConnectMs,
      responseBytesMax: isForwarding ? forwardedResponseBytesMax : responseBytesMax,
    })
  }
}
