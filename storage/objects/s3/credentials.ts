/** Where the credentials for S3 come from, and which certificate authorities are trusted for connections to S3 and STS. */
import { readFile } from 'node:fs/promises'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import type { Variables } from '../../env.ts'
import { expectsIdentity, NoCredentialsError } from '../bucket/credential-cache.ts'
import type { Credentials } from '../bucket/credential-cache.ts'
import { authoritiesIn } from '../http/authorities.ts'
import type { Authorities } from '../http/authorities.ts'
import { proxyFor } from '../http/route.ts'
import { StoreError } from '../object-store.ts'

export interface S3Credentials extends Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
}

const metadataVariables = [
  'AWS_CONTAINER_CREDENTIALS_FULL_URI',
  'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI',
  'AWS_EC2_METADATA_SERVICE_ENDPOINT',
]

/** Returns a lookup in the SDK's chain (variables, files, SSO, a process, web identity, metadata) that caches nothing between calls. */
export function defaultChain(
  region: string,
  deadlineMs: number,
  variables: Variables = {},
  authorities?: Authorities,
  profile?: string,
): () => Promise<S3Credentials> {
  return async () => {
    if (profile === undefined && variables['AWS_ACCESS_KEY_ID_FILE']) return await keysInFiles(variables, '')
    // The SDK repeats a request to STS that has timed out.
    const requestHandler = awsRequestHandler('STS', deadlineMs / 2, variables, authorities)
    try {
      return await defaultProvider({
        ignoreCache: true,
        clientConfig: { requestHandler },
        parentClientConfig: { region },
        ...(profile !== undefined && { profile }),
      })()
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'CredentialsProviderError') throw error
      throw new NoCredentialsError(
        'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile',
        error,
        expectsIdentity(variables, ...metadataVariables),
      )
    }
  }
}

/** Returns the keys in the variables that are named like those of AWS after `prefix`, or null if there are none. Throws StoreError. */
export async function prefixedKeys(variables: Variables = {}, prefix: string): Promise<S3Credentials | null> {
  if (variables[`${prefix}AWS_ACCESS_KEY_ID_FILE`]) return await keysInFiles(variables, prefix)
  const names = ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'SESSION_TOKEN'].map(name => `${prefix}AWS_${name}`)
  const [accessKeyId, secretAccessKey, sessionToken] = names.map(name => variables[name]?.trim() || undefined)
  if (accessKeyId !== undefined && secretAccessKey !== undefined) return { accessKeyId, secretAccessKey, sessionToken }
  if ((accessKeyId ?? secretAccessKey) === undefined) return null
  throw new StoreError('invalid', `set both ${names[0]} and ${names[1]}, or neither`)
}

/** Unlike variables, the files of a mounted Kubernetes Secret change while the process runs. That of the token may be missing. */
async function keysInFiles(variables: Variables, prefix: string): Promise<S3Credentials> {
  const read = async (name: string, isOptional = false): Promise<string> => {
    try {
      const text = (await readFile(variables[prefix + name] ?? '', 'utf8')).trim()
      if (text === '' && !isOptional) throw new Error('the file is empty')
      return text
    } catch (cause) {
      if (isOptional && (cause as NodeJS.ErrnoException).code === 'ENOENT') return ''
      throw new StoreError('denied', `${prefix}${name} cannot be used: ${(cause as Error).message}`, { cause })
    }
  }
  return {
    accessKeyId: await read('AWS_ACCESS_KEY_ID_FILE'),
    secretAccessKey: await read('AWS_SECRET_ACCESS_KEY_FILE'),
    sessionToken: (await read('AWS_SESSION_TOKEN_FILE', true)) || undefined,
  }
}

/** The options with which an SDK client reaches a service: its timeout, the proxy and the certificate authorities. */
export function awsRequestHandler(
  service: 'S3' | 'STS' | 'GLUE',
  timeoutMs: number,
  variables: Variables = {},
  authorities?: Authorities,
): Record<string, unknown> {
  const httpAgent = { keepAlive: false }
  // A server such as MinIO is its own STS, and is reached on the same route as the store.
  const endpoint = URL.parse(variables[`AWS_ENDPOINT_URL_${service}`] || variables['AWS_ENDPOINT_URL'] || '')
  const isDirect = endpoint !== null && proxyFor(endpoint, variables) === undefined
  const proxy = isDirect ? '' : (variables['https_proxy'] || variables['HTTPS_PROXY'] || '').trim()
  const proxyEnv = {
    HTTPS_PROXY: proxy.includes('://') ? proxy : `http://${proxy}`,
    NO_PROXY: variables['no_proxy'] || variables['NO_PROXY'],
  }
  const secureContext = authorities?.()
  const httpsAgent = { ...httpAgent, ...(proxy !== '' && { proxyEnv }), ...(secureContext && { secureContext }) }
  return { requestTimeout: timeoutMs, throwOnRequestTimeout: true, httpAgent, httpsAgent }
}

/** Returns Node's certificate authorities plus those of AWS_CA_BUNDLE; undefined without that variable. Throws StoreError `invalid`. */
export function trustedAuthorities(variables: Variables = {}): Authorities | undefined {
  const path = variables['AWS_CA_BUNDLE']
  if (!path) return undefined
  try {
    return authoritiesIn(path)
  } catch (cause) {
    throw new StoreError('invalid', `AWS_CA_BUNDLE cannot be used: ${(cause as Error).message}`, { cause })
  }
}
