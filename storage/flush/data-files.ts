/**
 * Data files of a flush: batches are encoded to Parquet in worker threads and written to the store. Usually there is one file, or one for
 * each partition if the table is partitioned by it. Damaged batches are left out, kept under `quarantine/` for the operator, and reported, so
 * that they do not stop the flushes of their topic.
 */
import type { Env } from '../env.ts'
import { sharesFiles } from '../delta/schema.ts'
import type { LaneRef } from '../lane/types.ts'
import { bodyBytes } from '../objects/keys.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { EncodedFile } from '../parquet/encode.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { release } from '../parquet/release.ts'
import { releaseAll } from '../partition/batch-memory.ts'
import type { BatchMemory } from '../partition/batch-memory.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import { dataFilePath, sharedFilePath } from '../paths.ts'
import { Turns } from '../turns.ts'
import { encodeChecked } from './checked-encode.ts'
import type { RunInput } from './checked-encode.ts'
import type { FlushObserver } from './flush-observer.ts'
import type { PlannedRun } from './flush-plan.ts'
import { PacedPuts } from './paced-puts.ts'
import { RunBatches } from './run-batches.ts'
import type { DamagedRunBatch } from './run-batches.ts'
import { Slots } from './slots.ts'
import { commitBytesMax } from './table-position.ts'
import type { FlushableTopic } from './table-position.ts'
import { TypedEncoding } from './typed-encoding.ts'

export interface DataFilesDependencies {
  readonly env: Env
  readonly store: ObjectStore
  readonly workers: Pick<ParquetCodec, 'encode'>
  readonly readLane: (refs: readonly LaneRef[]) => Promise<readonly Uint8Array[]>
  readonly options: { readonly parquetCompression: 'zstd' | 'snappy' | 'none' }
  readonly observer: FlushObserver
}

/** A file in the store that no commit refers to yet. */
export interface WrittenFile {
  /** Relative to the table, as in the store. */
  readonly path: string
  /** One, or those of several partitions, in their order. */
  readonly runs: readonly PlannedRun[]
  readonly bytes: number
  readonly rows: number
  /** `parquet` is null if its memory was released. */
  readonly encoded: EncodedFile
}

interface PlannedFile {
  readonly runs: readonly PlannedRun[]
  /** Whether the partitions of the table share files. */
  readonly isShared: boolean
}

export interface WriteOptions {
  /** Leaves batches out whose lane object is gone, instead of throwing LaneObjectMissingError. */
  readonly withoutGone: boolean
  /** Whether partitions share files. Default: as the table says. */
  readonly isShared?: boolean
  /** Called when all files are encoded, while the last of them are still being written. */
  readonly encoded?: () => void
}

/** Commits of more files than this are written at the pace of the store; smaller ones as fast as possible. */
const PROMPT_FILES_MAX = 16
/** Files of one commit that are encoded or written at once. */
const FILES_AT_ONCE = 8
const FILES_AT_ONCE_OF_MANY = 16
/** Files encoded at once, over all topics: each takes working memory, and the few threads would not be faster with more. */
const ENCODES_AT_ONCE = 2
/** Files of a commit that is this many times larger than usual, for one large transaction, are not held in memory. */
const HELD_COMMITS_MAX = 2
const NONE: readonly never[] = []

export class DataFiles {
  readonly #deps: DataFilesDependencies
  readonly #encodes = new Slots(ENCODES_AT_ONCE)
  readonly #typed: TypedEncoding

  constructor(deps: DataFilesDependencies) {
    this.#deps = deps
    this.#typed = new TypedEncoding(deps.workers)
  }

  /** The topic was deleted. */
  forget(topicId: string): void {
    this.#typed.forget(topicId)
  }

  /**
   * Throws StoreErrors, LaneObjectMissingError, and an Error if the encoder keeps making wrong files. Then none of the files is on its way
   * any more, and those that were written are abandoned.
   */
  async write(topic: FlushableTopic, runs: readonly PlannedRun[], options: WriteOptions): Promise<readonly WrittenFile[]> {
    const { withoutGone, encoded, isShared = sharesFiles(topic.table.snapshot.metadata) } = options
    const files: WrittenFile[] = []
    const groups = isShared ? sharedGroups(runs, commitBytesMax(topic)) : runs.map(run => [run])
    const queue = [...groups]
    const batches = this.#batchesOf(groups.flat(), withoutGone)
    const paced = groups.length > PROMPT_FILES_MAX ? new PacedPuts(this.#deps.env.clock, FILES_AT_ONCE_OF_MANY) : null
    const isHeld = runs.reduce((sum, { run }) => sum + run.bytes, 0) <= HELD_COMMITS_MAX * commitBytesMax(topic)
    let unencoded = groups.length
    const onEncoded = (): void => {
      if (--unencoded === 0) encoded?.()
    }
    const work = async (): Promise<void> => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
        const file = await this.#writeFile(topic, { runs: next, isShared }, batches, paced, onEncoded)
        if (file !== null) files.push(isHeld ? file : released(file))
      }
    }
    const errors: unknown[] = []
    const stop = (error: unknown): void => {
      errors.push(error)
      queue.length = 0
    }
    const atOnce = Math.min(paced === null ? FILES_AT_ONCE : FILES_AT_ONCE_OF_MANY, groups.length)
    await Promise.all(Array.from({ length: atOnce }, () => work().catch(stop)))
    if (errors.length === 0) return files
    await this.abandon(topic, files)
    throw errors[0]
  }

  /** Writes a file again under its name. Throws as `write`. */
  async writeAgain(topic: FlushableTopic, file: WrittenFile): Promise<void> {
    await this.#deps.store.put(`${topic.table.location}/${file.path}`, file.encoded.parquet ?? (await this.#encodeAgain(topic, file)))
  }

  /** Deletes files that no commit refers to, now or later. Throws StoreError. */
  async discard(topic: FlushableTopic, files: readonly WrittenFile[]): Promise<void> {
    await this.#deps.store.delete(files.map(({ path }) => `${topic.table.location}/${path}`))
  }

  /** As `discard`, but never rejects: the search for orphaned files finds what is left. */
  async abandon(topic: FlushableTopic, files: readonly WrittenFile[]): Promise<void> {
    if (files.length > 0) await this.discard(topic, files).catch(() => undefined)
  }

  #batchesOf(runs: readonly PlannedRun[], withoutGone: boolean): RunBatches {
    const { env, store, readLane } = this.#deps
    return new RunBatches(
      runs.map(({ run }) => run),
      { clock: env.clock, store, readLane, withoutGone },
    )
  }

  async #writeFile(
    topic: FlushableTopic,
    planned: PlannedFile,
    batches: RunBatches,
    paced: PacedPuts | null,
    onEncoded: () => void,
  ): Promise<WrittenFile | null> {
    const encoded = await this.#encode(topic, planned, batches, paced === null)
    onEncoded()
    const { parquet, rows } = encoded
    if (parquet === null || rows === 0) return null
    const { runs, isShared } = planned
    const { log, run } = runs[0]!
    const uuid = this.#deps.env.uuid()
    const path = isShared ? sharedFilePath(uuid) : dataFilePath(log.partition, run.fromOffset, uuid)
    const put = (): Promise<void> => this.#deps.store.put(`${topic.table.location}/${path}`, parquet)
    await (paced === null ? put() : paced.run(put))
    return { path, runs, bytes: bodyBytes(parquet), rows, encoded }
  }

  async #encode(
    topic: FlushableTopic,
    { runs, isShared }: PlannedFile,
    batches: RunBatches,
    prompt: boolean,
    workers = this.#typed.encoderFor(topic),
  ): Promise<EncodedFile> {
    const { options, env, observer } = this.#deps
    await this.#encodes.enter()
    const held: BatchMemory[] = []
    try {
      const inputs: RunInput[] = []
      const turns = new Turns(env.clock)
      for (const { log, run } of runs) {
        const intact = batches.resident(run, held)
        const read = intact === null ? await batches.of(run) : { intact, damaged: NONE, held: NONE }
        held.push(...read.held)
        inputs.push({ partition: log.partition, run, batches: read.intact, damaged: read.damaged })
        if (turns.isOver) await turns.next()
      }
      const layout = { prompt, compression: options.parquetCompression }
      const { file, left } = await encodeChecked(workers, inputs, isShared, layout, env.clock, problem => observer.trouble(topic, problem))
      for (const [i, lost] of left.entries()) for (const batch of lost) await this.#quarantine(topic, runs[i]!.log, batch)
      return file
    } finally {
      releaseAll(held)
      this.#encodes.leave()
    }
  }

  async #encodeAgain(topic: FlushableTopic, { runs, bytes, path, encoded }: WrittenFile): Promise<readonly Uint8Array[]> {
    const isShared = encoded.slices.length > 0
    const { parquet } = await this.#encode(topic, { runs, isShared }, this.#batchesOf(runs, true), true, this.#typed.encoderOf(encoded))
    if (parquet === null || bodyBytes(parquet) !== bytes) throw new Error(`${path} cannot be made again as it was`)
    return parquet
  }

  async #quarantine(
    topic: FlushableTopic,
    { partition }: StoredPartitionLog,
    { baseOffset, bytes, reason }: DamagedRunBatch,
  ): Promise<void> {
    const key = bytes === null ? null : `quarantine/${topic.id}/${partition}/${baseOffset}`
    if (key !== null) await this.#deps.store.put(key, [bytes!])
    this.#deps.observer.quarantined(topic.name, partition, baseOffset, reason, key)
  }
}

/** Runs by partition, put together to files of at most about `bytesMax`. A file has one run of a partition. */
function sharedGroups(runs: readonly PlannedRun[], bytesMax: number): PlannedRun[][] {
  const groups: PlannedRun[][] = []
  let bytes = 0
  for (const planned of runs.toSorted((a, b) => a.log.partition - b.log.partition || a.run.fromOffset - b.run.fromOffset)) {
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
