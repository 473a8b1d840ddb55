/**
 * Finds the fields of a query in the newest JSON messages of a source, however many other fields these have (ADR 24). It cuts the messages
 * down to what the query names, so that typing them again yields a column for each such field.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import type { DuckDBConnection } from '@duckdb/node-api'
import { encodeBatch } from '../../../../../protocol/records/encoder.ts'
import { RecordCursor } from '../../../../../protocol/records/record.ts'
import { jsonOrUndefined } from '../../../../../storage/json/json-or-undefined.ts'
import { isObject } from '../../../../../storage/schemas/formats/json-text.ts'
import type { Json, JsonObject } from '../../../../../storage/schemas/formats/json-text.ts'
import { idEnd } from '../../../../../storage/values/schema/schema-ids.ts'
import type { DeriveCalls, Seen, Survey } from '../../../derive/calls.ts'
import { mentionsIn } from './mentions.ts'
import type { Mentions } from './mentions.ts'
import { parsed } from '../tree.ts'
import { columnOf, textColumnsIn } from '../typed-fields.ts'
import type { TextColumn } from '../typed-fields.ts'

/** The values that the messages have at one path. The elements of a list count as values of its own path. */
class Place {
  readonly members = new Map<string, Place>()
  /** The most members of one object. */
  widest = 0
  hasScalars = false
  hasObjects = false
  hasLists = false
  hasElements = false
  /** Whether a value is a scalar itself, not in a list. */
  isScalar = false
  /** Set if its column is a text or a list of texts. Records before the sample may then have had any value. */
  column: TextColumn | undefined
  /** Whether it has more members than are listed. */
  isCut = false

  get isBlank(): boolean {
    return !this.hasScalars && this.members.values().every(member => member.isBlank)
  }

  /** An object with ids as keys has many, and few of them at a time. */
  get isMap(): boolean {
    return this.isCut || this.members.size >= Math.max(MAP_KEYS_MIN, 2 * this.widest)
  }

  get isText(): boolean {
    return this.isScalar || this.column?.isList === false
  }

  /** Whether it has objects, and scalars too, in lists or not. */
  get hasMixedObjects(): boolean {
    return this.hasObjects && (this.hasScalars || this.column !== undefined)
  }

  get size(): number {
    return this.members.values().reduce((sum, member) => sum + member.size, 1)
  }
}

/** How the values at a place are cut down. An object or a list that is not `isOpen` becomes a text. */
interface Cut {
  readonly isOpen: boolean
  readonly members: ReadonlyMap<string, Cut>
}

const MAP_KEYS_MIN = 100
const KEYS_MAX = 1000
const PLACES_MAX = 200_000
const DEPTH_MAX = 100
/** The most members that get types because the query names an object around them. */
const TYPED_MAX = 1000
/** The most members that the plan lists for its stars. */
const LISTED_MAX = 4000
/** A star gets fields beyond the column limit only if all fit into a plan. Each counts with its name, and `FIELD_LENGTH` more. */
const [STAR_LENGTH_MAX, FIELD_LENGTH] = [24_000, 20]
const closed: Cut = { isOpen: false, members: new Map() }
const listOfTexts: Cut = { isOpen: true, members: new Map() }

/**
 * `file` has a batch of the messages. It gets a batch of what is left of them, unless the result is null because none is JSON. `fields` are
 * the columns of whole messages, also of older ones.
 */
export async function survey(connection: DuckDBConnection, input: Parameters<DeriveCalls['survey']>[0]): Promise<Survey | null> {
  const { sql, file, fields } = input
  const [mentions, documents, root] = [mentionsIn(await parsed(connection, sql)), documentsIn(readFileSync(file)), new Place()]
  if (documents.length === 0) return null
  const budget = { places: PLACES_MAX, typed: TYPED_MAX }
  const isNamed = (name: string, depth: number): boolean => mentions.names.has(columnOf(name, depth === 0))
  const add = (place: Place, value: Json | undefined, depth: number, isElement = false): void => {
    if (Array.isArray(value)) {
      place.hasLists = true
      place.hasElements ||= value.length > 0
      for (const element of value) add(place, element, depth, true)
    } else if (isObject(value)) {
      const entries = Object.entries(value)
      place.hasObjects = true
      place.widest = Math.max(place.widest, entries.length)
      for (const [name, inner] of entries) {
        if (!place.members.has(name) && ((place.members.size < KEYS_MAX && budget.places-- > 0) || isNamed(name, depth)))
          place.members.set(name, new Place())
        if (place.members.has(name)) add(place.members.get(name)!, inner, depth + 1)
        else place.isCut = true
      }
    } else if (value !== null) {
      place.hasScalars = true
      place.isScalar ||= !isElement
    }
  }
  for (const document of documents) add(root, document, 0)
  for (const text of textColumnsIn(fields)) {
    const place = text.path.reduce<Place | undefined>((outer, name) => outer?.members.get(name), root)
    if (place !== undefined) place.column = text
  }
  root.isCut ||= root.members.keys().reduce((sum, name) => sum + name.length + FIELD_LENGTH, 0) > STAR_LENGTH_MAX
  const [blanks, maps, mixed]: [Survey['blanks'][number][], string[][], string[][]] = [[], [], []]
  let isCut = false
  const cutOf = (place: Place, path: readonly string[], hasAll: boolean): Cut => {
    const members = new Map<string, Cut>()
    const isStarred = path.length === 0 ? mentions.hasStar : mentions.whole.has(columnOf(path.at(-1)!, path.length === 1))
    isCut ||= place.isMap && (path.length === 0 ? isStarred : mentions.starred.has(columnOf(path.at(-1)!, path.length === 1)))
    if (!hasAll && isStarred && path.length > 0 && place.size <= budget.typed) [hasAll, budget.typed] = [true, budget.typed - place.size]
    for (const [name, member] of place.members) {
      const [column, isWanted] = [columnOf(name, path.length === 0), (hasAll || isStarred) && !place.isMap]
      const isMentioned = mentions.names.has(column)
      if (isMentioned && member.isBlank) blanks.push({ path: [...path, name], isList: member.hasLists })
      const isOpen = (isMentioned || (hasAll && isWanted)) && opens(member, column, mentions)
      const isMap = isOpen && member.isMap && !member.hasLists && !mentions.entered.has(column)
      if (isMap || (!isOpen && member.isText && !member.hasScalars && mentions.packed.has(column))) maps.push([...path, name])
      if (isMentioned && (member.hasMixedObjects || (member.isText && member.hasLists))) mixed.push([...path, name])
      const hasTexts = !member.isText && member.hasMixedObjects && !isTaken(member, mentions) && mentions.starred.size === 0
      const cut = !isOpen || isMap ? closed : hasTexts ? listOfTexts : cutOf(member, [...path, name], hasAll)
      if ((isMentioned || isWanted) && !member.isBlank) members.set(name, cut)
    }
    // An object needs a member with a value to get a struct, to which the query can add those that it declares.
    const isEntered = path.length > 0 && mentions.entered.has(columnOf(path.at(-1)!, path.length === 1))
    const filled = [...place.members].filter(([, member]) => !member.isBlank)
    if (isEntered && filled.length > 0 && !filled.some(([name]) => members.has(name))) members.set(filled[0]![0], closed)
    return { isOpen: members.size > 0 || !place.hasObjects || place.hasElements, members }
  }
  const cut = cutOf(root, [], false)
  const records = documents.map(one => ({
    timestamp: 0,
    key: null,
    value: Buffer.from(JSON.stringify({ ...membersOf(one, cut), '': null })),
  }))
  writeFileSync(file, encodeBatch({ baseOffset: 0, records }))
  return { blanks, maps, mixed, isCut, seen: mentions.hasStar ? seenOf(root) : {} }
}

/** Whether the query needs the objects or lists at a place as such. A text stays a text, unless the query goes into it. */
function opens(place: Place, column: string, mentions: Mentions): boolean {
  if (!place.hasElements && place.members.size === 0) return false
  if (mentions.entered.has(column)) return place.hasLists || !place.isText || !mentions.indexed.has(column)
  if (place.isScalar || mentions.cast.has(column)) return false
  return !place.isText || isTaken(place, mentions) || (place.hasLists && mentions.counted.has(column))
}

function isTaken({ members }: Place, { taken }: Mentions): boolean {
  return members.keys().some(name => taken.has(columnOf(name, false)))
}

/** Empty values become null, and so do the scalars at an open place, so that they have no vote on its type. */
function cutDown(value: unknown, cut: Cut, isElement = false): unknown {
  if (typeof value !== 'object' || value === null) return cut.isOpen && (!isElement || cut.members.size > 0) ? null : value
  if (Object.keys(value).length === 0) return null
  if (Array.isArray(value)) return cut.isOpen ? value.map(element => cutDown(element, cut, true)) : ''
  return cut.members.size === 0 ? '' : membersOf(value as JsonObject, cut)
}

function membersOf(object: JsonObject, { members }: Cut): object {
  return Object.fromEntries(
    Object.keys(object).flatMap(name => (members.has(name) ? [[name, cutDown(object[name], members.get(name)!)]] : [])),
  )
}

/** If the members are too many to list, the objects with the most are kept whole. */
function seenOf(root: Place): Seen {
  const whole = new Set<Place>()
  const listedIn = ({ members }: Place): Place[] =>
    [...members.values()].flatMap(member => [member, ...(member.isMap || whole.has(member) ? [] : listedIn(member))])
  for (let listed = listedIn(root); listed.length - root.members.size > LISTED_MAX; listed = listedIn(root)) {
    const open = listed.filter(place => !place.isMap && !whole.has(place)).sort((a, b) => b.members.size - a.members.size)
    for (const place of open.slice(0, 1 + (listed.length - LISTED_MAX) / 100)) whole.add(place)
  }
  const seenAt = (place: Place): Seen => {
    if (place !== root && (place.isMap || whole.has(place))) return { keeps: 'all' }
    if (place.members.size > 0) return { members: Array.from(place.members, ([name, member]) => [name, seenAt(member)]) }
    return place.hasScalars || place.hasElements ? {} : { keeps: 'empty' }
  }
  return seenAt(root)
}

/** Returns the values that are JSON objects, without those whose envelope has a schema. */
function documentsIn(batch: Uint8Array): JsonObject[] {
  const [cursor, documents]: [RecordCursor, JsonObject[]] = [new RecordCursor(), []]
  for (cursor.reset(batch); cursor.next();) {
    const { bytes, valueStart: start, valueEnd: end } = cursor
    const text = new TextDecoder().decode(bytes.subarray(Math.max(start, idEnd(bytes, start, end)), end))
    if (!/^\s*\{/.test(text)) continue
    const value = (jsonOrUndefined(text) ?? jsonOrUndefined(text.replaceAll(/\b(NaN|Infinity)(?=\s*[,\]}])/g, '0.5'))) as Json | undefined
    const isEnvelope = isObject(value) && Object.keys(value).toSorted().join() === 'payload,schema' && typeof value['schema'] === 'object'
    const document = !isEnvelope ? value : value['schema'] === null ? value['payload'] : undefined
    if (isObject(document) && isWithin(document, DEPTH_MAX)) documents.push(document)
  }
  return documents
}

function isWithin(value: unknown, depth: number): boolean {
  return typeof value !== 'object' || value === null || (depth >= 0 && Object.values(value).every(inner => isWithin(inner, depth - 1)))
}
