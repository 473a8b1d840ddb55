/**
 * Searches the tables of topics by time (ADR 5). Clients ask for all partitions at once, so the partitions that wait for the same file
 * share one job.
 */
import { isLasting } from '../delta/locate-files.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { isBetter } from '../parquet/time-query.ts'
import type { SoughtTime, TimedOffset, TimeQuery } from '../parquet/time-query.ts'
import { PacedTasks } from '../tasks/paced-tasks.ts'
import { Slots } from '../tasks/slots.ts'
import type { SliceClock } from '../tasks/time-slices.ts'
import type { TableFiles } from './table-files.ts'
import type { OffsetAndTimestamp, PartitionLog } from './types.ts'

const FILES_AT_ONCE = 16

interface Waiting extends PromiseWithResolvers<TimedOffset | null> {
  readonly query: TimeQuery
}

export class TimeSearches {
  readonly #files: TableFiles
  readonly #parquet: Pick<ParquetCodec, 'findTimes'>
  /** A partition can have thousands of files. */
  readonly #listings: PacedTasks | undefined
  readonly #slots = new Slots(FILES_AT_ONCE)
  /** The queries for the next job of each file that is being searched, by its path and deletion vector. */
  readonly #waiting = new Map<string, Waiting[]>()

  constructor(files: TableFiles, parquet: Pick<ParquetCodec, 'findTimes'>, clock?: SliceClock) {
    this.#listings = clock && new PacedTasks(clock, 1)
    this.#files = files
    this.#parquet = parquet
  }

  /** Rejects with an error of the Parquet workers, FileGoneError or StoreError. */
  async find(log: PartitionLog, time: SoughtTime, fromOffset = 0): Promise<OffsetAndTimestamp | null> {
    for (;;) {
      const found = await this.#files.searching(log, table => this.#inTable(log, table, time, fromOffset))
      // Retention may have deleted the record during the search.
      if (found === null || found.offset >= log.logStartOffset) return found && { ...found, leaderEpoch: log.leaderEpoch }
    }
  }

  async #inTable(log: PartitionLog, table: DeltaTable, time: SoughtTime, fromOffset: number): Promise<TimedOffset | null> {
    const list = async (): Promise<TableFile[]> => {
      const files = await this.#files.filesInOrder(log, table, fromOffset)
      return time === 'newest' ? files.sort((a, b) => ceilingOf(b) - ceilingOf(a)) : files.filter(file => ceilingOf(file) >= time)
    }
    // This may wait for the store, which must not hold up the listings of other tables.
    const { layout } = await this.#files.snapshot(log, table)
    const query = { time, fromOffset: Math.max(fromOffset, log.logStartOffset), partitionColumn: layout.partitionColumn(log.partition) }
    let best: TimedOffset | null = null
    // The likeliest file is first. Files that other writers rewrote may overlap, so its match need not be the best.
    for (const file of await (this.#listings?.run(list) ?? list())) {
      if (!isBetter(time, { offset: file.first, timestampMs: ceilingOf(file) }, best)) break
      const found = await this.#inFile(table, file, query)
      if (found !== null && isBetter(time, found, best)) best = found
    }
    return best
  }

  #inFile(table: DeltaTable, file: TableFile, query: TimeQuery): Promise<TimedOffset | null> {
    const name = `${table.location}/${file.path}/${JSON.stringify(file.deletionVector)}`
    const one = { query, ...Promise.withResolvers<TimedOffset | null>() }
    const others = this.#waiting.get(name)
    if (others === undefined) void this.#serve(name, table, file, [one])
    else others.push(one)
    return one.promise
  }

  /** Runs one job after the other for a file, until no query waits for it. Never rejects. */
  async #serve(name: string, table: DeltaTable, file: TableFile, waiting: Waiting[]): Promise<void> {
    this.#waiting.set(name, waiting)
    while (waiting.length > 0) await this.#slots.run(() => this.#answer(table, file, waiting.splice(0)))
    this.#waiting.delete(name)
  }

  async #answer(table: DeltaTable, file: TableFile, asked: readonly Waiting[]): Promise<void> {
    try {
      const input = await this.#files.openForRanges(table, file)
      const found = await this.#parquet.findTimes({ file: input, queries: asked.map(({ query }) => query), ownsBytes: true })
      for (const [i, { resolve }] of asked.entries()) resolve(found[i] ?? null)
    } catch (error) {
      // Damage may be in the rows of only some partitions.
      if (isLasting(error) && asked.length > 1) for (const one of asked) await this.#answer(table, file, [one])
      else for (const { reject } of asked) reject(error)
    }
  }
}

function ceilingOf({ maxTimestampMs }: TableFile): number {
  return maxTimestampMs ?? Number.MAX_VALUE
}
