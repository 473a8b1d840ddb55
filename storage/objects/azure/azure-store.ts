/** Containers of Azure Blob Storage. Each object is a block blob. */
import { unescape } from 'node:querystring'
import { atOnce } from '../../tasks/at-once.ts'
import { proven, provenObject } from '../bucket/answers.ts'
import { BucketClient, encodePath, kindOfStatus, usualDeadlineMs } from '../bucket/bucket-client.ts'
import type { Authentication, BucketEnv, BucketOptions, BucketRequest, Sending } from '../bucket/bucket-client.ts'
import { responseError } from '../bucket/bucket-errors.ts'
import { metaOfHeaders, openBucketStore } from '../bucket/bucket-store.ts'
import type { BucketService, BucketStore } from '../bucket/bucket-store.ts'
import type { Token } from '../bucket/credential-cache.ts'
import { collectPages, PAGE_OBJECTS, showsVersions } from '../bucket/listing.ts'
import type { Listing } from '../bucket/listing.ts'
import { documentOf, elementsOf, rootOf, textOf, wholeDocumentOf } from '../bucket/xml.ts'
import type { BucketRules } from '../deletion-rules.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { compareKeys } from '../keys.ts'
import type { MultipartStep, ObjectMeta, StoreErrorKind } from '../object-store.ts'
import { StoreError } from '../object-store.ts'
import { findAccount } from './account.ts'
import type { Account } from './account.ts'
import { authenticationOf } from './authentication.ts'

const DELETES_AT_ONCE = 16
/** An uncommitted block has no ETag. Put Block answers with one of its checksums, and says whether the stored block is encrypted. */
const BLOCK_PROOFS = ['x-ms-content-crc64', 'content-md5', 'x-ms-request-server-encrypted']

const kindByCode: ReadonlyMap<string, StoreErrorKind> = new Map([
  ['ServerBusy', 'throttled'],
  ['OperationTimedOut', 'timeout'],
  ['BlobImmutableDueToPolicy', 'denied'],
  ['BlobImmutableDueToLegalHold', 'denied'],
  ['BlobArchived', 'denied'],
])

/** With a hierarchical namespace, a name may be that of a folder. */
const noBlobCodes: ReadonlySet<string> = new Set(['BlobNotFound', 'OperationNotSupportedOnDirectory', 'DirectoryIsNotEmpty'])

/** Opens a container and checks it with one listing. Throws StoreError: `missing-bucket`, `denied`, `invalid`, `unavailable`. */
export async function openAzureStore(container: string, prefix: string, env: BucketEnv, options: BucketOptions = {}): Promise<BucketStore> {
  // Two such prefixes could name the same blobs. No name that Bayou chooses has this form.
  if (/\.\/|\\/.test(prefix))
    throw new StoreError('invalid', `az://${container}/${prefix}: on Azure, no name may end with a dot or have a backslash`)
  const account = findAccount(env.variables)
  const { endpoint } = account
  const authentication = await authenticationOf(account, env, options.deadlineMs ?? usualDeadlineMs)
  const client = new BucketClient(endpoint, env, { ...options, isServiceError: response => codeOf(response) !== '' })
  const service = new AzureService(account, container, client, authentication)
  return await openBucketStore(
    service,
    prefix,
    { root: `az://${container}/${prefix}`, endpoint: endpoint.origin + basePathOf(account) },
    env,
  )
}

class AzureService implements BucketService {
  readonly metaOf = metaOfHeaders
  readonly #account: string
  readonly #container: string
  readonly #path: string
  readonly #client: BucketClient
  readonly #authentication: Authentication<Token>

  constructor(account: Account, container: string, client: BucketClient, authentication: Authentication<Token>) {
    this.#account = account.name
    this.#container = container
    this.#path = `${basePathOf(account)}/${container}`
    this.#client = client
    this.#authentication = authentication
  }

  async get(name: string, sending: Sending): Promise<HttpResponse> {
    return provenObject(await this.#send({ ...sending, method: 'GET', path: this.#path + encodePath(name) }), sending.doing)
  }

  async head(name: string, sending: Sending): Promise<HttpResponse> {
    return provenObject(await this.#send({ ...sending, method: 'HEAD', path: this.#path + encodePath(name) }), sending.doing)
  }

  async put(name: string, sending: Sending, ifAbsent: boolean): Promise<HttpResponse> {
    const headers = { 'x-ms-blob-type': 'BlockBlob', ...(ifAbsent && { 'if-none-match': '*' }) }
    return proven(await this.#send({ ...sending, method: 'PUT', path: this.#path + encodePath(name), headers }), sending.doing)
  }

  /** The parts are uncommitted blocks of the blob, so an upload needs no id. */
  async multipart(name: string, step: MultipartStep, sending: Sending, errorOf: (response: HttpResponse) => StoreError): Promise<string> {
    if (step.kind === 'begin') return 'blocks'
    if (step.kind === 'abort') {
      // Only a write of the blob discards its uncommitted blocks.
      const response = await this.put(name, sending, true)
      if (response.status === 201) await this.delete([name])
      else if (!this.isTaken(response)) throw errorOf(response)
      return ''
    }
    const put = async (request: Partial<BucketRequest>, proofs?: readonly string[]): Promise<void> => {
      const response = await this.#send({ ...sending, ...request, method: 'PUT', path: this.#path + encodePath(name) })
      if (proven(response, sending.doing, proofs).status !== 201) throw errorOf(response)
    }
    if (step.kind === 'part') {
      // The ids of a blob's blocks must have one length.
      const blockid = btoa(String(step.index).padStart(6, '0'))
      await put({ query: { comp: 'block', blockid } }, BLOCK_PROOFS)
      return blockid
    }
    const blocks = step.tags.map(id => `<Latest>${id}</Latest>`).join('')
    const list = Buffer.from(`<?xml version="1.0" encoding="utf-8"?><BlockList>${blocks}</BlockList>`)
    await put({ query: { comp: 'blocklist' }, body: [list], bytes: list.length })
    return ''
  }

  isTaken(response: HttpResponse): boolean {
    return response.status === 412 || (response.status === 409 && codeOf(response) === 'BlobAlreadyExists')
  }

  errorOf(response: HttpResponse, doing: string): StoreError {
    const code = codeOf(response)
    if (code === 'ContainerNotFound') {
      const create = `az storage container create --account-name ${this.#account} --name ${this.#container}`
      return new StoreError('missing-bucket', `there is no container ${this.#container} in ${this.#account}; create it with \`${create}\``)
    }
    // The other lines of the message have only the id and the time of the request.
    const [message = ''] = (textOf(documentOf(response), 'Message') ?? '').slice(0, 1000).split('\n')
    return responseError(kindByCode.get(code) ?? kindOfStatus(response.status), doing, response.status, `${code} ${message}`)
  }

  async list(listing: Listing): Promise<ObjectMeta[]> {
    const { prefix, queue } = listing
    const doing = `list ${prefix}`
    // `startFrom` is defined only within the prefix.
    const after = listing.after?.startsWith(prefix) === true ? listing.after : undefined
    if (after === undefined && compareKeys(listing.after ?? '', prefix) > 0) return []
    return await collectPages(listing, async (marker, missing) => {
      // `startFrom` is inclusive, so ask for one more. Later pages are requested at full size, in case most entries are filtered out.
      const page =
        marker === undefined ? { startFrom: after, maxresults: String(missing + 1) } : { marker, maxresults: String(PAGE_OBJECTS) }
      const query = { restype: 'container', comp: 'list', prefix: prefix || undefined, ...page }
      const response = await this.#send({ doing, queue, method: 'GET', path: this.#path, query })
      if (response.status !== 200) throw this.errorOf(response, doing)
      const xml = documentOf(response)
      if (rootOf(xml) !== 'EnumerationResults') throw new StoreError('unavailable', `${doing}: the response is no listing of Azure Blob`)
      if (textOf(xml, 'Containers') !== null)
        throw new StoreError(
          'invalid',
          `${doing}: the response lists containers; the endpoint of an emulator ends with the name of the account`,
        )
      return { objects: [...objectsOf(xml, after)], next: textOf(xml, 'NextMarker') || null }
    })
  }

  async delete(names: readonly string[]): Promise<void> {
    await atOnce(DELETES_AT_ONCE, names, async name => {
      const doing = `delete ${name}`
      // A blob with snapshots, such as those of a backup, is not deleted without them.
      const headers = { 'x-ms-delete-snapshots': 'include' }
      const response = await this.#send({ doing, method: 'DELETE', path: this.#path + encodePath(name), headers })
      if (response.status !== 202 && !noBlobCodes.has(codeOf(response))) throw this.errorOf(response, doing)
    })
  }

  /**
   * The Blob service reports neither whether versioning is on nor the life-cycle rules. But a listing shows whether blobs have versions.
   */
  async deletionRules(prefix: string, folders: readonly string[]): Promise<BucketRules> {
    const ask = async (doing: string, path: string, query: Record<string, string>): Promise<string> => {
      const response = await this.#send({ doing, method: 'GET', path, query })
      if (response.status !== 200) throw this.errorOf(response, doing)
      return wholeDocumentOf(response, doing)
    }
    const account = this.#path.slice(0, -this.#container.length)
    const properties = await ask('read the properties of the account', account, { restype: 'service', comp: 'properties' })
    const [policy = ''] = elementsOf(properties, 'DeleteRetentionPolicy')
    const softDeleteMs = textOf(policy, 'Enabled') === 'true' ? Number(textOf(policy, 'Days')) * 86_400_000 : 0
    const listing = { restype: 'container', comp: 'list', include: 'versions', maxresults: String(PAGE_OBJECTS) }
    const hasVersions = await showsVersions(folders, async (folder, marker) => {
      const xml = await ask('list versions', this.#path, { ...listing, prefix: prefix + folder, ...(marker !== undefined && { marker }) })
      return { hasVersion: textOf(xml, 'VersionId') !== null, next: textOf(xml, 'NextMarker') || null }
    })
    if (!hasVersions) return { softDeleteMs }
    const remedy = `The account needs one that deletes previous versions below ${this.#container}/${prefix}.`
    return { versions: { expiries: null, remedy }, softDeleteMs }
  }

  close(): void {
    this.#client.close()
  }

  #send(request: BucketRequest): Promise<HttpResponse> {
    return this.#client.send(request, this.#authentication)
  }
}

function basePathOf({ endpoint }: Account): string {
  return endpoint.pathname.replace(/\/+$/, '')
}

function codeOf(response: HttpResponse): string {
  return response.header('x-ms-error-code') ?? textOf(documentOf(response), 'Code') ?? ''
}

/**
 * The blobs of a page that follow `after`; older emulators ignore `startFrom`. An account with a hierarchical namespace also lists its
 * folders, and lists `a/x` before `a-b/x`, so there only `after` itself is left out.
 */
function* objectsOf(xml: string, after: string | undefined): Generator<ObjectMeta, void> {
  for (const blob of elementsOf(xml, 'Blob')) {
    const name = textOf(blob, 'Name') ?? ''
    const key = blob.includes('<Name Encoded="true">') ? unescape(name) : name
    const type = textOf(blob, 'ResourceType')
    if (type === 'directory' || key === after || (!type && after !== undefined && compareKeys(key, after) < 0)) continue
    yield { key, bytes: Number(textOf(blob, 'Content-Length') ?? 0), modifiedMs: Date.parse(textOf(blob, 'Last-Modified') ?? '') || 0 }
  }
}
