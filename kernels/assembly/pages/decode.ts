/**
 * Decodes the pages of a leaf into a `Column`, as `storage/parquet/format/column-reader.ts` does. It knows only the encodings that Bayou
 * writes. Pages may be damaged: each function returns false for anything unexpected, and the host then decodes the leaf or reports it.
 *
 * Source: Parquet format, "Data Pages" and "Encodings".
 */
import { byteAt } from '../bytes'
import { Column } from '../print/columns'
import { beginInput, hasBytes, input, inputEnd, readDeltas, readIndexes, readLevels, skipBytes } from './encodings'

/** The bytes of a value in the column's words. */
export enum Size {
  Text = 0,
  /** A boolean takes four. */
  Bit = 1,
  Word = 4,
  Words = 8,
}

/** The enum `Encoding` of parquet.thrift. */
const PLAIN = 0
const DELTA_BINARY_PACKED = 5
const DELTA_LENGTH_BYTE_ARRAY = 6
const RLE_DICTIONARY = 8

let column = changetype<Column>(0)
let size = Size.Text
let definitionMax: u32 = 0
let repetitionMax: u32 = 0
/** The entries that are decoded so far. */
let done = 0
/** The address and end of each string of the dictionary. */
let dictionary: usize = 0
let dictionaryLength: u32 = 0

/** The arrays of the column must have space for all its entries. Its strings stay in their pages, so its `bytes` must be 0. */
export function beginLeaf(into: Column, ofValues: Size, ofDefinitions: u32, ofRepetitions: u32): void {
  column = into
  size = ofValues
  definitionMax = ofDefinitions
  repetitionMax = ofRepetitions
  done = dictionaryLength = 0
}

/** `table` has eight bytes for each of the `count` strings. */
export function decodeDictionary(start: usize, end: usize, count: u32, table: usize): bool {
  beginInput(start, end)
  for (let i: u32 = 0; i < count; i++) {
    const length = load<u32>(input)
    if (!skipBytes(4)) return false
    store<u32>(table + i * 8, input)
    if (!skipBytes(length)) return false
    store<u32>(table + i * 8, input, 4)
  }
  dictionary = table
  dictionaryLength = count
  return size == Size.Text
}

export function decodePage(start: usize, end: usize, entries: i32, encoding: i32): bool {
  if (entries < 0 || entries > column.entries - done) return false
  const levels = column.levels + done
  beginInput(start, end)
  if (repetitionMax > 0 && readLevels(repetitionMax, entries, column.repetitions + done) < 0) return false
  const count = readLevels(definitionMax, entries, levels)
  if (count < 0 || !decodeValues(count, encoding)) return false
  if (size == Size.Text) {
    spread<u32>(column.starts + done * 4, count, levels, entries)
    spread<u32>(column.ends + done * 4, count, levels, entries)
  } else if (size == Size.Words) spread<u64>(column.words + done * 8, count, levels, entries)
  else spread<u32>(column.words + done * 4, count, levels, entries)
  done += entries
  return true
}

function decodeValues(count: i32, encoding: i32): bool {
  if (size == Size.Text) return encoding == RLE_DICTIONARY ? takeStrings(count) : encoding == DELTA_LENGTH_BYTE_ARRAY && findStrings(count)
  const words = column.words + done * (size == Size.Words ? 8 : 4)
  if (encoding == DELTA_BINARY_PACKED && size == Size.Word) return readDeltas<u32>(count, words)
  if (encoding == DELTA_BINARY_PACKED && size == Size.Words) return readDeltas<u64>(count, words)
  if (encoding != PLAIN || !hasBytes(size == Size.Bit ? (count + 7) >> 3 : u64(count) * size)) return false
  if (size == Size.Bit) for (let i = 0; i < count; i++) store<u32>(words + i * 4, (byteAt(input + (i >> 3)) >> (i & 7)) & 1)
  else memory.copy(words, input, count * size)
  return true
}

function takeStrings(count: i32): bool {
  const starts = column.starts + done * 4
  const ends = column.ends + done * 4
  if (dictionaryLength == 0 || (count > 0 && !readIndexes(count, starts))) return false
  for (let i = 0; i < count * 4; i += 4) {
    const index = load<u32>(starts + i)
    if (index >= dictionaryLength) return false
    store<u32>(starts + i, load<u32>(dictionary + index * 8))
    store<u32>(ends + i, load<u32>(dictionary + index * 8, 4))
  }
  return true
}

function findStrings(count: i32): bool {
  const starts = column.starts + done * 4
  const ends = column.ends + done * 4
  if (!readDeltas<u32>(count, ends)) return false
  let at = u64(input)
  for (let i = 0; i < count * 4; i += 4) {
    store<u32>(starts + i, u32(at))
    at += load<u32>(ends + i)
    store<u32>(ends + i, u32(at))
  }
  return at <= u64(inputEnd)
}

/** Moves the first `count` values to the entries that have one. It begins at the end, so that no value is overwritten before it has moved. */
function spread<T>(values: usize, count: i32, levels: usize, entries: i32): void {
  for (let entry = entries - 1, left = count; left > 0 && left <= entry; entry--) {
    store<T>(values + entry * sizeof<T>(), load<T>(values + (left - 1) * sizeof<T>()))
    left -= i32(byteAt(levels + entry) == definitionMax)
  }
}

/** Checks that the pages had all entries and `rows` rows. `depth` is above the greatest definition level for the keys of a map. */
export function endLeaf(rows: i32, depth: u32): bool {
  if (done != column.entries) return false
  if (depth != definitionMax)
    for (let at = column.levels; at < column.levels + done; at++) if (byteAt(at) == definitionMax) store<u8>(at, depth)
  if (repetitionMax == 0) return done == rows
  let row = 0
  for (let entry = 0; entry < done && row <= rows; entry++) {
    store<i32>(column.firstEntries + row * 4, entry)
    row += i32(byteAt(column.repetitions + entry) == 0)
  }
  return row == rows && (done == 0 || byteAt(column.repetitions) == 0)
}
