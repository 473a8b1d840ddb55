/**
 * The TLS handshakes of one listener. A client that is slow or sends garbage costs one of a limited number of places, for a limited time,
 * and one log line per interval.
 */
import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import { createServer } from 'node:tls'
import type { SecureContextOptions, Server, TLSSocket } from 'node:tls'
import type { Config } from '../config/settings.ts'
import { distinguishedName } from '../security/distinguished-name.ts'
import { LiveCertificates } from '../security/live-certificates.ts'
import type { LiveCertificatesOptions } from '../security/live-certificates.ts'
import { anonymous } from '../security/principal.ts'
import type { Principal } from '../security/principal.ts'
import { parsePrincipalRules } from '../security/principal-rules.ts'
import type { PrincipalRules } from '../security/principal-rules.ts'
import { SecuritySettingError } from '../security/setting-error.ts'
import type { TlsSettings } from '../security/tls-material.ts'

export type TlsListenerSettings = TlsSettings & Pick<Config, 'ssl.client.auth' | 'ssl.principal.mapping.rules'>

export interface TlsAcceptorOptions extends LiveCertificatesOptions {
  readonly settings: TlsListenerSettings
}

/** Called when the handshake is complete. The principal is anonymous if the client has no certificate. */
export type Secured = (socket: TLSSocket, principal: Principal) => void

/**
 * Maximum handshakes in progress, each with about 100 KiB of memory. Beyond it, the oldest is aborted: honest clients need milliseconds.
 */
const handshakesMax = 250
const handshakeMs = 10_000
const noCertificate = 'the client has sent no certificate'

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions
  readonly #rules: PrincipalRules
  readonly #server: Server
  /** By the address of the client. The order is that in which they began. */
  readonly #handshakes = new Map<string, { readonly socket: Socket; readonly secured: Secured }>()
  readonly #certificates: LiveCertificates
  /** Open connections of clients with a certificate. */
  readonly #certified = new Set<TLSSocket>()

  /** Throws SecuritySettingError. */
  constructor(options: TlsAcceptorOptions) {
    const { settings } = options
    const clientAuth = settings['ssl.client.auth']
    this.#options = options
    const rules = parsePrincipalRules(settings['ssl.principal.mapping.rules'])
    if (rules === null) {
      throw new SecuritySettingError(
        'ssl.principal.mapping.rules has another syntax than RULE:pattern/replacement/[LU], or a pattern that only Java knows',
      )
    }
    this.#rules = rules
    this.#certificates = new LiveCertificates(options)
    // Without authorities, Node would accept the certificates of all public ones.
    if (clientAuth !== 'none' && !this.#certificates.hasAuthorities) {
      this.#certificates.close()
      throw new SecuritySettingError(`ssl.client.auth = ${clientAuth} needs ssl.truststore.location or ssl.truststore.certificates`)
    }
    // A resumed session is not verified again, so it would outlast the certificate of its client. Node has no sessions without tickets.
    const sessions: SecureContextOptions = clientAuth === 'none' ? {} : { secureOptions: constants.SSL_OP_NO_TICKET }
    this.#server = createServer({
      ...this.#certificates.usual.options,
      ...sessions,
      requestCert: clientAuth !== 'none',
      // Only this option sends a TLS alert to clients without a certificate. With `requested`, `#secured` decides alone.
      rejectUnauthorized: clientAuth === 'required',
      SNICallback: (serverName, callback) => callback(null, this.#certificates.contextFor(serverName)),
    })
    this.#server.on('secureConnection', socket => this.#secured(socket))
    this.#server.on('tlsClientError', (error, socket) => {
      this.#refuse(socket, socket.authorizationError ? new Error(invalidCertificate(socket)) : error)
    })
    this.#certificates.onChange = ({ options: secure }) => this.#server.setSecureContext({ ...secure, ...sessions })
    if (clientAuth !== 'none') this.#certificates.onDistrust = () => this.#verifyAgain()
  }

  /** Begins the handshake, unless `divert` takes the socket over when it sees the first bytes. The socket closes if the handshake fails. */
  accept(socket: Socket, secured: Secured, divert: (socket: Socket, first: Buffer) => boolean): void {
    const client = clientOf(socket)
    // Until the handshake is complete, a client that closes its side has gone.
    socket.allowHalfOpen = false
    socket.once('close', () => this.#handshakes.delete(client))
    socket.on('error', () => socket.destroy())
    this.#handshakes.set(client, { socket, secured })
    if (this.#handshakes.size > handshakesMax) {
      const [oldest] = this.#handshakes.values()
      oldest!.socket.destroy()
    }
    const timer = this.#options.clock.schedule(handshakeMs, () => {
      if (this.#handshakes.has(client)) this.#refuse(socket, new Error('TLS handshake timeout'))
    })
    socket.once('close', () => timer.cancel())
    socket.once('data', (first: Buffer) => {
      socket.pause()
      if (divert(socket, first)) return void this.#handshakes.delete(client)
      socket.unshift(first)
      this.#server.emit('connection', socket)
    })
    socket.resume()
  }

  close(): void {
    this.#certificates.close()
    for (const { socket } of this.#handshakes.values()) socket.destroy()
  }

  /** Looks for new certificates now. */
  readFiles(): void {
    this.#certificates.readFiles()
  }

  /**
   * Closes all connections that the old trust store has verified, and all handshakes in progress, which still use it. Clients that are
   * still trusted connect again.
   */
  #verifyAgain(): void {
    const { listener, log } = this.#options
    log.info({ listener, connections: this.#certified.size }, 'an authority is no longer trusted: clients with certificates must reconnect')
    for (const { socket } of this.#handshakes.values()) socket.destroy()
    for (const socket of this.#certified) socket.destroy()
  }

  #secured(socket: TLSSocket): void {
    const client = clientOf(socket)
    const handshake = this.#handshakes.get(client)
    this.#handshakes.delete(client)
    if (handshake === undefined) {
      socket.destroy()
      return
    }
    const principal = this.#principalOf(socket)
    if (typeof principal === 'string') {
      this.#refuse(socket, new Error(principal))
      return
    }
    if (principal !== anonymous) {
      this.#certified.add(socket)
      socket.once('close', () => this.#certified.delete(socket))
    }
    socket.allowHalfOpen = true
    // As in Kafka. Renegotiations would bypass the rate limit on handshakes.
    socket.disableRenegotiation()
    handshake.secured(socket, principal)
  }

  /** Returns the reason if the client must not connect. */
  #principalOf(socket: TLSSocket): Principal | string {
    const clientAuth = this.#options.settings['ssl.client.auth']
    if (clientAuth === 'none') return anonymous
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined) return clientAuth === 'required' ? noCertificate : anonymous
    // As in Kafka, a certificate that is not valid is refused even if none is required.
    if (!socket.authorized) return invalidCertificate(socket)
    const subject = distinguishedName(certificate)
    if (subject === null) return 'the certificate of the client is not encoded in DER'
    const name = this.#rules(subject)
    return name === null ? 'no rule of ssl.principal.mapping.rules matches the certificate of the client' : { type: 'User', name }
  }

  #refuse(socket: Socket, error: Error & { readonly code?: string }): void {
    const { listener, log, logLimiter } = this.#options
    // If Node has closed the socket, only the TCP socket below it still has the address.
    const address = socket.remoteAddress ?? (Reflect.get(socket, '_parent') as Socket | null)?.remoteAddress ?? 'unknown'
    socket.destroy()
    // A client that disconnects during the handshake is a port scan or a health check.
    if (error.code === 'ECONNRESET') return
    const admitted = logLimiter.admit(`tls ${address}`)
    if (admitted === null) return
    log.warn({ listener, client: `/${address}`, reason: explain(error), ...admitted }, 'a TLS handshake failed: closed')
  }
}

function clientOf(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort}`
}

function invalidCertificate(socket: TLSSocket): string {
  return `the certificate of the client is not valid: ${String(socket.authorizationError)}`
}

function explain(error: Error & { readonly code?: string }): string {
  if (error.code === 'ERR_SSL_WRONG_VERSION_NUMBER' || error.code === 'ERR_SSL_HTTP_REQUEST') {
    return 'the client does not speak TLS: set its security.protocol to SSL or SASL_SSL'
  }
  return error.code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE' ? noCertificate : error.message
}
