/** An authenticated connection to one broker of a link's source cluster, which knows the API versions of that broker. */
import { KafkaError, errorName } from '../../../protocol/errors.ts'
import { SaslHandshake } from '../../../protocol/messages/17-sasl-handshake.ts'
import { ApiVersions } from '../../../protocol/messages/18-api-versions.ts'
import { SaslAuthenticate } from '../../../protocol/messages/36-sasl-authenticate.ts'
import type { AnyApi, Api } from '../../../protocol/schema/api.ts'
import type { Clock } from '../../../storage/env.ts'
import { Connection, PeerError } from '../../client/connection.ts'
import type { Requests } from '../../client/connection.ts'
import { formatAddress } from '../../config/setting.ts'
import type { Address } from '../../config/setting.ts'
import type { ClientSecurity } from './client-properties.ts'
import { logIn } from './sasl-login.ts'
import type { LoginParts } from './sasl-login.ts'
import { SourceError } from './source-error.ts'

/** The versions of an API that a caller can use, inclusive. */
export type Versions = readonly [min: number, max: number]

const CONNECT_MS = 10_000
export const ANSWER_MS = 30_000
/** The first bytes of an HTTP or TLS response, read as a length, exceed this limit, so a wrong port is noticed at once. */
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024
/** A login is renewed after this share of its lifetime. */
const RENEW_AT = 0.5

export class SourceConnection implements Requests {
  readonly address: string
  /** Resolves when requests may be sent. Rejects with SourceError, and the connection is closed then. */
  readonly ready: Promise<this>
  readonly #connection: Connection
  readonly #security: ClientSecurity
  readonly #clock: Clock
  #versions: ReadonlyMap<number, Versions> = new Map()
  readonly #logIn: () => Promise<void>
  /** The last renewal of the login. Requests wait for it in the order of their calls. */
  #renewal: Promise<void> | null = null
  #renewAtMs = Infinity
  #open = 0
  /**
   * Responses so far, for the hint after a disconnect: a listener that expects TLS closes at the first request, and one that expects SASL
   * at the second.
   */
  #answers = 0
  /** Resolved when no request is open, after `retire`. */
  #idle: PromiseWithResolvers<void> | null = null

  /** `after`: no request is sent before it resolves. */
  constructor(address: Address, security: ClientSecurity, clientId: string, parts: LoginParts, after?: Promise<void>) {
    const { clock } = parts
    this.address = formatAddress(address)
    this.#security = security
    this.#clock = clock
    const limits = { connectMs: CONNECT_MS, responseBytesMax: RESPONSE_BYTES_MAX }
    this.#connection = new Connection({ addresses: [address], tls: security.tls, clientId, clock, ...limits })
    this.#logIn = () =>
      this.#authenticate(address, parts).catch((error: unknown) => {
        this.close()
        throw error
      })
    this.ready = this.#logIn()
      .then(() => after)
      .then(() => this)
  }

  /** `client.rack`, as the link's properties file had it when the connection was opened. */
  get rack(): string | undefined {
    return this.#security.rack
  }

  /**
   * False if the connection must be replaced: it is closed, or it is idle and its login expires soon. A busy connection authenticates again
   * instead (KIP-368), so that its requests keep their order.
   */
  get isUsable(): boolean {
    return !this.#connection.isClosed && ((this.#open > 0 && this.#canRenew) || this.#clock.monotonic() < this.#renewAtMs)
  }

  /** False for MSK, which refuses a second login under another role session name; each renewal of the AWS keys may choose a new name. */
  get #canRenew(): boolean {
    return this.#security.sasl?.mechanism !== 'AWS_MSK_IAM'
  }

  /** Closes the connection when its open requests have ended. */
  async retire(): Promise<void> {
    if (this.#open > 0) await (this.#idle ??= Promise.withResolvers()).promise
    this.close()
  }

  offers(api: AnyApi): boolean {
    return this.#versions.has(api.key)
  }

  /** The newest version that both sides have. Throws SourceError. */
  versionOf(api: AnyApi, [min, max]: Versions): number {
    const [low, high] = this.#versions.get(api.key) ?? [0, -1]
    if (Math.min(max, high) >= Math.max(min, low)) return Math.min(max, high)
    throw new SourceError(`${this.address} lacks ${api.name} in the versions ${min} to ${max}; links need Kafka 2.0 or later`)
  }

  /** Rejects with SourceError. */
  async send<In, Out>(api: Api<unknown, In, Out, never>, version: number, request: NoInfer<In>, timeoutMs = ANSWER_MS): Promise<Out> {
    this.#open++
    try {
      if (this.#canRenew && this.#clock.monotonic() >= this.#renewAtMs) this.#renewal = this.#logIn()
      if (this.#renewal !== null) await this.#renewal
      return await this.#exchange(api, version, request, timeoutMs)
    } finally {
      if (--this.#open === 0) this.#idle?.resolve()
    }
  }

  close(): void {
    this.#connection.close('the link has closed the connection')
  }

  async #exchange<In, Out>(api: Api<unknown, In, Out, never>, version: number, request: NoInfer<In>, timeoutMs = ANSWER_MS): Promise<Out> {
    try {
      const response = await this.#connection.send(api, version, request, timeoutMs)
      this.#answers++
      return response
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      const cause: NodeJS.ErrnoException & { reason?: string } = error.cause instanceof Error ? error.cause : error
      throw new SourceError(
        `${this.address} does not answer: ${cause.reason ?? (cause.message || cause.code)}${this.#hintFor(cause.code ?? '')}`,
      )
    }
  }

  async #authenticate(address: Address, parts: LoginParts): Promise<void> {
    this.#renewAtMs = Infinity
    if (this.#answers === 0) {
      // Every broker has this version.
      const { apiKeys } = await this.#exchange(ApiVersions, 0, {}, CONNECT_MS)
      this.#versions = new Map(apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion]]))
    }
    const { sasl } = this.#security
    if (sasl === null) return
    const { errorCode, mechanisms } = await this.#exchange(SaslHandshake, 1, { mechanism: sasl.mechanism })
    if (errorCode === KafkaError.ILLEGAL_SASL_STATE) throw new SourceError(`${this.address} has no SASL: check security.protocol`)
    if (errorCode !== KafkaError.NONE)
      throw new SourceError(`${this.address} refuses ${sasl.mechanism} (${errorName(errorCode)}); it offers ${mechanisms.join(', ')}`)
    const kafka: Requests = { send: (api, version, request) => this.#exchange(api, version, request) }
    const lifetimeMs = await logIn(kafka, this.versionOf(SaslAuthenticate, [0, 2]), address, sasl, parts)
    this.#renewAtMs = this.#clock.monotonic() + RENEW_AT * lifetimeMs
  }

  #hintFor(code: string): string {
    if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return '. Use a host name that its certificate covers'
    if (/ALERT_(CERTIFICATE|BAD_CERT|UNKNOWN_CA)/.test(code)) return '. It requires a trusted client certificate: set ssl.keystore.location'
    if (/CERT|VERIFY|SIGNATURE/.test(code)) return '. Its certificate must be valid, and signed by a CA in ssl.truststore.location'
    if (!/^(ECONNRESET|EPIPE|EPROTO|ERR_SSL)/.test(code) || this.#answers > (this.#security.sasl === null ? 1 : 0)) return ''
    return this.#answers === 0
      ? '. Check that this is a Kafka port, and that security.protocol matches whether the port uses TLS'
      : '. If the port uses SASL, set security.protocol and sasl.jaas.config in the --command-config file'
  }
}
