/** The route at which clients of the Iceberg catalog get and renew their tokens (`gate/catalog-tokens.ts`). */
import { ApiError } from '../contract/api-error.ts'
import type { Authentication } from './gate/authentication.ts'
import { tokenLifeMs } from './gate/catalog-tokens.ts'
import { tokenDialect } from './gate/dialects.ts'
import type { Call, Reply, Routes, Service } from './gate/route.ts'

const grants: ReadonlySet<string> = new Set(['client_credentials', 'urn:ietf:params:oauth:grant-type:token-exchange'])

/** The route needs no authentication at the gate, because the password may be in the body. A client only ever gets a token for itself. */
export function tokenService(authentication: Authentication): Service {
  const answer = async ({ body, headers, caller: { address } }: Call): Promise<Reply> => {
    const form = body as URLSearchParams
    if (!grants.has(form.get('grant_type') ?? ''))
      throw new ApiError(400, 'unsupported_grant_type', 'send a form with grant_type=client_credentials')
    const login = Buffer.from(`${form.get('client_id') ?? ''}:${form.get('client_secret') ?? ''}`).toString('base64')
    const authorization = form.has('client_secret') ? `Basic ${login}` : headers.authorization
    const identity = await authentication.identify({ headers: { authorization }, address, isCatalog: true })
    if (identity === 'busy') throw new ApiError(503, 'invalid_request', 'users cannot be authenticated now; try again')
    const token = 'reason' in identity ? null : identity.newToken?.()
    if (token === undefined)
      throw new ApiError(400, 'unauthorized_client', 'this broker issues tokens only for passwords, and only if http.auth is basic')
    if (token === null) throw new ApiError(401, 'invalid_client', 'client_id and client_secret must be the name and password of a user')
    const issued = 'urn:ietf:params:oauth:token-type:access_token'
    return {
      status: 200,
      body: { access_token: token, token_type: 'bearer', expires_in: tokenLifeMs / 1000, issued_token_type: issued },
      headers: { 'cache-control': 'no-store' },
    }
  }
  const routes: Routes = {
    all: [{ key: `POST ${tokenDialect.paths[0]}`, rule: { admits: 'everybody', exposes: 'nothing', acl: 'none' }, answer }],
    unmatched: () => new ApiError(405, 'invalid_request', 'send a form with POST'),
  }
  return { dialect: tokenDialect, routes: () => routes }
}
