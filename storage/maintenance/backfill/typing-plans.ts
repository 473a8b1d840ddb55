/**
 * Plans a table's columns: fetches the newest schemas of its rows from the registry, and has a Parquet worker derive the columns from them.
 */
import { LATEST_MS } from '../../flush/newest-schemas.ts'
import type { ColumnPlan } from '../../values/auto/column-plan.ts'
import { parsedSchemaKey, partsOf, schemasMax, subjectKey } from '../../values/auto/marks.ts'
import { isCandidateMark, candidateKey } from '../../values/auto/candidate-marks.ts'
import type { CandidateType } from '../../values/auto/candidate-types.ts'
import type { Layout } from '../../values/layout/layout.ts'
import type { SchemaRef } from '../../values/schema/schema-ids.ts'
import type { ValueField } from '../../values/value-fields.ts'
import type { MaintainedShard, MaintenanceDependencies } from '../job.ts'
import { forADay, tell } from '../notices.ts'

/** Ids that the registry lacks are asked for at growing intervals, up to this one. */
const UNKNOWN_MS_MAX = 3_600_000

const tooManySchemas = {
  severity: 'warning',
  text:
    `the rows use more than ${schemasMax} schemas, and later field renames and defaults are not applied to rows whose schema is beyond that limit; ` +
    'send fewer event types to one topic, or wait for retention to remove the rows of old schema versions',
} as const

interface Inputs {
  readonly columns: readonly ValueField[]
  readonly marks: string
  readonly known: number
  readonly lacksSubject: boolean
  readonly newest: readonly Layout[]
}

export class TypingPlans {
  readonly #shard: MaintainedShard
  readonly #deps: MaintenanceDependencies
  #last: { readonly inputs: Inputs; readonly plan: ColumnPlan } | undefined
  #unknown: { readonly dueMs: number; readonly intervalMs: number } | null = null

  constructor(shard: MaintainedShard, deps: MaintenanceDependencies) {
    this.#shard = shard
    this.#deps = deps
  }

  /** Whether rows wait for a schema that the registry should be asked for again. */
  get isDue(): boolean {
    return this.#unknown !== null && this.#deps.env.clock.monotonic() >= this.#unknown.dueMs
  }

  /** Makes the next plan query the registry, however recently the last one did. */
  refresh(): void {
    this.#shard.encoding.schemas?.newest.forget()
    if (this.#unknown !== null) this.#unknown = { ...this.#unknown, dueMs: -Infinity }
  }

  /**
   * Returns the column plan, or null if the registry does not answer. `ofFiles` has the marks of the table's files, which say how their
   * rows were typed (`storage/values/auto/marks.ts`). `expected` has, by key, the value that the table currently expects of each mark; it
   * may list schemas that no file's mark names.
   */
  async plan(
    columns: readonly ValueField[],
    ofFiles: ReadonlySet<string>,
    expected: ColumnPlan['expected'],
    winners: readonly CandidateType[] = [],
  ): Promise<ColumnPlan | null> {
    const { config, encoding } = this.#shard
    const lookups = config.values === undefined ? null : await encoding.lookupsFor(config.values)
    if (config.values === undefined || lookups === null) return { expected: {}, columns, dropped: [], changed: [] }
    const marks = [
      ...ofFiles.values().filter(mark => !isCandidateMark(mark)),
      ...Object.keys(expected).filter(key => parsedSchemaKey(key)?.part != null),
    ]
    const keys = new Set(marks.map(mark => partsOf(mark)[0]))
    const all = [...keys].flatMap(key => parsedSchemaKey(key) ?? [])
    // Messages without a schema id can look as if they had one, with any value. Real ids are low, so the lowest come first.
    const unknown = all.filter(({ part }) => part === null).sort((a, b) => (Number(a.ref) || 0) - (Number(b.ref) || 0))
    const used = all.filter(({ part }) => part !== null)
    if (used.length > schemasMax) tell(this.#shard.table, 'schemas', tooManySchemas, forADay(this.#deps.env.clock))
    const named = [...used.slice(0, schemasMax), ...unknown.slice(0, schemasMax)]
    const isKnown = (ref: SchemaRef): boolean =>
      !['unknown-schema', 'registry', undefined].includes(lookups.schemas.byRef.get(ref) as string)
    const asksForUnknown = this.#unknown === null || this.isDue
    const wanted = named.filter(({ part, ref }) => !isKnown(ref) && (part !== null || asksForUnknown)).map(({ ref }) => ref)
    if (wanted.length > 0) await lookups.find([...new Set(wanted)])
    if (lookups.isSilent) return null
    const { schemas } = lookups
    const lacksSubject = keys.has(subjectKey) && config.values.subject !== undefined && schemas.latestId === undefined
    if (!lacksSubject && named.every(({ ref }) => isKnown(ref))) this.#unknown = null
    else if (asksForUnknown) {
      const intervalMs = Math.min(UNKNOWN_MS_MAX, 2 * (this.#unknown?.intervalMs ?? LATEST_MS / 2))
      this.#unknown = { dueMs: this.#deps.env.clock.monotonic() + intervalMs, intervalMs }
    }
    const known = named.filter(({ ref }) => isKnown(ref)).length
    const inputs = {
      columns,
      marks: [...new Set(marks), ...winners.map(candidateKey)].sort().join(' '),
      known,
      lacksSubject,
      newest: [...(schemas.newest?.values() ?? [])],
    }
    if (this.#last === undefined || !isSame(this.#last.inputs, inputs))
      this.#last = {
        inputs,
        plan: await this.#deps.parquet.planColumns({ columns, marks, schemas, winners, columnsMax: config.values.columnsMax }),
      }
    return this.#last.plan
  }
}

function isSame(a: Inputs, b: Inputs): boolean {
  const hasSameSchemas = a.known === b.known && a.newest.length === b.newest.length && a.newest.every((layout, i) => layout === b.newest[i])
  return a.columns === b.columns && a.marks === b.marks && a.lacksSubject === b.lacksSubject && hasSameSchemas
}
