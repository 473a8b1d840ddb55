/** The port through which the engine finds the schemas of records. The built-in registry or an external one is behind it. */
import type { SchemaRef } from '../values/schema/schema-ids.ts'

export { guidOf } from '../values/schema/schema-ids.ts'

export const schemaTypes = ['AVRO', 'JSON', 'PROTOBUF'] as const
export type SchemaType = (typeof schemaTypes)[number]

/** A schema with everything that is needed to parse it. Plain data, so it can be sent to a thread. */
export interface SchemaSource {
  readonly type: SchemaType
  /** JSON for Avro and JSON Schema, the text of a `.proto` file for Protobuf. */
  readonly text: string
  /** The schemas that this one references, directly or indirectly. Each comes after its own dependencies. */
  readonly dependencies: readonly Dependency[]
}

export interface Dependency {
  /** The name of a type in Avro, the path of an import in Protobuf, the URL of a `$ref` in JSON Schema. */
  readonly name: string
  readonly text: string
}

export interface ResolvedSchema extends SchemaSource {
  /** Null if an external registry was asked by GUID and names no id. */
  readonly id: number | null
  /** In lower case, with dashes. Null if an external registry has none. */
  readonly guid: string | null
}

/** Each function returns null if there is no such schema, and rejects if the registry does not answer within ten seconds. */
export interface SchemaLookup {
  /** An id never gets another schema, so a result other than null may be kept. */
  byId(id: number): Promise<ResolvedSchema | null>
  byGuid(guid: string): Promise<ResolvedSchema | null>
  /** The highest version of the subject that is not deleted. */
  latest(subject: string): Promise<ResolvedSchema | null>
  /** The subjects that have a version with this schema that is not deleted. */
  subjectsOf(schema: Pick<ResolvedSchema, 'id' | 'guid'>): Promise<readonly string[]>
  /** The same versions. */
  versionsOf(id: number): Promise<readonly { readonly subject: string; readonly version: number }[]>
}

export const noSchemas: SchemaLookup = {
  byId: async () => null,
  byGuid: async () => null,
  latest: async () => null,
  subjectsOf: async () => [],
  versionsOf: async () => [],
}

export const lookupMsMax = 10_000

export function lookUp(lookup: SchemaLookup, ref: SchemaRef): Promise<ResolvedSchema | null> {
  return typeof ref === 'number' ? lookup.byId(ref) : lookup.byGuid(ref)
}

/** Length of the text of a schema, including its dependencies. */
export function lengthOf({ text, dependencies }: SchemaSource): number {
  return dependencies.reduce((sum, dependency) => sum + dependency.text.length, text.length)
}
