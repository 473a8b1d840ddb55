/** Cuts Protobuf schemas down to the fields that expressions name, so that the encoder skips the others by their lengths. */
import { isDeepStrictEqual } from 'node:util'
import { schemaKey } from '../../../../../storage/values/auto/marks.ts'
import { withDeclaredTypes } from '../../../../../storage/values/auto/readings.ts'
import type { Layout, LayoutField } from '../../../../../storage/values/layout/layout.ts'
import { columnName } from '../../../../../storage/values/value-fields.ts'
import type { Column } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import type { SourceOptions } from './encoding.ts'

/** A schema that differs from the query's stays whole, because its fields may have other names. */
export function withNamedLayouts(options: SourceOptions, named: readonly Column[]): SourceOptions {
  const { schemas } = options
  if (schemas === undefined) return options
  const keyOf = (name: string): string => folded(columnName(name, false))
  const names = new Set(named.flatMap(({ fields }) => keyOf(fields.at(-1)!.replace(/ nanos$/, ''))))
  const keptOf = (fields: readonly LayoutField[]): readonly LayoutField[] => {
    // Another member of a oneof replaces a named one, and a message without fields would get no struct.
    const oneofs = new Set(fields.flatMap(([name, , , , oneof]) => (names.has(keyOf(name)) ? (oneof ?? []) : [])))
    const kept = fields.filter(([name, , , , oneof = -1]) => names.has(keyOf(name)) || oneofs.has(oneof))
    return kept.length > 0 ? kept : fields.slice(0, 1)
  }
  const [byRef, newest] = [new Map(schemas.byRef), new Map(schemas.newest)]
  for (const [ref, schema] of schemas.byRef) {
    if (typeof schema === 'string' || schema.format !== 'protobuf') continue
    const [writer, key] = [withDeclaredTypes(schema), schemaKey('value', ref)]
    if (!isDeepStrictEqual(writer.types, withDeclaredTypes(newest.get(key) ?? writer).types)) continue
    const cut: Layout = { ...writer, types: writer.types.map(type => (type[0] === 'record' ? ['record', keptOf(type[1])] : type)) }
    byRef.set(ref, cut)
    newest.delete(key)
  }
  return { ...options, schemas: { ...schemas, byRef, newest } }
}
