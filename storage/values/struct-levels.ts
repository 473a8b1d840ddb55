/**
 * Makes the leaves of a struct agree on where it is null, and those of a list on its elements. Parquet has no column for either: every leaf
 * states them in its levels (Parquet format, "Nested Encoding"), and readers differ in which leaf they believe. So a leaf that a row lacks
 * takes the levels of its nearest sibling, cut at their common parent.
 */
import { levelAt } from './leaf-column.ts'
import type { LeafColumn } from './leaf-column.ts'
import { firstEntry, repetitionOf } from './repeats.ts'
import { pathName } from './value-fields.ts'

/** The levels of a leaf's entries as they are written to a file. The entries with a value keep the order that they have in the leaf. */
export interface Levels {
  readonly definition: Uint8Array
  /** Null outside lists and maps. */
  readonly repetition: Uint8Array | null
}

interface Member {
  readonly leaf: LeafColumn
  /** The highest definition level in each row. Rows beyond the end of this array have 0. */
  reach: Uint8Array
  /**
   * By row: the sibling leaf whose entries stand in for those of this leaf, with levels capped at `reach`. They are not copied, since they
   * may be many.
   */
  siblings: (LeafColumn | undefined)[] | null
}

export class AlignedLevels {
  /** Whether the level of any leaf had to be raised to agree with its siblings. */
  isRaised = false
  readonly #members = new Map<LeafColumn, Member>()
  readonly #rows: number

  /** A struct is not null in a row if one of its leaves says so. */
  constructor(leaves: readonly LeafColumn[], rows: number) {
    this.#rows = rows
    for (const leaf of leaves) this.#members.set(leaf, { leaf, reach: reachOf(leaf, rows), siblings: null })
    let nested = [...this.#members.values()]
    for (let depth = 1; (nested = nested.filter(({ leaf }) => leaf.depth > depth)).length > 0; depth++) {
      for (const members of Map.groupBy(nested, ({ leaf }) => pathName(leaf.path.slice(0, depth))).values()) {
        const lacking = members.filter(({ reach }) => lacksRows(reach, depth, rows))
        if (lacking.length === 0) continue
        if (repetitionOf(members[0]!.leaf.path.slice(0, depth)) > 0) this.#alignElements(members, lacking, depth)
        else this.#alignStruct(members, lacking, depth)
      }
    }
  }

  of(leaf: LeafColumn): Levels {
    const { repeats } = leaf
    const { reach, siblings } = this.#members.get(leaf)!
    if (siblings !== null) return borrowed(leaf, siblings, reach)
    const entries = firstEntry(repeats, this.#rows)
    const definition = new Uint8Array(entries)
    definition.set(leaf.levels.subarray(0, entries))
    return { definition, repetition: repeats?.levels.subarray(0, entries) ?? null }
  }

  #alignStruct(members: readonly Member[], lacking: readonly Member[], depth: number): void {
    const isPresent = new Uint8Array(this.#rows)
    if (lacking.length < members.length) isPresent.fill(1)
    else for (const { reach } of members) notePresent(reach, depth, isPresent)
    for (const member of lacking) if (raise(member, depth, isPresent)) this.isRaised = true
  }

  #alignElements(members: readonly Member[], lacking: readonly Member[], depth: number): void {
    if (members.length === 1) return
    const rows = this.#rows
    const witnesses = new Int32Array(rows).fill(-1)
    for (const [i, { reach }] of members.entries()) for (let row = 0; row < rows; row++) if (reach[row]! >= depth) witnesses[row] = i
    for (const member of lacking) {
      for (let row = 0; row < rows; row++) {
        if (witnesses[row]! < 0 || member.reach[row]! >= depth) continue
        member.siblings ??= Array.from({ length: rows })
        member.siblings[row] = members[witnesses[row]!]!.leaf
        member.reach[row] = depth
        this.isRaised = true
      }
    }
  }
}

/** Returns the highest definition level in each row. Also adds the entries that a repeated leaf lacks for the last rows. */
function reachOf(leaf: LeafColumn, rows: number): Uint8Array {
  const { repeats } = leaf
  if (repeats === null) return leaf.levels
  if (repeats.rows < rows) leaf.entry(rows - 1, 0)
  const reach = new Uint8Array(rows)
  const { levels } = leaf
  const end = Math.min(levels.length, firstEntry(repeats, rows))
  for (let entry = 0, row = -1; entry < end; entry++) {
    if (repeats.levels[entry] === 0) row++
    if (levels[entry]! > reach[row]!) reach[row] = levels[entry]!
  }
  return reach
}

function lacksRows(reach: Uint8Array, depth: number, rows: number): boolean {
  return reach.length < rows || hasLevelBelow(reach.subarray(0, rows), depth)
}

/** Whether any level is below `depth`. Most leaves have no such level, and `Buffer.includes` searches many bytes at a time. */
export function hasLevelBelow(levels: Uint8Array, depth: number): boolean {
  const searched = Buffer.from(levels.buffer, levels.byteOffset, levels.length)
  for (let level = 0; level < depth; level++) if (searched.includes(level)) return true
  return false
}

function notePresent(reach: Uint8Array, depth: number, isPresent: Uint8Array): void {
  const rows = Math.min(reach.length, isPresent.length)
  for (let row = 0; row < rows; row++) if (reach[row]! >= depth) isPresent[row] = 1
}

function raise(member: Member, depth: number, isPresent: Uint8Array): boolean {
  const { leaf } = member
  let isRaised = false
  for (let row = 0; row < isPresent.length; row++) {
    if (isPresent[row] === 0 || (row < member.reach.length && member.reach[row]! >= depth)) continue
    leaf.setNull(firstEntry(leaf.repeats, row), depth)
    if (leaf.repeats === null) member.reach = leaf.levels
    else member.reach[row] = depth
    isRaised = true
  }
  return isRaised
}

function borrowed(leaf: LeafColumn, siblings: readonly (LeafColumn | undefined)[], reach: Uint8Array): Levels {
  const repetitionAt = Array.from({ length: leaf.depth + 1 }, (_, depth) => repetitionOf(leaf.path.slice(0, depth)))
  let entriesMax = 0
  for (const [row, { repeats } = leaf] of siblings.entries()) entriesMax += firstEntry(repeats, row + 1) - firstEntry(repeats, row)
  const definition = new Uint8Array(entriesMax)
  const repetition = new Uint8Array(entriesMax)
  let count = 0
  for (let row = 0; row < siblings.length; row++) {
    const from = siblings[row] ?? leaf
    const depth = from === leaf ? leaf.depth : reach[row]!
    const repeats = from.repeats!
    for (let entry = firstEntry(repeats, row), end = firstEntry(repeats, row + 1); entry < end; entry++) {
      if (repeats.levels[entry]! > repetitionAt[depth]!) continue
      repetition[count] = repeats.levels[entry]!
      definition[count++] = Math.min(levelAt(from, entry), depth)
    }
  }
  return { definition: definition.subarray(0, count), repetition: repetition.subarray(0, count) }
}
