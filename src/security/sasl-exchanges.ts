/** The server side of the SASL mechanisms PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). */
import { randomBytes } from 'node:crypto'
import { Slots } from '../../storage/tasks/slots.ts'
import type { TokenVerifier } from './oauth-tokens.ts'
import { isPasswordOf, parseClientFirst, saltPassword, scramMechanisms, serverFinal, serverFirst } from './scram.ts'
import type { ClientFirst, ScramCredential, ScramMechanism } from './scram.ts'

export const saslMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
export type SaslMechanism = (typeof saslMechanisms)[number]

/** The answer to one message of the client. */
export type SaslStep =
  | { readonly kind: 'challenge'; readonly token: Buffer }
  /** `expiresMs` is on the wall clock; null if the credentials do not expire. */
  | {
      readonly kind: 'authenticated'
      readonly token: Buffer
      readonly user: string
      readonly expiresMs: number | null
      /** Whether the credential was changed or deleted since. */
      readonly isRevoked?: () => boolean
    }
  /** `message` is for the client and does not tell whether the user exists; `user` is for the log. */
  | { readonly kind: 'failed'; readonly message: string; readonly user: string }

/** One authentication with one mechanism. */
export interface SaslExchange {
  step(token: Buffer): SaslStep | Promise<SaslStep>
}

/** The SCRAM credentials of all users. */
export interface Credentials {
  find(user: string, mechanism: ScramMechanism): ScramCredential | null
  /** A credential for an unknown user: it looks like a real one, and no password fits it. */
  decoy(user: string, mechanism: ScramMechanism): ScramCredential
  /** The strongest mechanism of a typical user. PLAIN uses it for unknown users. */
  readonly usualMechanism: ScramMechanism
}

const nothing = Buffer.alloc(0)
/** Longer names and passwords are refused before they are hashed. */
const textLengthMax = 1024
/** Further extensions in a message of OAUTHBEARER are ignored. */
const pairsMax = 100
/** Limits concurrent password hashes, because their thread pool also does file I/O. At most one hash per connection waits. */
const hashing = new Slots(2)

/** The decoy is computed for known users too, so that both take the same time. */
function credentialOrDecoy(credentials: Credentials, user: string, mechanism: ScramMechanism): ScramCredential {
  const decoy = credentials.decoy(user, mechanism)
  return credentials.find(user, mechanism) ?? decoy
}

/** Completes an authentication. Returns null if the credential has changed during the exchange, which a client can drag out. */
function authenticated(
  credentials: Credentials,
  user: string,
  mechanism: ScramMechanism,
  used: ScramCredential,
  token: Buffer,
): SaslStep | null {
  const isRevoked = (): boolean => credentials.find(user, mechanism)?.storedKey.equals(used.storedKey) !== true
  return isRevoked() ? null : { kind: 'authenticated', token, user, expiresMs: null, isRevoked }
}

export class ScramExchange implements SaslExchange {
  readonly #mechanism: ScramMechanism
  readonly #credentials: Credentials
  #pending: {
    readonly first: ClientFirst
    readonly serverFirst: string
    readonly nonce: string
    readonly credential: ScramCredential
  } | null = null

  constructor(mechanism: ScramMechanism, credentials: Credentials) {
    this.#mechanism = mechanism
    this.#credentials = credentials
  }

  step(token: Buffer): SaslStep {
    const message = token.toString()
    if (this.#pending === null) return this.#first(message)
    const { credential, ...exchange } = this.#pending
    const { user } = exchange.first
    const final = serverFinal(this.#mechanism, credential, exchange, message)
    if (final === null) return this.#failed(user)
    return authenticated(this.#credentials, user, this.#mechanism, credential, Buffer.from(final)) ?? this.#failed(user)
  }

  #first(message: string): SaslStep {
    const first = message.length > textLengthMax * 2 ? null : parseClientFirst(message)
    if (first === null) return this.#failed('')
    if (first.authorizationId !== '' && first.authorizationId !== first.user) return otherAuthorizationId(first.user)
    const credential = credentialOrDecoy(this.#credentials, first.user, this.#mechanism)
    const nonce = first.nonce + randomBytes(18).toString('base64url')
    const answer = serverFirst(nonce, credential)
    this.#pending = { first, serverFirst: answer, nonce, credential }
    return { kind: 'challenge', token: Buffer.from(answer) }
  }

  #failed(user: string): SaslStep {
    const message = `Authentication failed during authentication due to invalid credentials with SASL mechanism ${this.#mechanism}`
    return { kind: 'failed', message, user }
  }
}

/** Checks the password against the SCRAM credentials of the user. */
export class PlainExchange implements SaslExchange {
  readonly #credentials: Credentials

  constructor(credentials: Credentials) {
    this.#credentials = credentials
  }

  async step(token: Buffer): Promise<SaslStep> {
    const parts = token.toString().split('\0', 4)
    const [authorizationId = '', user = '', password = ''] = parts
    if (parts.length !== 3 || user === '' || password === '' || token.length > textLengthMax * 2) {
      // In a malformed token, the password can be in the place of the name.
      return { kind: 'failed', message: 'Authentication failed: Invalid SASL/PLAIN response', user: '' }
    }
    if (authorizationId !== '' && authorizationId !== user) return otherAuthorizationId(user)
    const credentials = this.#credentials
    const mechanism = scramMechanisms.findLast(each => credentials.find(user, each) !== null) ?? credentials.usualMechanism
    const credential = credentialOrDecoy(credentials, user, mechanism)
    const salted = await hashing.run(() => saltPassword(mechanism, password, credential.salt, credential.iterations))
    const step = isPasswordOf(mechanism, salted, credential) ? authenticated(credentials, user, mechanism, credential, nothing) : null
    return step ?? { kind: 'failed', message: 'Authentication failed: Invalid username or password', user }
  }
}

export class BearerExchange implements SaslExchange {
  readonly #verifier: TokenVerifier
  #refused: { readonly message: string } | null = null

  constructor(verifier: TokenVerifier) {
    this.#verifier = verifier
  }

  async step(token: Buffer): Promise<SaslStep> {
    // After a refusal the client has to confirm the error before the exchange ends (RFC 7628, section 3.2.3).
    if (this.#refused !== null) return { kind: 'failed', message: this.#refused.message, user: '' }
    const [header = '', ...pairs] = token.toString().split('\u0001', pairsMax)
    const authorizationId = /^n,(?:a=([^,]*))?,$/.exec(header)
    const jwt = pairs.flatMap(pair => /^auth=Bearer +([\w.~+/=-]+)$/i.exec(pair)?.[1] ?? [])
    if (authorizationId === null || jwt.length !== 1) {
      return { kind: 'failed', message: 'Invalid OAUTHBEARER client first message', user: '' }
    }
    const verified = await this.#verifier(jwt[0]!)
    if (verified.kind === 'refused') {
      this.#refused = { message: verified.reason }
      return { kind: 'challenge', token: Buffer.from('{"status":"invalid_token"}') }
    }
    if (![undefined, '', verified.user].includes(authorizationId[1])) return otherAuthorizationId(verified.user)
    return { kind: 'authenticated', token: nothing, user: verified.user, expiresMs: verified.expiresMs }
  }
}

function otherAuthorizationId(user: string): SaslStep {
  return { kind: 'failed', message: 'Authentication failed: Client requested an authorization id that is different from username', user }
}
