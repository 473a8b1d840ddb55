/**
 * Buckets of S3 and of everything that speaks its protocol. Directory buckets (S3 Express) differ: requests are signed with the credentials
 * of a session, and listings have no order and only whole folders.
 */
import { getFips } from 'node:crypto'
import { atOnce } from '../../tasks/at-once.ts'
import type { Clock } from '../../env.ts'
import { proven, provenObject } from '../bucket/answers.ts'
import { BucketClient, encodePath, usualDeadlineMs } from '../bucket/bucket-client.ts'
import type { Authentication, BucketEnv, BucketOptions, BucketRequest, Query, Sending } from '../bucket/bucket-client.ts'
import { UnprovenAnswerError, responseError } from '../bucket/bucket-errors.ts'
import { metaOfHeaders, openBucketStore } from '../bucket/bucket-store.ts'
import type { BucketService, BucketStore, LifeCycleAction } from '../bucket/bucket-store.ts'
import { CredentialCache } from '../bucket/credential-cache.ts'
import { collectPages, walkFolders } from '../bucket/listing.ts'
import type { Listing, Page } from '../bucket/listing.ts'
import type { ObjectVersion, VersionService } from '../bucket/versions.ts'
import { elementsOf, escapeXml, hasErrorDocument, rootOf, textOf, wholeDocumentOf } from '../bucket/xml.ts'
import { xmlMultipart } from '../bucket/xml-multipart.ts'
import { SUGGESTED_DAYS } from '../deletion-rules.ts'
import type { BucketRules, VersionLock } from '../deletion-rules.ts'
import type { HttpResponse } from '../http/http-response.ts'
import type { MultipartStep, ObjectMeta } from '../object-store.ts'
import { StoreError } from '../object-store.ts'
import { checksumHeaders, demandedChecksum } from './checksums.ts'
import type { Checksum } from './checksums.ts'
import { defaultChain, trustedAuthorities } from './credentials.ts'
import type { S3Credentials } from './credentials.ts'
import { expiringPrefixesOf, lifeCycleActionsOf, lockOf, pageOf, sessionOf, versionExpiriesOf, versionPageOf } from './documents.ts'
import { findEndpoint, isTigrisServer, serviceUrlOf } from './endpoint.ts'
import type { EndpointOptions, S3Endpoint } from './endpoint.ts'
import { codeOf, describeError, kindOf, refusesCredentials } from './errors.ts'
import { S3Signer } from './signer.ts'
import { TornWrites } from './torn-writes.ts'

export interface S3Options extends BucketOptions, EndpointOptions {
  /** Default: the SDK's provider chain (variables, profile, SSO, web identity, container and instance metadata). */
  readonly credentials?: S3Credentials
  /** The headers for server-side encryption that each write gets. Default: none, so that the default of the bucket applies. */
  readonly encryption?: { readonly algorithm: string; readonly kmsKeyId?: string }
}

/** S3's own limit. */
const DELETE_BATCH = 1000
const DELETES_AT_ONCE = 4

/** Throws as `openBucketStore` does. */
export async function openS3Store(bucket: string, prefix: string, env: BucketEnv, options: S3Options = {}): Promise<BucketStore> {
  const endpoint = await findEndpoint(bucket, options, env.variables)
  const root = `s3://${bucket}/${prefix}`
  const url = serviceUrlOf(endpoint, bucket)
  const description = `${root} at ${url} (${endpoint.region})`
  const control = isDirectoryBucket(bucket) ? await findEndpoint(bucket, options, env.variables, 'rules') : null
  return await openBucketStore(
    new S3Service(bucket, description, endpoint, control, env, options),
    prefix,
    { root, endpoint: endpoint.shown, hasPath: url !== endpoint.shown, description },
    env,
  )
}

function isDirectoryBucket(bucket: string): boolean {
  return /--xa?-s3$/.test(bucket)
}

class S3Service implements BucketService {
  readonly metaOf = metaOfHeaders
  readonly versions: VersionService = { list: listing => this.#listVersions(listing), delete: versions => this.#deleteBatch(versions) }
  readonly #bucket: string
  readonly #description: string
  readonly #endpoint: S3Endpoint
  readonly #isDirectoryBucket: boolean
  readonly #clock: Clock
  readonly #client: BucketClient
  readonly #signer: S3Signer
  readonly #tornWrites: TornWrites
  readonly #authentication: Authentication<S3Credentials>
  /** Where a directory bucket has its life-cycle rules. That server takes no sessions. */
  readonly #control: {
    readonly client: BucketClient
    readonly path: string
    readonly authentication: Authentication<S3Credentials>
  } | null = null
  readonly #putHeaders: Readonly<Record<string, string>>
  /** The checksum to send with each write. Set once the store has refused a write without it. */
  #checksum: Checksum | null = null

  constructor(bucket: string, description: string, endpoint: S3Endpoint, control: S3Endpoint | null, env: BucketEnv, options: S3Options) {
    const { clock, variables } = env
    const { server, region } = endpoint
    const { credentials: given, encryption, deadlineMs = usualDeadlineMs } = options
    const authorities = server.protocol === 'https:' ? trustedAuthorities(variables) : undefined
    this.#bucket = bucket
    this.#description = description
    this.#endpoint = endpoint
    this.#isDirectoryBucket = isDirectoryBucket(bucket)
    this.#clock = clock
    this.#client = new BucketClient(server, env, { ...options, authorities, isServiceError: hasErrorDocument })
    this.#tornWrites = new TornWrites(clock)
    this.#signer = new S3Signer({ host: server.host, region, service: this.#isDirectoryBucket ? 's3express' : 's3', clock })
    const signedWith = (lookUp: () => Promise<S3Credentials>, tokenHeader?: string): Authentication<S3Credentials> => ({
      credentials: new CredentialCache(lookUp, clock, deadlineMs),
      sign: (request, credentials) => this.#signer.sign(request, credentials, tokenHeader),
      isRefused: (response, { method }) => refusesCredentials(response, method),
    })
    const identity = signedWith(given === undefined ? defaultChain(region, deadlineMs, variables, authorities) : async () => given)
    const encrypting = {
      ...(encryption !== undefined && { 'x-amz-server-side-encryption': encryption.algorithm }),
      ...(encryption?.kmsKeyId !== undefined && { 'x-amz-server-side-encryption-aws-kms-key-id': encryption.kmsKeyId }),
    }
    // In a directory bucket, the encryption headers go with the request for a session, and apply to all writes of that session.
    this.#putHeaders = this.#isDirectoryBucket ? {} : encrypting
    this.#authentication = this.#isDirectoryBucket
      ? signedWith(() => this.#createSession(identity, encrypting), 'x-amz-s3session-token')
      : identity
    if (control === null) return
    const signer = new S3Signer({ host: control.server.host, region, service: 's3express', clock })
    this.#control = {
      client: new BucketClient(control.server, env, { ...options, authorities, isServiceError: hasErrorDocument }),
      path: control.basePath + encodePath(''),
      authentication: { ...identity, sign: (request, credentials) => signer.sign(request, credentials) },
    }
  }

  async get(name: string, sending: Sending): Promise<HttpResponse> {
    return provenObject(await this.#send({ ...sending, method: 'GET', path: this.#pathOf(name) }), sending.doing)
  }

  async head(name: string, sending: Sending): Promise<HttpResponse> {
    const response = await this.#send({ ...sending, method: 'HEAD', path: this.#pathOf(name) })
    const mayHaveExpired = response.status === 400 && (await this.#authentication.credentials.get()).sessionToken !== undefined
    if (mayHaveExpired) throw new StoreError('unavailable', this.errorOf(response, sending.doing).message)
    return provenObject(response, sending.doing)
  }

  put(name: string, sending: Sending, ifAbsent: boolean): Promise<HttpResponse> {
    return ifAbsent ? this.#tornWrites.create(name, sending, condition => this.#put(name, sending, condition)) : this.#put(name, sending)
  }

  /** A write that was refused for the lack of a checksum has certainly not happened, so it is sent again at once. */
  async #put(name: string, sending: Sending, condition?: Sending['headers']): Promise<HttpResponse> {
    const kind = this.#checksum
    const checksum = kind === null ? null : await checksumHeaders(kind, sending.body ?? [], this.#clock)
    const headers = { ...this.#putHeaders, ...checksum, ...condition }
    const response = await this.#send({ ...sending, method: 'PUT', path: this.#pathOf(name), headers })
    const demanded = kind === null ? demandedChecksum(response) : null
    if (demanded === null) return proven(response, sending.doing)
    this.#checksum = demanded
    return await this.#put(name, sending, condition)
  }

  async multipart(name: string, step: MultipartStep, sending: Sending, errorOf: (response: HttpResponse) => StoreError): Promise<string> {
    // A part may have a CRC only if the upload declares it, and repeats it when it is completed. MD5 needs neither.
    const checksum = step.kind === 'part' && this.#checksum !== null ? await checksumHeaders('md5', step.body, this.#clock) : {}
    const headers = step.kind === 'begin' ? this.#putHeaders : checksum
    return await xmlMultipart(step, { ...sending, headers }, request => this.#send({ ...request, path: this.#pathOf(name) }), errorOf)
  }

  isTaken({ status }: HttpResponse): boolean {
    return status === 412
  }

  errorOf(response: HttpResponse, doing: string): StoreError {
    const kind = kindOf(codeOf(response), response.status)
    if (kind !== 'missing-bucket') return responseError(kind, doing, response.status, describeError(response, this.#endpoint.region))
    const create = this.#isDirectoryBucket ? 'aws s3api create-bucket' : `aws s3 mb s3://${this.#bucket}`
    return new StoreError(kind, `there is no bucket ${this.#bucket} at ${this.#description}; create it with \`${create}\``)
  }

  list(listing: Listing): Promise<ObjectMeta[]> {
    const { prefix, after, queue } = listing
    const page = async (token: string | undefined, query: Query): Promise<Page> => {
      const doing = `list ${prefix}`
      return pageOf(await this.#ask({ doing, queue, query: { ...query, 'list-type': '2', 'continuation-token': token } }), doing)
    }
    if (this.#isDirectoryBucket) return walkFolders(listing, (folder, token) => page(token, { prefix: folder, delimiter: '/' }))
    return collectPages(listing, (token, missing) =>
      page(token, { prefix, 'max-keys': String(missing), 'start-after': token === undefined ? after : undefined }),
    )
  }

  async delete(names: readonly string[]): Promise<void> {
    const batches: string[][] = []
    for (let i = 0; i < names.length; i += DELETE_BATCH) batches.push(names.slice(i, i + DELETE_BATCH))
    await atOnce(DELETES_AT_ONCE, batches, batch => this.#deleteBatch(batch.map(key => ({ key }))))
  }

  async lifeCycleActions(): Promise<LifeCycleAction[]> {
    return lifeCycleActionsOf(await this.#lifeCycle())
  }

  async expiringPrefixes(): Promise<string[] | null> {
    return (await this.#versioning()) === 'Enabled' ? expiringPrefixesOf(await this.#lifeCycle()) : null
  }

  async deletionRules(prefix: string): Promise<BucketRules> {
    if (isTigrisServer(this.#endpoint.server))
      throw new StoreError('unsupported', 'Tigris does not tell whether snapshots or soft delete keep deleted objects')
    // A bucket whose versioning is suspended keeps the versions from before.
    if (!(await this.#versioning())) return { softDeleteMs: 0 }
    const expiration = { NoncurrentDays: SUGGESTED_DAYS }
    const rule = { ID: 'bayou-erasures', Status: 'Enabled', Filter: { Prefix: prefix }, NoncurrentVersionExpiration: expiration }
    const remedy = `Add this life-cycle rule: ${JSON.stringify(rule)}`
    const [lifeCycle, lock] = await Promise.all([this.#lifeCycle(), this.#lock()])
    return { versions: { expiries: versionExpiriesOf(lifeCycle), remedy, ...(lock !== null && { lock }) }, softDeleteMs: 0 }
  }

  close(): void {
    this.#client.close()
    this.#control?.client.close()
  }

  async #versioning(): Promise<string | null> {
    if (this.#isDirectoryBucket) return null
    return textOf(await this.#ask({ doing: 'read the versioning of the bucket', query: { versioning: '' } }), 'Status')
  }

  async #lifeCycle(): Promise<string> {
    const control = this.#control
    const doing = `read the life-cycle rules of the bucket, with the permission ${control === null ? 's3' : 's3express'}:GetLifecycleConfiguration`
    const request = { doing, method: 'GET', path: control?.path ?? this.#pathOf(''), query: { lifecycle: '' } } as const
    const response = await (control?.client.send(request, control.authentication) ?? this.#send(request))
    if (response.status !== 200 && response.status !== 404) throw this.errorOf(response, doing)
    return response.status === 404 ? '' : wholeDocumentOf(response, doing)
  }

  /** Null if the bucket or its server has no Object Lock. */
  async #lock(): Promise<VersionLock | null> {
    const doing = 'read the Object Lock of the bucket, with the permission s3:GetBucketObjectLockConfiguration'
    const response = await this.#send({ doing, method: 'GET', path: this.#pathOf(''), query: { 'object-lock': '' } })
    if (response.status === 404 || response.status === 501) return null
    return response.status === 200
      ? lockOf(wholeDocumentOf(response, doing))
      : { problem: this.errorOf(response, doing).message.replace(/[.\s]+$/, '') }
  }

  async *#listVersions({ prefix, after, queue }: Omit<Listing, 'limit'>): AsyncGenerator<readonly ObjectVersion[]> {
    const doing = `list the versions of ${prefix}`
    for (let from = { key: after ?? '', id: '' }; ;) {
      const markers = { 'key-marker': from.key || undefined, 'version-id-marker': from.id || undefined }
      const { versions, next } = versionPageOf(
        await this.#ask({ doing, queue, query: { versions: '', prefix, 'max-keys': String(DELETE_BATCH), ...markers } }),
        doing,
      )
      yield versions
      if (next === null) return
      if (next.key === '' || (next.key === from.key && next.id === from.id))
        throw new StoreError('unsupported', `${doing}: the listing is cut off and has no new marker`)
      from = next
    }
  }

  /** With an `id`, that version is deleted for good. */
  async #deleteBatch(names: readonly { readonly key: string; readonly id?: string }[]): Promise<void> {
    const doing = `delete ${names.length} objects, the first ${names[0]?.key}`
    const objects = names
      .map(
        ({ key, id }) =>
          `<Object><Key>${escapeXml(key)}</Key>${id === undefined ? '' : `<VersionId>${escapeXml(id)}</VersionId>`}</Object>`,
      )
      .join('')
    const body = [Buffer.from(`<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${objects}<Quiet>true</Quiet></Delete>`)]
    // Servers from before 2025 take only MD5 here.
    const checksum = await checksumHeaders(this.#isDirectoryBucket || getFips() === 1 ? 'crc32' : 'md5', body, this.#clock)
    const headers = { 'content-type': 'application/xml', ...checksum }
    const xml = await this.#ask({ doing, method: 'POST', query: { delete: '' }, headers, body })
    for (const failure of elementsOf(xml, 'Error')) {
      const code = textOf(failure, 'Code') ?? ''
      // MinIO answers InvalidRequest for a version under Object Lock.
      if (code !== 'NoSuchKey' && code !== 'NoSuchVersion')
        throw new StoreError(
          kindOf(code, code === 'InvalidRequest' ? 400 : 500),
          `${doing}: ${textOf(failure, 'Key') ?? ''} ${code} ${textOf(failure, 'Message') ?? ''}`,
        )
    }
    if (rootOf(xml) !== 'DeleteResult') throw new UnprovenAnswerError(doing, 200, 'a DeleteResult')
  }

  /** A session lasts five minutes. */
  async #createSession(identity: Authentication<S3Credentials>, headers: Readonly<Record<string, string>>): Promise<S3Credentials> {
    return sessionOf(await this.#ask({ doing: 'create a session', query: { session: '' }, headers, queue: 'urgent' }, identity))
  }

  /** Sends a request about the bucket, and returns the document of a successful response. */
  async #ask(request: Sending & Partial<BucketRequest>, authentication = this.#authentication): Promise<string> {
    const response = await this.#send({ method: 'GET', path: this.#pathOf(''), ...request }, authentication)
    if (response.status !== 200) throw this.errorOf(response, request.doing)
    return wholeDocumentOf(response, request.doing)
  }

  async #send(request: BucketRequest, authentication = this.#authentication): Promise<HttpResponse> {
    const response = await this.#client.send(request, authentication)
    if (response.status === 403 && codeOf(response) === 'RequestTimeTooSkewed') this.#signer.learnClock(response.header('date'))
    return response
  }

  #pathOf(name: string): string {
    return this.#endpoint.basePath + encodePath(name)
  }
}
