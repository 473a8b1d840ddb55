/** Hints for a statement that names a field without a column: why the field has none, and how to read it. */
import { marksIn } from '../../../storage/delta/typing.ts'
import { parsedLack } from '../../../storage/values/lack-marks.ts'
import { declaredColumnsMax } from '../../../storage/values/schema-growth.ts'
import { folded } from '../sql-text.ts'
import { leavesOf, messageColumns, pathText } from './columns.ts'
import type { Column } from './columns.ts'
import { pointerTo } from './json-fields.ts'
import { isComplete } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

/** Whether messages of a topic with the default format have fields for which no column was left. */
export function hasFieldsBeyondLimit({ hasRecords, selectFrom, values, table }: TopicView): boolean {
  if (!hasRecords || selectFrom === undefined || values?.format !== 'auto') return false
  return [...marksIn(table.files)].some(mark => parsedLack(mark)?.reason === 'limit')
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
