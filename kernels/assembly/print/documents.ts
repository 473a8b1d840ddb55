/**
 * Prints the documents of rows by their programs, as `storage/values/json-forms/form-printer.ts` does. Each function returns the end of
 * its text, or 0 if a value does not end before `limit`.
 */
import { FALSE_WORD, QUOTE, TRUE_WORD, byteAt, copy } from '../bytes'
import { writeSigned } from '../digits'
import { isOtherJson } from '../syntax'
import { Column, Spelling, Way } from './columns'
import { writeDouble, writeFixed } from './doubles'
import { printOther } from './print-host'
import { Container, Kind, NULL_TEXT, Part, Program, Text } from './program'
import { writeString } from './strings'
import { writeDate, writeEpoch, writeTime } from './times'

let row = 0
/** The memory after this has space for all texts of a template, so one check for each value, and one for the document, are enough. */
let limit: usize = 0

/**
 * Prints the rows from `from` on, one after the other from `start`, until the output reaches `enough`. `templateOf` has the id of each
 * row's template, and `programOf` the program of each id, or a number below 2. `ends` gets the end of each value, counted from `origin`.
 * Returns the first row that was not printed.
 */
export function printRows(
  from: i32,
  to: i32,
  templateOf: usize,
  programOf: usize,
  origin: usize,
  start: usize,
  enough: usize,
  end: usize,
  ends: usize,
): i32 {
  let at = start
  limit = end
  for (row = from; row < to && at < enough; row++) {
    const program = load<usize>(programOf + load<u32>(templateOf + (row << 2)) * 4)
    at = program < 2 ? 0 : document(changetype<Program>(program), at)
    if (at == 0) break
    store<u32>(ends + ((row - from) << 2), at - origin)
  }
  return row
}

function document(program: Program, start: usize): usize {
  for (let next = program.repeated; next < program.repeatedEnd; next += 4) {
    const column = load<Column>(next)
    column.at = load<i32>(column.firstEntries + (row << 2))
  }
  const end = members(program.root, write(write(start, program.prefix), program.before))
  const last = end == 0 ? 0 : write(end, program.after)
  return hasFailed(last) ? 0 : last
}

/** Whether the end of a text is 0 or beyond the limit. */
function hasFailed(end: usize): bool {
  return end - 1 >= limit
}

function write(at: usize, text: Text): usize {
  return copy(at, text.bytes, text.length)
}

function entryOf(column: Column): i32 {
  return select<i32>(column.at, row, column.repetitions != 0)
}

function levelOf(column: Column | null): u32 {
  if (!column) return 0
  const entry = entryOf(column)
  return entry < column.entries ? byteAt(column.levels + entry) : 0
}

function isNull(part: Part): bool {
  return !part.column || levelOf(part.column) < part.depth
}

function pass(part: Part): void {
  for (let next = part.passedStart; next < part.passedEnd; next += 4) load<Column>(next).at++
}

function members(object: Container, start: usize): usize {
  let at = start
  let separator = object.open
  let closing = object.empty
  for (let next = object.first; next;) {
    const member: Part = next
    next = member.next
    const otherwise = member.otherwise
    const hasNull = isNull(member)
    if (hasNull) pass(member)
    if (hasNull && !otherwise) continue
    at = write(write(at, separator), member.key)
    at = hasNull ? write(at, changetype<Text>(otherwise)) : value(member, at)
    if (hasFailed(at)) return 0
    separator = object.comma
    closing = object.close
  }
  const anchor = object.beside
  if (anchor) anchor.at++
  return write(at, closing)
}

/** Prints a list or a map. */
function items(container: Container, start: usize): usize {
  const column = changetype<Column>(container.column)
  if (levelOf(column) == container.depth) {
    pass(container)
    return write(start, container.empty)
  }
  const first = changetype<Part>(container.first)
  let at = write(start, container.open)
  while (true) {
    at = item(first, at)
    if (at != 0 && container.kind == Kind.Map) at = item(changetype<Part>(first.next), write(at, container.colon))
    if (hasFailed(at)) return 0
    if (column.at >= column.entries || byteAt(column.repetitions + column.at) != container.repetition) return write(at, container.close)
    at = write(at, container.comma)
  }
}

function item(part: Part, at: usize): usize {
  if (!isNull(part)) return value(part, at)
  pass(part)
  return write(at, NULL_TEXT)
}

/** Prints a value that is not null. */
function value(part: Part, at: usize): usize {
  if (part.kind != Kind.Scalar)
    return part.kind == Kind.Object ? members(changetype<Container>(part), at) : items(changetype<Container>(part), at)
  const column = changetype<Column>(part.column)
  const spelling = part.spelling
  const entry = entryOf(column)
  column.at = entry + 1
  const nanos = part.beside ? nanosOf(changetype<Column>(part.beside), part.depth) : 0
  store<u8>(at, QUOTE)
  const end = scalar(column, entry, nanos, spelling, at + usize(spelling.isQuoted))
  if (end == 0) return printOther(spelling.id, entry, nanos, at)
  store<u8>(end, QUOTE)
  return end + usize(spelling.isQuoted)
}

function nanosOf(column: Column, depth: u32): u32 {
  const nanos = levelOf(column) == depth ? load<u32>(column.words + (entryOf(column) << 3)) % 1000 : 0
  column.at++
  return nanos
}

function scalar(column: Column, entry: i32, nanos: u32, spelling: Spelling, at: usize): usize {
  const word = column.words + (entry << 2)
  const words = column.words + (entry << 3)
  switch (spelling.way) {
    case Way.Text:
    case Way.Json:
    case Way.TextOrJson:
      return text(column, entry, spelling, at)
    case Way.Long:
      return writeSigned(at, load<i64>(words))
    case Way.Integer:
      return writeSigned(at, load<i32>(word))
    case Way.Boolean: {
      const isTrue = load<u32>(word) != 0
      store<u64>(at, select<u64>(TRUE_WORD, FALSE_WORD, isTrue))
      return at + 5 - usize(isTrue)
    }
    case Way.Double:
    case Way.Float:
      return writeDouble(at, load<f64>(words), spelling.way == Way.Float)
    case Way.Java: {
      const size = abs(load<f64>(words))
      return size == 0 || (size >= 1e-3 && size < 1e7) ? writeDouble(at, load<f64>(words), true) : 0
    }
    case Way.Fixed:
      return writeFixed(at, load<f64>(words), spelling.places)
    case Way.Time:
      return writeTime(at, load<i64>(words), nanos, spelling)
    case Way.Date:
      return writeDate(at, load<i32>(word))
    case Way.Epoch:
      return writeEpoch(at, load<i64>(words), nanos, spelling.places)
    default:
      return 0
  }
}

function text(column: Column, entry: i32, spelling: Spelling, at: usize): usize {
  const start = load<u32>(column.starts + (entry << 2))
  const length = load<u32>(column.ends + (entry << 2)) - start
  if (u64(at) + u64(length) * 6 > u64(limit)) return 0
  const from = column.bytes + start
  if (spelling.way != Way.Text) {
    const end = copy(at, from, length)
    if (spelling.way == Way.Json || isOtherJson(at, end)) return end
  }
  return writeString(at, from, length, spelling.style)
}
