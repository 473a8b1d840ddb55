/** The work on schemas that runs in a thread. */
import type { RefusalKind } from '../refusal.ts'
import type { SchemaSource, SchemaType } from '../schema-lookup.ts'
import { avro } from './avro/avro.ts'
import { printAvro } from './avro/avro-text.ts'
import { inspectAvro } from './avro/avro-types.ts'
import { PROBLEMS_MAX } from './format.ts'
import type { Format, ParsedSchema } from './format.ts'
import { jsonSchema } from './json-schema/json-schema.ts'
import { layoutOf } from './layouts.ts'
import { protobuf, serializeProto } from './protobuf/protobuf.ts'

const formats: Readonly<Record<SchemaType, Format>> = { AVRO: avro, JSON: jsonSchema, PROTOBUF: protobuf }

export const operations = {
  parse: (source: SchemaSource): ParsedSchema => formats[source.type].parse(source),

  compare(reader: SchemaSource, writer: SchemaSource): readonly string[] {
    if (reader.type !== writer.type) return [`the schemas have the types ${reader.type} and ${writer.type}`]
    return shortened(formats[reader.type].compare(reader, writer))
  },

  /** Prints an Avro schema with the types of its dependencies inlined. */
  resolveAvro: (source: SchemaSource): string => printAvro({ ...inspectAvro(source), imported: new Set() }, false),

  /** Like `resolveAvro`, but normalized. */
  normalAvro: (source: SchemaSource): string => printAvro({ ...inspectAvro(source), imported: new Set() }, true),

  serializeProto,

  layout: layoutOf,
}

function shortened(problems: readonly string[]): string[] {
  return problems.slice(0, PROBLEMS_MAX).map(problem => problem.slice(0, 500))
}

export type Operations = typeof operations

export interface Job {
  readonly name: keyof Operations
  readonly sources: readonly SchemaSource[]
  readonly withinMs: number
}

/** Null if the job ran out of time. */
export type JobAnswer = null | { readonly result: unknown } | { readonly refusal: RefusalKind; readonly message: string }
