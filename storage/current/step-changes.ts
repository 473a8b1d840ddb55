/**
 * Holds the changes of one step of an upsert, and groups them by key. They are kept as numbers, and become objects only for their fold:
 * objects that live as long as the step would cost more to collect than to fold.
 */
import { capacityFor, resized } from '../values/grown-arrays.ts'
import type { Change } from './change.ts'
import { TABLE, WIDTH, newMoment } from './debezium/moments.ts'
import { LEFT, NULL } from './fold.ts'
import type { RowFlaw } from './table-format.ts'

/** The numbers of a change begin with its moment. These follow. */
const [PLACE, SEEN_MS, TRAITS, NUMBERS] = [WIDTH, WIDTH + 1, WIDTH + 2, WIDTH + 3]
const kinds: readonly Change['kind'][] = ['row', 'delete', 'tombstone']
const origins: readonly Change['origin'][] = ['new', 'again', 'stored', 'noted']
/** `TRAITS` has two bits each for the kind and the origin, and then these. */
const [INSERT, OF_SNAPSHOT] = [16, 32]

export class StepChanges {
  /** The columns that some change leaves out. */
  readonly leftOut = new Set<string>()
  /** Whether some change is a delete or a tombstone. */
  hasRemovals = false
  /** Whether the key of some row was changed. */
  hasMoves = false
  readonly #keys: string[] = []
  readonly #flaws: (readonly RowFlaw[])[] = []
  readonly #links: (string | null)[] = []
  #numbers = new Float64Array(0)
  /** The indexes of the changes in the order of their keys, and where each key begins among them. */
  #order: number[] = []
  #starts = [0]

  /** The number of changes, which is the index of the next one. */
  get count(): number {
    return this.#keys.length
  }

  /** `key`: the result of `identityOf`, which identifies a key across all partitions. */
  add(key: string, { moment, place, seenMs, kind, origin, isInsert, isOfSnapshot, flaws, link }: Change): void {
    const start = this.count * NUMBERS
    if (start + NUMBERS > this.#numbers.length) this.#numbers = resized(this.#numbers, capacityFor(this.count + 1) * NUMBERS)
    const numbers = this.#numbers
    for (let at = 0; at < WIDTH; at++) numbers[start + at] = moment[at]!
    numbers[start + PLACE] = place
    numbers[start + SEEN_MS] = seenMs
    numbers[start + TRAITS] =
      kinds.indexOf(kind) | (origins.indexOf(origin) << 2) | (isInsert ? INSERT : 0) | (isOfSnapshot ? OF_SNAPSHOT : 0)
    this.#keys.push(key)
    this.#flaws.push(flaws)
    this.#links.push(link)
    for (const flaw of flaws) if (flaw.startsWith(LEFT) || flaw.startsWith(NULL)) this.leftOut.add(flaw.slice(flaw.indexOf(':') + 1))
    this.hasRemovals ||= kind !== 'row'
    this.hasMoves ||= kind !== 'row' && link !== null
  }

  setTable(index: number, id: number): void {
    this.#numbers[index * NUMBERS + TABLE] = id
  }

  /** Returns the different keys in order. The index of a key among them is its *rank*. Call after the last `add`. */
  sort(): string[] {
    const keys = this.#keys
    const order = keys.map((_, index) => index).sort((a, b) => (keys[a]! < keys[b]! ? -1 : keys[a]! > keys[b]! ? 1 : 0))
    const [sorted, starts]: [string[], number[]] = [[], []]
    order.forEach((index, at) => {
      if (at > 0 && keys[index] === sorted[sorted.length - 1]) return
      sorted.push(keys[index]!)
      starts.push(at)
    })
    starts.push(order.length)
    ;[this.#order, this.#starts] = [order, starts]
    return sorted
  }

  /** Returns new objects for the changes of a key, in the order in which they were added. Only those among the first `count` changes. */
  of(rank: number, count: number = this.count): Change[] {
    const first = this.#starts[rank]!
    if (count === 0 || this.#order[first]! >= count) return []
    // An empty array would grow by 17 elements.
    const changes = [this.#at(this.#order[first]!)]
    for (let at = first + 1; at < this.#starts[rank + 1]! && this.#order[at]! < count; at++) changes.push(this.#at(this.#order[at]!))
    return changes
  }

  #at(index: number): Change {
    const numbers = this.#numbers
    const start = index * NUMBERS
    const moment = newMoment()
    for (let at = 0; at < WIDTH; at++) moment[at] = numbers[start + at]!
    const traits = numbers[start + TRAITS]!
    return {
      place: numbers[start + PLACE]!,
      moment,
      kind: kinds[traits & 3]!,
      origin: origins[(traits >> 2) & 3]!,
      isInsert: (traits & INSERT) !== 0,
      isOfSnapshot: (traits & OF_SNAPSHOT) !== 0,
      flaws: this.#flaws[index]!,
      link: this.#links[index] ?? null,
      seenMs: numbers[start + SEEN_MS]!,
      previous: undefined,
    }
  }
}
