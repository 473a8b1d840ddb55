/** Carries the calls between the shards of split topics, and those of readers to any topic (`flush/shard-calls.ts`), within this process and to other brokers. */
import type { BundleId } from '../journal/cluster-changes.ts'
import { storedTopic } from '../journal/soft-deleted-topics.ts'
import type { Clock } from '../env.ts'
import type { Shards } from '../flush/shard-calls.ts'
import { bundleOfShard, leadsAt } from '../journal/cluster-state.ts'
import type { Journal } from '../journal/journal.ts'
import { shardCount, shardIdsOf } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import { StoreError } from '../objects/object-store.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { Incarnation, LogVersion, ShardId, TopicId } from '../types.ts'
import type { LedShard } from './led-shard.ts'
import { RunningCalls } from './running-calls.ts'
import type { Outcome, Ticket } from './running-calls.ts'
import type { ShardCalls } from './shared-tables.ts'

export interface ShardRequest {
  readonly name: keyof ShardCalls
  /** The receiver first reads the journal up to this version. */
  readonly journalVersion: LogVersion
  readonly shardId: ShardId
  readonly leaderEpoch: number
  readonly args: unknown
  /** Asks for the outcome of an earlier request, whose response was this ticket. */
  readonly ticket?: number
}

export type ShardResponse = Outcome | Ticket

/** Calls without a time limit: they take as long as writing the data files of the largest transaction, or scanning the whole table. */
const unlimitedCalls: ReadonlySet<keyof ShardCalls> = new Set(['round', 'stage', 'eraseRows', 'eraseHistory'])
/** Time limit for any other call. */
const CALL_MS = 180_000
/**
 * How long the request for an erasure waits for a new leader that serves clients, but has not read the table yet. Other callers try again.
 * Calls between shards must not wait, because the reading of a table may depend on them.
 */
const RESUMPTION_MS = 15_000
const LEAVING: Outcome = { error: 'it is changing its leader' }

export interface ShardNetworkConfig {
  readonly clock: Clock
  readonly journal: Journal
  readonly incarnation: Incarnation
  readonly shardById: (shardId: ShardId) => LedShard | null
}

export class ShardNetwork {
  /** Set by the owner of the connections. Rejects if no response comes in time. Requests and responses are JSON values. */
  send: (to: Incarnation, request: ShardRequest) => Promise<ShardResponse> = () => Promise.reject(new Error('there is no connection'))
  readonly #deps: ShardNetworkConfig
  readonly #running: RunningCalls

  constructor(deps: ShardNetworkConfig) {
    this.#deps = deps
    this.#running = new RunningCalls(deps.clock)
  }

  /** The shards of the caller's topic as the journal has them now; none if it is deleted. A caller that is not a shard has the id null. */
  of({ id: callerId, topicId }: { readonly id: ShardId | null; readonly topicId: TopicId }): Shards<ShardCalls> {
    const { journal, incarnation } = this.#deps
    const { version: journalVersion, leaders } = journal.state
    const topic = storedTopic(journal.state, topicId)
    const ids = topic === undefined ? [] : shardIdsOf(topic)
    const bundle = (shardId: ShardId): BundleId => bundleOfShard(topic!, shardId)
    const known = new Map(ids.map(id => [id, leaders.get(bundle(id))!]))
    return {
      ids,
      call: async (shardId, name, args) => {
        const leadership = known.get(shardId)
        if (leadership === undefined) throw new StoreError('unavailable', 'the topic is deleted')
        const { leader, epoch: leaderEpoch } = leadership
        const isCurrent = (now: JournalState): boolean =>
          storedTopic(now, topicId) !== undefined &&
          (callerId === null || now.leaders.get(bundle(callerId))?.leader === incarnation) &&
          leadsAt(now.leaders, bundle(shardId), leader, leaderEpoch)
        const response = await this.#callWhile(isCurrent, leader, { name, journalVersion, shardId, leaderEpoch, args })
        if ('error' in response) throw new StoreError('unavailable', `shard ${ids.indexOf(shardId)}, ${name}: ${response.error}`)
        return response.result as never
      },
      areCurrent: async () => {
        await journal.poll()
        const { state } = journal
        const now = storedTopic(state, topicId)
        if (now === undefined || shardCount(now) !== ids.length) return false
        return known.entries().every(([id, { leader, epoch }]) => leadsAt(state.leaders, bundle(id), leader, epoch))
      },
    }
  }

  /** Answers a request within a second. Rejects only for a bug. */
  receive(request: ShardRequest): Promise<ShardResponse> {
    return request.ticket === undefined ? this.#running.answer(this.#run(request)) : this.#running.answerAgain(request.ticket)
  }

  async #run({ name, journalVersion, shardId, leaderEpoch, args }: ShardRequest): Promise<Outcome> {
    const { clock, journal, shardById } = this.#deps
    try {
      if (journal.state.version < journalVersion) await journal.poll()
      const shard = shardById(shardId)
      if (name === 'flushForErasure' && shard?.phase === 'serving' && shard.held !== null)
        await withTimeout(clock, RESUMPTION_MS, shard.held, shard.scope.signal)
      if (shard?.leaderEpoch !== leaderEpoch || shard.phase !== 'flushing' || shard.isClosed) return LEAVING
      const result = await shard.scope.run<unknown>(() => shard.handlers[name](args as never))
      // The handler may have read logs that were closed meanwhile, and are empty.
      return shard.isClosed ? LEAVING : { result }
    } catch (error) {
      if (error instanceof TypeError || error instanceof RangeError) throw error
      return { error: String(error) }
    }
  }

  /** Stops waiting when the journal changes so that `isCurrent` is false. */
  async #callWhile(isCurrent: (state: JournalState) => boolean, to: Incarnation, request: ShardRequest): Promise<Outcome> {
    const { journal } = this.#deps
    const isOver = (): boolean => !isCurrent(journal.state)
    const over = Promise.withResolvers<Outcome>()
    const check = (): void => {
      if (isOver()) over.resolve({ error: 'it or its caller has another leader' })
    }
    const unwatch = journal.watch(check)
    check()
    try {
      return await Promise.race([this.#call(to, request, isOver), over.promise])
    } finally {
      unwatch()
    }
  }

  async #call(to: Incarnation, request: ShardRequest, isOver: () => boolean): Promise<Outcome> {
    const { clock, journal, incarnation } = this.#deps
    const untilMs = clock.monotonic() + (unlimitedCalls.has(request.name) ? Infinity : CALL_MS)
    const send = (sent: ShardRequest): Promise<ShardResponse> =>
      to === incarnation ? this.receive(sent) : this.send(to, sent).catch(error => ({ error: String(error) }))
    let response = await send(request)
    while ('ticket' in response) {
      if (isOver() || clock.monotonic() > untilMs) return { error: 'it takes too long' }
      response = await send({ ...request, args: null, ticket: response.ticket })
    }
    // The next attempt should reach the present leader.
    if ('error' in response && !isOver()) await journal.poll()
    return response
  }
}
