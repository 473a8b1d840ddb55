/** Helpers for split topics: values per bundle, and the check of a topic's shards (docs/internals/CLUSTER.md, "Split topics"). */
import { KafkaError } from '../../protocol/errors.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { bundleOf, bundlesOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { isSpread } from '../../storage/journal/internal-bundles.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { shardCount, shardIndexOf, shardWidth, shardsProblem } from '../../storage/journal/shards.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { requiredCount } from './coordinator-placement.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

/** Computes a value once for each bundle of a topic, and returns it by partition. The partition must exist. */
export function perBundle<T>(topic: TopicRecord, valueOf: (bundle: BundleId) => T): (partition: number) => T {
  if (shardCount(topic) === 1) {
    const value = valueOf(bundleOf(topic, 0))
    return () => value
  }
  const values = bundlesOf(topic).map(bundle => valueOf(bundle))
  return partition => values[shardIndexOf(topic, partition)]!
}

/** Returns an error if a topic cannot have the shards of `after`, or else null. `before` is null for a new topic. */
export function shardsError(state: JournalState, before: TopicRecord | null, after: TopicRecord): TopicError | null {
  const required = after.internal && isSpread(state.leaders) ? (before?.partitions ?? requiredCount(state, after.name)) : undefined
  if ((required ?? after.partitions) !== after.partitions)
    return topicError(KafkaError.INVALID_PARTITIONS, `${after.name} must have ${required} partitions while several brokers coordinate.`)
  const hasWidth = shardWidth(after) !== Infinity
  const toWidth = hasWidth ? obstacleTo('pinShards', after, state) : null
  if (toWidth !== null) return topicError(KafkaError.INVALID_CONFIG, toWidth.reason)
  const problem = shardsProblem(after)
  const isGrowing = before !== null && before.partitions < after.partitions
  if (problem !== null) return topicError(isGrowing ? KafkaError.INVALID_PARTITIONS : KafkaError.INVALID_CONFIG, problem)
  const isChanging = after.shards !== before?.shards
  const toChange = isChanging ? obstacleTo('reshard', after, state) : null
  return toChange?.kind === 'refused' ? topicError(KafkaError.INVALID_CONFIG, toChange.reason) : null
}
