/**
 * Describes Delta tables as Iceberg tables over the same data files, when a reader asks
 * (docs/internals/adr/0029-access.md). A *publication* is one numbered version of a table's Iceberg metadata in the
 * store.
 */
import { columnFlawsIn } from '../delta/column-flaws.ts'
import { columnFlawsProperty, flawsPropertiesOf } from '../delta/flaws.ts'
import { textsOf } from '../delta/stated-flaws.ts'
import { durationProperty, guidOf } from '../delta/schema.ts'
import { erasuresOf } from '../delta/app-ids.ts'
import type { TableState } from '../delta/table-state.ts'
import { JobThread } from '../threads/job-thread.ts'
import { StoreError } from '../objects/object-store.ts'
import { icebergFolders, icebergMetadataKey } from '../paths.ts'
import { Serial } from '../tasks/serial.ts'
import { Slots } from '../tasks/slots.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { Uuid } from '../types.ts'
import { NotIcebergError } from './errors.ts'
import { FileGrouper, checksumOf, hashOf } from './file-groups.ts'
import type { FileGroup } from './file-groups.ts'
import { historySince } from './history.ts'
import type { History, HistoryDependencies } from './history.ts'
import { nextMetadata, served, shapeOf } from './metadata.ts'
import type { Publication, TableMetadata } from './metadata.ts'
import type { DeleteFile, DeletesJob } from './position-deletes.ts'
import { Publications, retentionMinMs } from './publications.ts'
import type { Published } from './publications.ts'
import { SnapshotWriter } from './snapshot-writer.ts'
import type { WriterDependencies } from './snapshot-writer.ts'

export interface IcebergTablesParts extends Omit<WriterDependencies, 'encodeDeletes'>, HistoryDependencies {
  /** The root of the store as engines name it, without a slash at its end. */
  readonly storeUrl: string
  /** How long removed data files are kept, unless the table says otherwise. */
  readonly retentionMs: number
  readonly published: () => void
  /** Called when a snapshot without a parent is published after earlier ones, which breaks the history. */
  readonly historyEnded?: (location: string, reason: string) => void
  readonly cleanUpFailed: (location: string, error: unknown) => void
}

export interface SourceTable {
  /** For a current-state table, a hash of the id of its topic. */
  readonly topicId: Uuid
  readonly location: string
  /** Returns the newest version at the time of the call. */
  read(): Promise<TableState>
}

export interface LoadedMetadata {
  readonly url: string
  readonly metadata: TableMetadata
}

interface Content {
  readonly groups: readonly FileGroup[]
  readonly hash: string
}

interface OpenTable {
  readonly publications: Publications
  readonly loads: Serial
  /** The queued load. It reads the table only after all its callers have called, so they can share it. */
  next: { source: SourceTable; readonly signals: (AbortSignal | undefined)[]; readonly result: Promise<LoadedMetadata> } | null
}

/** Raised when publications get new content, so that unchanged tables are published again too. */
const FORMAT = 2
/** Tables whose newest metadata stay in memory. */
const TABLES_MAX = 64
const LOADS_AT_ONCE = 8
/** An attempt fails if another broker publishes an older version first. */
const ATTEMPTS_MAX = 8
const APPEND_MS = 30_000
/** Length of a time slice. Short, because a produce request takes several turns of the event loop and waits for a slice in each. */
const SLICE_MS = 1
/** Most data files that may have delete files. Limited because the metadata file names each delete file. */
const PARTLY_DELETED_MAX = 10_000

export class IcebergTables {
  readonly #parts: IcebergTablesParts
  readonly #deletes: JobThread<DeletesJob, DeleteFile>
  /** By location, in the order of their last use. */
  readonly #tables = new Map<string, OpenTable>()
  readonly #contents = new WeakMap<TableState, Content>()
  /** By `TableState.lineage`, an object that all versions of a table share until the table is loaded again. */
  readonly #groupers = new WeakMap<WeakKey, FileGrouper>()
  readonly #loads = new Slots(LOADS_AT_ONCE)
  readonly #cleanUps = new Serial()

  constructor(parts: IcebergTablesParts) {
    this.#parts = parts
    this.#deletes = new JobThread(new URL('./deletes-worker.ts', import.meta.url), parts.env.clock)
  }

  /**
   * Returns metadata that are at least as new as the table was at the call, and writes them if there are none. A load whose signals have
   * all aborted does not begin. Throws NotIcebergError, StoreError and DeltaError.
   */
  async load(source: SourceTable, signal?: AbortSignal): Promise<LoadedMetadata> {
    const { store, env } = this.#parts
    const { location } = source
    const folder = `${location}/${icebergFolders.topics}`
    const table = this.#tables.get(location) ?? { publications: new Publications(store, env, folder), loads: new Serial(), next: null }
    this.#tables.delete(location)
    this.#tables.set(location, table)
    if (this.#tables.size > TABLES_MAX) this.#tables.delete(this.#tables.keys().next().value!)
    table.next ??= { source, signals: [], result: table.loads.run(() => this.#loads.run(() => this.#loadNext(table))) }
    table.next.source = source
    table.next.signals.push(signal)
    return await table.next.result
  }

  /** Waits for the clean-ups that have been begun. */
  async close(): Promise<void> {
    await Promise.all([this.#deletes.close(), this.#cleanUps.ended()])
  }

  async #loadNext(table: OpenTable): Promise<LoadedMetadata> {
    const { source, signals } = table.next!
    table.next = null
    if (signals.every(signal => signal?.aborted === true)) signals[0]!.throwIfAborted()
    return await this.#load(source, table.publications)
  }

  async #load(source: SourceTable, publications: Publications): Promise<LoadedMetadata> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      // Reading in this order ensures that no publication has an older Delta version than the one before it.
      const newest = await publications.newest()
      const state = await source.read()
      const content = await this.#contentOf(source, state)
      const isCurrent = newest?.publication.bayou.hash === content.hash
      const result = isCurrent ? newest : await this.#publish(source, publications, newest, state, content)
      const { bayou, location } = result.publication
      const isNewer = bayou.logCreatedTime === (state.metadata.createdTime ?? null) && bayou.deltaVersion > state.version
      if (bayou.hash !== content.hash && !(isNewer && location === this.#urlOf(source))) continue
      const cleaned = this.#cleanUps.run(() => publications.cleanUp(this.#retentionMs(state)))
      cleaned.catch((error: unknown) => this.#parts.cleanUpFailed(source.location, error))
      const keptSinceMs = this.#parts.env.clock.now() - this.#retentionMs(state)
      const url = icebergMetadataKey(`${this.#urlOf(source)}/${icebergFolders.topics}`, result.number)
      return { url, metadata: served(result.publication, keptSinceMs) }
    }
    throw new StoreError('unavailable', 'other brokers keep publishing other metadata of the table')
  }

  async #contentOf(source: SourceTable, state: TableState): Promise<Content> {
    const known = this.#contents.get(state)
    if (known !== undefined) return known
    const groups = await this.#grouperOf(state).group(state.files, this.#timeSlice())
    const vectors = groups.flatMap(({ withVector }) => withVector)
    if (vectors.length > PARTLY_DELETED_MAX)
      throw new NotIcebergError(
        `more than ${PARTLY_DELETED_MAX} of its files have deletion vectors; REORG TABLE … APPLY (PURGE) removes them`,
      )
    const { schema, spec } = shapeOf(state, null)
    const hashes = [groups.map(({ hash }) => hash), vectors.map(({ key, deletionVector }) => [key, deletionVector])]
    const erased = erasuresOf(state) === 0 ? [] : [erasuresOf(state)]
    const notes = [...erased, ...Object.values(flawsPropertiesOf(state.metadata))]
    const content = { groups, hash: hashOf(FORMAT, source.topicId, this.#urlOf(source), schema, spec, hashes, ...notes) }
    this.#contents.set(state, content)
    return content
  }

  async #publish(
    source: SourceTable,
    publications: Publications,
    newest: Published | null,
    state: TableState,
    content: Content,
  ): Promise<Published> {
    const { env } = this.#parts
    const ofColumns = textsOf(columnFlawsIn(state)).join('\n')
    const flaws = {
      ...flawsPropertiesOf(state.metadata),
      ...(ofColumns !== '' && { [columnFlawsProperty]: ofColumns }),
    }
    const { groups } = content
    const before = newest?.publication ?? null
    const [number, url, shape] = [(newest?.number ?? 0) + 1, this.#urlOf(source), shapeOf(state, before)]
    const nowMs = Math.floor(env.clock.now())
    const keptSinceMs = nowMs - this.#retentionMs(state)
    const mayFollow = shape.continues && before?.location === url && before.bayou.manifests !== undefined
    const history = mayFollow ? await historySince(before, { state, groups, shape, keptSinceMs }, this.#parts, this.#timeSlice()) : null
    // Without a parent, an incremental reader that is further back fails. With one, it would silently skip an overwrite.
    const operation = groups.every(({ withVector }) => withVector.length === 0) ? 'append' : 'overwrite'
    const beginning: History = {
      steps: [{ operation, version: state.version, timeMs: nowMs, followsGap: true, whole: state, groups }],
      sinceMs: before?.snapshots.at(-1)!['timestamp-ms'] ?? nowMs,
    }
    const writer = new SnapshotWriter(
      { ...this.#parts, encodeDeletes: job => this.#deletes.run(job) },
      { number, url, state, shape, history: history ?? beginning, before, hasParent: history !== null },
      this.#timeSlice(),
    )
    const discard = (): Promise<void> => writer.discard().catch((error: unknown) => this.#parts.cleanUpFailed(source.location, error))
    const { snapshots, last } = await writer.write().catch(async (error: unknown) => {
      await discard()
      throw error
    })
    const publication: Publication = {
      ...nextMetadata(before, { uuid: guidOf(source.topicId), url, shape, added: snapshots, keptSinceMs, flaws }),
      commitId: env.uuid(),
      bayou: {
        hash: content.hash,
        logCreatedTime: state.metadata.createdTime ?? null,
        deltaVersion: state.version,
        checksum: checksumOf(groups),
        ...(erasuresOf(state) > 0 && { erasures: erasuresOf(state) }),
        ...last,
      },
    }
    const late = new AbortController()
    const timer = env.clock.schedule(APPEND_MS, () => late.abort())
    const result = await publications.append(number, publication, late.signal).finally(() => timer.cancel())
    if (result.publication !== publication) return await discard().then(() => result)
    this.#parts.published()
    if (before !== null && history === null) this.#parts.historyEnded?.(source.location, endOfHistory(before, publication, shape.continues))
    return result
  }

  #grouperOf({ lineage }: TableState): FileGrouper {
    return this.#groupers.getOrInsertComputed(lineage, () => new FileGrouper())
  }

  #timeSlice(): TimeSlice {
    return new TimeSlice(this.#parts.env.clock, SLICE_MS)
  }

  #urlOf({ location }: SourceTable): string {
    return `${this.#parts.storeUrl}/${location}`
  }

  #retentionMs({ metadata }: TableState): number {
    return Math.max(durationProperty(metadata, 'delta.deletedFileRetentionDuration') ?? this.#parts.retentionMs, retentionMinMs)
  }
}

/** Returns why the snapshot history broke. `continues`: whether earlier snapshots can still be read with the new schema. */
function endOfHistory(before: Publication, after: Publication, continues: boolean): string {
  if (before.bayou.erasures !== after.bayou.erasures) return 'records were erased'
  return continues ? 'the Delta log does not tell all changes since the last load' : 'a column was dropped or has another type'
}
