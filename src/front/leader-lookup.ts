/** Decides to which broker a front sends a request, and whether and when it retries. */
import { KafkaError } from '../../protocol/errors.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import { backoffMs } from '../../storage/tasks/retry.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'

/** No attempt begins after this time, which is below the default request timeout of clients. */
export const HOLD_MS = 25_000
const BACKOFF_MS = 10
const BACKOFF_MS_MAX = 250

/** Errors with which a broker refuses a partition that it does not serve now. */
export const LEADER_AWAY: ReadonlySet<number> = new Set([KafkaError.NOT_LEADER_OR_FOLLOWER])

/** Null if the partition does not exist. Requests have the name of the topic or its id. */
export function bundleOfPartition({ topics }: Broker, name: string | undefined, id: TopicId | undefined, index: number): BundleId | null {
  const topic = topics.byId(id ?? ZERO_UUID) ?? topics.byName(name ?? '')
  return topic === null || index < 0 || index >= topic.partitions ? null : bundleOf(topic, index)
}

/** Returns the broker to ask for a bundle. If no other broker can be asked, that is this broker, whose handler then returns the error. */
export function leaderOf(broker: Broker, bundle: BundleId | null): Incarnation {
  const leader = bundle === null ? undefined : broker.leaders.of(bundle)?.broker.incarnation
  return leader ?? broker.engine.incarnation
}

/** Whether a request for this bundle, which was refused, may succeed if it is repeated. */
export function isWorthRepeating(broker: Broker, bundle: BundleId | null): boolean {
  const { engine, leaders } = broker
  if (bundle === null || engine.isFenced || engine.isReadOnly) return false
  return !leaders.isElsewhere(bundle) || leaderOf(broker, bundle) !== engine.incarnation
}

/** Pauses after the failed attempt with this number, and refreshes the journal, which may then name other leaders. Never rejects. */
export async function beforeRepeat({ env, leaders }: Broker, attempt: number): Promise<void> {
  if (attempt > 1) await env.clock.sleep(backoffMs(env, attempt, BACKOFF_MS, BACKOFF_MS_MAX))
  await leaders.refresh()
}
