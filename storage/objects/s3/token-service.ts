/** Gets temporary credentials for one folder of a store from its Security Token Service (STS), with AssumeRole and a session policy. */
import { GetObjectCommand, ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3'
import { AssumeRoleCommand, STSClient } from '@aws-sdk/client-sts'
import { topicsFolder } from '../../paths.ts'
import { withTimeout } from '../../tasks/timeout.ts'
import { parseBucketAddress } from '../bucket/address.ts'
import type { BucketAddress } from '../bucket/address.ts'
import { kindOfStatus } from '../bucket/bucket-client.ts'
import type { BucketEnv } from '../bucket/bucket-client.ts'
import { CredentialCache } from '../bucket/credential-cache.ts'
import { isCephRequestId } from '../bucket/server-signs.ts'
import type { Authorities } from '../http/authorities.ts'
import { StoreError } from '../object-store.ts'
import type { ObjectStore } from '../object-store.ts'
import { awsRequestHandler, defaultChain, trustedAuthorities } from './credentials.ts'
import type { S3Credentials } from './credentials.ts'
import { findEndpoint, isAwsServer, serviceUrlOf } from './endpoint.ts'
import type { S3Endpoint } from './endpoint.ts'
import { folderPolicy } from './folder-policy.ts'
import type { S3Options } from './s3-store.ts'

export interface TokenServiceOptions extends S3Options {
  /** Empty for a server that has no roles, such as MinIO. */
  readonly roleArn: string
  readonly lifetimeMs: number
  readonly deadlineMs: number
}

/** All that a reader needs to sign its requests, and to find the server. */
export interface FolderSession {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken: string
  /** Unix milliseconds. */
  readonly expiresAt: number
  readonly region: string
  /** Null at AWS, where the region determines it. */
  readonly endpoint: string | null
  readonly isPathStyle: boolean
}

type SdkError = NodeJS.ErrnoException & { readonly $metadata?: { readonly httpStatusCode?: number; readonly requestId?: string } }

/** The request needs a role, which MinIO ignores. */
const NO_ROLE = 'arn:aws:iam::000000000000:role/bayou'
/** No topic can have this name. */
const TRIAL_FOLDER = `${topicsFolder}/=trial`
const ATTEMPTS = 2

/** All methods throw StoreError. Each request has its own SDK client, and so uses the present keys and certificate authorities. */
export class TokenService {
  readonly #address: BucketAddress
  readonly #endpoint: S3Endpoint
  /** Null at AWS. */
  readonly #serverUrl: string | null
  readonly #env: BucketEnv
  readonly #options: TokenServiceOptions
  readonly #authorities: Authorities | undefined
  readonly #identity: CredentialCache<S3Credentials>
  /** Set once Ceph has refused the policy for MinIO. */
  #isCeph = false

  private constructor(address: BucketAddress, endpoint: S3Endpoint, env: BucketEnv, options: TokenServiceOptions) {
    const { credentials: given, deadlineMs, roleArn } = options
    this.#address = address
    this.#endpoint = endpoint
    this.#serverUrl = isAwsServer(endpoint.server) ? null : serviceUrlOf(endpoint, address.bucket)
    if (this.#serverUrl === null && roleArn === '') throw new StoreError('invalid', 'AWS needs a role in table.credentials.role')
    this.#env = env
    this.#options = options
    this.#authorities = trustedAuthorities(env.variables)
    const lookUp = given === undefined ? defaultChain(endpoint.region, deadlineMs, env.variables, this.#authorities) : async () => given
    this.#identity = new CredentialCache(lookUp, env.clock, deadlineMs)
  }

  /** Sends no request. */
  static async open(storeUrl: string, env: BucketEnv, options: TokenServiceOptions): Promise<TokenService> {
    const address = parseBucketAddress(storeUrl)
    return new TokenService(address, await findEndpoint(address.bucket, options, env.variables), env, options)
  }

  /**
   * Returns the id of the broker's long-term key, after reading it again, at most once a second. MinIO ends the sessions of a user who is
   * removed, so those of a former key must not be handed out. Empty for a temporary key, which its sessions outlast.
   */
  async issuer(): Promise<string> {
    const known = await this.#identity.get()
    if (known.sessionToken !== undefined) return ''
    await this.#identity.replace(known)
    return (await this.#identity.get()).accessKeyId
  }

  /** `folder` is relative to the store. `user` becomes part of the session's name, which the logs of AWS show. */
  async issue(folder: string, user: string): Promise<FolderSession> {
    const [identity, wasCeph] = [await this.#identity.get(), this.#isCeph]
    try {
      return await this.#assumeRole(identity, folder, user)
    } catch (error) {
      if (this.#isCeph !== wasCeph) return await this.issue(folder, user)
      // The broker's keys may have been renewed.
      if (!(error instanceof StoreError) || error.retriable || !(await this.#identity.replace(identity))) throw error
      return await this.#assumeRole(await this.#identity.get(), folder, user)
    }
  }

  /**
   * Tests that a session can list its own folder, but not the one above it, and returns its lifetime in milliseconds. A server that ignores
   * session policies would give each reader all rights of the broker.
   */
  async verify(): Promise<number> {
    const session = await this.issue(TRIAL_FOLDER, 'trial')
    const lifetimeMs = session.expiresAt - this.#env.clock.now()
    const [own, others] = await Promise.all([this.#mayList(session, TRIAL_FOLDER), this.#mayList(session, topicsFolder)])
    if (others)
      throw new StoreError(
        'unsupported',
        'credentials for one table can list the others: the server ignores session policies, or the policy of the bucket allows it',
      )
    if (!own) throw new StoreError('denied', 'credentials for a table cannot list it: their role needs s3:ListBucket and s3:GetObject')
    return lifetimeMs
  }

  /** Whether a session can read a new object of its own folder. `store` is the broker's own way to the same store. */
  async readsObjects(store: Pick<ObjectStore, 'put' | 'delete'>): Promise<boolean> {
    const session = await this.issue(TRIAL_FOLDER, 'trial')
    const key = `${TRIAL_FOLDER}/${this.#env.uuid()}`
    await store.put(key, [Uint8Array.of(0)])
    try {
      return await this.#mayRead(session, key)
    } finally {
      await store.delete([key])
    }
  }

  async #assumeRole(identity: S3Credentials, folder: string, user: string): Promise<FolderSession> {
    const { bucket, prefix } = this.#address
    const { region, basePath } = this.#endpoint
    const { roleArn, lifetimeMs } = this.#options
    const endpoint = this.#serverUrl
    const client = new STSClient(this.#configOf('STS', this.#env.variables?.['AWS_ENDPOINT_URL_STS'] || endpoint, identity))
    const command = new AssumeRoleCommand({
      RoleArn: roleArn || NO_ROLE,
      RoleSessionName: `bayou-${user}`.slice(0, 64).replaceAll(/[^\w+=,.@-]/g, '_'),
      DurationSeconds: Math.floor(lifetimeMs / 1000),
      Policy: folderPolicy(bucket, prefix + folder, endpoint === null ? roleArn.split(':')[1]! : null, this.#isCeph),
    })
    const request = client.send(command).catch((error: SdkError) => {
      this.#isCeph ||= error.$metadata?.httpStatusCode === 400 && isCephRequestId(error.$metadata.requestId)
      throw error
    })
    const { Credentials: issued } = await this.#answerTo('AssumeRole', client, request)
    const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, SessionToken: sessionToken, Expiration: end } = issued ?? {}
    if (!accessKeyId || !secretAccessKey || !sessionToken || !end || secretAccessKey === identity.secretAccessKey)
      throw new StoreError('unsupported', 'AssumeRole has returned no temporary credentials')
    return { accessKeyId, secretAccessKey, sessionToken, expiresAt: end.getTime(), region, endpoint, isPathStyle: basePath !== '' }
  }

  #mayList(session: FolderSession, folder: string): Promise<boolean> {
    const { bucket, prefix } = this.#address
    const command = new ListObjectsV2Command({ Bucket: bucket, Prefix: `${prefix}${folder}/`, MaxKeys: 1 })
    return this.#allows(session, 'a listing', client => client.send(command))
  }

  #mayRead(session: FolderSession, key: string): Promise<boolean> {
    const { bucket, prefix } = this.#address
    const command = new GetObjectCommand({ Bucket: bucket, Key: prefix + key })
    return this.#allows(session, 'a read', async client => await (await client.send(command)).Body!.transformToByteArray())
  }

  async #allows(session: FolderSession, what: string, send: (client: S3Client) => Promise<object>): Promise<boolean> {
    const client = new S3Client({ ...this.#configOf('S3', session.endpoint, session), forcePathStyle: session.isPathStyle })
    try {
      await this.#answerTo(`${what} with new credentials`, client, send(client))
      return true
    } catch (error) {
      if (error instanceof StoreError && error.kind === 'denied') return false
      throw error
    }
  }

  #configOf(service: 'STS' | 'S3', endpoint: string | null, { accessKeyId, secretAccessKey, sessionToken }: S3Credentials) {
    const variables = { ...this.#env.variables, ...(endpoint !== null && { [`AWS_ENDPOINT_URL_${service}`]: endpoint }) }
    return {
      ...(endpoint !== null && { endpoint }),
      region: this.#endpoint.region,
      credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
      requestHandler: awsRequestHandler(service, this.#options.deadlineMs / ATTEMPTS, variables, this.#authorities),
      maxAttempts: ATTEMPTS,
    }
  }

  /** Closes the client afterwards. The SDK's own timeout does not cover the body of a response. */
  async #answerTo<T extends object>(what: string, client: { destroy(): void }, request: Promise<T>): Promise<T> {
    const { deadlineMs } = this.#options
    const answer = await withTimeout(this.#env.clock, deadlineMs, request)
      .catch((error: unknown) => Promise.reject(storeErrorOf(what, error)))
      .finally(() => client.destroy())
    if (answer === undefined) throw new StoreError('timeout', `${what} got no answer within ${deadlineMs} ms`)
    return answer
  }
}

/** Keeps only the first line of the message, and no cause: after a wrong signature, the rest can quote the broker's own session token. */
function storeErrorOf(what: string, error: unknown): StoreError {
  const { name, message, code, $metadata } = error as SdkError
  const status = $metadata?.httpStatusCode
  const text = message.split('\n', 1)[0]!.slice(0, 500) || (code ?? '')
  if (status === undefined) return new StoreError('unavailable', `${what} failed: ${text}`)
  return new StoreError(name === 'Throttling' ? 'throttled' : kindOfStatus(status), `${what} failed: status ${status} ${name} ${text}`)
}
