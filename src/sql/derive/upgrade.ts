/**
 * Compiles a stored query again after an upgrade (ADR 24). The query and the types of its inputs are what defines a derived topic. The rest
 * of its plan is a cache, which is replaced unless that would change the topic's results.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Derivation } from '../../../storage/journal/derivations.ts'
import type { KnownSchema } from '../../../storage/values/schema/schema-readers.ts'
import { groupAt } from '../../../storage/values/documents/groups.ts'
import { innermostOf, isGroup } from '../../../storage/values/layout/layout.ts'
import type { InlineType, RecordType } from '../../../storage/values/layout/layout.ts'
import { noMemberName } from '../../../storage/values/layout/placement.ts'
import { listStep } from '../../../storage/values/repeats.ts'
import { columnName, ownedBy } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { columnsOf, leafTypeOf } from '../child/derive/relations.ts'
import { writtenName } from '../child/derive/typed-fields.ts'
import { undefinedIfInvalid } from '../errors.ts'
import { hadOtherUnions } from '../fields/former-unions.ts'
import type { Job } from '../job.ts'
import { folded } from '../sql-text.ts'
import type { QuerySource } from './calls.ts'
import { hasDecodedFields, layoutsAmong, withDecodedFields, withSchemaColumns } from './decoded-fields.ts'
import { compilerVersion, hasHadOtherKeys, planOf } from './plan.ts'
import type { Compiled, Plan, SourcePlan, SourceShape } from './plan.ts'

/** What is known today about a source of a stored query. */
export interface KnownSource {
  /** Those of `SourcePlan.schemaIds`. */
  readonly schemas: readonly KnownSchema[]
  /** The columns of its newest records. They matter only if `mayShiftTimes`. */
  readonly sampled: readonly ValueField[]
}

/** Releases before 0.11.0 took most times without a zone for times in UTC. */
export function mayShiftTimes({ compiler, statement }: Plan): boolean {
  return compiler === undefined && /\btimezone"?\(/i.test(statement)
}

/** Returns the plan of this release, or why the topic cannot go on with it. */
export async function upgraded(job: Job, derivation: Derivation, known: readonly KnownSource[]): Promise<Plan | string> {
  const [{ sql }, plan] = [derivation, planOf(derivation)]
  const paths = (await job.inspect(sql)).references.map(({ path }) => path)
  const names = derivation.sources.map(({ name }) => name)
  const indexOf = (name: string): number => (names.includes(name) ? names.indexOf(name) : names.map(folded).indexOf(folded(name)))
  const sources = plan.sources.map((source, at): QuerySource => ({
    paths: paths.filter(path => [path, path.slice(1)].map(one => indexOf(one.join('.'))).find(index => index >= 0) === at),
    fields: withDecodedFields(fieldsOf(source, sql), known[at]!.schemas),
    ...(source.surveyed ?? { hasEnvelopes: plan.statement.includes("(op = 't') OR") }),
  }))
  const today = mayShiftTimes(plan) ? known.map(({ sampled, schemas }) => withSchemaColumns(sampled, layoutsAmong(schemas))) : undefined
  const { lostMask, shiftsTimes } = await job.derive('review', { sql, plan, ...(today && { today }) })
  if (lostMask !== null) return `its query tries to hide the ${lostMask} of the source, but readers get it`
  if (shiftsTimes) return 'its query applies AT TIME ZONE to a field that may have no time zone, and then shifts it the wrong way'
  for (const [at, { fields }] of plan.compiler === undefined ? sources.entries() : []) {
    const { copies, texts } = plan.sources[at]!
    if (readsDefaults(plan.sources[at]!, known[at]!.schemas))
      return 'its query reads a Protobuf field with a declared default, which this release gives to a message without the field, in place of NULL'
    if (!plan.mergesUnions && (await hadOtherUnions(known[at]!.schemas, fields)))
      return 'its query reads a union whose branches have changed, and this release gives older records the form of the newest schema'
    if (!plan.isChecked && hasDecodedFields(fields) && (copies ?? texts) !== undefined)
      return 'its rows have recursive fields as Base64, and this release writes them as JSON'
  }
  const compiled = await job
    .derive('compile', { sql, sources, fieldNames: plan.fieldNames, copiesParts: plan.rules === undefined })
    .catch(undefinedIfInvalid)
  // A query from before the rules goes on reading the record when messages get a field with the name of one of its parts.
  const stored = plan.rules === undefined ? plan.sources.map(source => ({ ...source, bare: undefined })) : plan.sources
  const kept = { ...plan, sources: stored, compiler: compilerVersion, ...(hasHadOtherKeys(derivation) && { hadOtherKeys: true as const }) }
  if (compiled !== undefined && isDeepStrictEqual(resultsOf(compiled), resultsOf(plan))) {
    const { findings, sources: shapes, ...parts } = compiled
    // Records go on without nanoseconds and the later members of objects, unless the query was set under the rules that fail them.
    const converted = plan.rules === undefined ? shapes.flatMap(({ wholes = [] }) => wholes.map(({ path }) => path.join('.'))) : []
    // The members that a star keeps were learned from records, and stay as they are.
    const pinned = stored.map(({ configs, schemaIds, surveyed, stars, copies, wholes, bare, anyCase }, at) => ({
      ...shapes[at]!,
      configs,
      schemaIds,
      surveyed,
      wholes,
      bare,
      anyCase,
      ...(stars && { stars }),
      ...(copies && { copies }),
    }))
    const unproved = { ...parts.unproved!, converted }
    return { mayDrop: findings.mayDrop, ...kept, ...parts, cutsTimes: plan.cutsTimes, unproved, sources: pinned }
  }
  // A plan from 0.10.0 produces the same rows. It differs only if it lacks details of some inputs, or if the compiler refuses its query.
  if (plan.compiler === undefined && plan.mergesUnions) return kept
  return 'this release compiles its query in another way, so its rows may change. Earlier ones converted fields that are copied now'
}

/** Whether a query reads a Protobuf field that declares a default, or a message that has one at any depth. */
function readsDefaults({ fields, named = fields, texts = [] }: SourcePlan, schemas: readonly KnownSchema[]): boolean {
  const leaves = columnsOf(named).flatMap(column => (column.children.length === 0 ? [column.fields] : []))
  const paths = [...leaves, ...texts.flatMap(text => (text?.form === 'json' ? [text.path] : []))]
  return layoutsAmong(schemas).some(layout => {
    const { types, defaulted = [] } = layout
    const declares = (group: InlineType, name: string): boolean => defaulted.includes(`${types.indexOf(group as RecordType)} ${name}`)
    const within = new Set(defaulted.length === 0 ? [] : paths.map(path => groupAt(layout, path)))
    for (const group of within)
      for (const [name, type] of group?.[1] ?? []) {
        const inner = innermostOf(type, layout)
        if (declares(group!, name)) return true
        if (isGroup(inner)) within.add(inner)
      }
    return within.size > 0 && paths.some(path => declares(groupAt(layout, path.slice(0, -1)) ?? 'null', path.at(-1)!))
  })
}

/** The columns that a query has seen. A field that it reads only as text, or that a star excludes, has no stored type, and needs none. */
function fieldsOf({ fields, named = fields, stars = [], texts = [] }: SourcePlan, sql: string): readonly ValueField[] {
  const object: ValueField['type'] = [{ name: noMemberName, type: 'boolean' }]
  const list: ValueField['type'] = [{ name: listStep, type: [{ name: 'element', type: object }] }]
  const starred = stars.flatMap(({ path, known }) => (path.length === 0 ? known : []))
  const excluded = starred.filter(field => field !== '' && folded(sql).includes(folded(columnName(field, true))))
  const others = [...texts.filter(text => text !== null), ...excluded.map(field => ({ path: [field], form: 'json' }))]
  return others.reduce((all, { path, form }) => withField(all, path, form === 'json' ? object : list), named)
}

function withField(fields: readonly ValueField[], path: readonly string[], type: ValueField['type'], depth = 0): readonly ValueField[] {
  const [field, isLast] = [path[depth]!, depth === path.length - 1]
  const known = fields.find(one => writtenName(one, depth === 0) === field)
  const below = (members: readonly ValueField[]): ValueField['type'] => (isLast ? type : withField(members, path, type, depth + 1))
  if (known === undefined) return [...fields, ownedBy(field, { name: columnName(field, depth === 0), type: below([]) })]
  return fields.map(one => (one !== known || isLast || typeof one.type === 'string' ? one : { ...one, type: below(one.type) }))
}

/** The parts of a plan that determine its rows, as they are stored. */
function resultsOf({ statement, members, computed, columns, sets, sources }: Compiled & { sources: readonly SourceShape[] }): unknown {
  const read = sources.map(({ fields, texts, copies }) => [
    // The same statement gives other rows for the JSON of a recursive part than for its bytes.
    columnsOf(fields).flatMap(column => (leafTypeOf(column) === 'json' ? [column.names] : [])),
    texts,
    copies?.map(({ member, path, listDepth, lists }) => [member, path, listDepth, lists]),
  ])
  return JSON.parse(JSON.stringify([statement, members, computed, columns, sets, read]))
}
