/** The credentials of a table as Iceberg's clients ask for them and read them. */
import type { IncomingHttpHeaders } from 'node:http'
import type { TableCredentials } from '../../contract/tables.ts'

export interface StorageCredential {
  readonly prefix: string
  readonly config: Readonly<Record<string, string>>
}

export function asksForCredentials(headers: IncomingHttpHeaders): boolean {
  const mechanisms = String(headers['x-iceberg-access-delegation']).split(',')
  return mechanisms.some(mechanism => mechanism.trim().toLowerCase() === 'vended-credentials')
}

export function storageCredentialOf(credentials: TableCredentials, namespace: string, table: string): StorageCredential {
  const { location, endpoint, region, isPathStyle } = credentials
  return {
    prefix: location,
    config: {
      's3.access-key-id': credentials.accessKeyId,
      's3.secret-access-key': credentials.secretAccessKey,
      's3.session-token': credentials.sessionToken,
      's3.session-token-expires-at-ms': String(credentials.expiresAt),
      's3.region': region,
      'client.region': region,
      // Clients resolve it against their address of the catalog, which a broker behind a proxy does not know.
      'client.refresh-credentials-endpoint': `v1/namespaces/${namespace}/tables/${table}/credentials`,
      ...(endpoint !== null && {
        's3.endpoint': endpoint,
        's3.path-style-access': String(isPathStyle),
        // PyIceberg's name for the opposite.
        's3.force-virtual-addressing': String(!isPathStyle),
      }),
    },
  }
}
