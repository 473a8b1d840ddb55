/** Makes one SQL expression of the columns of a field. In each row it has the value of the field, or raises an error (`gaps.ts`). */
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import type { Column } from './columns.ts'
import { textToVariant, toNumber, toType, wordFor } from './conversions.ts'
import {
  commonTypeOf,
  fieldsAmong,
  idOf,
  isNumeric,
  isUniform,
  layersOf,
  numericAmong,
  primitive,
  scalarTypesOf,
  withInnermost,
} from './field-tree.ts'
import type { Field, Grouping } from './field-tree.ts'

/**
 * What becomes of the values of a field that are not of its type. Without a reading, they convert exactly or raise an error.
 * - `filtered`: a word is NULL, since the statement drops its row
 * - `integers`: a text with a fraction raises an error too, since the statement would round it
 * - `order`: the field is a DOUBLE that is only tested for being greater or less than numbers, and a word is neither
 * - `presence`: the field is a DOUBLE that only tells whether it has a value
 * - `double`: the field is a DOUBLE, and NULL where a value does not convert
 * - `any`: the field is a VARIANT with every value
 * - `objects`: the same, and a text with a JSON object is that object
 */
export type Reading = 'filtered' | 'integers' | 'order' | 'presence' | 'double' | 'any' | 'objects'

/** The members of a struct that a statement reads, by their names. Null if it reads all of a value. */
export type ReadMembers = ReadonlyMap<string, ReadMembers> | null

export interface FieldRules extends Grouping {
  readingOf(field: Field): Reading | undefined
}

export interface FieldSource extends FieldRules {
  /** Returns SQL for a column or a member of its structs. */
  valueOf(column: Column): string
  /** Returns SQL for `value` that raises an error in the rows whose columns may lack the field. */
  guarded(field: Field, value: string): string
  /** Returns SQL that raises the error of a value that does not convert. */
  misfit(field: Field, value: string): string
  /** Returns SQL for `value` that raises an error if the condition says that a message has two spellings of the name. */
  ofOneSpelling(field: Field, value: string, hasTwo: string): string
  /** Returns SQL to put around each value of a field, such as a search for one. */
  watched?(field: Field, value: string, result: string): string
}

/** The words that DuckDB casts to BOOLEAN. */
const FLAG_WORDS = ['true', 'false', 't', 'f', 'yes', 'no', 'y', 'n'].map(literal).join(', ')

/** `types` has other types for some fields, by their ids. */
export function shapeOf(fields: readonly Field[], rules: FieldRules, types?: ReadonlyMap<string, DeltaType>): DeltaField[] {
  return fields.map(field => {
    const { name } = field
    const reading = rules.readingOf(field)
    const other = types?.get(field.id) ?? (keepsType(reading) ? undefined : typeOfReading(reading))
    const [first] = field.parts as [Column]
    if (other !== undefined && !isUniform(field)) return { name, physicalName: name, type: other }
    const members = first.type.kind === 'struct' && other === undefined ? shapeOf(fieldsAmong(first.children, rules), rules, types) : null
    const common = commonTypeOf(withoutShown(field, rules))
    const own = common === '' || common === typeText(first.type) ? first.type : primitive(common)
    return {
      name,
      physicalName: name,
      type: withInnermost(first.field.type, other ?? (members ? { kind: 'struct', fields: members } : own)),
    }
  })
}

function keepsType(reading: Reading | undefined): reading is 'filtered' | 'integers' | undefined {
  return reading === undefined || reading === 'filtered' || reading === 'integers'
}

function typeOfReading(reading: Reading): DeltaType {
  return primitive(reading === 'any' || reading === 'objects' ? 'variant' : 'double')
}

function withoutShown(field: Field, { names }: Grouping, isRead: (name: string) => boolean = () => true): Field {
  const isShown = ({ name }: Column): boolean =>
    folded(name) !== folded(field.id.split('\0').at(-1)!) && names.has(folded(name)) && isRead(name)
  return { ...field, parts: field.parts.filter(part => !isShown(part)) }
}

/** Returns SQL for each of the fields of a row or a struct. It is null for those that the statement does not read. */
export function valuesOf(fields: readonly Field[], read: ReadMembers, source: FieldSource): (string | null)[] {
  return fields.map(all => {
    const members = read === null ? null : read.get(all.name)
    if (members === undefined) return null
    // If a statement reads `amount_string`, then `amount` stands only for its own column.
    const field = withoutShown(all, source, name => read?.has(name) ?? true)
    const [first, ...others] = field.parts as [Column, ...Column[]]
    const type = typeText(shapeOf([all], source)[0]!.type)
    if (members === null || others.some(({ type: other }) => other.kind !== 'primitive' || other.name === 'json'))
      return source.guarded(
        field,
        wholeValue(field, all, part => source.valueOf(part), source),
      )
    // A member of a text is NULL.
    const inner = fieldsAmong(first.children, source)
    const values = valuesOf(inner, members, source)
    const isPlain = values.every((value, at) => value === null || value === `${source.valueOf(first)}[${literal(inner[at]!.name)}]`)
    if (isPlain && type === typeText(first.field.type)) return source.valueOf(first)
    return `{${values.flatMap((value, at) => (value === null ? [] : `${identifier(inner[at]!.name)}: ${value}`)).join(', ')}}::${type}`
  })
}

/** `all` also has the parts that the statement reads under their own names. */
function wholeValue(field: Field, all: Field, valueOf: (part: Column) => string, source: FieldSource): string {
  const { parts } = field
  const reading = source.readingOf(field)
  const { type } = shapeOf([all], source)[0]!
  const isSingle = parts.length === 1 && (reading === undefined || reading === 'filtered')
  const [types, common] = [scalarTypesOf(field), commonTypeOf(withoutShown(all, source))]
  if (isSingle && (common === '' || common === types[0])) return withMembers(parts[0]!, valueOf(parts[0]!), source)
  const spellings = [...Map.groupBy(parts, ({ fields }) => fields.at(-1)).values()]
  // If the first column of a spelling is text, it has the numbers and booleans of that spelling too.
  const hasScalarsAsText = spellings.some(([first]) => types[parts.indexOf(first!)] === 'VARCHAR')
  const convert = (part: Column, value: string, from: string): string => {
    if (reading === 'presence') return '0'
    if (reading === 'double') return from === '' ? 'NULL' : `TRY_CAST(${value} AS DOUBLE)`
    const fail = source.misfit(field, value)
    if (reading === 'order')
      return toNumber(value, from, { type: 'DOUBLE', mayRound: true, takesCodes: true, word: wordFor(reading, 'DOUBLE') }, fail)
    // The plan does not tell a comparison with 1 from one with true.
    if (reading === 'filtered' && !isNumeric(from))
      return `CASE WHEN lower(${value}::VARCHAR) IN (${FLAG_WORDS}) THEN ${fail} ELSE ${toNumber(value, from, { type: common, word: 'NULL' }, fail)} END`
    if (reading === 'integers' && from === common) return `CASE WHEN TRY_CAST(${value} AS DOUBLE) % 1 <> 0 THEN ${fail} ELSE ${value} END`
    if (keepsType(reading)) {
      const isSame = typeText(partShape(part, source)) === typeText(type)
      return common !== '' ? toType(value, from, common, fail) : isSame ? value : fail
    }
    // A VARIANT would have a map as a list of its entries.
    const variant = /\bMAP\(/.test(typeText(part.field.type)) && from === '' ? `to_json(${value})::VARIANT` : `(${value})::VARIANT`
    if (reading === 'objects' && from === 'VARCHAR') return textToVariant(value, variant)
    // VARIANTs of different types are never equal, so equal values get one type.
    if (hasScalarsAsText && (from === 'BOOLEAN' || (isNumeric(from) && !isNumeric(common))))
      return `regexp_replace(${value}::VARCHAR, '\\.0$', '')::VARIANT`
    const to = isNumeric(common) || from === 'DATE' ? common : isNumeric(from) ? numericAmong(types)! : ''
    if (to === '' || from === to) return variant
    return `coalesce((${toType(value, from, to, 'NULL')})::${to}::VARIANT, ${variant})`
  }
  const branches = parts.map((part, at) => {
    const converted = (value: string): string => {
      const result = convert(part, value, types[at]!)
      return source.watched?.(field, value, result) ?? result
    }
    const value = withMembers(part, valueOf(part), source)
    const layers = isUniform(field) ? layersOf(part) : []
    const inLayers = (item: string): string =>
      layers.length === 0 ? converted(item) : `CASE WHEN ${item} IS NOT NULL THEN ${converted(item)} END`
    return `WHEN ${valueOf(part)} IS NOT NULL THEN ${mapped(part, value, layers, inLayers)}`
  })
  const count = spellings.map(some => `(${some.map(part => `${valueOf(part)} IS NOT NULL`).join(' OR ')})::INTEGER`).join(' + ')
  const value = `(CASE ${branches.join(' ')} END)::${typeText(type)}`
  return spellings.length === 1 ? value : source.ofOneSpelling(field, value, `${count} > 1`)
}

function partShape(part: Column, rules: FieldRules): DeltaType {
  const own = { id: idOf(part), name: part.name, parts: [part] }
  // A reading is that of the whole field.
  return shapeOf([own], { ...rules, readingOf: field => (field === own ? undefined : rules.readingOf(field)) })[0]!.type
}

/** Returns SQL for the value of one column, in whose structs each member is a whole field. */
function withMembers(part: Column, value: string, source: FieldSource): string {
  if (part.children.length === 0) return value
  const changed = mapped(part, value, layersOf(part), struct => {
    const memberOf = ({ name }: Pick<Column, 'name'>): string => `${struct}[${literal(name)}]`
    const members = fieldsAmong(part.children, source).flatMap(member => {
      const whole = wholeValue(withoutShown(member, source), member, memberOf, source)
      return whole === memberOf(member) ? [] : `${identifier(member.name)} := ${whole}`
    })
    return members.length === 0 ? struct : `CASE WHEN ${struct} IS NOT NULL THEN struct_update(${struct}, ${members.join(', ')}) END`
  })
  // The cast leaves out the members that have become parts of others.
  return changed === value ? value : `(${changed})::${typeText(partShape(part, source))}`
}

/** Applies `change` to the values inside some lists and maps of a column. */
function mapped(column: Column, value: string, layers: readonly ('array' | 'map')[], change: (value: string) => string): string {
  if (layers.length === 0) return change(value)
  const item = identifier(`item ${column.steps.length - layers.length}`)
  const inner = mapped(column, item, layers.slice(1), change)
  if (inner === item) return value
  const each = (list: string): string => `list_transform(${list}, lambda ${item}: ${inner})`
  return layers[0] === 'array' ? each(value) : `map(map_keys(${value}), ${each(`map_values(${value})`)})`
}
