/** The one rule that names why a group is behind in a topic, for the metrics, the API and the doctor. */
import type { TopicUse } from '../groups/progress.ts'
import type { LagCause } from '../contract/groups.ts'
import { partitionsText } from './partial-commits.ts'
import { STALL_MS } from './position.ts'
import type { Position } from './position.ts'

/** A stuck group keeps its cause for so long without a member. Kubernetes restarts a consumer that keeps crashing within five minutes. */
const ABSENT_MS = 600_000
/** The default of `transaction.timeout.ms`. */
const TRANSACTION_MS = 60_000

export interface Situation {
  readonly topic: string
  /** Null if it is not known. */
  readonly members: number | null
  /** The time since the group last had a member, or committed. */
  readonly idleMs: number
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
export function causeOf({ topic, members, idleMs, use, isDerived, positions, waiting }: Situation, nowMs: number): Cause | null {
  const longestFirst = positions.filter(one => one.isBehind).sort((a, b) => b.stalledMs(nowMs) - a.stalledMs(nowMs))
  const minutes = (one: Position): string => `${Math.floor(one.stalledMs(nowMs) / 60_000)} min`
  const where = (one: Position): string => `offset ${one.nextOffset} of partition ${one.partition} of ${topic} for ${minutes(one)}`
  const stalled = isDerived ? [] : longestFirst.filter(one => !one.isAtOpenTransaction && one.stalledMs(nowMs) >= STALL_MS)
  const isUnread = ({ seen }: Position): boolean => seen.offset === null && seen.member === null
  const [hung, ...others] = stalled.filter(one => one.isStuck && (!isUnread(one) || (members === 0 && one.isCrashing)))
  const [stuck] = stalled
  const unread = isDerived ? [] : longestFirst.filter(isUnread)
  const inUnread = `${unread.reduce((sum, { seen }) => sum + seen.records, 0)} records in ${partitionsText(unread.map(one => one.partition).sort((a, b) => a - b))} of ${topic}`
  const records = positions.reduce((sum, { seen }) => sum + seen.records, 0)
  if (longestFirst.length > 0 && use === 'not-subscribed') {
    const message = `The group has committed offsets for ${topic}, but none of its members subscribes to that topic.`
    const advice = 'If the group no longer uses the topic, no action is needed. Otherwise start its consumers.'
    return { kind: 'not-subscribed', topic, message, advice, isFault: false }
  }
  if (longestFirst.length > 0 && use === 'not-assigned') {
    const message = `A member subscribes to ${topic}, but none of its partitions is assigned. Unconsumed records: ${records}.`
    const advice =
      'kafkajs assigns only the topics that the group leader subscribes to. Subscribe all members to the same topics, or use a separate group for each subscription.'
    // It passes by itself while a new subscription is rolled out, or until the leader learns of a new topic.
    return { kind: 'not-assigned', topic, message, advice, isFault: stuck !== undefined }
  }
  const hasStoodStill = positions.every(({ movedMs }) => nowMs - movedMs >= STALL_MS)
  const hasCommit = positions.some(({ seen }) => seen.offset !== null)
  // Consumers that assign their partitions themselves are no members, but their offsets move.
  const isCrashing = hung !== undefined && use !== 'self-assigned' && idleMs < ABSENT_MS
  if (stuck !== undefined && members === 0 && hasStoodStill && !isCrashing) {
    const message = `The group has no members, and records in ${topic} have been waiting for ${minutes(stuck)}.`
    const advice =
      'Start its consumers, unless they only run occasionally. If the group is no longer needed, delete it with bayou groups delete.'
    return { kind: 'no-member', topic, message, advice, isFault: false }
  }
  if (hung !== undefined && (hasCommit || hung.isCrashing)) {
    const message = `The group has been stuck at ${where(hung)}.${others.length > 0 ? ` In total, ${others.length + 1} partitions are stuck.` : ''}`
    const advice =
      'Check the log of the consumer that is assigned this partition, and restart it if it is hung. To skip a record that it cannot process, stop the ' +
      `consumers and run bayou groups reset GROUP --topic ${topic} --partition ${hung.partition} --to ${hung.nextOffset + 1}.`
    return { kind: 'stuck-partition', topic, message, advice, isFault: true }
  }
  const blocked = longestFirst.find(one => one.isAtOpenTransaction && one.stalledMs(nowMs) >= TRANSACTION_MS)
  if (blocked !== undefined) {
    const advice =
      'Find the transaction with bayou transactions list. Have its producer commit or abort it, or run bayou transactions abort.'
    return {
      kind: 'open-transaction',
      topic,
      message: `An open transaction has blocked the group at ${where(blocked)}.`,
      advice,
      isFault: true,
    }
  }
  if (unread.length > 0 && use === 'assigned') {
    const advice =
      'Consumers notice added partitions within five minutes by default. To assign them now, restart a consumer. It reads the waiting records only with fromBeginning: true or auto.offset.reset=earliest.'
    return { kind: 'not-assigned', topic, message: `No member is assigned the ${inUnread}.`, advice, isFault: stalled.some(isUnread) }
  }
  if (unread.length > 0 && members === 0 && positions.every(one => isUnread(one) || (one.ageMs(nowMs) ?? 0) < STALL_MS)) {
    const advice = 'This is normal if its consumers have just stopped, or assign themselves only the other partitions.'
    return {
      kind: 'no-commit',
      topic,
      message: `The group has no members, and no committed offset for the ${inUnread}.`,
      advice,
      isFault: false,
    }
  }
  if (
    !hasCommit &&
    hasStoodStill &&
    (records > 0 || positions.some(one => one.isCrashing && one.seen.highWatermark > one.seen.logStartOffset))
  ) {
    const message = `The group has not committed any offsets for ${topic}, so its position is unknown.`
    const advice =
      'This is normal if its consumers never commit, or are waiting at the end of the topic. Otherwise check their logs: they may be failing on their first record.'
    return { kind: 'no-commit', topic, message, advice, isFault: false }
  }
  if (waiting === undefined || longestFirst.length === 0) return null
  return {
    kind: 'waiting-for-commits',
    topic,
    message: `Offset commits are slowing down a consumer. ${waiting.message}`,
    advice: waiting.advice,
    isFault: true,
  }
}
