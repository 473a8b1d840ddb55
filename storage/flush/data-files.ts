/**
 * Data files of a flush: batches are encoded to Parquet in worker threads and written to the store. Usually there is one file, or one for
 * each partition if the table is partitioned by it. A large commit has a file for each thread. Damaged batches are left out, kept under
 * `quarantine/` for the operator, and reported, so that they do not stop the flushes of their topic.
 *
 * A plan cannot know how large its files will be: a batch may be thousands of times smaller than its rows in Parquet. So memory is bounded
 * here, by the sizes that the encoder finds (P8).
 */
import type { Env } from '../env.ts'
import { WORTHWHILE_FLUSH_BYTES } from '../flush-sizes.ts'
import type { LaneRef } from '../lane/types.ts'
import { bodyBytes } from '../objects/keys.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { isTooLarge } from '../objects/object-store.ts'
import type { EncodedFile, FileLimits } from '../parquet/encode.ts'
import type { EncodeRequest } from '../parquet/parquet-codec.ts'
import { release } from '../parquet/release.ts'
import { releaseAll } from '../partition/batch-memory.ts'
import type { BatchMemory } from '../partition/batch-memory.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { TableLayout } from '../table-layout.ts'
import { Slots } from '../tasks/slots.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { RecordNames } from '../record-names.ts'
import { encodeChecked } from './checked-encode.ts'
import type { RunInput } from './checked-encode.ts'
import type { FlushObserver } from './flush-observer.ts'
import { divided, inTableOrder } from './flush-plan.ts'
import type { PlannedRun } from './flush-plan.ts'
import { PacedPuts } from './paced-puts.ts'
import { RegistryWaits } from './registry-waits.ts'
import { RunBatches } from './run-batches.ts'
import type { DamagedRunBatch } from './run-batches.ts'
import { commitBytesMax } from './table-position.ts'
import type { FlushedShard } from './table-position.ts'
import type { Aside } from './typed-encoding.ts'

export interface DataFilesDependencies {
  readonly env: Env
  readonly store: ObjectStore
  readonly readLane: (refs: readonly LaneRef[]) => Promise<readonly Uint8Array[]>
  readonly options: { readonly parquetCompression: 'zstd' | 'snappy' | 'none'; readonly fileLimits?: FileLimits; readonly threads?: number }
  readonly observer: FlushObserver
}

/** A file in the store that no commit refers to yet. */
export interface WrittenFile {
  /** Relative to the table, as in the store. */
  readonly path: string
  readonly layout: TableLayout
  /** One run, or the runs of several partitions in partition order. */
  readonly runs: readonly PlannedRun[]
  readonly bytes: number
  readonly rows: number
  /** `parquet` is null if its memory was released. */
  readonly encoded: EncodedFile
}

interface PlannedFile {
  readonly runs: readonly PlannedRun[]
  readonly batches: RunBatches
  readonly layout: TableLayout
  readonly names?: RecordNames | undefined
  /** Encoding the file takes one of these slots. */
  readonly encodes: Slots
  /** Wraps each wait for the schema registry, so that the flush lends its slot to another topic meanwhile. */
  readonly aside?: Aside | undefined
  /** Resolves when the earlier files of the commit are encoded, or have failed. */
  readonly turn?: Promise<unknown> | undefined
}

interface EncodedRuns {
  readonly encoded: EncodedFile
  readonly runs: readonly PlannedRun[]
  /** What did not fit into the file. */
  readonly rest: readonly PlannedRun[]
}

export interface WriteOptions {
  /** Leaves batches out whose lane object is gone, instead of throwing LaneObjectMissingError. */
  readonly withoutGone: boolean
  /** Default: that of the table. */
  readonly layout?: TableLayout
  /** For the first version of a table that replaces a lost one. Other files get the names of their table. */
  readonly names?: RecordNames
  /** Called when all files are encoded, while the last of them are still being written. */
  readonly encoded?: () => void
  /** The slots for flushes. While this flush waits for the registry, its slot is lent to another topic. */
  readonly slots?: Slots
}

/** Commits of more files than this are written at the pace of the store; smaller ones as fast as possible. */
const PROMPT_FILES_MAX = 16
/** Files of one commit that are encoded or written at once. */
const FILES_AT_ONCE = 8
const FILES_AT_ONCE_OF_MANY = 16
/** A commit is divided among the threads only as far as each file gets this many bytes of batches, nearly a row group. */
const THREAD_BYTES_MIN = 7 * 1024 * 1024
/** A flush of at most this size takes hardly any memory, and spends its time waiting for the store and for the worker thread. */
export const SMALL_FLUSH_BYTES = 256 * 1024
const SMALL_ENCODES_AT_ONCE = 8
/** A flush of up to this size reads its batches back before it takes a slot for encoding, because that can take hundreds of requests. */
const READ_AHEAD_BYTES_MAX = 2 * WORTHWHILE_FLUSH_BYTES
/** If one large transaction makes a commit more than this many times the usual size, its files are not held in memory. */
const HELD_COMMITS_MAX = 2
/** Most bytes of the files of a commit that are held in memory. The others are encoded again if they get lost. */
const HELD_BYTES_MAX = 48 * 1024 * 1024
/** A file ends with the batch that reaches one of these limits. They are above what a commit usually has. */
const FILE_LIMITS: FileLimits = { bytes: 40 * 1024 * 1024, recordBytes: 256 * 1024 * 1024 }
/** If the store refuses a file as too large, `recordBytes` is lowered, but not below this. */
const RECORD_BYTES_MIN = 16 * 1024
/** Bytes of files on their way to the store, over all topics, beyond which the encoding of further files waits. */
const UNWRITTEN_BYTES_MAX = 256 * 1024 * 1024
const NONE: readonly never[] = []

export class DataFiles {
  readonly #deps: DataFilesDependencies
  /** Over all topics, a file for each thread and one that is ready for them: each takes working memory. */
  readonly #encodes: Slots
  readonly #smallEncodes = new Slots(SMALL_ENCODES_AT_ONCE)
  readonly #waits = new RegistryWaits()
  /** The shards whose last write failed. They try again on one thread, since `TypedEncoding` counts the files that fail in a row. */
  readonly #failing = new WeakSet<FlushedShard>()
  readonly #threads: number
  #unwrittenBytes = 0
  #fileLimits: FileLimits

  constructor(deps: DataFilesDependencies) {
    this.#deps = deps
    this.#threads = deps.options.threads ?? 1
    this.#encodes = new Slots(this.#threads + 1)
    this.#fileLimits = deps.options.fileLimits ?? FILE_LIMITS
  }

  /**
   * Throws StoreErrors, LaneObjectMissingError, and an Error if the encoder keeps making wrong files. When it throws, no write is in flight
   * any more, and the files already written are abandoned.
   */
  async write(shard: FlushedShard, runs: readonly PlannedRun[], options: WriteOptions): Promise<readonly WrittenFile[]> {
    const { withoutGone, encoded, slots, names, layout = shard.table.snapshot.layout } = options
    const files: WrittenFile[] = []
    const bytes = runs.reduce((sum, { run }) => sum + run.bytes, 0)
    const threads = this.#failing.delete(shard) ? 1 : Math.min(this.#threads, FILES_AT_ONCE, Math.floor(bytes / THREAD_BYTES_MIN) || 1)
    const groups = divided(runs, threads).flatMap(own =>
      layout.sharesFiles ? sharedGroups(own, commitBytesMax(shard)) : own.map(run => [run]),
    )
    const batches = this.#batchesOf(groups.flat(), withoutGone)
    const aside = slots && this.#waits.asideOf(slots, bytes)
    const encodes = groups.length === 1 && bytes <= SMALL_FLUSH_BYTES ? this.#smallEncodes : this.#encodes
    if (bytes > SMALL_FLUSH_BYTES && bytes <= READ_AHEAD_BYTES_MAX) await batches.readAhead()
    const queue: PlannedFile[] = groups.map(group => ({ runs: group, batches, layout, names, encodes, aside }))
    const paced = groups.length > PROMPT_FILES_MAX ? new PacedPuts(this.#deps.env.clock, FILES_AT_ONCE_OF_MANY) : null
    const isHeld = bytes <= HELD_COMMITS_MAX * commitBytesMax(shard)
    let unencoded = groups.length
    let writtenBytes = 0
    const errors: unknown[] = []
    const onEncoded = (rest: readonly PlannedRun[]): void => {
      if (rest.length === 0 && --unencoded === 0) encoded?.()
      if (rest.length > 0 && errors.length === 0)
        queue.unshift({ runs: rest, batches: this.#batchesOf(rest, withoutGone), layout, names, encodes: this.#encodes, aside })
    }
    let allEncoded: Promise<unknown> | undefined
    const work = async (): Promise<void> => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
        const [turn, { promise, resolve }] = [allEncoded, Promise.withResolvers<void>()]
        allEncoded = turn?.then(() => promise) ?? promise
        const file = await this.#writeFile(shard, { ...next, turn }, paced, rest => (resolve(), onEncoded(rest))).finally(resolve)
        if (file === null) continue
        writtenBytes += file.bytes
        files.push(isHeld && writtenBytes <= HELD_BYTES_MAX ? file : released(file))
      }
    }
    const stop = (error: unknown): void => {
      errors.push(error)
      queue.length = 0
    }
    const atOnce = Math.min(paced === null ? FILES_AT_ONCE : FILES_AT_ONCE_OF_MANY, groups.length)
    await Promise.all(Array.from({ length: atOnce }, () => work().catch(stop)))
    if (errors.length === 0) return files.sort((a, b) => inTableOrder(a.runs[0]!, b.runs[0]!))
    this.#failing.add(shard)
    await this.abandon(shard, files)
    throw errors[0]
  }

  /** Writes a file again under its name. Throws as `write`. */
  async writeAgain(shard: FlushedShard, file: WrittenFile): Promise<void> {
    await this.#deps.store.put(`${shard.table.location}/${file.path}`, file.encoded.parquet ?? (await this.#encodeAgain(shard, file)))
  }

  /** Deletes files that no commit refers to, now or later. Throws StoreError. */
  async discard(shard: FlushedShard, files: readonly WrittenFile[]): Promise<void> {
    await this.#deps.store.delete(files.map(({ path }) => `${shard.table.location}/${path}`))
  }

  /** Like `discard`, but never rejects: the search for orphaned files finds any that remain. */
  async abandon(shard: FlushedShard, files: readonly WrittenFile[]): Promise<void> {
    if (files.length > 0) await this.discard(shard, files).catch(() => undefined)
  }

  #batchesOf(runs: readonly PlannedRun[], withoutGone: boolean): RunBatches {
    const { env, store, readLane } = this.#deps
    return new RunBatches(
      runs.map(({ run }) => run),
      { clock: env.clock, store, readLane, withoutGone },
    )
  }

  async #writeFile(
    shard: FlushedShard,
    planned: PlannedFile,
    paced: PacedPuts | null,
    onEncoded: (rest: readonly PlannedRun[]) => void,
  ): Promise<WrittenFile | null> {
    const { encodes } = planned
    await encodes.enter()
    let isInSlot = true
    try {
      const fileLimits = this.#fileLimits
      const result = await this.#encode(shard, planned, { prompt: paced === null, fileLimits })
      // While too many bytes are on their way to the store, the file keeps its encoding slot until it is written.
      isInSlot = this.#unwrittenBytes > UNWRITTEN_BYTES_MAX
      if (!isInSlot) encodes.leave()
      onEncoded(result.rest)
      return await this.#put(shard, result, planned.layout, paced).catch((error: unknown) => {
        if (isTooLarge(error)) this.#halveFiles(Math.min(fileLimits.recordBytes, bodyBytes(result.encoded.parquet!)))
        throw error
      })
    } finally {
      if (isInSlot) encodes.leave()
    }
  }

  /** Lowers the limit on record bytes, not on file bytes, because the encoder knows the size of a file only after each row group. */
  #halveFiles(refusedBytes: number): void {
    const recordBytes = Math.min(this.#fileLimits.recordBytes, Math.max(RECORD_BYTES_MIN, refusedBytes / 2))
    this.#fileLimits = { ...this.#fileLimits, recordBytes }
  }

  async #put(
    shard: FlushedShard,
    { encoded, runs }: EncodedRuns,
    layout: TableLayout,
    paced: PacedPuts | null,
  ): Promise<WrittenFile | null> {
    const { parquet, rows } = encoded
    if (parquet === null || rows === 0) return null
    const { log, run } = runs[0]!
    const path = layout.dataFilePath(log.partition, run.fromOffset, this.#deps.env.uuid())
    const put = (): Promise<void> => this.#deps.store.put(`${shard.table.location}/${path}`, parquet)
    const bytes = bodyBytes(parquet)
    this.#unwrittenBytes += bytes
    try {
      await (paced === null ? put() : paced.run(put))
    } finally {
      this.#unwrittenBytes -= bytes
    }
    return { path, layout, runs, bytes, rows, encoded }
  }

  async #encode(
    shard: FlushedShard,
    { runs, batches, layout, names, encodes, aside, turn }: PlannedFile,
    request: Pick<EncodeRequest, 'prompt' | 'fileLimits'>,
    workers = shard.encoding.encoderWith(work => encodes.aside(aside?.(work) ?? work), turn),
  ): Promise<EncodedRuns> {
    const { options, env, observer } = this.#deps
    const held: BatchMemory[] = []
    try {
      const inputs: RunInput[] = []
      const timeSlice = new TimeSlice(env.clock)
      for (const { log, run } of runs) {
        const intact = batches.resident(run, held)
        const read = intact === null ? await batches.of(run) : { intact, damaged: NONE, held: NONE }
        held.push(...read.held)
        inputs.push({ partition: log.partition, run, batches: read.intact, damaged: read.damaged })
        if (timeSlice.isOver) await timeSlice.next()
      }
      const encoding = { ...request, names, compression: options.parquetCompression }
      const checked = await encodeChecked(workers, inputs, layout, encoding, env.clock, problem => observer.trouble(shard, problem))
      for (const [i, lost] of checked.left.entries()) for (const batch of lost) await this.#quarantine(shard, runs[i]!.log, batch)
      const restAt = runs.length - checked.rest.length
      return {
        encoded: checked.file,
        runs: checked.runs.map((run, i) => ({ log: runs[i]!.log, run })),
        rest: checked.rest.map((run, i) => ({ log: runs[restAt + i]!.log, run })),
      }
    } finally {
      releaseAll(held)
    }
  }

  async #encodeAgain(shard: FlushedShard, { runs, bytes, path, layout, encoded }: WrittenFile): Promise<readonly Uint8Array[]> {
    const planned = { runs, batches: this.#batchesOf(runs, true), layout, encodes: this.#encodes }
    const again = await this.#encodes.run(() => this.#encode(shard, planned, { prompt: true }, shard.encoding.encoderOf(encoded)))
    const { parquet } = again.encoded
    if (parquet === null || bodyBytes(parquet) !== bytes) throw new Error(`${path} cannot be made again as it was`)
    return parquet
  }

  async #quarantine(shard: FlushedShard, { partition }: StoredPartitionLog, { baseOffset, bytes, reason }: DamagedRunBatch): Promise<void> {
    const key = bytes === null ? null : `quarantine/${shard.id}/${partition}/${baseOffset}`
    if (key !== null) await this.#deps.store.put(key, [bytes!])
    this.#deps.observer.quarantined(shard.name, partition, baseOffset, reason, key)
  }
}

/** Groups sorted runs into files of at most about `bytesMax`. A file has at most one run of each partition. */
function sharedGroups(runs: readonly PlannedRun[], bytesMax: number): PlannedRun[][] {
  const groups: PlannedRun[][] = []
  let bytes = 0
  for (const planned of runs) {
    const group = groups.at(-1)
    bytes += planned.run.bytes
    if (group !== undefined && bytes <= bytesMax && group.at(-1)!.log !== planned.log) group.push(planned)
    else {
      groups.push([planned])
      bytes = planned.run.bytes
    }
  }
  return groups
}

/** Releases the memory of a file. The file can be encoded again as long as the lanes have its batches. */
function released(file: WrittenFile): WrittenFile {
  for (const piece of file.encoded.parquet ?? []) release(piece)
  return { ...file, encoded: { ...file.encoded, parquet: null } }
}
