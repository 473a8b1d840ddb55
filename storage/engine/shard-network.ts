/** Carries the calls between the shards of split topics (`flush/shard-calls.ts`), within this process and to other brokers. */
import type { AppendedCalls } from '../appended/types.ts'
import type { RoundCalls } from '../flush/rounds.ts'
import type { Handlers, Shards } from '../flush/shard-calls.ts'
import { leadsAt } from '../journal/cluster-state.ts'
import type { Journal } from '../journal/journal.ts'
import { shardCount, shardIdsOf } from '../journal/shards.ts'
import { StoreError } from '../objects/object-store.ts'
import type { Incarnation, LogVersion, Uuid } from '../types.ts'
import { tableCallNames } from './shared-tables.ts'
import type { TableCalls } from './shared-tables.ts'
import type { TopicLogs } from './topic-logs.ts'

export type ShardCalls = RoundCalls & AppendedCalls & TableCalls

/** A call may wait for calls with later names. So a transport that answers in order needs a connection for each name. */
export const shardCallNames = [
  'round',
  'propose',
  'report',
  'stage',
  'finish',
  'look',
  'logEnds',
  'reserve',
  'settle',
  'decide',
  ...tableCallNames,
] as const satisfies readonly (keyof ShardCalls)[]

export interface ShardRequest {
  readonly name: keyof ShardCalls
  /** The receiver reads the journal this far. */
  readonly journalVersion: LogVersion
  readonly shardId: Uuid
  readonly leaderEpoch: number
  readonly args: unknown
}

export type ShardResponse = { readonly result: unknown } | { readonly error: string }

export interface ShardNetworkConfig {
  readonly journal: Journal
  readonly incarnation: Incarnation
  readonly topicOf: (shardId: Uuid) => TopicLogs | null
  readonly handlers: () => Handlers<TopicLogs, ShardCalls>
}

export class ShardNetwork {
  /** Set by the owner of the connections. Rejects if no response comes in time. Requests and responses are JSON values. */
  send: (to: Incarnation, request: ShardRequest) => Promise<ShardResponse> = () => Promise.reject(new Error('there is no connection'))
  readonly #deps: ShardNetworkConfig

  constructor(deps: ShardNetworkConfig) {
    this.#deps = deps
  }

  /** The shards of a topic as the journal has them now; none if it is deleted. */
  of(topicId: Uuid): Shards<ShardCalls> {
    const { journal } = this.#deps
    const { version: journalVersion, topics, leaders } = journal.state
    const topic = topics.get(topicId)
    const ids = topic === undefined ? [] : shardIdsOf(topic)
    const known = new Map(ids.map(id => [id, leaders.get(id)!]))
    return {
      ids,
      call: async (shardId, name, args) => {
        const leadership = known.get(shardId)
        if (leadership === undefined) throw new StoreError('unavailable', 'the topic is deleted')
        const response = await this.#send(leadership.leader, { name, journalVersion, shardId, leaderEpoch: leadership.epoch, args })
        if ('error' in response) throw new StoreError('unavailable', `shard ${ids.indexOf(shardId)}, ${name}: ${response.error}`)
        return response.result as never
      },
      areCurrent: async () => {
        await journal.poll()
        const { state } = journal
        const now = state.topics.get(topicId)
        if (now === undefined || shardCount(now) !== ids.length) return false
        return known.entries().every(([id, { leader, epoch }]) => leadsAt(state.leaders, id, leader, epoch))
      },
    }
  }

  /** Answers a call. Rejects only for a bug. */
  async receive({ name, journalVersion, shardId, leaderEpoch, args }: ShardRequest): Promise<ShardResponse> {
    const { journal, topicOf, handlers } = this.#deps
    try {
      if (journal.state.version < journalVersion) await journal.poll()
      const topic = topicOf(shardId)
      if (topic?.leaderEpoch !== leaderEpoch || topic.phase !== 'flushing' || topic.isClosed) return { error: 'it is changing its leader' }
      return { result: await handlers()[name](topic, args as never) }
    } catch (error) {
      if (error instanceof TypeError || error instanceof RangeError) throw error
      return { error: String(error) }
    }
  }

  async #send(to: Incarnation, request: ShardRequest): Promise<ShardResponse> {
    const { journal, incarnation } = this.#deps
    const response = await (to === incarnation ? this.receive(request) : this.send(to, request).catch(error => ({ error: String(error) })))
    // The next attempt should reach the present leader.
    if ('error' in response) await journal.poll()
    return response
  }
}
