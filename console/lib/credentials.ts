/** The credentials of this tab: a header that the user has typed, or the tokens of a provider, which are renewed before they expire. */
import { ApiError } from '../../src/contract/api-error.ts'
import * as signOn from './sign-on.ts'
import type { ProviderSession } from './sign-on.ts'
import { stored } from './stored.ts'

const typed = stored<string>('credentials')
const granted = stored<ProviderSession>('tokens')
let challenge = ''
let trouble: Error | null = null
let renewing: Promise<void> | null = null

/** No request is sent before the page has taken what the provider sent the user back with. */
const arrived = signOn.finish().then(
  session => void (session !== null && granted.set(session)),
  (error: Error) => void (trouble = error),
)

/** `fetch` with the credentials, or with `header` in their place. */
export async function fetchSignedIn(url: string, init: RequestInit, header?: string): Promise<Response> {
  await arrived
  if (Date.now() >= (granted.get()?.renewAt ?? Infinity)) await (renewing ??= renew().finally(() => (renewing = null)))
  const session = granted.get()
  const authorization = header ?? (session === null ? typed.get() : `Bearer ${session.token}`)
  const headers = new Headers(init.headers)
  // The broker then words its challenge so that the browser opens no dialog of its own.
  headers.set('x-requested-with', 'bayou-console')
  if (authorization !== null) headers.set('authorization', authorization)
  const response = await fetch(url, { ...init, headers })
  if (response.status === 401) {
    challenge = response.headers.get('www-authenticate') ?? ''
    if (session !== null && session.token === granted.get()?.token) endSession()
    if (header === undefined && authorization !== null && authorization === typed.get()) forgetTyped(authorization)
  }
  return response
}

/** While the provider does not answer, the token is used to its end. After that this throws, and the next request tries again. */
async function renew(): Promise<void> {
  const session = granted.get()!
  const { refreshToken, idToken, endsAt } = session
  if (refreshToken === null) return Date.now() < endsAt ? undefined : endSession()
  try {
    const renewed = await signOn.renew(refreshToken, idToken)
    // The user may have signed out meanwhile.
    if (granted.get() !== null) granted.set(renewed)
  } catch (error) {
    if (error instanceof ApiError && error.status < 500 && error.status !== 429) return endSession(error.status === 401 ? null : error)
    if (Date.now() >= endsAt) throw error
    if (granted.get() !== null) granted.set({ ...session, renewAt: (Date.now() + endsAt) / 2 })
  }
}

function forgetTyped(header: string): void {
  const cause = header.startsWith('Basic') ? 'the password was changed or the user was deleted' : 'the token has expired or was replaced'
  typed.set(null)
  trouble = new Error(`Your session has ended, because ${cause}. Sign in again.`)
}

function endSession(cause: Error | null = null): void {
  granted.set(null)
  trouble = cause ?? new Error('Your session has ended. Sign in again.')
}

/** Why the last session has ended, or the last sign-in by the provider has failed. */
export function signOnTrouble(): Error | null {
  return trouble
}

/** What the last refusal asked for. */
export function wantsToken(): boolean {
  return /^(x-)?bearer/i.test(challenge)
}

export function keepCredentials(header: string): void {
  typed.set(header)
  trouble = null
}

/** Forgets the credentials in any case. Throws if the provider could not be told. */
export async function signOut(): Promise<void> {
  await renewing?.catch(() => undefined)
  const session = granted.get()
  typed.set(null)
  granted.set(null)
  const url = session === null ? null : await signOn.end(session).catch(notTold)
  if (url === null) location.reload()
  else location.assign(url)
}

function notTold(error: Error): never {
  trouble = new Error(`You are signed out of the console, but may still be signed in to the identity provider: ${error.message}`)
  throw trouble
}
