/** The steps of the console's sign-in by OpenID Connect: `POST /sign-on/<step>`. They are for the console, and no part of the API. */
import { z } from 'zod'

const token = z.string().min(1).max(32_768)
const random = z.string().regex(/^[\w-]{43}$/)
/** The URL of the console's page. The identity provider accepts only registered URLs. */
const redirectUri = z.url({ protocol: /^https?$/ }).max(2048)
const attempt = z.strictObject({ redirectUri, state: random, nonce: random, verifier: random })

export const signOnInputs = {
  provider: z.strictObject({}),
  begin: z.strictObject({ redirectUri }),
  finish: z.strictObject({ attempt, query: z.string().max(16_384) }),
  renew: z.strictObject({ refreshToken: token }),
  end: z.strictObject({ refreshToken: token.nullable(), idToken: token.nullable(), redirectUri }),
}

export interface Tokens {
  /** The token to send in the Authorization header. */
  readonly token: string
  readonly lifeMs: number
  readonly refreshToken: string | null
  readonly idToken: string | null
}

interface Outputs {
  readonly provider: { readonly name: string | null }
  readonly begin: { readonly url: string; readonly attempt: z.infer<typeof attempt> }
  readonly finish: Tokens
  readonly renew: Tokens
  readonly end: { readonly url: string | null }
}

export type SignOnStep = keyof typeof signOnInputs
export type SignOnInput<Step extends SignOnStep> = z.infer<(typeof signOnInputs)[Step]>
export type SignOnOutput<Step extends SignOnStep> = Outputs[Step]
