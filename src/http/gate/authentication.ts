/**
 * Finds out who the client of a request is. With `http.auth` = basic, the users are those of SASL listeners. With basic and with bearer,
 * the tokens of listeners with OAUTHBEARER count too.
 */
import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import type { Clock } from '../../../storage/env.ts'
import type { Identity, JournalReader } from '../../callers/caller.ts'
import type { Config } from '../../config/settings.ts'
import { RateLimiter } from '../../logging/logging.ts'
import type { Logger } from '../../logging/logging.ts'
import type { TokenVerifier } from '../../security/oauth-tokens.ts'
import { anonymous } from '../../security/principal.ts'
import { PlainExchange } from '../../security/sasl-exchanges.ts'
import type { Credentials } from '../../security/sasl-exchanges.ts'
import { scramMechanisms } from '../../security/scram.ts'
import { issueToken, userOfToken } from './catalog-tokens.ts'

/** What an authentication needs of the broker. */
export interface Accounts {
  readonly users: Credentials
  readonly leaders: JournalReader
}

export interface Attempt {
  readonly headers: IncomingHttpHeaders
  readonly address: string
  /** Whether the request is for the Iceberg catalog, whose own tokens are then accepted too. */
  readonly isCatalog: boolean
}

/** A failed authentication. `reason` is shown to the client. */
export interface Refusal {
  readonly reason: string
}

/** `busy`: the client cannot be authenticated now and should ask again. */
export type Outcome = Identity | Refusal | 'busy'

export interface AuthenticationParts {
  readonly config: Config
  readonly clock: Clock
  readonly log: Logger
  /** Returns null as long as the users are not known, because the broker is starting. */
  readonly accounts: () => Accounts | null
  /** Null if no listener accepts tokens. */
  readonly verify: TokenVerifier | null
}

/** Checks the Authorization header of a request. */
type Check = (authorization: string | undefined, address: string, isCatalog: boolean) => Promise<Outcome>

/** A remembered login with a correct password. */
interface Login {
  readonly user: string
  /** The user's stored keys at the time of the check. */
  readonly keys: string
  readonly isRevoked: () => boolean
}

const refused: Refusal = { reason: 'authentication is required' }
/** The client of a route that needs no authentication. */
export const nobody: Identity = { principal: anonymous, isRevoked: () => false }
const everybody: Identity = { ...nobody, isMonitor: true }
/** The client that has `http.token`. It is not the anonymous user, which is often a super user for the sake of an internal listener. */
const tokenHolder: Identity = { ...everybody, principal: { type: 'User', name: 'http-token' } }
/** A correct password is not hashed again for this time, unless the user's credentials change. */
const rememberMs = 60_000
const loginsMax = 1000
/** The most passwords that are checked at a time. Each costs some milliseconds in a thread that Kafka clients need as well. */
const checksMax = 40
const checksPerAddressMax = 20
/** A failed check holds its slot for this time, so that the limits above also limit the rate of failures. */
const failureMs = 1000
const reasonLengthMax = 200

export class Authentication {
  readonly #parts: AuthenticationParts
  readonly #check: Check
  readonly #logLimiter: RateLimiter

  constructor(parts: AuthenticationParts) {
    this.#parts = parts
    this.#check = checkOf(parts)
    this.#logLimiter = new RateLimiter(parts.clock)
  }

  /** Identifies the client. A wrong password or token is logged, and its refusal is delayed. */
  async identify({ headers: { authorization }, address, isCatalog }: Attempt): Promise<Outcome> {
    const { config, clock, log, accounts } = this.#parts
    const own = await this.#check(authorization, address, isCatalog)
    let outcome = own === refused ? await this.#checkToken(bearerOf(authorization)) : own
    // Poll the journal for a wrong password too, not only for an unknown user: the password may be new, and the response time must not
    // reveal whether the user exists.
    const mayBeNew = outcome !== 'busy' && 'reason' in outcome && authorization !== undefined && config['http.auth'] === 'basic'
    if (mayBeNew && (await accounts()?.leaders.readBeforeRefusal('HTTP users'))) {
      const again = await this.#check(authorization, address, isCatalog)
      if (again !== refused) outcome = again
    }
    if (outcome !== 'busy' && 'reason' in outcome && authorization !== undefined) {
      const admitted = this.#logLimiter.admit(address)
      if (admitted !== null)
        log.warn(
          { client: `/${address}`, ...(outcome !== refused && outcome), ...admitted },
          'a client of the HTTP port could not be authenticated',
        )
      await clock.sleep(config['connection.failed.authentication.delay.ms'])
    }
    return outcome
  }

  /** The header WWW-Authenticate for a request that was refused. It says what is wrong with a token (RFC 6750). */
  challenge(headers: IncomingHttpHeaders, reason: string): string {
    // A browser would answer `Basic` with a dialog of its own, above the form of the console.
    const prefix = headers['x-requested-with'] === 'bayou-console' ? 'x-' : ''
    const isBasic = this.#parts.config['http.auth'] === 'basic'
    const asked = `${prefix}${isBasic ? 'Basic' : 'Bearer'} realm="bayou"`
    if (reason === refused.reason) return asked
    const description = reason.replaceAll(/[^ !#-[\]-~]/g, "'")
    return `${asked}, ${isBasic ? 'Bearer ' : ''}error="invalid_token", error_description="${description}"`
  }

  async #checkToken(token: string | undefined): Promise<Outcome> {
    const { config, clock, accounts, verify } = this.#parts
    if (token === undefined || verify === null) return refused
    // While the broker starts, the ACLs are not known either, so even a valid token has to wait.
    if (accounts() === null) return 'busy'
    const verified = await verify(token)
    if (verified.kind === 'refused') return verified.isTransient ? 'busy' : { reason: verified.reason.slice(0, reasonLengthMax) }
    const endsMs = verified.expiresMs + 1000 * config['sasl.oauthbearer.clock.skew.seconds']
    return { principal: { type: 'User', name: verified.user }, isOAuth: true, isRevoked: () => clock.now() >= endsMs }
  }
}

function checkOf({ config, accounts, clock }: AuthenticationParts): Check {
  switch (config['http.auth']) {
    case 'none':
      return async () => everybody
    case 'auto':
      if (config['authorizer.class.name'] === '') return async () => everybody
      // The ACLs decide what such a client sees, and they are not known while the broker starts.
      return async () => (accounts() === null ? 'busy' : nobody)
    case 'bearer': {
      const expected = digest(config['http.token'])
      return async authorization => {
        const token = bearerOf(authorization)
        return token !== undefined && timingSafeEqual(digest(token), expected) ? tokenHolder : refused
      }
    }
    case 'basic':
      return basicCheck(accounts, clock)
  }
}

function basicCheck(accounts: () => Accounts | null, clock: Clock): Check {
  /** The client address of each check that holds a slot. */
  const checks: string[] = []
  /** Remembered logins, by a keyed hash of name and password. */
  const logins = new Map<string, Login>()
  const secret = randomBytes(32)
  const identityOf = ({ user, isRevoked }: Omit<Login, 'keys'>, { users }: Accounts): Identity => ({
    principal: { type: 'User', name: user },
    isRevoked,
    newToken: () => issueToken(user, users, clock.now()),
  })
  return async (authorization, address, isCatalog) => {
    const bearer = isCatalog ? bearerOf(authorization) : undefined
    const [, encoded] = /^Basic +([\w+/=]{1,4000})$/i.exec(authorization ?? '') ?? []
    const known = accounts()
    if (bearer !== undefined) {
      if (known === null) return 'busy'
      const holder = (): string | null => userOfToken(bearer, known.users, clock.now())
      const user = holder()
      return user === null ? refused : identityOf({ user, isRevoked: () => holder() === null }, known)
    }
    if (encoded === undefined) return refused
    // The limits also apply to remembered passwords. Otherwise an attacker could guess beyond the limits, and the correct guess would still
    // succeed.
    if (known === null || checks.length >= checksMax) return 'busy'
    if (checks.filter(other => other === address).length >= checksPerAddressMax) return 'busy'
    const id = createHmac('sha256', secret).update(encoded).digest('base64')
    const remembered = logins.get(id)
    if (remembered !== undefined && remembered.keys === keysOf(remembered.user, known.users)) return identityOf(remembered, known)
    const login = Buffer.from(encoded, 'base64').toString()
    const at = login.indexOf(':')
    if (at < 0) return refused
    checks.push(address)
    const release = (): void => void checks.splice(checks.indexOf(address), 1)
    let isRight = false
    try {
      const keys = keysOf(login.slice(0, at), known.users)
      const token = Buffer.from(`\0${login.slice(0, at)}\0${login.slice(at + 1)}`)
      const step = await new PlainExchange(known.users).step(token)
      if (step.kind !== 'authenticated') return refused
      isRight = true
      const right = { user: step.user, keys, isRevoked: step.isRevoked ?? (() => false) }
      if (logins.size < loginsMax) {
        if (!logins.has(id)) clock.schedule(rememberMs, () => logins.delete(id))
        logins.set(id, right)
      }
      return identityOf(right, known)
    } finally {
      if (isRight) release()
      else clock.schedule(failureMs, release)
    }
  }
}

function bearerOf(authorization = ''): string | undefined {
  return /^Bearer +(\S+)$/i.exec(authorization)?.[1]
}

function keysOf(user: string, users: Credentials): string {
  return scramMechanisms.map(mechanism => users.find(user, mechanism)?.storedKey.toString('base64')).join()
}

/** Hashes a text to a fixed length, so that a comparison reveals nothing about it, not even its length. */
function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
