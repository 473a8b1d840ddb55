/**
 * Makes the program for a template of the kind `jsonform` (`storage/values/json-forms/form.ts`). It reads the text as Bayou writes it:
 * without white space, and with the properties in their usual order. It declines all other templates, which the host then prints or
 * rejects.
 */
import {
  BACKSLASH,
  BRACE_CLOSE,
  BRACE_OPEN,
  BRACKET_CLOSE,
  BRACKET_OPEN,
  COLON,
  COMMA,
  QUOTE,
  byteAt,
  escapedLanes,
  startsWith,
} from '../bytes'
import { byteOf } from '../escapes'
import { skipString } from '../syntax'
import { Column, Path, Step, pathBelow, spellingOf } from './columns'
import { Container, Kind, NO_ELEMENTS, NO_MEMBERS, NO_TEXT, Part, Program, Text } from './program'
import { beginProgram, beginText, endText, hexText, program, programs, shortText, useColumn } from './program'

const PATH_LENGTH_MAX = 64

/** The position in the template. */
let at: usize = 0
/** After the first fault, `at` points to zeros, so that all loops end. */
const ZEROS = memory.data(32)

/** The template must be valid UTF-8, and be followed by two zero bytes. */
export function formProgram(start: usize, end: usize, root: Path): Program | null {
  at = start
  beginProgram()
  expect('jsonform {')
  if (skip('"prefix":')) program.prefix = prefix()
  if (skip('"before":')) program.before = textAndComma()
  if (skip('"after":')) program.after = textAndComma()
  expect('"root":{')
  program.root = container(root)
  expect('}')
  return at == end && program.root.kind == Kind.Object ? program : null
}

function decline(): void {
  at = ZEROS
}

function skip(text: string): bool {
  const isThere = startsWith(at, text)
  if (isThere) at += text.length
  return isThere
}

function expect(text: string): void {
  if (!skip(text)) decline()
}

/** Moves past a string, and returns its length with the quotes. */
function skipText(): usize {
  const start = at
  const end = byteAt(at) == QUOTE ? skipString(at) : 0
  if (end == 0) decline()
  else at = end
  return end == 0 ? 0 : end - start
}

function text(): Text {
  let to = beginText()
  let from = at + 1
  for (let isOpen = byteAt(at) == QUOTE; isOpen;) {
    const bytes = v128.load(from)
    v128.store(to, bytes)
    const plain = ctz(i8x16.bitmask(escapedLanes(bytes)) | 0x10000)
    from += plain
    to += plain
    if (plain == 16) continue
    if (byteAt(from) == QUOTE) {
      at = from + 1
      return endText(to)
    }
    const byte = byteAt(from) == BACKSLASH ? byteOf(byteAt(from + 1)) : 0
    store<u8>(to++, byte)
    from += 2
    isOpen = byte != 0
  }
  decline()
  return NO_TEXT
}

function textAndComma(): Text {
  const found = text()
  expect(',')
  return found
}

function prefix(): Text {
  const start = at
  const length = skipText()
  const bytes = length > 0 ? hexText(start + 1, start + length - 1) : null
  expect(',')
  if (!bytes) decline()
  return bytes ? bytes : NO_TEXT
}

/** Returns `parent` if the host declines. */
function below(parent: Path, step: Step, name: usize, length: usize): Path {
  const path = at != ZEROS ? pathBelow(parent, step, name, length) : null
  if (!path) decline()
  return path ? path : parent
}

function named(parent: Path): Path {
  const name = at
  return below(parent, Step.Column, name, skipText())
}

function columnOf(path: Path): Column | null {
  const column = path.column
  if (column && !useColumn(column)) decline()
  return column
}

/** Reads a form. `object` is set for a member. */
function part(path: Path, object: Path | null): Part {
  if (path.length > PATH_LENGTH_MAX) decline()
  const passedStart = program.repeatedEnd
  expect('{')
  const found: Part = skip('"spelling":') ? scalar(path, object) : container(path)
  found.depth = path.length
  found.passedStart = passedStart
  found.passedEnd = program.repeatedEnd
  return found
}

/** Reads the name of a spelling. */
function spelled(path: Path): Part {
  const found = programs.make<Part>()
  const name = at
  const length = skipText()
  const column = columnOf(path)
  const spelling = column && length > 0 ? spellingOf(column, name, length) : null
  found.column = column
  if (spelling) found.spelling = spelling
  else if (column) decline()
  return found
}

function scalar(path: Path, object: Path | null): Part {
  const found = spelled(path)
  if (skip(',"nanos":')) {
    const nanos = object && found.column ? columnOf(named(object)) : null
    found.beside = nanos
    if (!nanos || !nanos.isLong) decline()
  }
  expect('}')
  return found
}

function container(path: Path): Container {
  const found = programs.make<Container>()
  while (true) {
    if (skip('"members":[')) return members(found, path)
    if (skip('"element":')) return elements(found, path)
    if (skip('"keys":')) return pairs(found, path)
    if (skip('"open":')) found.open = textAndComma()
    else if (skip('"comma":')) found.comma = textAndComma()
    else if (skip('"close":')) found.close = textAndComma()
    else if (skip('"empty":')) found.empty = textAndComma()
    else if (skip('"colon":')) found.colon = textAndComma()
    else break
  }
  decline()
  return found
}

function ended(found: Container, kind: Kind): Container {
  const isList = kind == Kind.List
  found.kind = kind
  if (!isSet(found.open)) found.open = shortText(isList ? BRACKET_OPEN : BRACE_OPEN)
  if (!isSet(found.comma)) found.comma = shortText(COMMA)
  if (!isSet(found.close)) found.close = shortText(isList ? BRACKET_CLOSE : BRACE_CLOSE)
  if (!isSet(found.empty)) found.empty = isList ? NO_ELEMENTS : NO_MEMBERS
  if (!isSet(found.colon)) found.colon = shortText(COLON)
  expect('}')
  return found
}

function isSet(text: Text): bool {
  return changetype<usize>(text) != 0
}

function members(object: Container, path: Path): Container {
  if (!skip(']')) {
    let last: Part | null = null
    do {
      const next = member(path)
      if (last) last.next = next
      else object.first = next
      if (!object.column) object.column = next.column
      last = next
    } while (skip(','))
    expect(']')
  }
  if (skip(',"anchor":[')) {
    let anchor = named(path)
    while (skip(',')) anchor = named(anchor)
    expect(']')
    object.beside = columnOf(anchor)
    if (object.beside) object.column = object.beside
  }
  return ended(object, Kind.Object)
}

function member(object: Path): Part {
  expect('{"key":')
  const key = text()
  let found: Part
  if (skip(',"column":')) {
    const path = named(object)
    expect(',"form":')
    found = part(path, object)
  } else found = programs.make<Part>()
  found.key = key
  if (skip(',"otherwise":')) found.otherwise = text()
  expect('}')
  return found
}

function elements(list: Container, path: Path): Container {
  const element = part(below(path, Step.Element, 0, 0), null)
  list.first = element
  list.column = element.column
  list.repetition = path.repetition + 1
  return ended(list, Kind.List)
}

function pairs(map: Container, path: Path): Container {
  const keys = below(path, Step.Key, 0, 0)
  const passedStart = program.repeatedEnd
  const key = spelled(keys)
  if (!key.column) decline()
  key.depth = keys.length
  key.passedStart = passedStart
  key.passedEnd = program.repeatedEnd
  expect(',"values":')
  key.next = part(below(path, Step.Value, 0, 0), null)
  map.first = key
  map.column = key.column
  map.repetition = path.repetition + 1
  return ended(map, Kind.Map)
}
