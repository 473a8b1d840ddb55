/** A hash table from an owner and a text to a number that is not 0. It never grows, and may refuse an entry. */
import { Area } from './area'
import { copy, hashOf, isSame } from './bytes'

@unmanaged
class Entry {
  owner: usize
  text: usize
  length: usize
  value: usize
}

/** Bounds the work for texts that were made to collide. */
const PROBES_MAX: usize = 32

@unmanaged
export class TextTable {
  /** Holds the copies of the texts. */
  area: Area
  entries: usize
  shift: u32

  /** The table has 2 to the power of `bits` places. */
  static create(area: Area, bits: u32): TextTable {
    const table = area.make<TextTable>()
    table.area = area
    table.entries = area.take(((usize(1) << bits) + PROBES_MAX) * offsetof<Entry>())
    table.shift = 32 - bits
    return table
  }

  /** Returns 0 if the table lacks the text. */
  find(owner: usize, text: usize, length: usize): usize {
    const entry = this.placeOf(owner, text, length)
    return entry ? entry.value : 0
  }

  /** Returns the address of the table's copy of the text, or 0 if it has refused the entry. */
  add(owner: usize, text: usize, length: usize, value: usize): usize {
    const entry = this.placeOf(owner, text, length)
    if (!entry) return 0
    entry.owner = owner
    entry.text = this.area.take(length)
    entry.length = length
    entry.value = value
    copy(entry.text, text, length)
    return entry.text
  }

  /** Returns the entry with the text, or else a free one. */
  private placeOf(owner: usize, text: usize, length: usize): Entry | null {
    let at = this.entries + usize(hashOf(text, length, u32(owner)) >> this.shift) * offsetof<Entry>()
    for (const end = at + PROBES_MAX * offsetof<Entry>(); at < end; at += offsetof<Entry>()) {
      const entry = changetype<Entry>(at)
      if (entry.value == 0 || (entry.length == length && entry.owner == owner && isSame(entry.text, text, length))) return entry
    }
    return null
  }
}
