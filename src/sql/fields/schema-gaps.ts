/**
 * The gaps of typed rows whose columns come from an earlier format or schema: a renamed field, a default that they lack, another unit or
 * symbol, or a former branch of a union. With the format `auto`, a backfill closes most of them.
 */
import { isTyped, stalenessUnder, typingOf } from '../../../storage/delta/typing.ts'
import { formatHash, parsedSchemaKey, schemasMax } from '../../../storage/values/auto/marks.ts'
import { folded, literal } from '../sql-text.ts'
import { pathText, placesIn, startsWith, twinsOf, valuesIn, withDescendants } from './columns.ts'
import type { Column } from './columns.ts'
import { mayHaveFormerUnions, unionPairs } from './former-unions.ts'
import type { ColumnPair } from './former-unions.ts'
import type { RowGap } from './gaps.ts'
import type { SchemaChange } from './schema-change.ts'
import { changesOf } from './schema-history.ts'
import type { Statement } from './statement.ts'
import { cureOf, inFiles, listText, rowAlias, schemaKeysIn, templateAlias } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

export interface SchemaGaps {
  /** By the column that has them. */
  readonly gaps: readonly (readonly [Column, RowGap])[]
  readonly warnings: readonly string[]
}

/** Whether some typed rows may be outdated, so that their columns say nothing about their fields. */
export function mayBeOutdated(view: TopicView): boolean {
  return view.values?.format === 'schema' || (view.progress !== null && outdatedRowsOf(view) !== null)
}

export function mayHaveSchemaGaps(view: TopicView, columns: readonly Column[]): boolean {
  const hasOldRules = view.progress !== null && typingOf(view.table.state!.metadata)?.rules === undefined
  return outdatedRowsOf(view) !== null || hasOldRules || mayHaveFormerUnions(view, columns.flatMap(withDescendants))
}

/** With `auto`, the Delta log says which files are outdated, unless they have more schemas than a backfill follows. */
function outdatedRowsOf(view: TopicView): string | null {
  const { progress, table, values } = view
  if (progress === null || schemaKeysIn(table.files).length > schemasMax) return values?.format === 'json' ? null : 'true'
  const stale = new Set(progress.stale.filter(isTyped))
  return stale.size === 0 ? null : inFiles(view, file => stale.has(file))
}

/** `read` are the stored columns that the statement reads whole, and `all` those of the view at any depth. */
export async function schemaGapsOf(
  statement: Statement,
  view: TopicView,
  read: readonly Column[],
  all: readonly Column[],
): Promise<SchemaGaps> {
  const { job, services, names } = statement
  const { topic, progress } = view
  const used = new Set(read.flatMap(withDescendants))
  const spelled = new Set(used.values().filter(({ name }) => names.has(folded(name))))
  const outdated = outdatedRowsOf(view)
  const mayLackDefaults = await hasOldDefaults(statement, view)
  const changesIn = async (rows: string | null): Promise<SchemaChange[]> =>
    rows === null ? [] : await changesOf(job, view, rows, all, services.schemas)
  const changes = await changesIn(outdated)
  const defaults = (mayLackDefaults && outdated !== 'true' ? await changesIn('true') : changes).filter(({ kind }) => kind === 'default')
  const common = { advice: cureOf(view), mayPass: progress !== null && progress.files > 0 && progress.problem === undefined }
  const isOf = ({ prefixes }: Pick<SchemaChange, 'prefixes'>): string =>
    `split_part(${templateAlias}, ' ', 2) IN (${prefixes.map(literal).join(', ')})`
  const [gaps, warnings]: [[Column, RowGap][], string[]] = [[], []]
  const at = (column: Column): SchemaChange[] => changes.filter(({ path }) => path.join('\0') === column.fields.join('\0'))
  const ofOtherFormat = progress === null || outdated === null ? null : rowsOfOtherFormat(view)

  for (const column of used) {
    const name = `${pathText(column.names)} of ${topic}`
    const add = (text: string, when: string, more = {}): number => gaps.push([column, { ...common, text, when, ...more }])
    const lacksOne = (): string =>
      column.children.length > 0 || typeof column.steps.at(-1) !== 'string'
        ? 'true'
        : `${valuesIn(twinsOf(column, all), rowAlias)} < ${placesIn(column, rowAlias)}`
    for (const change of changes) {
      const isOutermost = change.path.length === column.fields.length || read.includes(column)
      if (change.kind === 'missing' && startsWith(column.fields, change.path) && isOutermost)
        add(
          `${name} is NULL in rows that are older than the field, where a consumer reads its default`,
          `${outdated} AND ${isOf(change)} AND ${lacksOne()}`,
        )
    }
    for (const change of typeof column.steps.at(-1) === 'string' ? defaults : [])
      if (change.path.join('\0') === column.fields.join('\0'))
        add(
          `${name} is NULL in rows from an earlier release, where a consumer reads its declared default`,
          `starts_with(${templateAlias}, 'protobuf ') AND ${isOf(change)} AND ${lacksOne()}`,
          {
            advice: common.advice || 'They get it from a backfill, which has yet to begin.',
          },
        )
    const named = at(column).flatMap(change => ('name' in change ? change : []))
    for (const change of named.filter(({ kind }) => kind === 'symbol'))
      add(`${name} has the old name of a symbol (${change.name})`, `${outdated} AND ${isOf(change)}`)
    // Times with a type of their own, and decimals, have a column for each unit.
    const type = column.type.kind === 'primitive' ? column.type.name : ''
    const hasOwnColumn = (unit: string): boolean =>
      /^(date|timestamp-(millis|micros))$/.test(unit) || unit.startsWith('decimal') !== (type === 'binary')
    const units = named.filter(change => change.kind === 'unit' && !hasOwnColumn(change.name))
    const unitNames = listText(units.map(unit => unit.name))
    if (type === 'binary' && units.length > 0)
      warnings.push(`${name} has the bytes of numbers, which do not compare as the numbers do (${unitNames}). ${common.advice}`)
    if (type === 'long' && units.length > 1) {
      const older = units.toSorted((a, b) => a.prefixes.toSorted().at(-1)!.localeCompare(b.prefixes.toSorted().at(-1)!)).slice(0, -1)
      add(
        `${name} has numbers in several units (${unitNames})`,
        `${outdated} AND ${isOf({ prefixes: older.flatMap(({ prefixes }) => prefixes) })}`,
      )
    }
    if (ofOtherFormat !== null && read.includes(column)) {
      const mayLack = column.children.length > 0 ? 'true' : `${valuesIn(twinsOf(column, all), rowAlias)} = 0`
      add(
        `${name} may be missing in rows with the columns of an earlier format`,
        `${ofOtherFormat} AND ${templateAlias} IS NOT NULL AND ${mayLack}`,
      )
    }
  }

  const renamed = [...spelled].flatMap(column => renamedFrom(column, changes, all).map((other): ColumnPair => ({ column, other })))
  const ofUnions = await unionPairs(job, view, { used, spelled, inside: spelled.difference(new Set(read)) }, all, services.layouts)
  const pairs = [
    ...renamed.filter(({ other }) => !spelled.has(other)),
    ...ofUnions.filter(({ column, other }) => spelled.has(column) || !used.has(other)),
  ]
  for (const { column, other, isBranch } of pairs) {
    const when = `${isBranch ? '' : `${valuesIn([column], rowAlias)} = 0 AND `}${valuesIn([asWhole(other)], rowAlias)} > 0`
    const text = `${pathText(column.names)} of ${topic} is in ${pathText(other.names)} in the rows of another version of its schema`
    gaps.push([column, { ...common, text, when, advice: `Name both, as in coalesce. ${common.advice}` }])
  }
  const alike = changes.flatMap(change => (change.kind === 'type' ? change.name : []))
  if (alike.length > 0)
    warnings.push(
      `No column of ${topic} tells its types of events apart, which have the same fields (${listText(alike)}). ${common.advice}`,
    )
  return { gaps, warnings }
}

/** These files are stale for another reason than a change of their schemas, which says exactly what they lack. */
function rowsOfOtherFormat(view: TopicView): string | null {
  const typing = typingOf(view.table.state!.metadata)
  const isOther = typing?.format === formatHash(view.values) ? stalenessUnder({ ...typing, expected: {} }) : () => true
  const stale = new Set(view.progress!.stale.filter(isTyped).filter(isOther))
  return inFiles(view, file => stale.has(file))
}

/** Whether files that are not stale may lack declared defaults. They become stale only when the leader has planned their backfill. */
async function hasOldDefaults({ job, services: { layouts } }: Statement, { table, progress }: TopicView): Promise<boolean> {
  if (progress === null || typingOf(table.state!.metadata)?.rules !== undefined) return false
  const found = await job.unlessEnded(Promise.all(schemaKeysIn(table.files).map(key => layouts.byRef(parsedSchemaKey(key)!.ref))))
  return found.some(({ schema }) => typeof schema !== 'string' && schema.defaulted !== undefined)
}

/** Returns the columns that have an earlier or a later name of this column's field, or of a struct around it. */
function renamedFrom({ fields, key }: Column, changes: readonly SchemaChange[], all: readonly Column[]): Column[] {
  const renames = changes.flatMap(change => (change.kind === 'renamed' ? [change] : []))
  if (renames.length === 0) return []
  const moved = (path: readonly string[], from: readonly string[], to: readonly string[]): string[][] =>
    startsWith(path, from) ? [[...to, ...path.slice(from.length)]] : []
  const newest = [fields, ...renames.flatMap(({ path, written }) => moved(fields, written, path))]
  const paths = [...newest, ...newest.flatMap(now => renames.flatMap(({ path, written }) => moved(now, path, written)))]
  return all.filter(
    other => other.key !== key && other.fields.length === fields.length && paths.some(path => startsWith(other.fields, path)),
  )
}

/** A struct, or a list or map of structs, counts as a value even if it has none inside. */
function asWhole(column: Column): Column {
  const end = column.steps.findLastIndex(step => typeof step === 'string') + 1
  return column.children.length === 0 ? column : { ...column, children: [], steps: column.steps.slice(0, end) }
}
