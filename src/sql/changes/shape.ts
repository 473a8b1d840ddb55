/** Which columns a current-state table has, where their values are in the table of its topic, and how older rows get them. */
import { envelopeFields } from '../../../storage/current/debezium/change-events.ts'
import { envelopesOf } from '../../../storage/current/envelopes.ts'
import type { Facts } from '../../../storage/current/table-format.ts'
import type { Metadata } from '../../../storage/delta/actions.ts'
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { shapeName } from '../../../storage/values/field-node.ts'
import { isMoneyType } from '../../../storage/values/json-forms/quoted-values.ts'
import type { LeafType } from '../../../storage/values/leaf-column.ts'
import { schemaColumn } from '../../../storage/values/value-fields.ts'
import { widestOf } from '../../../storage/values/wider-types.ts'
import { structIn } from '../declared-decimals.ts'
import { isKeyStruct, isOwnName } from '../fields/columns.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { unpacked } from '../wide-structs.ts'
import { storedName } from '../../../storage/record-names.ts'
import type { RecordNames } from '../../../storage/record-names.ts'
import { queriedNamesOf } from '../../../storage/delta/value-columns.ts'
import { hiddenPrefix, nullAs } from './columns.ts'

export interface Shape {
  readonly kind: NonNullable<Facts['shape']>
  /** `value` is a SQL expression over a row of the topic's table. */
  readonly columns: readonly { readonly field: DeltaField; readonly value: string }[]
  /** Set if the columns are stored with other names. */
  readonly names?: RecordNames | undefined
  /** Helper expressions that the values need besides the columns of the topic's table (`wide-structs.ts`). */
  readonly parts?: readonly string[]
}

const text: DeltaType = { kind: 'primitive', name: 'string' }

/** Returns the shape of a topic's current-state table. `fields` are the fields of the topic's table. */
export function shapeOf(metadata: Metadata, fields: readonly DeltaField[], isDatabase: boolean): Shape {
  const named = (field: DeltaField): Shape['columns'][number] => ({ field, value: identifier(field.name) })
  const afters = (isDatabase ? envelopesOf(metadata) : []).flatMap(envelope => {
    const type = envelope.reduce(structIn, fields).find(({ name }) => name === 'after')?.type
    return type === undefined ? [] : [{ type, value: envelope.length === 0 ? '"after"' : `payload['after']` }]
  })
  const structs = afters.flatMap(({ type, value }) => (type.kind === 'struct' ? { ...type, ...unpacked(value, type.fields) } : []))
  const inRows = structs.flatMap(struct => struct.fields.map((field, at) => ({ field, value: struct.values[at]! })))
  const parts = structs.flatMap(struct => struct.parts)
  if (inRows.length > 0)
    return { kind: 'envelopes', parts, columns: joined(inRows.filter(({ field }) => !folded(field.name).startsWith(hiddenPrefix))) }
  const texts = afters.filter(({ type }) => typeText(type) === typeText(text))
  if (texts.length > 0) return { kind: 'documents', columns: documentColumns(`coalesce(${texts.map(({ value }) => value).join(', ')})`) }
  const ofMessages = fields.filter(field => !isOwnName(field.name) && !isKeyStruct(field) && field.name !== schemaColumn)
  const flattened = ofMessages.filter(({ name }) => name !== '__deleted')
  // After a change of the topic's format, its table keeps the columns in which no row has a value. So fields of a Debezium envelope may be
  // left over, and they do not count as fields of a flattened row.
  const hasRowFields = flattened.some(({ name }) => !envelopeFields.has(name) && name !== 'payload')
  const names = queriedNamesOf(metadata) || undefined
  if (isDatabase && envelopesOf(metadata).length === 0 && hasRowFields) return { kind: 'flattened', names, columns: flattened.map(named) }
  return { kind: 'records', names, columns: fields.filter(({ name }) => name !== templateColumn).map(named) }
}

/**
 * Combines columns of the same name. A table has two kinds of envelopes if the connector's `schemas.enable` was changed; each row has one.
 */
function joined(columns: Shape['columns']): Shape['columns'] {
  return Array.from(Map.groupBy(columns, ({ field }) => folded(field.name)).values(), ([first, second]) => {
    const { field, value } = first!
    return { field, value: second === undefined ? value : `coalesce(${value}, TRY_CAST(${second.value} AS ${typeText(field.type)}))` }
  })
}

/** The columns for MongoDB's changes: the document's `_id` as text, and the document itself. Source: MongoDB, "Extended JSON". */
function documentColumns(document: string): Shape['columns'] {
  const ids = ['._id."$oid"', '._id."$numberLong"', '._id'].map(path => `json_extract_string(${document}, ${literal(`$${path}`)})`)
  const id = `CASE WHEN json_valid(${document}) THEN coalesce(${ids.join(', ')}) END`
  return Object.entries({ _id: id, document }).map(([name, value]) => ({ field: { name, physicalName: name, type: text }, value }))
}

/** A column that the current-state table has once it is adapted to the new shape. */
export interface NextColumn {
  readonly field: DeltaField
  /** The stored column that supplies its values for existing rows; null if the column is new. */
  readonly from: DeltaField | null
  /** The stored column `<name>_<type>` whose type has won the plain name. Its values take precedence over those of `from`. */
  readonly winner?: DeltaField | undefined
  /** The SQL expression for its value in the topic's table; null if the topic no longer has the column. */
  readonly value: string | null
  /** Set if `value` converts a Base64 decimal to a number. */
  readonly isScaled?: true
}

/**
 * Maps the stored columns to those of the new shape. As in the topic's table, a new type that cannot hold the old values takes the column's
 * name, and the old values move to `<name>_<type>`.
 */
export function nextColumns(stored: readonly DeltaField[], shape: Shape): NextColumn[] {
  const wanted = new Map(shape.columns.map(column => [folded(column.field.name), column]))
  const plain = ({ name, type, sqlType }: DeltaField): DeltaField => ({
    name,
    physicalName: storedName(shape.names ?? '', name),
    type,
    ...(sqlType && { sqlType }),
  })
  const winners = winnersAmong(stored, wanted)
  const taken = new Set(stored.map(({ name }) => folded(name)))
  const leaving = new Set(winners.values())
  const kept = stored
    .filter(from => !leaving.has(from))
    .map((from): NextColumn => {
      const holds = (name: string): boolean => !wanted.has(folded(name)) || isWidening(from.type, wanted.get(folded(name))!.field.type)
      let { name } = from
      if (!holds(name)) name += `_${from.type.kind === 'primitive' ? from.type.name.replace(/\(.*/, '') : from.type.kind}`
      while (name !== from.name && (taken.has(folded(name)) || !holds(name))) name += '_'
      taken.add(folded(name))
      const column = wanted.get(folded(name))
      return { from, field: plain(column?.field ?? { ...from, name }), value: column?.value ?? null }
    })
  const names = new Set(kept.map(({ field }) => folded(field.name)))
  const added = shape.columns.filter(({ field }) => !names.has(folded(field.name)))
  const next = [...kept, ...added.map(({ field, value }) => ({ field: plain(field), from: null, value }))]
  return next.map(column => ({ ...column, winner: winners.get(folded(column.field.name)) }))
}

/** Finds the stored columns `<name>_<type>` that left the topic when `<name>` got their type. The result is keyed by `<name>`. */
function winnersAmong(stored: readonly DeltaField[], wanted: ReadonlyMap<string, Shape['columns'][number]>): Map<string, DeltaField> {
  const byName = new Map(stored.map(field => [folded(field.name), field]))
  const winners = new Map<string, DeltaField>()
  for (const [name, { type: before }] of byName) {
    const type = wanted.get(name)?.field.type
    if (type === undefined || typeText(type) === typeText(before)) continue
    const winner = byName.get(`${name}_${shapeNameOf(type)}`)
    if (winner !== undefined && !wanted.has(folded(winner.name)) && isWidening(winner.type, type)) winners.set(name, winner)
  }
  return winners
}

/** Returns the name of a Delta type as the suffix of a column's name, such as `long`, `decimal_38_2` or `list_string`. */
function shapeNameOf(type: DeltaType): string {
  if (type.kind === 'array') return `list_${shapeNameOf(type.element)}`
  if (type.kind === 'map') return `map_${shapeNameOf(type.key)}_${shapeNameOf(type.value)}`
  return type.kind === 'struct' ? type.kind : shapeName(leafTypeOf(type.name))
}

/** Local times are of the same type as others when the topic's columns widen or get their names. */
function leafTypeOf(name: string): LeafType {
  return name === 'timestamp_ntz' ? 'timestamp' : (name as LeafType)
}

/**
 * Returns the facts (what a current-state table records about its topic) that say what rows lack after a change of the topic's format or of
 * a column's type. `facts` describes the stored rows. `isBytes` is whether the topic's format is `bytes`.
 */
export function formatFactsOf(
  facts: Facts,
  { kind }: Shape,
  columns: readonly NextColumn[],
  isBytes: boolean,
): Pick<Facts, 'formerColumns' | 'fillsNoColumns'> {
  const isOfOtherFormat = kind === 'records' ? facts.shape !== kind || isBytes : facts.shape === 'records'
  const former = columns.filter(
    ({ field, from, value }) =>
      value === null && (isOfOtherFormat || from!.name !== field.name || facts.formerColumns?.includes(from!.name)),
  )
  return {
    formerColumns: former.length === 0 ? undefined : former.map(({ field }) => field.name),
    fillsNoColumns: (isBytes && kind !== 'records') || undefined,
  }
}

/** Whether files with the stored columns do not fit the next ones. */
export function changesStored(columns: readonly NextColumn[]): boolean {
  return columns.some(
    ({ field, from, winner }) =>
      winner !== undefined || (from !== null && (from.physicalName !== field.physicalName || typeText(from.type) !== typeText(field.type))),
  )
}

/** The SQL select item that reads this column from a stored row. */
export function storedValue({ field, from, winner }: NextColumn): string {
  const type = typeText(field.type)
  const values = [winner, from].flatMap(one =>
    one == null ? [] : typeText(one.type) === type ? identifier(one.name) : `TRY_CAST(${identifier(one.name)} AS ${type})`,
  )
  if (values.length === 0) return nullAs(field)
  return `${values.length === 1 ? values[0] : `coalesce(${values.join(', ')})`} AS ${identifier(field.name)}`
}

/**
 * Types whose values have exactly one text form, so they can widen to string. A time or a fraction could get a text that was never sent.
 * Amounts in quotes had the places of their column, so they widen too.
 */
const exactAsText: ReadonlySet<string> = new Set(['integer', 'long', 'boolean'])

function isWidening(from: DeltaType, to: DeltaType): boolean {
  if (from.kind === 'primitive' && to.kind === 'primitive') {
    const [before, after] = [leafTypeOf(from.name), leafTypeOf(to.name)]
    if (before === after) return true
    if (after !== 'string') return widestOf(before, after) === after
    return exactAsText.has(before) || isMoneyType(before)
  }
  if (from.kind === 'array' && to.kind === 'array') return isWidening(from.element, to.element)
  if (from.kind === 'map' && to.kind === 'map') return isWidening(from.key, to.key) && isWidening(from.value, to.value)
  if (from.kind !== 'struct' || to.kind !== 'struct') return false
  return from.fields.every(({ name, type }) => to.fields.some(field => folded(field.name) === folded(name) && isWidening(type, field.type)))
}
