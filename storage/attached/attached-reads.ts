/**
 * Reads messages of attached tables: finds the files that have the rows, decodes them in a worker thread, and keeps what a consumer reads
 * next in memory. A *chunk* is the messages of one partition that were decoded together. The rows of all partitions alternate in
 * the files, so one job makes the chunks of all partitions that are about to need them.
 */
import { lastOffset as lastOffsetOf } from '../../protocol/records/batch.ts'
import { DeltaError } from '../delta/errors.ts'
import { isLasting } from '../delta/locate-files.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { FileOffsets, RecordsOfRows } from '../parquet/foreign/rows-as-records.ts'
import { columnsOf } from '../parquet/foreign/selections.ts'
import type { BatchMemory } from '../partition/batch-memory.ts'
import { Chunk } from '../partition/chunk-cache.ts'
import type { ChunkCache, PartitionChunks } from '../partition/chunk-cache.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import type { Offset } from '../types.ts'
import type { AttachedTable } from './attached-table.ts'
import type { OffsetMap, PlacedFile } from './offset-map.ts'
import { SourceFiles, objectOf, offsetsOf } from './source-files.ts'
import { shapeOf } from './source-schema.ts'

export interface AttachedReadsDependencies {
  /** The store of the broker. */
  readonly store: ObjectStore
  readonly parquet: Pick<ParquetCodec, 'rowsAsRecords' | 'countRows' | 'matchRows' | 'absentKeys' | 'newestTime'>
  /** Caches decoded messages. Shared with the tables of other topics. */
  readonly cache: ChunkCache
}

export interface ReadRows {
  readonly batches: readonly Uint8Array[]
  /** There are no further messages of the partition below this offset. */
  readonly next: Offset
}

/** Files that are decoded together: a table that is appended to often has many small ones. */
const FILES_AT_ONCE = 32
/** Bytes of messages that are decoded together. */
const CHUNK_BYTES = 8 * 1024 * 1024
/** The chunk size may grow to this for a file with large pages or dictionaries, because every read decompresses them again. */
const LARGE_CHUNK_BYTES = 32 * 1024 * 1024
/** Maximum number of files whose page positions are remembered. */
const PAGED_FILES_MAX = 64
/** Smaller chunks are not cached: they come from consumers at the end of the log, which read them only once. */
const CACHED_BYTES_MIN = 64 * 1024
/** What the cache counts for a chunk beside its batches. */
const CHUNK_OVERHEAD_BYTES = 512
const READS_MAX = 3

export class AttachedReads {
  readonly #deps: AttachedReadsDependencies
  readonly #cache: ChunkCache
  readonly #partitions = new WeakMap<AttachedTable, PartitionReads[]>()
  readonly #files = new SourceFiles()
  readonly #newest = new WeakMap<PlacedFile, Promise<number>>()
  /** Files whose row groups are read in pieces, least recently used first. */
  readonly #paged = new Map<PlacedFile, RecordsOfRows['pages'][number]>()
  #isWarm = false

  constructor(deps: AttachedReadsDependencies) {
    this.#deps = deps
    this.#cache = deps.cache
  }

  /** Loads what a thread needs to decode rows, which takes longer than decoding them, so that the first consumer need not wait for it. */
  warm(): void {
    if (this.#isWarm) return
    this.#isWarm = true
    const shape = { fields: [], key: null, value: null, timestamp: null }
    const nothing = { files: [], places: [], shape, partition: null, fromOffset: 0, endOffset: 0, maxBytes: 0 }
    // If it fails, the first read fails too, and says why.
    this.#deps.parquet.rowsAsRecords(nothing).catch(() => undefined)
  }

  /**
   * Messages of a partition from `from` on, below `end`; empty if there are none up to `next`. Their memory is added to `held`, for the caller
   * to release. Throws StoreError, DeltaError, FileGoneError, ParquetFormatError.
   */
  async read(
    table: AttachedTable,
    partition: Partition,
    from: Offset,
    end: Offset,
    maxBytes: number,
    held: BatchMemory[],
  ): Promise<ReadRows> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#read(table, partition, from, end, maxBytes, held)
      } catch (error) {
        if (!(error instanceof FileGoneError) || attempt >= READS_MAX) throw error
        // Another program has rewritten the table.
        await table.poll()
      }
    }
  }

  /** Returns an upper bound of the file's timestamps, Unix milliseconds. Reads the timestamp column, if any, once. Throws like `read`. */
  newestTime(table: AttachedTable, file: PlacedFile): Promise<number> {
    if (table.config.timestamp === null || file.isTombstones) return Promise.resolve(file.modifiedMs)
    let newest = this.#newest.get(file)
    if (newest === undefined) {
      this.#newest.set(file, (newest = this.#readNewestTime(table, file)))
      newest.catch(() => this.#newest.delete(file))
    }
    return newest
  }

  async #readNewestTime(table: AttachedTable, file: PlacedFile): Promise<number> {
    const { fields, timestamp } = shapeOf(table.map.table!, table.config)
    const field = columnsOf(fields, timestamp)[0]!
    const place = { partitionValues: file.partitionValues, timestampMs: file.modifiedMs }
    try {
      const input = await this.#files.open((await table.source()).place, { ...file, deletionVector: null }, FILES_AT_ONCE)
      return await this.#deps.parquet.newestTime({ file: input, field, timestamp: timestamp!, place })
    } catch (error) {
      // The file is gone, but its rows may be in other files now, where a read finds them. So no bound is known.
      if (error instanceof FileGoneError) return Infinity
      throw error
    }
  }

  async #read(
    table: AttachedTable,
    partition: Partition,
    from: Offset,
    end: Offset,
    maxBytes: number,
    held: BatchMemory[],
  ): Promise<ReadRows> {
    const all = this.#readsOf(table, partition.count)
    const reads = all[partition.number]!
    const cached = this.#cache.find(reads.chunks, from, table.rowsAsOf)
    cached?.hold()
    const chunk = cached ?? (await this.#load(table, all, reads, from, end))
    reads.lastFrom = chunk.range.from
    const batches = chunk.select(from, maxBytes, held)
    const { next } = chunk.range
    const last = batches.at(-1)
    const isPassed = last === undefined || chunk.isPassedAt(lastOffsetOf(last, 0) + 1)
    if (isPassed) this.#cache.passed(chunk)
    chunk.release()
    return { batches, next }
  }

  #readsOf(table: AttachedTable, count: number): readonly PartitionReads[] {
    let all = this.#partitions.get(table)
    if (all?.length !== count) {
      all = Array.from({ length: count }, (_, number) => ({ number, chunks: new Map(), loads: new Map(), lastFrom: -1 }))
      this.#partitions.set(table, all)
    }
    return all
  }

  /** Consumers that wait for the same rows share their decoding, also if the table has grown since. The chunk is held for each of them. */
  async #load(table: AttachedTable, all: readonly PartitionReads[], reads: PartitionReads, from: Offset, end: Offset): Promise<Chunk> {
    const { rowsAsOf } = table
    const name = `${from}/${rowsAsOf}`
    let loading = reads.loads.get(name)
    if (loading === undefined) {
      const others = companionsOf(reads, all, from).filter(({ loads }) => !loads.has(name))
      const members = [reads, ...others]
      const readers = new Map<PartitionReads, number>()
      const load = async (): Promise<ReadonlyMap<PartitionReads, Chunk>> => {
        try {
          const partition = { number: reads.number, count: all.length, others: others.map(({ number }) => number) }
          const { next, ...decoded } = await this.#decode(table, partition, from, end)
          const lists = [decoded.batches, ...decoded.others]
          const isCached = bytesOf(lists.flat()) >= CACHED_BYTES_MIN
          const chunks = new Map<PartitionReads, Chunk>()
          // The chunk that was asked for is added last, so that the others cannot evict it.
          for (const [i, member] of [...members.entries()].toReversed()) {
            const batches = lists[i]!
            const range = { from, next, batches, bytes: bytesOf(batches) + CHUNK_OVERHEAD_BYTES, rowsAsOf }
            const chunk = new Chunk(range, 1 + (readers.get(member) ?? 0))
            if (isCached) this.#cache.add(chunk, member.chunks)
            if (!readers.has(member) && !isBehind(member, from)) this.#cache.passed(chunk)
            chunk.release()
            chunks.set(member, chunk)
          }
          return chunks
        } finally {
          for (const { loads } of members) loads.delete(name)
        }
      }
      loading = { readers, chunks: load() }
      for (const { loads } of members) loads.set(name, loading)
    }
    loading.readers.set(reads, (loading.readers.get(reads) ?? 0) + 1)
    return (await loading.chunks).get(reads)!
  }

  /** A file that cannot be read does not hold back the rows before it. */
  async #decode(table: AttachedTable, partition: Partitions, from: Offset, end: Offset): Promise<DecodedRows> {
    let plan = planRead(table.map, from, end, FILES_AT_ONCE)
    for (;;) {
      try {
        const rows = await this.#decodeFiles(table, partition, from, plan)
        table.noteRead(from, rows.next)
        return rows
      } catch (error) {
        const fewer = planRead(table.map, from, end, Math.floor(plan.files.length / 2))
        const isOfFile = error instanceof FileGoneError || error instanceof DeltaError || isLasting(error)
        if (!isOfFile || fewer.files.length >= plan.files.length) {
          table.noteUnreadable(
            from,
            plan.files.map(({ key }) => key),
            error,
          )
          throw error
        }
        plan = fewer
      }
    }
  }

  async #decodeFiles(table: AttachedTable, partition: Partitions, from: Offset, { files, next }: ReadPlan): Promise<DecodedRows> {
    const { map, config } = table
    if (files.length === 0) return { batches: [], others: partition.others.map(() => []), next }
    const shape = shapeOf(map.table!, config)
    const inputs = await Promise.all(files.map(file => this.#open(table, file, files.length)))
    const unpacked = files.reduce((sum, file) => sum + (this.#paged.get(file)?.bytes ?? 0), 0)
    const records = await this.#deps.parquet.rowsAsRecords({
      files: inputs.map(({ input }) => input),
      places: inputs.map(({ place }) => place),
      shape,
      partition: partition.count === 1 ? null : partition,
      fromOffset: from,
      endOffset: next,
      maxBytes: Math.floor(Math.max(CHUNK_BYTES, Math.min(unpacked / 2, LARGE_CHUNK_BYTES, this.#cache.bytesMax / 2))),
    })
    for (const [i, pages] of records.pages.entries()) {
      this.#paged.delete(files[i]!)
      if (pages.marks.size > 0) this.#paged.set(files[i]!, pages)
    }
    for (const oldest of this.#paged.keys()) if (this.#paged.size > PAGED_FILES_MAX) this.#paged.delete(oldest)
    return records
  }

  async #open(
    table: AttachedTable,
    file: PlacedFile,
    among: number,
  ): Promise<{ readonly input: ParquetInput; readonly place: FileOffsets }> {
    const { store } = this.#deps
    const { key, first, last, partitionValues, modifiedMs, isTombstones } = file
    const { place } = await table.source()
    const [input, offsets] = await Promise.all([
      isTombstones ? objectOf(store, table.location, key) : this.#files.open(place, file, among),
      offsetsOf(store, table.location, file),
    ])
    const marks = this.#paged.get(file)?.marks
    return { input, place: { first, last, offsets, partitionValues, timestampMs: modifiedMs, isTombstones, marks } }
  }
}

export interface Partition {
  readonly number: number
  /** Partitions of the topic. */
  readonly count: number
}

type Partitions = Partition & { readonly others: readonly number[] }
type DecodedRows = Omit<RecordsOfRows, 'pages'>

interface PartitionReads {
  readonly number: number
  readonly chunks: PartitionChunks
  /** By their first offset and `rowsAsOf`. */
  readonly loads: Map<string, Loading>
  /** The first offset of the chunk that was read last. */
  lastFrom: Offset
}

interface Loading {
  readonly readers: Map<PartitionReads, number>
  readonly chunks: Promise<ReadonlyMap<PartitionReads, Chunk>>
}

/** Whether a consumer of the partition is on its way to `from`, and was active so recently that its last chunk is still cached. */
function isBehind({ chunks, lastFrom }: PartitionReads, from: Offset): boolean {
  return lastFrom <= from && chunks.has(lastFrom)
}

/** The other partitions for which rows from `from` on are decoded too. A consumer that has just begun probably reads all of them. */
function companionsOf(reads: PartitionReads, all: readonly PartitionReads[], from: Offset): PartitionReads[] {
  const isNew = !isBehind(reads, from)
  const lacks = ({ chunks }: PartitionReads): boolean => !chunks.values().some(({ range }) => range.from <= from && from < range.next)
  return all.filter(other => other !== reads && (isNew || isBehind(other, from)) && lacks(other))
}

function bytesOf(batches: readonly Uint8Array[]): number {
  return batches.reduce((sum, { length }) => sum + length, 0)
}

/** The files that together hold all rows from the read's start offset up to `next`. */
interface ReadPlan {
  readonly files: readonly PlacedFile[]
  readonly next: Offset
}

/** The plan has more than `filesMax` files only if `from` is within the offsets of all of them. */
function planRead(map: OffsetMap, from: Offset, end: Offset, filesMax: number): ReadPlan {
  const files: PlacedFile[] = []
  let bytes = 0
  for (const file of map.from(from)) {
    if (file.first >= end) break
    const isEnough = files.length >= filesMax || bytes >= CHUNK_BYTES
    if (isEnough && file.first > from) return { files, next: file.first }
    files.push(file)
    bytes += file.bytes
  }
  return { files, next: end }
}
