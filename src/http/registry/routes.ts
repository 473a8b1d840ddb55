/** The routes of Confluent's REST API. */
import type { Clock } from '../../../storage/env.ts'
import { configChange, modeChange, subjectDeletion, versionDeletion } from '../../../storage/schemas/decisions.ts'
import type { Registered } from '../../../storage/schemas/decisions.ts'
import type { Reference, StoredSchema, SubjectConfig } from '../../../storage/schemas/entries.ts'
import type { RegistryState, SubjectVersion } from '../../../storage/schemas/registry-state.ts'
import type { SchemaRegistry, Submission } from '../../../storage/schemas/registry.ts'
import { schemaTypes } from '../../../storage/schemas/schema-lookup.ts'
import type { SchemaSource } from '../../../storage/schemas/schema-lookup.ts'
import { TimeSlice } from '../../../storage/tasks/time-slices.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import { packageVersion } from '../../config/package-version.ts'
import { ApiError } from '../../contract/api-error.ts'
import { onSubject, requireReferences, shownReferences } from '../../callers/subject-access.ts'
import type { Action, SubjectCaller } from '../../callers/subject-access.ts'
import { EncodedObject } from '../json-pieces.ts'
import { RestError } from './errors.ts'
import { configOf, flagOf, modeOf, pageOf, submissionOf, versionOf } from './input.ts'

export interface Call {
  readonly registry: SchemaRegistry
  readonly caller: SubjectCaller
  readonly clock: Clock
  readonly clusterId: () => string | null
  /** Null if the path has none. */
  readonly subject: string | null
  /** The version, id or GUID in the path. */
  readonly key: string
  readonly query: URLSearchParams
  readonly body: unknown
}

type SubjectCall = Call & { readonly subject: string }

/** An object is sent as JSON, and a string as it is. */
type Answer = object | string
export type Route = readonly [action: Action, answer: (call: SubjectCall) => Promise<Answer>]

const VERSION = packageVersion()
const SCHEMAS_LISTED_MAX = 1000
/** Limits the references in a page of schemas, because they are all converted at once. Texts, metadata and rules are sent in pieces. */
const PAGE_REFERENCES_MAX = 40_000

/** By method and path. A route without `:subject` does not read `subject`, or accepts null. */
export const routes: Readonly<Record<string, Route>> = {
  'GET /subjects': ['read', listSubjects],
  'POST /subjects/:subject': ['read', findVersion],
  'DELETE /subjects/:subject': ['administer', deleteSubject],
  'GET /subjects/:subject/metadata': ['read', latestWithMetadata],
  'GET /subjects/:subject/versions': ['read', listVersions],
  'POST /subjects/:subject/versions': ['register', register],
  'GET /subjects/:subject/versions/:key': ['read', async call => await versionJson(call, await namedVersion(call))],
  'DELETE /subjects/:subject/versions/:key': ['administer', deleteVersion],
  'GET /subjects/:subject/versions/:key/schema': ['read', async call => await textOf(call, (await namedVersion(call)).schema)],
  'GET /subjects/:subject/versions/:key/referencedby': ['read', listReferrers],
  'GET /schemas': ['read', listSchemas],
  'GET /schemas/types': ['read', async () => schemaTypes],
  'GET /schemas/ids/:key': ['read', async call => await schemaJson(call, await schemaById(call))],
  'GET /schemas/ids/:key/schema': ['read', async call => await textOf(call, await schemaById(call))],
  'GET /schemas/ids/:key/subjects': ['read', async call => pageOf(call.query, [...new Set((await usesOf(call)).map(use => use.subject))])],
  'GET /schemas/ids/:key/versions': ['read', async call => pageOf(call.query, await usesOf(call))],
  'GET /schemas/guids/:key': ['read', async call => await schemaJson(call, await schemaByGuid(call))],
  'GET /schemas/guids/:key/ids': ['read', listIds],
  'POST /compatibility/subjects/:subject/versions': ['read', check],
  'POST /compatibility/subjects/:subject/versions/:key': ['read', check],
  'GET /config': ['read', getConfig],
  'PUT /config': ['administer', setConfig],
  'DELETE /config': ['administer', deleteConfig],
  'GET /config/:subject': ['read', getConfig],
  'PUT /config/:subject': ['administer', setConfig],
  'DELETE /config/:subject': ['administer', deleteConfig],
  'GET /mode': ['read', getMode],
  'PUT /mode': ['administer', setMode],
  'DELETE /mode': ['administer', deleteMode],
  'GET /mode/:subject': ['read', getMode],
  'PUT /mode/:subject': ['administer', setMode],
  'DELETE /mode/:subject': ['administer', deleteMode],
  'GET /contexts': ['read', async () => ['.']],
  'GET /v1/metadata/id': ['read', describeCluster],
  'GET /v1/metadata/version': ['read', async () => ({ version: VERSION, commitId: 'unknown' })],
}

/** `schema-registry` is the default name of Confluent's registry. */
async function describeCluster({ clusterId }: Call): Promise<Answer> {
  return { id: '', scope: { path: [], clusters: { 'kafka-cluster': clusterId(), 'schema-registry-cluster': 'schema-registry' } } }
}

async function listSubjects(call: Call): Promise<Answer> {
  const isOnly = flagOf(call.query, 'deletedOnly')
  const latest = await ofVisibleSubjects(call, all =>
    isOnly && all.some(({ isDeleted }) => !isDeleted) ? [] : listed(call, all).slice(-1),
  )
  return pageOf(call.query, latest).map(({ subject }) => subject)
}

async function listVersions(call: SubjectCall): Promise<Answer> {
  const { registry, subject, query } = call
  const all = (await registry.log.current()).existingVersionsOf(subject, flagOf(query, 'deleted') || flagOf(query, 'deletedOnly'))
  return pageOf(query, listed(call, all)).map(({ version }) => version)
}

async function listSchemas(call: Call): Promise<Answer> {
  const from = flagOf(call.query, 'latestOnly') ? -1 : 0
  const versions = await ofVisibleSubjects(call, all => listed(call, all).slice(from))
  const page = pageOf(call.query, versions, SCHEMAS_LISTED_MAX)
  if (page.reduce((sum, { schema }) => sum + schema.references.length, 0) > PAGE_REFERENCES_MAX)
    throw new RestError('bad-request', `These schemas have more than ${PAGE_REFERENCES_MAX} references. Set a smaller limit.`)
  return page.map(found => ({ ...placeOf(found), ...fieldsOf(call, found.schema, text => new EncodedObject(text)) }))
}

async function listReferrers(call: SubjectCall): Promise<Answer> {
  const state = await call.registry.log.current()
  const ids = state
    .referrersOf(state.existing(call.subject, versionOf(call.key), true))
    .map(({ id }) => id)
    .filter(id => state.uses.get(id).some(({ subject, isDeleted }) => !isDeleted && maySee(call, subject)))
  return pageOf(
    call.query,
    ids.toSorted((a, b) => a - b),
  )
}

async function register(call: SubjectCall): Promise<Answer> {
  const isForced = flagOf(call.query, 'force')
  // `force` has the effect of the compatibility level NONE, so it needs the right to change the level.
  if (isForced && !call.caller.isGranted(onSubject('administer', call.subject)))
    throw new ApiError(403, 'SCHEMAS_NOT_ALLOWED', 'User is denied: force needs ALTER_CONFIGS on the topic of the subject.')
  const submission = { ...(await submitted(call)), isForced }
  const found = await call.registry.register(call.subject, submission, { ...submission, owner: call.caller.holder })
  return await versionJson(call, found)
}

async function findVersion(call: SubjectCall): Promise<Answer> {
  const { registry, subject, query } = call
  return await versionJson(call, await registry.find(subject, await submitted(call), flagOf(query, 'deleted')))
}

async function latestWithMetadata(call: SubjectCall): Promise<Answer> {
  const { registry, subject, query } = call
  const values = query.getAll('value')
  const wanted = query.getAll('key').map((key, at) => [key, values[at]] as const)
  const timeSlice = new TimeSlice(call.clock)
  for (const found of (await registry.log.current()).existingVersionsOf(subject, flagOf(query, 'deleted')).toReversed()) {
    const { properties } = JSON.parse(found.schema.metadata ?? '{}') as { properties?: Record<string, unknown> | null }
    if (wanted.every(([key, value]) => value !== undefined && properties?.[key] === value)) return await versionJson(call, found)
    if (timeSlice.isOver) await timeSlice.next()
  }
  throw new RestError('no-schema', 'Schema not found')
}

async function check(call: SubjectCall): Promise<Answer> {
  const { registry, subject, key, query } = call
  const { problems: messages } = await registry.check(subject, await submitted(call), key === '' ? undefined : versionOf(key))
  return { is_compatible: messages.length === 0, ...(flagOf(query, 'verbose') && { messages }) }
}

function deleteSubject({ registry, subject, query }: SubjectCall): Promise<Answer> {
  return registry.log.write(state => subjectDeletion(state, subject, flagOf(query, 'permanent')))
}

async function deleteVersion({ registry, subject, key, query }: SubjectCall): Promise<Answer> {
  const [version] = await registry.log.write(state => versionDeletion(state, subject, versionOf(key), flagOf(query, 'permanent')))
  return String(version)
}

async function getConfig({ registry, subject, query }: Call): Promise<Answer> {
  const state = await registry.log.current()
  if (subject === null || flagOf(query, 'defaultToGlobal')) return configJson(state.configOf(subject))
  const own = state.configs.get(subject)
  if (own === undefined) throw new RestError('no-config', `Subject '${subject}' does not have subject-level compatibility configured`)
  return configJson(own)
}

async function setConfig({ registry, subject, body }: Call): Promise<Answer> {
  const config = configOf(body)
  await registry.log.write(state => configChange(state, subject, config))
  return { compatibility: config.level, normalize: config.normalize }
}

async function deleteConfig({ registry, subject }: Call): Promise<Answer> {
  return configJson(await registry.log.write(state => configChange(state, subject, null)))
}

async function getMode({ registry, subject, query }: Call): Promise<Answer> {
  const state = await registry.log.current()
  if (subject !== null && !flagOf(query, 'defaultToGlobal') && !state.modes.has(subject))
    throw new RestError('no-mode', `Subject '${subject}' does not have subject-level mode configured`)
  return { mode: state.modeOf(subject) }
}

async function setMode({ registry, subject, body, query }: Call): Promise<Answer> {
  const mode = modeOf(body)
  await registry.log.write(state => modeChange(state, subject, mode, flagOf(query, 'force')))
  return { mode }
}

async function deleteMode({ registry, subject }: Call): Promise<Answer> {
  return { mode: await registry.log.write(state => modeChange(state, subject, null, false)) }
}

function maySee({ caller }: Call, subject: string): boolean {
  return caller.may(onSubject('read', subject))
}

/** The schema in the body. Every route reads it through this function, which checks the access to its references. */
async function submitted(call: Call): Promise<ReturnType<typeof submissionOf> & Submission> {
  const submission = submissionOf(call.body, call.query)
  await followable(call, submission.references)
  return { ...submission, maySee: subject => maySee(call, subject) }
}

async function followable({ registry, caller }: Call, references: readonly Reference[]): Promise<void> {
  let current: Promise<RegistryState> | undefined
  await requireReferences(caller, references, async ({ subject, version }) => {
    const state = await (current ??= registry.log.current())
    return (version === -1 ? state.find(subject, 'latest') : state.find(subject, version, true))?.schema.references ?? []
  })
}

/** The versions that `pick` selects of each subject that the client asks for and may see, in the order of the subjects. */
async function ofVisibleSubjects(
  call: Call,
  pick: (all: readonly SubjectVersion[]) => readonly SubjectVersion[],
): Promise<SubjectVersion[]> {
  const { subjects } = await call.registry.log.current()
  // `:*:` stands for all contexts, and `:.:` for the default one.
  const prefix = (call.query.get('subjectPrefix') ?? '').replace(/^:[*.]:/, '')
  const timeSlice = new TimeSlice(call.clock)
  const picked: SubjectVersion[] = []
  for (const subject of [...subjects.keys()].filter(name => name.startsWith(prefix)).toSorted()) {
    if (maySee(call, subject)) for (const version of pick(subjects.get(subject) ?? [])) picked.push(version)
    if (timeSlice.isOver) await timeSlice.next()
  }
  return picked
}

/** The versions that the parameters `deleted` and `deletedOnly` select. */
function listed({ query }: Call, versions: readonly SubjectVersion[]): SubjectVersion[] {
  const isOnly = flagOf(query, 'deletedOnly')
  return versions.filter(({ isDeleted }) => (isDeleted ? isOnly || flagOf(query, 'deleted') : !isOnly))
}

async function namedVersion({ registry, subject, key, query }: SubjectCall): Promise<SubjectVersion> {
  const name = versionOf(key)
  return (await registry.log.current()).existing(subject, name, flagOf(query, 'deleted'))
}

function schemaById(call: Call): Promise<StoredSchema> {
  return knownSchema(call, /^\d{1,10}$/.test(call.key) ? Number(call.key) : null)
}

function schemaByGuid(call: Call): Promise<StoredSchema> {
  return knownSchema(call, /^[\da-f-]{36}$/i.test(call.key) ? call.key : null)
}

/** `.` is the default context. */
async function listIds(call: Call): Promise<Answer> {
  const { guid } = await schemaByGuid(call)
  return (await call.registry.log.current()).byGuid.get(guid).map(({ id }) => ({ context: '.', id }))
}

async function knownSchema({ registry, key }: Call, ref: SchemaRef | null): Promise<StoredSchema> {
  const schema = ref === null ? undefined : await registry.stored(ref)
  if (schema === undefined) throw new RestError('no-schema', `Schema ${key.slice(0, 100)} not found`)
  return schema
}

async function usesOf(call: Call): Promise<{ subject: string; version: number }[]> {
  const state = await call.registry.log.current()
  return listed(call, state.uses.get((await schemaById(call)).id))
    .filter(({ subject }) => maySee(call, subject))
    .map(({ subject, version }) => ({ subject, version }))
    .toSorted((a, b) => (a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1))
}

async function versionJson(call: Call, found: Registered): Promise<object> {
  return { ...placeOf(found), ...(await schemaJson(call, found.schema)) }
}

async function schemaJson(call: Call, schema: StoredSchema): Promise<object> {
  return { ...fieldsOf(call, schema), schema: await textOf(call, schema) }
}

function placeOf({ subject, version, isDeleted }: Registered & { readonly isDeleted?: boolean }): object {
  return { subject, version, ...(isDeleted === true && { deleted: true }) }
}

function fieldsOf(
  { caller }: Call,
  { id, guid, type, text, references, metadata, ruleSet }: StoredSchema,
  objectOf: (json: string) => unknown = JSON.parse,
): object {
  return {
    id,
    guid,
    schemaType: type,
    ...(references.length > 0 && { references: shownReferences(caller, references) }),
    ...(metadata !== undefined && { metadata: objectOf(metadata) }),
    ...(ruleSet !== undefined && { ruleSet: objectOf(ruleSet) }),
    schema: text,
  }
}

/** With `format=resolved`, an Avro schema contains the types that it refers to. With `serialized`, a Protobuf schema is a descriptor. */
async function textOf(call: Call, schema: StoredSchema): Promise<string> {
  const { registry, query } = call
  const source = async (): Promise<SchemaSource> => {
    await followable(call, schema.references)
    return registry.log.loaded!.resolve(schema)
  }
  const format = query.get('format')?.toLowerCase()
  if (schema.type === 'AVRO' && format === 'resolved') return await registry.jobs.run('resolveAvro', await source())
  if (schema.type === 'PROTOBUF' && format === 'serialized') return await registry.jobs.run('serializeProto', await source())
  return schema.text
}

function configJson({ level, normalize }: SubjectConfig): object {
  return { compatibilityLevel: level, normalize }
}
