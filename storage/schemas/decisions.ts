/** The rules of the registry: for a state and a request, each function returns the change, or throws a Refusal. */
import { createHash } from 'node:crypto'
import { fitsShare } from '../fair-share.ts'
import { annotationsOf } from './annotations.ts'
import type { Mode, StoredSchema, SubjectConfig } from './entries.ts'
import { Refusal, invalidSchema, schemaLimits } from './refusal.ts'
import { bytesOf } from './registry-state.ts'
import type { Held, RegistryState, SubjectVersion, VersionName } from './registry-state.ts'
import type { Decision } from './schema-log.ts'
import { guidOf } from './schema-lookup.ts'

/** A schema of a request, parsed. */
export type Candidate = Omit<StoredSchema, 'id' | 'guid'>

/** The identifiers that a request specifies. Only an import may name an id or a GUID. */
export interface Numbers {
  readonly id?: number | undefined
  readonly version?: number | undefined
  readonly guid?: string | undefined
  /**
   * The owner that a new version is charged to. A full registry has a *reserve* of extra space for owners that hold little; a version
   * without an owner cannot use it.
   */
  readonly owner?: string | undefined
}

export type Registered = Omit<SubjectVersion, 'isDeleted'>

const IDS_KEPT_FREE = 100_000

/** Adds the next version. It inherits the metadata and rules of the latest one unless it has its own. */
export function nextVersion(state: RegistryState, subject: string, given: Candidate, numbers: Numbers): Decision<Registered> {
  assertWritable(state, subject)
  if (numbers.id !== undefined)
    throw new Refusal('not-permitted', `Subject ${subject} is not in import mode, so the registry chooses the id.`)
  const version = (state.find(subject, 'latest', true)?.version ?? 0) + 1
  // It would look like the subject without the space, whose compatibility check it bypasses.
  if (version === 1 && subject !== subject.trim())
    throw new Refusal('invalid-subject', `The subject '${subject}' begins or ends with a space. Use '${subject.trim()}'.`)
  if ((numbers.version ?? version) !== version) throw invalidSchema(`the next version is ${version}, not ${numbers.version}`)
  if (version > schemaLimits.number) throw new Refusal('not-permitted', `Subject ${subject} has the highest possible version.`)
  for (const reference of given.references)
    if (state.find(reference.subject, reference.version) === undefined)
      throw invalidSchema(`the reference ${reference.name} names a version that is deleted`)
  const candidate = { ...given, ...annotationsOf(given, state.find(subject, 'latest')?.schema, version) }
  const [known] = state.byHash
    .get(candidate.hash)
    .filter(other => isSame(other, candidate))
    .toSorted((a, b) => a.id - b.id)
  return added(state, { subject, version, schema: known ?? { ...candidate, id: state.freeId(), guid: derivedGuid(candidate) } }, numbers)
}

/** Adds a version with the id that another registry has given it, without a check of compatibility. */
export function importedVersion(state: RegistryState, subject: string, candidate: Candidate, numbers: Numbers): Decision<Registered> {
  const { id } = numbers
  if (id === undefined) throw new Refusal('not-permitted', `Subject ${subject} is in import mode, so a schema needs an id.`)
  const known = state.schemas.get(id)
  if (isTaken(state, id, candidate))
    throw new Refusal('not-permitted', `Overwrite new schema with id ${id} is not permitted: the id belongs to another schema.`)
  const schema = known ?? { ...candidate, id, guid: numbers.guid ?? derivedGuid(candidate) }
  if (state.byGuid.get(schema.guid).some(other => other.hash !== schema.hash))
    throw new Refusal('not-permitted', `The GUID ${schema.guid} belongs to another schema.`)
  const version =
    numbers.version ??
    state.versionsOf(subject).findLast(other => other.schema === schema)?.version ??
    Math.min((state.find(subject, 'latest', true)?.version ?? 0) + 1, schemaLimits.number)
  const taken = state.find(subject, version, true)
  if (taken === undefined) return added(state, { subject, version, schema }, numbers)
  if (taken.schema === schema) return { result: taken }
  throw new Refusal('not-permitted', `Version ${version} of subject ${subject} has the id ${taken.schema.id}, not ${id}.`)
}

/** Whether an id belongs, or once belonged, to another schema. */
export function isTaken(state: RegistryState, id: number, candidate: Candidate): boolean {
  const known = state.schemas.get(id)
  // The hash is empty if the entry with the schema was lost.
  return known === undefined ? ![undefined, '', candidate.hash].includes(state.retired.get(id)) : !isSame(known, candidate)
}

/** Moves this registry's next id far above the highest id of a registry that is being copied, whose newest ids may not be known here. */
export function idsKeptFree(state: RegistryState, highestId: number): Decision<null> {
  const id = highestId + IDS_KEPT_FREE
  if (state.freeId() > id - IDS_KEPT_FREE / 2 || id >= schemaLimits.number) return { result: null }
  return { change: { kind: 'retired', id, hash: '' }, result: null }
}

export function subjectDeletion(state: RegistryState, subject: string, isPermanent: boolean): Decision<number[]> {
  const all = state.existingVersionsOf(subject, true)
  const live = state.versionsOf(subject)
  if (isPermanent && live.length > 0)
    throw new Refusal('subject-not-deleted', `Subject '${subject}' was not deleted first before being permanently deleted`)
  if (!isPermanent && live.length === 0)
    throw new Refusal('subject-deleted', `Subject '${subject}' was soft deleted. Set permanent=true to delete permanently`)
  return deletion(state, subject, isPermanent ? all : live, { isPermanent, isWhole: true })
}

export function versionDeletion(state: RegistryState, subject: string, name: VersionName, isPermanent: boolean): Decision<number[]> {
  const found = state.existing(subject, name, isPermanent || name !== 'latest')
  const what = `Subject '${subject}' Version ${found.version}`
  if (isPermanent && !found.isDeleted)
    throw new Refusal('version-not-deleted', `${what} was not deleted first before being permanently deleted`)
  if (!isPermanent && found.isDeleted)
    throw new Refusal('version-deleted', `${what} was soft deleted. Set permanent=true to delete permanently`)
  return deletion(state, subject, [found], { isPermanent, isWhole: false })
}

/** Merges `config` into the settings of the subject, or removes them. Returns the settings that were in force. */
export function configChange(state: RegistryState, subject: string | null, config: SubjectConfig | null): Decision<SubjectConfig> {
  const own = state.configs.get(subject)
  if (config === null && own === undefined && subject !== null) throw new Refusal('no-subject', `Subject '${subject}' not found.`)
  assertWritable(state, subject)
  if (config !== null && own === undefined) assertRoom(state, 0, settingsOf(state))
  const merged = config === null ? null : { level: config.level ?? own?.level, normalize: config.normalize ?? own?.normalize }
  const result = state.configOf(subject)
  if (own?.level === merged?.level && own?.normalize === merged?.normalize && (merged !== null || own === undefined)) return { result }
  return { change: { kind: 'config-set', subject, config: merged }, result }
}

/** Sets or removes a mode, and returns the one that was in force. */
export function modeChange(state: RegistryState, subject: string | null, mode: Mode | null, isForced: boolean): Decision<Mode> {
  const own = state.modes.get(subject) ?? null
  const result = state.modeOf(subject)
  if (mode === null && own === null && subject !== null) throw new Refusal('no-subject', `Subject '${subject}' not found.`)
  if (mode === 'IMPORT' && result !== 'IMPORT' && !isForced) {
    const subjects = subject === null ? [...state.subjects.keys()] : [subject]
    if (subjects.some(name => state.find(name, 'latest') !== undefined))
      throw new Refusal('not-permitted', 'Cannot import since found existing subjects. Set force=true to import beside them.')
  }
  if (own === mode) return { result }
  if (own === null && subject !== null) assertRoom(state, 0, settingsOf(state))
  return { change: { kind: 'mode-set', subject, mode }, result }
}

function deletion(
  state: RegistryState,
  subject: string,
  targets: readonly SubjectVersion[],
  how: { readonly isPermanent: boolean; readonly isWhole: boolean },
): Decision<number[]> {
  assertWritable(state, subject)
  const going = new Set(targets)
  // A soft-deleted schema is still served by its id, so the versions that it references must stay until it is permanently deleted.
  const stays = (use: SubjectVersion): boolean => !going.has(use) && (how.isPermanent || !use.isDeleted)
  for (const target of targets) {
    const referrer = state.referrersOf(target, true).find(({ id }) => state.uses.get(id).some(stays))
    if (referrer !== undefined)
      throw new Refusal(
        'referenced',
        `One or more references exist to version ${target.version} of '${subject}', as in schema ${referrer.id}.`,
      )
  }
  const versions = targets.map(({ version }) => version)
  return { change: { kind: 'deleted', subject, versions, ...how }, result: versions }
}

function added(state: RegistryState, result: Registered, { owner }: Numbers): Decision<Registered> {
  const { subject, version, schema } = result
  const isNew = !state.schemas.has(schema.id)
  assertRoom(state, isNew ? bytesOf(schema) : 0, owner === undefined ? null : state.heldBy(owner))
  return {
    change: { kind: 'registered', subject, version, id: schema.id, ...(isNew && { schema }), ...(owner !== undefined && { owner }) },
    result,
  }
}

function assertWritable(state: RegistryState, subject: string | null): void {
  if (state.modeOf(subject) === 'READONLY')
    throw new Refusal('not-permitted', `${subject === null ? 'The registry' : `Subject ${subject}`} is in read-only mode.`)
}

/** Settings have no owner. They share the reserve as if they all had the same one. */
function settingsOf({ configs, modes }: RegistryState): Held {
  return { bytes: (configs.size + modes.size) * schemaLimits.subjectLength, versions: 0 }
}

function assertRoom(state: RegistryState, bytes: number, held: Held | null): void {
  if (
    !fitsShare(schemaLimits.registryBytes, state.bytes + bytes, held && held.bytes + bytes) ||
    !fitsShare(schemaLimits.versions, state.versionCount + 1, held && held.versions + 1)
  )
    throw new Refusal(
      'not-permitted',
      `The registry is full: it holds 64 MiB and ${schemaLimits.versions} versions. Delete some permanently.`,
    )
}

function isSame(a: Candidate, b: Candidate): boolean {
  return a.hash === b.hash && a.metadata === b.metadata && a.ruleSet === b.ruleSet
}

/** Equal schemas have the same GUID in all clusters. */
function derivedGuid({ hash, metadata, ruleSet }: Candidate): string {
  return guidOf(
    createHash('sha256')
      .update(JSON.stringify([hash, metadata, ruleSet]))
      .digest(),
  )
}
