/** Assignments of topics to brokers by administrators. The journal keeps them, and the present leader carries out the move. */
import { bundleOf, liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { bestLeader } from './replicas.ts'
import type { Replicas } from './replicas.ts'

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
  const bundle = bundleOf(topic, 0)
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
export function createdOn(
  state: JournalState,
  topic: TopicRecord,
  named: ReadonlyMap<number, Replicas> | undefined,
): JournalChange[] | null {
  if (named === undefined || named.size === 0 || topic.internal) return null
  const lists = Array.from({ length: topic.partitions }, (_, partition) => named.get(partition)!)
  const brokerId = bestLeader(lists)
  const live = liveIncarnations(state)
  const chosen = live.length > 1 ? live.find(broker => broker.brokerId === brokerId) : undefined
  if (chosen === undefined) return null
  const created = { type: 'topic-created', topic: { ...topic, replicas: lists.flat() }, leader: chosen.incarnation } as const
  return spreadsOverAll(state, lists) ? [created] : [created, { type: 'bundle-assigned', bundle: topic.id, brokerId }]
}

/** Whether the lists of a topic ask for no broker in particular: they have different leaders, and name all brokers. */
export function spreadsOverAll(state: JournalState, lists: readonly Replicas[]): boolean {
  const named = new Set(lists.flat())
  return lists.some(([first]) => first !== lists[0]![0]) && liveIncarnations(state).every(({ brokerId }) => named.has(brokerId))
}
