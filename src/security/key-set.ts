/** The public keys of an authorization server (JWKS), from a URL or a file. While they cannot be read, the known ones stay in force. */
import { fileURLToPath } from 'node:url'
import { createLocalJWKSet, createRemoteJWKSet, customFetch, errors, jwtVerify } from 'jose'
import type { JSONWebKeySet, JWTVerifyGetKey, JWTVerifyOptions, JWTVerifyResult } from 'jose'
import type { Clock } from '../../storage/env.ts'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { readTextFile } from '../config/text-file.ts'
import type { Logger } from '../logging/logging.ts'
import { proxiedFetch } from './proxied-fetch.ts'
import { SecuritySettingError } from './setting-error.ts'

export interface KeySetOptions {
  readonly url: URL
  readonly refreshMs: number
  readonly clock: Clock
  readonly log: Pick<Logger, 'info' | 'warn'>
}

/** A file is read again after this time, so that new keys count soon. */
const fileReadEveryMsMax = 10_000
const fileBytesMax = 1024 * 1024
/** Least time between two attempts, so that clients cannot flood the server through the broker. */
const attemptEveryMs = 1000
/** After a successful read, a token with an unknown key triggers no new read for this long. */
const unknownKeyEveryMs = 10_000
/** How long the check of a token waits for a read of the keys if the previous read failed. */
const outageWaitMs = 500
const redirectsMax = 5

export class KeySet {
  readonly #options: KeySetOptions
  readonly #read: () => Promise<JWTVerifyGetKey>
  readonly #refreshMs: number
  readonly #attempts = new SingleFlight()
  #keys: JWTVerifyGetKey | null = null
  /** When the last attempt ended. */
  #triedMs = -Infinity
  #isFailing = false
  /** Whether an unusable key was logged since the last read. */
  #hasWarned = false

  /** Throws SecuritySettingError if a file cannot be used. Keys behind a URL are fetched when the first token arrives. */
  constructor(options: KeySetOptions) {
    const { url, refreshMs, clock } = options
    this.#options = options
    if (url.protocol !== 'file:') {
      this.#read = () => fetchKeys(url)
      this.#refreshMs = refreshMs
      return
    }
    this.#read = async () => readKeys(url)
    this.#refreshMs = Math.min(refreshMs, fileReadEveryMsMax)
    try {
      this.#keys = readKeys(url)
      this.#triedMs = clock.monotonic()
    } catch (error) {
      throw new SecuritySettingError(`sasl.oauthbearer.jwks.endpoint.url = ${url.href} cannot be used: ${reasonOf(error)}`)
    }
  }

  /** Returns null if no keys could be read yet. Rejects with a `jose` error if the token is not valid. */
  async verify(token: string, options: JWTVerifyOptions): Promise<JWTVerifyResult | null> {
    await this.#refreshAfter(this.#refreshMs)
    if (this.#keys === null) return null
    try {
      return await this.#verifyWith(this.#keys, token, options)
    } catch (error) {
      // A token without a key id fails at its signature if its key is new.
      if (!(error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed)) throw error
      const tried = this.#keys
      await this.#refreshAfter(unknownKeyEveryMs)
      if (this.#keys === tried) throw error
      return await this.#verifyWith(this.#keys, token, options)
    }
  }

  async #verifyWith(keys: JWTVerifyGetKey, token: string, options: JWTVerifyOptions): Promise<JWTVerifyResult> {
    try {
      return await jwtVerify(token, keys, options)
    } catch (error) {
      if (!(error instanceof errors.JOSEError)) throw this.#unusable(error)
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
      // A key id may be listed twice, and a token without one matches both keys of a rotation.
      for await (const key of error) {
        try {
          return await this.#verifyWith(() => key, token, options)
        } catch (failure) {
          if (!(failure instanceof errors.JWSSignatureVerificationFailed || failure instanceof errors.JWKInvalid)) throw failure
        }
      }
      throw new errors.JWSSignatureVerificationFailed()
    }
  }

  /** The library throws plain errors for a key that it cannot import, or that is too short. */
  #unusable(error: unknown): Error {
    const reason = (error as Error).message
    if (!this.#hasWarned)
      this.#options.log.warn(
        { reason, advice: 'Replace the key at the identity provider.' },
        'a key for tokens cannot be used: its tokens are refused',
      )
    this.#hasWarned = true
    return new errors.JWKInvalid(`its key cannot be used: ${reason}`)
  }

  async #refreshAfter(ageMs: number): Promise<void> {
    const { clock } = this.#options
    if (clock.monotonic() - this.#triedMs < (this.#isFailing ? attemptEveryMs : ageMs)) return
    const attempt = this.#attempts.run(() => this.#refresh())
    await (this.#isFailing && this.#keys !== null ? withTimeout(clock, outageWaitMs, attempt) : attempt)
  }

  async #refresh(): Promise<void> {
    const { url, clock, log } = this.#options
    const fields = { url: `${url.protocol}//${url.host}${url.pathname}` }
    try {
      this.#keys = await this.#read()
      if (this.#isFailing) log.info(fields, 'the keys for tokens can be read again')
      this.#isFailing = this.#hasWarned = false
    } catch (error) {
      const effect = this.#keys === null ? 'all tokens are refused' : 'the known ones stay in force'
      if (!this.#isFailing)
        log.warn(
          { ...fields, reason: reasonOf(error), advice: 'Repair their source before the broker restarts.' },
          `the keys for tokens cannot be read: ${effect}`,
        )
      this.#isFailing = true
    }
    this.#triedMs = clock.monotonic()
  }
}

async function fetchKeys(url: URL): Promise<JWTVerifyGetKey> {
  const remote = createRemoteJWKSet(url, { [customFetch]: fetchRedirected })
  await remote.reload()
  return keysOf(remote.jwks()!)
}

/** Follows redirects as Kafka does, but none that would give up TLS. Throws unless the last status is 200. */
async function fetchRedirected(url: string, init: object, redirects = 0): Promise<Response> {
  const response = await proxiedFetch(url, init)
  const { status, headers } = response
  if (status === 200) return response
  await response.body?.cancel()
  const target = status >= 300 && status < 400 && headers.has('location') ? URL.parse(headers.get('location')!, url) : null
  if (target === null) throw new Error(`status ${status}`)
  if (redirects === redirectsMax) throw new Error(`status ${status} after ${redirectsMax} redirects`)
  if (!['https:', new URL(url).protocol].includes(target.protocol))
    throw new Error(`status ${status}, with a redirect to ${target.protocol}`)
  return await fetchRedirected(target.href, init, redirects + 1)
}

function readKeys(url: URL): JWTVerifyGetKey {
  return keysOf(JSON.parse(readTextFile(fileURLToPath(url), fileBytesMax)) as JSONWebKeySet)
}

/** Some servers list the operations of the whole key pair, and a public key cannot be imported for `sign`. */
function keysOf(set: JSONWebKeySet): JWTVerifyGetKey {
  const { keys } = createLocalJWKSet(set).jwks()
  return createLocalJWKSet({ keys: keys.map(key => (key.key_ops?.includes('verify') === true ? { ...key, key_ops: ['verify'] } : key)) })
}

function reasonOf(error: unknown): string {
  // The message of the parser quotes the file, which can be a private key by mistake.
  if (error instanceof SyntaxError) return 'it is not JSON'
  const { message, cause } = error as Error
  return cause instanceof Error ? `${message}: ${cause.message}` : message
}
