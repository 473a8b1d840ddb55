/**
 * Copies byte ranges, such as keys and values of records, without a new view for each of them. With `Uint8Array.set`, there would be a
 * million views per gigabyte for the garbage collector.
 */

/** Up to this length, a loop over eight bytes at a time is faster than a call of native code. */
const LOOP_MAX = 192

const NOTHING = new Uint8Array(0)

/** Keeps views on the array that was copied from last: consecutive ranges usually come from the same one. */
export class RangeCopier {
  #source: Uint8Array = NOTHING
  #view: DataView = new DataView(NOTHING.buffer)
  #buffer: Buffer = Buffer.from(NOTHING.buffer)

  /**
   * Copies `source[start, start + length)` to the position `to` of `target`, on which `targetView` is a view. Throws RangeError if one of the
   * two is too short.
   */
  copy(target: Uint8Array, targetView: DataView, to: number, source: Uint8Array, start: number, length: number): void {
    if (length === source.length && start === 0) return target.set(source, to)
    if (source !== this.#source) this.#open(source)
    if (length > LOOP_MAX) {
      if (start < 0 || start + length > source.length || to + length > target.length) throw new RangeError('a range is cut off')
      this.#buffer.copy(target, to, start, start + length)
      return
    }
    const view = this.#view
    if (length < 8) {
      for (let i = 0; i < length; i++) targetView.setUint8(to + i, view.getUint8(start + i))
      return
    }
    // In the byte order of the processor, and the last word may overlap the one before.
    const last = length - 8
    for (let i = 0; i < last; i += 8) targetView.setBigInt64(to + i, view.getBigInt64(start + i, true), true)
    targetView.setBigInt64(to + last, view.getBigInt64(start + last, true), true)
  }

  /** Lets go of the array that was copied from last. */
  forget(): void {
    this.#open(NOTHING)
  }

  #open(source: Uint8Array): void {
    this.#source = source
    this.#view = new DataView(source.buffer, source.byteOffset, source.length)
    this.#buffer = Buffer.from(source.buffer, source.byteOffset, source.length)
  }
}
