/** Checks the tokens (JWT) of OAUTHBEARER clients against the keys of an authorization server (JWKS). */
import { UnsecuredJWT, errors } from 'jose'
import type { JWTPayload } from 'jose'
import type { Clock } from '../../storage/env.ts'
import type { Config } from '../config/settings.ts'
import { KeySet } from './key-set.ts'
import type { KeySetOptions } from './key-set.ts'
import { SecuritySettingError } from './setting-error.ts'

export type TokenVerifier = (token: string) => Promise<VerifiedToken>

export type VerifiedToken =
  | { readonly kind: 'verified'; readonly user: string; readonly expiresMs: number }
  /** `reason` is for the client. `isTransient` marks a transient failure: the keys cannot be read, so the token may be valid. */
  | { readonly kind: 'refused'; readonly reason: string; readonly isTransient?: true }

export type TokenSettings = Pick<
  Config,
  | 'sasl.oauthbearer.jwks.endpoint.url'
  | 'sasl.oauthbearer.jwks.endpoint.refresh.ms'
  | 'sasl.oauthbearer.expected.issuer'
  | 'sasl.oauthbearer.expected.audience'
  | 'sasl.oauthbearer.clock.skew.seconds'
  | 'sasl.oauthbearer.sub.claim.name'
  | 'sasl.oauthbearer.unsecured.tokens.enable'
>

const userLengthMax = 1024

/** Throws if a file of keys cannot be used. Keys behind a URL are fetched when the first token arrives. */
export function tokenVerifier(settings: TokenSettings, clock: Clock, log: KeySetOptions['log']): TokenVerifier {
  const [issuer, audience, userClaim] = [
    settings['sasl.oauthbearer.expected.issuer'],
    audiencesOf(settings),
    settings['sasl.oauthbearer.sub.claim.name'],
  ]
  const keys = settings['sasl.oauthbearer.unsecured.tokens.enable'] ? null : keySet(settings, clock, log)
  return async token => {
    const options = {
      ...(issuer === '' ? {} : { issuer }),
      ...(audience.length === 0 ? {} : { audience }),
      clockTolerance: settings['sasl.oauthbearer.clock.skew.seconds'],
      requiredClaims: ['exp', userClaim],
      currentDate: new Date(clock.now()),
    }
    try {
      const verified = keys === null ? UnsecuredJWT.decode(token, options) : await keys.verify(token, options)
      if (verified === null) return { kind: 'refused', reason: 'The token cannot be checked now', isTransient: true }
      return accepted(verified.payload, userClaim)
    } catch (error) {
      if (!(error instanceof errors.JOSEError)) throw error
      // The messages of the library name the claim or the step that failed, and nothing of the token.
      return { kind: 'refused', reason: `The token is not valid: ${error.message}` }
    }
  }
}

export function audiencesOf({ 'sasl.oauthbearer.expected.audience': list }: TokenSettings): string[] {
  return list === '' ? [] : list.split(',').map(item => item.trim())
}

function accepted(payload: JWTPayload, userClaim: string): VerifiedToken {
  const user = payload[userClaim]
  if (typeof user !== 'string' || user === '' || user.length > userLengthMax) {
    return { kind: 'refused', reason: `The token is not valid: "${userClaim}" is not the name of a user` }
  }
  return { kind: 'verified', user, expiresMs: payload.exp! * 1000 }
}

function keySet(settings: TokenSettings, clock: Clock, log: KeySetOptions['log']): KeySet {
  const url = URL.parse(settings['sasl.oauthbearer.jwks.endpoint.url'])
  if (url === null) throw new SecuritySettingError('OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url')
  return new KeySet({ url, refreshMs: settings['sasl.oauthbearer.jwks.endpoint.refresh.ms'], clock, log })
}
