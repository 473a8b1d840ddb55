/**
 * Merges files that several partitions share, and arranges their rows by partition: into one file, or into one for each block of
 * partitions. Each row group is decoded once, and kept until the last of its partitions is written, as far as memory allows.
 */
import type { ColumnPath } from '../values/schema-growth.ts'
import type { RangeReader } from './byte-source.ts'
import { findSlices } from './find-slices.ts'
import { partitionRange } from './format/footer.ts'
import { ColumnLevels } from './format/page-level.ts'
import { KeptGroups } from './kept-groups.ts'
import { RowGroupCache } from './row-group-cache.ts'
import type { MapLeavesOptions } from './map-leaves.ts'
import { finishMerged, layoutFor, mergedLayout, openMergeable, typedColumnsOf, wholeFile, writeRow } from './merge.ts'
import type { Pauses } from './merge.ts'
import type { FileWithCachedGroups } from './row-group-cache.ts'
import { forEachOrdered, groupsInOrder } from './ordered-rows.ts'
import type { OpenFile } from './ordered-rows.ts'
import { hasPosition } from './positions.ts'
import type { Positions } from './positions.ts'
import { ReadAhead } from './read-ahead.ts'
import type { RowColumns } from './row-columns.ts'
import { offsetAt } from './row-view.ts'
import { ShortSlices } from './short-slices.ts'
import { TopicFileWriter } from './topic-file-writer.ts'
import type { FileLayout, WrittenFile } from './topic-file-writer.ts'

/** The offsets with from ≤ offset < end, by partition. */
export type OffsetRanges = ReadonlyMap<number, readonly [from: number, end: number]>

export interface SharedMergeOptions extends MapLeavesOptions {
  /** Partitions per output file: those with the same `floor(partition / blockPartitions)` share one. Infinity for a single file. */
  readonly blockPartitions: number
  /** The lowest offset to keep, by partition. The default is 0. */
  readonly fromOffsets?: ReadonlyMap<number, number>
  /** Writes the rows below `fromOffsets` instead of the others. */
  readonly droppedOnly?: boolean
  /** Rows outside these ranges are left out, even with `droppedOnly`. */
  readonly only?: OffsetRanges
  /** Rows at these positions are left out. */
  readonly without?: Positions
  /** BIGINT columns that are DOUBLE in the result. */
  readonly doubles?: readonly ColumnPath[]
}

const ROWS_PER_PAUSE = 8192

/** Throws NotMergeableError, ParquetFormatError, UnsupportedColumnError, and whatever a reader rejects with. */
export async function mergeShared(
  readers: readonly RangeReader[],
  wanted: FileLayout & SharedMergeOptions & Pauses,
  columns: RowColumns,
): Promise<WrittenFile[]> {
  const sources = await SharedSources.open(readers, wanted, new RowGroupCache())
  const ranges = sources.partitions.flatMap((partition): PartitionRows[] => {
    if (wanted.only?.has(partition) === false) return []
    const limit = wanted.fromOffsets?.get(partition) ?? 0
    const [from, end] = wanted.only?.get(partition) ?? [0, Number.MAX_SAFE_INTEGER]
    const [fromOffset, endOffset] = wanted.droppedOnly === true ? [from, Math.min(end, limit)] : [Math.max(from, limit), end]
    return [{ partition, fromOffset, endOffset }]
  })
  await sources.expect(ranges)
  const written: WrittenFile[] = []
  for (const block of Map.groupBy(ranges, ({ partition }) => Math.floor(partition / wanted.blockPartitions)).values()) {
    const writer = sources.writer(columns)
    for (const rows of block) await sources.copy(rows, writer, wanted.pause)
    written.push(await finishMerged(writer, sources.files, sources.layout))
  }
  sources.drop()
  return written.filter(({ rows }) => rows > 0)
}

/** The rows of a partition with fromOffset ≤ offset < endOffset. */
export interface PartitionRows {
  readonly partition: number
  readonly fromOffset: number
  readonly endOffset: number
}

type SourcesLayout = FileLayout & Pauses & Pick<SharedMergeOptions, 'without' | 'doubles' | 'mapLeaves'>

/** The files of a merge, which are read partition by partition. Methods throw like `mergeShared`. */
export class SharedSources {
  readonly files: readonly FileWithCachedGroups[]
  readonly layout: SourcesLayout
  readonly #byPartition = new Map<number, FileWithCachedGroups[]>()
  /** Files of one partition, whose row groups no other partition needs. */
  readonly #unshared = new Set<FileWithCachedGroups>()
  readonly #ahead: ReadAhead
  readonly #cache: RowGroupCache
  readonly #levels: ColumnLevels
  #short = new ShortSlices()
  /** For the last result of `writer`. */
  #kept: KeptGroups | undefined
  #partition = -1
  #rowsSincePause = 0

  private constructor(files: readonly OpenFile[], wanted: SourcesLayout, ahead: ReadAhead, cache: RowGroupCache) {
    this.files = files.map(file => ({ ...file, cachedGroups: new Map() }))
    this.layout = layoutFor(files, wanted)
    this.#ahead = ahead
    this.#cache = cache
    this.#levels = new ColumnLevels(wanted.compressionLevel ?? mergedLayout.compressionLevel)
  }

  static async open(readers: readonly RangeReader[], wanted: SourcesLayout, cache: RowGroupCache): Promise<SharedSources> {
    const ahead = new ReadAhead()
    const sources = new SharedSources(await openMergeable(readers.map(reader => ahead.reader(reader))), wanted, ahead, cache)
    for (const file of sources.files) {
      const only = file.slices === null ? onlyPartitionOf(file) : null
      if (only !== null) sources.#unshared.add(file)
      for (const { partition } of only === null ? (await findSlices(file, false)).slices : [{ partition: only }]) {
        const sharing = sources.#byPartition.get(partition)
        if (sharing === undefined) sources.#byPartition.set(partition, [file])
        else sharing.push(file)
      }
    }
    return sources
  }

  /** Ascending. */
  get partitions(): number[] {
    return [...this.#byPartition.keys()].sort((a, b) => a - b)
  }

  /** To be called once, with what `copy` will be called for. */
  async expect(ranges: readonly PartitionRows[]): Promise<void> {
    this.#ahead.expect(
      ranges.values().flatMap(rows => groupsInOrder(this.#filesOf(rows.partition), { ...rows, partitionColumn: rows.partition })),
    )
    this.#short = await ShortSlices.decode(this.files, this.#cache)
  }

  /** Begins the next file. Its rows have the column `partition`, whose value `copy` sets. */
  writer(columns: RowColumns): TopicFileWriter {
    const { files, layout } = this
    const typed = typedColumnsOf(files, layout.doubles, layout.mapLeaves)
    const merged = { ...mergedLayout, ...layout, levels: this.#levels, partitionColumn: 0 }
    const writer = new TopicFileWriter(columns, merged, typed)
    this.#kept = layout.without === undefined ? new KeptGroups(files, writer, merged) : undefined
    for (const { footer } of files) writer.addSource(footer)
    return writer
  }

  /** Partitions must not descend from call to call. */
  async copy({ partition, fromOffset, endOffset }: PartitionRows, writer: TopicFileWriter, pause: Pauses['pause']): Promise<void> {
    const { layout } = this
    const sharing = this.#filesOf(partition)
    if (partition !== this.#partition) for (const file of this.#filesOf(this.#partition)) this.#cache.end(file, this.#partition)
    this.#partition = partition
    writer.startPartition(partition)
    const without = (layout.without?.get(partition)?.length ?? 0) > 0 ? layout.without : undefined
    const rows = without !== undefined ? null : this.#short.copy(sharing, partition, fromOffset, endOffset, writer)
    if (rows === null) {
      for (const file of sharing) if (!this.#unshared.has(file)) this.#cache.begin(file, partition)
      const options = { ...wholeFile({ ...layout, pause, partitionColumn: partition }, writer, this.#kept), fromOffset, endOffset }
      await forEachOrdered(sharing, options, (view, order) => {
        for (const row of order)
          if (without === undefined || !hasPosition(without, partition, offsetAt(view, row)!)) writeRow(view, row, writer)
        return true
      })
    } else if ((this.#rowsSincePause += rows) >= ROWS_PER_PAUSE) {
      this.#rowsSincePause = 0
      await pause?.()
    }
  }

  drop(): void {
    for (const file of this.files) for (const reader of file.cachedGroups.values()) reader.drop()
  }

  #filesOf(partition: number): readonly FileWithCachedGroups[] {
    return this.#byPartition.get(partition) ?? []
  }
}

/** The partition of all rows, if the statistics show that there is only one. */
function onlyPartitionOf({ footer }: OpenFile): number | null {
  const ranges = footer.rowGroups.map(group => partitionRange(footer, group))
  const partition = ranges[0]?.min ?? -1
  return partition >= 0 && ranges.every(range => range?.min === partition && range.max === partition && range.nulls === 0)
    ? partition
    : null
}
