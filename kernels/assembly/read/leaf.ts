/** A leaf under construction, which the host fills too: see `storage/values/leaf-column.ts` and `leaf-memory.ts`. */
import { byteAt } from '../bytes'
import { growLeaf } from './read-host'

@unmanaged
export class Leaf {
  /** Bytes of strings so far. */
  used: usize
  /** The entries and rows so far, in a list or map. */
  entries: i32
  rows: i32
  depth: u32
  id: i32
  levels: usize
  levelsLength: i32
  words: usize
  wordsLength: i32
  starts: usize
  startsLength: i32
  ends: usize
  endsLength: i32
  bytes: usize
  bytesLength: usize
  /** 0 outside lists and maps. */
  repetitions: usize
  repetitionsLength: i32
  firstEntries: usize
  firstEntriesLength: i32

  /** Returns the entry for the next value or null of a row, or -1 if the memory is full. */
  nextEntry(row: i32, repetition: u32): i32 {
    if (this.repetitions != 0) return this.addEntry(row, repetition)
    return row < this.levelsLength || growLeaf(this.id, row + 1, 0, 0) ? row : -1
  }

  /** Rows that were left out get one entry each. */
  private addEntry(row: i32, repetition: u32): i32 {
    let entry = this.entries
    const entries = entry + max(0, row - this.rows) + 1
    const hasSpace = entries <= min(this.levelsLength, this.repetitionsLength) && row < this.firstEntriesLength
    if (!hasSpace && !growLeaf(this.id, entries, row + 1, 0)) return -1
    if (repetition == 0) {
      for (let next = this.rows; next < row; next++) {
        store<i32>(this.firstEntries + (next << 2), entry)
        store<u8>(this.repetitions + entry++, 0)
      }
      store<i32>(this.firstEntries + (row << 2), entry)
      this.rows = row + 1
    }
    store<u8>(this.repetitions + entry, repetition)
    this.entries = entry + 1
    return entry
  }

  setLevel(entry: i32, level: u32): void {
    store<u8>(this.levels + entry, level)
  }

  setWord(entry: i32, value: i32): void {
    store<i32>(this.words + (entry << 2), value)
    this.setLevel(entry, this.depth)
  }

  setWords(entry: i32, value: i64): void {
    store<i64>(this.words + (entry << 3), value)
    this.setLevel(entry, this.depth)
  }

  /** Returns false if the memory is full. */
  reserve(bytes: usize): bool {
    return this.used + bytes <= this.bytesLength || growLeaf(this.id, 0, 0, this.used + bytes)
  }

  /** Makes the bytes that were written after the used ones, up to the address `end`, the string of an entry. */
  setString(entry: i32, end: usize): void {
    store<u32>(this.starts + (entry << 2), this.used)
    this.used = end - this.bytes
    store<u32>(this.ends + (entry << 2), this.used)
    this.setLevel(entry, this.depth)
  }

  /** Removes the entries of the last value of a member. `repetition` is the number of the lists and maps around that member. */
  takeBack(row: i32, repetition: u32): void {
    if (this.repetitions == 0) {
      if (row < this.levelsLength) this.clear(row)
      return
    }
    do this.clear(--this.entries)
    while (byteAt(this.repetitions + this.entries) > repetition)
    if (byteAt(this.repetitions + this.entries) == 0) this.rows = row
  }

  private clear(entry: i32): void {
    if (this.starts != 0 && byteAt(this.levels + entry) == this.depth) this.used = load<u32>(this.starts + (entry << 2))
    this.setLevel(entry, 0)
  }
}
