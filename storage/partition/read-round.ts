/**
 * The reads from tables of one fetch. Its partitions share the reader's part of the cache of decoded chunks. If that is too small for a chunk
 * of each, they take turns: those with a chunk finish it, and those that have waited longest get the next ones. Smaller chunks would not
 * help, because each would fetch and decode its row group again.
 */
import type { Offset } from '../types.ts'

/** Places of one partition that are told apart. */
const TURNS_MAX = 16
/** A reader that is given the same offset so often does not finish its chunk. It may wait for the records of another partition. */
const REPEATS_MAX = 8

/** The readers of a partition that are at about the same place, with what is known of them from earlier rounds. */
export class Turn {
  /** Greater for those whose last chunk was decoded later; 0 without one. */
  lastTurn = 0
  /** Expected bytes of the chunk that it asked for last. */
  wantedBytes = 0
  /** The offset of its last read, and how often that was read again from a chunk. */
  offset: Offset = -1
  repeats = 0
  /** Where the chunk before its last one begins, where the last one does, and where that ends. */
  #borders: readonly [Offset, Offset, Offset]

  constructor(offset: Offset) {
    this.#borders = [offset, offset, offset]
  }

  /** Returns the turn of a read at this offset, and moves it to the end of `turns`, which are those of its partition. */
  static at(turns: Turn[], offset: Offset): Turn {
    const index = turns.findIndex(turn => turn.#borders[0] <= offset && offset <= turn.#borders[2])
    const turn = index < 0 ? new Turn(offset) : turns.splice(index, 1)[0]!
    if (turns.push(turn) > TURNS_MAX) turns.shift()
    return turn
  }

  /** A reader has got the chunk that ends before `next`. */
  reach(next: Offset): void {
    const [, last, end] = this.#borders
    if (next > end) this.#borders = [last, end, next]
  }
}

export class ReadRound {
  #partitions = 0
  /** Bytes of the chunks that its partitions have, or that were granted beyond `#before`. */
  #heldBytes = 0
  readonly #waiting: Turn[] = []
  /** For each partition without a chunk: the bytes that those before it want, and its own. */
  #places: Map<Turn, { readonly before: number; readonly own: number }> | null = null
  #waitingBytes = 0
  /** Whether a partition has a chunk that it will finish. */
  #advances = false

  get partitions(): number {
    return this.#partitions
  }

  /** All partitions must join before one is admitted. `heldBytes`: of its chunks from its offset on, also of those being decoded. */
  join(turn: Turn, offset: Offset, heldBytes: number): void {
    turn.repeats = heldBytes > 0 && offset === turn.offset ? turn.repeats + 1 : 0
    turn.offset = offset
    this.#partitions++
    this.#heldBytes += heldBytes
    if (heldBytes === 0) this.#waiting.push(turn)
    else if (turn.repeats < REPEATS_MAX) this.#advances = true
  }

  /** Whether a partition may decode a chunk that it needs now. The first in line always may, unless another one advances. */
  admits(turn: Turn, bytes: number, shareBytes: number): boolean {
    const place = this.#placed().get(turn)
    turn.wantedBytes = bytes
    if (place === undefined) return true
    if ((this.#advances || place.before > 0) && this.#heldBytes + place.before + bytes > shareBytes) return false
    this.#advances = true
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
