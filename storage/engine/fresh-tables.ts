/**
 * The single way to read the tables of topics, on any broker. If the leaders of its shards flush first, a table has every record that
 * `read_committed` consumers can see.
 */
import type { TablePlace as AttachedPlace } from '../attached/source-table.ts'
import { currentTableOf } from '../current/location.ts'
import { isSameLog, noteLog } from '../current/same-log.ts'
import { isTruncated, strayCommit } from '../current/stray-commit.ts'
import { appIds, endsOf } from '../current/table-format.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import { loadTable, missing } from '../delta/load.ts'
import { stateOf } from '../delta/table-state.ts'
import type { TableState } from '../delta/table-state.ts'
import { DeltaTable } from '../delta/table.ts'
import type { Timer } from '../env.ts'
import type { ReadFlush, TablePlace } from '../flush/read-flushes.ts'
import type { TopicRecord } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { isAttached } from '../journal/locations.ts'
import { obstacleTo } from '../journal/obstacles.ts'
import { shardIdsOf } from '../journal/shards.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { currentLocation } from '../paths.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { TopicId } from '../types.ts'
import type { StorageEngine } from './engine.ts'

export interface FreshTablesParts {
  readonly engine: StorageEngine
  readonly journal: Journal
  readonly store: ObjectStore
  readonly checkpoints: CheckpointEngine
  /** Opens the store of an attached table. */
  readonly placeOf: (address: string) => Promise<AttachedPlace>
  /** If false, tables are read as they are. */
  readonly flushesOnRead: boolean
}

export interface FreshTable {
  readonly store: ObjectStore
  readonly location: string
  /** Returns the newest version at the time of the call. Throws StoreError and DeltaError. */
  read(): Promise<TableState>
  /** Like `read`, but returns null for a table that does not exist, unless a flush has just written to it. */
  readIfExists(): Promise<TableState | null>
}

/** Enough for a move, and for a take-over with the usual session timeout. */
const FLUSH_WAIT_MS = 20_000
const RETRY_MS = 500
const UPSERT_WAIT_MS = 15_000
/** Limits on the tables of other leaders that stay in memory. The one that was read last always stays. */
const FOLLOWED_MAX = 64
const FOLLOWED_FILES_MAX = 200_000
const FOLLOWED_IDLE_MS = 600_000
/**
 * The `owner` with which tables of other leaders are opened: a shard without partitions. Such a `DeltaTable` notices replaced commits, and
 * repairs none.
 */
const reader = { isSplit: true, partitions: { first: -1, end: -1 } }

export class FreshTables {
  readonly #parts: FreshTablesParts
  /** By location, in the order of their last use. */
  readonly #followed = new Map<string, { readonly table: DeltaTable; readonly idle: Timer }>()
  /** Loads of attached tables that are under way, by topic id. */
  readonly #loading = new Map<TopicId, Promise<TableState>>()

  constructor(parts: FreshTablesParts) {
    this.#parts = parts
  }

  /** For readers that also load earlier versions. */
  get checkpoints(): CheckpointEngine {
    return this.#parts.checkpoints
  }

  /**
   * With `flush`, resolves when the table has all records that were stable at the call, and throws StoreError with the reason if that takes
   * too long. Nothing is flushed to an attached table.
   */
  async open(topic: TopicRecord, { flush, signal }: { readonly flush: boolean; readonly signal?: AbortSignal }): Promise<FreshTable> {
    const { store, placeOf, flushesOnRead } = this.#parts
    if (isAttached(topic)) {
      const attached = await placeOf(topic.configs['bayou.attach.table'] ?? '')
      return tableAt(attached, false, () => (flush ? this.#load(attached) : this.#sharedLoad(topic, attached)))
    }
    if (flush) await this.#released(topic, signal)
    const place = flush && flushesOnRead ? await this.#flush(topic, signal) : null
    const location = place?.location ?? this.locationOf(topic)
    return tableAt({ store, location }, place !== null, () => this.#read(topic, location, place))
  }

  /** The folder of the topic in the store. Its leader may have moved the table since `topic` was read. */
  locationOf(topic: TopicRecord): string {
    return this.#loadedTables(topic)[0]?.location ?? topic.location
  }

  /**
   * The current-state table as it is in the store, or null if the topic has it turned off. With `isStaleOk`, also a table left from when it
   * was on.
   */
  openCurrent(topic: TopicRecord, isStaleOk = false): FreshTable | null {
    const location = isStaleOk ? currentLocation(topic.location) : currentTableOf(topic)
    return location === null ? null : this.openRebuilt(location)
  }

  /** A table that is built again if its folder is deleted: a current-state table, or that of a view. */
  openRebuilt(location: string): FreshTable {
    const { store, engine } = this.#parts
    return tableAt({ store, location }, false, async () => {
      if (!(await isSameLog(store, this.#follow(location)))) this.#forget(location)
      const table = this.#follow(location)
      const state = await this.#read(null, location, null).catch(async (error: unknown) => {
        if (!isTruncated(error)) throw error
        if ((await strayCommit(store, engine.env.clock, location, error)) !== null) throw missing(location)
        // The maintainer may just have deleted a stray commit.
        return await this.#read(null, location, null)
      })
      if (table.isLoaded) await noteLog(store, table)
      return state
    })
  }

  /** Flushes the topic, and waits some seconds at most until its current-state table has these records. Throws StoreError and DeltaError. */
  async awaitUpsert(topic: TopicRecord, signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts.engine.env
    const state = await (await this.open(topic, { flush: true, signal })).readIfExists()
    const ends = state === null ? 0 : endsOf(state.txns, topic)
    for (
      const untilMs = clock.monotonic() + UPSERT_WAIT_MS;
      clock.monotonic() < untilMs && !signal.aborted;
      await clock.sleep(RETRY_MS, signal)
    )
      if (((await this.openCurrent(topic)?.readIfExists())?.txns.get(appIds.ends) ?? 0) >= ends) return
  }

  /** Drops the tables of other leaders, and their timers. */
  close(): void {
    for (const location of this.#followed.keys()) this.#forget(location)
  }

  async #released(topic: TopicRecord, signal: AbortSignal | undefined): Promise<void> {
    const { engine, journal } = this.#parts
    const { clock } = engine.env
    for (const untilMs = clock.monotonic() + FLUSH_WAIT_MS; ; await journal.poll()) {
      const obstacle = obstacleTo('read', topic, journal.state)
      if (obstacle?.kind !== 'waits') return
      if (clock.monotonic() > untilMs || signal?.aborted === true) throw new StoreError('timeout', obstacle.reason)
      await clock.sleep(RETRY_MS, signal)
    }
  }

  async #flush({ id, name }: TopicRecord, signal: AbortSignal | undefined): Promise<TablePlace> {
    const { engine, journal } = this.#parts
    const { clock } = engine.env
    const untilMs = clock.monotonic() + FLUSH_WAIT_MS
    let reason = 'its flush takes too long, or the table is still being loaded'
    while (clock.monotonic() < untilMs && signal?.aborted !== true) {
      // A leader that has been replaced does not know what its successor has acknowledged.
      await journal.poll()
      const shards = engine.shardNetwork.of({ id: null, topicId: id })
      if (shards.ids.length === 0) throw new StoreError('unavailable', `the topic ${name} was deleted`)
      try {
        const flushes = Promise.all(shards.ids.map(shardId => shards.call(shardId, 'flushForRead', null)))
        const outcomes = await withTimeout(clock, untilMs - clock.monotonic(), flushes, signal)
        if (outcomes?.some(one => 'isRetyped' in one) === true) outcomes.push(await shards.call(shards.ids[0]!, 'retypeForRead', null))
        const outcome = outcomes?.reduce(joined)
        if (outcome === undefined) break
        if ('version' in outcome) return outcome
        reason = `flushing is suspended: ${outcome.suspended}`
        break
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        reason = error.message
        await clock.sleep(RETRY_MS, signal)
      }
    }
    throw new StoreError('timeout', `the table of ${name} lacks acknowledged records (${reason})`)
  }

  async #read(topic: TopicRecord | null, location: string, place: TablePlace | null): Promise<TableState> {
    const table = (topic && this.#loadedTables(topic).find(led => led.location === location)) ?? this.#follow(location)
    const askedMs = this.#parts.engine.env.clock.monotonic()
    await table.poll()
    const { version, metadata } = table.snapshot
    const isBehind = place !== null && (version < place.version || (metadata.createdTime ?? null) !== place.createdTime)
    // A poll reads a limited number of commits, and does not notice a new log.
    if (isBehind || table.endSeenAt < askedMs) await table.load()
    this.#trim()
    return stateOf(table)
  }

  /** The tables of the shards that this broker leads. */
  #loadedTables(topic: TopicRecord): DeltaTable[] {
    const led = shardIdsOf(topic).flatMap(id => this.#parts.engine.shard(id) ?? [])
    return led.filter(shard => !shard.isClosed && shard.table.isLoaded).map(({ table }) => table)
  }

  /** Another program may replace an attached table at any time, so its log is loaded anew. */
  async #load({ store, location }: AttachedPlace): Promise<TableState> {
    const { engine, checkpoints } = this.#parts
    return stateOf({ location, snapshot: (await loadTable(store, engine.env.clock, location, checkpoints)).snapshot })
  }

  /** Concurrent reads of an attached table without `flush`, such as the requests that display one table, share one load of its log. */
  #sharedLoad({ id }: TopicRecord, place: AttachedPlace): Promise<TableState> {
    return this.#loading.getOrInsertComputed(id, () => this.#load(place).finally(() => this.#loading.delete(id)))
  }

  #follow(location: string): DeltaTable {
    const { engine, store, checkpoints } = this.#parts
    const table =
      this.#followed.get(location)?.table ?? new DeltaTable(store, engine.env, location, { checkpoints, owner: reader, isReadOnly: true })
    this.#forget(location)
    this.#followed.set(location, { table, idle: engine.env.clock.schedule(FOLLOWED_IDLE_MS, () => this.#forget(location)) })
    return table
  }

  #trim(): void {
    let files = 0
    for (const [index, [location, { table }]] of [...this.#followed].toReversed().entries()) {
      files += table.isLoaded ? table.snapshot.fileCount : 0
      if (index >= FOLLOWED_MAX || (index > 0 && files > FOLLOWED_FILES_MAX)) this.#forget(location)
    }
  }

  #forget(location: string): void {
    this.#followed.get(location)?.idle.cancel()
    this.#followed.delete(location)
  }
}

function tableAt({ store, location }: AttachedPlace, isFlushed: boolean, read: FreshTable['read']): FreshTable {
  const readIfExists = (): Promise<TableState | null> =>
    read().catch((error: unknown) => {
      if (!isFlushed && error instanceof DeltaError && error.kind === 'missing') return null
      throw error
    })
  return { store, location, read, readIfExists }
}

/** Combines two flush outcomes: returns a suspension if there is one, else the newer version. */
function joined(a: ReadFlush, b: ReadFlush): ReadFlush {
  return 'suspended' in a || ('version' in b && a.version >= b.version) ? a : b
}
