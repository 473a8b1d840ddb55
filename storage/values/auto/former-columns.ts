/**
 * Finds the columns of a derived topic's source that have values only while unions are not merged (ADR 213), such as `d.A.x` after
 * `["null", A, B]` has become `["null", A]`.
 */
import { nodesBelow } from '../field-node.ts'
import type { Layout } from '../layout/layout.ts'
import { ValueSchema, declaredColumnsMax } from '../schema-growth.ts'
import { pathName } from '../value-fields.ts'
import type { ColumnPath, ValueField } from '../value-fields.ts'
import { shortHash } from './marks.ts'
import { movesBetween } from './moves.ts'
import { addColumns, versionIn } from './readings.ts'
import { resolve } from './resolution.ts'

/** `schemas` are those that the source had when the query was set, the newest first. */
export function formerColumns(schemas: readonly Layout[], columns: readonly ValueField[]): ColumnPath[] {
  const forms = formsOf(schemas)
  const differing = forms.flatMap(({ earlier, merged }) => (shortHash(earlier) === shortHash(merged) ? [] : earlier))
  const merged = forms.map(form => form.merged)
  if (differing.length === 0) return []
  const filled = new Set(filledBy(merged, columns).map(pathName))
  return filledBy(differing, columns).filter(path => !filled.has(pathName(path)))
}

/**
 * Sets `Layout.unmerged` on the schemas of a plan without `mergesUnions`. A newer writer that restores a union keeps its branches if the plan
 * can see them: it has a former column among its `columns`, or the text of a top-level field with one. `texts` are paths of fields.
 */
export function withUnmerged<T extends { readonly layout: Layout }>(
  known: readonly T[],
  columns: readonly ValueField[],
  texts: readonly (readonly string[])[],
): T[] {
  const schemas = known.map(({ layout }) => layout)
  const narrowed = new Map(schemas.map(layout => [layout, new Set<string>()]))
  for (const { writer, reader } of pairsOf(schemas)) resolve(writer, reader, narrowed.get(reader))
  const hasNarrowed = narrowed.values().some(fields => fields.size > 0)
  const isSeen = hasNarrowed && (hasFormerText(schemas, texts) || formerColumns(schemas, columns).length > 0)
  return known.map(one => ({ ...one, layout: { ...one.layout, unmerged: isSeen ? [...narrowed.get(one.layout)!] : [] } }))
}

function hasFormerText(schemas: readonly Layout[], texts: readonly (readonly string[])[]): boolean {
  const moves = texts.length === 0 ? [] : formsOf(schemas).flatMap(({ earlier, merged }) => movesBetween(earlier, merged))
  const changed = new Set(moves.map(({ from }) => from[0]?.toLowerCase()))
  return texts.some(([name]) => (name === undefined ? changed.size > 0 : changed.has(name.toLowerCase())))
}

function pairsOf(schemas: readonly Layout[]): { readonly writer: Layout; readonly reader: Layout }[] {
  const avro = schemas.filter(({ format }) => format === 'avro')
  return avro.length < 2 ? [] : avro.map(writer => ({ writer, reader: avro.find(one => versionIn(one, writer) !== null) ?? writer }))
}

function formsOf(schemas: readonly Layout[]): { readonly earlier: Layout; readonly merged: Layout }[] {
  return pairsOf(schemas).map(({ writer, reader }) => ({
    earlier: resolve(writer, { ...reader, queried: 'older', unmerged: [] }),
    merged: resolve(writer, { ...reader, queried: 'older' }),
  }))
}

function filledBy(layouts: readonly Layout[], columns: readonly ValueField[]): ColumnPath[] {
  const schema = new ValueSchema(columns, [], { columnsMax: declaredColumnsMax, declaredMax: 2 * declaredColumnsMax, widens: true })
  for (const layout of layouts) addColumns(layout, schema, schema.root)
  return [...nodesBelow(schema.root)].filter(({ isNew, isStated }) => isStated && !isNew).map(({ path }) => path)
}
