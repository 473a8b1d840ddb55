/** Reads the records of a window of time, or those that meet a condition. It skips the offsets that are known to have none. */
import type { RecordCursor } from '../../../../protocol/records/record.ts'
import type { Run } from '../../../../storage/parquet/positions.ts'
import type { Context } from '../../../calls/context.ts'
import { Scan } from '../../../calls/scan.ts'
import type { Range, ScanOptions, Visitor } from '../../../calls/scan.ts'

/** Unix milliseconds. A record without a timestamp lies before all others. */
export interface Window {
  readonly sinceMs: number
  /** Exclusive. */
  readonly untilMs: number
}

export const ALL_TIME: Window = { sinceMs: -Infinity, untilMs: Infinity }

export interface Candidates {
  /** The offsets that may be wanted, in any order. Runs may overlap. */
  readonly runs: readonly Run[]
  /** The runs are complete below this offset, in all partitions. */
  readonly below: number
  readonly warnings?: readonly string[]
}

/** Finds the candidates in these ranges. Null stands for all offsets. Only a broker can, because it needs the topic's table. */
export type Finder = (ranges: readonly Range[]) => Promise<Candidates | null>

export class FilteredScan {
  readonly #context: Context
  readonly #options: ScanOptions & { readonly window: Window; readonly find?: Finder | undefined }
  /** The end of each range. Its `to` is lower while the candidates are known for only a part of it. */
  readonly #ends: Map<Range, number>
  /** For each range, the runs in reverse order: the next one is at the end. */
  #runs = new Map<Range, Run[]>()
  #scan: Scan | null = null

  constructor(
    context: Context,
    options: ScanOptions & { readonly window: Window; readonly find?: Finder | undefined },
    ranges: readonly Range[],
  ) {
    this.#context = context
    this.#options = options
    this.#ends = new Map(ranges.map(range => [range, range.to]))
  }

  get isDone(): boolean {
    return this.#ends.entries().every(([{ from }, end]) => from >= end)
  }

  /** Finds the next candidates, and returns the warnings of that search. `read` calls it when it needs to. */
  async find(): Promise<readonly string[]> {
    for (const [range, end] of this.#ends) range.to = end
    const ranges = [...this.#ends.keys()].filter(({ from, to }) => from < to)
    const found = (await this.#options.find?.(ranges)) ?? null
    const byPartition = Map.groupBy(found?.runs.toSorted((a, b) => b.first - a.first) ?? [], ({ partition }) => partition)
    this.#runs = new Map(found === null ? [] : ranges.map(range => [range, byPartition.get(range.partition) ?? []]))
    for (const range of this.#runs.keys()) {
      range.to = Math.max(range.from, Math.min(range.to, found!.below))
      this.#skip(range)
    }
    this.#scan = new Scan(this.#context, this.#options, ranges)
    return found?.warnings ?? []
  }

  /** Adds a partition to a scan that has begun. All of its offsets are read. */
  add(range: Range): void {
    this.#ends.set(range, range.to)
    this.#scan!.add(range)
  }

  /** Like `Scan.read`. */
  async read(visit: Visitor): Promise<void> {
    if (this.#scan?.isDone !== false) await this.find()
    await this.#scan!.read((record, range) => {
      const run = this.#runs.has(range) ? this.#runAt(range, record.offset) : null
      const isWanted = run !== undefined && record.offset >= (run?.first ?? 0) && isIn(this.#options.window, record)
      return !isWanted || visit(record, range)
    })
    for (const range of this.#runs.keys()) this.#skip(range)
  }

  #skip(range: Range): void {
    range.from = Math.max(range.from, Math.min(range.to, this.#runAt(range, range.from)?.first ?? Infinity))
  }

  /** The first run that ends at this offset or later. */
  #runAt(range: Range, offset: number): Run | undefined {
    const runs = this.#runs.get(range)!
    while ((runs.at(-1)?.last ?? Infinity) < offset) runs.pop()
    return runs.at(-1)
  }
}

function isIn({ sinceMs, untilMs }: Window, { timestamp }: RecordCursor): boolean {
  return timestamp >= sinceMs && timestamp < untilMs
}
