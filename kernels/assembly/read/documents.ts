/**
 * Puts a JSON document into its columns and writes its trace, as `storage/values/json-forms/slot-filler.ts` does. Each function returns
 * the end of what it has read, or 0 to decline the document.
 */
import { BRACE_OPEN, BRACKET_OPEN, COMMA, NULL_WORD, QUOTE, TRUE_WORD, byteAt, isFalseAt, isSame } from '../bytes'
import { isUtf8, skipColon, skipKey, skipSpace, skipValue } from '../syntax'
import { Leaf } from './leaf'
import { addMapKey, beginMap, forgetMaps } from './map-keys'
import { readDouble, readWhole, wholeRead } from './numbers'
import { Counted, Key, Member, Plan, Slot, Way } from './plan'
import { BARE } from './proofs'
import { noteWidth, readScalar, readWithoutColumn } from './read-host'
import { readJsonText, readString } from './strings'
import { readDate, readDays, readEpoch, readTime, timeRead } from './times'
import { Mark, NO_ELEMENTS_ID, NO_MEMBERS_ID, NULL_ID, Token } from './trace'

/** As `rowEntriesMax` in `storage/values/repeats.ts`. */
const ROW_ENTRIES_MAX: usize = 1 << 22
/** The trace has this much space left after each check, for the tokens that end the open containers. */
const TRACE_SLACK: usize = 4096

let plan = changetype<Plan>(0)
let row = 0
let entries: usize = 0
let nextToken: usize = 0
let tokensEnd: usize = 0
let isUnprintable = false
let hasCalledHost = false

/** Returns the end of the trace, plus 1 if no form can print the document. Meanwhile, the two bytes at `end` are zeros. */
export function readDocument(ofReader: Plan, start: usize, end: usize, atRow: i32, trace: usize, traceEnd: usize): usize {
  plan = ofReader
  row = atRow
  entries = 0
  nextToken = trace
  tokensEnd = traceEnd - TRACE_SLACK
  isUnprintable = hasCalledHost = false
  const after = load<u16>(end)
  store<u16>(end, 0)
  forgetMaps()
  const hasByteOrderMark = (load<u32>(start) & 0xffffff) == 0xbfbbef
  const at = skipSpace(hasByteOrderMark ? start + 3 : start)
  const to = byteAt(at) == BRACE_OPEN ? container(plan.root, newToken(0, 0, at), 0) : 0
  const isWhole = to != 0 && skipSpace(to) == end
  store<u16>(end, after)
  return isWhole ? nextToken + usize(isUnprintable) : 0
}

function newToken(lead: u32, key: u32, start: usize): Token {
  const token = changetype<Token>(nextToken)
  nextToken += offsetof<Token>()
  token.lead = lead
  token.key = key
  token.start = start
  return token
}

/** Returns 0 if the plan lacks the text. */
function textId(start: usize, end: usize): u32 {
  return end - start == 1 ? byteAt(start) : u32(plan.texts.find(0, start, end - start))
}

/** Gives each leaf of the slot a null of this level. */
function nulls(slot: Slot, level: u32, repetition: u32): bool {
  for (let next = slot.leaves; next < slot.leavesEnd; next += 4) {
    const leaf = load<Leaf>(next)
    const entry = leaf.nextEntry(row, repetition)
    if (entry < 0) return false
    leaf.setLevel(entry, level)
  }
  return true
}

function value(slot: Slot, token: Token, repetition: u32): usize {
  if (load<u32>(token.start) == NULL_WORD)
    return nulls(slot, slot.depth - 1, repetition) ? token.complete(Mark.Literal, NULL_ID, token.start + 4) : 0
  if (slot.way >= Way.Object) return container(slot, token, repetition)
  const leaf = changetype<Leaf>(slot.leaf)
  const entry = leaf.nextEntry(row, repetition)
  if (entry < 0) return 0
  token.entry = entry
  token.nanos = 0
  const end = scalar(slot, leaf, entry, token, repetition)
  if (end != 0) return end
  hasCalledHost = true
  return readScalar(slot.id, entry, changetype<usize>(token), repetition)
}

/** Stores nothing if it returns 0. */
function scalar(slot: Slot, leaf: Leaf, entry: i32, token: Token, repetition: u32): usize {
  const at = token.start
  switch (slot.way) {
    case Way.Text: {
      const first = byteAt(at)
      if (first == QUOTE) return text(leaf, entry, token)
      const counted = first == BRACE_OPEN || first == BRACKET_OPEN ? Counted.All : Counted.Scalars
      return slot.counted < counted ? readJsonText(leaf, entry, token) : 0
    }
    case Way.Long: {
      const end = readWhole(token, slot.hasHint)
      if (end != 0) leaf.setWords(entry, wholeRead)
      return end
    }
    case Way.Integer: {
      const end = readWhole(token, slot.hasHint)
      return wholeRead == i64(i32(wholeRead)) ? word(leaf, entry, i32(wholeRead), end) : 0
    }
    case Way.Boolean: {
      const isTrue = load<u32>(at) == TRUE_WORD
      return isTrue || isFalseAt(at) ? word(leaf, entry, i32(isTrue), token.complete(Mark.Scalar, BARE, at + 5 - usize(isTrue))) : 0
    }
    case Way.Double:
      return readDouble(leaf, entry, token)
    case Way.Date:
    case Way.Days: {
      const end = slot.way == Way.Date ? readDate(token) : readDays(token)
      return word(leaf, entry, i32(timeRead), end)
    }
    case Way.Time:
    case Way.Epoch: {
      const end = slot.way == Way.Time ? readTime(token, slot.hasHint) : readEpoch(token, slot.places)
      if (end == 0 || !storeNanos(slot.nanos, token.nanos, repetition)) return 0
      leaf.setWords(entry, timeRead)
      return end
    }
    default:
      return 0
  }
}

function text(leaf: Leaf, entry: i32, token: Token): usize {
  const end = readString(leaf, entry, token)
  if (end != 0 && token.detail == 0) isUnprintable = true
  return end
}

function word(leaf: Leaf, entry: i32, found: i32, end: usize): usize {
  if (end != 0) leaf.setWord(entry, found)
  return end
}

function storeNanos(leaf: Leaf | null, nanos: u32, repetition: u32): bool {
  if (!leaf) return nanos == 0
  const entry = leaf.nextEntry(row, repetition)
  if (entry >= 0) leaf.setWords(entry, nanos)
  return entry >= 0
}

/** Reads an object, a list or a map. In ASCII, `}` and `]` are two after `{` and `[`. */
function container(slot: Slot, token: Token, repetition: u32): usize {
  const start = token.start
  const open = byteAt(start)
  if (open != BRACE_OPEN && open != BRACKET_OPEN) return 0
  const first = skipSpace(start + 1)
  if (byteAt(first) == open + 2) {
    const id = emptyId(start, first + 1)
    return id != 0 && (slot.depth == 0 || nulls(slot, slot.depth, repetition)) ? token.complete(Mark.Empty, id, first + 1) : 0
  }
  if ((open == BRACKET_OPEN) != (slot.way == Way.List)) return 0
  token.mark = Mark.Open
  const last = slot.way == Way.Object ? members(slot, start, first, repetition) : items(slot, start, first, repetition)
  if (last == 0) return 0
  const end = skipSpace(last) + 1
  const id = byteAt(end - 1) == open + 2 ? textId(last, end) : 0
  return id == 0 ? 0 : newToken(id, 0, end).complete(Mark.Close, 0, end)
}

function emptyId(start: usize, end: usize): u32 {
  return end - start > 2 ? textId(start, end) : byteAt(start) == BRACE_OPEN ? NO_MEMBERS_ID : NO_ELEMENTS_ID
}

/** Returns where the next item begins, or 0 if no comma follows the value that ends at `last`. */
function afterComma(last: usize): usize {
  if ((load<u16>(last) as u32) == (COMMA | (QUOTE << 8))) return last + 1
  const at = skipSpace(last)
  return byteAt(at) == COMMA ? skipSpace(at + 1) : 0
}

function keyAt(object: Slot, expected: Key | null, at: usize): Key | null {
  if (expected) {
    const length = expected.length
    if (isSame(expected.text, at, length)) if (byteAt(at + length) > 0x20) return expected
  }
  const end = skipKey(at)
  return changetype<Key | null>(end == 0 ? 0 : plan.texts.find(changetype<usize>(object), at, end - at))
}

/** The object begins at `start`, and its first member at `first`. Returns the end of the last value. */
function members(slot: Slot, start: usize, first: usize, repetition: u32): usize {
  const object = ++plan.objects
  let link = changetype<usize>(slot) + offsetof<Slot>('first')
  let last = start
  let width = 0
  let filled: usize = 0
  for (let at = first; at != 0; at = afterComma(last), width++) {
    const key = keyAt(slot, load<Key | null>(link), at)
    const lead = textId(last, at)
    if (!key) return 0
    if (lead == 0) return 0
    if (nextToken > tokensEnd) return 0
    store<Key>(link, key)
    link = changetype<usize>(key) + offsetof<Key>('next')
    const member = key.member
    const inner = member.slot
    if (member.lastObject != object) filled += inner ? 4 : 0
    else if (!takeBack(inner, slot.repetition - 1)) return 0
    member.lastObject = object
    const token = newToken(lead, key.id, at + key.length)
    last = inner ? value(inner, token, repetition) : withoutColumn(member, token)
    if (last == 0) return 0
  }
  if (width > slot.widest) noteWidth(slot.id, (slot.widest = width))
  if (slot.leaf) return nulls(slot, slot.depth, repetition) ? last : 0
  if (slot.depth == 0 || slot.members + filled == slot.membersEnd) return last
  for (let next = slot.members; next < slot.membersEnd; next += 4) {
    const member = load<Member>(next)
    if (member.lastObject != object && !nulls(changetype<Slot>(member.slot), slot.depth, repetition)) return 0
  }
  return last
}

/** Forgets the value of a field that comes again. Returns false if the host may have noted something about it. */
function takeBack(slot: Slot | null, repetition: u32): bool {
  isUnprintable = true
  if (slot) for (let next = slot.leaves; next < slot.leavesEnd; next += 4) load<Leaf>(next).takeBack(row, repetition)
  return !hasCalledHost
}

function withoutColumn(member: Member, token: Token): usize {
  const at = token.start
  if (load<u32>(at) == NULL_WORD) return token.complete(Mark.Literal, NULL_ID, at + 4)
  const end = skipValue(at, 0)
  if (end == 0 || !isUtf8(at, end)) return 0
  if (member.wasEmpty && end == at + 2 && (byteAt(at) | 0x20) == BRACE_OPEN) return token.complete(Mark.Literal, emptyId(at, end), end)
  hasCalledHost = true
  return readWithoutColumn(member.id, changetype<usize>(token), end)
}

/** Reads the items of a list or a map, and returns the end of the last. */
function items(slot: Slot, start: usize, first: usize, firstRepetition: u32): usize {
  const item = changetype<Slot>(slot.item)
  const map = slot.way == Way.Map ? beginMap() : 0
  let repetition = firstRepetition
  let last = start
  for (let at = first; at != 0; at = afterComma(last)) {
    const lead = textId(last, at)
    entries += (slot.leavesEnd - slot.leaves) / 4
    if (lead == 0 || entries > ROW_ENTRIES_MAX || nextToken > tokensEnd) return 0
    const token = newToken(lead, 0, at)
    last = map == 0 ? value(item, token, repetition) : pair(slot, map, token, repetition)
    if (last == 0) return 0
    repetition = slot.repetition
  }
  return last
}

function pair(slot: Slot, map: u32, token: Token, repetition: u32): usize {
  const keys = changetype<Leaf>(slot.leaf)
  const entry = byteAt(token.start) == QUOTE ? keys.nextEntry(row, repetition) : -1
  const used = keys.used
  const keyEnd = entry < 0 ? 0 : text(keys, entry, token)
  const at = keyEnd != 0 && addMapKey(map, keys.bytes + used, keys.used - used) ? skipColon(keyEnd) : 0
  const colon = at == 0 ? 0 : textId(keyEnd, at)
  token.entry = entry
  token.nanos = 0
  return colon == 0 ? 0 : value(changetype<Slot>(slot.item), newToken(colon, 0, at), repetition)
}
