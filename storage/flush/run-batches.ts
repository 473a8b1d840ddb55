/**
 * Provides the bytes of the batches that a commit flushes. A *run* is the batches to flush from one offset range of a partition. Batches
 * that left memory are read back for many partitions together: a lane segment holds batches of all partitions, and reading it for each of
 * them would cost one request per partition.
 */
import { baseOffset, crc, lastOffset } from '../../protocol/records/batch.ts'
import type { Clock } from '../env.ts'
import { LaneObjectMissingError, readDamagedBatches } from '../lane/read-batches.ts'
import type { DamagedBatch } from '../lane/read-batches.ts'
import { SegmentCorruptError } from '../lane/segment.ts'
import type { LaneRef } from '../lane/types.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { releaseAll } from '../partition/batch-memory.ts'
import type { BatchMemory } from '../partition/batch-memory.ts'
import type { BatchRun, FlushRun } from '../partition/batch-list.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { Offset } from '../types.ts'

export interface RunBatchesOptions {
  readonly clock: Clock
  readonly store: ObjectStore
  readonly readLane: (refs: readonly LaneRef[]) => Promise<readonly Uint8Array[]>
  /**
   * If true, batches whose lane object is gone are reported as damaged. Otherwise LaneObjectMissingError is thrown, because another broker
   * may have flushed them.
   */
  readonly withoutGone: boolean
}

export interface DamagedRunBatch extends DamagedBatch {
  readonly baseOffset: Offset
}

/** Batches of a run, in order. The caller releases what is `held`. */
export interface RunBytes {
  readonly intact: readonly Uint8Array[]
  readonly damaged: readonly DamagedRunBatch[]
  readonly held: readonly BatchMemory[]
}

type ReadBatch = Uint8Array | DamagedBatch

interface Group {
  readonly runs: FlushRun[]
  bytes: number
  read: Promise<Map<FlushRun, ReadBatch[]>> | null
}

/** Size of the batches that are read together, for one group of runs. */
const GROUP_BYTES = 16 * 1024 * 1024
/** Memory that a batch takes besides its bytes, roughly. */
const BATCH_OVERHEAD_BYTES = 128

export class RunBatches {
  readonly #options: RunBatchesOptions
  readonly #groups = new Map<FlushRun, Group>()

  /** `runs`: roughly in the order in which `of` will be called. */
  constructor(runs: readonly FlushRun[], options: RunBatchesOptions) {
    this.#options = options
    let group: Group | null = null
    for (const run of runs) {
      const bytes = run.bytes + run.batches.length * BATCH_OVERHEAD_BYTES
      if (group === null || group.bytes + bytes > GROUP_BYTES) group = { runs: [], bytes: 0, read: null }
      group.runs.push(run)
      group.bytes += bytes
      this.#groups.set(run, group)
    }
  }

  /** Returns the batches of a run and adds their memory to `held`, if all are in memory. Otherwise returns null, and `of` must be called. */
  resident(run: FlushRun, held: BatchMemory[]): Uint8Array[] | null {
    const { batches } = run
    for (let i = 0; i < batches.length; i++) if (!batches.isResident(i)) return null
    this.#groups.delete(run)
    const intact: Uint8Array[] = []
    for (let i = 0; i < batches.length; i++) {
      batches.hold(i, held)
      intact.push(batches.bytes(i)!)
    }
    return intact
  }

  /** Reads the batches of all runs that have left memory, and keeps them for `of`. Throws as `of`. */
  async readAhead(): Promise<void> {
    for (const group of new Set(this.#groups.values())) await (group.read ??= this.#read(group.runs))
  }

  /** To be called once per run. Throws StoreErrors and LaneObjectMissingError. */
  async of(run: FlushRun): Promise<RunBytes> {
    const group = this.#groups.get(run)
    if (group === undefined) throw new Error('a run is asked for twice, or is none of these')
    group.read ??= this.#read(group.runs.filter(other => this.#groups.has(other)))
    this.#groups.delete(run)
    const read = await group.read
    const batches = read.get(run)!
    // The caller owns the batches of this run from here on. Those of the other runs may stay in memory for seconds.
    read.delete(run)
    const held: BatchMemory[] = []
    const missing: number[] = []
    for (let i = 0; i < run.batches.length; i++) {
      if (batches[i] !== undefined) continue
      const bytes = run.batches.bytes(i)
      if (bytes === null) {
        missing.push(i)
        continue
      }
      run.batches.hold(i, held)
      batches[i] = bytes
    }
    try {
      // These left memory since the group was read.
      if (missing.length > 0) await this.#readInto(missing.map(i => ({ run, i, batches })))
    } catch (error) {
      releaseAll(held)
      throw error
    }
    const damaged: DamagedRunBatch[] = []
    const intact = batches.filter((batch, i): batch is Uint8Array => {
      if (batch instanceof Uint8Array) return true
      damaged.push({ ...batch, baseOffset: run.batches.baseOffset(i) })
      return false
    })
    return { intact, damaged, held }
  }

  /** Reads the batches of all runs that are not in memory. */
  async #read(runs: readonly FlushRun[]): Promise<Map<FlushRun, ReadBatch[]>> {
    const timeSlice = new TimeSlice(this.#options.clock)
    const read = new Map<FlushRun, ReadBatch[]>()
    const missing: Place[] = []
    for (const run of runs) {
      const batches: ReadBatch[] = []
      read.set(run, batches)
      for (let i = 0; i < run.batches.length; i++) if (!run.batches.isResident(i)) missing.push({ run, i, batches })
      if (timeSlice.isOver) await timeSlice.next()
    }
    if (missing.length > 0) await this.#readInto(missing)
    return read
  }

  async #readInto(places: readonly Place[]): Promise<void> {
    const read = await this.#readRefs(places.map(({ run, i }) => run.batches.ref(i)))
    for (const [n, { run, i, batches }] of places.entries()) batches[i] = compared(read[n]!, run.batches, i)
  }

  async #readRefs(refs: readonly LaneRef[]): Promise<readonly ReadBatch[]> {
    const { readLane, store, withoutGone } = this.#options
    try {
      return await readLane(refs)
    } catch (error) {
      const isDamage = error instanceof SegmentCorruptError || (withoutGone && error instanceof LaneObjectMissingError)
      if (!isDamage) throw error
      const read = await readDamagedBatches(store, refs)
      const gone = read.find(batch => !(batch instanceof Uint8Array) && batch.bytes === null)
      if (gone !== undefined && !withoutGone) throw new LaneObjectMissingError('an object of the lane')
      return read
    }
  }
}

/** Place of a batch in its run. */
interface Place {
  readonly run: FlushRun
  readonly i: number
  readonly batches: ReadBatch[]
}

/**
 * Compares a batch with what the log knows of it. A right checksum only proves that the batch is undamaged, not that it is the expected
 * one.
 */
function compared(batch: ReadBatch, run: BatchRun, i: number): ReadBatch {
  if (!(batch instanceof Uint8Array)) return batch
  const isRight = baseOffset(batch, 0) === run.baseOffset(i) && lastOffset(batch, 0) === run.lastOffset(i) && crc(batch, 0) === run.crc(i)
  return isRight ? batch : { reason: 'the lane has another batch in its place', bytes: batch }
}
