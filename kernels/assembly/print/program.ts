/** A *program* is a template as a tree of parts that point to their columns. Making one takes a single pass over the template. */
import { Area } from '../area'
import { byteAt, copy } from '../bytes'
import { hexDigit } from '../escapes'
import { Column, Spelling } from './columns'

/** The bytes follow the length. */
@unmanaged
export class Text {
  length: usize

  get bytes(): usize {
    return changetype<usize>(this) + offsetof<Text>()
  }
}

export enum Kind {
  Scalar,
  Object,
  List,
  Map,
}

/** A value of the documents. */
@unmanaged
export class Part {
  kind: Kind
  /** The value is null if this column is missing, or if its level is below `depth`. */
  column: Column | null
  depth: u32
  /** For a member: the text up to its value, the text in place of a null, and the next member. */
  key: Text
  otherwise: Text | null
  next: Part | null
  /** The repeated columns that have one entry for a null or empty value, as a range of `Program.repeated`. */
  passedStart: usize
  passedEnd: usize
  spelling: Spelling
  /** The column with the nanoseconds of a time, or the anchor of an object. */
  beside: Column | null
}

@unmanaged
export class Container extends Part {
  /** The first member of an object, the element of a list, or the key of a map, whose `next` is the value. */
  first: Part | null
  /** The repetition level of further elements. */
  repetition: u32
  open: Text
  comma: Text
  close: Text
  empty: Text
  colon: Text
}

@unmanaged
export class Program {
  prefix: Text
  before: Text
  root: Container
  after: Text
  /** The addresses of the repeated columns. */
  repeated: usize
  repeatedEnd: usize
}

/** A program takes at most this many times the bytes of its template, whose shortest member is `"":?`. */
const GROWTH_MAX: usize = 16
const PROGRAM_BYTES_MIN: usize = 1024

export let programs = changetype<Area>(0)
/** The program that is being made. */
export let program = changetype<Program>(0)
let templateNumber = 0
let columnsMax: usize = 0

const SHORT_TEXTS = memory.data(128 * 8 + 16)
export const NO_TEXT = changetype<Text>(memory.data<u32>([0]))
export const NULL_TEXT = changetype<Text>(memory.data<u32>([4, 0x6c6c756e]))
export const NO_MEMBERS = changetype<Text>(memory.data<u32>([2, 0x7d7b]))
export const NO_ELEMENTS = changetype<Text>(memory.data<u32>([2, 0x5d5b]))

/** Forgets all programs. The new ones use the memory from `start` to `end`, and at most `columns` columns each. */
export function beginPrograms(start: usize, end: usize, columns: usize): void {
  programs = Area.over(start, end)
  columnsMax = columns
}

export function hasSpaceFor(templateLength: usize): bool {
  return programs.free > templateLength * GROWTH_MAX + columnsMax * 4 + PROGRAM_BYTES_MIN
}

export function beginProgram(): void {
  templateNumber++
  program = programs.make<Program>()
  program.prefix = program.before = program.after = NO_TEXT
  program.repeated = program.repeatedEnd = programs.at
  programs.skip(columnsMax * 4)
}

/** Returns false if the template has used the column before. */
export function useColumn(column: Column): bool {
  if (column.lastTemplate == templateNumber) return false
  column.lastTemplate = templateNumber
  if (column.repetitions != 0) {
    store<Column>(program.repeatedEnd, column)
    program.repeatedEnd += 4
  }
  return true
}

/** Returns the address for the bytes of the next text. The caller writes them, and calls `endText`. */
export function beginText(): usize {
  return programs.at + offsetof<Text>()
}

export function endText(end: usize): Text {
  const text = changetype<Text>(programs.at)
  text.length = end - text.bytes
  programs.skip(offsetof<Text>() + text.length)
  return text
}

export function textOf(start: usize, end: usize): Text {
  return endText(copy(beginText(), start, end - start))
}

/** The text of one ASCII character. */
export function shortText(byte: u32): Text {
  const at = SHORT_TEXTS + byte * 8
  store<u64>(at, 1 | (u64(byte) << 32))
  return changetype<Text>(at)
}

/** Returns the bytes of pairs of hexadecimal digits as a text, or null if the digits are not in lower case. */
export function hexText(start: usize, end: usize): Text | null {
  let to = beginText()
  for (let at = start; at < end; at += 2) {
    const byte = (hexDigit(byteAt(at)) << 4) | hexDigit(byteAt(at + 1))
    if (byte < 0) return null
    store<u8>(to++, byte)
  }
  return endText(to)
}
