/** Authenticates a connection to a broker of a link's source cluster, after the SASL handshake. */
import type { Clock } from '../../../storage/env.ts'
import type { Credentials } from '../../../storage/objects/bucket/credential-cache.ts'
import type { Requests } from '../../client/connection.ts'
import { SaslError, authenticate, converse } from '../../client/sasl.ts'
import { formatAddress } from '../../config/setting.ts'
import type { Address } from '../../config/setting.ts'
import type { Sasl } from './client-properties.ts'
import type { IssuedCredentials } from './issued-credentials.ts'
import { iamMessage } from './msk-iam.ts'
import { SourceError } from './source-error.ts'

export interface LoginParts {
  readonly clock: Clock
  readonly issued: IssuedCredentials
}

/** `version` is that of SaslAuthenticate. Returns for how many milliseconds the session is valid. Rejects with SourceError. */
export async function logIn(
  kafka: Requests,
  version: number,
  address: Address,
  sasl: Sasl,
  { clock, issued }: LoginParts,
): Promise<number> {
  const explained = (who: string, used?: Credentials) => (error: unknown) => {
    if (!(error instanceof SaslError)) throw error
    if (used !== undefined) issued.refused(used)
    throw new SourceError(`${formatAddress(address)} does not accept ${who}: ${error.message}`)
  }
  if (sasl.mechanism === 'OAUTHBEARER') {
    const token = await issued.get(sasl.client)
    const credentials = { login: null, token: token.token, extensions: sasl.client.extensions }
    return await authenticate(kafka, sasl.mechanism, credentials, version).catch(explained('the token', token))
  }
  if (sasl.mechanism === 'AWS_MSK_IAM') {
    const region = sasl.client.regionOf(address.host)
    const keys = await issued.get(sasl.client.issuerIn(region))
    const message = await iamMessage(address.host, region, keys, clock.now())
    return await converse(kafka, version, exchange => exchange(message)).catch(explained(`the AWS key ${keys.accessKeyId}`, keys))
  }
  const { mechanism, login } = sasl
  return await authenticate(kafka, mechanism, { login, token: null }, version).catch(explained(`the user ${login.user} with this password`))
}
