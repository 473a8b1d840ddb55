/** Puts values and keys into typed columns by their schemas, while one data file is written. */
import { FieldNode } from '../field-node.ts'
import { FormReader } from '../json-forms/form-reader.ts'
import { LayoutReader } from '../layout/layout-reader.ts'
import type { Layout } from '../layout/layout.ts'
import type { ValueSchema } from '../schema-growth.ts'
import type { TypedColumns } from '../typed-columns.ts'
import type { RecordFormats } from '../value-formats.ts'
import type { AsBytesReason } from '../as-bytes-reasons.ts'
import { SchemaDispatch } from './schema-dispatch.ts'
import type { Decoder } from './schema-dispatch.ts'
import type { SchemaRef } from './schema-ids.ts'

/**
 * What a flush needs of a schema. `json` stands for a JSON Schema, whose values describe themselves. `bad-schema`, `unknown-schema` and
 * `registry` say why there is no schema.
 */
export type KnownSchema = Layout | 'json' | Extract<AsBytesReason, 'bad-schema' | 'unknown-schema' | 'registry'>

export interface FileSchemas {
  readonly byRef: ReadonlyMap<SchemaRef, KnownSchema>
  /** The latest version of the subject that the topic names. */
  readonly latest?: KnownSchema
  readonly latestId?: number
  /** The ids in `byRef` that are no versions of that subject (`foreignRefs`). */
  readonly foreign?: ReadonlySet<SchemaRef>
  /** For the format `auto`: the Avro and Protobuf schemas that have no subject with the name of this topic. */
  readonly ofOthers?: ReadonlySet<SchemaRef>
  /** The ids of the schemas that records name by their GUID. */
  readonly ids?: ReadonlyMap<SchemaRef, number>
  /** For the format `auto`: the Kafka Connect schema that a JSON Schema describes, if it describes one. */
  readonly connect?: ReadonlyMap<SchemaRef, object>
  /**
   * For the format `auto`: the newest version of each schema that the records use. The map's key names the part of the record (key or
   * value) and the schema's id or GUID, as `schemaKey` in `storage/values/auto/marks.ts` builds it.
   */
  readonly newest?: ReadonlyMap<string, Layout>
}

export interface SchemaOptions extends RecordFormats {
  readonly schemas?: FileSchemas
}

export function valueDispatch(
  { schemas, message }: SchemaOptions,
  schema: ValueSchema,
  columns: TypedColumns,
  json: Decoder,
): SchemaDispatch {
  return new SchemaDispatch('value', {
    find: ref => supplied(schemas?.byRef.get(ref), json),
    latest: supplied(schemas?.latest, json),
    foreign: schemas?.foreign,
    message,
    decoderOf(layout) {
      const reader = new LayoutReader(layout, schema, columns)
      return (bytes, start, body, end, row) => reader.read(bytes, start, body, end, row)
    },
  })
}

/** The fields of keys go into the struct `keyFields`. They have no template, because the column `key` keeps the bytes. */
export function keyDispatch({ schemas }: SchemaOptions, schema: ValueSchema, columns: TypedColumns): SchemaDispatch {
  const parent = keyParent(schema)
  let documents: FormReader | undefined
  const json: Decoder = (bytes, _start, body, end, row) => {
    const root = parent()
    if (root !== null) (documents ??= new FormReader(schema, columns, { hints: [], parent: root })).fill(bytes, body, end, row)
    return null
  }
  return new SchemaDispatch('key', {
    find: ref => supplied(schemas?.byRef.get(ref), json),
    decoderOf(layout) {
      const reader = new LayoutReader(layout, schema, columns, parent)
      return (bytes, _start, body, end, row) => reader.fill(bytes, body, end, row)
    },
  })
}

/**
 * Returns a function that returns the struct for keys, adding it at the first call. The function returns null if the table cannot have that
 * column.
 */
export function keyParent(schema: ValueSchema): () => FieldNode | null {
  let struct: FieldNode | null | undefined
  return () => {
    if (struct !== undefined) return struct
    const found = schema.keyStruct()
    if (!(found instanceof FieldNode)) schema.missed.counter('keyFields', found).values++
    return (struct = found instanceof FieldNode ? found : null)
  }
}

function supplied(known: KnownSchema | undefined, json: Decoder): Layout | Decoder | undefined {
  if (known === 'json') return json
  return typeof known === 'string' ? () => known : known
}
