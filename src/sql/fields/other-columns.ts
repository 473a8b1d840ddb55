/** Finds that the values of a field are in another column than the one that a statement names. */
import { typingProgress } from '../../../storage/delta/typing-progress.ts'
import { columnName, fieldName, keyColumn } from '../../../storage/values/value-fields.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier } from '../sql-text.ts'
import {
  doubtfulNames,
  isKeyStruct,
  messageColumns,
  pathText,
  recordAlias,
  startsWith,
  twinsOf,
  valuesIn,
  withDescendants,
} from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import type { ColumnPair } from './former-unions.ts'
import { asOfRecord, reworded } from './rewordings.ts'
import type { SchemaChange } from './schema-change.ts'
import { cureOf, joinedFindings, listText, rowsText } from './topic-view.ts'
import type { Findings, Rewording, TopicView } from './topic-view.ts'
import { isMain, isNumeric, mayBeUnion, mentionsOf, pathIn, scalarTypeOf, takesText } from './whole-fields.ts'

/**
 * A field has several columns after a change of its type or name, and if names differ only in case. Pairs each `written` column with those
 * that the statement leaves out. `all` has the columns of the table, at any depth. `isOpen` is false if the view has joined the twins.
 */
export function siblingsOf(
  written: readonly Column[],
  all: readonly Column[],
  changes: readonly SchemaChange[] = [],
  isOpen: (column: Column) => boolean = () => true,
): ColumnPair[] {
  return written.flatMap(column => {
    const twins = twinsOf(column, all)
    const renamed = renamedFrom(column, changes, all).filter(other => !twins.includes(other))
    const others = [...(isMain(column) && isOpen(column) ? twins : []), ...renamed]
    return others.filter(other => !written.includes(other)).map(other => ({ column, other }))
  })
}

/** Finds the rows that have a value only in the other column of a pair. */
export async function siblingLacks(job: Job, view: TopicView, pairs: readonly ColumnPair[], all: readonly Column[]): Promise<Findings> {
  if (pairs.length === 0) return {}
  const counts = pairs.map(
    ({ column, other, isBranch }) =>
      `count(*) FILTER (${isBranch ? '' : `${valuesIn([column], 't')} = 0 AND `}${valuesIn([asWhole(other)], 't')} > 0)`,
  )
  const [row] = (await job.select(`SELECT ${counts.join(', ')} FROM ${view.rows} t WHERE ${view.filter}`, 1, 'covered')).rows as [number[]]
  const found = pairs.flatMap((pair, at) => (row[at] === 0 ? [] : { ...pair, rows: row[at]! }))
  if (found.length === 0) return {}
  const places = found.map(({ column, other, rows }) => `${pathText(column.names)}: ${rowsText(rows)} in ${pathText(other.names)}`)
  const hasChanged = found.some(({ column, other }) => !differsInSpelling(column, other))
  return {
    lacks: [
      `Rows of ${view.topic} have a field in another column, because its type, name or spelling differs (${listText(places)}). ` +
        `Name both columns. ${hasChanged ? cureOf(view) : ''}`,
    ],
    choices: Array.from(
      Map.groupBy(found, ({ column }) => column),
      ([column, some]) =>
        waysToRead(
          view,
          column,
          some.map(({ other }) => other),
          all,
        ),
    ),
  }
}

/** Finds that a pattern, as in `COLUMNS('^amount$')`, takes a field's main column without its others. */
export async function patternLacks(
  job: Job,
  view: TopicView,
  named: readonly NamedColumn[],
  all: readonly Column[],
  changes: readonly SchemaChange[],
): Promise<Findings> {
  const top = named.flatMap(({ column }) => (pathIn(view, column)?.length === 1 ? column : []))
  const pairs: ColumnPair[] = []
  for (const select of new Set(view.uses.flatMap(({ patterns }) => patterns))) {
    if (top.every(column => siblingsOf([column], all, changes).length === 0)) break
    try {
      const names = new Set((await job.select(`DESCRIBE ${select} FROM ${view.name}`, view.columns.length)).rows.map(([name]) => name))
      pairs.push(
        ...siblingsOf(
          top.filter(column => names.has(column.names.at(-1)!)),
          all,
          changes,
        ),
      )
    } catch (error) {
      // The pattern is for another table of a join.
      if (!(error instanceof SqlError && /No matching columns|empty set of columns/.test(error.message))) throw error
    }
  }
  return { lacks: (await siblingLacks(job, view, pairs, all)).lacks ?? [] }
}

/** A cast sees all columns of a field (`whole-fields.ts`), but not those of its other names. */
function waysToRead(view: TopicView, column: Column, others: readonly Column[], all: readonly Column[]): Rewording[] {
  const [path, ...otherPaths] = [column, ...others].map(one => pathIn(view, one))
  if (path == null || !otherPaths.every(one => one !== null)) return []
  const [name, own, mentions] = [pathText(path), scalarTypeOf(column), mentionsOf(view, path)]
  if (others.every(other => scalarTypeOf(other) === own) && !mayBeUnion(view, [column, ...others])) {
    const label = `Read ${[path, ...otherPaths].map(pathText).join(' and ')} as one`
    return [reworded(label, mentions, nameOf => `coalesce(${[path, ...otherPaths].map(nameOf).join(', ')})`)]
  }
  const twins = twinsOf(column, all)
  // In a statement that names another column of the field, a cast sees only one column.
  const isNamed = (twin: Column): boolean => twin !== column && mentionsOf(view, pathIn(view, twin) ?? []).length > 0
  if (!others.every(other => twins.includes(other)) || twins.some(isNamed) || mayBeUnion(view, twins)) return []
  const types = twins.map(scalarTypeOf)
  const unfit = mentions.filter(mention => !takesText(mention, types))
  const type = types.some(isNumeric) ? 'DOUBLE' : own
  const hasNumbers = unfit.some(({ constants }) => constants.some(constant => typeof constant === 'number'))
  const isTyped = type !== '' && type !== 'VARCHAR'
  // A comparison would cast the text back, and fail on the other values.
  const needsType = hasNumbers || (isTyped && unfit.some(({ role }) => role === 'compared'))
  return [
    ...(isTyped
      ? [reworded(`Ignore the values of ${name} that are no ${type}`, unfit, nameOf => `TRY_CAST(${nameOf(path)} AS ${type})`)]
      : []),
    ...(needsType ? [] : [reworded(`Read ${name} as text`, unfit, nameOf => `${nameOf(path)}::VARCHAR`)]),
  ]
}

/** For a statement that computes with text columns as if they had numbers. */
export function waysToNumbers(view: TopicView, named: readonly NamedColumn[]): Rewording[][] {
  return named.flatMap(({ column, spelled }) => {
    const path = spelled !== null && scalarTypeOf(column) === 'VARCHAR' ? pathIn(view, column) : null
    if (path === null) return []
    const compared = mentionsOf(view, path).filter(({ constants }) => constants.some(constant => typeof constant === 'number'))
    return [
      [reworded(`Ignore the values of ${pathText(path)} that are no numbers`, compared, nameOf => `TRY_CAST(${nameOf(path)} AS DOUBLE)`)],
    ]
  })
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

/** Finds that the statement spells the field `"T"` but, since DuckDB ignores case, gets the column of the field `t`. */
export function spellingLacks(view: TopicView, named: readonly NamedColumn[]): Findings {
  return joinedFindings(
    ...named.map(({ column, spelled }): Findings => {
      const meant = column.fields.at(-1) === spelled ? undefined : column.around.find(({ fields }) => fields.at(-1) === spelled)
      if (meant === undefined) return {}
      const [path, other] = [pathIn(view, column), pathIn(view, meant)]
      const mentions = path === null ? [] : mentionsOf(view, path).filter(mention => mention.path.at(-1) === spelled)
      return {
        lacks: [
          `${identifier(spelled!)} of ${view.topic} is the column of the field ${pathText(column.fields)}. The field ${pathText(meant.fields)} is in ${pathText(meant.names)}.`,
        ],
        choices: other === null ? [] : [[reworded(`Use the field ${pathText(meant.fields)}`, mentions, nameOf => nameOf(other))]],
      }
    }),
  )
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
export function ownNamesOf({ uses, hasRecords, writtenNames }: TopicView): string[] {
  const [paths, decoded] = [uses.flatMap(use => use.paths), uses.flatMap(use => use.decoded)]
  return hasRecords ? doubtfulNames(paths, decoded).filter(name => writtenNames?.map(folded).includes(name) ?? true) : []
}

/**
 * Finds the names that are those of a record's own column and of a message field. `columns` are the columns that the fields of the messages
 * have, or would have.
 */
export function ambiguityLacks(view: TopicView, columns: readonly string[], sql: string): Findings {
  const names = ownNamesOf(view)
  const hidden = columns.filter(column => fieldName(column) !== column && names.includes(folded(fieldName(column))))
  if (hidden.length === 0) return {}
  const own = [...new Set(hidden.map(column => folded(fieldName(column))))]
  const mentions = view.uses.flatMap(use => use.mentions)
  const edits = own.flatMap(name => {
    const column = hidden.find(one => folded(fieldName(one)) === name)!
    const found = mentions.filter(({ path }) => folded(path[0]!) === name)
    return found.flatMap(mention => reworded('', [mention], nameOf => nameOf([column, ...mention.path.slice(1)])).edits)
  })
  // A name in USING cannot be replaced.
  const isFixed = mentions.some(({ path, range }) => range === null && own.includes(folded(path[0]!)))
  const ofRecord = asOfRecord(view, own, sql)
  return {
    lacks: hidden.map(column => {
      const field = identifier(fieldName(column))
      return (
        `${field} of ${view.topic} is ambiguous. The field ${field} of the messages is ${identifier(column)}. ` +
        `That of the Kafka record is ${recordAlias}.${field}, with the table alias ${recordAlias}.`
      )
    }),
    choices: [
      isFixed
        ? [{ ...ofRecord, edits: ofRecord.otherEdits! }]
        : [{ label: `Use the ${own.join(' and ')} of the messages`, edits }, ofRecord],
    ],
  }
}

/** Finds that `keyFields` is NULL. With `auto` and no pending backfill, such keys have no fields. */
export async function keyLacks(job: Job, { topic, uses, table, rows, filter, values }: TopicView): Promise<Findings> {
  if (!uses.some(({ paths }) => paths.some(([name]) => folded(name!) === folded(keyColumn))) || !table.fields.some(isKeyStruct)) return {}
  const sql = `SELECT count(*) FROM ${rows} WHERE ${filter} AND "key" IS NOT NULL AND ${identifier(keyColumn)} IS NULL`
  const [[untyped]] = (await job.select(sql, 1, 'covered')).rows as [[number]]
  if (untyped === 0) return {}
  const text =
    `${identifier(keyColumn)} is NULL in ${rowsText(untyped)} of ${topic} with a key, which is older than the format of keys or does ` +
    'not have it. With bayou.key.format=auto, older keys get their fields.'
  return values?.keyFormat === 'auto' && typingProgress(table.state!, values)?.stale.length === 0 ? { warnings: [text] } : { lacks: [text] }
}

/** Finds that a cast of `key`, `value` or a header's value to text escapes some characters. `names` are those that the statement casts. */
export async function escapeLacks(job: Job, view: TopicView, names: readonly string[]): Promise<Findings> {
  const found: Findings[] = []
  for (const name of names.filter(one => view.uses.some(({ paths }) => paths.some(([first]) => folded(first!) === one)))) {
    const isHeaders = name === 'headers'
    const condition = isHeaders ? `list_bool_or([${isEscaped("h['value']")} FOR h IN headers])` : isEscaped(identifier(name))
    if ((await job.select(`SELECT 1 FROM ${view.name} WHERE ${view.filter} AND ${condition} LIMIT 1`, 1, 'covered')).rowCount === 0)
      continue
    const cure = isHeaders ? "[decode(h.value, 'replace') FOR h IN headers] has the texts" : `decode(${name}) is the text`
    found.push({
      lacks: [String.raw`A cast of "${name}" of ${view.topic} to text turns Köln into K\xC3\xB6ln and a quote into \x22. ${cure}.`],
      choices: isHeaders ? [] : [[asUtf8(view, name)]],
    })
  }
  return joinedFindings(...found)
}

function isEscaped(bytes: string): string {
  return `strlen(${bytes}::VARCHAR) > octet_length(${bytes})`
}

const JSON_OF_BYTES = 'The key and the value of a record are bytes: JSON functions need decode(value).'

/** Finds that a statement reads the bytes in `names`, `key` or `value`, as JSON. For SQL these are a JSON string, so each member is NULL. */
export async function unparsedLacks(job: Job, view: TopicView, names: readonly string[]): Promise<Findings> {
  const found: Findings[] = []
  for (const name of names) {
    const hasMembers = String.raw`regexp_matches(decode("${name}", 'replace'), '^\s*[{[]')`
    const { rowCount } = await job.select(`SELECT 1 FROM ${view.name} WHERE ${view.filter} AND ${hasMembers} LIMIT 1`, 1, 'covered')
    found.push(rowCount > 0 ? { lacks: [JSON_OF_BYTES], choices: [[asUtf8(view, name)]] } : { warnings: [JSON_OF_BYTES] })
  }
  return joinedFindings(...found)
}

/** Decodes the bytes where the statement converts them. If it does that after a subquery, they are decoded in the subquery. */
function asUtf8(view: TopicView, name: string): Rewording {
  const all = mentionsOf(view, [name])
  const mentions = all.some(({ isConverted }) => isConverted) ? all.filter(({ isConverted }) => isConverted) : all
  return reworded(`Read the ${name} as UTF-8`, mentions, nameOf => `decode(${nameOf([name])}, 'replace')`)
}
