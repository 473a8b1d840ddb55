/** Routes that read the schema registry, the built-in one or an external one. Changes go through Confluent's REST API. */
import { z } from 'zod'
import { kafkaString, nothing, topicName } from './route.ts'
import type { Routes } from './route.ts'

export const schemaType = z.enum(['AVRO', 'JSON', 'PROTOBUF'])
const subject = kafkaString.min(1).max(1000)
const version = z.int32().min(1)
const schemaKey = z
  .string()
  .regex(/^(\d{1,10}|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/i, { error: 'must be a schema id or GUID' })
  .describe('Schema id or GUID.')

const identity = {
  id: z.int().nullable().describe('Schema id. Null if an external registry was queried by GUID and returned no id.'),
  guid: z.string().nullable().describe('Schema GUID. Null if an external registry does not provide one.'),
  type: schemaType,
}

const use = z.object({ subject: z.string(), version: z.int() })
export type SchemaUse = z.infer<typeof use>

const shownSchema = z.object({
  ...identity,
  text: z.string().describe('The schema text, pretty-printed.'),
  references: z.array(use.extend({ name: z.string() })),
  uses: z.array(use).describe('Subject versions that use this schema, among the subjects visible to the caller.'),
})
export type ShownSchema = z.infer<typeof shownSchema>

const subjectSummary = z.object({
  name: z.string(),
  type: schemaType,
  version: z.int().describe("The subject's latest version."),
  id: z.int().nullable(),
  compatibility: z.string().nullable().describe('Effective compatibility level. Null if an external registry does not report it.'),
})
export type SubjectSummary = z.infer<typeof subjectSummary>

export const ENCODED_TEXTS_MAX = 1000

export const schemaRoutes = {
  'GET /subjects': {
    id: 'listSubjects',
    summary: 'List the subjects visible to the caller, sorted by name',
    exposes: 'view',
    input: nothing,
    output: z.object({ isExternal: z.boolean().describe('Whether `schema.registry.url` is set.'), subjects: z.array(z.string()) }),
  },
  'POST /subject-summaries': {
    id: 'summarizeSubjects',
    summary: 'Get the latest version of each given subject, for example for one page of a list; unknown subjects are omitted',
    exposes: 'view',
    input: z.strictObject({ subjects: z.array(subject).max(100) }),
    output: z.object({ subjects: z.array(subjectSummary) }),
  },
  'GET /subjects/:subject': {
    id: 'describeSubject',
    summary: "Get a subject's versions and compatibility level",
    exposes: 'view',
    input: z.strictObject({ subject }),
    output: subjectSummary.extend({
      versions: z.array(z.int()),
      topic: z.string().nullable().describe('The topic whose name is the subject name without `-key` or `-value`, if it exists.'),
    }),
  },
  'GET /subjects/:subject/versions/:version': {
    id: 'showVersion',
    summary: 'Get a subject version, even if it is deleted',
    exposes: 'view',
    input: z.strictObject({ subject, version }),
    output: shownSchema.extend({
      isDeleted: z.boolean(),
      referrers: z.array(use).describe('Subject versions of the first 100 schemas that reference this one.'),
    }),
  },
  'GET /subjects/:subject/changes': {
    id: 'compareVersions',
    summary: 'Get the diff between two versions of a subject',
    exposes: 'view',
    input: z.strictObject({ subject, from: version, to: version }),
    output: z.object({
      hunks: z
        .array(z.array(z.string()))
        .describe('Changed lines with context. Removed lines start with `-`, added lines with `+`, and unchanged lines with a space.'),
    }),
  },
  'GET /schemas/:schema': {
    id: 'showSchema',
    summary: 'Get a schema and the subject versions that use it',
    exposes: 'view',
    input: z.strictObject({ schema: schemaKey }),
    output: shownSchema,
  },
  'GET /schemas/:schema/source': {
    id: 'resolveSchema',
    summary: 'Get a schema with all the schemas it references, for decoding',
    exposes: 'view',
    input: z.strictObject({ schema: schemaKey }),
    output: z.object({ ...identity, text: z.string(), dependencies: z.array(z.object({ name: z.string(), text: z.string() })) }),
  },
  'POST /schemas/:schema/encodings': {
    id: 'encodeWithSchema',
    summary: 'Encode JSON with a schema, for the keys or values of new records; nothing is stored',
    exposes: 'view',
    input: z.strictObject({
      schema: schemaKey,
      texts: z.array(z.string()).min(1).max(ENCODED_TEXTS_MAX).describe('JSON strings, in the format that `decode` returns.'),
      message: z
        .string()
        .max(1000)
        .nullable()
        .default(null)
        .describe('Protobuf message type. Defaults to the first message in the schema.'),
      withId: z.boolean().default(true).describe("Whether to prefix the bytes with the schema id, as Confluent's serializers do."),
    }),
    output: z.object({
      values: z
        .array(z.object({ base64: z.string() }))
        .describe('The encoded `texts`, in order. Encoding stops at the first error, or after about 1 MiB.'),
      error: z.string().nullable().describe('Why the next entry of `texts` does not match the schema.'),
    }),
  },
  'GET /topics/:topic/subject': {
    id: 'describeTopicSubject',
    summary: "Get the schema used to decode a topic's values that have no schema id",
    exposes: 'view',
    input: z.strictObject({ topic: topicName }),
    output: z.object({
      subject: z.string().nullable().describe('Value of the topic config bayou.value.subject.'),
      message: z.string().nullable().describe('Value of the topic config bayou.value.message.'),
      schema: schemaKey.nullable().describe("Schema id of the subject's latest version, if there is one."),
    }),
  },
} as const satisfies Routes
