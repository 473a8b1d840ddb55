/** The decoded columns of the rows that are printed, and the names by which templates find them. The host adds both on demand. */
import { Area } from '../area'
import { TextTable } from '../text-table'
import { findPath, findSpelling } from './print-host'

/** A leaf column, with the arrays of `LeafValues` in `storage/values/leaf-column.ts`. */
@unmanaged
export class Column {
  id: i32
  isLong: bool
  /** Entries from here on are null. */
  entries: i32
  levels: usize
  words: usize
  starts: usize
  ends: usize
  bytes: usize
  /** 0 outside lists and maps. */
  repetitions: usize
  firstEntries: usize
  /** The next entry, in a list or map. */
  at: i32
  /** The number of the last template that has used the column. */
  lastTemplate: i32
}

export enum Step {
  /** The name of a column, in a form. */
  Column,
  /** The name of a field, in a template with marks. */
  Field,
  Element,
  Key,
  Value,
}

/** A path of names, which may lead to a leaf. */
@unmanaged
export class Path {
  id: i32
  length: i32
  /** The number of its lists and maps. */
  repetition: i32
  column: Column | null
}

export enum Way {
  Other,
  Text,
  Json,
  TextOrJson,
  Long,
  Integer,
  Boolean,
  Double,
  Float,
  Java,
  Fixed,
  Time,
  Date,
  Epoch,
}

/** How the values of a column are written: see `storage/values/kernel/spellings.ts`. */
@unmanaged
export class Spelling {
  id: i32
  way: Way
  isQuoted: bool
  style: u32
  /** The decimal places of a number, of a time, or of the second in the unit of an epoch. */
  places: i32
  /** If not 0, a time has the least multiple of this many places that it needs. */
  step: i32
  omitsSeconds: bool
  separator: u32
  offset: i32
  zone: usize
  zoneLength: usize
}

const TABLE_BITS = 14
/** The free bytes that a lookup needs besides its text. */
const LOOKUP_BYTES: usize = 1024

let area = changetype<Area>(0)
let names = changetype<TextTable>(0)

/** Forgets all columns. The new ones use the memory from `start` to `end`. */
export function beginColumns(start: usize, end: usize): void {
  area = Area.over(start, end)
  names = TextTable.create(area, TABLE_BITS)
}

/** A repeated column must have an entry in `firstEntries` for each row. */
export function newColumn(
  id: i32,
  isLong: bool,
  entries: i32,
  levels: usize,
  words: usize,
  starts: usize,
  ends: usize,
  bytes: usize,
  repetitions: usize,
  firstEntries: usize,
): Column {
  const column = area.make<Column>()
  column.id = id
  column.isLong = isLong
  column.entries = entries
  column.levels = levels
  column.words = words
  column.starts = starts
  column.ends = ends
  column.bytes = bytes
  column.repetitions = repetitions
  column.firstEntries = firstEntries
  return column
}

export function newPath(id: i32, length: i32, repetition: i32, column: Column | null): Path {
  const path = area.make<Path>()
  path.id = id
  path.length = length
  path.repetition = repetition
  path.column = column
  return path
}

/** The caller writes the text of a time's zone to `zoneOf`. */
export function newSpelling(
  id: i32,
  way: Way,
  isQuoted: bool,
  style: u32,
  places: i32,
  step: i32,
  omitsSeconds: bool,
  separator: u32,
  offset: i32,
  zoneLength: usize,
): Spelling {
  const spelling = area.make<Spelling>()
  spelling.id = id
  spelling.way = way
  spelling.isQuoted = isQuoted
  spelling.style = style
  spelling.places = places
  spelling.step = step
  spelling.omitsSeconds = omitsSeconds
  spelling.separator = separator
  spelling.offset = offset
  spelling.zone = area.take(zoneLength)
  spelling.zoneLength = zoneLength
  return spelling
}

export function zoneOf(spelling: Spelling): usize {
  return spelling.zone
}

export function pathBelow(parent: Path, step: Step, text: usize, length: usize): Path | null {
  const owner = changetype<usize>(parent) + usize(step)
  let path = names.find(owner, text, length)
  if (path == 0 && area.free > length + LOOKUP_BYTES) {
    path = findPath(parent.id, step, text, length)
    if (path != 0) names.add(owner, text, length, path)
  }
  return changetype<Path | null>(path)
}

export function spellingOf(column: Column, text: usize, length: usize): Spelling | null {
  const owner = changetype<usize>(column)
  let spelling = names.find(owner, text, length)
  if (spelling == 0 && area.free > length + LOOKUP_BYTES) {
    spelling = findSpelling(column.id, text, length)
    if (spelling != 0) names.add(owner, text, length, spelling)
  }
  return changetype<Spelling | null>(spelling)
}
