/**
 * The durable offsets of one attached topic: a put-if-absent log of changes, with snapshots from which loading starts. An offset is in the
 * log before any consumer sees it. Two brokers may append at the same time; each entry number has one winner, which both then follow.
 */
import { encodeChecked } from '../json/checked-json.ts'
import type { Env } from '../env.ts'
import { jsonFields } from '../journal/json-fields.ts'
import { PutIfAbsentLog, parseStored } from '../log/put-if-absent-log.ts'
import type { LogEntry } from '../log/put-if-absent-log.ts'
import { provingAbsence } from '../objects/absence.ts'
import { listPages } from '../objects/list-pages.ts'
import { NewerFormatError, StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { offsetLogKey, offsetSnapshotKey, offsetSnapshotPrefix, rowOffsetsKey } from '../paths.ts'
import { runInSlices } from '../tasks/time-slices.ts'
import type { LogVersion } from '../types.ts'
import { decodeChange, encodeChange } from './offset-change-codec.ts'
import { OffsetMap } from './offset-map.ts'
import type { OffsetChange } from './offset-map.ts'

/** An entry of the log. Besides these fields, it has those of the `OffsetChange` that it encodes. */
interface Entry extends LogEntry {
  readonly v: typeof FORMAT
  readonly atMs: number
}

const FORMAT = 1
/** Minimum number of entries between snapshots. Tables with many files need more, so that snapshots stay a small part of all writes. */
const ENTRIES_PER_SNAPSHOT_MIN = 100
const FILES_PER_ENTRY = 20
/** Entries that a snapshot covers are kept this long, for brokers that are behind. */
const ENTRY_KEPT_MS = 3_600_000
/** After so long without a request, entries that this process has not read may be gone, and the log is read from its snapshot again. */
const CURRENT_MS = ENTRY_KEPT_MS / 2
/** Unreferenced objects are kept this long, because a newer one may belong to an entry that another broker is about to write. */
const OBJECT_KEPT_MS = 86_400_000

export class OffsetLog {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #location: string
  readonly #log: PutIfAbsentLog<Entry>
  #map = new OffsetMap()
  #version: LogVersion = 0
  #snapshotVersion: LogVersion = 0
  /** The last entry that this process has written. */
  #wonVersion: LogVersion = 0
  #readAt = -Infinity

  /** `location`: the folder of the topic in the store of the broker. */
  constructor(store: ObjectStore, env: Env, location: string) {
    this.#store = store
    this.#env = env
    this.#location = location
    this.#log = new PutIfAbsentLog(store, env, { keyOf: version => offsetLogKey(location, version), decode: checkedEntry })
  }

  /** As of the last `load` or `append`. */
  get map(): OffsetMap {
    return this.#map
  }
  /** Number of the last entry; 0 if the topic's table has not been polled yet. */
  get version(): LogVersion {
    return this.#version
  }

  /** Reads the newest snapshot and the entries after it. Throws StoreError. */
  async load(): Promise<void> {
    const snapshots = await this.#store.list(offsetSnapshotPrefix(this.#location))
    const newest = snapshots.at(-1)
    const { clock } = this.#env
    let map = new OffsetMap(this.#map.rewrites + 1)
    let version = 0
    if (newest !== undefined) {
      const bytes = await provingAbsence(this.#store).get(newest.key)
      // The snapshot was deleted because a newer one has been written.
      if (bytes === null) return await this.load()
      const snapshot: unknown = parseStored(bytes, newest.key)
      const fields = jsonFields(snapshot, newest.key)
      assertFormat(fields.count('v'), newest.key)
      version = fields.count('version')
      map = await runInSlices(clock, map.applied(await runInSlices(clock, decodeChange(snapshot, newest.key))))
    }
    const snapshotVersion = version
    const askedAt = this.#env.clock.monotonic()
    for await (const next of this.#log.entriesAfter(version)) {
      map = await runInSlices(clock, map.applied(await this.#decode(next.entry, next.version)))
      version = next.version
    }
    await this.#assertEnd(version)
    // The fields are replaced together and only now, because consumers must never see the end of the log go back.
    this.#snapshotVersion = snapshotVersion
    this.#map = map
    this.#version = version
    this.#readAt = askedAt
  }

  /** Reads the entries that other brokers have appended. Throws StoreError. */
  async follow(): Promise<void> {
    if (this.#env.clock.monotonic() - this.#readAt > CURRENT_MS) return await this.load()
    const askedAt = this.#env.clock.monotonic()
    for await (const { version, entry } of this.#log.entriesAfter(this.#version))
      await this.#accept(version, await this.#decode(entry, version))
    this.#readAt = askedAt
  }

  /** Whether `map` has all entries that the log had at the call. Leaves `map` as it is. Throws StoreError. */
  async isCurrent(): Promise<boolean> {
    const next = this.#version + 1
    return (await this.#log.read(next)) === null || this.#wonVersion >= next
  }

  /**
   * Appends a change that was computed from `map`. Returns false if another broker appended first: `map` then has that broker's change, and
   * the caller starts again. Throws StoreError; the change may still be in the log then, which the next `follow` finds out.
   */
  async append(change: OffsetChange, signal: AbortSignal): Promise<boolean> {
    if (this.#env.clock.monotonic() - this.#readAt > CURRENT_MS) {
      const before = this.#version
      await this.follow()
      if (this.#version !== before) return false
    }
    const encoded = await runInSlices(this.#env.clock, encodeChange(change))
    const entry: Entry = { v: FORMAT, commitId: this.#env.uuid(), atMs: this.#env.clock.now(), ...encoded }
    const version = this.#version + 1
    const askedAt = this.#env.clock.monotonic()
    // Check that the entry can be decoded: an unreadable one would make the topic unusable at the next start.
    await this.#decode(checkedEntry(entry, version), version)
    const outcome = await this.#log.append(version, entry, { signal })
    if (outcome.kind === 'aborted') throw new StoreError('unavailable', `${this.#location}: the offsets could not be written in time`)
    if (outcome.kind === 'won') {
      this.#readAt = askedAt
      this.#wonVersion = version
    }
    await this.#accept(version, outcome.kind === 'won' ? change : await this.#decode(outcome.winner, version))
    return outcome.kind === 'won'
  }

  /** Writes a snapshot if there are enough new entries, and deletes old entries and objects. Throws StoreError; nothing is lost then. */
  async tidy(): Promise<void> {
    const version = this.#version
    const entries = version - this.#snapshotVersion
    if (entries < Math.max(ENTRIES_PER_SNAPSHOT_MIN, this.#map.files.size / FILES_PER_ENTRY)) return
    const snapshot = { v: FORMAT, version, ...(await runInSlices(this.#env.clock, encodeChange(this.#map.fold()))) }
    this.#snapshotVersion = version
    await this.#store.put(offsetSnapshotKey(this.#location, version), [encodeChecked(snapshot)])
    const before = this.#env.clock.now() - ENTRY_KEPT_MS
    const snapshots = await this.#store.list(offsetSnapshotPrefix(this.#location))
    await this.#store.delete(snapshots.slice(0, -2).map(({ key }) => key))
    for await (const page of listPages(this.#store, `${this.#location}/log/`)) {
      const old = page.filter(({ key, modifiedMs }) => key < offsetLogKey(this.#location, version) && modifiedMs < before)
      await this.#store.delete(old.map(({ key }) => key))
      if (old.length < page.length) break
    }
    await this.#deleteUnused()
  }

  /** Throws if the log has a gap after `version`. A writer would fill it, and assign offsets that consumers have seen to other rows. */
  async #assertEnd(version: LogVersion): Promise<void> {
    const key = offsetLogKey(this.#location, version + 1)
    const [later] = await this.#store.list(`${this.#location}/log/`, { after: key, limit: 1 })
    if (later !== undefined && (await provingAbsence(this.#store).head(key)) === null)
      throw new StoreError('invalid', `${key} is missing: it was deleted, restore it from a copy`)
  }

  /** Deletes objects with offsets or tombstones that the map does not refer to. */
  async #deleteUnused(): Promise<void> {
    const before = this.#env.clock.now() - OBJECT_KEPT_MS
    await this.follow()
    const ids = this.#map.fold().added.flatMap(({ key, offsets, isTombstones }) => (isTombstones ? key : (offsets ?? [])))
    const used = new Set(ids.map(id => rowOffsetsKey(this.#location, id)))
    for await (const page of listPages(this.#store, `${this.#location}/offsets/`)) {
      await this.#store.delete(page.filter(({ key, modifiedMs }) => modifiedMs < before && !used.has(key)).map(({ key }) => key))
    }
  }

  #decode(entry: Entry, version: LogVersion): Promise<OffsetChange> {
    return runInSlices(this.#env.clock, decodeChange(entry, nameOf(version)))
  }

  async #accept(version: LogVersion, change: OffsetChange): Promise<void> {
    this.#map = await runInSlices(this.#env.clock, this.#map.applied(change))
    this.#version = version
  }
}

function nameOf(version: LogVersion): string {
  return `entry ${version} of an offset log`
}

function checkedEntry(value: unknown, version: LogVersion): Entry {
  const fields = jsonFields(value, nameOf(version))
  assertFormat(fields.count('v'), nameOf(version))
  return { ...(value as object), v: FORMAT, commitId: fields.string('commitId'), atMs: fields.count('atMs') }
}

function assertFormat(format: number, where: string): void {
  if (format !== FORMAT) throw new NewerFormatError(`${where} has format ${format}, this release reads ${FORMAT}`)
}
