/** Counts the values of messages that are in no column, so that the broker can say what queries do not see. */

/**
 * Why a value is in no column.
 * - `limit`: the table has `bayou.value.columns.max` columns
 * - `map`: the field is a key of a map
 * - `ids`: the field is at the top level, and its name is an id
 * - `name`: the name is empty or too long
 * - `type`: the column has another type
 * - `number`: the column would round the number
 * - `repeated`: the object has the field twice, and the column has its first value. Only releases up to 0.7.0 wrote such rows
 * - `message`: the message is not a JSON object
 */
export type MissReason = 'limit' | 'map' | 'ids' | 'name' | 'type' | 'number' | 'repeated' | 'message'

export interface MissedField {
  /** Names from the top down, with dots between them. `*` stands for several. */
  readonly field: string
  readonly reason: MissReason
  readonly values: number
  /** Set if the values are unresolved for a query inside a list or map, which still has all its items and keys. */
  readonly isItem?: true
}

export interface MissCounter extends MissedField {
  values: number
}

/** Maximum number of fields that are counted by name. The others are counted as `*`. */
const namedMax = 50
const fieldLengthMax = 300

export class MissedFields {
  readonly #counters = new Map<string, MissCounter>()
  readonly #taken = new Map<MissCounter, number>()
  readonly #isWatched: ((field: string) => boolean) | undefined

  /** A field that `isWatched` is always counted by its whole name. */
  constructor(isWatched?: (field: string) => boolean) {
    this.#isWatched = isWatched
  }

  counter(field: string, reason: MissReason, isItem = false): MissCounter {
    const isWatched = this.#isWatched?.(field) === true
    const shown = isWatched ? field : field.slice(0, fieldLengthMax)
    const key = `${isItem ? 'item' : reason} ${shown}`
    const known = this.#counters.get(key)
    if (known !== undefined) return known
    if (this.#counters.size >= namedMax && field !== '*' && !isWatched) return this.counter('*', reason)
    const counter: MissCounter = { field: shown, reason, values: 0, ...(isItem && { isItem }) }
    this.#counters.set(key, counter)
    return counter
  }

  /** Adds counts. Returns the fields that had none before. */
  add(missed: readonly MissedField[]): MissedField[] {
    const first: MissedField[] = []
    for (const one of missed) {
      const counter = this.counter(one.field, one.reason)
      if (counter.values === 0) first.push(one)
      counter.values += one.values
    }
    return first
  }

  /** Returns the fields whose counts have grown since the last call. */
  takeNew(): MissedField[] {
    const grown = [...this.#counters.values()].filter(counter => counter.values > (this.#taken.get(counter) ?? 0))
    for (const counter of grown) this.#taken.set(counter, counter.values)
    return grown
  }

  list(): MissedField[] {
    return Array.from(this.#counters.values(), counter => ({ ...counter })).filter(({ values }) => values > 0)
  }
}

/** The sum of several lists. */
export function joinedMisses(lists: readonly (readonly MissedField[])[]): MissedField[] {
  const all = new MissedFields()
  for (const list of lists) all.add(list)
  return all.list()
}
