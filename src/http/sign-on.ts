/** The routes with which the console signs in by OpenID Connect (ADR 29). */
import { ZodError } from 'zod'
import type { Clock } from '../../storage/env.ts'
import { issuerSettingsOf } from '../config/listeners.ts'
import type { Config } from '../config/settings.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import { FairSlots } from '../quotas/fair-slots.ts'
import { IdentityProvider, SignOnError } from '../security/identity-provider.ts'
import type { Grant } from '../security/identity-provider.ts'
import { audiencesOf } from '../security/oauth-tokens.ts'
import type { TokenVerifier } from '../security/oauth-tokens.ts'
import { ApiError } from '../contract/api-error.ts'
import { signOnInputs } from '../contract/sign-on.ts'
import type { SignOnInput, SignOnOutput, SignOnStep, Tokens } from '../contract/sign-on.ts'
import type { Caller } from '../callers/caller.ts'
import type { Route, Routes } from './gate/route.ts'

export interface SignOnParts {
  readonly config: Config
  readonly clock: Clock
  readonly log: Logger
  /** Null if no listener accepts tokens. */
  readonly verify: TokenVerifier | null
}

type SignOnSteps = { readonly [Step in SignOnStep]: (input: SignOnInput<Step>, caller: Caller) => Promise<SignOnOutput<Step>> }

/**
 * Limits concurrent requests to the identity provider, which unauthenticated clients can cause. A failed request keeps its slot for a
 * while, which also limits their rate.
 */
const REQUESTS_MAX = 16
const REQUESTS_PER_ADDRESS_MAX = 8
const statuses = { ended: 401, misconfigured: 502, unavailable: 503 } as const
const pairwiseHint =
  'The provider gives a user another "sub" for each application. Set sasl.oauthbearer.sub.claim.name to a claim that is the same in all ' +
  'of them ("oid" in Entra ID) and change the ACLs, or let the provider issue access tokens for the audience of Kafka.'

export function signOnRoutes(parts: SignOnParts): Routes {
  const { config, clock, log } = parts
  const steps = stepsOf(parts)
  const slots = new FairSlots(REQUESTS_MAX, REQUESTS_PER_ADDRESS_MAX)
  const logLimiter = new RateLimiter(clock)
  const routeOf = (step: SignOnStep): Route => ({
    key: `POST /sign-on/${step}`,
    rule: { admits: 'everybody', exposes: 'nothing', acl: 'none', ...(step !== 'provider' && { slots }) },
    read: ({ body }) => signOnInputs[step].parse(body),
    async answer({ caller }, input) {
      try {
        return { status: 200, body: await steps[step](input as never, caller) }
      } catch (error) {
        if (!(error instanceof SignOnError)) throw error
        const { kind, message, hint } = error
        const admitted = kind === 'ended' ? null : logLimiter.admit(kind)
        if (admitted !== null) log.warn({ step, reason: message, hint, ...admitted }, 'a sign-in to the console has failed')
        await clock.sleep(config['connection.failed.authentication.delay.ms'])
        throw new ApiError(statuses[kind], `SIGN_ON_${kind.toUpperCase()}`, message, hint)
      }
    },
  })
  return {
    all: (Object.keys(signOnInputs) as SignOnStep[]).map(routeOf),
    unmatched: (method, path) => new ApiError(404, 'NO_SUCH_ROUTE', `no such route: ${method} ${path}`),
    refusalOf(error) {
      if (!(error instanceof ZodError)) throw error
      return new ApiError(400, 'INVALID_INPUT', `${error.issues[0]!.path.join('.') || 'the body'} is not valid`, 'Reload the console.')
    },
  }
}

function stepsOf({ config, clock, log, verify }: SignOnParts): SignOnSteps {
  const clientId = config['console.oidc.client.id']
  const settings = issuerSettingsOf(config)
  if (clientId === '' || settings === undefined || verify === null) {
    const missing = (): Promise<never> =>
      Promise.reject(new ApiError(404, 'NO_SIGN_ON', 'this broker has no single sign-on', 'Set console.oidc.client.id on all brokers.'))
    return { provider: async () => ({ name: null }), begin: missing, finish: missing, renew: missing, end: missing }
  }
  const issuer = settings['sasl.oauthbearer.expected.issuer']
  const [clientSecret, scope] = [config['console.oidc.client.secret'], config['console.oidc.scope']]
  const [audiences, userClaim] = [audiencesOf(settings), settings['sasl.oauthbearer.sub.claim.name']]
  const provider = new IdentityProvider({ issuer, audiences, userClaim, clientId, clientSecret, scope, verify, clock })
  let hasWarned = false
  return {
    provider: async () => ({ name: new URL(issuer).hostname }),
    begin: ({ redirectUri }) => provider.begin(redirectUri),
    async finish({ attempt, query }, { clientHost }) {
      const grant = await provider.finish(attempt, query)
      log.info({ principal: `User:${grant.user}`, client: clientHost }, 'a user has signed in to the console')
      if (grant.isPairwise && !hasWarned) {
        hasWarned = true
        log.warn({ hint: pairwiseHint }, 'a user has another principal in the console than on the Kafka port')
      }
      return tokensOf(grant)
    },
    renew: async ({ refreshToken }) => tokensOf(await provider.renew(refreshToken)),
    end: async ({ redirectUri, ...tokens }) => ({ url: await provider.end(tokens, redirectUri) }),
  }
}

function tokensOf({ token, lifeMs, refreshToken, idToken }: Grant): Tokens {
  return { token, lifeMs, refreshToken, idToken }
}
