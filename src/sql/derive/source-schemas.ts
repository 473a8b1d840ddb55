/**
 * Looks up the schemas of the records in one source topic of a derived topic. Each record is resolved against the schema that was
 * the newest when the query was set (ADR 22). A *step* is one run of the query over some records.
 */
import { newestOf, usualSubjectOf } from '../../../storage/flush/newest-schemas.ts'
import type { Writer } from '../../../storage/flush/newest-schemas.ts'
import { foreignRefs } from '../../../storage/flush/topic-schemas.ts'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import type { ValuesConfig } from '../../../storage/partition/types.ts'
import type { SizedSchema } from '../../../storage/schemas/schema-layouts.ts'
import { schemaKey } from '../../../storage/values/auto/marks.ts'
import { branchesOf } from '../../../storage/values/auto/matching.ts'
import { nameOf, withDeclaredTypes } from '../../../storage/values/auto/readings.ts'
import type { Layout } from '../../../storage/values/layout/layout.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import type { KnownSchema } from '../../../storage/values/schema/schema-readers.ts'
import type { ValueOptions } from '../../../storage/values/value-encoder.ts'
import { formatsOf } from '../../topics/topic-log-config.ts'
import type { Config } from '../../config/settings.ts'
import { SqlError } from '../errors.ts'
import { SCHEMA_COLUMNS_MAX } from './calls.ts'
import type { Plan, SourcePlan } from './plan.ts'

/** If more schemas than this are cached, the cache is cleared before the next step. */
const KEPT_MAX = 256
const NO_ANSWER = 'the schema registry does not answer'

type Known = Writer & { readonly id: number }

export class SourceSchemas {
  readonly #topic: string
  readonly #plan: SourcePlan
  readonly #layouts: Layouts
  readonly #config: ValuesConfig
  readonly #found = new Map<SchemaRef, SizedSchema>()
  /** The schemas that the source had when the query was set, the newest first. */
  #known: Known[] | undefined
  readonly #readers = new WeakMap<SizedSchema, Layout | undefined>()
  #latest: SizedSchema | undefined
  #foreign: ReadonlySet<SchemaRef> = new Set()

  constructor(plan: Plan, source: number, topic: string, layouts: Layouts, config: Config) {
    this.#topic = topic
    this.#plan = plan.sources[source]!
    this.#layouts = layouts
    this.#config = valuesConfigOf(this.#plan.configs, config)
  }

  /** The schema ids that were looked up in the last step and that the registry lacks. */
  get unknown(): SchemaRef[] {
    return [...this.#found].flatMap(([ref, { schema }]) => (schema === 'unknown-schema' ? [ref] : []))
  }

  /** `known` are the schemas that say what a star stands for. */
  get options(): Omit<ValueOptions, 'table' | 'added'> & { readonly known: readonly Layout[] } {
    const found = [...this.#found]
    const mapOf = <T>(valueOf: (one: SizedSchema) => T | undefined): Map<SchemaRef, T> =>
      new Map(found.flatMap(([ref, one]) => (valueOf(one) === undefined ? [] : [[ref, valueOf(one)!] as const])))
    const readers = mapOf(one => this.#readers.get(one))
    const newest = new Map(Array.from(readers, ([ref, reader]) => [schemaKey('value', ref), reader]))
    const schemas = { byRef: mapOf(one => one.schema), ids: mapOf(one => one.id), connect: mapOf(one => one.connect), newest }
    const hasTypes = found.some(([, one]) => typeof one.schema !== 'string' || one.connect !== undefined)
    return {
      ...this.#config,
      known: this.#plan.stars === undefined ? [] : (this.#known ?? []).map(({ layout }) => layout),
      ...(found.length > 0 && { columnsMax: hasTypes ? SCHEMA_COLUMNS_MAX : this.#config.columnsMax }),
      schemas: { ...schemas, foreign: this.#foreign, ...(this.#latest?.id !== undefined && { latestId: this.#latest.id }) },
    }
  }

  /** Call this before each step. Rejects if the registry does not answer. */
  async begin(): Promise<void> {
    if (this.#plan.fields.length === 0 && (this.#plan.copies ?? this.#plan.texts ?? this.#plan.bare) === undefined) return
    for (const ref of this.#found.size > KEPT_MAX ? [...this.#found.keys()] : this.unknown) this.#found.delete(ref)
    this.#known ??= await this.#findKnown()
    if (this.#config.subject !== undefined) this.#latest = answered(await this.#layouts.latest(this.#config.subject))
    await this.find([])
  }

  /** Rejects if the registry does not answer. */
  async find(refs: readonly SchemaRef[]): Promise<void> {
    const findOne = async (ref: SchemaRef): Promise<void> => {
      const found = answered(await this.#layouts.byRef(ref))
      if (typeof found.schema !== 'string')
        this.#readers.set(found, await this.#readerOf(await this.#writerOf(found.id ?? ref, found.schema)))
      this.#found.set(ref, found)
    }
    await Promise.all(refs.map(findOne))
    this.#foreign = await foreignRefs(this.#layouts, this.#config.subject, this.#latest, [...this.#found])
  }

  async #findKnown(): Promise<Known[]> {
    const [{ schemaIds: ids }, known]: [SourcePlan, Known[]] = [this.#plan, []]
    for (const [at, schema] of (await schemasOf(ids, this.#layouts)).entries())
      if (typeof schema !== 'string')
        known.push({
          ...(await this.#writerOf(ids[at]!, schema)),
          id: ids[at]!,
          layout: { ...withDeclaredTypes(schema), queried: 'older' },
        })
    return known
  }

  async #writerOf(ref: SchemaRef, schema: Layout): Promise<Writer> {
    const subjects = await this.#layouts.subjectsOf(ref)
    if (subjects === undefined) throw new Error(NO_ANSWER)
    return {
      layout: withDeclaredTypes(schema),
      id: typeof ref === 'number' ? ref : undefined,
      subjects: subjects.length > 0 ? subjects : null,
    }
  }

  /** Chooses as a table does, among the schemas of the query. */
  async #readerOf(writer: Writer): Promise<Layout | undefined> {
    const [known, { fields, named = fields, schemaIds }, { id }] = [this.#known ?? [], this.#plan, writer]
    const subject = usualSubjectOf(this.#topic, 'value', writer, this.#config.subject) ?? ''
    const latest = known.find(({ subjects }) => subjects?.includes(subject))?.layout
    // A query that is set before the first record knows only the union that lists the event types, and names its branches.
    const namesBranch = (layout: Layout): boolean =>
      branchesOf(layout.root, layout).some(
        ([name, root]) => named.some(one => one.name === name) && nameOf({ ...layout, root }) === nameOf(writer.layout),
      )
    const union = known.find(({ layout }) => typeof layout.root === 'object' && namesBranch(layout))?.layout
    // A new top-level message of a Protobuf file can contain known ones.
    const chosen = union ?? newestOf(writer, latest, known) ?? (writer.layout.format === 'protobuf' ? latest : undefined)
    const reader = known.find(({ layout }) => layout === chosen)
    if (reader === undefined) return undefined
    const isNewer = id === undefined || (!schemaIds.includes(id) && (await this.#layouts.isLater(id, reader.id)))
    if (isNewer === undefined) throw new Error(NO_ANSWER)
    return { ...reader.layout, queried: isNewer ? 'newer' : 'older' }
  }
}

/** Rejects if the registry does not answer. */
export function schemasOf(ids: readonly number[], layouts: Layouts): Promise<KnownSchema[]> {
  return Promise.all(ids.map(async id => answered(await layouts.byRef(id)).schema))
}

/** How the values of a topic with these configs are typed for a query. */
export function valuesConfigOf(configs: SourcePlan['configs'], config: Config): ValuesConfig {
  const { keyFormat: _, ...values } = formatsOf({ configs }, config).auto
  return values
}

function answered(found: SizedSchema): SizedSchema {
  if (found.schema === 'registry') throw new SqlError('failed', NO_ANSWER)
  return found
}
