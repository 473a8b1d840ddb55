/**
 * Says which message values are missing from a table's columns. These flaws follow from the *marks* of the files, which say how their rows
 * were typed, and from `Typing`, the table property that says how they should be typed. The property `bayou.column.flaws` has them without
 * malformed messages, and may keep one that has ended (`metadata-changes.ts`).
 */
import { isOwnDataFile } from '../paths.ts'
import { countedMark, subjectKey, unmarkedMark, untypedMark } from '../values/auto/marks.ts'
import { parsedLack } from '../values/lack-marks.ts'
import { hasValueColumns } from '../values/value-fields.ts'
import type { Metadata } from './actions.ts'
import { namesOf } from './flaws.ts'
import { currentProperty, viewProperty } from './schema.ts'
import type { SnapshotView } from './snapshot.ts'
import { distinctFlaws, flawOfLack, keyOfFlaw, reasonOf, statedLacks, textsOf, untypedCode, withStatedFlaws } from './stated-flaws.ts'
import type { ColumnFlaw } from './stated-flaws.ts'
import type { TableFile } from './table-file.ts'
import { inheritedLacksOf } from './table-state.ts'
import { hasMalformed, marksIn, typingOf, wasTyped } from './typing.ts'
import { valueFieldsOf } from './value-columns.ts'

/** Beyond this many flaws, further ones do not name their field. */
const NAMED_MAX = 20

interface FlawedTable {
  readonly metadata: Metadata
  readonly files: readonly (Pick<TableFile, 'key' | 'marks' | 'hasOnlyColumns'> & Partial<Pick<TableFile, 'range'>>)[]
  /** See `TableState`. */
  readonly inheritedLacks?: readonly string[]
}

/** The present flaws of a table. Messages without fields count only if others have columns. */
export function columnFlawsIn(table: FlawedTable): ColumnFlaw[] {
  const { metadata, files } = table
  if (viewProperty in metadata.configuration) return []
  if (currentProperty in metadata.configuration) return statedLacks(metadata)
  const flaws = statableFlawsOf(metadata, table)
  return hasColumns(metadata) && files.some(hasMalformed) ? [...flaws, flawOfLack({ reason: 'malformed' })!] : flaws
}

/** With `auto`, messages that cannot be read may be meant as bytes, unless others have columns or the topic names a subject. */
function statableFlawsOf(metadata: Metadata, table: FlawedTable): ColumnFlaw[] {
  const flaws = [...historyFlawsOf(metadata), ...lacksOf(table)]
  if (flaws.length === 0 || hasColumns(metadata)) return flaws
  const marks = marksIn(table.files)
  const mayBeBytes = (typingOf(metadata) !== null || marks.has(countedMark)) && !marks.has(`${subjectKey}=unknown`)
  return mayBeBytes ? flaws.filter(flaw => reasonOf(flaw) !== 'message') : flaws
}

function hasColumns(metadata: Metadata): boolean {
  return hasValueColumns(valueFieldsOf(metadata))
}

/** Whether some columns have the first of several values of their field. */
export function hasRepeatedFields(table: FlawedTable): boolean {
  return columnFlawsIn(table).some(flaw => reasonOf(flaw) === 'repeated')
}

interface LoadedTable {
  readonly isLoaded: boolean
  readonly snapshot: SnapshotView
}

const lastFlaws = new WeakMap<SnapshotView, { readonly version: number; readonly flaws: readonly ColumnFlaw[] }>()

/** `columnFlawsIn`, cached per version. Empty for a table that is not loaded. */
function cachedFlawsOf(table: LoadedTable): readonly ColumnFlaw[] {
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

export function columnFlawsOf(table: LoadedTable): readonly string[] {
  return textsOf(cachedFlawsOf(table))
}

/** Whether the columns lack values of fields. A malformed message has none, and may be a line of a text log. */
export function lacksFields(table: LoadedTable): boolean {
  return cachedFlawsOf(table).some(flaw => reasonOf(flaw) !== 'malformed')
}

/** Returns `after` with updated flaws. `table` has the files after a commit, and the metadata before it. */
export function withColumnFlaws(after: Metadata, table: FlawedTable): Metadata {
  return withStatedFlaws(after, statableFlawsOf(after, table))
}

export function isInOtherColumn(flaw: ColumnFlaw): boolean {
  return reasonOf(flaw) === 'moved'
}

/** The flaws that these marks of files state, without malformed messages. */
export function flawsOfMarks(marks: Iterable<string>): ColumnFlaw[] {
  return withLacks([], marks)
}

function lacksOf(table: FlawedTable): ColumnFlaw[] {
  const known = withLacks(statedLacks(table.metadata), table.inheritedLacks ?? [])
  return withLacks(known.length === 0 ? [] : unmarkedLacks(known, table), marksIn(table.files))
}

/** Adds the flaws that `marks` state to the `known` ones. */
function withLacks(known: readonly ColumnFlaw[], marks: Iterable<string>): ColumnFlaw[] {
  const lacks = new Map(known.map(flaw => [keyOfFlaw(flaw), flaw]))
  for (const mark of [...marks].sort()) {
    const lack = parsedLack(mark)
    if (lack === null || lack.reason === 'malformed') continue
    const flaw = flawOfLack(lacks.size < NAMED_MAX || lacks.has(mark) ? lack : { reason: lack.reason })
    if (flaw !== null) lacks.set(flaw.code, flaw)
  }
  return distinctFlaws([...lacks.values()])
}

/** Returns the `known` flaws that may persist without a mark, in files of other programs or in Bayou's files made from them. */
function unmarkedLacks(known: readonly ColumnFlaw[], { files, metadata }: FlawedTable): readonly ColumnFlaw[] {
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
  const lacks = columnFlawsIn(topic).filter(({ code }) => code !== untypedCode)
  return withStatedFlaws(current, distinctFlaws([...lacks, ...(keepsOwn ? statedLacks(current) : [])]))
}

function historyFlawsOf(metadata: Metadata): ColumnFlaw[] {
  const typing = typingOf(metadata)
  if (typing === null || (wasTyped(typing) && typing.swap === undefined && typing.problem === undefined)) return []
  const columns = typing.swap?.columns ?? []
  const what =
    wasTyped(typing) && columns.length > 0
      ? `${namesOf(columns)} may be missing values until the backfill has finished`
      : 'older rows have not been backfilled yet, and may be missing values in any column'
  const problem = typing.problem?.replaceAll('\n', ' ').replaceAll(';', ',')
  const remedy = problem === undefined ? 'wait until bayou table shows that the backfill is done' : `the backfill has stopped: ${problem}`
  return [{ code: untypedCode, text: `${what}; ${remedy}` }]
}
