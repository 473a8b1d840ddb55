/**
 * Reads below the flushed offset: rows of the topic's table, turned back into record batches by the Parquet workers. A *chunk* is the
 * batches decoded from one range of offsets. Chunks are cached within a byte budget, and the next chunks of a sequential reader are decoded
 * ahead, on several threads if they have typed columns. The reads of one fetch form a `ReadSet`, and share its part of that budget.
 */
import { lastOffset as lastOffsetOf } from '../../protocol/records/batch.ts'
import type { DeltaTable } from '../delta/table.ts'
import { hasTemplateColumn } from '../delta/value-columns.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { CodecName } from '../../protocol/records/compression.ts'
import type { SliceClock } from '../tasks/time-slices.ts'
import type { Offset, ShardId } from '../types.ts'
import type { BatchMemory } from './batch-memory.ts'
import { Chunk, ChunkCache } from './chunk-cache.ts'
import type { DecodedRange, PartitionChunks } from './chunk-cache.ts'
import { ChunkDecoder, planChunk } from './chunk-decoder.ts'
import { DecodeJobs } from './decode-jobs.ts'
import type { Decoder } from './decode-jobs.ts'
import type { ColdReads } from './log-reads.ts'
import { PlacedRows } from './placed-rows.ts'
import type { FilePlace, RowSource, TablePlaces } from './places.ts'
import { ReadBudget, rowGroupBytes, wholeRowGroups } from './read-budget.ts'
import type { ReadShare } from './read-budget.ts'
import { ReadSet, ReadPosition } from './read-set.ts'
import { TableFiles, isLargeAndForeign } from './table-files.ts'
import { TimeSearches } from './time-searches.ts'
import type { OffsetAndTimestamp, PartitionLog } from './types.ts'

export interface TableReadsOptions {
  /** Size limit of the cache of decoded chunks. */
  readonly cacheBytes: number
  /** The number of Parquet threads. Default: 1. */
  readonly threads?: number
  /** Codec of the rebuilt batches of a topic (`compression.type`). */
  readonly compressionOf: (shardId: ShardId) => CodecName | 'producer'
}

export interface TableReadsDependencies {
  readonly store: ObjectStore
  readonly parquet: Decoder & Pick<ParquetCodec, 'offsetRange' | 'findTimes'>
  readonly tableOf: (shardId: ShardId) => Promise<DeltaTable | null>
  /** Without it, searches by time do not run in time slices, and spare buffers are not freed. */
  readonly clock?: SliceClock
  readonly options: TableReadsOptions
}

/**
 * A reader in another zone gets the locations of rows in the store instead of records. This limits the parts of the table that one response
 * names, because each fetch names them again.
 */
const PLACED_PARTS_MAX = 8

interface PlannedLoad {
  /** Expected size of the chunk. */
  readonly bytes: number
  /**
   * If set, the chunk ends here at the latest, so that another thread can begin the next one. Otherwise it ends with a row group, and only
   * its decoder finds out where.
   */
  readonly end?: Offset
}

/** A chunk that is being decoded. */
interface Loading extends PlannedLoad {
  /** Number of callers that wait for it. The chunk is held once for each. */
  readers: number
  /**
   * The snapshot's `rowsEpoch` when the load began. That counter increases when a commit may have deleted, changed or inserted rows below
   * the flushed offsets.
   */
  readonly rowsAsOf: number
  readonly chunk: Promise<Chunk>
}

/** A read of a partition. */
interface Reading {
  readonly log: PartitionLog
  readonly readSet: ReadSet
  readonly position: ReadPosition
  readonly share: ReadShare
  readonly readBytes: number
  /** The end of what can be read. */
  readonly endOffset: Offset
}

/** Chunks of a partition, and the reader for which the next ones are decoded. */
interface PartitionReads {
  readonly chunks: PartitionChunks
  readonly loading: Map<Offset, Loading>
  /** The newest read, and the offset after its chunk. */
  reader: { readonly reading: Reading; readonly next: Offset } | null
  /** The running calls of `#readAhead`. */
  readsAhead: number
  /** Average bytes per offset in the last chunk. */
  offsetBytes: number
  /** Size of the largest chunk so far; 0 before the first one. */
  chunkBytesMax: number
}

export class TableReads implements ColdReads {
  /** Reads the tables of leaders in other zones, using the same cache. */
  readonly placed: PlacedRows
  readonly #deps: TableReadsDependencies
  /** Keyed by table object: a topic that returns to this broker gets a new one, whose `rowsEpoch` says nothing about earlier chunks. */
  readonly #partitions = new WeakMap<DeltaTable, Map<number, PartitionReads>>()
  /** The read positions of each log, and the chunks that its last read used, because a read joins its `ReadSet` before it has the table. */
  readonly #positions = new WeakMap<PartitionLog, { readonly positions: ReadPosition[]; reads: PartitionReads | null }>()
  readonly #threads: number
  #lastDecode = 0
  /** Attached topics share this cache. */
  readonly cache: ChunkCache
  readonly #budget: ReadBudget
  readonly #files: TableFiles
  readonly #decoder: ChunkDecoder
  readonly #searches: TimeSearches

  constructor(deps: TableReadsDependencies) {
    this.#deps = deps
    this.#threads = deps.options.threads ?? 1
    this.cache = new ChunkCache(deps.options.cacheBytes)
    this.#budget = new ReadBudget(deps.options.cacheBytes)
    this.#files = new TableFiles(deps, this.#budget.fileBytes)
    this.#decoder = new ChunkDecoder(new DecodeJobs(this.#files, deps.parquet))
    this.#searches = new TimeSearches(this.#files, deps.parquet, deps.clock)
    this.placed = new PlacedRows(this.#decoder, this.cache, this.#budget)
  }

  get cachedBytes(): number {
    return this.cache.bytes
  }

  /** Frees the chunks and files of a table that is no longer read. */
  release(table: DeltaTable): void {
    for (const { chunks } of this.#partitions.get(table)?.values() ?? [])
      for (const chunk of chunks.values()) this.cache.drop(chunk, chunks)
    if (this.#partitions.delete(table)) this.#files.forget(table)
  }

  read(log: PartitionLog, fromOffset: Offset, endOffset: Offset, maxBytes: number, held: BatchMemory[]): Promise<readonly Uint8Array[]>
  read(...read: Parameters<ColdReads['read']>): Promise<readonly Uint8Array[] | null>
  async read(
    log: PartitionLog,
    fromOffset: Offset,
    endOffset: Offset,
    maxBytes: number,
    held: BatchMemory[],
    readSet = new ReadSet(),
  ): Promise<readonly Uint8Array[] | null> {
    const known = this.#positions.getOrInsert(log, { positions: [], reads: null })
    const position = ReadPosition.at(known.positions, fromOffset)
    this.#budget.add(position, readSet.partitions === 0)
    readSet.join(position, fromOffset, known.reads === null ? 0 : heldBytes(known.reads, fromOffset, this.#threads + 2))
    const table = await this.#files.table(log)
    if (table === null) return []
    const partition = (known.reads = this.#partition(log, table))
    // The size of a chunk cannot be planned before the offsets of the files are known, and all partitions would be admitted at once.
    if (this.#cached(partition, fromOffset, table) === null && table.snapshot.unlocated(log.partition).length > 0)
      await this.#files.searching(log, current => this.#files.snapshot(log, current))
    const reading = { log, readSet, position, share: this.#budget.shareOf(readSet.partitions, maxBytes), readBytes: maxBytes, endOffset }
    let from = fromOffset
    while (from < endOffset) {
      const cached = this.#cached(partition, from, table)
      cached?.hold()
      const isNew = cached === null && !partition.loading.has(from)
      const plan = isNew ? planLoad(reading, table, partition, from, this.#threads) : { bytes: 0 }
      if (isNew && !readSet.admits(position, plan.bytes, reading.share.bytes)) return null
      const chunk = cached ?? (await this.#load(reading, table, partition, from, plan))
      const { next } = chunk.range
      position.reach(next)
      partition.reader = { reading, next }
      void this.#readAhead(partition, table)
      const batches = chunk.select(from, maxBytes, held)
      const last = batches.at(-1)
      if (last === undefined || chunk.isPassedAt(lastOffsetOf(last, 0) + 1)) this.cache.passed(chunk)
      chunk.release()
      if (batches.length > 0) return batches
      from = Math.max(next, from + 1)
    }
    return []
  }

  async placesOf(log: PartitionLog, fromOffset: Offset, endOffset: Offset): Promise<TablePlaces | null> {
    const { shardId, partition } = log
    const epoch = log.epochOf(fromOffset)
    const end = Math.min(endOffset, log.endOffsetForEpoch(epoch)?.endOffset ?? endOffset)
    return await this.#files.searching(log, async table => {
      const snapshot = await this.#files.snapshot(log, table)
      const parts = planChunk(snapshot, partition, fromOffset, end, wholeRowGroups)
        .parts.slice(0, PLACED_PARTS_MAX)
        .map(part => ({ ...part, files: part.files.map(filePlace) }))
      const version = `${log.leaderEpoch}/${snapshot.rowsEpoch}`
      return parts.length === 0
        ? null
        : { kind: 'table', ...this.#sourceOf(log, table), topicId: shardId, partition, version, epoch, parts }
    })
  }

  offsetForTimestamp(log: PartitionLog, timestampMs: number, fromOffset?: Offset): Promise<OffsetAndTimestamp | null> {
    return this.#searches.find(log, timestampMs, fromOffset)
  }

  offsetOfMaxTimestamp(log: PartitionLog): Promise<OffsetAndTimestamp | null> {
    return this.#searches.find(log, 'newest')
  }

  #partition(log: PartitionLog, table: DeltaTable): PartitionReads {
    const partitions = this.#partitions.getOrInsertComputed(table, () => new Map())
    return partitions.getOrInsertComputed(log.partition, () => ({
      chunks: new Map(),
      loading: new Map(),
      reader: null,
      readsAhead: 0,
      offsetBytes: 0,
      chunkBytesMax: 0,
    }))
  }

  #cached(partition: PartitionReads, offset: Offset, table: DeltaTable): Chunk | null {
    return this.cache.find(partition.chunks, offset, table.snapshot.rowsEpoch)
  }

  /** Callers that need the same rows share a load, unless rows have changed since it began. The chunk is held for each of them. */
  #load(reading: Reading, { snapshot }: DeltaTable, partition: PartitionReads, from: Offset, plan: PlannedLoad): Promise<Chunk> {
    const { log, position, endOffset } = reading
    const known = partition.loading.get(from)
    if (known?.rowsAsOf === snapshot.rowsEpoch) {
      known.readers++
      return known.chunk
    }
    position.lastDecode = ++this.#lastDecode
    const load = async (): Promise<Chunk> => {
      try {
        const range = await this.#files.searching(log, table => this.#decodeChunk(reading, table, from, plan, partition.offsetBytes))
        if (range !== null && range.next > from) partition.offsetBytes = range.bytes / (range.next - from)
        partition.chunkBytesMax = Math.max(partition.chunkBytesMax, range?.bytes ?? 0)
        const chunk = new Chunk(range ?? { from, next: endOffset, batches: [], bytes: 0, rowsAsOf: -1 }, loading.readers)
        if (chunk.range.batches.length > 0) this.cache.add(chunk, partition.chunks)
        return chunk
      } finally {
        // From here on no caller can join.
        if (partition.loading.get(from) === loading) partition.loading.delete(from)
      }
    }
    const loading: Loading = { ...plan, readers: 1, rowsAsOf: snapshot.rowsEpoch, chunk: load() }
    partition.loading.set(from, loading)
    return loading.chunk
  }

  /** Loads the chunks that a sequential reader will ask for, at most one for each thread at a time, while its `ReadSet` has memory. Never rejects. */
  async #readAhead(partition: PartitionReads, table: DeltaTable): Promise<void> {
    if (partition.readsAhead === this.#threads) return
    partition.readsAhead++
    try {
      for (;;) {
        const from = this.#firstMissing(partition, table)
        if (from === null) return
        const { reading } = partition.reader!
        const plan = planLoad(reading, table, partition, from, this.#threads)
        if (!reading.readSet.admitsAhead(plan.bytes, Math.min(reading.share.bytes, this.cache.bytesMax))) return
        const loading = this.#load(reading, table, partition, from, plan)
        void this.#readAhead(partition, table)
        const chunk = await loading
        chunk.release()
        // The range is empty, or the cache could not keep it.
        if (this.#cached(partition, from, table) === null) return
      }
    } catch {
      // A failure is seen by the read that needs the chunk.
    } finally {
      partition.readsAhead--
    }
  }

  /** Where the first chunk ahead of the reader begins that is neither decoded nor under way. Null if that is too far, or not known yet. */
  #firstMissing(partition: PartitionReads, table: DeltaTable): Offset | null {
    const { reading } = partition.reader!
    let { next } = partition.reader!
    for (let ahead = 0; ahead <= this.#threads && next < reading.endOffset; ahead++) {
      const [known, loading] = [this.#cached(partition, next, table), partition.loading.get(next)]
      if (known === null && loading?.rowsAsOf !== table.snapshot.rowsEpoch) return next
      next = known?.range.next ?? loading!.end ?? Infinity
    }
    return null
  }

  async #decodeChunk(reading: Reading, table: DeltaTable, from: Offset, { end }: PlannedLoad, offsetBytes: number): Promise<DecodedRange> {
    const { log, share, readBytes, endOffset } = reading
    const size = end === undefined ? share.chunk : { ...share.chunk, enough: share.chunk.max }
    const snapshot = await this.#files.snapshot(log, table)
    const { parts } = planChunk(snapshot, log.partition, from, end ?? endOffset, size, offsetBytes)
    const rowsAsOf = snapshot.rowsEpoch
    // Prefetch files only from the second chunk on, because the reader may want no more than the first.
    const isReplay = offsetBytes > 0
    if (isReplay) this.#files.prefetch(table, log.partition, from, endOffset, share)
    const order = {
      source: this.#sourceOf(log, table),
      parts,
      size,
      readBytes,
      aheadBytes: isReplay ? share.ownAheadBytes : 0,
      epochOf: (offset: Offset) => log.epochOf(offset),
    }
    return { ...(await this.#decoder.decode(order, end ?? endOffset)), from, rowsAsOf }
  }

  #sourceOf({ shardId, partition }: PartitionLog, { location, snapshot }: DeltaTable): RowSource {
    return { location, partitionColumn: snapshot.layout.partitionColumn(partition), compression: this.#deps.options.compressionOf(shardId) }
  }
}

/** Bytes of the chunks that a reader at this offset will get next, whether they are decoded or under way. */
function heldBytes({ chunks, loading }: PartitionReads, offset: Offset, chunksMax: number): number {
  let bytes = 0
  let next: Offset | undefined = offset
  for (let count = 0; count <= chunksMax && next !== undefined; count++) {
    const at: Offset = next
    const range = chunks.values().find(({ range }) => range.from <= at && at < range.next)?.range
    bytes += (range ?? loading.get(at))?.bytes ?? 0
    next = range?.next ?? loading.get(at)?.end
  }
  return bytes
}

function planLoad(
  { log, share, endOffset, readSet }: Reading,
  { snapshot }: DeltaTable,
  { offsetBytes, chunkBytesMax, chunks, loading }: PartitionReads,
  from: Offset,
  threads: number,
): PlannedLoad {
  const { parts, bytes } = planChunk(snapshot, log.partition, from, endOffset, share.chunk, offsetBytes)
  // A chunk of our files ends with a row group. In those of other programs, it depends on the order of the rows, so only experience tells.
  const isForeign = parts.some(({ files }) => files.some(isLargeAndForeign))
  // Several partitions keep the threads busy by themselves. Bytes are quick to decode, and their row groups should be fetched only once.
  const isDivided = threads > 1 && readSet.partitions === 1 && offsetBytes > 0 && parts.length > 0 && !isForeign
  if (!isDivided || !hasTemplateColumn(snapshot.metadata))
    return { bytes: Math.max(1, Math.min(bytes, share.chunk.max, isForeign ? chunkBytesMax || Infinity : rowGroupBytes)) }
  // Besides a chunk for each thread, the reader has one that it reads and one that is ready. Half of `max` allows for a wrong estimate.
  const count = Math.ceil(bytes / Math.min(share.chunk.max / 2, Math.max(share.chunk.enough, share.bytes / (threads + 2)))) || 1
  const later = [...chunks.keys(), ...loading.keys()].filter(start => start > from)
  const span = parts.at(-1)!.endOffset - from
  const end = later.reduce((least, start) => Math.min(least, start), from + Math.ceil(span / count))
  return { bytes: Math.max(1, (bytes * (end - from)) / span), end }
}

/** Copies only the fields of `FilePlace`, leaving out the other fields of a `TableFile`. */
function filePlace({ path, objectBytes, isShared, deletionVector }: FilePlace): FilePlace {
  return { path, objectBytes, isShared, deletionVector }
}
