/**
 * Replicas of partitions as clients see them (ADR 13). The object store replicates, so a replication factor changes nothing here. It is kept
 * all the same: tools compare it with what they have asked for. The replicas are the leader and the brokers that follow it by id, all in
 * sync, since each could take over: [1, 2, 0] among three brokers, [0, 0, 0] with one.
 */
import type { TopicRecord } from '../../storage/journal/entries.ts'

/** Every partition in an answer to Metadata names all of its replicas, so there is a limit. */
export const REPLICATION_FACTOR_MAX = 16

export const SPLIT_TOPIC = 'All partitions of a topic have one leader: assign all of them, with the same broker as their first replica.'

export function replicationFactorOf({ replicationFactor = 1 }: TopicRecord): number {
  return replicationFactor
}

/** The replicas of each partition of a topic. `brokers` are in the order of their ids, and include the leader. */
export function replicasOf(topic: TopicRecord, leaderId: number, brokers: readonly { readonly brokerId: number }[]): readonly number[] {
  const first = brokers.findIndex(({ brokerId }) => brokerId === leaderId)
  return Array.from({ length: replicationFactorOf(topic) }, (_, i) => brokers.at((first + i) % brokers.length)!.brokerId)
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
