/** Decides whether a topic with `bayou.value.validate` takes a batch. The records are read in a thread, and the registry is asked here. */
import { withTimeout } from '../../tasks/timeout.ts'
import { JobFailedError, JobThread } from '../../threads/job-thread.ts'
import type { SchemaRef } from '../../values/schema/schema-ids.ts'
import type { ValueOptions } from '../../values/value-encoder.ts'
import { RegistryUnavailableError } from '../patient-lookup.ts'
import { SchemaCache } from '../schema-cache.ts'
import type { ResolvedSchema } from '../schema-lookup.ts'
import type { BatchCheck, BatchFindings, ColumnCheck, ColumnFindings, InvalidRecord } from './batch-job.ts'
import { SubjectVersions } from './subject-versions.ts'
import type { VersionsDependencies } from './subject-versions.ts'

export interface ValidationRules {
  /** `id`: a value names a version of the subject. `full`: it also fits that schema. */
  readonly depth: 'id' | 'full'
  /** Default `<topic>-value`. If it is set, `full` also takes values without an id that fit its latest version. */
  readonly subject?: string
  /** The Protobuf message of values that name none. */
  readonly message?: string
}

export type Verdict =
  | { readonly kind: 'valid' }
  /** `records` is empty if no single record is at fault. */
  | { readonly kind: 'invalid'; readonly reason: string; readonly records: readonly InvalidRecord[] }
  /** The batch may be valid, and can be sent again. */
  | { readonly kind: 'unavailable'; readonly reason: string }

/** Calls `attempt` with the table's columns until it has the schemas that it needs. Returns null for a table without columns. */
export type ColumnTrial = (attempt: (options: ValueOptions) => Promise<ColumnFindings>) => Promise<ColumnFindings | null>

const HEAP_MIB_MAX = 512
const SUBJECTS_MAX = 10_000
/**
 * Maximum number of rounds in which the registry is asked for further ids of one batch. In each round the thread reports up to 100 unknown
 * ids (its `wantedMax`).
 */
const ROUNDS_MAX = 10

export class ValueValidation {
  readonly #deps: VersionsDependencies
  readonly #thread: JobThread<BatchCheck, BatchFindings>
  /**
   * Checks against a JSON Schema get their own thread: only they can take much longer than the batch size suggests, and other batches must
   * not wait.
   */
  readonly #jsonThread: JobThread<BatchCheck, BatchFindings>
  readonly #columnThread: JobThread<ColumnCheck, ColumnFindings>
  readonly #subjects = new SchemaCache<string, SubjectVersions>({ count: SUBJECTS_MAX, length: Infinity })

  /** A thread starts with its first batch. */
  constructor(deps: VersionsDependencies) {
    this.#deps = deps
    const program = new URL('./validation-worker.ts', import.meta.url)
    this.#thread = new JobThread(program, deps.clock, { heapMiBMax: HEAP_MIB_MAX })
    this.#columnThread = new JobThread(program, deps.clock, { heapMiBMax: HEAP_MIB_MAX })
    this.#jsonThread = new JobThread(program, deps.clock, { heapMiBMax: HEAP_MIB_MAX })
  }

  /** Waits for the registry until the monotonic time `untilMs` at most. A damaged batch is invalid. Never rejects. */
  async check(batch: Uint8Array, topic: string, rules: ValidationRules, untilMs: number): Promise<Verdict> {
    const subject = rules.subject ?? `${topic}-value`
    try {
      const records = await this.#invalidRecords(batch, this.#versionsOf(subject), rules, untilMs)
      if (records.length === 0) return { kind: 'valid' }
      return {
        kind: 'invalid',
        reason: `Record ${records[0]!.index} is invalid for the subject ${subject}: ${records[0]!.problem}`,
        records,
      }
    } catch (error) {
      return verdictOn(error)
    }
  }

  /** As `check`, against the columns of the table. */
  async checkColumns(batch: Uint8Array, trial: ColumnTrial, untilMs: number): Promise<Verdict> {
    const { clock } = this.#deps
    const attempt = (options: ValueOptions): Promise<ColumnFindings> => {
      const copy = new Uint8Array(batch)
      return this.#columnThread.run({ batch: copy, depth: 'columns', options }, [copy.buffer])
    }
    try {
      const findings = await withTimeout(clock, Math.max(0, untilMs - clock.monotonic()), trial(attempt))
      if (findings === undefined) return { kind: 'unavailable', reason: 'the batch could not be validated in time' }
      if (findings?.values.asBytes.registry !== undefined) return { kind: 'unavailable', reason: 'the schema registry does not answer' }
      const invalid = findings?.invalid ?? null
      if (invalid === null) return { kind: 'valid' }
      return { kind: 'invalid', reason: `Record ${invalid.index} does not fit the table: ${invalid.problem}`, records: [invalid] }
    } catch (error) {
      return verdictOn(error)
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#thread.close(), this.#jsonThread.close(), this.#columnThread.close()])
  }

  #versionsOf(subject: string): SubjectVersions {
    let versions = this.#subjects.get(subject)
    if (versions === undefined) this.#subjects.set(subject, (versions = new SubjectVersions(subject, this.#deps)), 0)
    return versions
  }

  async #invalidRecords(
    batch: Uint8Array,
    versions: SubjectVersions,
    rules: ValidationRules,
    untilMs: number,
  ): Promise<readonly InvalidRecord[]> {
    const leftMs = (): number => Math.max(0, untilMs - this.#deps.clock.monotonic())
    const known = versions.known()
    const takesLatest = rules.depth === 'full' && rules.subject !== undefined
    let latest = takesLatest ? (versions.latest ?? null) : null
    const asked = new Set<SchemaRef>()
    for (let round = 0; ; round++) {
      const { invalid, unknown } = await this.#read(batch, rules, known, latest)
      if (invalid.length === 0 || round === ROUNDS_MAX) return invalid
      if (takesLatest && round === 0) {
        const before = latest
        latest = await versions.findLatest(leftMs())
        if (refOf(latest) !== refOf(before)) continue
      }
      const wanted = unknown.filter(ref => !asked.has(ref))
      const count = known.size
      const find = async (ref: SchemaRef): Promise<void> => {
        asked.add(ref)
        const schema = await versions.find(ref, leftMs())
        if (schema !== null) known.set(ref, schema)
      }
      await Promise.all(wanted.map(find))
      if (known.size === count) return invalid
    }
  }

  /** Sends the batch to the thread, and sends it again with any schemas that the thread lacks. */
  async #read(
    batch: Uint8Array,
    { depth, message }: ValidationRules,
    known: ReadonlyMap<SchemaRef, ResolvedSchema>,
    latest: ResolvedSchema | null,
  ): Promise<BatchFindings> {
    const sources = new Map<SchemaRef, ResolvedSchema>()
    const hasJson = depth === 'full' && [latest, ...known.values()].some(schema => schema?.type === 'JSON')
    for (;;) {
      const copy = new Uint8Array(batch)
      const job = { batch: copy, depth, message, accepted: [...known.keys()], latest: refOf(latest), sources }
      const findings = await (hasJson ? this.#jsonThread : this.#thread).run(job, [copy.buffer])
      if (findings.lacking.length === 0) return findings
      for (const ref of findings.lacking) sources.set(ref, known.get(ref) ?? latest!)
    }
  }
}

function verdictOn(error: unknown): Verdict {
  const { message, cause } = error as Error
  if (error instanceof RegistryUnavailableError) return { kind: 'unavailable', reason: message }
  const isOutOfMemory = (cause as { code?: string } | undefined)?.code === 'ERR_WORKER_OUT_OF_MEMORY'
  const reason = `the batch cannot be validated: ${isOutOfMemory ? `it needs more than ${HEAP_MIB_MAX} MiB` : message}`
  return isOutOfMemory || error instanceof JobFailedError ? { kind: 'invalid', reason, records: [] } : { kind: 'unavailable', reason }
}

function refOf(schema: ResolvedSchema | null): SchemaRef | null {
  return schema?.id ?? schema?.guid ?? null
}
