/**
 * The files of one partition in the order of their first offset. Ranges may overlap: those of transactions that were open at the same time,
 * and of files that other writers rewrote.
 *
 * Entries are kept in blocks of a few hundred, each with its greatest last offset. So the cost of insertion, removal and lookup hardly
 * grows with the number of files: a table with ten commits a second gains 36,000 files an hour.
 */
export interface Ranged {
  readonly key: string
  readonly first: number
  readonly last: number
}

const blockEntriesMax = 256

interface Block<T extends Ranged> {
  readonly entries: T[]
  /** Greatest `last` of the entries. */
  last: number
}

export class OffsetIndex<T extends Ranged> {
  readonly #blocks: Block<T>[] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  /** The greatest last offset of the files that `counts` accepts, or -1 if there is none. */
  greatest(counts: (entry: T) => boolean): number {
    let greatest = -1
    for (const block of this.#blocks) {
      if (block.last <= greatest) continue
      for (const entry of block.entries) if (entry.last > greatest && counts(entry)) greatest = entry.last
    }
    return greatest
  }

  add(entry: T): void {
    this.#size++
    const at = this.#blockFor(entry)
    const block = this.#blocks[at]
    if (block === undefined) {
      this.#blocks.push({ entries: [entry], last: entry.last })
      return
    }
    if (entry.first > block.last) block.entries.push(entry)
    else block.entries.splice(upperBound(block.entries, entry), 0, entry)
    if (entry.last > block.last) block.last = entry.last
    if (block.entries.length > blockEntriesMax) this.#split(at, block)
  }

  remove(entry: T): boolean {
    // Entries with equal first offsets may be in several blocks, so the search continues while they are equal.
    for (let at = this.#blockFor(entry); at >= 0; at--) {
      const block = this.#blocks[at]
      if (block === undefined) break
      const index = block.entries.findIndex(candidate => candidate.key === entry.key)
      if (index >= 0) {
        block.entries.splice(index, 1)
        this.#size--
        if (block.entries.length === 0) this.#blocks.splice(at, 1)
        else if (entry.last === block.last) block.last = greatestLast(block.entries)
        return true
      }
      const first = block.entries[0]
      if (first !== undefined && compare(first, entry) < 0) break
    }
    return false
  }

  /** Files whose range contains the offset. */
  covering(offset: number): T[] {
    const found: T[] = []
    for (const block of this.#blocks) {
      const first = block.entries[0]
      if (first !== undefined && first.first > offset) break
      if (block.last < offset) continue
      for (const entry of block.entries) {
        if (entry.first > offset) break
        if (entry.last >= offset) found.push(entry)
      }
    }
    return found
  }

  /** The file with the smallest first offset above `offset`, where a reader continues after a gap; undefined if there is none. */
  after(offset: number): T | undefined {
    for (const block of this.#blocks) {
      const tail = block.entries.at(-1)
      if (tail === undefined || tail.first <= offset) continue
      return block.entries.find(entry => entry.first > offset)
    }
    return undefined
  }

  /** Files that hold `offset` or anything after it, by first offset. */
  *from(offset: number): Generator<T> {
    for (const block of this.#blocks) {
      if (block.last < offset) continue
      for (const entry of block.entries) if (entry.last >= offset) yield entry
    }
  }

  /** All files by first offset. Several times faster than the iterator. */
  toArray(): T[] {
    return ([] as T[]).concat(...this.#blocks.map(({ entries }) => entries))
  }

  *[Symbol.iterator](): Generator<T> {
    for (const block of this.#blocks) yield* block.entries
  }

  /** Index of the last block whose first entry is not after `entry`; 0 if all are after it. */
  #blockFor(entry: T): number {
    let low = 1
    let high = this.#blocks.length
    while (low < high) {
      const middle = (low + high) >> 1
      const first = (this.#blocks[middle] as Block<T>).entries[0] as T
      if (compare(first, entry) <= 0) low = middle + 1
      else high = middle
    }
    return low - 1
  }

  /** Splits a full block: in half, or, at the end of the list, after the full part, because files mostly arrive in order. */
  #split(at: number, block: Block<T>): void {
    const keep = at === this.#blocks.length - 1 ? blockEntriesMax : block.entries.length >> 1
    const moved = block.entries.splice(keep)
    block.last = greatestLast(block.entries)
    this.#blocks.splice(at + 1, 0, { entries: moved, last: greatestLast(moved) })
  }
}

function compare(a: Ranged, b: Ranged): number {
  if (a.first !== b.first) return a.first - b.first
  return a.key < b.key ? -1 : a.key > b.key ? 1 : 0
}

function upperBound<T extends Ranged>(entries: readonly T[], entry: T): number {
  let low = 0
  let high = entries.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (compare(entries[middle] as T, entry) <= 0) low = middle + 1
    else high = middle
  }
  return low
}

function greatestLast(entries: readonly Ranged[]): number {
  let greatest = -1
  for (const entry of entries) if (entry.last > greatest) greatest = entry.last
  return greatest
}
