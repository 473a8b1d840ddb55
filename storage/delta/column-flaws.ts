/**
 * Says which message values are missing from a table's columns. These flaws follow from the *marks* of the files, which say how their rows
 * were typed, and from `Typing`, the table property that says how they should be typed. The property `bayou.column.flaws` has them as of the
 * last change of the metadata (`metadata-changes.ts`), without malformed messages.
 */
import { decodeFlaw } from '../old-formats/sentences.ts'
import { isOwnDataFile } from '../paths.ts'
import { subjectKey, unmarkedMark, untypedMark } from '../values/auto/marks.ts'
import { parsedLack } from '../values/lack-marks.ts'
import type { LackReason } from '../values/lack-marks.ts'
import { declaredColumnsMax } from '../values/schema-growth.ts'
import { keyColumn, schemaColumn } from '../values/value-fields.ts'
import type { Metadata } from './actions.ts'
import { columnFlawsProperty, flawsIn, namesOf, withFlawsIn } from './flaws.ts'
import { currentProperty } from './schema.ts'
import type { SnapshotView } from './snapshot.ts'
import type { TableFile } from './table-file.ts'
import { inheritedLacksOf } from './table-state.ts'
import { hasMalformed, marksIn, typingOf, wasTyped } from './typing.ts'
import { valueFieldsOf } from './value-columns.ts'

/** Beyond this many flaws, further ones do not name their field. */
const NAMED_MAX = 20

const FROM_VALUE = 'read them from the column value'
const MALFORMED =
  `messages have NULL in all columns, because they are malformed or of another format; ${FROM_VALUE}, ` +
  'and erase them or set bayou.value.format=bytes to end this warning'
/** These lines are stored, and `decodeFlaw` must recognise them. */
const lackTexts: Readonly<Record<Exclude<LackReason, 'malformed'>, (field: string) => string>> = {
  limit: () =>
    `fields have no column, because the table has reached bayou.value.columns.max, or the ${declaredColumnsMax} columns that the format auto ` +
    `gives a schema; raise that config, or ${FROM_VALUE}`,
  map: () => 'keys of a map have no column; declare the map in bayou.value.json.hints, as PATH:map or PATH:text',
  name: () => `fields have no column, because their name is empty or too long; ${FROM_VALUE}`,
  type: field => `${field} lacks values of another type; ${FROM_VALUE}, or name a type in bayou.value.json.hints`,
  number: field => `${field} lacks or has rounded numbers that its type cannot hold; ${FROM_VALUE}`,
  moved: field => `${field} lacks values of another type, which are in a column with that type in its name; read both columns`,
  repeated: () => `objects have a field twice, and its column has the first value; ${FROM_VALUE}`,
  message: () => `messages have NULL in all columns, because they are malformed, of another format, or of an unknown schema; ${FROM_VALUE}`,
  keys: () => 'keys have no columns, because a field of the values has the column keyFields; read them from the column key',
  'unknown-field': () => 'Protobuf messages have fields that their schema lacks; give the producer the schema with which it encodes',
}

interface FlawedTable {
  readonly metadata: Metadata
  readonly files: readonly (Pick<TableFile, 'key' | 'marks' | 'hasOnlyColumns'> & Partial<Pick<TableFile, 'range'>>)[]
  /** See `TableState`. */
  readonly inheritedLacks?: readonly string[]
}

/** The present flaws of a table. Messages without fields count only if others have columns. */
export function columnFlawsIn(table: FlawedTable): string[] {
  const { metadata, files } = table
  if (currentProperty in metadata.configuration) return flawsIn(metadata, columnFlawsProperty)
  const flaws = [...historyFlawsOf(metadata), ...lacksOf(table)]
  const hasColumns = valueFieldsOf(metadata).some(({ name }) => name !== keyColumn && name !== schemaColumn)
  if (hasColumns) return files.some(hasMalformed) ? [...flaws, MALFORMED] : flaws
  // Release 0.4.0 has stated this flaw for topics of plain text too.
  const others = flaws.filter(flaw => decodeFlaw(flaw).code !== 'message')
  if (others.length === flaws.length || typingOf(metadata) === null) return flaws
  const lacksSchema = marksIn(files)
    .values()
    .some(mark => mark.startsWith('u:') || mark.startsWith(`${subjectKey}=`))
  return lacksSchema ? flaws : others
}

/** Whether some columns have the first of several values of their field. */
export function hasRepeatedFields(table: FlawedTable): boolean {
  return columnFlawsIn(table).some(flaw => decodeFlaw(flaw).code === 'repeated')
}

const lastFlaws = new WeakMap<SnapshotView, { readonly version: number; readonly flaws: readonly string[] }>()

/** Like `columnFlawsIn`, but cached per version. Empty for a table that is not loaded. */
export function columnFlawsOf(table: { readonly isLoaded: boolean; readonly snapshot: SnapshotView }): readonly string[] {
  if (!table.isLoaded) return []
  const { snapshot } = table
  const { version, metadata } = snapshot
  if (lastFlaws.get(snapshot)?.version !== version)
    lastFlaws.set(snapshot, {
      version,
      flaws: columnFlawsIn({ metadata, files: [...snapshot.allFiles()], inheritedLacks: inheritedLacksOf(snapshot) }),
    })
  return lastFlaws.get(snapshot)!.flaws
}

/** Returns `after` with updated flaws. `table` has the files after a commit, and the metadata before it. */
export function withColumnFlaws(after: Metadata, table: FlawedTable): Metadata {
  return withFlawsIn(after, columnFlawsProperty, [...historyFlawsOf(after), ...lacksOf(table)])
}

/** The flaws of messages that the property has. */
export function statedLacks(metadata: Metadata): string[] {
  return lacksIn(metadata, flawsIn(metadata, columnFlawsProperty))
}

export function isInOtherColumn(flaw: string): boolean {
  return decodeFlaw(flaw).code === 'moved'
}

function lacksOf(table: FlawedTable): string[] {
  const known = withLacks(statedLacks(table.metadata), table.inheritedLacks ?? [])
  return withLacks(known.length === 0 ? [] : unmarkedLacks(known, table), marksIn(table.files))
}

/** Adds the flaws that `marks` state to the `known` ones. */
function withLacks(known: readonly string[], marks: Iterable<string>): string[] {
  const lacks = new Set(known)
  for (const mark of [...marks].sort()) {
    const lack = parsedLack(mark)
    if (lack === null || lack.reason === 'malformed' || !Object.hasOwn(lackTexts, lack.reason)) continue
    const textOf = lackTexts[lack.reason]
    const text = textOf(lack.field === undefined ? 'a column' : namesOf([lack.field]))
    lacks.add(lacks.size < NAMED_MAX || lacks.has(text) ? text : textOf('a column'))
  }
  return [...lacks].sort()
}

/** Returns the `known` flaws that may persist without a mark, in files of other programs or in Bayou's files made from them. */
function unmarkedLacks(known: readonly string[], { files, metadata }: FlawedTable): readonly string[] {
  const unmarked = files.filter(({ key, marks, range }) =>
    marks === '' || marks === untypedMark ? !isOwnDataFile(key) && range?.kind !== 'none' : marks?.includes(` ${unmarkedMark}`) === true,
  )
  if (unmarked.length === 0) return []
  const typing = typingOf(metadata)
  // A file that replaces one with any other flaw gets `untypedMark`, and is backfilled.
  const areTyped = typing !== null && wasTyped(typing) && unmarked.every(file => file.marks === '' && file.hasOnlyColumns === true)
  return areTyped ? known.filter(isInOtherColumn) : known
}

/**
 * Copies the flaws of a topic's rows to its current-state table. `keepsOwn`: that table keeps its present flaws too, because it may have
 * rows that the topic no longer has.
 */
export function withColumnFlawsOf(topic: FlawedTable, current: Metadata, keepsOwn: boolean): Metadata {
  const lacks = new Set([...lacksIn(topic.metadata, columnFlawsIn(topic)), ...(keepsOwn ? statedLacks(current) : [])])
  return withFlawsIn(current, columnFlawsProperty, [...lacks].sort())
}

function lacksIn(metadata: Metadata, flaws: readonly string[]): string[] {
  const ofHistory = historyFlawsOf(metadata)
  return flaws.filter(flaw => !ofHistory.includes(flaw))
}

function historyFlawsOf(metadata: Metadata): string[] {
  const typing = typingOf(metadata)
  if (typing === null || (wasTyped(typing) && typing.swap === undefined && typing.problem === undefined)) return []
  const columns = typing.swap?.columns ?? []
  const what =
    wasTyped(typing) && columns.length > 0
      ? `${namesOf(columns)} may lack values until the table is typed again`
      : 'older rows are not typed yet, and may lack any column'
  const problem = typing.problem?.replaceAll('\n', ' ')
  return [problem === undefined ? `${what}; wait until bayou table shows that typing is done` : `${what}; the work has stopped: ${problem}`]
}
