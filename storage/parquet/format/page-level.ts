/**
 * Chooses the zstd level for the pages of a column. Bytes that hardly get smaller (random, encrypted, compressed before) cost the
 * most, and for them the fast levels reach the same size in less than half of the time. If the fast level turns out to produce more bytes,
 * it is not used until the next trial.
 */

/** Levels below zero trade size for speed. */
const fastLevel = -5
/** If a page shrinks to less than this part of its size, the usual level is worth its time. */
const worthwhileRatio = 0.4
/** The fast level is accepted if its pages are at most this many times as large as those of the usual level. */
const tolerance = 1.05
/**
 * The second level to try: `fastestLevel` if the fast level was good enough, else `middleLevel`. It must stay within `refinedTolerance`.
 */
const fastestLevel = -16
const middleLevel = 1
const refinedTolerance = 1.01

/** Pages after which the levels are compared again, because the content may have changed. */
const trialPages = 16

export class PageLevel {
  readonly #level: number
  #state: 'usual' | 'trying' | 'refining' | 'settled' = 'usual'
  #next: number
  /** The fastest level that was good enough since the trial began, and its ratio. */
  #chosen: number
  #chosenRatio = 0
  #pages = 0

  constructor(level: number) {
    this.#level = level
    this.#next = level
    this.#chosen = level
  }

  /** The level for the next page. */
  get next(): number {
    return Math.min(this.#next, this.#level)
  }

  /** Notes the size of a page before and after compression. */
  wrote(plainBytes: number, compressedBytes: number): void {
    if (plainBytes === 0) return
    const ratio = compressedBytes / plainBytes
    if (++this.#pages % trialPages === 0) {
      this.#state = 'usual'
      this.#next = this.#level
    } else if (this.#state === 'usual' && ratio > worthwhileRatio) {
      this.#choose(ratio)
      this.#state = 'trying'
      this.#next = fastLevel
    } else if (this.#state === 'trying') {
      if (ratio <= this.#chosenRatio * tolerance) this.#choose(ratio)
      this.#state = 'refining'
      this.#next = this.#chosen === fastLevel ? fastestLevel : middleLevel
    } else if (this.#state === 'refining') {
      if (ratio > this.#chosenRatio * refinedTolerance) this.#next = this.#chosen
      this.#state = 'settled'
    }
  }

  #choose(ratio: number): void {
    this.#chosen = this.#next
    this.#chosenRatio = ratio
  }
}

/**
 * The zstd level of each column of a file. It is kept across row groups, which have only a page or two if many partitions share the file.
 */
export class ColumnLevels {
  readonly #level: number
  readonly #columns = new Map<string, PageLevel>()

  constructor(level: number) {
    this.#level = level
  }

  /** Returns levels that have learned nothing yet. */
  fresh(): ColumnLevels {
    return new ColumnLevels(this.#level)
  }

  of(path: readonly string[]): PageLevel {
    const name = path.join('.')
    const level = this.#columns.get(name) ?? new PageLevel(this.#level)
    this.#columns.set(name, level)
    return level
  }
}
