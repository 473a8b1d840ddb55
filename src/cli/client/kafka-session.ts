/** The Kafka connection of a command. It is opened on first use, and again after it has closed or before its login expires. */
import { KafkaError } from '../../../protocol/errors.ts'
import { SaslHandshake } from '../../../protocol/messages/17-sasl-handshake.ts'
import { ApiVersions } from '../../../protocol/messages/18-api-versions.ts'
import type { Api } from '../../../protocol/schema/api.ts'
import type { KafkaCalls } from '../../calls/calls.ts'
import { Connection, PeerError } from '../../client/connection.ts'
import type { Requests } from '../../client/connection.ts'
import { SaslError, authenticate } from '../../client/sasl.ts'
import type { Mechanism } from '../../client/sasl.ts'
import { ApiError } from '../../contract/api-error.ts'
import { isLoopback } from '../../config/addresses.ts'
import { packageVersion } from '../../config/package-version.ts'
import { formatAddress } from '../../config/setting.ts'
import { ownSoftware } from '../../server/own-software.ts'
import { realEnv } from '../../runtime/real-env.ts'
import { usageError } from '../failure.ts'
import type { KafkaTarget } from './target.ts'
import { ANSWER_MS, CONNECT_MS, UNREACHABLE, unreachable } from './unreachable.ts'

type Endpoint = KafkaTarget['addresses'][number]

const { clock } = realEnv
/** A new connection is opened after this share of the lifetime of a login. */
const RENEW_AT = 0.5
/** Also detects a wrong port: the first bytes of an HTTP or TLS response, read as a frame length, exceed this limit. */
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024

export class KafkaSession implements KafkaCalls {
  readonly #target: KafkaTarget
  #socket: Connection | null = null
  #address = ''
  #renewAtMs = Infinity
  /** Whether the connection may lack a login that its listener needs. */
  #isUnproven = false
  #isClosed = false

  constructor(target: KafkaTarget) {
    this.#target = target
  }

  /** Takes one request at a time, and never repeats one. Throws ApiError. */
  async send<In, Out>(api: Api<unknown, In, Out, never>, version: number, request: NoInfer<In>): Promise<Out> {
    if (this.#socket?.isClosed !== false || clock.monotonic() >= this.#renewAtMs) await this.#open()
    try {
      const response = await this.#socket!.send(api, version, request, ANSWER_MS)
      this.#isUnproven = false
      return response
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      const hint = this.#isUnproven
        ? 'If the listener requires SASL, set BAYOU_USER and BAYOU_PASSWORD, or pass --user.'
        : 'Check that the broker is running.'
      throw unreachable('kafka', this.#address, causeOf(error), hint)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#disconnect()
  }

  async #open(): Promise<void> {
    const { addresses } = this.#target
    for (const [index, endpoint] of addresses.entries()) {
      this.#address = formatAddress(endpoint)
      try {
        return await this.#logIn(endpoint)
      } catch (error) {
        const failure = error instanceof ApiError ? error : unreachable('kafka', this.#address, causeOf(error as Error))
        this.#disconnect()
        if (failure.code !== UNREACHABLE || index === addresses.length - 1) throw failure
      }
    }
  }

  /** Tries the mechanisms in turn, since a user may have a credential for only one. The broker closes the connection after each refusal. */
  async #logIn(endpoint: Endpoint): Promise<void> {
    let candidates = candidatesOf(this.#target, endpoint)
    let refusal: ApiError | null = null
    for (;;) {
      const socket = await this.#connect(endpoint)
      const mechanism = candidates.shift()
      this.#isUnproven = mechanism === undefined
      if (mechanism === undefined) return
      const { errorCode, mechanisms: offered } = await socket.send(SaslHandshake, 1, { mechanism })
      // The listener has no SASL: the credentials are those of the HTTP port.
      if (errorCode === KafkaError.ILLEGAL_SASL_STATE) return
      candidates = candidates.filter(candidate => offered.includes(candidate))
      try {
        if (errorCode === KafkaError.NONE) {
          this.#renewAtMs = clock.monotonic() + RENEW_AT * (await authenticate(socket, mechanism, this.#target))
          return
        }
      } catch (error) {
        if (!(error instanceof SaslError)) throw error
        if (error.kind === 'impostor') throw new ApiError(502, 'NOT_A_BROKER', error.message, 'Check the address.')
        const hint = mechanism === 'OAUTHBEARER' ? 'Check --token or BAYOU_TOKEN.' : 'Check the username and password.'
        refusal ??= new ApiError(401, 'SASL_AUTHENTICATION_FAILED', error.message, hint)
      }
      if (candidates.length > 0) continue
      const hint = 'Choose one with --mechanism. PLAIN without TLS sends the password in cleartext.'
      throw (
        refusal ??
        new ApiError(401, 'UNSUPPORTED_SASL_MECHANISM', `${this.#address} supports only these SASL mechanisms: ${offered.join(', ')}`, hint)
      )
    }
  }

  async #connect(endpoint: Endpoint): Promise<Requests> {
    this.#disconnect()
    if (this.#isClosed) throw new Error('the command has ended')
    const socket = (this.#socket = new Connection({
      addresses: [endpoint],
      tls: endpoint.tls && { secureContext: endpoint.tls },
      clientId: 'bayou-cli',
      connectMs: CONNECT_MS,
      responseBytesMax: RESPONSE_BYTES_MAX,
      clock,
    }))
    this.#renewAtMs = Infinity
    await socket.send(ApiVersions, 3, { clientSoftwareName: ownSoftware, clientSoftwareVersion: packageVersion() }, CONNECT_MS)
    return { send: (api, version, request) => socket.send(api, version, request, ANSWER_MS) }
  }

  #disconnect(): void {
    this.#socket?.close('the connection was closed')
  }
}

/** The error of the socket, if there is one. */
function causeOf(error: Error): Error {
  return error.cause instanceof Error ? error.cause : error
}

function candidatesOf({ login, token, mechanism }: KafkaTarget, { host, tls }: Endpoint): Mechanism[] {
  if (mechanism !== null) {
    if ((mechanism === 'OAUTHBEARER' ? token : login) !== null) return [mechanism]
    throw usageError(`the SASL mechanism ${mechanism} requires ${mechanism === 'OAUTHBEARER' ? '--token' : '--user'}`)
  }
  if (login === null) return token === null ? [] : ['OAUTHBEARER']
  return ['SCRAM-SHA-256', 'SCRAM-SHA-512', ...(tls !== null || isLoopback(host) ? (['PLAIN'] as const) : [])]
}
