/**
 * Replicas of partitions as clients see them (ADR 4). The object store replicates, so a replication factor changes nothing here. It is
 * stored all the same: tools compare it with what they have asked for. The replicas are the leader and the brokers that follow it by id,
 * all in sync, since each could take over: [1, 2, 0] among three brokers, [0, 0, 0] with one. A list that an administrator has named is
 * shown instead, as long as it contains the leader and all of its brokers are alive.
 */
import type { TopicRecord } from '../../storage/journal/entries.ts'

/** Every partition in an answer to Metadata names all of its replicas, so there is a limit. */
export const REPLICATION_FACTOR_MAX = 16

export const ONE_LEADER =
  'All partitions of a topic, or of a shard if it is split, have one leader: keep it among the replicas, or reassign all of them at once.'

/** Ids of brokers. */
export type Replicas = readonly number[]

export function replicationFactorOf({ replicationFactor = 1 }: TopicRecord): number {
  return replicationFactor
}

/** The replicas of a topic by partition. `brokers` are in the order of their ids, and include the leader. */
export function replicasOf(
  topic: TopicRecord,
  leaderId: number,
  brokers: readonly { readonly brokerId: number }[],
): (partition: number) => Replicas {
  const factor = replicationFactorOf(topic)
  const first = brokers.findIndex(({ brokerId }) => brokerId === leaderId)
  const usual = Array.from({ length: factor }, (_, i) => brokers.at((first + i) % brokers.length)!.brokerId)
  const { replicas } = topic
  if (replicas === undefined) return () => usual
  const live = new Set(brokers.map(({ brokerId }) => brokerId))
  return partition => {
    const named = replicas.slice(partition * factor, (partition + 1) * factor)
    return named.includes(leaderId) && named.every(id => live.has(id)) ? named : usual
  }
}

/** Chooses the leader of a bundle from the lists of its partitions. */
export type LeaderChoice = (lists: Iterable<Replicas>) => number

/**
 * Returns a function that is called for each shard of one topic. Of brokers that fit equally well, it chooses the one that it has given the
 * fewest shards so far.
 */
export function leaderChoice(): LeaderChoice {
  const shards = new Map<number, number>()
  return lists => {
    const leader = bestLeader(lists, id => shards.get(id) ?? 0)
    shards.set(leader, (shards.get(leader) ?? 0) + 1)
    return leader
  }
}

/**
 * Returns the broker that is in the most lists. Ties go to the one that is first in the most lists, then has the fewest shards, then is
 * named first.
 */
function bestLeader(lists: Iterable<Replicas>, shardsOf: (id: number) => number): number {
  const counts = new Map<number, { readonly named: number; readonly leads: number }>()
  for (const list of lists) {
    for (const id of new Set(list)) {
      const { named = 0, leads = 0 } = counts.get(id) ?? {}
      counts.set(id, { named: named + 1, leads: leads + Number(id === list[0]) })
    }
  }
  return [...counts].sort(([idA, a], [idB, b]) => b.named - a.named || b.leads - a.leads || shardsOf(idA) - shardsOf(idB))[0]![0]
}

/**
 * Returns an error message, worded like Kafka's, if partitions cannot be assigned to these brokers, otherwise null. A broker can be named
 * more than once, because that is what clients may be shown.
 */
export function replicasProblem(brokers: readonly number[], known: ReadonlySet<number>): string | null {
  if (brokers.length === 0) return 'The manual partition assignment includes an empty replica list.'
  const unknown = brokers.find(id => !known.has(id))
  if (unknown !== undefined) return `The manual partition assignment includes broker ${unknown}, but no such broker is registered.`
  return brokers.length > REPLICATION_FACTOR_MAX ? replicationFactorProblem(brokers.length) : null
}

/** Returns an error message if a topic cannot have this replication factor, otherwise null. -1 stands for the default. */
export function replicationFactorProblem(factor: number): string | null {
  if (factor < -1 || factor === 0) return 'Replication factor must be larger than 0, or -1 to use the default value.'
  return factor > REPLICATION_FACTOR_MAX ? `Replication factor must not be larger than ${REPLICATION_FACTOR_MAX}.` : null
}
