/** The ranges of offsets that data files have, by their add actions. */
import { decodeSlices, slicesKey } from '../parquet/file-slices.ts'
import { namesOfAdd } from '../record-names.ts'
import type { AddFile } from './actions.ts'
import { parseStats } from './stats.ts'

/** Tag of an add action: the decoded path of the appended file whose rows it has, now with offsets. */
export const sourceTag = 'bayou.source'

/** Offsets of one partition in a file. */
export interface Span {
  readonly partition: number
  readonly first: number
  readonly last: number
}

/** Returns a file's offset range in each partition; empty if its add action does not state them. */
export function spansOf({ partitionValues, stats, tags }: AddFile): readonly Span[] {
  const { range, partitions } = parseStats(stats, namesOfAdd({ tags }))
  if (range.kind !== 'known') return []
  const slices = decodeSlices(tags?.[slicesKey] ?? '')
  if (slices !== null) return slices.map(({ partition, firstOffset, lastOffset }) => ({ partition, first: firstOffset, last: lastOffset }))
  const partition = Number(partitionValues['partition'] ?? partitions?.min ?? NaN)
  return Number.isNaN(partition) ? [] : [{ partition, ...range }]
}

/** Ranges of offsets that do not overlap, in order. */
export class Spans {
  readonly #byPartition = new Map<number, Span[]>()

  /** Adds a span, and joins it with the spans that it overlaps. */
  add(span: Span): void {
    const spans = this.#byPartition.getOrInsert(span.partition, [])
    const at = placeOf(spans, span)
    let { first, last } = span
    let end = at
    for (; end < spans.length && spans[end]!.first <= span.last; end++) {
      first = Math.min(first, spans[end]!.first)
      last = Math.max(last, spans[end]!.last)
    }
    spans.splice(at, end - at, { partition: span.partition, first, last })
  }

  overlaps(span: Span): boolean {
    const spans = this.#byPartition.get(span.partition) ?? []
    const next = spans[placeOf(spans, span)]
    return next !== undefined && next.first <= span.last
  }
}

/** Position of the first span that ends at or after the beginning of `span`. */
function placeOf(spans: readonly Span[], { first }: Span): number {
  let low = 0
  let high = spans.length
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (spans[middle]!.last < first) low = middle + 1
    else high = middle
  }
  return low
}
