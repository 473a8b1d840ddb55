/** Plans a declared schema. It is in force if any version of its subject has it, so a rollback of the file registers nothing. */
import { configChange } from '../../storage/schemas/decisions.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import type { SchemaRegistry, Submission } from '../../storage/schemas/registry.ts'
import type { SchemaDeclaration } from '../declarations/declarations.ts'
import { onSubject, requireReferences } from '../callers/subject-access.ts'
import { InvalidEntry, changeText } from './plan.ts'
import type { Plan, PlanContext } from './plan.ts'

const REQUESTS_MAX = 5

export async function planSchema(declaration: SchemaDeclaration, context: PlanContext): Promise<Plan | null> {
  try {
    return await plan(declaration, context)
  } catch (error) {
    // A schema with references can also be refused because one of them is not registered yet.
    const isInvalid = error instanceof Refusal && error.kind === 'invalid-schema' && declaration.references.length === 0
    throw isInvalid ? new InvalidEntry(error.message) : error
  }
}

async function plan(declaration: SchemaDeclaration, context: PlanContext): Promise<Plan | null> {
  const { caller, parts, pending } = context
  const { subject, type, schema: text, references, compatibility } = declaration
  caller.require(onSubject('read', subject), 'applying a declaration')
  const registry = await parts.broker.schemas.builtIn()
  if (registry === null)
    throw new Refusal('not-permitted', 'Schemas cannot be declared, because schema.registry.url points to an external registry.')
  const state = await registry.log.current()
  await requireReferences(caller, references, async ({ subject: other, version }) => {
    return (version === -1 ? state.find(other, 'latest') : state.find(other, version, true))?.schema.references ?? []
  })
  const submission: Submission = { type, text, references, maySee: other => caller.may(onSubject('read', other)) }
  const awaited = references.find(one => pending.schema.has(one.subject) && state.find(one.subject, one.version) === undefined)
  const known = awaited === undefined ? await versionWith(registry, subject, submission) : null
  const registers = known === null
  const later = state.versionsOf(subject).flatMap(({ version }) => (known !== null && version > known ? version : []))
  if (later.length > 0) {
    const requests = later.map(version => `DELETE /subjects/${encodeURIComponent(subject)}/versions/${version}`)
    const advice = `To roll back, send these requests to the schema registry: ${requests.slice(-REQUESTS_MAX).join(', ')}${later.length > REQUESTS_MAX ? ', and so on' : ''}`
    context.note(`This schema is version ${known} of ${subject}, but version ${later.at(-1)} remains the latest. ${advice}`)
  }
  const level = state.configs.get(subject)?.level
  const setsLevel = compatibility !== undefined && compatibility !== level
  if (!registers && !setsLevel) return null

  const needs = [...(setsLevel ? [onSubject('administer', subject)] : []), ...(registers ? [onSubject('register', subject)] : [])]
  for (const need of needs) caller.require(need, 'this change')
  if (state.modeOf(subject) !== 'READWRITE') throw new Refusal('not-permitted', `The subject is in ${state.modeOf(subject)} mode.`)
  const verdict = registers && awaited === undefined ? await registry.check(subject, submission, undefined, compatibility) : null
  if (verdict !== null && verdict.problems.length > 0)
    throw new Refusal('incompatible', `The schema is incompatible: ${verdict.problems.join('; ')}`)
  const latest = state.find(subject, 'latest')?.version
  return {
    isNew: latest === undefined,
    changes: [
      ...(setsLevel ? [changeText('compatibility', level, compatibility)] : []),
      ...(registers ? [changeText('version', latest, (state.find(subject, 'latest', true)?.version ?? 0) + 1)] : []),
    ],
    warnings: awaited === undefined ? [] : [`The schema cannot be checked until ${awaited.subject} is applied.`],
    async apply() {
      for (const need of needs) caller.noteChange(need)
      if (setsLevel) await registry.log.write(current => configChange(current, subject, { level: compatibility }))
      if (registers) await registry.register(subject, submission, { owner: caller.holder })
      return []
    },
  }
}

async function versionWith(registry: SchemaRegistry, subject: string, submission: Submission): Promise<number | null> {
  try {
    return (await registry.find(subject, submission, false)).version
  } catch (error) {
    if (error instanceof Refusal && (error.kind === 'no-subject' || error.kind === 'no-schema')) return null
    throw error
  }
}
