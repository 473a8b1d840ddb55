/**
 * How the values or keys of one schema are read with the format `auto`. Flushes and the planning of a table's columns both use this. A
 * *layout* is what an Avro or Protobuf schema says about the bytes of a value; the *writer* is the layout with which they were written.
 */
import type { FieldNode } from '../field-node.ts'
import { allMessages, messageLayout } from '../layout/layout.ts'
import type { Layout } from '../layout/layout.ts'
import { place } from '../layout/placement.ts'
import type { ValueSchema } from '../schema-growth.ts'
import type { SchemaRef } from '../schema/schema-ids.ts'
import type { FileSchemas } from '../schema/schema-readers.ts'
import { schemaKey, shortHash } from './marks.ts'
import type { RecordPart } from './marks.ts'
import { areVersions, simpleName } from './matching.ts'
import { movesBetween } from './moves.ts'
import type { Move } from './moves.ts'
import { resolve } from './resolution.ts'

export interface Reading {
  /** The newest version of the schema, whose fields get their columns first. */
  readonly reader: Layout
  /** The layout that decodes the bytes: the writer's, resolved against `reader`. */
  readonly layout: Layout
  /** The key and the value of the *mark* that a data file with such rows gets in the Delta log, to record how they were typed. */
  readonly key: string
  readonly hash: string
  /** In a table: the branches of the writer's unions that keep their own columns, although `reader` has their values in others. */
  readonly moves: readonly Move[]
}

export function withDeclaredTypes(layout: Layout): Layout {
  return layout.declared ?? layout
}

/**
 * `writer` must already have passed `withDeclaredTypes` and, for Protobuf, have its message as the root. `newest` has the newest version of
 * each schema, keyed by `schemaKey(part, ref)`.
 */
export function readingOf(part: RecordPart, ref: SchemaRef, writer: Layout, newest: FileSchemas['newest']): Reading {
  const found = newest?.get(schemaKey(part, ref))
  // A new top-level message has no version in the schema of a query, but the messages in it may have one.
  const other: Layout = found?.format === 'protobuf' && found.queried === 'newer' ? { ...found, root: 'null' } : writer
  const reader = (found && versionIn(withDeclaredTypes(found), writer)) ?? other
  let mayHaveMoves = false
  const layout = resolve(writer, reader, () => void (mayHaveMoves = reader.queried === undefined))
  const moves = mayHaveMoves ? movesBetween(layout, resolve(writer, { ...reader, queried: 'older' })) : []
  // The moves give a file a mark that release 0.9.0 did not write.
  const hash = shortHash(moves.length === 0 ? layout : [layout, moves])
  const message = writer.format === 'protobuf' ? (writer.root as number) : undefined
  // A writer that is newer than a query keeps the order and the set of its own fields.
  return { reader: reader.queried === 'newer' ? layout : reader, layout, key: schemaKey(part, ref, message), hash, moves }
}

/** Returns the type in `newer` that is a version of the root of `writer`. Returns null if there is none, as with a different event type. */
export function versionIn(newer: Layout, writer: Layout): Layout | null {
  if (newer.format !== writer.format) return null
  if (newer.format === 'protobuf') {
    const name = nameOf(writer)!
    return messageLayout(newer, name) ?? messageLayout(newer, simpleName(name))
  }
  if (typeof writer.root === 'number' && typeof newer.root === 'number')
    return areVersions(writer, writer.root, newer, newer.root) ? newer : null
  return newer
}

/** The full name of the root of a layout, if it has one. */
export function nameOf({ root, named, messages = [] }: Layout): string | undefined {
  return typeof root === 'number' ? (named?.[root]?.name ?? allMessages(messages).find(({ type }) => type === root)?.name) : undefined
}

/** Finds or adds the columns of a layout. */
export function addColumns(layout: Layout, schema: ValueSchema, parent: FieldNode): void {
  place(layout, schema, parent, () => '')
}
