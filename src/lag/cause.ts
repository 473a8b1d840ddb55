/** The one rule that names why a group is behind in a topic, for the metrics, the API and the doctor. */
import type { TopicUse } from '../groups/progress.ts'
import type { LagCause } from '../http/api/contract/groups.ts'
import type { Position } from './position.ts'

/** The default of `max.poll.interval.ms`: a healthy consumer may work on one batch for so long. */
export const STALL_MS = 300_000
/** The default of `transaction.timeout.ms`. */
const TRANSACTION_MS = 60_000

export interface Situation {
  readonly topic: string
  /** Null if it is not known. */
  readonly members: number | null
  readonly use: TopicUse
  /** The group of a derived topic has no consumers to start, and its offsets cannot be changed. Its halts have their own reports. */
  readonly isDerived: boolean
  readonly positions: readonly Position[]
  /** Set if a consumer of the group spends its time waiting for commits. */
  readonly waiting: { readonly message: string; readonly advice: string } | undefined
}

/** `isFault` is false if a healthy group can have this cause too. */
export type Cause = LagCause & { readonly isFault: boolean }

/** Returns null if the group keeps up, or is merely slow. */
export function causeOf({ topic, members, use, isDerived, positions, waiting }: Situation, nowMs: number): Cause | null {
  const longestFirst = positions.filter(one => one.isBehind).sort((a, b) => b.stalledMs(nowMs) - a.stalledMs(nowMs))
  const minutes = (one: Position): string => `${Math.floor(one.stalledMs(nowMs) / 60_000)} min`
  const where = (one: Position): string => `offset ${one.nextOffset} of partition ${one.partition} of ${topic} for ${minutes(one)}`
  const stalled = isDerived ? [] : longestFirst.filter(one => !one.isAtOpenTransaction && one.stalledMs(nowMs) >= STALL_MS)
  const [stuck] = stalled
  const records = positions.reduce((sum, { seen }) => sum + seen.records, 0)
  if (longestFirst.length > 0 && use === 'not-subscribed') {
    const message = `The group has offsets in ${topic}, but none of its members subscribes to it.`
    const advice = 'If the group has left the topic for good, do nothing: these offsets expire. Otherwise start its consumers.'
    return { kind: 'not-subscribed', topic, message, advice, isFault: false }
  }
  if (longestFirst.length > 0 && use === 'not-assigned') {
    const message = `A member subscribes to ${topic}, but no partition of it is assigned. Records that wait: ${records}.`
    const advice =
      "kafkajs assigns only the topics of the group's leader. Let all members subscribe to the same topics, or use a group for each."
    // It passes by itself while a new subscription is rolled out, or until the leader learns of a new topic.
    return { kind: 'not-assigned', topic, message, advice, isFault: stuck !== undefined }
  }
  const hasStoodStill = positions.every(({ movedMs }) => nowMs - movedMs >= STALL_MS)
  const hasCommit = positions.some(({ seen }) => seen.offset !== null)
  // Consumers that assign their partitions themselves are no members, but their offsets move.
  if (stuck !== undefined && members === 0 && hasStoodStill) {
    const message = `The group has no member, and records of ${topic} have waited for ${minutes(stuck)}.`
    const advice = 'Start its consumers, unless it runs only now and then. If it is no longer needed, remove it with bayou groups delete.'
    return { kind: 'no-member', topic, message, advice, isFault: false }
  }
  if (stuck !== undefined && hasCommit) {
    const message = `The group has been stuck at ${where(stuck)}.${stalled.length > 1 ? ` In all, ${stalled.length} partitions are stuck.` : ''}`
    const advice =
      'Read the log of the consumer that has this partition, and restart it if it hangs. To skip a record on which it fails, stop the ' +
      `consumers and run bayou groups reset GROUP --topic ${topic} --partition ${stuck.partition} --to ${stuck.nextOffset + 1}.`
    return { kind: 'stuck-partition', topic, message, advice, isFault: true }
  }
  const blocked = longestFirst.find(one => one.isAtOpenTransaction && one.stalledMs(nowMs) >= TRANSACTION_MS)
  if (blocked !== undefined) {
    const advice = 'Find it with bayou transactions list. Let its producer end it, or use bayou transactions abort.'
    return {
      kind: 'open-transaction',
      topic,
      message: `An open transaction has held the group at ${where(blocked)}.`,
      advice,
      isFault: true,
    }
  }
  if (!hasCommit && hasStoodStill && records > 0) {
    const message = `The group has committed nothing in ${topic}, so it is not known how far it has read.`
    const advice =
      'That is normal if its consumers never commit, or wait at the end. Otherwise read their log: they may fail on their first record.'
    return { kind: 'no-commit', topic, message, advice, isFault: false }
  }
  if (waiting === undefined || longestFirst.length === 0) return null
  return {
    kind: 'waiting-for-commits',
    topic,
    message: `A consumer is held back. ${waiting.message}`,
    advice: waiting.advice,
    isFault: true,
  }
}
