/**
 * Looks up the schemas of the records in one source topic of a derived topic. Each record is resolved against the schema that was
 * the newest when the query was set (ADR 213). A *step* is one run of the query over some records.
 */
import { foreignRefs } from '../../../storage/flush/topic-schemas.ts'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import type { ValuesConfig } from '../../../storage/partition/types.ts'
import type { SizedSchema } from '../../../storage/schemas/schema-layouts.ts'
import { withUnmerged } from '../../../storage/values/auto/former-columns.ts'
import { schemaKey } from '../../../storage/values/auto/marks.ts'
import { readersAmong, withDeclaredTypes } from '../../../storage/values/auto/readings.ts'
import type { Layout } from '../../../storage/values/layout/layout.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import type { ValueOptions } from '../../../storage/values/value-encoder.ts'
import { formatsOf } from '../../topics/topic-log-config.ts'
import type { Config } from '../../config/settings.ts'
import { SCHEMA_COLUMNS_MAX } from './calls.ts'
import type { Plan, SourcePlan } from './plan.ts'

/** If more schemas than this are cached, the cache is cleared before the next step. */
const KEPT_MAX = 256

type Known = { readonly id: number; readonly layout: Layout }

export class SourceSchemas {
  readonly #plan: SourcePlan
  readonly #mergesUnions: boolean
  readonly #layouts: Layouts
  readonly #config: ValuesConfig
  readonly #found = new Map<SchemaRef, SizedSchema>()
  /** The schemas that the source had when the query was set, the newest first. */
  #known: Known[] | undefined
  readonly #readers = new WeakMap<SizedSchema, readonly Layout[]>()
  #latest: SizedSchema | undefined
  #foreign: ReadonlySet<SchemaRef> = new Set()

  constructor(plan: Plan, source: number, layouts: Layouts, config: Config) {
    this.#plan = plan.sources[source]!
    this.#mergesUnions = plan.mergesUnions === true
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
    return {
      ...this.#config,
      known: this.#plan.stars === undefined ? [] : (this.#known ?? []).map(({ layout }) => layout),
      ...(found.length > 0 && { columnsMax: readers.size + schemas.connect.size > 0 ? SCHEMA_COLUMNS_MAX : this.#config.columnsMax }),
      schemas: { ...schemas, foreign: this.#foreign, ...(this.#latest?.id !== undefined && { latestId: this.#latest.id }) },
    }
  }

  /** Call this before each step. Rejects if the registry does not answer. */
  async begin(): Promise<void> {
    if (this.#plan.fields.length === 0 && (this.#plan.copies ?? this.#plan.texts) === undefined) return
    for (const ref of this.#found.size > KEPT_MAX ? [...this.#found.keys()] : this.unknown) this.#found.delete(ref)
    this.#known ??= await this.#findKnown()
    if (this.#config.subject !== undefined) this.#latest = answered(await this.#layouts.latest(this.#config.subject))
    await this.find([])
  }

  /** Rejects if the registry does not answer. */
  async find(refs: readonly SchemaRef[]): Promise<void> {
    const findOne = async (ref: SchemaRef): Promise<void> => {
      const found = answered(await this.#layouts.byRef(ref))
      if (typeof found.schema !== 'string') this.#readers.set(found, this.#readersOf(withDeclaredTypes(found.schema), found.id))
      this.#found.set(ref, found)
    }
    await Promise.all(refs.map(findOne))
    this.#foreign = await foreignRefs(this.#layouts, this.#config.subject, this.#latest, [...this.#found])
  }

  async #findKnown(): Promise<Known[]> {
    const { schemaIds, fields, named = fields, texts = [] } = this.#plan
    const found = await Promise.all(schemaIds.map(async id => ({ ...answered(await this.#layouts.byRef(id)), id })))
    const known = found.flatMap(({ id, schema }) => (typeof schema === 'string' ? [] : { id, layout: withDeclaredTypes(schema) }))
    const paths = texts.flatMap(text => (text === null ? [] : [text.path]))
    return this.#mergesUnions ? known : withUnmerged(known, named, paths)
  }

  #readersOf(writer: Layout, id = Infinity): Layout[] {
    const all = (this.#known ?? []).map((known): Layout => {
      const isOlder = id <= known.id || this.#plan.schemaIds.includes(id)
      return { ...known.layout, queried: isOlder ? 'older' : 'newer' }
    })
    return readersAmong(all, writer)
  }
}

/** How the values of a topic with these configs are typed for a query. */
export function valuesConfigOf(configs: SourcePlan['configs'], config: Config): ValuesConfig {
  const { keyFormat: _, ...values } = formatsOf({ configs }, config).auto
  return values
}

function answered(found: SizedSchema): SizedSchema {
  if (found.schema === 'registry') throw new Error('the schema registry does not answer')
  return found
}
