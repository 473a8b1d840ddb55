/** What SQL and new derived topics do about the columns of an Avro union that has lost branches since some rows were written (ADR 213). */
import { setImmediate } from 'node:timers/promises'
import { columnFlawsIn, isInOtherColumn } from '../../../storage/delta/column-flaws.ts'
import { marksIn } from '../../../storage/delta/typing.ts'
import { NewestSchemas } from '../../../storage/flush/newest-schemas.ts'
import type { Newest } from '../../../storage/flush/newest-schemas.ts'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import { formerColumns } from '../../../storage/values/auto/former-columns.ts'
import { parsedSchemaKey, partsOf, schemaKey, unmarkedMark } from '../../../storage/values/auto/marks.ts'
import { movesBetween } from '../../../storage/values/auto/moves.ts'
import type { Move } from '../../../storage/values/auto/moves.ts'
import { readingOf, withDeclaredTypes } from '../../../storage/values/auto/readings.ts'
import { resolve } from '../../../storage/values/auto/resolution.ts'
import type { Layout } from '../../../storage/values/layout/layout.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import { fieldName, schemaColumn, withoutColumns } from '../../../storage/values/value-fields.ts'
import type { QuerySource } from '../derive/calls.ts'
import type { SourceShape } from '../derive/plan.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier } from '../sql-text.ts'
import { keyOfFields, startsWith, twinsOf, withDescendants } from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import type { TopicView } from './topic-view.ts'

/** Rows may have the field of `column` in `other`. With `isBranch`, that holds for all values of `other`. */
export interface ColumnPair {
  readonly column: Column
  readonly other: Column
  readonly isBranch?: true
}

const SCHEMAS_MAX = 1000

/** Returns the columns that a statement uses, each with a column that has its field in the rows of another version of a union. */
export async function unionPairs(
  job: Job,
  view: TopicView,
  named: readonly NamedColumn[],
  all: readonly Column[],
  layouts: Layouts,
): Promise<ColumnPair[]> {
  const { state } = view.table
  const spelled = new Set(named.flatMap(one => (one.spelled === null ? [] : one.column)))
  // Release 0.9.0 has put rows into columns such as `event.Paid.Paid`, from which the backfill moves them.
  const doubled = [...spelled].filter(({ fields }) => fields.some((name, at) => name === fields[at + 1]))
  if (state === null || (doubled.length === 0 && !columnFlawsIn(state).some(isInOtherColumn))) return []
  const { kept, vacated } = await movesIn(job, view, layouts)

  const used = new Set(named.flatMap(({ column }) => withDescendants(column)))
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
  const ofOlder = pairsAt(used, backward).filter(({ other }) => !spelled.has(other))
  const ofNewer = [...pairsAt(used, kept), ...pairsAt(doubled, vacated)].filter(({ other }) => !used.has(other))
  return [...ofOlder.map((pair): ColumnPair => ({ ...pair, isBranch: true })), ...ofNewer]
}

/** `kept`: the branches that have their own columns. `vacated`: the places in which only release 0.9.0 had values. */
async function movesIn(job: Job, view: TopicView, layouts: Layouts): Promise<{ kept: Move[]; vacated: Move[] }> {
  const newest = new NewestSchemas(view.topic, { layouts, now: () => 0 })
  const writers = new Map<SchemaRef, Layout>()
  const refs = await refsIn(job, view)
  const found = await job.unlessEnded(Promise.all(refs.map(async ref => ({ ref, ...(await layouts.byRef(ref)) }))))
  for (const { ref, schema, id, length } of found) {
    if (typeof schema === 'string' || schema.format !== 'avro') continue
    newest.add(ref, schema, id, length)
    writers.set(ref, withDeclaredTypes(schema))
  }
  const { layouts: readers, isDoubtful } = await job.unlessEnded(newest.find(['value'], view.auto.subject))
  if (isDoubtful || found.some(({ schema }) => schema === 'registry')) throw new SqlError('invalid', 'the schema registry does not answer')
  const [kept, vacated] = [new Map<string, Move>(), new Map<string, Move>()]
  for (const [ref, writer] of writers) {
    const moves = await movesOf(ref, writer, readers)
    for (const [id, move] of moves.kept) kept.set(id, move)
    for (const [id, move] of moves.vacated) vacated.set(id, move)
  }
  return { kept: [...kept.values()], vacated: [...vacated.values()] }
}

/** The moves are keyed by their text, because most versions of a schema have the same ones. */
type WriterMoves = Record<'kept' | 'vacated', ReadonlyMap<string, Move>>

/** For each writer, the moves to the newest schema that it was last compared with. */
const lastMoves = new WeakMap<Layout, WriterMoves & { readonly newest: Layout | undefined }>()

async function movesOf(ref: SchemaRef, writer: Layout, readers: Newest['layouts']): Promise<WriterMoves> {
  const [last, newest] = [lastMoves.get(writer), readers.get(schemaKey('value', ref))]
  if (last !== undefined && last.newest === newest) return last
  // A large schema takes several milliseconds, and a table can have many versions.
  await setImmediate()
  const { reader, layout, moves } = readingOf('value', ref, writer, readers)
  const vacated = movesBetween(resolve(writer, { ...reader, queried: 'older', unmerged: [] }), layout)
  const byText = (all: readonly Move[]): Map<string, Move> => new Map(all.map(move => [JSON.stringify(move), move]))
  const found = { newest, kept: byText(moves), vacated: byText(vacated) }
  lastMoves.set(writer, found)
  return found
}

/** The schemas of a table's values. Files of other programs and of current-state tables have no marks, so their rows are read. */
async function refsIn(job: Job, { table, rows }: TopicView): Promise<SchemaRef[]> {
  const { files } = table.state!
  const marks = marksIn(files)
  const keys = [...marks].flatMap(mark => parsedSchemaKey(partsOf(mark)[0]) ?? [])
  const refs = keys.flatMap(({ part, ref }) => (part === 'value' ? ref : []))
  const areMarked = refs.length > 0 && !marks.has(unmarkedMark) && files.every(file => file.marks !== '')
  if (areMarked || !table.fields.some(({ name }) => name === schemaColumn)) return refs
  const id = `${identifier(schemaColumn)}.id`
  const found = await job.select(`SELECT DISTINCT ${id}::INT FROM ${rows} WHERE ${id} IS NOT NULL`, SCHEMAS_MAX)
  if (found.cutAt !== null) throw new SqlError('invalid', `the rows have more than ${SCHEMAS_MAX} schemas`)
  return [...new Set([...refs, ...(found.rows.flat() as number[])])]
}

interface Query {
  readonly sql: string
  readonly sources: readonly QuerySource[]
}

interface CompiledQuery {
  readonly sources: readonly SourceShape[]
  readonly findings: { readonly declared: readonly string[] }
}

/**
 * Decides whether the new query of a derived topic gets merged unions. It does unless it needs a column that merging leaves empty, which
 * shows when it is compiled without these columns. `schemas` has the ids of each source's schemas, the newest first.
 */
export async function unionsOf(
  job: Job,
  { sql, sources }: Query,
  compiled: CompiledQuery,
  schemas: readonly { readonly schemaIds: readonly number[] }[],
  layouts: Layouts,
): Promise<{ readonly areMerged: boolean; readonly warnings: readonly string[] }> {
  const formerIn = async ({ fields }: QuerySource, at: number) => {
    const found = await Promise.all(schemas[at]!.schemaIds.map(async id => (await layouts.byRef(id)).schema))
    if (found.includes('registry')) throw new SqlError('invalid', 'the schema registry does not answer')
    const known = found.flatMap(schema => (typeof schema === 'string' ? [] : withDeclaredTypes(schema)))
    return formerColumns(known, fields)
  }
  const former = await Promise.all(sources.map(formerIn))
  if (former.every(paths => paths.length === 0)) return { areMerged: true, warnings: [] }
  try {
    const without = sources.map((source, at) => ({ ...source, fields: withoutColumns(source.fields, former[at]!) }))
    const { findings } = await job.derive('compile', { sql, sources: without })
    if (findings.declared.length > compiled.findings.declared.length) return { areMerged: false, warnings: [NAMES_FORMER] }
  } catch (error) {
    if (!(error instanceof SqlError) || error.kind !== 'invalid') throw error
    return { areMerged: false, warnings: [NAMES_FORMER] }
  }
  const hasPaths = compiled.sources.some(({ texts = [] }, at) => {
    const changed = new Set(former[at]!.map(([name]) => folded(fieldName(name!))))
    return texts.some(text => text !== null && text.form !== 'count' && changed.has(folded(text.path[0] ?? '')))
  })
  return { areMerged: true, warnings: hasPaths ? [HAS_PATHS] : [] }
}

const NAMES_FORMER =
  'The query names a column of an older union, which the newest schema lacks. So older records keep the branches of their unions, and are ' +
  'NULL in the columns that replaced them. To read all records alike, name only fields of the newest schema.'
const HAS_PATHS =
  'Older records have unions with other branches. JSON paths and unnest see them in the form of the newest schema, so a path through a branch ' +
  'that it no longer names is NULL.'
