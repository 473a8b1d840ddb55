/** Assignments of topics to brokers by administrators. The journal keeps them, and the present leader carries out the move. */
import { KafkaError } from '../../protocol/errors.ts'
import type { Clock } from '../../storage/env.ts'
import { bundleOf, liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { appendChange, givenUp } from './change.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

/** Brokers by their ids. */
export interface TopicAssignment {
  /** -1 if no broker lives. */
  readonly leader: number
  /** The leader once a move is over. */
  readonly target: number
  /** `unavailable`: the broker to which the topic is assigned does not serve. */
  readonly status: 'unassigned' | 'fulfilled' | 'moving' | 'unavailable'
}

export function assignmentOf(state: JournalState, topic: TopicRecord): TopicAssignment {
  const bundle = bundleOf(topic)
  const leader = state.incarnations.get(state.leaders.get(bundle)?.leader ?? -1)?.brokerId ?? -1
  const assigned = state.assignments.get(bundle)
  if (assigned === undefined) return { leader, target: leader, status: 'unassigned' }
  if (assigned === leader) return { leader, target: leader, status: 'fulfilled' }
  const serves = state.incarnations.values().some(({ brokerId, status }) => brokerId === assigned && status === 'serving')
  return serves ? { leader, target: assigned, status: 'moving' } : { leader, target: leader, status: 'unavailable' }
}

/** The ids that an assignment may name. `own` is among them also if this broker only reads. */
export function assignableBrokers(state: JournalState, own: number): ReadonlySet<number> {
  return new Set([own, ...liveIncarnations(state).map(({ brokerId }) => brokerId)])
}

/** The changes that create a topic on a chosen broker. Null without a choice, and naming the only broker is none. */
export function createdOn(state: JournalState, topic: TopicRecord, brokerId: number | undefined): JournalChange[] | null {
  const live = brokerId === undefined || topic.internal ? [] : liveIncarnations(state)
  const chosen = live.length > 1 ? live.find(broker => broker.brokerId === brokerId) : undefined
  if (chosen === undefined) return null
  return [
    { type: 'topic-created', topic, leader: chosen.incarnation },
    { type: 'bundle-assigned', bundle: topic.id, brokerId: chosen.brokerId },
  ]
}

/** Assigns the bundle of a topic to a broker; null leaves it to the balance again. Returns null on success. */
export async function assign(journal: Journal, clock: Clock, topic: TopicRecord, brokerId: number | null): Promise<TopicError | null> {
  const bundle = bundleOf(topic)
  const outcome = await appendChange(journal, clock, state => {
    if (!state.topics.has(topic.id)) return { kind: 'refused', reason: 'The topic was deleted meanwhile.' }
    if ((state.assignments.get(bundle) ?? null) === brokerId) return []
    return [{ type: 'bundle-assigned', bundle, ...(brokerId !== null && { brokerId }) }]
  })
  if (outcome.kind === 'appended') return null
  if (outcome.kind === 'refused') return topicError(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, outcome.reason)
  return topicError(KafkaError.REQUEST_TIMED_OUT, givenUp(outcome))
}
