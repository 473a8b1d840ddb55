/**
 * The reads from tables of one fetch. Its partitions share the reader's part of the cache of decoded chunks. If that is too small for a chunk
 * of each, they take turns: those with a chunk finish it, and those that have waited longest get the next ones. Smaller chunks would not
 * help, because each would fetch and decode its row group again.
 */

/** What is known of a partition from earlier rounds. */
export interface Turn {
  /** Greater for partitions whose last chunk was decoded later; 0 without one. */
  lastTurn: number
  /** Expected bytes of the chunk that it asked for last. */
  wantedBytes: number
}

export class ReadRound {
  #partitions = 0
  /** Bytes of the chunks that its partitions have, or that were granted beyond `#before`. */
  #heldBytes = 0
  readonly #waiting: Turn[] = []
  /** For each partition without a chunk: the bytes that those before it want, and its own. */
  #places: Map<Turn, { readonly before: number; readonly own: number }> | null = null
  #waitingBytes = 0

  get partitions(): number {
    return this.#partitions
  }

  /** All partitions must join before one is admitted. `heldBytes`: of its chunks from its offset on, also of those being decoded. */
  join(turn: Turn, heldBytes: number): void {
    this.#partitions++
    this.#heldBytes += heldBytes
    if (heldBytes === 0) this.#waiting.push(turn)
  }

  /** Whether a partition may decode a chunk that it needs now. At least one partition of a round gets records. */
  admits(turn: Turn, bytes: number, shareBytes: number): boolean {
    const place = this.#placed().get(turn)
    turn.wantedBytes = bytes
    if (place === undefined) return true
    const taken = this.#heldBytes + place.before
    if (taken > 0 && taken + bytes > shareBytes) return false
    this.#heldBytes += Math.max(0, bytes - place.own)
    this.#places!.delete(turn)
    return true
  }

  /** Whether a chunk may be decoded ahead, which it may with the memory that no partition waits for. */
  admitsAhead(bytes: number, shareBytes: number): boolean {
    this.#placed()
    if (this.#heldBytes + this.#waitingBytes + bytes > shareBytes) return false
    this.#heldBytes += bytes
    return true
  }

  #placed(): Map<Turn, { readonly before: number; readonly own: number }> {
    if (this.#places !== null) return this.#places
    this.#places = new Map()
    for (const turn of this.#waiting.sort((a, b) => a.lastTurn - b.lastTurn)) {
      this.#places.set(turn, { before: this.#waitingBytes, own: turn.wantedBytes })
      this.#waitingBytes += turn.wantedBytes
    }
    return this.#places
  }
}
