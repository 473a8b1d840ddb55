/** `bayou table --credentials`: temporary credentials for a table, as variables for a POSIX shell. */
import type { TableCredentials } from '../contract/tables.ts'
import type { Session } from './session.ts'

export async function printCredentials({ api, terminal, show }: Session, topic: string, current: boolean): Promise<void> {
  const credentials = await api.call('GET /topics/:topic/table/credentials', { topic, current })
  show(credentials, () => {
    for (const line of exportsOf(credentials)) terminal.line(line)
  })
}

export function exportsOf({ location, endpoint, ...session }: TableCredentials): string[] {
  const variables = {
    TABLE_LOCATION: location,
    AWS_ACCESS_KEY_ID: session.accessKeyId,
    AWS_SECRET_ACCESS_KEY: session.secretAccessKey,
    AWS_SESSION_TOKEN: session.sessionToken,
    AWS_CREDENTIAL_EXPIRATION: new Date(session.expiresAt).toISOString(),
    AWS_REGION: session.region,
    ...(endpoint !== null && { AWS_ENDPOINT_URL: endpoint }),
    // Without it, delta-rs refuses an endpoint without TLS.
    ...(endpoint?.startsWith('http:') === true && { AWS_ALLOW_HTTP: 'true' }),
  }
  return Object.entries(variables).map(([name, value]) => `export ${name}='${value.replaceAll("'", String.raw`'\''`)}'`)
}
