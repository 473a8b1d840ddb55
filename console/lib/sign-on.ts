/** Sign-in by OpenID Connect. The broker talks to the provider (`src/http/sign-on.ts`); this tab keeps what the next step needs. */
import { errorOf } from '../../src/contract/http-client.ts'
import type { SignOnInput, SignOnOutput, SignOnStep, Tokens } from '../../src/contract/sign-on.ts'
import { stored } from './stored.ts'

export interface ProviderSession extends Tokens {
  /** Unix milliseconds by the clock of the browser. */
  readonly renewAt: number
  readonly endsAt: number
}

/** The share of its life after which a token is renewed. */
const renewalShare = 0.75
const redirectUri = location.origin + location.pathname
const begun = stored<{ attempt: SignOnOutput<'begin'>['attempt']; hash: string }>('attempt')

/** The host of the provider; null if there is no single sign-on. */
export async function providerName(): Promise<string | null> {
  return (await ask('provider', {})).name
}

/** Leaves this page for that of the provider. */
export async function begin(): Promise<void> {
  const { url, attempt } = await ask('begin', { redirectUri })
  begun.set({ attempt, hash: location.hash })
  location.assign(url)
}

/** Returns null unless the provider has just sent the user back. The view from before the sign-in returns, and the code leaves the URL. */
export async function finish(): Promise<ProviderSession | null> {
  const [query, kept] = [location.search, begun.get()]
  if (!new URLSearchParams(query).has('state')) return null
  begun.set(null)
  history.replaceState(null, '', redirectUri + (kept?.hash ?? ''))
  if (kept === null) throw new Error(`This sign-in was started in another tab, or at a URL other than ${redirectUri}. Sign in again.`)
  return sessionOf(await ask('finish', { attempt: kept.attempt, query }))
}

export async function renew(refreshToken: string, idToken: string | null): Promise<ProviderSession> {
  const tokens = await ask('renew', { refreshToken })
  return sessionOf({ ...tokens, idToken: tokens.idToken ?? idToken })
}

/** Returns the page at which the provider ends its own session, if it has one. */
export async function end({ refreshToken, idToken }: Tokens): Promise<string | null> {
  return (await ask('end', { refreshToken, idToken, redirectUri })).url
}

function sessionOf(tokens: Tokens): ProviderSession {
  return { ...tokens, renewAt: Date.now() + renewalShare * tokens.lifeMs, endsAt: Date.now() + tokens.lifeMs }
}

async function ask<Step extends SignOnStep>(step: Step, input: SignOnInput<Step>): Promise<SignOnOutput<Step>> {
  const response = await fetch(`sign-on/${step}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
  })
  if (!response.ok) throw errorOf(response.status, await response.text())
  return (await response.json()) as SignOnOutput<Step>
}
