/**
 * The buffer of a client's request, freed as soon as no batch in it is needed. If it were left to the garbage collector, it would cause
 * most collections: the heap is small, and V8 would mark it again for every forty megabytes that are produced (ADR 3).
 *
 * Each holder releases it once. A holder that does not know when it is done never releases it; the garbage collector frees the buffer then,
 * when nothing refers to it any more. A view on a released buffer is empty.
 */
export class BatchMemory {
  readonly buffer: ArrayBuffer
  #holders = 1

  /** The creator is the first holder. Only code that holds this object may use views on `buffer`. */
  constructor(buffer: ArrayBuffer) {
    this.buffer = buffer
  }

  hold(): void {
    this.#holders++
  }

  release(): void {
    if (--this.#holders === 0) this.buffer.transfer(0)
  }
}

export function releaseAll(memories: readonly BatchMemory[]): void {
  for (const memory of memories) memory.release()
}
