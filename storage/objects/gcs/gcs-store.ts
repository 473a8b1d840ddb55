/** Buckets of Google Cloud Storage, through its JSON API. `ifGenerationMatch=0` makes a write conditional. */
import { atOnce } from '../../tasks/at-once.ts'
import { provenObject } from '../bucket/answers.ts'
import { BucketClient, encodeName, encodePath, encodeQuery, kindOfStatus, parseEndpoint, usualDeadlineMs } from '../bucket/bucket-client.ts'
import type { Authentication, BucketEnv, BucketOptions, BucketRequest, Sending } from '../bucket/bucket-client.ts'
import { UnprovenAnswerError, responseError } from '../bucket/bucket-errors.ts'
import { openBucketStore } from '../bucket/bucket-store.ts'
import type { BucketService, BucketStore, LifeCycleAction } from '../bucket/bucket-store.ts'
import { CredentialCache } from '../bucket/credential-cache.ts'
import type { Token } from '../bucket/credential-cache.ts'
import { collectPages, PAGE_OBJECTS, showsVersions } from '../bucket/listing.ts'
import type { Listing } from '../bucket/listing.ts'
import { documentOf, hasErrorDocument } from '../bucket/xml.ts'
import { xmlMultipart } from '../bucket/xml-multipart.ts'
import { SUGGESTED_DAYS } from '../deletion-rules.ts'
import type { BucketRules } from '../deletion-rules.ts'
import type { HttpResponse } from '../http/http-response.ts'
import type { MultipartStep, ObjectMeta } from '../object-store.ts'
import { StoreError } from '../object-store.ts'
import { deletionsOf, expiriesOf, fieldsOf } from './life-cycle.ts'
import type { Fields } from './life-cycle.ts'

export interface GcsOptions extends BucketOptions {
  /** Default: STORAGE_EMULATOR_HOST, which gets no credentials, then Google. */
  readonly endpoint?: string
}

const DELETES_AT_ONCE = 16
const objectFields = 'name,size,updated'

/** Opens a bucket, and checks it with one listing. Throws StoreError: `missing-bucket`, `denied`, `invalid` or `unavailable`. */
export async function openGcsStore(bucket: string, prefix: string, env: BucketEnv, options: GcsOptions = {}): Promise<BucketStore> {
  const { endpoint, deadlineMs = usualDeadlineMs } = options
  const emulator = (endpoint === undefined && env.variables?.['STORAGE_EMULATOR_HOST']) || null
  const server =
    emulator === null
      ? parseEndpoint(endpoint ?? 'https://storage.googleapis.com', 'the endpoint')
      : parseEndpoint(emulator.includes('://') ? emulator : `http://${emulator}`, 'STORAGE_EMULATOR_HOST')
  const library = emulator === null ? await import('./credentials.ts') : null
  const authentication: Authentication<Token> = {
    credentials: new CredentialCache(async () => (await library?.lookUpToken(env, deadlineMs)) ?? { token: '' }, env.clock, deadlineMs),
    sign: ({ path, query, headers }, { token }) => ({
      path: query === undefined ? path : `${path}?${encodeQuery(query)}`,
      headers: { host: server.host, ...headers, ...(token !== '' && { authorization: `Bearer ${token}` }) },
    }),
    isRefused: ({ status }) => status === 401,
  }
  const service = new GcsService(bucket, new BucketClient(server, env, { ...options, isServiceError }), authentication)
  return await openBucketStore(service, prefix, { root: `gs://${bucket}/${prefix}`, endpoint: server.origin }, env)
}

class GcsService implements BucketService {
  readonly #bucket: string
  readonly #objects: string
  readonly #client: BucketClient
  readonly #authentication: Authentication<Token>

  constructor(bucket: string, client: BucketClient, authentication: Authentication<Token>) {
    this.#bucket = bucket
    this.#objects = `/storage/v1/b/${bucket}/o`
    this.#client = client
    this.#authentication = authentication
  }

  async get(name: string, sending: Sending): Promise<HttpResponse> {
    const path = `/download${this.#objects}/${encodeName(name)}`
    return provenObject(await this.#send({ ...sending, method: 'GET', path, query: { alt: 'media' } }), sending.doing)
  }

  head(name: string, sending: Sending): Promise<HttpResponse> {
    return this.#send({ ...sending, method: 'GET', path: `${this.#objects}/${encodeName(name)}`, query: { fields: objectFields } })
  }

  metaOf(response: HttpResponse): Omit<ObjectMeta, 'key'> {
    const { bytes, modifiedMs } = objectOf(jsonOf(response))
    return { bytes, modifiedMs }
  }

  async put(name: string, sending: Sending, ifAbsent: boolean): Promise<HttpResponse> {
    const query = { uploadType: 'media', name, fields: 'generation', ifGenerationMatch: ifAbsent ? '0' : undefined }
    const headers = { 'content-type': 'application/octet-stream' }
    const response = await this.#send({ ...sending, method: 'POST', path: `/upload${this.#objects}`, query, headers })
    if (response.status < 300 && !jsonOf(response)['generation'])
      throw new UnprovenAnswerError(sending.doing, response.status, 'a generation')
    return response
  }

  /** Only the XML API takes parts side by side. It has the same host and tokens. */
  multipart(name: string, step: MultipartStep, sending: Sending, errorOf: (response: HttpResponse) => StoreError): Promise<string> {
    // Other clients of the XML API state the length of an abort, so GCS may demand it.
    if (step.kind === 'abort') sending = { ...sending, headers: { 'content-length': '0' } }
    return xmlMultipart(step, sending, request => this.#send({ ...request, path: `/${this.#bucket}${encodePath(name)}` }), errorOf)
  }

  isTaken(response: HttpResponse): boolean {
    return response.status === 412 && !violatesPolicy(response)
  }

  /** Errors of downloads are plain text, and the others JSON. Only the message tells a missing bucket from a missing object. */
  errorOf(response: HttpResponse, doing: string): StoreError {
    const stated = fieldsOf(jsonOf(response)['error'])['message']
    const message = (typeof stated === 'string' ? stated : documentOf(response)).slice(0, 1000)
    if (response.status === 404 && message.startsWith('The specified bucket does not exist')) return this.#missingBucket()
    const kind = violatesPolicy(response) ? 'denied' : kindOfStatus(response.status)
    return responseError(kind, doing, response.status, message)
  }

  list(listing: Listing): Promise<ObjectMeta[]> {
    const { prefix, after, queue } = listing
    const doing = `list ${prefix}`
    return collectPages(listing, async (pageToken, missing) => {
      // `startOffset` is inclusive, so ask for one more.
      const maxResults = String(Math.min(PAGE_OBJECTS, missing + 1))
      const query = { prefix, startOffset: after, maxResults, pageToken, fields: `kind,nextPageToken,items(${objectFields})` }
      const { items, next } = await this.#page({ doing, queue, query })
      return { objects: items.map(objectOf).filter(({ key }) => key !== after), next }
    })
  }

  async delete(names: readonly string[]): Promise<void> {
    await atOnce(DELETES_AT_ONCE, names, async name => {
      const doing = `delete ${name}`
      const response = await this.#send({ doing, method: 'DELETE', path: `${this.#objects}/${encodeName(name)}` })
      // Emulators answer 200 with JSON.
      if (response.status === 204 || (response.status === 200 && /^(null|\{\})\s*$/.test(documentOf(response)))) return
      const error = this.errorOf(response, doing)
      if (response.status !== 404 || error.kind === 'missing-bucket') throw error
    })
  }

  async #settings(): Promise<Fields> {
    const doing = 'read the settings of the bucket, with the permission storage.buckets.get'
    const query = { fields: 'name,storageClass,versioning,lifecycle,softDeletePolicy,retentionPolicy' }
    const response = await this.#send({ doing, method: 'GET', path: `/storage/v1/b/${this.#bucket}`, query })
    if (response.status !== 200) throw this.errorOf(response, doing)
    const settings = jsonOf(response)
    if (settings['name'] === undefined) throw new StoreError('unavailable', `${doing}: the response describes no bucket of GCS`)
    return settings
  }

  async lifeCycleActions(): Promise<LifeCycleAction[]> {
    return deletionsOf(await this.#settings())
  }

  async deletionRules(prefix: string, folders: readonly string[]): Promise<BucketRules> {
    const { versioning, lifecycle, softDeletePolicy, retentionPolicy } = await this.#settings()
    const softDeleteMs = Number(fieldsOf(softDeletePolicy)['retentionDurationSeconds'] ?? 0) * 1000
    if (fieldsOf(versioning)['enabled'] !== true && !(await this.#hasNoncurrent(prefix, folders))) return { softDeleteMs }
    const condition = { daysSinceNoncurrentTime: SUGGESTED_DAYS, ...(prefix !== '' && { matchesPrefix: [prefix] }) }
    const remedy = `Add this life-cycle rule: ${JSON.stringify({ action: { type: 'Delete' }, condition })}`
    const rules = fieldsOf(lifecycle)['rule']
    const expiries = Array.isArray(rules) ? rules.flatMap(expiriesOf) : []
    const lockMs = Number(fieldsOf(retentionPolicy)['retentionPeriod'] ?? 0) * 1000
    return { versions: { expiries, remedy, ...(lockMs > 0 && { lock: { ms: lockMs } }) }, softDeleteMs }
  }

  close(): void {
    this.#client.close()
  }

  /** Whether the folders have noncurrent versions, which remain after versioning is turned off. */
  #hasNoncurrent(prefix: string, folders: readonly string[]): Promise<boolean> {
    return showsVersions(folders, async (folder, pageToken) => {
      const query = { prefix: prefix + folder, versions: 'true', pageToken, fields: 'kind,nextPageToken,items(name,timeDeleted)' }
      const { items, next } = await this.#page({ doing: 'list versions', query: { ...query, maxResults: String(PAGE_OBJECTS) } })
      return { hasVersion: items.some(item => fieldsOf(item)['timeDeleted'] !== undefined), next }
    })
  }

  async #page(request: Omit<BucketRequest, 'method' | 'path'>): Promise<{ readonly items: unknown[]; readonly next: string | null }> {
    const response = await this.#send({ ...request, method: 'GET', path: this.#objects })
    if (response.status !== 200) throw response.status === 404 ? this.#missingBucket() : this.errorOf(response, request.doing)
    const { kind, items, nextPageToken: next } = jsonOf(response)
    if (kind !== 'storage#objects') throw new StoreError('unavailable', `${request.doing}: the response is no listing of GCS`)
    return { items: Array.isArray(items) ? items : [], next: typeof next === 'string' && next !== '' ? next : null }
  }

  #send(request: BucketRequest): Promise<HttpResponse> {
    return this.#client.send(request, this.#authentication)
  }

  #missingBucket(): StoreError {
    const bucket = this.#bucket
    // The defaults cost more: a multi-region, which charges for the bytes of writes and reads, and seven days of soft delete.
    const create = `gcloud storage buckets create gs://${bucket} --location REGION --soft-delete-duration 0`
    return new StoreError('missing-bucket', `there is no bucket ${bucket}; create it with \`${create}\`, in the region of the brokers`)
  }
}

/** Returns an empty object if the body is not a JSON object. */
function jsonOf(response: HttpResponse): Fields {
  try {
    return fieldsOf(JSON.parse(documentOf(response)))
  } catch {
    return {}
  }
}

function isServiceError(response: HttpResponse): boolean {
  const isOfDownload = /^(No such object|The specified bucket does not exist)/.test(documentOf(response))
  return isOfDownload || fieldsOf(jsonOf(response)['error'])['code'] === response.status || hasErrorDocument(response)
}

/**
 * Whether an organization policy, such as one on encryption keys, refused the request. That has the same status as a failed precondition.
 */
function violatesPolicy(response: HttpResponse): boolean {
  const { errors } = fieldsOf(jsonOf(response)['error'])
  return Array.isArray(errors) && errors.some(error => fieldsOf(error)['reason'] === 'orgPolicyConstraintFailed')
}

function objectOf(value: unknown): ObjectMeta {
  const { name, size = 0, updated } = fieldsOf(value)
  if (typeof name !== 'string' || typeof updated !== 'string' || (typeof size !== 'string' && typeof size !== 'number'))
    throw new StoreError('unavailable', 'the response describes no object of GCS')
  return { key: name, bytes: Number(size), modifiedMs: Date.parse(updated) }
}
