/**
 * An object store below a prefix of a bucket, for all services. One call is one attempt: nothing here retries. The HTTP status is the
 * outcome of a conditional write; timeouts, broken connections and transient errors are `unknown`, because the write may have happened or
 * may still happen.
 */
import type { Clock } from '../../env.ts'
import { isLaneMessage, isOverwritten, journalBasePrefix, keepsSession } from '../../paths.ts'
import { retry } from '../../tasks/retry.ts'
import type { BucketRules, DeletionRules } from '../deletion-rules.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { assertKey, assertPrefix, assertRange, bodyBytes, isKey } from '../keys.ts'
import { MeteredStore, metered, outcomeOfError } from '../metered-store.ts'
import type { StoreObservation } from '../metered-store.ts'
import { bodyOf } from '../multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from '../object-store.ts'
import { StoreError } from '../object-store.ts'
import { RaceProbe } from '../race-probe.ts'
import { RetryingStore, startRetries } from '../retrying-store.ts'
import { ObjectAnswers } from './answers.ts'
import type { BucketEnv, Sending } from './bucket-client.ts'
import { ForeignAnswerError, OpenError } from './bucket-errors.ts'
import { ConditionGuard } from './condition-guard.ts'
import { NoCredentialsError } from './credential-cache.ts'
import { PAGE_OBJECTS } from './listing.ts'
import type { Listing } from './listing.ts'
import { ServerSigns } from './server-signs.ts'
import { Versions } from './versions.ts'
import type { Meter, VersionService } from './versions.ts'

/** What an enabled life-cycle rule does to current objects without tags, or to some of them. */
export interface LifeCycleAction {
  readonly rule: string
  readonly prefix: string
  readonly when: { readonly days: number } | { readonly atMs: number }
  /** Where the objects are moved. Without it they are deleted. */
  readonly storageClass?: string
  /** The action spares objects of up to `aboveBytes`, and those of `belowBytes` or more. */
  readonly aboveBytes?: number
  readonly belowBytes?: number
  /** The action spares objects whose names end in none of these. */
  readonly suffixes?: readonly string[]
  /** The action spares objects that were written from this time on. */
  readonly writtenBeforeMs?: number
}

/**
 * The requests of one service. Names are those in the bucket, with the prefix of the store. Methods throw only StoreErrors, also for a
 * success without the proof that the service documents for it (`answers.ts`).
 */
export interface BucketService {
  /** `sending` may have the header `range`. */
  get(name: string, sending: Sending): Promise<HttpResponse>
  head(name: string, sending: Sending): Promise<HttpResponse>
  /** Reads a successful response to `head`. */
  metaOf(response: HttpResponse): Omit<ObjectMeta, 'key'>
  put(name: string, sending: Sending, ifAbsent: boolean): Promise<HttpResponse>
  /** As `ObjectStore.multipart`. `sending` has the body of a part. */
  multipart(name: string, step: MultipartStep, sending: Sending, errorOf: (response: HttpResponse) => StoreError): Promise<string>
  /** Whether a conditional write has failed because the name is taken. */
  isTaken(response: HttpResponse): boolean
  errorOf(response: HttpResponse, doing: string): StoreError
  list(listing: Listing): Promise<ObjectMeta[]>
  delete(names: readonly string[]): Promise<void>
  readonly versions?: VersionService
  lifeCycleActions?(): Promise<LifeCycleAction[]>
  /** Null if the bucket keeps no versions of deleted objects; else the prefixes below which such versions expire. */
  expiringPrefixes?(): Promise<string[] | null>
  /**
   * `prefix` is the store's prefix. `folders` are searched for versions below it if no setting says whether there are any. Throws
   * StoreError.
   */
  deletionRules(prefix: string, folders: readonly string[]): Promise<BucketRules>
  close(): void
}

export interface BucketPlace {
  /** Such as `s3://bucket/prefix/`. */
  readonly root: string
  readonly endpoint: string
  /** Whether the endpoint was configured with a path. */
  readonly hasPath?: boolean
  /** Replaces the default description, which has only the root and the endpoint. */
  readonly description?: string
}

/** No key was ever written here, so a listing passes no delete markers. */
const UNUSED_FOLDER = 'probe/none/'

/** For this long after an accepted write, a refused one counts as a transient failure (see `#writeErrorOf`). */
const TRUST_AFTER_WRITE_MS = 60_000

/**
 * Checks a bucket with one listing, which is retried. `prefix` is empty or ends in a slash.
 * Throws StoreError: `missing-bucket` (the message says how to create it), `denied`, `invalid` (wrong region or endpoint), `unavailable`.
 */
export async function openBucketStore(service: BucketService, prefix: string, place: BucketPlace, env: BucketEnv): Promise<BucketStore> {
  const store = new BucketStore(service, prefix, place, env)
  try {
    await retry(env, () => store.list(UNUSED_FOLDER, { limit: 1 }), startRetries)
  } catch (error) {
    await store.close()
    if (!(error instanceof StoreError)) throw error
    if (error.kind === 'missing-bucket') throw new OpenError(error.message, place, error)
    if (error.cause instanceof NoCredentialsError) throw new StoreError('denied', error.cause.message, { cause: error })
    throw new OpenError(`${store.description}: ${error.message.replace(`list ${prefix}${UNUSED_FOLDER}: `, '')}`, place, error)
  }
  return store
}

/** Null for a directory. */
export function bucketOf(store: ObjectStore): BucketStore | null {
  if (store instanceof RetryingStore || store instanceof MeteredStore) return bucketOf(store.inner)
  return store instanceof BucketStore ? store : null
}

export class BucketStore implements ObjectStore {
  readonly description: string
  readonly url: string
  readonly endpoint: string | null
  readonly signs: ServerSigns
  /** Gets the requests for rules, versions and tests, which a `MeteredStore` above this store does not see. Must not throw. */
  observeUpkeep: (observation: StoreObservation) => void = () => undefined
  readonly #service: BucketService
  readonly #versions: Versions | null
  readonly #answers: ObjectAnswers
  readonly #guard: ConditionGuard
  readonly #prefix: string
  readonly #clock: Clock
  /** Monotonic time at which the store last accepted a write. */
  #writtenAtMs = -Infinity

  readonly #upkeep: Meter = async (operation, request, wasSent = () => true) => {
    const startedMs = this.#clock.monotonic()
    const outcome = await request.then(result => (wasSent(result) ? 'ok' : null), outcomeOfError)
    const ms = this.#clock.monotonic() - startedMs
    if (outcome !== null && outcome !== 'unsupported') this.observeUpkeep({ cause: 'metadata', operation, outcome, ms, bytes: 0 })
    return await request
  }

  constructor(service: BucketService, prefix: string, { root, endpoint, description }: BucketPlace, env: BucketEnv) {
    const { clock } = env
    this.description = description ?? `${root} at ${endpoint}`
    this.url = root.replace(/\/$/, '')
    this.endpoint = endpoint
    this.signs = new ServerSigns(clock)
    this.#service = service
    this.#versions = service.versions === undefined ? null : new Versions(service.versions, env, this.#upkeep)
    this.#prefix = prefix
    this.#clock = clock
    const missing = `${UNUSED_FOLDER}none`
    this.#answers = new ObjectAnswers(clock, () => this.#upkeep('get', service.get(prefix + missing, reading('get', missing, this.signs))))
    const counted = metered(this, clock, request => this.observeUpkeep(request), 'metadata')
    const probe = new RaceProbe(counted, env)
    this.#guard = new ConditionGuard({
      description: this.description,
      clock,
      signs: this.signs,
      holds: () => probe.holds({ isAwaited: true }),
      takeBack: async (key, id) => await this.#versions?.takeBack(prefix + key, id),
    })
  }

  /** Set if conditional writes have stopped holding with a change of versioning. They are refused from then on. */
  get violation(): string | null {
    return this.#guard.violation
  }

  /** Null unless the bucket has versions, so that deleted keys leave delete markers. */
  get #keptVersions(): Versions | null {
    return this.signs.hasVersionIds && this.#versions?.areAbsent === false ? this.#versions : null
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    if (bytesMax !== undefined) return await this.getRange(key, 0, bytesMax)
    const sending = reading('get', key, this.signs)
    const response = await this.signs.watch(key, this.#read('get', key, sending))
    return response.status === 200 ? response.body : this.#absent(response, sending)
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    const sending = { ...reading('read', key, this.signs), headers: { range: `bytes=${start}-${endExclusive - 1}` } }
    assertRange(start, endExclusive)
    if (start === endExclusive) return (await this.head(key)) === null ? null : new Uint8Array(0)
    const response = await this.#read('get', key, sending)
    // 416: the object ends before the range begins. 200: the store ignores ranges of empty objects, or all of them.
    if (response.status === 206) return response.body
    if (response.status === 416) return new Uint8Array(0)
    if (response.status === 200) return response.body.subarray(start, endExclusive)
    return this.#absent(response, sending)
  }

  async head(key: string): Promise<ObjectMeta | null> {
    const sending = reading('head', key, this.signs)
    const response = await this.signs.watch(key, this.#read('head', key, sending))
    return response.status === 200 ? { key, ...this.#service.metaOf(response) } : this.#absent(response, sending)
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    const sending = writing('create', key, body, signal)
    try {
      const isCreated = await this.#guard.create(key, async () => {
        const response = await this.signs.watch(key, this.#service.put(this.#prefix + key, sending, true), signal)
        return this.#service.isTaken(response) ? null : await this.#written(response, sending)
      })
      return { kind: isCreated ? 'created' : 'exists' }
    } catch (error) {
      if (error instanceof StoreError && error.retriable) return { kind: 'unknown', cause: error }
      throw error
    }
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    const sending = writing('put', key, body)
    const response = await this.#written(await this.signs.watch(key, this.#service.put(this.#prefix + key, sending, false)), sending)
    if (!isOverwritten(key)) return
    void this.#guard.overwritten(response)
    void this.#keptVersions?.overwritten(this.#prefix + key)
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    const sending = writing(`${step.kind === 'part' ? 'write a part' : `${step.kind} the multipart upload`} of`, key, bodyOf(step))
    // A refusal to begin or abort shows that the store, or its policy, has no such uploads.
    const errorOf = (response: HttpResponse): StoreError =>
      step.kind === 'begin' || step.kind === 'abort'
        ? this.#service.errorOf(response, sending.doing)
        : this.#writeErrorOf(response, sending)
    return await this.#service.multipart(this.#prefix + key, step, sending, errorOf)
  }

  async list(
    prefix: string,
    { after, limit = PAGE_OBJECTS, takesMore = false, deletedUpTo }: ListOptions = {},
  ): Promise<readonly ObjectMeta[]> {
    assertPrefix(prefix)
    const versions = this.#keptVersions
    if (versions !== null) after ??= await deletedUpTo?.()
    const root = this.#prefix
    // A poll of the journal may need to list `journalBasePrefix`, so that listing must not wait behind others.
    const queue = prefix === journalBasePrefix ? 'urgent' : 'bucket'
    const found: ObjectMeta[] = []
    let listing: Listing = { prefix: root + prefix, after: after === undefined ? undefined : root + after, limit, queue }
    const plain = (): Promise<ObjectMeta[]> => this.#service.list(listing)
    for (;;) {
      const listed = await (versions?.list(listing, plain) ?? plain())
      for (const object of listed) {
        const key = object.key.slice(root.length)
        if (isKey(key)) found.push({ ...object, key })
      }
      // Callers take a short result for the end of the listing, so keep listing to make up for names that were filtered out.
      if (found.length >= limit || listed.length < listing.limit) return takesMore ? found : found.slice(0, limit)
      const last = listed.at(-1)!.key
      if (last === listing.after) throw new StoreError('unsupported', `list ${prefix}: the store does not begin after the given key`)
      listing = { ...listing, after: last, limit: PAGE_OBJECTS }
    }
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const key of keys) assertKey(key)
    // The reader of a tunnel deletes each message by itself. No restore needs it, and the clean-up of its lane would pass its marker.
    const isMessage = keys.length === 1 && isLaneMessage(keys[0]!)
    if (isMessage && (await this.#keptVersions?.deleteWithoutMarker(this.#prefix + keys[0]!))) return
    await this.#service.delete(Array.from(new Set(keys), key => this.#prefix + key))
  }

  /**
   * Returns the folders in which deleted objects stay as versions permanently; null if the bucket has no versions, or if that is unknown
   * for this service. Throws StoreError, such as `denied` if the configuration of the bucket may not be read.
   */
  async foldersWithLastingVersions(folders: readonly string[]): Promise<string[] | null> {
    const expiring = this.#service.expiringPrefixes === undefined ? null : await this.#upkeep('get', this.#service.expiringPrefixes())
    return expiring && folders.filter(folder => !expiring.some(prefix => (this.#prefix + folder).startsWith(prefix)))
  }

  /** Why old versions of overwritten keys cannot be deleted; null unless the store has refused that. */
  get pruningRefusal(): StoreError | null {
    return this.#versions?.refusal ?? null
  }

  /** In a bucket of S3 with versioning, deletes the versions of a data file, or of the objects of a folder. Throws StoreError. */
  async deleteVersions(prefix: string, which: 'all' | 'noncurrent' = 'all'): Promise<void> {
    assertKey(prefix.replace(/\/$/, ''))
    await this.#keptVersions?.deleteAll(this.#prefix + prefix, which)
  }

  /** The actions that reach this store, with prefixes relative to its root. Throws StoreError, such as `denied`. */
  async lifeCycleActions(): Promise<LifeCycleAction[]> {
    const root = this.#prefix
    if (this.#service.lifeCycleActions === undefined) throw new StoreError('unsupported', 'this service does not show them')
    return (await this.#upkeep('get', this.#service.lifeCycleActions()))
      .filter(({ prefix }) => root.startsWith(prefix) || prefix.startsWith(root))
      .map(action => ({ ...action, prefix: action.prefix.slice(root.length) }))
  }

  async deletionRules(folders: readonly string[]): Promise<readonly DeletionRules[]> {
    const rules = await this.#upkeep('get', this.#service.deletionRules(this.#prefix, folders)).catch((error: unknown) => {
      if (!(error instanceof StoreError)) throw error
      return { problem: error.message.replace(/[.\s]+$/, '') }
    })
    return [{ url: this.url, prefix: this.#prefix, rules }]
  }

  async close(): Promise<void> {
    this.#service.close()
  }

  /**
   * Without a request id, the refusal of a HEAD looks like that of a proxy, and so does that of a download from an emulator of GCS. The
   * other kind of read then gets the store's error document.
   */
  async #read(kind: 'get' | 'head', key: string, sending: Sending): Promise<HttpResponse> {
    const name = this.#prefix + key
    let response: HttpResponse
    try {
      response = await this.#service[kind](name, sending)
    } catch (error) {
      if (!(error instanceof ForeignAnswerError) || error.status < 400) throw error
      response = await (kind === 'head'
        ? this.#service.get(name, { ...sending, headers: { range: 'bytes=0-0' } })
        : this.#service.head(name, { ...sending, headers: {} }))
      if (response.status < 400 || response.status === 416) throw error
    }
    if (response.status >= 300) return response
    await this.#answers.check(kind, response, sending.doing)
    await this.#guard.found(key, response)
    return response
  }

  /** Returns null if the object does not exist; throws for every other response. */
  #absent(response: HttpResponse, { doing }: Sending): null {
    const error = this.#service.errorOf(response, doing)
    if (response.status !== 404 || error.kind === 'missing-bucket') throw error
    return null
  }

  /** Returns the response to a write that the store has accepted; throws for every other. */
  async #written(response: HttpResponse, sending: Sending): Promise<HttpResponse> {
    if (response.status !== 200 && response.status !== 201) throw this.#writeErrorOf(response, sending)
    await this.#answers.check('put', response, sending.doing)
    this.#writtenAtMs = this.#clock.monotonic()
    return response
  }

  /**
   * MinIO answers 403 AccessDenied, once in many thousand times, to a PUT that coincides with the deletion of the last other object below
   * the same prefix (it removes the folder between the two steps of the write). AWS may do the same while a policy change propagates. So a
   * 403 shortly after an accepted write, and a 404 for a write, are `unavailable`, which is retriable; a 403 that persists is `denied`.
   */
  #writeErrorOf(response: HttpResponse, { doing, bytes }: Sending): StoreError {
    const error = this.#service.errorOf(response, doing)
    if (error.kind === 'too-large')
      return new StoreError(error.kind, `${error.message} (the store or a proxy takes no object of ${bytes} bytes)`)
    const trusted = this.#clock.monotonic() - this.#writtenAtMs < TRUST_AFTER_WRITE_MS
    if ((response.status === 403 && error.kind === 'denied' && trusted) || (response.status === 404 && error.kind === 'invalid')) {
      return new StoreError('unavailable', error.message, { cause: error })
    }
    return error
  }
}

/** For the services that state size and age in the headers of a response to HEAD. */
export function metaOfHeaders(response: HttpResponse): Omit<ObjectMeta, 'key'> {
  return { bytes: Number(response.header('content-length') ?? 0), modifiedMs: Date.parse(String(response.header('last-modified'))) }
}

function reading(verb: string, key: string, signs: ServerSigns): Sending {
  assertKey(key)
  return { doing: `${verb} ${key}`, queue: keepsSession(key, false) ? 'urgent' : 'objects', isPatient: signs.locksKeys }
}

function writing(verb: string, key: string, body: readonly Uint8Array[], signal?: AbortSignal): Sending {
  assertKey(key)
  return { doing: `${verb} ${key}`, queue: keepsSession(key, true) ? 'urgent' : 'objects', body, bytes: bodyBytes(body), signal }
}
