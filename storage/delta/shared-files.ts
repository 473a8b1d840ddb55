/**
 * The data files of a snapshot that several partitions share. A *slice* is the rows of one partition in such a file. Most of these files
 * are merged within seconds and never read, so the slice of a recent file enters the index of its partition only when that partition is
 * looked up.
 */
import type { FileSlice } from '../parquet/file-slices.ts'
import { indexOfSlice, packSlices, unpackSlices } from '../parquet/packed-slices.ts'
import { SliceView, sliceWeight } from './slice-view.ts'
import type { SlicedFile } from './slice-view.ts'
import type { TableFile } from './table-file.ts'

/**
 * Limits on deferred indexing, because one turn of the event loop may look up all partitions. Beyond them, the oldest files are indexed at
 * once.
 */
const DEFERRED_FILES_MAX = 128
const DEFERRED_SLICES_MAX = 80_000

/** The indexes of the partitions. */
export interface SliceIndex {
  add(slice: TableFile): void
  remove(slice: TableFile): void
}

export interface PartitionSpan {
  readonly first: number
  readonly last: number
}

interface SharedFile extends SlicedFile {
  /** Sequence number in the order of addition, from 1. */
  readonly serial: number
  readonly count: number
  readonly span: PartitionSpan
  /** The view of each slice; null while it is not in the index. */
  readonly indexed: (TableFile | null)[]
}

export class SharedFiles {
  readonly #index: SliceIndex
  /** By key. */
  readonly #files = new Map<string, SharedFile>()
  /** Files with slices that may not be indexed yet, the oldest first. */
  readonly #deferred = new Set<SharedFile>()
  #deferredSlices = 0
  #serial = 0
  /** By partition: the serial up to which its slices are indexed. */
  readonly #indexedUpTo = new Map<number, number>()

  constructor(index: SliceIndex) {
    this.#index = index
  }

  /** `slices`: at least one, and at most one of each partition, in the order of the partitions. */
  add(file: TableFile, slices: readonly FileSlice[]): void {
    const shared: SharedFile = {
      file,
      serial: ++this.#serial,
      slices: packSlices(slices),
      count: slices.length,
      span: { first: slices[0]!.partition, last: slices.at(-1)!.partition },
      weight: slices.reduce((sum, slice) => sum + sliceWeight(slice.payloadBytes, slice.rows), 0),
      indexed: slices.map(() => null),
    }
    this.#files.set(file.key, shared)
    this.#deferred.add(shared)
    this.#deferredSlices += shared.count
    for (const oldest of this.#deferred) {
      if (this.#deferred.size <= DEFERRED_FILES_MAX && this.#deferredSlices <= DEFERRED_SLICES_MAX) break
      this.#indexFile(oldest)
    }
  }

  remove(key: string): void {
    const shared = this.#files.get(key)
    if (shared === undefined) return
    this.#files.delete(key)
    if (this.#deferred.delete(shared)) this.#deferredSlices -= shared.count
    for (const slice of shared.indexed) if (slice !== null) this.#index.remove(slice)
  }

  /** Must be called before the index of a partition is read. */
  indexPartition(partition: number): void {
    const upTo = this.#indexedUpTo.get(partition) ?? 0
    if (upTo === this.#serial || this.#deferred.size === 0) return
    this.#indexedUpTo.set(partition, this.#serial)
    for (const shared of this.#deferred) {
      const index = shared.serial > upTo ? indexOfSlice(shared.slices, partition) : -1
      if (index >= 0) this.#indexSlice(shared, index)
    }
  }

  indexAll(): void {
    for (const shared of this.#deferred) this.#indexFile(shared)
  }

  /** Returns one view of the file for each of its partitions; empty if the file is gone. */
  views(key: string): TableFile[] {
    const shared = this.#files.get(key)
    return shared === undefined ? [] : this.#indexFile(shared)
  }

  /** Empty if the file is gone. */
  slices(key: string): FileSlice[] {
    const shared = this.#files.get(key)
    return shared === undefined ? [] : unpackSlices(shared.slices)
  }

  span(key: string): PartitionSpan | undefined {
    return this.#files.get(key)?.span
  }

  #indexFile(shared: SharedFile): TableFile[] {
    if (this.#deferred.delete(shared)) this.#deferredSlices -= shared.count
    return shared.indexed.map((_, index) => this.#indexSlice(shared, index))
  }

  #indexSlice(shared: SharedFile, index: number): TableFile {
    if (shared.indexed[index] === null) this.#index.add((shared.indexed[index] = new SliceView(shared, index)))
    return shared.indexed[index]!
  }
}
