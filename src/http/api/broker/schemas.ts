/** Operations that show the schema registry. */
import { z } from 'zod'
import type { ResolvedSchema } from '../../../../storage/schemas/schema-lookup.ts'
import { isOutOfMemory } from '../../../../storage/threads/job-thread.ts'
import { inChunks } from '../../../calls/calls.ts'
import { topicOfSubject } from '../../../security/subject-topics.ts'
import { onSubject, requireReferences, shownReferences } from '../../../callers/subject-access.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { SchemaUse, ShownSchema, SubjectSummary, schemaRoutes } from '../../../contract/schemas.ts'
import { compareText } from '../../../calls/context.ts'
import type { Operations } from '../../../calls/context.ts'
import { topicOf } from '../../../calls/partitions.ts'
import type { BrokerContext } from './context.ts'
import type { AdminParts } from './parts.ts'
import { isId, nullIfFailed, read, resolve, storedSchema, storedVersion, uses } from './registry-reader.ts'
import type { StoredSchema } from './registry-reader.ts'

const REFERRERS_MAX = 100
const READS_AT_ONCE = 25
const numbers = z.array(z.int())
const config = z.object({ compatibilityLevel: z.string().nullish() })

export const schemaOperations: Operations<keyof typeof schemaRoutes, BrokerContext> = {
  async 'GET /subjects'(_, { parts, caller }) {
    const all = (await read(parts, '/subjects', z.array(z.string()))) ?? []
    const subjects = (await caller.visible(all, name => onSubject('read', name))).toSorted(compareText)
    return { isExternal: parts.broker.config['schema.registry.url'] !== '', subjects }
  },

  async 'POST /subject-summaries'({ subjects }, context) {
    const visible = await context.caller.visible(subjects, name => onSubject('read', name))
    return { subjects: (await readEach(visible, name => summaryOf(context.parts, name))).filter(summary => summary !== null) }
  },

  async 'GET /subjects/:subject'({ subject }, context) {
    const { parts } = context
    const [summary, versions] = await Promise.all([summaryOf(parts, subject), read(parts, `${pathOf(subject)}/versions`, numbers)])
    if (summary === null || versions === null) throw new ApiError(404, 'NO_SUCH_SUBJECT', `subject ${subject} does not exist`)
    return {
      ...summary,
      versions: versions.toSorted((a, b) => a - b),
      topic: parts.broker.topics.byName(topicOfSubject(subject))?.name ?? null,
    }
  },

  async 'GET /subjects/:subject/versions/:version'({ subject, version }, context) {
    const { parts } = context
    const [stored, live, ids] = await Promise.all([
      versionOf(parts, subject, version),
      read(parts, `${pathOf(subject)}/versions`, numbers),
      read(parts, `${pathOf(subject)}/versions/${version}/referencedby`, numbers),
    ])
    const referrers = await readEach((ids ?? []).slice(0, REFERRERS_MAX), id => usesOf(context, id))
    return { ...(await shown(context, stored)), isDeleted: live?.includes(version) !== true, referrers: referrers.flat() }
  },

  async 'GET /subjects/:subject/changes'({ subject, from, to }, context) {
    const { parts } = context
    const [before, after] = await Promise.all([versionOf(parts, subject, from), versionOf(parts, subject, to)])
    return { hunks: await context.decoding.thread.run('compare', before, after) }
  },

  async 'GET /schemas/:schema'({ schema: key }, context) {
    const stored = await schemaOf(context.parts, key)
    // The registry's response may omit the id or GUID that was requested.
    return await shown(context, { ...stored, ...(isId(key) ? { id: Number(key) } : { guid: key.toLowerCase() }) })
  },

  async 'GET /schemas/:schema/source'({ schema: key }, context) {
    const schema = await sourceOf(context, key)
    return { ...schema, dependencies: [...schema.dependencies] }
  },

  async 'POST /schemas/:schema/encodings'({ schema: key, ...request }, context) {
    return await context.decoding.thread.run('encode', await sourceOf(context, key), request).catch((error: unknown) => {
      throw isOutOfMemory(error) ? new ApiError(413, 'MESSAGE_TOO_LARGE', 'encoding these JSON values requires too much memory') : error
    })
  },

  async 'GET /topics/:topic/subject'({ topic }, context) {
    await topicOf(context, topic)
    return await context.decoding.sources.subjectOf(topic)
  },
}

async function sourceOf({ parts, caller }: BrokerContext, key: string): Promise<ResolvedSchema> {
  if (caller.hasAcls)
    await requireReferences(caller, (await schemaOf(parts, key)).references, async ({ subject, version }) => {
      return (await read(parts, `${pathOf(subject)}/versions/${version}?deleted=true`, storedSchema))?.references ?? []
    })
  const schema = await resolve(parts, key)
  if (schema === null) throw noSchema(key)
  return schema
}

async function summaryOf(parts: AdminParts, name: string): Promise<SubjectSummary | null> {
  const [latest, compatibility] = await Promise.all([
    read(parts, `${pathOf(name)}/versions/latest`, storedVersion),
    // The user of an external registry may lack the right to read its settings.
    levelOf(parts, name).catch(nullIfFailed),
  ])
  return latest && { name, type: latest.schemaType, version: latest.version, id: latest.id ?? null, compatibility }
}

async function levelOf(parts: AdminParts, subject: string): Promise<string | null> {
  const own = await read(parts, `/config/${encodeURIComponent(subject)}?defaultToGlobal=true`, config)
  return own?.compatibilityLevel ?? (await read(parts, '/config', config))?.compatibilityLevel ?? null
}

async function schemaOf(parts: AdminParts, key: string): Promise<StoredSchema> {
  const stored = await read(parts, `/schemas/${isId(key) ? 'ids' : 'guids'}/${key}`, storedSchema)
  if (stored === null) throw noSchema(key)
  return stored
}

async function versionOf(parts: AdminParts, subject: string, version: number): Promise<StoredSchema> {
  const found = await read(parts, `${pathOf(subject)}/versions/${version}?deleted=true`, storedSchema)
  if (found === null) throw new ApiError(404, 'NO_SUCH_VERSION', `subject ${subject} has no version ${version}`)
  return found
}

async function shown(context: BrokerContext, stored: StoredSchema): Promise<ShownSchema> {
  const { id = null, guid = null, schemaType: type, references } = stored
  const [text, found] = await Promise.all([context.decoding.thread.run('indent', stored), id === null ? [] : usesOf(context, id)])
  return { id, guid, type, text, references: shownReferences(context.caller, references), uses: found }
}

async function usesOf({ parts, caller }: BrokerContext, id: number): Promise<SchemaUse[]> {
  return await caller.visible((await read(parts, `/schemas/ids/${id}/versions`, uses)) ?? [], ({ subject }) => onSubject('read', subject))
}

async function readEach<Item, Result>(items: readonly Item[], readOne: (item: Item) => Promise<Result>): Promise<Result[]> {
  const results: Result[] = []
  for (const some of inChunks(items, READS_AT_ONCE)) results.push(...(await Promise.all(some.map(readOne))))
  return results
}

function pathOf(subject: string): string {
  return `/subjects/${encodeURIComponent(subject)}`
}

function noSchema(key: string): ApiError {
  return new ApiError(404, 'NO_SUCH_SCHEMA', `schema ${key} was not found in the registry`)
}
