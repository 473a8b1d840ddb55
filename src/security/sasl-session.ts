/**
 * The authentication of one connection: which requests it may send, who it is, and until when. After that time the client has to
 * authenticate again (KIP-368), as the same user with the same mechanism.
 */
import type { Clock } from '../../storage/env.ts'
import { anonymous } from './principal.ts'
import type { Principal } from './principal.ts'
import type { SaslExchange, SaslStep } from './sasl-exchanges.ts'

/** What the sessions of a listener share. */
export interface SaslOptions {
  /** Begins an authentication, by the name of the mechanism. */
  readonly mechanisms: ReadonlyMap<string, () => SaslExchange>
  readonly clock: Clock
  /** Longest time between two authentications, in milliseconds; 0 for no limit. */
  readonly reauthenticateMs: number
  /** Delay before a failed authentication is answered, in milliseconds. */
  readonly failureDelayMs: number
  /** Largest frame before the client is authenticated, in bytes. */
  readonly frameBytesMax: number
  /** Called after each authentication; `reason` is null if it has succeeded. */
  ended(attempt: { readonly client: string; readonly user: string; readonly mechanism: string; readonly reason: string | null }): void
}

export interface AuthenticationAnswer {
  /** The message for the client if the authentication has failed, which ends the connection. */
  readonly failure: string | null
  readonly token: Buffer
  /** Milliseconds until the client must have authenticated again; 0 for no limit. */
  readonly lifetimeMs: number
}

/** Requests that a client can send before it is authenticated. Usual clients send three to five. */
const requestsMax = 20
const authenticateWithinMs = 30_000
const handshakeKey = 17
const apiVersionsKey = 18
const authenticateKey = 36
const nothing = Buffer.alloc(0)

export class SaslSession {
  readonly #options: SaslOptions
  readonly #client: string
  readonly #authenticated: () => void
  readonly #openedMs: number
  #principal: Principal | null = null
  #mechanism = ''
  #exchange: SaslExchange | null = null
  #failed = false
  /** Whether tokens come as frames without a header. */
  #bareTokens = false
  #requests = 0
  /** On the monotonic clock. */
  #expiresMs = Infinity
  #isRevoked: (() => boolean) | undefined

  /** `authenticated` is called after the first authentication. */
  constructor(options: SaslOptions, client: string, authenticated: () => void) {
    this.#options = options
    this.#client = client
    this.#authenticated = authenticated
    this.#openedMs = options.clock.monotonic()
  }

  get principal(): Principal {
    return this.#principal ?? anonymous
  }

  get mechanisms(): readonly string[] {
    return [...this.#options.mechanisms.keys()]
  }

  /** What to do with the next frame: a usual request, a token without a header, or the end of the connection, with the reason. */
  admit(apiKey: number, nowMs: number): 'request' | 'token' | { readonly refused: string } {
    if (this.#principal !== null && nowMs < this.#expiresMs) return 'request'
    if (this.#principal === null && ++this.#requests > requestsMax) return { refused: 'too many requests before authentication' }
    if (this.#failed) return { refused: 'a request after a failed authentication' }
    if (this.#bareTokens) return 'token'
    if (apiKey === apiVersionsKey || apiKey === handshakeKey || apiKey === authenticateKey) return 'request'
    return { refused: this.#principal === null ? 'a request before authentication' : 'the authentication has expired' }
  }

  /** Chooses the mechanism. Returns false if it is not enabled, which ends the connection. */
  begin(mechanism: string, bareTokens: boolean): boolean {
    const create = this.#options.mechanisms.get(mechanism)
    // A client that authenticates again must not change the mechanism.
    if (create === undefined || (this.#principal !== null && mechanism !== this.#mechanism)) {
      this.#failed = true
      return false
    }
    this.#mechanism = mechanism
    this.#exchange = create()
    this.#bareTokens = bareTokens && this.#principal === null
    return true
  }

  /** Passes a token to the mechanism. Returns null if there was no `begin`. */
  async authenticate(token: Buffer): Promise<AuthenticationAnswer | null> {
    const exchange = this.#exchange
    if (exchange === null || this.#failed) return null
    const step = this.#checked(await exchange.step(token))
    if (step.kind === 'challenge') return { failure: null, token: step.token, lifetimeMs: 0 }
    this.#exchange = null
    this.#bareTokens = false
    const { clock, reauthenticateMs, failureDelayMs } = this.#options
    const reason = step.kind === 'failed' ? step.message : null
    this.#options.ended({ client: this.#client, user: step.user, mechanism: this.#mechanism, reason })
    if (step.kind === 'failed') {
      this.#failed = true
      await clock.sleep(failureDelayMs)
      return { failure: step.message, token: nothing, lifetimeMs: 0 }
    }
    const lifetimeMs = Math.min(
      step.expiresMs === null ? Infinity : Math.max(1, step.expiresMs - clock.now()),
      reauthenticateMs || Infinity,
    )
    this.#expiresMs = clock.monotonic() + lifetimeMs
    this.#isRevoked = step.isRevoked
    if (this.#principal === null) {
      this.#principal = { type: 'User', name: step.user }
      this.#authenticated()
    }
    return { failure: null, token: step.token, lifetimeMs: lifetimeMs === Infinity ? 0 : Math.floor(lifetimeMs) }
  }

  /** Returns why the connection must be closed regardless of what it sends (timeout, revoked password), or null. */
  problem(nowMs: number): string | null {
    if (this.#principal === null) return nowMs - this.#openedMs > authenticateWithinMs ? 'not authenticated in time' : null
    return this.#isRevoked?.() === true ? 'the user was deleted or has another password' : null
  }

  /**
   * Fails a re-authentication as another user with the same answer whether or not the password is right. Unlike first attempts,
   * re-authentications are not rate-limited, so they must not help to guess passwords.
   */
  #checked(step: SaslStep): SaslStep {
    if (step.kind === 'challenge' || this.#principal === null || step.user === '' || step.user === this.#principal.name) return step
    return { kind: 'failed', message: 'Cannot change principals during re-authentication', user: step.user }
  }
}
