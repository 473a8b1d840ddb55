/** Warns if the values of a field are in another column than the one that a statement names. */
import { columnName, fieldName, keyColumn } from '../../../storage/values/value-fields.ts'
import type { Job } from '../job.ts'
import { folded, identifier } from '../sql-text.ts'
import { doubtfulNames, isKeyStruct, messageColumns, pathText, startsWith, twinsOf, valuesIn, withDescendants } from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import type { ColumnPair } from './former-unions.ts'
import type { SchemaChange } from './schema-change.ts'
import { cureOf, listText, rowsText } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

/**
 * A field has several columns after a change of its type or name, and if names differ only in case. `all` has the columns of the table, at
 * any depth. `ofUnions` are further pairs to check.
 */
export async function siblingWarnings(
  job: Job,
  view: TopicView,
  named: readonly NamedColumn[],
  all: readonly Column[],
  changes: readonly SchemaChange[],
  ofUnions: readonly ColumnPair[] = [],
): Promise<string[]> {
  const spelled = new Set(named.flatMap(one => (one.spelled === null ? [] : [one.column])))
  const used = new Set(named.flatMap(({ column }) => withDescendants(column)))
  const siblings = [...used].flatMap((column): ColumnPair[] => {
    const others = new Set([...twinsOf(column, all), ...renamedFrom(column, changes, all)])
    // A statement that names both columns needs no warning. One that gets both through a `*` or a struct is warned once per pair.
    const isKnown = (other: Column): boolean =>
      spelled.has(column) ? spelled.has(other) : spelled.has(other) || (used.has(other) && all.indexOf(other) < all.indexOf(column))
    return [...others].filter(other => other !== column && !isKnown(other)).map(other => ({ column, other }))
  })
  const pairs = [...siblings, ...ofUnions]
  if (pairs.length === 0) return []
  const counts = pairs.map(
    ({ column, other, isBranch }) =>
      `count(*) FILTER (${isBranch ? '' : `${valuesIn([column], 't')} = 0 AND `}${valuesIn([asWhole(other)], 't')} > 0)`,
  )
  const [row] = (await job.select(`SELECT ${counts.join(', ')} FROM ${view.rows} t WHERE ${view.filter}`, 1, 'covered')).rows as [number[]]
  const lacks = pairs.flatMap(({ column, other }, at) =>
    row[at] === 0 ? [] : `${pathText(column.names)}: ${rowsText(row[at]!)} in ${pathText(other.names)}`,
  )
  if (lacks.length === 0) return []
  const hasChanged = pairs.some(({ column, other }, at) => row[at] !== 0 && !differsInSpelling(column, other))
  return [
    `Rows of ${view.topic} have a field in another column, because its type, name or spelling differs (${listText(lacks)}). ` +
      `coalesce reads both. ${hasChanged ? cureOf(view) : ''}`.trim(),
  ]
}

/** A struct, or a list or map of structs, counts as a value even if it has none inside. */
function asWhole(column: Column): Column {
  const end = column.steps.findLastIndex(step => typeof step === 'string') + 1
  return column.children.length === 0 ? column : { ...column, children: [], steps: column.steps.slice(0, end) }
}

function differsInSpelling(column: Column, other: Column): boolean {
  return !startsWith(column.fields, other.fields) && column.key === other.key
}

/** Returns the columns that have an earlier or a later name of this column's field, or of a struct around it. */
function renamedFrom({ fields }: Column, changes: readonly SchemaChange[], all: readonly Column[]): Column[] {
  const renames = changes.flatMap(change => (change.kind === 'renamed' ? [change] : []))
  if (renames.length === 0) return []
  const moved = (path: readonly string[], from: readonly string[], to: readonly string[]): string[][] =>
    startsWith(path, from) ? [[...to, ...path.slice(from.length)]] : []
  const newest = [fields, ...renames.flatMap(({ path, written }) => moved(fields, written, path))]
  const paths = [...newest, ...newest.flatMap(now => renames.flatMap(({ path, written }) => moved(now, path, written)))]
  return all.filter(other => other.fields.length === fields.length && paths.some(path => startsWith(other.fields, path)))
}

/** Warns if the statement spells the field `"T"` but, since DuckDB ignores case, gets the column of the field `t`. */
export function spellingWarnings({ topic }: TopicView, named: readonly NamedColumn[]): string[] {
  return named.flatMap(({ column, spelled }) => {
    const meant = column.fields.at(-1) === spelled ? undefined : column.around.find(({ fields }) => fields.at(-1) === spelled)
    if (meant === undefined) return []
    return `${identifier(spelled!)} of ${topic} is the column of the field ${pathText(column.fields)}. The field ${pathText(meant.fields)} is in ${pathText(meant.names)}.`
  })
}

/**
 * Hints for a field such as `"Order ID"`, whose name is not valid for a column: a statement can use that name only until the field has a
 * column. `names` are the names in the statement.
 */
export function columnNameHints({ topic, table }: TopicView, names: readonly string[]): string[] {
  const invalid = new Set(names.filter(name => columnName(name, false) !== name).map(folded))
  return messageColumns(table.fields)
    .flatMap(withDescendants)
    .filter(({ fields }) => invalid.has(folded(fields.at(-1)!)))
    .map(column => `The field ${pathText(column.fields)} of ${topic} is in ${pathText(column.names)}.`)
}

/** Returns the names of a record's own columns that the statement uses but may have meant as fields of the messages. */
export function ownNamesOf({ uses, hasRecords }: TopicView): string[] {
  const [paths, decoded] = [uses.flatMap(use => use.paths), uses.flatMap(use => use.decoded)]
  return hasRecords ? doubtfulNames(paths, decoded) : []
}

/**
 * Warns if a record's own column hides a message field of the same name. `columns` are the columns that the fields of the messages have, or
 * would have.
 */
export function hiddenFieldWarnings(view: TopicView, columns: readonly string[]): string[] {
  const names = ownNamesOf(view)
  return columns
    .filter(column => fieldName(column) !== column && names.includes(folded(fieldName(column))))
    .map(column => {
      const field = identifier(fieldName(column))
      return `${field} of ${view.topic} is that of the Kafka record. The field ${field} of the messages is ${identifier(column)}.`
    })
}

/** Warns that `keyFields` is NULL if the key was written before the key format was set. */
export async function keyWarnings(job: Job, { topic, uses, table, rows, filter }: TopicView): Promise<string[]> {
  if (!uses.some(({ paths }) => paths.some(([name]) => folded(name!) === folded(keyColumn))) || !table.fields.some(isKeyStruct)) return []
  const sql = `SELECT count(*) FROM ${rows} WHERE ${filter} AND "key" IS NOT NULL AND ${identifier(keyColumn)} IS NULL`
  const [[untyped]] = (await job.select(sql, 1, 'covered')).rows as [[number]]
  if (untyped === 0) return []
  return [
    `${identifier(keyColumn)} is NULL in ${rowsText(untyped)} of ${topic} with a key, which is older than the format of keys or does ` +
      'not have it. With bayou.key.format=auto, older keys get their fields.',
  ]
}

/** Warns if the statement casts `key` or `value` to text, and that escapes some of their bytes. `names` are those that it casts. */
export async function escapeWarnings(job: Job, { topic, uses, name: rows, filter }: TopicView, names: readonly string[]): Promise<string[]> {
  const warnings: string[] = []
  for (const name of names.filter(one => uses.some(({ paths }) => paths.some(([first]) => folded(first!) === one)))) {
    const escaped = `SELECT 1 FROM ${rows} WHERE ${filter} AND strlen("${name}"::VARCHAR) > octet_length("${name}") LIMIT 1`
    if ((await job.select(escaped, 1, 'covered')).rowCount > 0)
      warnings.push(
        String.raw`A cast of "${name}" of ${topic} to text turns Köln into K\xC3\xB6ln and a quote into \x22. decode(${name}) is the text.`,
      )
  }
  return warnings
}
