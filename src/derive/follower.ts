/** Runs one definition of a derived topic: a Kafka client inside the broker that fetches, evaluates and commits in steps (ADR 24). */
import { maxTimestamp } from '../../protocol/records/batch.ts'
import type { Derivation, FailedRecord } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { failure } from '../calls/calls.ts'
import type { Asking } from '../calls/calls.ts'
import type { LocalParts } from '../calls/local-connection.ts'
import { causeText, recordText } from '../contract/failed-record.ts'
import { configsOf } from '../topics/topic-configs.ts'
import { logConfigOf } from '../topics/topic-log-config.ts'
import { ApiError } from '../contract/api-error.ts'
import { changeDerivation } from './changes.ts'
import { dropsDeletes, filtersStates, unknownKeys } from './deletes.ts'
import { presentNote, withStep } from './left-out.ts'
import type { LeftOut } from './left-out.ts'
import { connectAs, positionsOf } from './progress.ts'
import { keyConflict } from './rules.ts'
import { joinedNotes, noNotes } from '../sql/derive/calls.ts'
import type { Failure, Notes } from '../sql/derive/calls.ts'
import { Evaluator, targetOf } from '../sql/derive/evaluator.ts'
import type { Evaluated, FetchedPart, RunJob } from '../sql/derive/evaluator.ts'
import { isCurrent, keepsPartitions, planFormat, planOf, planText } from '../sql/derive/plan.ts'
import type { Plan, SourceShape } from '../sql/derive/plan.ts'
import { SqlError } from '../sql/errors.ts'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import { StopError, Supervisor } from '../../storage/tasks/supervisor.ts'
import type { Patience, Supervised } from '../../storage/tasks/supervisor.ts'
import { errorBatches } from './error-entries.ts'
import { RowKeys } from './row-keys.ts'
import { SourceReader } from './source-reader.ts'
import type { ReadPart, ReadSource } from './source-reader.ts'
import { exceedsLimits } from './step-processes.ts'
import type { StepProcesses } from './step-processes.ts'
import { StepWriter } from './step-writer.ts'
import type { StepWrites } from './step-writer.ts'
import { upgrade } from './upgrades.ts'

export interface FollowerParts extends LocalParts {
  readonly tables: FreshTables
  readonly processes: StepProcesses
  /** Called with the counts of source records and of failed records in each committed step. */
  readonly counted: (records: number, failed: number) => void
}

interface Source extends ReadSource {
  readonly evaluator: Evaluator
  readonly shape: SourceShape
  failuresInARow: number
}

/** The result of a step. If `stop` is set, it is the last step. */
interface FollowerStep extends StepWrites {
  records: number
  failed: number
  stop: StopError | null
}

/** The minimum time between the starts of two steps, since each costs two writes to a lane. */
const STEP_MS = 50
/** A problem counts as trouble only after 15 s, which is longer than the move of a topic or coordinator takes. */
const patience: Patience = { pauseMs: [50, 5000], hasJitter: true, troubleAfter: { ms: 15_000 } }
const RECORDS_MAX = 50_000
const FAILURES_IN_A_ROW_MAX = 1000
/**
 * How long to wait for a schema that the registry lacks, since it may be on its way from another registry. The wait is limited because
 * other bytes may merely look like a schema id.
 */
const SCHEMA_WAIT_MS = 300_000
/** Errors of Kafka after which the same step would fail again. */
const LASTING = /AUTHORIZATION_FAILED$|^(INVALID_(RECORD|CONFIG|TOPIC_EXCEPTION)|MESSAGE_TOO_LARGE|POLICY_VIOLATION)$/

/** A stop that stores more than its reason. */
class NotedStopError extends StopError {
  readonly noted: Partial<Derivation>

  constructor(noted: Partial<Derivation>, message: string) {
    super(message)
    this.noted = noted
  }
}

export class Follower implements Supervised {
  readonly supervisor: Supervisor
  readonly #parts: FollowerParts
  readonly #topic: TopicRecord
  readonly #derivation: Derivation
  readonly #sources: readonly (TopicRecord | undefined)[]
  #reader: SourceReader<Source> | null = null
  /**
   * By source id, what the status of the derived topic reports about the records evaluated since this follower began, such as omitted
   * fields.
   */
  readonly notes: Record<string, Notes> = {}
  #recordsMax = RECORDS_MAX
  /** Set if the query filters states, unless its plan `showsKeys`. */
  #keys: RowKeys | null = null
  /** When the registry first lacked a schema in the current series of misses, and when it last did. */
  #lacking = { sinceMs: -Infinity, lastMs: -Infinity }

  /** `sources` has undefined for a deleted source. If the record of the topic or of a source changes, a new follower is needed. */
  constructor(parts: FollowerParts, topic: TopicRecord, sources: readonly (TopicRecord | undefined)[]) {
    this.#parts = parts
    this.#topic = topic
    this.#derivation = topic.derivation!
    this.#sources = sources
    this.supervisor = new Supervisor(parts.broker.env, patience, problem =>
      parts.broker.log.warn({ topic: topic.name, problem }, 'a derived topic is held up'),
    )
  }

  get lag(): number {
    return this.#reader?.lag ?? 0
  }

  isOf(topic: TopicRecord, sources: readonly (TopicRecord | undefined)[]): boolean {
    return topic === this.#topic && sources.every((source, index) => source === this.#sources[index])
  }

  async run(signal: AbortSignal): Promise<void> {
    const { id, name } = this.#topic
    using writing = connectAs(id, this.#derivation, this.#parts)
    using reading = connectAs(id, this.#derivation, this.#parts)
    // Reads the derived topic itself, while a fetch from the sources may be waiting.
    using own = connectAs(id, this.#derivation, this.#parts)
    const { clock } = this.#parts.broker.env
    // An abort ends only the reading. A step that is being committed finishes, so that no transaction stays open.
    signal.addEventListener('abort', () => reading.end(), { signal: writing.signal })
    reading.signal.addEventListener('abort', () => own.end())
    const asking = (kafka: typeof own): Asking => ({ kafka, clock, signal: kafka.signal })
    try {
      await this.#follow(asking(reading), asking(writing), asking(own), () => reading.end())
    } catch (error) {
      const isLasting = (error instanceof ApiError && LASTING.test(error.code)) || (error instanceof SqlError && error.kind === 'invalid')
      if (!isLasting) throw error
      const who = error instanceof ApiError && error.status === 403 ? `its owner User:${this.#derivation.owner} is refused: ` : ''
      throw new StopError(`${who}${error.message.replace(/\.$/, '')}. After fixing that, run: bayou derive resume ${name}`)
    }
  }

  async stop(reason: string, error: StopError): Promise<void> {
    const noted = error instanceof NotedStopError ? error.noted : {}
    const { broker } = this.#parts
    const isOwn = (current: Derivation): boolean => current.revision === this.#derivation.revision
    const after = await changeDerivation(broker, this.#topic, current =>
      isOwn(current) ? { ...current, state: 'stopped', reason, ...noted } : current,
    )
    if (after.derivation?.reason === reason)
      broker.log.error(
        { topic: this.#topic.name, reason, advice: 'See "When it stops" in docs/DERIVED.md.' },
        'a derived topic has stopped',
      )
  }

  async #follow(reading: Asking, writing: Asking, own: Asking, endReading: () => void): Promise<void> {
    const { broker, processes, counted } = this.#parts
    const { clock, signal } = reading
    const [stored, run] = [await this.#checkedPlan(), processes.runnerFor(signal)]
    const plan = isCurrent(stored) ? stored : await upgrade(broker, this.#topic, this.#sources as readonly TopicRecord[], reading, run)
    const writer = await StepWriter.open(writing, this.#topic.id, broker.config['transaction.max.timeout.ms'])
    if (filtersStates(plan, this.#topic, broker.config) && plan.showsKeys !== true) await this.#loadKeys(plan, own)
    const sources: Source[] = []
    for (const [index, topic] of (this.#sources as readonly TopicRecord[]).entries()) {
      const evaluator = new Evaluator(plan, index, topic, broker.engine.layouts, broker.config)
      const positions = await positionsOf(reading, this.#topic, topic, true)
      const needsDeletes = !plan.sets.key && plan.droppedDeletes !== true && plan.rules?.asEvents !== true
      const keptMs = needsDeletes ? logConfigOf(configsOf(topic), broker.config).compaction?.deleteRetentionMs : undefined
      const mayMiss = (partition: number): boolean => clock.now() - (positions[partition]!.upToMs ?? Infinity) > (keptMs ?? Infinity)
      sources.push({ topic, mayMiss, evaluator, shape: plan.sources[index]!, failuresInARow: 0, positions })
    }
    const reader = (this.#reader = new SourceReader(reading.kafka, this.#topic.name, sources))
    let committing = Promise.resolve()
    try {
      for (let [isIdle, nextMs] = [false, 0]; !signal.aborted;) {
        if (nextMs > clock.monotonic()) await clock.sleep(nextMs - clock.monotonic(), signal)
        const { parts, problem } = await reader.fetch(isIdle)
        if (parts.size > 0 && dropsDeletes(plan, this.#topic, this.#sources as readonly TopicRecord[], broker.config))
          await this.#noteDroppedDeletes(plan)
        if (this.#keys?.isStale) await committing.then(() => this.#loadKeys(plan, own))
        isIdle = problem === null
        nextMs = parts.size === 0 ? 0 : clock.monotonic() + STEP_MS
        const step: FollowerStep = { batches: [], offsets: [], records: 0, failed: 0, stop: null }
        const waits: string[] = problem === null ? [] : [problem]
        for (const [source, fetched] of parts)
          if (step.stop === null) waits.push(...(await this.#evaluate(step, source, fetched, run, writing)))
        await Promise.all([committing, step.offsets.length > 0 ? processes.gathered() : null])
        signal.throwIfAborted()
        const commit = async (): Promise<void> => {
          if (step.offsets.length > 0) await writer.commit(step)
          counted(step.records, step.failed)
          if (waits.length === 0) this.supervisor.progressed()
          else this.supervisor.note(waits[0]!)
        }
        ;(committing = commit()).catch(endReading)
        if (step.stop !== null) throw step.stop
        // With a backlog, the next step is evaluated during this commit. Without one, the commit is awaited first: otherwise records that
        // arrive during it would miss the next commit.
        if (reader.lag === 0) await committing
        if (this.#keys?.isDue) await committing.then(() => this.#keys!.save())
        if (waits.length > 0 && step.offsets.length === 0) await this.supervisor.wait(waits[0]!, signal)
      }
    } finally {
      // A failed commit's error replaces any other, because that failure is what ended the reading.
      await committing
    }
  }

  async #loadKeys(plan: Plan, own: Asking): Promise<void> {
    const { name } = this.#topic
    this.#keys = await RowKeys.load(this.#parts.broker, this.#parts.tables, own, this.#topic)
    if (this.#keys.isComplete) return
    if (plan.rules !== undefined) return await this.#noteDroppedDeletes(plan)
    throw new NotedStopError(
      { plan: planText({ ...plan, showsKeys: true }) },
      `an earlier release has set it up, and ${unknownKeys}. To go on so, run: bayou derive resume ${name}. ` +
        `To hide them, although the keys of those rows then get no tombstone, run: bayou derive alter ${name}`,
    )
  }

  /**
   * Notes in the plan that deletes may not reach the topic, since the cause, such as a change of configs, may be undone. A new
   * follower then takes over.
   */
  async #noteDroppedDeletes(plan: Plan): Promise<void> {
    const { broker } = this.#parts
    if (plan.droppedDeletes === true) return
    await changeDerivation(broker, this.#topic, current =>
      current.plan === this.#derivation.plan ? { ...current, plan: planText({ ...plan, droppedDeletes: true }) } : current,
    )
  }

  /** Throws StopError and ApiError. */
  async #checkedPlan(): Promise<Plan> {
    const { config, topics } = this.#parts.broker
    const { name, partitions, partitionsOwner } = this.#topic
    const gone = this.#derivation.sources.find((_, index) => this.#sources[index] === undefined)
    if (gone !== undefined)
      throw new StopError(
        `its source ${gone.name} was deleted. Undelete it and run bayou derive resume ${name}, or set the query again with bayou derive alter ${name} 'QUERY'`,
      )
    const plan = planOf(this.#derivation)
    if (plan.v > planFormat) throw new Error('a newer release has compiled its query')
    if (config['sql.queries.max'] === 0) throw new Error('SQL is turned off on its leader (sql.queries.max=0)')
    const sources = this.#sources as readonly TopicRecord[]
    const conflict = keyConflict(plan, this.#topic, sources, config)
    if (conflict !== null) throw new StopError(`${conflict}. Change its cleanup.policy, then run bayou derive resume ${name}`)
    if (!keepsPartitions(plan) || partitions >= sources[0]!.partitions) return plan
    const grown = await topics.addPartitions(name, sources[0]!.partitions, null, { owner: partitionsOwner })
    throw grown.kind === 'error'
      ? failure(grown.code, `topic ${name}`, grown.message)
      : new Error('it gets the new partitions of its source')
  }

  /**
   * Adds the records of one source to a step, and advances its positions. If they must wait, returns the reason instead; otherwise an empty
   * list.
   */
  async #evaluate(step: FollowerStep, source: Source, fetched: readonly ReadPart[], run: RunJob, { kafka }: Asking): Promise<string[]> {
    const { broker } = this.#parts
    const result = fetched.some(({ batches }) => batches.length > 0) ? await this.#withinLimits(source, fetched, run) : null
    const { next = null, failures = [], batches = [], stoppedBy = null } = result ?? {}
    const isSkipped = ({ partition, offset }: Failure): boolean =>
      this.#skippedIn(source).some(one => one.partition === partition && one.offset === offset)
    if ([...failures, stoppedBy].some(one => one?.kind === 'schema' && !isSkipped(one)) && this.#awaitsSchemas())
      return [`it waits for the schema ${source.evaluator.schemas.unknown[0]} of ${source.topic.name}, which the registry lacks`]
    step.batches.push(
      ...((await this.#keys?.filtered(batches)) ?? batches).map(([partition, batch]) => ({ topic: this.#topic, partition, batch })),
    )
    step.batches.push(...(await errorBatches(broker, kafka, this.#topic, source.topic, failures)))
    const failedIn = Map.groupBy(failures, ({ partition }) => partition)
    // The first position that advances takes the notes of the step.
    let notes = result?.notes
    for (const { partition, from, to, end, batches: read } of fetched) {
      const offset = next === null || partition < next.partition ? to : partition === next.partition ? next.offset : from
      if (offset === from) continue
      const nowMs = Math.floor(broker.env.clock.now())
      const { failed, leftOut, upToMs: beforeMs = nowMs } = source.positions[partition]!
      const readMs = offset < to || read.length === 0 ? 0 : Math.min(nowMs, maxTimestamp(read.at(-1)!, 0))
      const upToMs = offset >= end ? nowMs : Math.max(beforeMs, readMs)
      const position = {
        offset,
        upToMs,
        failed: failed + (failedIn.get(partition)?.length ?? 0),
        leftOut: this.#noted(source, leftOut, notes),
      }
      notes = undefined
      step.offsets.push({ source: source.topic, partition, position: (source.positions[partition] = position) })
    }
    if (result !== null) this.notes[source.topic.id] = joinedNotes(this.notes[source.topic.id] ?? noNotes, result.notes)
    step.records += result?.records ?? 0
    step.failed += failures.length
    source.failuresInARow = result?.failuresInARow ?? source.failuresInARow
    if (stoppedBy === null) return []
    const { name } = this.#topic
    const record = { source: source.topic.name, partition: stoppedBy.partition, offset: stoppedBy.offset }
    const failed = `the ${recordText(record)} failed: ${causeText(stoppedBy)}`
    step.stop = new NotedStopError(
      { failedRecord: record },
      this.#derivation.onError === 'stop'
        ? `${failed}. Change the query with bayou derive alter, or skip and log this record with: bayou derive resume ${name} --skip-failed`
        : `after ${FAILURES_IN_A_ROW_MAX} consecutive failures, ${failed}. Run bayou derive errors ${name}, then alter or resume the topic`,
    )
    return []
  }

  #skippedIn({ topic }: Source): FailedRecord[] {
    return this.#derivation.skipped?.filter(({ source }) => source === topic.name) ?? []
  }

  #noted({ topic, shape }: Source, before: LeftOut | undefined, notes: Notes | undefined): LeftOut | undefined {
    if (notes === undefined || notes.leftOut === 0) return before
    const { broker } = this.#parts
    const note = presentNote(before, shape, this.#topic, broker)
    const hasNews = note === undefined || notes.fields.some(name => this.notes[topic.id]?.fields.includes(name) !== true)
    return withStep(note, shape, hasNews ? notes : { ...notes, examples: [] }, broker.env.clock.now())
  }

  /** Evaluates the records, and retries with fewer while they exceed the SQL limits. Throws StopError if a single record exceeds them. */
  async #withinLimits(source: Source, fetched: readonly FetchedPart[], run: RunJob): Promise<Evaluated> {
    const { config, env } = this.#parts.broker
    const { name, partitions } = this.#topic
    const failuresMax = this.#derivation.onError === 'stop' ? 0 : FAILURES_IN_A_ROW_MAX
    for (;;) {
      const recordsMax = this.#recordsMax
      const target = targetOf(partitions, logConfigOf(configsOf(this.#topic), config), env.clock.now())
      try {
        const result = await source.evaluator.evaluate(
          fetched,
          { target, recordsMax, failuresMax, failuresBefore: source.failuresInARow, skipped: this.#skippedIn(source), explains: false },
          run,
        )
        this.#recordsMax = Math.min(RECORDS_MAX, 2 * recordsMax)
        return result
      } catch (error) {
        if (!exceedsLimits(error)) throw error
        const offsets = fetched.reduce((sum, { from, to, batches }) => sum + (batches.length > 0 ? to - from : 0), 0)
        this.#recordsMax = Math.ceil(Math.min(recordsMax, offsets) / 16)
        if (Math.min(recordsMax, offsets) > 1) continue
        const { partition, from } = fetched.find(({ batches }) => batches.length > 0)!
        throw new StopError(
          `${error.message} for the first record from offset ${from} of partition ${partition} of ${source.topic.name}. ` +
            `Set another query with bayou derive alter ${name}, or raise the limit and resume it`,
        )
      }
    }
  }

  /**
   * Whether to keep waiting for an unknown schema. After one wait has timed out, further unknown ids fail at once, until none has occurred
   * for `SCHEMA_WAIT_MS`.
   */
  #awaitsSchemas(): boolean {
    const nowMs = this.#parts.broker.env.clock.monotonic()
    this.#lacking = { sinceMs: nowMs - this.#lacking.lastMs > SCHEMA_WAIT_MS ? nowMs : this.#lacking.sinceMs, lastMs: nowMs }
    return nowMs - this.#lacking.sinceMs < SCHEMA_WAIT_MS
  }
}
