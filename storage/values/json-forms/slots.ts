/**
 * Finds or adds the columns for the values of JSON documents. A *slot* is a place in documents, with the leaf columns that its values go
 * to. A *stray* is a value that the column of its field cannot hold, even with a wider type; it goes to a *sibling* column `<name>_<type>`.
 */
import { codeShape, localShape } from '../auto/candidate-types.ts'
import type { SchemaUse } from '../auto/candidate-types.ts'
import { FieldNode, nodesBelow, shapeName } from '../field-node.ts'
import type { Shape } from '../field-node.ts'
import { isNanAt, kind, kinds, skipPrelude } from '../json/json-syntax.ts'
import type { LeafColumn, LeafType } from '../leaf-column.ts'
import type { MissReason } from '../missed-fields.ts'
import { isMapKey } from '../repeats.ts'
import { pathLengthMax } from '../schema-growth.ts'
import type { ValueSchema } from '../schema-growth.ts'
import type { TypedColumns } from '../typed-columns.ts'
import { isChangeEvent } from './change-event.ts'
import { byPriority, shapeOf } from './connect-schema.ts'
import type { Declaration } from './connect-schema.ts'
import { hintFor, isTextHint } from './hints.ts'
import type { Hint } from './hints.ts'
import { IdKeys } from './id-keys.ts'
import { hasOnlyIds, hasScalar, treeOf } from './json-tree.ts'
import type { JsonValue } from './json-tree.ts'
import { clockReader, isNumeric, newScan, readMoney, scalarReader, scalarType, scanTime, shortText } from './scalar-readers.ts'
import { isCode, isMoney, isMoneyType, moneyType, QuotedFractions } from './quoted-values.ts'
import { Slot, newMember } from './slot.ts'
import type { Member } from './slot.ts'
import { holds, strayShape } from './strays.ts'
import type { TimeKind } from './time-reader.ts'
import { TraceTexts } from './trace-texts.ts'

/** Maximum number of members without a column that are remembered per object. */
const strangersMax = 2000

/**
 * The formats `json` and `schema` store the envelope of Kafka Connect like any other message. Its schema stays text, which takes one
 * column, and from which `current/debezium/declared-scales.ts` reads the scales of decimals.
 */
const connectFields = 'schema.fields'

/** The field name used for a payload that is not a struct. */
export const onlyField = 'value'

export interface SlotOptions {
  readonly hints: readonly Hint[]
  /** Set for the format `auto`. Otherwise a stray gets no column. */
  readonly isAuto?: boolean
  /** The struct whose fields are those of the documents. Default: the row. */
  readonly parent?: FieldNode
  /** Set if the documents are the payloads of Kafka Connect envelopes: the type that the envelope's schema declares. */
  readonly payload?: Declaration
}

/** A member of a document that may need a slot or a column. `start` is the position of its value. */
export interface News {
  readonly object: Slot
  readonly field: string
  readonly start: number
}

export class Slots {
  readonly root: Slot
  /** What a document is: an object, an object or null, or the value of `onlyField`. */
  readonly documents: 'object' | 'nullable' | 'bare'
  readonly takesStrays: boolean
  /** For the document last passed to `discover`: the sibling that takes each stray (`strays.ts`), by the start position of the value. */
  readonly strays = new Map<number, Member>()
  readonly texts = new TraceTexts()
  readonly ids: IdKeys
  /** Counts the calls of `discover` that have changed a slot. */
  version = 0
  /** Counts the changes after which earlier forms may print wrongly: a time has got a column of nanoseconds, or an object another anchor. */
  breaks = 0
  readonly #use: SchemaUse = { rows: 0, record: 0, newestMs: -1 }
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #hints: readonly Hint[]
  /** The columns that already have a slot. Without this check, a field named like `at:nanos` could take another field's column. */
  readonly #taken = new Set<FieldNode>()
  readonly #scan = newScan()
  #bytes: Buffer = Buffer.alloc(0)
  #hasGrown = false
  /** Whether the document of `discover` may bring columns of money. The strings of keys and of a database are meant as text. */
  #findsMoney = false

  constructor(schema: ValueSchema, columns: TypedColumns, { hints, isAuto = false, parent = schema.root, payload }: SlotOptions) {
    this.#schema = schema
    this.#columns = columns
    this.#hints = hints
    this.ids = new IdKeys(schema, hints)
    this.takesStrays = isAuto && schema.widens
    this.root = new Slot(parent, parent.name, undefined)
    this.documents = payload === undefined ? 'object' : 'fields' in payload ? 'nullable' : 'bare'
    if (payload === undefined) return
    this.#declare(this.root, 'fields' in payload ? payload.fields : new Map([[onlyField, payload]]))
    this.#collect(this.root)
  }

  get mayRollBack(): boolean {
    return this.#schema.mayRollBack
  }

  get #hasNewRules(): boolean {
    return this.takesStrays && this.#schema.hasNewRules && this.root.depth === 0 && this.documents === 'object'
  }

  /** To be called for each document. */
  countRecord(): void {
    if (this.documents !== 'object') this.#schema.candidates.countUse(this.#use)
  }

  /** Adds the slots and columns for the news of the document `bytes[start, end)`. The leaves must not contain its entries yet. */
  discover(bytes: Buffer, start: number, end: number, news: readonly News[]): void {
    this.#bytes = bytes
    this.#hasGrown = false
    const visit = (): void => {
      for (const { object, field, start: at } of news) this.#visitMember(object, field, treeOf(bytes, at, end))
    }
    const isChange = this.documents !== 'bare' && isChangeEvent(bytes, skipPrelude(bytes, start, end), end)
    this.#findsMoney = this.#hasNewRules && this.#schema.addsAmounts && !isChange
    if (isChange) this.#schema.asDeclared(visit)
    else visit()
    if (!this.#hasGrown) return
    this.#collect(this.root)
    this.version++
  }

  /** Whether a value that a slot cannot hold may go to a sibling. Otherwise it waits for the wider type `wanted`, or gets no column. */
  mayBeStray({ node, hint }: Slot, wanted: LeafType): boolean {
    return this.takesStrays && hint?.isDeclared !== true && (hint !== undefined || !this.#widens(node, wanted))
  }

  /** Makes the columns of the documents null in the last row. */
  clearRow(row: number): void {
    for (const leaf of this.root.leaves) leaf.clearRow(row)
  }

  #declare(object: Slot, fields: ReadonlyMap<string, Declaration>): void {
    for (const field of fields.keys()) object.members.set(field, newMember(object, field, true))
    for (const [field, declared] of byPriority(fields, this.#schema.leavesLeft)) {
      const member = object.members.get(field)!
      const found = this.#take(this.#schema.column(object.node, field, shapeOf(declared)))
      if (found instanceof FieldNode) member.slot = this.#declaredSlot(found, object.nameOf(field), declared)
      else member.miss = found
      if (found instanceof FieldNode) this.#noteDeclared(object.node.byField.get(field), found)
      else if (found === 'limit') this.#schema.gaps.add(object.node)
    }
  }

  /** Records for the candidate types that a schema stores a field in `node`. `named` is the column that has the field's name. */
  #noteDeclared(named: FieldNode | undefined, node: FieldNode): void {
    // If `node.main` is set, `node` only holds what does not fit `named` yet: `named` is about to get a wider type.
    if (named === undefined || named.isDeclared || node.main !== null) return
    this.#schema.candidates.noteDeclared(named, node === named ? '' : node.owner!.slice(named.owner!.length + 1), this.#use)
  }

  #declaredSlot(node: FieldNode, name: string, declared: Declaration): Slot {
    if ('type' in declared) {
      const slot = this.#scalarSlot(node, name, declared)
      if (declared.sqlType !== undefined) this.#schema.noteSqlType(node, declared.sqlType)
      if (node.type === 'timestamp' && expectsNanos(slot)) this.#addNanos(slot)
      return slot
    }
    const slot = new Slot(node, name, undefined)
    if ('fields' in declared) this.#declare(slot, declared.fields)
    else if ('element' in declared) slot.item = this.#declaredSlot(node.element, name, declared.element)
    else slot.item = this.#declaredSlot(node.value, `${name}.*`, declared.values)
    return slot
  }

  #visit(slot: Slot, value: JsonValue): void {
    const { type } = slot.node
    if (type === 'timestamp') return this.#visitTime(slot, value)
    if (value.kind !== (type === 'list' ? kind.array : kind.object)) return
    if (type === 'struct') for (const { name, value: inner } of value.items) this.#visitMember(slot, name, inner)
    else if (slot.item !== null) for (const item of value.items) this.#visit(slot.item, item.value)
  }

  #visitMember(object: Slot, written: string, value: JsonValue): void {
    const field = this.#mainFieldOf(object, written, value)
    const slot = this.#member(object, field, value)
    if (slot === null) return
    if (field !== written) this.#addAlias(object, written, object.members.get(field)!, value)
    const isStray = this.takesStrays && !object.members.get(field)!.isDeclared && !holds(slot, this.#bytes, value, this.#widens)
    this.#visit((isStray ? this.#sibling(object, field, slot, value) : null) ?? slot, value)
  }

  /** Returns the field whose column takes the values of `field`: another one if their names differ only in case. */
  #mainFieldOf(object: Slot, field: string, value: JsonValue): string {
    const alias = object.aliases?.get(field)
    if (alias !== undefined) return alias.field
    const mayShare = this.#hasNewRules && !object.members.has(field) && value.items.length === 0
    return (
      (mayShare && hintFor(this.#hints, object.nameOf(field)) === undefined ? this.#schema.namesake(object.node, field)?.owner : null) ??
      field
    )
  }

  #addAlias(object: Slot, field: string, member: Member, value: JsonValue): void {
    if (object.aliases?.has(field) === true) return
    ;(object.aliases ??= new Map()).set(field, member)
    const shape = value.hasScalar ? this.#shapeOf(value, object.nameOf(field), object.depth + 1) : (member.slot!.node.type as LeafType)
    ;(member.aliases ??= new Map()).set(field, shape)
    // The file is backfilled if the field gets a column of its own.
    this.#schema.empties.push({ parent: object.node, field })
  }

  /** An object has two spellings of a member, so each gets a column in the next attempt. Returns false if it has no aliases left. */
  separate({ parent, aliases }: Member): boolean {
    const nodes = Array.from(aliases ?? [], ([field, shape]) => this.#schema.inferred(parent, field, shape))
    if (nodes.some(node => node instanceof FieldNode)) this.#schema.encodeAgain()
    if (nodes.every(node => node instanceof FieldNode)) return true
    this.#schema.gaps.add(parent)
    return false
  }

  readonly #widens = (column: FieldNode, type: LeafType): boolean => this.#schema.widerType(column, type) !== null

  /** Returns the slot for a stray of the slot `main`, or null if no column is left. */
  #sibling(object: Slot, field: string, main: Slot, value: JsonValue): Slot | null {
    const isMap = main.node.type === 'map' && value.kind === kind.object
    const narrowest: Shape = isMap ? { key: 'string', value: 'string' } : strayShape(this.#bytes, value, main.depth)
    let isRefused = false
    for (const shape of main.node.hasShape(narrowest) ? ['string' as const] : [narrowest, 'string' as const]) {
      const node = this.#schema.sibling(main.node, shape)
      const sibling = node instanceof FieldNode ? (object.siblings.get(node.name) ?? this.#newSibling(object, field, node)) : null
      if (node === 'limit' || node === 'map') this.#schema.gaps.add(object.node)
      isRefused ||= sibling === null
      if (sibling === null || !holds(sibling.slot!, this.#bytes, value)) continue
      this.strays.set(value.start, sibling)
      this.#schema.moved.add(main.name)
      // Another type of number is not a candidate, because a numeric column has the widest type already.
      const areNumbers = [main, sibling.slot!].every(hasNumbers)
      // Nor is an empty value, or NaN, which pandas has for a missing value of any type.
      const counts = !areNumbers && value.hasScalar && !isNanAt(this.#bytes, value.start)
      const isLocal = shape === 'timestamp' && sibling.slot!.node.sqlType === 'TIMESTAMP'
      const name = isLocal ? localShape : shape === 'string' && this.#isCode(main.node, value) ? codeShape : shapeName(shape)
      if (counts && !isRefused && (isMap || this.#mayPass(main))) this.#schema.candidates.count(main.node, name)
      return sibling.slot
    }
    return null
  }

  /** A column that has fractions is one of quantities, whatever its strays look like. */
  #isCode(column: FieldNode, { kind: found, start, end }: JsonValue): boolean {
    const mayHaveCodes = column.type === 'long' || column.type === 'decimal(38,0)' || isMoney(column)
    return this.#hasNewRules && mayHaveCodes && found === kind.string && isCode(shortText(this.#bytes, start, end, this.#scan))
  }

  #newSibling(object: Slot, field: string, node: FieldNode): Member | null {
    const slot = this.#take(node) === 'name' ? null : this.#slotOf(node, object.nameOf(field))
    if (slot === null) return null
    const sibling = { ...newMember(object, field), slot }
    object.siblings.set(node.name, sibling)
    this.#hasGrown = true
    return sibling
  }

  /**
   * Whether another type may take over the column's name: only if its type came from the values, not from a schema, a hint or another
   * program.
   */
  #mayPass({ node, name }: Slot): boolean {
    return this.takesStrays && !node.isDeclared && !node.isStated && hintFor(this.#hints, name) === undefined
  }

  /** A STRING column holds every value, so it has no strays. Its values of other types are still counted as candidate types. */
  #watchText(slot: Slot): void {
    const { candidates } = this.#schema
    const { node } = slot
    candidates.noteText(node, slot.column!)
    const isFound = candidates.isFound(node)
    slot.countKind = (bytes, start, end) => {
      const found = kinds[bytes[start]!]
      const isScalar = found === kind.number || found === kind.boolean
      if (isNanAt(bytes, start) || (!isScalar && !isFound)) return
      if (!hasScalar(bytes, start, end)) return candidates.countEmpty(node)
      const shape = isScalar ? scalarType(bytes, start, end, this.#scan) : strayShape(bytes, treeOf(bytes, start, end), slot.depth)
      // A STRING column of the table keeps the digits that a DOUBLE would lose.
      if (shape === 'double' && this.#scan.found.isRounded && !isFound) return
      // All numbers count as BIGINT, since the first fraction widens that column.
      if (shape !== 'string') candidates.count(node, found === kind.number ? 'long' : shapeName(shape))
    }
  }

  /**
   * Numbers in quotes may be texts, such as zip codes. So they count for STRING too, although the numeric column holds them. Two that
   * it cannot tell apart, such as the versions `"2.1"` and `"2.10"`, count as codes.
   */
  #watchNumbers(slot: Slot): void {
    const fractions = this.#hasNewRules ? new QuotedFractions() : null
    slot.countKind = (bytes, start, end) => {
      // `"NaN"` and the infinities end in a letter.
      if (bytes[end - 2]! > 0x39) return
      this.#schema.candidates.countQuoted(slot.node)
      if (fractions?.isRespelled(bytes.toString('latin1', start + 1, end - 1)) === true) this.#schema.candidates.count(slot.node, codeShape)
    }
  }

  #visitTime(slot: Slot, { start, end }: JsonValue): void {
    if (slot.nanos !== null) return
    if (!expectsNanos(slot)) {
      const found = scanTime(slot.hint, this.#bytes, start, end, this.#scan)
      if (found === null || this.#scan.time.nanos % 1000 === 0) return
    }
    this.#addNanos(slot)
  }

  #addNanos(slot: Slot): void {
    const { node } = slot
    const beside = node.parent!.type === 'struct' ? this.#take(this.#schema.beside(node, 'nanos', 'long')) : 'number'
    if (beside instanceof FieldNode && slot.leaves.length > 0) this.#schema.encodeAgain()
    slot.nanos = beside instanceof FieldNode ? this.#leafOf(beside) : beside
    this.breaks++
    this.#hasGrown = true
  }

  #member(object: Slot, field: string, value: JsonValue): Slot | null {
    const known = object.members.get(field)
    if (known !== undefined && (known.slot !== null || known.miss !== null || !value.hasScalar)) return known.slot
    const name = object.nameOf(field)
    const isNew = !object.node.byField.has(field)
    const found = this.#take(this.#nodeOf(object.node, field, name, value))
    const slot = found instanceof FieldNode ? this.#slotOf(found, name) : null
    const miss = slot !== null ? null : found instanceof FieldNode ? 'type' : found
    if (miss === 'limit' || miss === 'map') this.#schema.gaps.add(object.node)
    if (slot?.node.isNew === true && isNew && this.takesStrays) this.#schema.candidates.noteFound(slot.node)
    if (slot?.node.type === 'string' && this.#mayPass(slot)) this.#watchText(slot)
    const isJsonText = slot?.node.type === 'string' && isNew && value.items.length > 0 && this.#mayPass(slot)
    if (isJsonText) this.#schema.noteSqlType(slot.node, 'JSON')
    if (slot !== null && isNumeric(slot.node.type) && !isMoney(slot.node) && this.#mayPass(slot)) this.#watchNumbers(slot)
    if (slot === null && known === undefined && object.members.size >= strangersMax) return null
    const member = known ?? newMember(object, field)
    object.members.set(field, member)
    member.slot = slot
    member.miss = miss
    this.#hasGrown ||= slot !== null
    if (slot !== null && member.wasEmpty) this.#schema.encodeAgain()
    return slot
  }

  /**
   * Finds or adds the column of a field. If its type differs from the hint, it is left to earlier rows and the field gets another column.
   */
  #nodeOf(parent: FieldNode, field: string, name: string, value: JsonValue): FieldNode | MissReason | null {
    const hint = hintFor(this.#hints, name)
    const hasShape = value.hasScalar || (hint?.isScalar === true && value.kind === kind.null)
    const shape = hasShape ? this.#shapeOf(value, name, parent.path.length + 1) : null
    const node = this.#schema.inferred(parent, field, shape)
    if (!(node instanceof FieldNode)) return node
    let inner = node
    while (inner.type === 'list' && !isTextHint(hint)) inner = inner.element
    if (hint === undefined || hint.type === inner.type) return node
    return shape === null ? null : this.#schema.column(parent, field, shape)
  }

  /**
   * Infers the shape of `value`, which must contain a scalar. `depth` is the length of its path. Values nested too deeply become JSON text.
   */
  #shapeOf(value: JsonValue, name: string, depth: number): Shape {
    const hint = hintFor(this.#hints, name)
    const first = value.items.find(item => item.value.hasScalar)?.value
    if (isTextHint(hint) || (first !== undefined && depth + 2 > pathLengthMax)) return 'string'
    if (value.kind === kind.array && name === connectFields && !this.takesStrays) return 'string'
    if (value.kind === kind.array) return { element: this.#shapeOf(first!, name, depth + 2) }
    if (hint !== undefined && hint.type !== 'map') return hint.type
    if (first === undefined) {
      const mayBeMoney = this.#findsMoney && value.kind === kind.string && !this.#schema.hasSqlType(name)
      const money = mayBeMoney ? moneyType(shortText(this.#bytes, value.start, value.end, this.#scan)) : null
      return money ?? scalarType(this.#bytes, value.start, value.end, this.#scan)
    }
    if (hint === undefined) return hasOnlyIds(value) ? 'string' : 'struct'
    return { key: 'string', value: this.#shapeOf(first, `${name}.*`, depth + 2) }
  }

  #take<T extends MissReason | null>(found: FieldNode | T): FieldNode | T | 'name' {
    if (!(found instanceof FieldNode)) return found
    if (this.#taken.has(found)) return 'name'
    this.#taken.add(found)
    return found
  }

  /** Returns null if JSON cannot fill the column. */
  #slotOf(node: FieldNode, name: string): Slot | null {
    if (node.type === 'other' || (node.type === 'map' && node.key.type !== 'string')) return null
    const hint = hintFor(this.#hints, name)
    // The column that a hint has asked for may be of a wider type.
    const counts = hint?.type === node.type || node.type === 'list' || (node.isStated && hint?.type !== 'map')
    if (node.leaf >= 0) return this.#scalarSlot(node, name, counts ? hint : undefined)
    const slot = new Slot(node, name, counts ? hint : undefined)
    if (node.type === 'list' || node.type === 'map') {
      slot.item = node.type === 'list' ? this.#slotOf(node.element, name) : this.#slotOf(node.value, `${name}.*`)
      return slot.item === null ? null : slot
    }
    return slot
  }

  #scalarSlot(node: FieldNode, name: string, hint: Hint | undefined): Slot {
    const slot = new Slot(node, name, hint)
    slot.column = this.#leafOf(node)
    const onTime = hint?.isDeclared === true ? undefined : (found: TimeKind): void => this.#noteZone(slot, found)
    if (node.isNew && hint === undefined && isMoneyType(node.type)) this.#schema.noteSqlType(node, 'amount')
    slot.read = this.#hasNewRules && hint === undefined && isMoney(node) ? readMoney : scalarReader(slot.column.type, hint, onTime)
    if (node.isNew && (hint?.isLocal === true || hint?.scalars === 'time'))
      this.#schema.noteSqlType(node, hint.isLocal ? 'TIMESTAMP' : 'TIME')
    if (hint?.scalars === 'time') slot.read = clockReader(isTime => this.#schema.noteSqlType(node, isTime ? 'TIME' : 'plain'))
    return slot
  }

  /** A column is local if none of its times has a zone. In any other, a time without a zone counts as UTC. */
  #noteZone({ node }: Slot, found: TimeKind): void {
    if (found === 'timestamp') this.#schema.noteSqlType(node, 'plain')
    else if (found === 'local' && (node.isNew || node.type === 'date')) this.#schema.noteSqlType(node, 'TIMESTAMP')
  }

  /** Computes `slot.leaves`, all leaf columns that a value of the slot fills, and returns them. Does the same for the slots below it. */
  #collect(slot: Slot): LeafColumn[] {
    const { node, item, nanos } = slot
    if (slot.read !== null) return (slot.leaves = nanos === null || typeof nanos === 'string' ? [slot.column!] : [slot.column!, nanos])
    if (item !== null) {
      const inner = this.#collect(item)
      const known = nodesBelow(node).reduce((leaves, { leaf }) => leaves + Number(leaf >= 0), 0)
      slot.width = Math.max(inner.length, known)
      if (node.type === 'map' && inner.length > 0) slot.column = this.#leafOf(node.key)
      return (slot.leaves = slot.column === null ? inner : [slot.column, ...inner])
    }
    slot.filled = [...slot.members.values(), ...slot.siblings.values()].filter(
      member => member.slot !== null && this.#collect(member.slot).length > 0,
    )
    const anchor =
      slot.filled.length > 0 || slot === this.root ? undefined : nodesBelow(node).find(({ leaf, path }) => leaf >= 0 && !isMapKey(path))
    const before = slot.column
    slot.column = anchor === undefined ? null : this.#leafOf(anchor)
    if (before !== null && before !== slot.column) this.breaks++
    return (slot.leaves = slot.column === null ? slot.filled.flatMap(member => member.slot!.leaves) : [slot.column])
  }

  #leafOf({ type, path }: FieldNode): LeafColumn {
    return this.#columns.leaf(type as LeafType, path)
  }
}

function hasNumbers({ item, node }: Slot): boolean {
  return item === null ? isNumeric(node.type) : hasNumbers(item)
}

function expectsNanos({ node, hint }: Slot): boolean {
  return hint?.encoding === 'nanos' || node.parent!.byField.has(`${node.owner}:nanos`)
}
