/**
 * Makes the program for a template with marks (`storage/values/json/template.ts`): one object, whose members are the marks with the texts
 * before them.
 */
import { BRACE_CLOSE, BRACE_OPEN, QUOTE, byteAt, startsWith } from '../bytes'
import { skipString } from '../syntax'
import { Path, Step, pathBelow, spellingOf } from './columns'
import { Container, Kind, NO_TEXT, NULL_TEXT, Part, Program, beginProgram, hexText, program, programs, textOf, useColumn } from './program'

const MARK: u32 = 0x3f
const NESTING_MAX = 32
/** The host looks no further for the end of a prefix. */
const HEAD_BYTES_MAX: usize = 64
/** The paths of the objects that are open. */
const OBJECTS = memory.data(NESTING_MAX * 4)

/** The template must be followed by two zero bytes. */
export function markProgram(start: usize, end: usize, root: Path): Program | null {
  beginProgram()
  const document = programs.make<Container>()
  let from = startsWith(start, 'json ') ? readPrefix(start) : start
  if (from == 0) return null
  let last: Part | null = null
  let field: Path | null = root
  let depth = 0
  for (let at = from; at < end;) {
    const byte = byteAt(at++)
    if (byte == QUOTE) {
      const name = at - 1
      at = skipString(name)
      field = at != 0 && depth > 0 ? pathBelow(load<Path>(OBJECTS + (depth - 1) * 4), Step.Field, name, at - name) : null
      if (!field) return null
    } else if (byte == BRACE_OPEN) {
      if (!field || depth == NESTING_MAX) return null
      store<Path>(OBJECTS + depth++ * 4, field)
      field = null
    } else if (byte == BRACE_CLOSE) {
      if (depth-- == 0) return null
      field = null
    } else if (byte == MARK) {
      const member = field && depth > 0 ? memberOf(field, from, at) : null
      if (!member) return null
      if (last) last.next = member
      else document.first = member
      last = member
      field = null
      from = at += usize(isLetter(byteAt(at)))
    }
  }
  document.kind = Kind.Object
  document.open = document.comma = NO_TEXT
  document.close = document.empty = textOf(from, end)
  program.root = document
  return program
}

/** Reads `json <prefix in hex> `, and returns its end or 0. */
function readPrefix(start: usize): usize {
  const first = start + 5
  let end = first
  while (byteAt(end) > 0x20) end++
  const prefix = end > first && end < start + HEAD_BYTES_MAX && byteAt(end) == 0x20 ? hexText(first, end) : null
  if (prefix) program.prefix = prefix
  return prefix ? end + 1 : 0
}

/** `a`, `f`, `h` or `j`. */
function isLetter(byte: u32): bool {
  return byte == 0x61 || byte == 0x66 || byte == 0x68 || byte == 0x6a
}

/** The member's text begins at `from`, and `letter` is the address after its question mark. */
function memberOf(path: Path, from: usize, letter: usize): Part | null {
  const member = programs.make<Part>()
  const column = path.column
  member.key = textOf(from, letter - 1)
  member.otherwise = NULL_TEXT
  if (!column) return member
  const spelling = spellingOf(column, letter - 1, 1 + usize(isLetter(byteAt(letter))))
  if (!spelling || !useColumn(column)) return null
  member.column = column
  member.depth = path.length
  member.spelling = spelling
  return member
}
