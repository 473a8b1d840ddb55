/** Sets of records of one topic, by partition and offset. */

/** By partition: a flat list of start (inclusive) and end (exclusive) offsets, one pair per run. Runs ascend and do not touch. */
export type Positions = ReadonlyMap<number, readonly number[]>

/** Whether the set has an offset of the partition from `first` to `last`. */
export function hasPosition(positions: Positions, partition: number, first: number, last = first): boolean {
  const bounds = positions.get(partition)
  if (bounds === undefined) return false
  let low = 0
  let high = bounds.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (bounds[middle]! <= first) low = middle + 1
    else high = middle
  }
  return low % 2 === 1 || (bounds[low] ?? Infinity) <= last
}

export interface Run {
  readonly partition: number
  readonly first: number
  readonly last: number
}

/** The runs may overlap, and be in any order. */
export function positionsOf(runs: Iterable<Run>): Positions {
  const positions = new Map<number, number[]>()
  for (const { partition, first, last } of [...runs].sort((a, b) => a.partition - b.partition || a.first - b.first)) {
    const bounds = positions.get(partition)
    if (bounds === undefined) positions.set(partition, [first, last + 1])
    else if (first > bounds.at(-1)!) bounds.push(first, last + 1)
    else bounds[bounds.length - 1] = Math.max(bounds.at(-1)!, last + 1)
  }
  return positions
}

export function* runsOf(positions: Positions): Generator<Run, void> {
  for (const [partition, bounds] of positions)
    for (let at = 0; at < bounds.length; at += 2) yield { partition, first: bounds[at]!, last: bounds[at + 1]! - 1 }
}

export function countOf(positions: Positions): number {
  return runsOf(positions).reduce((sum, { first, last }) => sum + last + 1 - first, 0)
}

/** In each partition, the offsets from its entry in `starts`, or from 0, up to its entry in `ends`. */
export function positionsBetween(starts: readonly number[], ends: readonly number[]): Positions {
  return new Map(ends.flatMap((end, partition) => ((starts[partition] ?? 0) < end ? [[partition, [starts[partition] ?? 0, end]]] : [])))
}

export function union(sets: readonly Positions[]): Positions {
  if (sets.length <= 1) return sets[0] ?? new Map()
  const [a, b] = [union(sets.slice(0, sets.length >> 1)), union(sets.slice(sets.length >> 1))]
  const partitions = [...new Set([...a.keys(), ...b.keys()])].sort((x, y) => x - y)
  const all = partitions.map(partition => [partition, mergedBounds(a.get(partition) ?? [], b.get(partition) ?? [])] as const)
  return new Map(all.filter(([, bounds]) => bounds.length > 0))
}

function mergedBounds(left: readonly number[], right: readonly number[]): readonly number[] {
  if (left.length === 0 || right.length === 0) return left.length === 0 ? right : left
  const bounds: number[] = []
  for (let i = 0, j = 0; i < left.length || j < right.length;) {
    const isLeft = j === right.length || (i < left.length && left[i]! <= right[j]!)
    const start = isLeft ? left[i++]! : right[j++]!
    const end = isLeft ? left[i++]! : right[j++]!
    if (bounds.length === 0 || start > bounds.at(-1)!) bounds.push(start, end)
    else bounds[bounds.length - 1] = Math.max(bounds.at(-1)!, end)
  }
  return bounds
}

export function intersection(a: Positions, b: Positions): Positions {
  const common = new Map<number, number[]>()
  for (const [partition, left] of a) {
    const right = b.get(partition) ?? []
    const bounds: number[] = []
    for (let i = 0, j = 0; i < left.length && j < right.length;) {
      const [start, end] = [Math.max(left[i]!, right[j]!), Math.min(left[i + 1]!, right[j + 1]!)]
      if (start < end) bounds.push(start, end)
      if (left[i + 1]! < right[j + 1]!) i += 2
      else j += 2
    }
    if (bounds.length > 0) common.set(partition, bounds)
  }
  return common
}

export function difference(a: Positions, b: Positions): Positions {
  return intersection(a, new Map(Array.from(a.keys(), partition => [partition, [0, ...(b.get(partition) ?? []), Infinity]])))
}
