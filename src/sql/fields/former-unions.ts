/** What SQL and new derived topics do about the columns of an Avro union that has lost branches since some rows were written (ADR 22). */
import { setImmediate } from 'node:timers/promises'
import { columnFlawsIn, isInOtherColumn } from '../../../storage/delta/column-flaws.ts'
import { marksIn } from '../../../storage/delta/typing.ts'
import { valueFieldsOf } from '../../../storage/delta/value-columns.ts'
import { NewestSchemas } from '../../../storage/flush/newest-schemas.ts'
import type { Newest } from '../../../storage/flush/newest-schemas.ts'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import { schemaKey, unmarkedMark, valueSchemasIn } from '../../../storage/values/auto/marks.ts'
import type { Move } from '../../../storage/values/auto/moves.ts'
import { readingOf, versionIn, withDeclaredTypes } from '../../../storage/values/auto/readings.ts'
import { resolve } from '../../../storage/values/auto/resolution.ts'
import { groupAt } from '../../../storage/values/documents/groups.ts'
import type { Reading } from '../../../storage/values/auto/readings.ts'
import type { Layout } from '../../../storage/values/layout/layout.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import type { KnownSchema } from '../../../storage/values/schema/schema-readers.ts'
import { schemaColumn, withoutColumns } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { columnsOf, stepsOf } from '../child/derive/relations.ts'
import type { DeriveCalls, Query } from '../derive/calls.ts'
import { withSchemaColumns } from '../derive/decoded-fields.ts'
import { SqlError, undefinedIfInvalid } from '../errors.ts'
import type { Job } from '../job.ts'
import { identifier } from '../sql-text.ts'
import { keyOfFields, startsWith, twinsOf } from './columns.ts'
import type { Column } from './columns.ts'
import type { TopicView } from './topic-view.ts'

/** Rows may have the field of `column` in `other`. With `isBranch`, that holds for all values of `other`. */
export interface ColumnPair {
  readonly column: Column
  readonly other: Column
  readonly isBranch?: true
}

export type WriterReading = Reading & { readonly writer: Layout }

const SCHEMAS_MAX = 1000

/**
 * Returns the columns that a statement reads, each with a column that has its field in the rows of another version of a union. `spelled`
 * are those that it names too. Of those `inside` a value that it reads whole, the plan does not tell whether it takes the other as well.
 */
export async function unionPairs(
  job: Job,
  view: TopicView,
  { used, spelled, inside }: Readonly<Record<'used' | 'spelled' | 'inside', ReadonlySet<Column>>>,
  all: readonly Column[],
  layouts: Layouts,
): Promise<ColumnPair[]> {
  const doubled = [...spelled].filter(column => doubledIn(column) >= 0)
  if (!mayHaveFormerUnions(view, doubled)) return []
  const readings = await job.unlessEnded(readingsIn(view.topic, view.auto.subject, await refsIn(job, view), layouts))
  const [kept, vacated] = [movesOf(readings), vacatedAmong(doubled, readings)]

  const byKey = Map.groupBy(all, ({ key }) => key)
  const pairsAt = (columns: Iterable<Column>, moves: readonly Move[]): ColumnPair[] => {
    const byStart = Map.groupBy(moves, ({ from }) => JSON.stringify(from))
    return [...columns].flatMap(column => {
      const { fields } = column
      const keys = [...fields.keys(), fields.length].flatMap(end =>
        (byStart.get(JSON.stringify(fields.slice(0, end))) ?? []).map(({ to }) => keyOfFields([...to, ...fields.slice(end)])),
      )
      // A struct around the column has other values too, and the columns of the same field have their own check.
      const isApart = (other: Column): boolean =>
        !startsWith(column.names, other.names) && !twinsOf(column, all).some(twin => startsWith(other.names, twin.names))
      return [...new Set(keys)].flatMap(key => (byKey.get(key) ?? []).filter(isApart).map(other => ({ column, other })))
    })
  }
  const backward = kept.map(({ from, to }) => ({ from: to, to: from }))
  const ofOlder = pairsAt(used, backward).filter(({ column, other }) => inside.has(column) || !spelled.has(other))
  const ofNewer = [...pairsAt(used, kept), ...pairsAt(doubled, vacated)].filter(
    ({ column, other }) => inside.has(column) || !used.has(other),
  )
  return [...ofOlder.map((pair): ColumnPair => ({ ...pair, isBranch: true })), ...ofNewer]
}

export function mayHaveFormerUnions({ table: { state } }: TopicView, columns: readonly Column[]): boolean {
  const hasSchemas = state !== null && valueFieldsOf(state.metadata).some(({ name }) => name === schemaColumn)
  return hasSchemas && (columns.some(column => doubledIn(column) >= 0) || columnFlawsIn(state).some(isInOtherColumn))
}

/** Most versions of a schema have the same moves. */
function movesOf(readings: readonly Reading[]): Move[] {
  return [...new Map(readings.flatMap(({ moves }) => moves).map(move => [JSON.stringify(move), move])).values()]
}

function doubledIn({ fields }: Column): number {
  return fields.findIndex((name, at) => name === fields[at + 1])
}

/** Release 0.9.0 has put rows into columns such as `event.Paid.Paid`, from which the backfill moves them. */
function vacatedAmong(columns: readonly Column[], readings: readonly Reading[]): Move[] {
  return columns.flatMap(column => {
    const from = column.fields.slice(0, doubledIn(column) + 2)
    const groupsAt = (path: readonly string[]) => readings.map(({ layout }) => groupAt(layout, path))
    const isVacated = from.length > 1 && groupsAt(from.slice(0, -2)).some(group => group?.[0] === 'union')
    return isVacated && groupsAt(from).every(group => group === undefined) ? { from, to: from.slice(0, -1) } : []
  })
}

/** Returns how the table of a topic reads those of some schemas that are Avro. Throws SqlError. */
export async function readingsIn(
  topic: string,
  subject: string | undefined,
  refs: readonly SchemaRef[],
  layouts: Layouts,
): Promise<WriterReading[]> {
  const newest = new NewestSchemas(topic, { layouts, now: () => 0 })
  const writers = new Map<SchemaRef, Layout>()
  const found = await Promise.all(refs.map(async ref => ({ ref, ...(await layouts.byRef(ref)) })))
  for (const { ref, schema, id, length } of found) {
    if (typeof schema === 'string' || schema.format !== 'avro') continue
    newest.add(ref, schema, id, length)
    writers.set(ref, withDeclaredTypes(schema))
  }
  const { layouts: readers, isDoubtful } = await newest.find(['value'], subject)
  if (isDoubtful || found.some(({ schema }) => schema === 'registry')) throw new SqlError('invalid', 'the schema registry does not answer')
  const readings: WriterReading[] = []
  for (const [ref, writer] of writers) readings.push(await cachedReadingOf(ref, writer, readers))
  return readings
}

/** For each writer, its reading with the newest schema that it was last compared with. */
const lastReadings = new WeakMap<Layout, WriterReading & { readonly newest: Layout | undefined }>()

async function cachedReadingOf(ref: SchemaRef, writer: Layout, readers: Newest['layouts']): Promise<WriterReading> {
  const [last, newest] = [lastReadings.get(writer), readers.get(schemaKey('value', ref))]
  if (last !== undefined && last.newest === newest) return last
  // A large schema takes several milliseconds, and a table can have many versions.
  await setImmediate()
  const found = { ...readingOf('value', ref, writer, readers), writer, newest }
  lastReadings.set(writer, found)
  return found
}

/** The schemas of a table's values. Files of other programs and of current-state tables have no marks, so their rows are read. */
async function refsIn(job: Job, { table, mounted: rows }: TopicView): Promise<SchemaRef[]> {
  const { files } = table.state!
  const marks = marksIn(files)
  const refs = valueSchemasIn([...marks])
  const areMarked = refs.length > 0 && !marks.has(unmarkedMark) && files.every(file => file.marks !== '')
  if (areMarked || !table.fields.some(({ name }) => name === schemaColumn)) return refs
  const id = `${identifier(schemaColumn)}.id`
  const found = await job.select(`SELECT DISTINCT ${id}::INT FROM ${rows} WHERE ${id} IS NOT NULL`, SCHEMAS_MAX)
  if (found.cutAt !== null) throw new SqlError('invalid', `the rows have more than ${SCHEMAS_MAX} schemas`)
  return [...new Set([...refs, ...(found.rows.flat() as number[])])]
}

/** Returns how releases before 0.11.0 matched the Avro schemas of a derived topic's source, of which the newest comes first. */
async function readingsOf(schemas: readonly KnownSchema[]): Promise<Reading[]> {
  const avro = schemas.flatMap(schema => (typeof schema === 'object' && schema.format === 'avro' ? withDeclaredTypes(schema) : []))
  const readings: Reading[] = []
  for (const writer of avro.length < 2 ? [] : avro) {
    const reader = avro.find(other => versionIn(other, writer) !== null) ?? writer
    readings.push(await cachedReadingOf(0, writer, new Map([[schemaKey('value', 0), reader]])))
  }
  return readings
}

/** Adds the columns that a derived topic needs for older records, whose removed fields a table has only below their former branches. */
export function withMergedBranches(fields: readonly ValueField[], readings: readonly WriterReading[]): readonly ValueField[] {
  const narrowed = readings.filter(({ moves }) => moves.length > 0)
  const merged = narrowed.map(({ writer, reader }) => resolve(writer, { ...reader, queried: 'older' }))
  return merged.length === 0 ? fields : withSchemaColumns(fields, merged)
}

/** Whether releases before 0.10.0 may have given a query other values in these columns. They merged no branches, and wrapped a single one twice. */
export async function hadOtherUnions(schemas: readonly KnownSchema[], fields: readonly ValueField[]): Promise<boolean> {
  const [readings, paths] = [await readingsOf(schemas), columnsOf(fields).map(column => column.fields)]
  const isRead = ({ from, to }: Move): boolean =>
    paths.some(path => [from, to].some(place => startsWith(path, place) || place.slice(0, -1).join() === path.join()))
  const isSingle = (layout: KnownSchema, path: readonly string[]): boolean => {
    const group = typeof layout === 'string' ? null : groupAt(layout, path)
    return group?.[0] === 'union' && group[1].length === 1
  }
  return movesOf(readings).some(isRead) || (readings.length > 0 && paths.some(path => schemas.some(layout => isSingle(layout, path))))
}

/**
 * A derived topic reads all records in the form of the newest schema. Refuses a query that needs the column or the name of a former branch,
 * which shows when it is compiled without these columns. `readingsBySource` are from `readingsIn`. Throws SqlError.
 */
export async function refuseFormerBranches(
  job: Job,
  query: Query,
  compiled: ReturnType<DeriveCalls['compile']>,
  readingsBySource: readonly (readonly Reading[])[],
): Promise<void> {
  for (const [at, source] of query.sources.entries()) {
    const [readings, columns] = [readingsBySource[at]!, columnsOf(source.fields)]
    const moves = [...movesOf(readings), ...vacatedAmong(columns, readings)]
    const former = columns.filter(({ fields }) => moves.some(({ from }) => from.join() === fields.join()))
    if (former.length === 0) continue
    const sources = query.sources.with(at, { ...source, fields: withoutColumns(source.fields, former.map(stepsOf)) })
    const without = await job.derive('compile', { ...query, sources }).catch(undefinedIfInvalid)
    const inLiterals = new Set(query.sql.match(/'[^']*'/g)?.flatMap(literal => literal.split(/\W+/)))
    const isInPath = ({ from }: Move): boolean =>
      inLiterals.has(from.at(-1)!) && compiled.sources[at]!.texts?.some(text => text !== null && text.path[0] === from[0]) === true
    if (without?.findings.declared.length === compiled.findings.declared.length && !moves.some(isInPath)) continue
    const listed = [...new Set(moves.map(({ from, to }) => `${to.join('.')} for ${from.join('.')}`))].slice(0, 20).join(', ')
    throw new SqlError(
      'invalid',
      'the query names a branch of a union that the newest schema lacks',
      `All records are read in its form. Write ${listed}.`,
    )
  }
}
