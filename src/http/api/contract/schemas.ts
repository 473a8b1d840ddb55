/** Routes that read the schema registry, the built-in one or an external one. Changes go through Confluent's REST API. */
import { z } from 'zod'
import { kafkaString, nothing, topicName } from './route.ts'
import type { Routes } from './route.ts'

export const schemaType = z.enum(['AVRO', 'JSON', 'PROTOBUF'])
const subject = kafkaString.min(1).max(1000)
const version = z.int32().min(1)
const schemaKey = z
  .string()
  .regex(/^(\d{1,10}|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/i, { error: 'a schema is named by its id or its GUID' })
  .describe('An id or a GUID.')

const identity = {
  id: z.int().nullable().describe('Null if an external registry was asked by GUID and names no id.'),
  guid: z.string().nullable().describe('Null if an external registry has none.'),
  type: schemaType,
}

const use = z.object({ subject: z.string(), version: z.int() })
export type SchemaUse = z.infer<typeof use>

const shownSchema = z.object({
  ...identity,
  text: z.string().describe('With line breaks and indentation.'),
  references: z.array(use.extend({ name: z.string() })),
  uses: z.array(use).describe('The versions that have this schema, of the subjects that the caller may see.'),
})
export type ShownSchema = z.infer<typeof shownSchema>

const subjectSummary = z.object({
  name: z.string(),
  type: schemaType,
  version: z.int().describe('The latest one.'),
  id: z.int().nullable(),
  compatibility: z.string().nullable().describe('The level in force. Null if an external registry does not disclose it.'),
})
export type SubjectSummary = z.infer<typeof subjectSummary>

export const ENCODED_TEXTS_MAX = 1000

export const schemaRoutes = {
  'GET /subjects': {
    id: 'listSubjects',
    summary: 'The subjects that the caller may see, by name',
    exposes: 'view',
    input: nothing,
    output: z.object({ isExternal: z.boolean().describe('Whether `schema.registry.url` is set.'), subjects: z.array(z.string()) }),
  },
  'POST /subject-summaries': {
    id: 'summarizeSubjects',
    summary: 'The latest versions of some subjects, such as those on one page of a list; unknown subjects are left out',
    exposes: 'view',
    input: z.strictObject({ subjects: z.array(subject).max(100) }),
    output: z.object({ subjects: z.array(subjectSummary) }),
  },
  'GET /subjects/:subject': {
    id: 'describeSubject',
    summary: 'The versions of a subject and its compatibility level',
    exposes: 'view',
    input: z.strictObject({ subject }),
    output: subjectSummary.extend({
      versions: z.array(z.int()),
      topic: z.string().nullable().describe('The topic of its name, without `-key` or `-value`, if that exists.'),
    }),
  },
  'GET /subjects/:subject/versions/:version': {
    id: 'showVersion',
    summary: 'A version of a subject, also a deleted one',
    exposes: 'view',
    input: z.strictObject({ subject, version }),
    output: shownSchema.extend({
      isDeleted: z.boolean(),
      referrers: z.array(use).describe('The versions of the first 100 schemas that refer to this one.'),
    }),
  },
  'GET /subjects/:subject/changes': {
    id: 'compareVersions',
    summary: 'The difference between two versions',
    exposes: 'view',
    input: z.strictObject({ subject, from: version, to: version }),
    output: z.object({
      hunks: z
        .array(z.array(z.string()))
        .describe('Changed lines with those around them. A line begins with `-` if it was removed, `+` if added, otherwise a space.'),
    }),
  },
  'GET /schemas/:schema': {
    id: 'showSchema',
    summary: 'A schema, and the versions that have it',
    exposes: 'view',
    input: z.strictObject({ schema: schemaKey }),
    output: shownSchema,
  },
  'GET /schemas/:schema/source': {
    id: 'resolveSchema',
    summary: 'A schema with all that it refers to, for decoding',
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
      texts: z.array(z.string()).min(1).max(ENCODED_TEXTS_MAX).describe('JSON texts, as `decode` returns them.'),
      message: z.string().max(1000).nullable().default(null).describe('The Protobuf message. By default the first one of the schema.'),
      withId: z.boolean().default(true).describe("Whether the bytes begin with the id of the schema, as Confluent's serializers write it."),
    }),
    output: z.object({
      values: z.array(z.object({ base64: z.string() })).describe('Of the first texts. They end at an error, or after about 1 MiB.'),
      error: z.string().nullable().describe('Why the text after these does not fit the schema.'),
    }),
  },
  'GET /topics/:topic/subject': {
    id: 'describeTopicSubject',
    summary: 'How the values of a topic are read if they have no schema id',
    exposes: 'view',
    input: z.strictObject({ topic: topicName }),
    output: z.object({
      subject: z.string().nullable().describe('The config bayou.value.subject.'),
      message: z.string().nullable().describe('The config bayou.value.message.'),
      schema: schemaKey.nullable().describe('The id of the latest version of the subject, if there is one.'),
    }),
  },
} as const satisfies Routes
