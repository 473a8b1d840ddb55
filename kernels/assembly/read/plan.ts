/** The slots of a reader with the keys and texts that it knows, as `storage/values/kernel/read-plan.ts` describes them. */
import { Area } from '../area'
import { TextTable } from '../text-table'
import { Leaf } from './leaf'

export enum Way {
  /** Only the host reads these values. */
  Other,
  Text,
  Long,
  Integer,
  Boolean,
  Double,
  Time,
  Date,
  Epoch,
  Days,
  Object,
  List,
  Map,
}

/** Which values other than strings the host has to see in a STRING column. */
export enum Counted {
  None,
  Scalars,
  All,
}

/** See `Slot` in `storage/values/json-forms/slot.ts`. */
@unmanaged
export class Slot {
  id: i32
  way: Way
  depth: u32
  repetition: u32
  leaf: Leaf | null
  nanos: Leaf | null
  item: Slot | null
  /** With a hint, numbers may have quotes, and times need no zone. */
  hasHint: bool
  /** The decimal places of the second in the unit of an epoch. */
  places: i32
  counted: Counted
  widest: i32
  /** Two ranges of addresses: the leaves, and the members that have a slot. */
  leaves: usize
  leavesEnd: usize
  members: usize
  membersEnd: usize
  /** The key that came first in the last object. */
  first: Key | null
}

@unmanaged
export class Member {
  id: i32
  /** Null if the member has no column. */
  slot: Slot | null
  /** Whether the host knows that the member can be empty. */
  wasEmpty: bool
  /** The number of the last object that had it. */
  lastObject: u32
}

/** The text of a member up to its value. */
@unmanaged
export class Key {
  id: u32
  member: Member
  text: usize
  length: usize
  /** The key that followed in the last object. */
  next: Key | null
}

@unmanaged
export class Plan {
  root: Slot
  /** The keys by their object's slot, and the ids of other texts by the owner 0. */
  texts: TextTable
  objects: u32
}

/** The plan that is being described, and its memory. */
let plan = changetype<Plan>(0)
let area = changetype<Area>(0)

export function beginPlan(start: usize, end: usize, texts: i32): Plan {
  area = Area.over(start, end)
  plan = area.make<Plan>()
  plan.texts = TextTable.create(area, 33 - clz(texts))
  return plan
}

export function addText(id: u32, text: usize, length: usize): void {
  plan.texts.add(0, text, length, id)
}

/** The slot has space for so many `leaves`, and `members` with a slot. */
export function newSlot(
  id: i32,
  way: Way,
  depth: u32,
  repetition: u32,
  leaf: Leaf | null,
  nanos: Leaf | null,
  item: Slot | null,
  hasHint: bool,
  places: i32,
  counted: Counted,
  widest: i32,
  leaves: usize,
  members: usize,
): Slot {
  const slot = area.make<Slot>()
  slot.id = id
  slot.way = way
  slot.depth = depth
  slot.repetition = repetition
  slot.leaf = leaf
  slot.nanos = nanos
  slot.item = item
  slot.hasHint = hasHint
  slot.places = places
  slot.counted = counted
  slot.widest = widest
  slot.leaves = slot.leavesEnd = area.take(leaves * 4)
  slot.members = slot.membersEnd = area.take(members * 4)
  return slot
}

export function addLeaf(slot: Slot, leaf: Leaf): void {
  store<Leaf>(slot.leavesEnd, leaf)
  slot.leavesEnd += 4
}

export function newMember(object: Slot, id: i32, slot: Slot | null, wasEmpty: bool): Member {
  const member = area.make<Member>()
  member.id = id
  member.slot = slot
  member.wasEmpty = wasEmpty
  if (slot) {
    store<Member>(object.membersEnd, member)
    object.membersEnd += 4
  }
  return member
}

export function addKey(object: Slot, member: Member, id: u32, text: usize, length: usize): void {
  const key = area.make<Key>()
  key.id = id
  key.member = member
  key.text = plan.texts.add(changetype<usize>(object), text, length, changetype<usize>(key))
  key.length = length
}

export function setRoot(slot: Slot): void {
  plan.root = slot
}
