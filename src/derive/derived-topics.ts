/**
 * Starts a *follower* for each running derived topic whose first shard this broker leads. A follower is a Kafka client inside the broker
 * that works in *steps*: each fetches source records, evaluates the topic's query on them, and commits the result.
 */
import { Counter } from 'prom-client'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import { isDerived } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { shardIdsOf } from '../../storage/journal/shards.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import type { TopicId } from '../../storage/types.ts'
import type { LocalParts } from '../calls/local-connection.ts'
import type { Notes } from '../sql/derive/calls.ts'
import { WorkLoop } from '../../storage/tasks/work-loop.ts'
import { Follower } from './follower.ts'
import type { FollowerParts } from './follower.ts'
import { StepProcesses } from './step-processes.ts'

interface Running {
  readonly led: LedShard
  readonly follower: Follower
  readonly scope: Scope
}

const CHECK_MS = 200

export class DerivedTopics {
  readonly #parts: FollowerParts
  readonly #scope: Scope
  /** By the id of the topic. An entry stays until its follower has ended. */
  readonly #running = new Map<TopicId, Running>()
  #derived: { readonly of: JournalState['topics'] | null; readonly topics: readonly TopicRecord[] } = { of: null, topics: [] }

  constructor({ broker, dispatcher }: LocalParts, tables: FreshTables) {
    const { config, env, log, metrics } = broker
    const processes = new StepProcesses(config, env.clock, err => log.warn({ err }, 'a scratch folder of SQL could not be deleted'))
    const counter = (name: string, help: string): Counter => new Counter({ name, help, registers: [metrics.registry] })
    const read = counter('bayou_derived_records_total', 'Source records that derived topics have read and committed')
    const failures = counter('bayou_derived_failed_records_total', 'Source records that derived topics have skipped and logged as failed')
    const counted = (records: number, failed: number): void => {
      read.inc(records)
      failures.inc(failed)
    }
    this.#parts = { broker, dispatcher, tables, processes, counted }
    this.#scope = new Scope(env.clock)
    const isHalted = (topic: TopicRecord): boolean =>
      topic.derivation!.state === 'stopped' || (this.#running.get(topic.id)?.follower.supervisor.trouble ?? null) !== null
    metrics.watch({
      haltedDerivedTopics: () => this.#topics().filter(topic => this.#ledOf(topic) !== null && isHalted(topic)).length,
      derivedLagRecords: () => this.#running.values().reduce((sum, { follower }) => sum + follower.lag, 0),
    })
  }

  /** Starts the periodic check. No timer runs while there are no derived topics. */
  start(): void {
    const { env, log, journal } = this.#parts.broker
    const loop = new WorkLoop(env.clock, this.#scope, log)
    const unwatch = journal.watch(() => loop.wake())
    this.#scope.defer(async () => unwatch())
    loop.start(0, () => this.#check())
  }

  /** Returns the problems that hold up the derived topics running on this broker, by topic id. */
  problems(): Record<string, string> {
    const all = Array.from(this.#running, ([id, { follower }]) => [id, follower.supervisor.problem] as const)
    return Object.fromEntries(all.filter((entry): entry is [TopicId, string] => entry[1] !== null))
  }

  /**
   * Returns what each follower has noted for the topic's status, such as fields that a `*` has left out. The keys are the id of the derived
   * topic, and then the id of its source.
   */
  notes(): Record<string, Record<string, Notes>> {
    return Object.fromEntries(Array.from(this.#running, ([id, { follower }]) => [id, follower.notes]))
  }

  /** Resolves when the steps that are being committed have ended. */
  async close(): Promise<void> {
    this.#scope.cancel()
    await Promise.all([this.#scope.close(), this.#parts.processes.close()])
  }

  #check(): number {
    const { state } = this.#parts.broker.journal
    const wanted = new Set<TopicId>()
    for (const topic of this.#topics()) {
      const led = topic.derivation!.state === 'running' ? this.#ledOf(topic) : null
      if (led === null) continue
      const sources = topic.derivation!.sources.map(({ id }) => state.topics.get(id))
      const running = this.#running.get(topic.id) ?? this.#begin(led, topic, sources)
      if (running.led === led && running.follower.isOf(topic, sources)) wanted.add(topic.id)
    }
    for (const [id, { scope }] of this.#running) if (!wanted.has(id)) scope.cancel()
    return this.#topics().length > 0 ? CHECK_MS : Infinity
  }

  /**
   * Starts a follower. It does not run in the shard's scope: the shard's term must be able to end without waiting for a step, since that
   * step may be waiting for the topic's next leader.
   */
  #begin(led: LedShard, topic: TopicRecord, sources: readonly (TopicRecord | undefined)[]): Running {
    const running = { led, follower: new Follower(this.#parts, topic, sources), scope: this.#scope.child() }
    const { follower, scope } = running
    this.#running.set(topic.id, running)
    scope.spawn(async () => {
      await follower.supervisor.run(follower, scope.signal)
      scope.cancel()
      this.#running.delete(topic.id)
    })
    return running
  }

  #ledOf(topic: TopicRecord): LedShard | null {
    return this.#parts.broker.engine.shard(shardIdsOf(topic)[0]!)
  }

  #topics(): readonly TopicRecord[] {
    const { topics } = this.#parts.broker.journal.state
    if (this.#derived.of !== topics) this.#derived = { of: topics, topics: [...topics.values()].filter(isDerived) }
    return this.#derived.topics
  }
}
