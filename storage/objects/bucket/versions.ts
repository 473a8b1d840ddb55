/** What a bucket with versioning needs beyond other stores (docs/internals/adr/0019-store-monitor.md). */
import { StoreError } from '../object-store.ts'
import type { ObjectMeta, StoreOperation } from '../object-store.ts'
import type { BucketEnv } from './bucket-client.ts'
import type { Listing } from './listing.ts'

/** A version with content, which no delete marker is. Its key is the full name in the bucket. */
export interface ObjectVersion extends ObjectMeta {
  readonly id: string
  readonly isLatest: boolean
}

/** Methods throw only StoreErrors. */
export interface VersionService {
  /** Pages in the order of keys, with the newest version of a key first. Delete markers fill pages too, so a page may be empty. */
  list(listing: Omit<Listing, 'limit'>): AsyncIterable<readonly ObjectVersion[]>
  delete(versions: readonly ObjectVersion[]): Promise<void>
}

/** Reports a request and returns its result. `wasSent` tells whether a result has needed one. */
export type Meter = <T>(operation: StoreOperation, request: Promise<T>, wasSent?: (result: T) => boolean) => Promise<T>

/** One of so many writes prunes its key. Chance needs no state, so it also works for many keys, and across restarts. */
const WRITES_PER_PRUNING = 100
const VERSIONS_KEPT = 10
/** The pause after the store has refused a pruning. */
const REFUSED_MS = 3_600_000
const SLOW_PREFIXES_MAX = 64

export class Versions {
  /** Why the store has refused the last pruning; null if it has not. */
  refusal: StoreError | null = null
  /** Whether the server has turned out to have no versions. R2 sends version ids all the same. */
  areAbsent = false
  readonly #service: VersionService
  readonly #env: BucketEnv
  readonly #meter: Meter
  /** Monotonic. Infinity during a pruning. */
  #pausedUntilMs = -Infinity
  /** Prefixes whose last listing has timed out. */
  readonly #slow = new Set<string>()

  constructor(service: VersionService, env: BucketEnv, meter: Meter) {
    this.#service = service
    this.#env = env
    this.#meter = meter
  }

  /** To be called after each write of a key whose old versions have no value. Now and then it deletes these. Rejects only for a bug. */
  async overwritten(name: string): Promise<void> {
    const { clock } = this.#env
    if (clock.monotonic() < this.#pausedUntilMs || this.#env.random() * WRITES_PER_PRUNING >= 1) return
    this.#pausedUntilMs = Infinity
    try {
      for await (const page of this.#pages(name)) {
        const old = page.filter(({ key, isLatest }) => key === name && !isLatest).slice(VERSIONS_KEPT)
        if (old.length > 0) await this.#meter('delete', this.#service.delete(old))
        break
      }
      this.refusal = null
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (!error.retriable) this.refusal = error
    } finally {
      this.#pausedUntilMs = clock.monotonic() + (this.refusal === null ? 0 : REFUSED_MS)
    }
  }

  /**
   * Returns what `plain` returns. A server may read all delete markers in its way before it answers, so after a timeout the next try
   * lists versions, where each request passes at most one page of them.
   */
  async list(listing: Listing, plain: () => Promise<ObjectMeta[]>): Promise<ObjectMeta[]> {
    if (this.#slow.delete(listing.prefix)) {
      try {
        return await this.#listCurrent(listing)
      } catch (error) {
        if (!(error instanceof StoreError) || error.retriable) throw error
        // The credentials may not list versions.
      }
    }
    try {
      return await plain()
    } catch (error) {
      if (this.#slow.size >= SLOW_PREFIXES_MAX) this.#slow.clear()
      if (error instanceof StoreError && error.kind === 'timeout') this.#slow.add(listing.prefix)
      throw error
    }
  }

  /** Deletes a key that has few versions by their ids. Returns false if that has failed, so that the key needs an ordinary deletion. */
  async deleteWithoutMarker(name: string): Promise<boolean> {
    if (this.refusal !== null) return false
    try {
      for await (const page of this.#pages(name)) {
        const own = page.filter(({ key }) => key === name)
        if (own.length === 0) break
        await this.#meter('delete', this.#service.delete(own))
        return true
      }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
    }
    return false
  }

  /** Deletes a version if an older one has content, which so becomes current again. */
  async takeBack(name: string, id: string): Promise<void> {
    for await (const page of this.#pages(name)) {
      const own = page.filter(({ key }) => key === name)
      const written = own.slice(0, -1).filter(version => version.id === id)
      if (written.length > 0) await this.#meter('delete', this.#service.delete(written))
      return
    }
  }

  /** Deletes the versions with content below a prefix. */
  async deleteAll(prefix: string, which: 'all' | 'noncurrent'): Promise<void> {
    // A page is deleted after the next one was read, because the request for that names the last version of this one.
    let before: readonly ObjectVersion[] = []
    for await (const page of this.#pages(prefix)) {
      if (before.length > 0) await this.#meter('delete', this.#service.delete(before))
      before = which === 'all' ? page : page.filter(({ isLatest }) => !isLatest)
    }
    if (before.length > 0) await this.#meter('delete', this.#service.delete(before))
  }

  async *#pages(prefix: string): AsyncGenerator<readonly ObjectVersion[]> {
    const pages = this.#service.list({ prefix, after: undefined })[Symbol.asyncIterator]()
    for (let isFirst = true; ; isFirst = false) {
      const next = await this.#meter('list', pages.next(), ({ done }) => done !== true).catch((error: unknown) => {
        if (!isFirst || !(error instanceof StoreError) || error.kind !== 'unsupported') throw error
        this.areAbsent = true
      })
      if (next === undefined || next.done === true) return
      yield next.value
    }
  }

  async #listCurrent(listing: Listing): Promise<ObjectMeta[]> {
    const found: ObjectMeta[] = []
    for await (const page of this.#service.list(listing)) {
      for (const { key, bytes, modifiedMs, isLatest } of page)
        if (isLatest && key !== (found.at(-1)?.key ?? listing.after)) found.push({ key, bytes, modifiedMs })
      if (found.length >= listing.limit) break
    }
    return found
  }
}
