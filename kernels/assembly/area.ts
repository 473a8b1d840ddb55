/** A part of the memory that is handed out piece by piece, and freed all at once. */
@unmanaged
export class Area {
  start: usize
  at: usize
  end: usize

  /** Makes an area of the memory from `start` to `end`. */
  static over(start: usize, end: usize): Area {
    const area = changetype<Area>(start)
    area.at = area.start = start + 16
    area.end = end - 16
    return area
  }

  get free(): usize {
    return this.end - this.at
  }

  /** Returns zeroed bytes. The caller must know that they are free: otherwise this traps. */
  take(bytes: usize): usize {
    const at = this.at
    this.skip(bytes)
    for (let next = at; next < this.at; next += 16) v128.store(next, i32x4.splat(0))
    return at
  }

  /** Like `take`, for bytes that the caller has written at `at`. */
  skip(bytes: usize): void {
    if (bytes + 4 > this.free) unreachable()
    this.at += (bytes + 3) & ~3
  }

  make<T>(): T {
    return changetype<T>(this.take(offsetof<T>()))
  }
}
