/** Finds one order of an object's members that agrees with as many documents as it can, each of which has only some of them. */

interface Place<T> {
  readonly item: T
  rank: number
  /** The members that came right before it in some document. */
  readonly follows: Set<Place<T>>
}

export class MemberOrder<T> {
  items: T[] = []
  readonly #places = new Map<T, Place<T>>()

  /** Puts a member at the end, unless it has a place. */
  add(item: T): void {
    if (!this.#places.has(item)) this.#places.set(item, { item, rank: this.items.push(item) - 1, follows: new Set() })
  }

  /** Makes the order agree with the members of a document, and returns whether that has changed it. */
  admit(items: readonly T[]): boolean {
    const places = items.map(item => this.#places.get(item)!)
    const agrees = (): boolean => places.every((place, i) => i === 0 || places[i - 1]!.rank < place.rank)
    const link = (): void => places.forEach((place, i) => i > 0 && place.follows.add(places[i - 1]!))
    link()
    if (agrees()) return false
    this.#sort()
    if (agrees()) return true
    // The document contradicts earlier ones.
    for (const { follows } of this.#places.values()) follows.clear()
    link()
    this.#sort()
    return true
  }

  /** Puts each member after those that it follows, unless they form a cycle, and moves as few as it can. */
  #sort(): void {
    const sorted: T[] = []
    const visit = (place: Place<T>): void => {
      if (place.rank !== unvisited) return
      place.rank = visiting
      for (const earlier of place.follows) visit(earlier)
      place.rank = sorted.push(place.item) - 1
    }
    for (const place of this.#places.values()) place.rank = unvisited
    for (const item of this.items) visit(this.#places.get(item)!)
    this.items = sorted
  }
}

const [unvisited, visiting] = [-1, -2]
