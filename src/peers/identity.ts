/**
 * The key with which a broker process proves who it is (ADR 29). The journal lists its public half; the private half exists only in memory.
 * TLS needs a certificate around the key, so there is a minimal one (RFC 8410). Nothing in it is checked except the key.
 */
import { X509Certificate, generateKeyPairSync, hash, sign } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import type { SecureContext, TLSSocket } from 'node:tls'

/** The application protocol (ALPN) of connections between brokers. */
export const peerProtocol = 'bayou-peer/1'
/** Offered in addition by a front for its forwarding connection, on which responses come in any order. */
export const forwardingProtocol = 'bayou-link/1'
/** Offered in addition for a lifeline: an idle connection that carries no requests, and whose closing shows that the peer has ended. */
export const lifelineProtocol = 'bayou-lifeline/1'

/**
 * Returns a second ALPN name for the ClientHello, which identifies the broker being called. It shows that the sender has read the journal
 * or overheard a broker. That is not authentication, but it lets the broker refuse all other senders without a handshake.
 */
export function addresseeOf(key: string): string {
  return hash('sha256', key, 'base64url')
}

export class PeerIdentity {
  readonly #pair = generateKeyPairSync('ed25519')
  /** The public key as the journal lists it. */
  readonly key = keyText(this.#pair.publicKey)
  #context: SecureContext | null = null

  /** For both ends of a connection. With one small key share, the ClientHello fits into any packet. */
  get secureContext(): SecureContext {
    const { publicKey, privateKey } = this.#pair
    return (this.#context ??= createSecureContext({
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
      cert: selfSigned(publicKey, privateKey),
      ca: [],
      minVersion: 'TLSv1.3',
      sigalgs: 'ed25519',
      ecdhCurve: 'X25519',
    }))
  }
}

/** The key that the other end has proved to own in a complete handshake; null if it has shown none. */
export function provenKey(socket: TLSSocket): string | null {
  const key = socket.getPeerX509Certificate()?.publicKey
  return key?.asymmetricKeyType === 'ed25519' ? keyText(key) : null
}

/** The 32 bytes of the key in base64url. */
function keyText(publicKey: KeyObject): string {
  return publicKey.export({ format: 'jwk' }).x!
}

const tags = { integer: 0x02, bits: 0x03, oid: 0x06, utf8: 0x0c, utcTime: 0x17, time: 0x18, sequence: 0x30, set: 0x31 }

function selfSigned(publicKey: KeyObject, privateKey: KeyObject): string {
  const ed25519 = der('sequence', der('oid', Buffer.of(43, 101, 112)))
  const commonName = der('oid', Buffer.of(85, 4, 3))
  const name = der('sequence', der('set', der('sequence', commonName, der('utf8', Buffer.from('bayou')))))
  const validity = der('sequence', der('utcTime', Buffer.from('700101000000Z')), der('time', Buffer.from('99991231235959Z')))
  const key = publicKey.export({ type: 'spki', format: 'der' })
  const signed = der('sequence', der('integer', Buffer.of(1)), ed25519, name, validity, name, key)
  return new X509Certificate(der('sequence', signed, ed25519, der('bits', Buffer.of(0), sign(null, signed, privateKey)))).toString()
}

/** A DER value with less than 256 bytes of content. */
function der(tag: keyof typeof tags, ...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  const length = content.length < 0x80 ? [content.length] : [0x81, content.length]
  return Buffer.concat([Buffer.of(tags[tag], ...length), content])
}
