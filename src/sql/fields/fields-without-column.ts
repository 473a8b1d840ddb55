/** Finds the fields without a column that a statement names in a typed table. They are read from the JSON, or get a hint that says how. */
import { marksIn } from '../../../storage/delta/typing.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { parsedLack } from '../../../storage/values/lack-marks.ts'
import { declaredColumnsMax } from '../../../storage/values/schema-growth.ts'
import { fieldName } from '../../../storage/values/value-fields.ts'
import type { Job } from '../job.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import { isOwnName, leavesOf, messageColumns, pathText, valueAt } from './columns.ts'
import type { Column } from './columns.ts'
import { pointerTo, withColumns } from './json-fields.ts'
import type { JsonColumn } from './json-fields.ts'
import type { Structure } from './json-structures.ts'
import { isComplete } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'
import { pathIn, withWholeFields } from './whole-fields.ts'

type Path = readonly string[]

/** Whether messages of a topic with the default format have fields for which no column was left. */
export function hasFieldsBeyondLimit({ messages, values, table }: TopicView): boolean {
  if (messages === undefined || values?.format !== 'auto') return false
  return [...marksIn(table.files)].some(mark => parsedLack(mark)?.reason === 'limit')
}

/**
 * Returns the paths of the statement up to their first name without a column, if that is one of `names`, and the messages may have such a
 * field. The templates and the stored messages tell that, so a misspelled name does not make SQL print and parse all messages.
 */
export async function pathsWithoutColumn(job: Job, view: TopicView, names: readonly string[]): Promise<Path[]> {
  const top = messageColumns(view.table.fields)
  const wanted = new Set(names.map(folded))
  const found = view.uses.flatMap(use =>
    use.paths.flatMap(path => {
      const parent = lastColumnOn(path, top)
      const name = path[parent?.names.length ?? 0]
      if (name === undefined || !wanted.has(folded(name))) return []
      if (parent === undefined) return isOwnName(name) || view.columns.some(one => folded(one.name) === folded(name)) ? [] : [[name]]
      return parent.type.kind === 'struct' && parent.steps.every(step => typeof step === 'string') && pathIn(view, parent) !== null
        ? [[...parent.names, name]]
        : []
    }),
  )
  const paths = [...new Map(found.map(path => [folded(path.join('\0')), path])).values()]
  if (paths.length === 0 || hasFieldsBeyondLimit(view)) return paths
  const text = `lower(coalesce(decode("value", 'replace'), ${identifier(templateColumn)}))`
  const keys = new Set(paths.flatMap(path => (path.length === 1 ? [path[0]!, fieldName(path[0]!)] : path.at(-1)!)))
  // A template may have the name inside a JSON string, where its quotes are escaped.
  const quoted = [...keys].flatMap(key => [`"${key}"`, `"${key}\\"`])
  const hasName = quoted.map(name => `contains(${text}, lower(${literal(name)}))`).join(' OR ')
  const { rows } = await job.select(`SELECT 1 FROM ${view.messages!.records} WHERE ${view.filter} AND (${hasName}) LIMIT 1`, 1)
  return rows.length === 0 ? [] : paths
}

/** Adds those of `paths` to `select` that the JSON has. `columns` are their top-level fields, of which some have a typed column too. */
export function withParsedFields(
  select: string,
  view: TopicView,
  paths: readonly Path[],
  { columns, hasRepeats }: { readonly columns: readonly JsonColumn[]; readonly hasRepeats: boolean },
): { readonly select: string; readonly parsed: readonly Path[] } {
  const parsed = paths.filter(path => has(Object.fromEntries(columns.map(({ name, structure }) => [name, structure])), path))
  const beside = (name: string): string => (view.columns.some(one => folded(one.name) === folded(name)) ? `bayou parsed ${name}` : name)
  const renamed = columns.map(column => ({ ...column, name: beside(column.name) }))
  const members = parsed.flatMap(([name, ...rest]) =>
    rest.length === 0 ? [] : { path: [name!, ...rest], value: valueAt([beside(name!), ...rest]) },
  )
  const joined = withWholeFields(withColumns(select, renamed, hasRepeats), members)
  const hidden = renamed.filter(({ name }, at) => name !== columns[at]!.name).map(({ name }) => identifier(name))
  return { parsed, select: hidden.length === 0 ? joined : `SELECT * EXCLUDE (${hidden.join(', ')}) FROM (${joined})` }
}

function has(structure: Structure, [name, ...rest]: Path): boolean {
  if (name === undefined) return true
  return typeof structure === 'object' && Object.entries(structure).some(([key, inner]) => folded(key) === folded(name) && has(inner, rest))
}

/** Returns at most one hint, for the name that DuckDB's error `message` quotes. */
export function limitHints(view: TopicView, message: string): string[] {
  const { topic, table, values, uses, roots, columns } = view
  if (values === undefined || values.format === 'bytes' || roots.length === 0) return []
  const top = messageColumns(table.fields)
  const root = roots[0]!
  const reasons = new Set([...marksIn(table.files)].map(mark => parsedLack(mark)?.reason))
  // Files of releases before 0.4.0 have no mark that says that the limit was reached, so the columns are counted as well.
  const isFull = leavesOf(top).length >= values.columnsMax && !isComplete(view)
  const hasValues = table.files.some(({ records, nullValues = -1 }) => nullValues !== records)
  const limit = `bayou.value.columns.max (${values.columnsMax}${values.format === 'auto' ? `; a schema gets ${declaredColumnsMax}` : ''})`
  const cure = `Raise that config${values.format === 'auto' ? '' : ' and set bayou.value.format=auto'}, and all rows get the column.`

  const hintFor = (named: readonly string[]): string | null => {
    const path = [...root, ...named]
    const found = lastColumnOn(path, top)
    const depth = found?.names.length ?? 0
    const isOfView = named.length > 0 && depth === root.length && columns.some(({ name }) => folded(name) === folded(named[0]!))
    if (depth === path.length || isOfView || found?.steps.some(step => typeof step !== 'string') === true) return null
    if (found?.type.kind === 'primitive') {
      if (found.type.name !== 'string' || depth <= root.length) return null
      const text = pathText(found.names.slice(root.length))
      return (
        `${text} of ${topic} is text. If it is JSON, as that of an object beyond ${limit}, ` +
        `json_extract_string(${text}, ${pointerTo(path.slice(depth))}) reads the field.`
      )
    }
    const read = `If the messages are JSON, json_extract_string(decode("value"), ${pointerTo(path)}) reads it in value.`
    if (reasons.has('limit') || (isFull && hasValues))
      return `${topic} has reached ${limit}, so ${pathText(named)} may be a field without a column. ${read} ${cure}`
    return reasons.has('map') || reasons.has('ids')
      ? `Keys of a map in ${topic} have no column, and ${pathText(named)} may be one. ${read}`
      : null
  }
  const [firstLine] = folded(message).split('\n')
  const isQuoted = (name: string): boolean => ['"', "'"].some(quote => firstLine!.includes(quote + folded(name) + quote))
  const unknown = uses.flatMap(({ paths }) => paths.filter(path => path.some(isQuoted)))
  return unknown.flatMap(path => hintFor(path) ?? []).slice(0, 1)
}

function lastColumnOn([name, ...rest]: readonly string[], columns: readonly Column[]): Column | undefined {
  const column = name === undefined ? undefined : columns.find(({ names }) => folded(names.at(-1)!) === folded(name))
  return column && (lastColumnOn(rest, column.children) ?? column)
}
