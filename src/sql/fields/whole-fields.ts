/**
 * A field has several columns if its values differ in type, or its name in case. This redefines a view so that the field's name stands for
 * all of them, in a type that suits what the statement does with it.
 */
import { columnName } from '../../../storage/values/value-fields.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { typedField } from '../sql-types.ts'
import { startsWith, twinsOf, valueAt } from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import type { Mention } from './table-use.ts'
import { schemaKeysIn } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

export interface WholeField {
  /** The names of the main column in the view. */
  readonly path: readonly string[]
  /** A SQL expression. It raises an error with `misfitText` in a row that it cannot represent. */
  readonly value: string
  readonly misfitText: string
}

/** The type of a column, and the SQL for its value. */
type Part = readonly [type: string, value: string]

const INTEGER = /^(TINYINT|SMALLINT|INTEGER|BIGINT)$/
const FRACTION = /^(FLOAT|DOUBLE|DECIMAL\(.*\))$/
const JSON_NUMBER = literal(String.raw`-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?`)
/** Texts that SQL could take for a number, a time or a boolean, which have several spellings. */
const MAY_BE_TYPED = /^\s*([-+.\d]|(true|false)\s*$)/i

/** Whether the column has the plain name of its field. A statement that names another one, such as `amount_string`, means only that. */
export function isMain({ names, fields }: Column): boolean {
  return folded(names.at(-1)!) === folded(columnName(fields.at(-1)!, names.length === 1))
}

export function isNumeric(type: string): boolean {
  return INTEGER.test(type) || FRACTION.test(type)
}

/** Returns the names of a column in the view, or null if it is inside a list or map. */
export function pathIn({ roots, columns }: TopicView, { names, steps }: Column): readonly string[] | null {
  const root = roots.find(one => startsWith(names, one))
  if (root === undefined || steps.slice(0, names.length).some(step => typeof step !== 'string')) return null
  const path = names.slice(root.length)
  return columns.some(({ name }) => name === path[0]) ? path : null
}

export function mentionsOf({ uses }: Pick<TopicView, 'uses'>, path: readonly string[]): Mention[] {
  const wanted = folded(path.join('\0'))
  return uses.flatMap(({ mentions }) => mentions).filter(mention => folded(mention.path.join('\0')) === wanted)
}

/** Returns the SQL type of a column's values, or an empty text for structs, lists and maps. */
export function scalarTypeOf({ type, sqlType, steps }: Column): string {
  if (type.kind !== 'primitive' || typeof steps.at(-1) !== 'string') return ''
  return typeText(typedField({ name: '', physicalName: '', type, ...(sqlType && { sqlType }) }).type)
}

/** Whether a mention gives the same result if the field is text. `types` are those of its columns. */
export function takesText({ role, constants }: Mention, types: readonly string[]): boolean {
  if (role === 'presence' || role === 'cast') return true
  // Equal numbers of two types have different texts.
  if (role === 'distinct') return new Set(types.filter(isNumeric)).size <= 1
  const isExact = types.every(type => type === '' || type === 'VARCHAR' || INTEGER.test(type))
  const isText = (constant: string | number): boolean => typeof constant === 'string' && (isExact || !MAY_BE_TYPED.test(constant))
  return (role === 'equals' || role === 'differs') && constants.every(isText)
}

/** Whether one of the columns may be the struct of a former union, which is no value of its own but has one. */
export function mayBeUnion({ values, table }: TopicView, columns: readonly Column[]): boolean {
  if (values?.format === 'json' || columns.every(({ children }) => children.length === 0)) return false
  return values?.format !== 'auto' || schemaKeysIn(table.files).length > 0
}

/**
 * Returns the fields with several columns, of which the statement names only the main one. `all` has the columns at any depth. With
 * `hasTexts`, also those with one text column, if the statement only compares it with numbers.
 */
export function wholeFieldsOf(view: TopicView, named: readonly NamedColumn[], all: readonly Column[], hasTexts = false): WholeField[] {
  const spelled = named.flatMap(one => (one.spelled === null ? [] : one.column))
  const fields = spelled.flatMap((column, index): WholeField[] => {
    const others = twinsOf(column, all).filter(other => other !== column)
    const isAlone = others.length === 0
    if ((isAlone && !(hasTexts && scalarTypeOf(column) === 'VARCHAR')) || !isMain(column) || others.some(other => spelled.includes(other)))
      return []
    const columns = [column, ...others]
    const paths = columns.map(one => pathIn(view, one))
    if (!paths.every(path => path !== null) || view.uses.some(({ mentions, paths: taken }) => mentions.length < taken.length)) return []
    const path = paths[0]!
    const isAround = (inner: readonly string[]): boolean => inner.length > path.length && startsWith(inner.map(folded), path.map(folded))
    if (view.uses.some(use => use.paths.some(isAround))) return []
    const isShown =
      view.uses.some(({ stars, rowNames }) => stars.length + rowNames.length > 0) ||
      spelled.some(one => one !== column && startsWith(column.names, one.names))
    const parts = columns.map((one, at): Part => [scalarTypeOf(one), valueAt(paths[at]!)])
    const misfitText = `${view.name} cannot have field ${index} in one column`
    const mentions = mentionsOf(view, path)
    if (isAlone && standInForDouble(mentions, isShown) === null) return []
    if (mayBeUnion(view, columns) && mentions.some(({ role }) => role !== 'presence')) return []
    return [{ path, misfitText, value: joined(parts, mentions, isShown, hasOnlyNumbers(view, path), `error(${literal(misfitText)})`) }]
  })
  return [...new Map(fields.map(field => [field.path.join('\0'), field])).values()]
}

/** Returns `select` with the values of `fields` in place of their main columns. */
export function withWholeFields(select: string, fields: readonly Omit<WholeField, 'misfitText'>[]): string {
  if (fields.length === 0) return select
  const replaced = (some: typeof fields, depth: number): (readonly [name: string, value: string])[] =>
    Array.from(
      Map.groupBy(some, ({ path }) => path[depth]!),
      ([name, below]) => {
        const { path, value } = below[0]!
        if (path.length === depth + 1) return [identifier(name), value]
        const struct = valueAt(path.slice(0, depth + 1))
        const members = replaced(below, depth + 1).map(([member, inner]) => `${member} := ${inner}`)
        const isPresent = [struct, ...below.map(field => `(${field.value})`)].map(one => `${one} IS NOT NULL`).join(' OR ')
        return [identifier(name), `CASE WHEN ${isPresent} THEN struct_update(${struct}, ${members.join(', ')}) END`]
      },
    )
  const items = replaced(fields, 0).map(([name, value]) => `${value} AS ${name}`)
  return `SELECT * REPLACE (${items.join(', ')}) FROM (${select})`
}

/** Whether the statement drops the rows in which a field is no number, wherever it names that field. */
function hasOnlyNumbers(view: TopicView, path: readonly string[]): boolean {
  const isOfNumbers = ({ isFilter, role, constants }: Mention): boolean =>
    isFilter === true && (role === 'equals' || role === 'order') && constants.every(constant => typeof constant === 'number')
  return view.uses.map(use => mentionsOf({ uses: [use] }, path)).every(mentions => mentions.length === 0 || mentions.some(isOfNumbers))
}

/** `isShown`: the value also reaches the result through a star. `fail` is the SQL for a value that does not fit. */
function joined(parts: readonly Part[], mentions: readonly Mention[], isShown: boolean, areNumbers: boolean, fail: string): string {
  const types = parts.map(([type]) => type)
  const either = (convert: (part: Part) => string): string => {
    const count = parts.map(([, value]) => `(${value} IS NOT NULL)::INTEGER`).join(' + ')
    // A message that has two spellings has two fields.
    return `CASE WHEN ${count} > 1 THEN ${fail} ${parts.map(part => `WHEN ${part[1]} IS NOT NULL THEN ${convert(part)}`).join(' ')} END`
  }
  const own = types[0]!
  const other = types.every(type => type === own && type !== 'VARCHAR') ? null : standInForDouble(mentions, isShown)
  if (other !== null) return either(part => asDouble(part, other, fail))
  if (own !== '' && types.every(type => type === own)) return either(([, value]) => value)
  if (mentions.every(mention => takesText(mention, types))) {
    // SQL casts true to 1, but not its text.
    const needsDigits = own === 'BOOLEAN' && mentions.some(({ isToNumber }) => isToNumber === true)
    const takesDigits = !isShown && mentions.every(({ role, isToNumber }) => role === 'presence' || isToNumber === true)
    return either(([type, value]) => {
      if (type === 'BOOLEAN' && needsDigits) return takesDigits ? `${value}::INTEGER::VARCHAR` : fail
      return type === '' ? `to_json(${value})::VARCHAR` : type === 'JSON' ? `(${value} ->> '$')` : `${value}::VARCHAR`
    })
  }

  const numeric =
    types.find(type => type === 'DOUBLE') ?? types.find(type => FRACTION.test(type)) ?? (types.some(isNumeric) ? 'BIGINT' : null)
  const standIn = areNumbers && isNumeric(own) ? 'NULL' : standInFor(mentions, isShown)
  if (numeric !== null && (isNumeric(own) || standIn !== null)) return either(part => asNumber(part, numeric, standIn ?? fail, fail))
  return either(([type, value]) => {
    if (value === parts[0]![1] || (type === own && own !== '')) return value
    return own === 'VARCHAR' && (INTEGER.test(type) || type === 'BOOLEAN') ? `${value}::VARCHAR` : fail
  })
}

/** If the statement only compares the field with numbers, returns what a value that is no number can be replaced by. */
function standInFor(mentions: readonly Mention[], isShown: boolean): string | null {
  const constants = new Set(mentions.flatMap(mention => mention.constants))
  const hasOnly = (...roles: Mention['role'][]): boolean => mentions.every(({ role }) => roles.includes(role))
  if (constants.values().some(constant => typeof constant !== 'number')) return null
  if (isShown || !hasOnly('presence', 'equals', 'differs')) return hasOnly('equals', 'order') ? 'NULL' : null
  let unequal = 0
  while (constants.has(unequal)) unequal++
  return String(unequal)
}

/** Like `standInFor`, if DOUBLE gives the right result for these comparisons, and a rounded value does not reach the result. */
function standInForDouble(mentions: readonly Mention[], isShown: boolean): string | null {
  const constants = mentions.flatMap(mention => mention.constants)
  const areSmall = constants.length > 0 && constants.every(constant => Math.abs(Number(constant)) < 2 ** 53)
  return areSmall && !isShown ? standInFor(mentions, isShown) : null
}

function asDouble([type, value]: Part, other: string, fail: string): string {
  if (type !== 'VARCHAR') return isNumeric(type) ? `${value}::DOUBLE` : other
  const double = `TRY_CAST(${value} AS DOUBLE)`
  return `CASE WHEN ${double} IS NULL THEN ${other} WHEN regexp_full_match(${value}, ${JSON_NUMBER}) THEN ${double} ELSE ${fail} END`
}

/** `other` is the SQL for a value that is no number. A number that the type would round is a failure. */
function asNumber([type, value]: Part, numeric: string, other: string, fail: string): string {
  if (type === numeric) return value
  const number = `TRY_CAST(${value} AS ${numeric})`
  if (isNumeric(type)) return `CASE WHEN TRY_CAST(${number} AS ${type}) = ${value} THEN ${number} ELSE ${fail} END`
  if (type !== 'VARCHAR') return other
  const double = `TRY_CAST(${value} AS DOUBLE)`
  const isExact = `regexp_full_match(${value}, ${JSON_NUMBER}) AND ${number}::DOUBLE = ${double}`
  // Beyond 2^53, a DOUBLE rounds whole numbers.
  const fits = numeric === 'DOUBLE' ? `${isExact} AND abs(${double}) < ${2 ** 53}` : isExact
  return `CASE WHEN ${fits} THEN ${number} WHEN ${double} IS NULL THEN ${other} ELSE ${fail} END`
}
