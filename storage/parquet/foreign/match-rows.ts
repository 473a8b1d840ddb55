/**
 * Matches the rows of files that were removed from a table with those of the files that were added, so that rows keep their offsets. Two
 * rows match if all their columns are equal; among equal rows, the k-th old one matches the k-th new one. This covers whatever a program
 * does to a table (OPTIMIZE, DELETE, UPDATE, MERGE, overwriting), without that program's help. It takes 16 bytes of memory for each row,
 * plus 24 for each row of the current pass.
 */
import { hash } from 'node:crypto'
import type { RangeReader } from '../byte-source.ts'
import { KeySet, keyScan } from './deleted-keys.ts'
import type { DeletedKeys } from './deleted-keys.ts'
import type { DeltaField } from './json-text.ts'
import { NO_MESSAGE, decodeOffsets, encodeOffsets } from './row-offsets.ts'
import { bytesOf } from './cell-printers.ts'
import { documentPrinter } from './selected-cells.ts'
import { openScanned, scanRows } from './scan-rows.ts'
import type { Scan, ScannedFile } from './scan-rows.ts'
import type { Selection } from './selections.ts'

interface ComparedFile {
  /** Index of its reader; null if it cannot be read, so that none of its rows has a partner. */
  readonly input: number | null
  readonly rows: number
  readonly partitionValues: Readonly<Record<string, string | null>>
}

export interface FileBefore extends ComparedFile {
  /** Offset of the first row, from which the others follow consecutively; `NO_MESSAGE` if the rows have no offsets. */
  readonly first: number
  /** The offset of each row, if the offsets are not consecutive. */
  readonly offsets: Uint8Array | null
}

export interface FileAfter extends ComparedFile {
  /** Index in `before` of the same file with another deletion vector, or null. Only rows in which the vectors differ are compared. */
  readonly sameAs: number | null
}

export interface MatchRowsOptions {
  /** The removed files. `fieldsBefore` are the table's columns before the change. */
  readonly before: readonly FileBefore[]
  readonly fieldsBefore: readonly DeltaField[]
  /** The added files. `fieldsAfter` are the table's current columns. */
  readonly after: readonly FileAfter[]
  readonly fieldsAfter: readonly DeltaField[]
  /** The commit has no new rows, so rows without a partner take over the offsets that are left, in order. */
  readonly sharesOffsets: boolean
  /** The key in `fieldsBefore`, whose values are returned for old rows without a partner, or null. */
  readonly key: Selection | null
  /** The offset that the first new row gets. */
  readonly next: number
  /** Old rows whose hashes are in memory at once, by default all. Each pass reads the new rows that have no partner yet. */
  readonly rowsPerPass?: number
}

/** The offsets of a file that has joined the table. */
export interface MatchedFile {
  readonly rows: number
  /** Least and greatest offset; `NO_MESSAGE` if the rows have none. */
  readonly first: number
  readonly last: number
  /** The offset of each row. Null if the offsets are consecutive from `first`, or if there are none. */
  readonly offsets: Uint8Array | null
}

export interface MatchedRows {
  readonly files: readonly MatchedFile[]
  readonly next: number
  readonly deleted: DeletedKeys | null
}

/** Instead of an offset: a new row that has none yet. */
const NEW = -2
/** Instead of an offset: an old row that has a partner, or was deleted before. */
const SETTLED = -3

/** A file with the offset of each row. */
interface Side {
  readonly place: ComparedFile
  readonly file: ScannedFile | null
  readonly offsets: Float64Array
}

/** Throws ParquetFormatError, and whatever a reader rejects with. */
export async function matchRows(readers: readonly RangeReader[], options: MatchRowsOptions, pause = async () => {}): Promise<MatchedRows> {
  const open = async ({ input }: ComparedFile): Promise<ScannedFile | null> => (input === null ? null : await openScanned(readers[input]!))
  const all = new Float64Array(options.before.reduce((sum, { rows }) => sum + rows, 0))
  const old: Side[] = []
  let at = 0
  for (const place of options.before) {
    const offsets = all.subarray(at, (at += place.rows))
    if (place.offsets !== null) offsets.set(decodeOffsets(place.offsets))
    else for (let row = 0; row < place.rows; row++) offsets[row] = place.first === NO_MESSAGE ? NO_MESSAGE : place.first + row
    old.push({ place, file: await open(place), offsets })
  }
  const young: Side[] = []
  for (const place of options.after) young.push(youngSide(place, await open(place), place.sameAs === null ? null : old[place.sameAs]!))
  for (const { file, offsets } of old)
    for (let row = 0; row < offsets.length; row++) if (file?.isLive(row) === false) offsets[row] = SETTLED
  const hasUnpaired = (): boolean => young.some(({ file, offsets }) => file !== null && offsets.includes(NEW))
  const { rowsPerPass = Infinity } = options
  for (let start = 0; start < all.length && hasUnpaired(); start += rowsPerPass) {
    const part = all.subarray(start, start + rowsPerPass)
    if (part.some(offset => offset !== SETTLED)) await pairEqualRows(part, old, young, options, pause)
  }
  const next = numberRest(
    young,
    options.sharesOffsets ? all.filter(offset => offset !== SETTLED).sort() : new Float64Array(0),
    options.next,
  )
  const keys = new KeySet()
  for (const { place, file, offsets } of old) {
    if (options.key === null || file === null) continue
    const scan = keyScan(options.key, options.fieldsBefore, place)
    await scanRows(file, { ...scan, isWanted: isUnsettled(offsets), visit: (_, key) => keys.add(key), pause })
  }
  return { files: young.map(({ offsets }) => matchedFile(offsets)), next, deleted: keys.encode() }
}

/**
 * Returns the initial offsets of an added file. If only its deletion vector has changed (`same`), rows keep their offsets unless they were
 * undeleted. Deleted rows keep theirs too, so that the offsets stay consecutive.
 */
function youngSide(place: FileAfter, file: ScannedFile | null, same: Side | null): Side {
  const offsets = same?.offsets.slice() ?? new Float64Array(place.rows).fill(NEW)
  for (let row = 0; row < offsets.length; row++) {
    const isLive = file?.isLive(row) ?? true
    if (same === null) {
      if (!isLive) offsets[row] = NO_MESSAGE
    } else if (isLive && file !== null && same.file?.isLive(row) === false) offsets[row] = NEW
    else if (isLive) same.offsets[row] = SETTLED
  }
  return { place, file, offsets }
}

/** Moves offsets from the rows of `old` in `part` to equal rows of `young`. `part` and the offsets of `old` are views of one array. */
async function pairEqualRows(
  part: Float64Array,
  old: readonly Side[],
  young: readonly Side[],
  options: MatchRowsOptions,
  pause: () => Promise<void>,
): Promise<void> {
  const table = new RowHashes(part.length)
  for (const { place, file, offsets } of old) {
    const base = (offsets.byteOffset - part.byteOffset) / offsets.BYTES_PER_ELEMENT
    if (file === null || base >= part.length || base + offsets.length <= 0) continue
    const isInFile = isUnsettled(offsets)
    const isWanted = (row: number): boolean => base + row >= 0 && base + row < part.length && isInFile(row)
    const visit = (row: number, digest: Buffer): void => table.add(base + row, digest)
    await scanRows(file, { ...hashScan(options.fieldsBefore, place), isWanted, visit, pause })
  }
  table.link(part)
  for (const { place, file, offsets } of young) {
    const visit = (row: number, digest: Buffer): void => {
      const partner = table.take(digest)
      if (partner === NONE) return
      offsets[row] = part[partner]!
      part[partner] = SETTLED
    }
    if (file !== null)
      await scanRows(file, { ...hashScan(options.fieldsAfter, place), isWanted: row => offsets[row] === NEW, visit, pause })
  }
}

/**
 * Numbers the rows without an offset with the `spare` offsets (ascending), then new ones. Returns the next new offset. If there are more spare
 * offsets than rows, the greatest are used: a row that moves up may be read twice, but one that moves down may be missed.
 */
function numberRest(young: readonly Side[], spare: Float64Array, from: number): number {
  let wanted = 0
  for (const { offsets } of young) for (const offset of offsets) if (offset === NEW) wanted++
  let at = Math.max(0, spare.length - wanted)
  let next = from
  for (const { offsets } of young) {
    for (let row = 0; row < offsets.length; row++) if (offsets[row] === NEW) offsets[row] = at < spare.length ? spare[at++]! : next++
  }
  return next
}

function isUnsettled(offsets: Float64Array): (row: number) => boolean {
  return row => row < offsets.length && offsets[row] !== SETTLED
}

/** The hash depends neither on the order of the columns nor on their logical names, and null columns do not count. */
function hashScan(fields: readonly DeltaField[], place: ComparedFile): Pick<Scan<Buffer>, 'fields' | 'valuesOf'> {
  const canonical = fields.map(field => ({ ...field, name: field.physicalName })).sort((a, b) => (a.name < b.name ? -1 : 1))
  return {
    fields,
    valuesOf: vectors => {
      const documentAt = bytesOf(documentPrinter(canonical, vectors, place))
      return index => hash('sha1', documentAt(index)!, 'buffer')
    },
  }
}

const NONE = -1
const HASH_WORDS = 3

/** A chained hash table of row numbers by 96 bits of their hash, in typed arrays. */
class RowHashes {
  readonly #words: Uint32Array
  readonly #rows: Int32Array
  readonly #heads: Int32Array
  readonly #next: Int32Array
  #count = 0

  constructor(rows: number) {
    this.#words = new Uint32Array(rows * HASH_WORDS)
    this.#rows = new Int32Array(rows)
    this.#heads = new Int32Array(rows + 1).fill(NONE)
    this.#next = new Int32Array(rows)
  }

  add(row: number, digest: Buffer): void {
    for (let i = 0; i < HASH_WORDS; i++) this.#words[row * HASH_WORDS + i] = digest.readUInt32LE(i * 4)
    this.#rows[this.#count++] = row
  }

  /** Builds the chains, after all rows were added. In each, the row with the least offset comes first. */
  link(offsets: Float64Array): void {
    for (const row of this.#rows.subarray(0, this.#count).sort((a, b) => offsets[b]! - offsets[a]!)) {
      const bucket = this.#words[row * HASH_WORDS]! % this.#heads.length
      this.#next[row] = this.#heads[bucket]!
      this.#heads[bucket] = row
    }
  }

  /** Removes and returns the first row with this hash, or returns `NONE`. */
  take(digest: Buffer): number {
    const bucket = digest.readUInt32LE(0) % this.#heads.length
    for (let previous = NONE, row = this.#heads[bucket]!; row !== NONE; previous = row, row = this.#next[row]!) {
      let equal = 0
      while (equal < HASH_WORDS && this.#words[row * HASH_WORDS + equal] === digest.readUInt32LE(equal * 4)) equal++
      if (equal < HASH_WORDS) continue
      if (previous === NONE) this.#heads[bucket] = this.#next[row]!
      else this.#next[previous] = this.#next[row]!
      return row
    }
    return NONE
  }
}

function matchedFile(offsets: Float64Array): MatchedFile {
  const rows = offsets.length
  const start = offsets[0] ?? NO_MESSAGE
  const counts = start !== NO_MESSAGE && offsets.every((offset, row) => offset === start + row)
  if (counts) return { rows, first: start, last: start + rows - 1, offsets: null }
  let first = Infinity
  let last = NO_MESSAGE
  for (const offset of offsets) {
    if (offset === NO_MESSAGE) continue
    if (offset < first) first = offset
    if (offset > last) last = offset
  }
  return last === NO_MESSAGE ? { rows, first: NO_MESSAGE, last, offsets: null } : { rows, first, last, offsets: encodeOffsets(offsets) }
}
