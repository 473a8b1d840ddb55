/**
 * The broker as the client of an OpenID Connect provider, on behalf of the console (ADR 29). It keeps nothing of a sign-in: the browser
 * brings what each step needs, so any broker can take any step.
 */
import * as oidc from 'openid-client'
import type { Clock } from '../../storage/env.ts'
import { proxiedFetch } from './proxied-fetch.ts'
import type { TokenVerifier } from './oauth-tokens.ts'

export interface ProviderOptions {
  readonly issuer: string
  /** The token audiences that the listener expects. */
  readonly audiences: readonly string[]
  /** The claim that names the user. */
  readonly userClaim: string
  readonly clientId: string
  /** Empty for a public client. */
  readonly clientSecret: string
  readonly scope: string
  readonly verify: TokenVerifier
  readonly clock: Clock
}

/** What the browser keeps while the user is at the provider. */
export interface Attempt {
  readonly redirectUri: string
  readonly state: string
  readonly nonce: string
  readonly verifier: string
}

export interface Grant {
  readonly user: string
  /** A token that the listeners accept. */
  readonly token: string
  readonly lifeMs: number
  readonly refreshToken: string | null
  readonly idToken: string | null
  /** Whether `user` is a pairwise subject: specific to this OIDC client, so that tokens of Kafka clients name the same user differently. */
  readonly isPairwise: boolean
}

/** The message and the hint are for the user, and contain no token or secret. */
export class SignOnError extends Error {
  /** `ended`: the user has to sign in again. `misconfigured`: an operator has to act. `unavailable`: a later try may succeed. */
  readonly kind: 'ended' | 'misconfigured' | 'unavailable'
  readonly hint: string
  constructor(kind: SignOnError['kind'], message: string, hint: string) {
    super(message)
    this.kind = kind
    this.hint = hint
  }
}

const TIMEOUT_SECONDS = 10
/** The endpoints of the provider are looked up again after this time. */
const DISCOVERY_MS = 3_600_000
const DESCRIPTION_LENGTH_MAX = 300

/** All methods throw SignOnError. */
export class IdentityProvider {
  readonly #options: ProviderOptions
  readonly #discoveries = new Map<SecretMethod, { readonly client: Promise<oidc.Configuration>; readonly untilMs: number }>()
  /** The way of sending the client secret that the provider accepted last. */
  #method: SecretMethod = 'preferred'

  constructor(options: ProviderOptions) {
    this.#options = options
  }

  /** Returns the provider's page for a sign-in with an authorization code and PKCE. */
  begin(redirectUri: string): Promise<{ readonly url: string; readonly attempt: Attempt }> {
    const { scope, audiences, clientId } = this.#options
    const attempt = { redirectUri, state: oidc.randomState(), nonce: oidc.randomNonce(), verifier: oidc.randomPKCECodeVerifier() }
    // Some providers choose the audience of the access token by this parameter. Others ignore it (RFC 6749, section 3.1).
    const audience = audiences.includes(clientId) ? undefined : audiences[0]
    return this.#with(async client => {
      const url = oidc.buildAuthorizationUrl(client, {
        redirect_uri: redirectUri,
        ...scopeParameters(scope, client.serverMetadata()),
        state: attempt.state,
        nonce: attempt.nonce,
        code_challenge: await oidc.calculatePKCECodeChallenge(attempt.verifier),
        code_challenge_method: 'S256',
        ...(audience !== undefined && { audience }),
      })
      return { url: url.href, attempt }
    })
  }

  /** `query` is that of the URL with which the provider has sent the user back. */
  finish({ redirectUri, state, nonce, verifier }: Attempt, query: string): Promise<Grant> {
    const returned = Object.assign(new URL(redirectUri), { search: query })
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier }
    return this.#with(async client => this.#grantOf(client, await oidc.authorizationCodeGrant(client, returned, checks)))
  }

  renew(refreshToken: string): Promise<Grant> {
    return this.#with(async client =>
      this.#grantOf(client, { refresh_token: refreshToken, ...(await oidc.refreshTokenGrant(client, refreshToken)) }),
    )
  }

  /** Revokes the refresh token, and returns the provider's sign-out page. Each step is skipped if the provider has no endpoint for it. */
  end({ refreshToken, idToken }: Pick<Grant, 'refreshToken' | 'idToken'>, redirectUri: string): Promise<string | null> {
    return this.#with(async client => {
      const { revocation_endpoint: revokes, end_session_endpoint: signsOut } = client.serverMetadata()
      if (refreshToken !== null && revokes !== undefined)
        await oidc.tokenRevocation(client, refreshToken, { token_type_hint: 'refresh_token' })
      if (signsOut === undefined) return null
      return oidc.buildEndSessionUrl(client, { post_logout_redirect_uri: redirectUri, ...(idToken !== null && { id_token_hint: idToken }) })
        .href
    })
  }

  /**
   * Uses the access token if the listeners accept it, else the ID token: some providers' access tokens are opaque, or for their own APIs.
   */
  async #grantOf(
    client: oidc.Configuration,
    tokens: Pick<oidc.TokenEndpointResponse, 'access_token' | 'id_token' | 'refresh_token'>,
  ): Promise<Grant> {
    const { verify, clock, userClaim, audiences, clientId } = this.#options
    const hasPairwiseNames = userClaim === 'sub' && client.serverMetadata().subject_types_supported?.includes('public') === false
    const { access_token: accessToken, id_token: idToken = null, refresh_token: refreshToken = null } = tokens
    const reasons: string[] = []
    for (const [name, token] of [
      ['Access token', accessToken],
      ['ID token', idToken],
    ] as const) {
      if (token === null) continue
      const verified = await verify(token)
      if (verified.kind === 'verified') {
        const isPairwise = hasPairwiseNames && token === idToken && audiences.some(audience => audience !== clientId)
        return { user: verified.user, token, lifeMs: verified.expiresMs - clock.now(), refreshToken, idToken, isPairwise }
      }
      if (verified.isTransient)
        throw new SignOnError(
          'unavailable',
          'the keys for tokens cannot be read',
          'Try again, or check sasl.oauthbearer.jwks.endpoint.url.',
        )
      reasons.push(`${name}: ${verified.reason.replace(/^The token is not valid: /, '')}.`)
    }
    const advice =
      'Let the provider issue access tokens as JWTs for sasl.oauthbearer.expected.audience, or add the client id to that setting.'
    throw new SignOnError('misconfigured', 'the broker does not accept the tokens of the provider', `${reasons.join(' ')} ${advice}`)
  }

  /**
   * A provider lists the methods that it offers for a secret, but not the one for which a client is registered. So a step is repeated with
   * the other method if the client is refused. Providers authenticate the client before they redeem a code or a token.
   */
  async #with<Result>(step: (client: oidc.Configuration) => Promise<Result>): Promise<Result> {
    const method = this.#method
    try {
      return await step(await this.#client(method)).catch(async (error: unknown) => {
        if (this.#options.clientSecret === '' || !refusesClient(error)) throw error
        const other = method === 'preferred' ? 'other' : 'preferred'
        const result = await step(await this.#client(other)).catch((again: unknown) => Promise.reject(refusesClient(again) ? error : again))
        this.#method = other
        return result
      })
    } catch (error) {
      throw error instanceof SignOnError ? error : explained(error)
    }
  }

  #client(method: SecretMethod): Promise<oidc.Configuration> {
    const { issuer, clientId, clientSecret, clock } = this.#options
    const known = this.#discoveries.get(method)
    if (known !== undefined && clock.monotonic() < known.untilMs) return known.client
    const execute = issuer.startsWith('http:') ? [oidc.allowInsecureRequests] : []
    const options = { timeout: TIMEOUT_SECONDS, execute, [oidc.customFetch]: proxiedFetch }
    const discovery = oidc.discovery(new URL(issuer), clientId, undefined, authentication(clientSecret, method), options)
    const client = discovery.catch((error: unknown) => {
      this.#discoveries.delete(method)
      const hint = 'Try again. The broker must reach sasl.oauthbearer.expected.issuer, and the provider must name itself exactly so.'
      throw new SignOnError('unavailable', `the settings of the provider ${issuer} cannot be read: ${reasonOf(error)}`, hint)
    })
    this.#discoveries.set(method, { client, untilMs: clock.monotonic() + DISCOVERY_MS })
    return client
  }
}

/**
 * How the client secret is sent. `preferred` is the request body if the provider offers that, else the header, because providers disagree
 * about how a secret is escaped in a header.
 */
type SecretMethod = 'preferred' | 'other'

function authentication(secret: string, method: SecretMethod): oidc.ClientAuth {
  if (secret === '') return oidc.None()
  return (server, ...request) => {
    const prefersBody = server.token_endpoint_auth_methods_supported?.includes('client_secret_post') === true
    return (prefersBody === (method === 'preferred') ? oidc.ClientSecretPost : oidc.ClientSecretBasic)(secret)(server, ...request)
  }
}

function refusesClient(error: unknown): boolean {
  if (error instanceof oidc.WWWAuthenticateChallengeError) return true
  return error instanceof oidc.ResponseBodyError && (error.status === 401 || /^(invalid|unauthorized)_client$/.test(error.error))
}

/**
 * Google refuses the scope `offline_access`, and has a parameter in its place. Without `prompt`, it issues a refresh token only at a user's
 * first sign-in. Other providers do not get `prompt`: Entra ID would stop the users who may not consent.
 */
function scopeParameters(scope: string, { authorization_endpoint: page = '' }: oidc.ServerMetadata): Record<string, string> {
  const scopes = scope.split(/ +/)
  if (URL.parse(page)?.hostname !== 'accounts.google.com' || !scopes.includes('offline_access')) return { scope }
  return { scope: scopes.filter(name => name !== 'offline_access').join(' '), access_type: 'offline', prompt: 'consent' }
}

const checkClient = 'Check console.oidc.client.id and console.oidc.client.secret, and that the client may use authorization codes.'
/** By the error codes of RFC 6749. */
const refusals: Readonly<Record<string, readonly [SignOnError['kind'], hint: string]>> = {
  invalid_grant: ['ended', 'Sign in again.'],
  access_denied: ['ended', 'Sign in again, or ask for access to this application at the provider.'],
  invalid_scope: ['misconfigured', 'Check console.oidc.scope.'],
  server_error: ['unavailable', 'Try again.'],
  temporarily_unavailable: ['unavailable', 'Try again.'],
}

/** Entra ID redeems the codes of a "Single-page application" only for a browser (9002327), and takes no secret from one (700025). */
const wrongPlatform = /^AADSTS(9002327|700025):/
const choosePlatform = 'In Entra ID, register the redirect URI for the platform "Web", and set console.oidc.client.secret.'

function adviceFor(code: string, description = ''): (typeof refusals)[string] {
  if (wrongPlatform.test(description)) return ['misconfigured', choosePlatform]
  return Object.hasOwn(refusals, code) ? refusals[code]! : ['misconfigured', checkClient]
}

function explained(error: unknown): SignOnError {
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError) {
    const [kind, hint] = adviceFor(error.error, error.error_description)
    const said = error.error_description === undefined ? error.error : `${error.error_description} (${error.error})`
    return new SignOnError(kind, `the provider refuses: ${said.slice(0, DESCRIPTION_LENGTH_MAX)}`, hint)
  }
  if (error instanceof oidc.WWWAuthenticateChallengeError)
    return new SignOnError('misconfigured', 'the provider refuses the client', checkClient)
  if (error instanceof oidc.ClientError && !/TIMEOUT|ABORT|RESPONSE_IS_NOT/.test(error.code ?? ''))
    return new SignOnError('ended', `the response of the provider is not valid: ${reasonOf(error)}`, 'Sign in again.')
  return new SignOnError('unavailable', `the provider does not answer: ${reasonOf(error)}`, 'Try again.')
}

/** Returns only a message, which names the step or claim that failed. Other fields of the library's error causes contain the tokens. */
function reasonOf(error: unknown): string {
  const { message, cause } = error as Error
  if (cause instanceof Response) return `status ${cause.status}`
  return cause instanceof Error && !(cause instanceof SyntaxError) ? cause.message || message : message
}
