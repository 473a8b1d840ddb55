/** The one rule that names why a group is behind in a topic, for the metrics, the API and the doctor. */
import type { LagCause } from '../http/api/contract/groups.ts'
import type { Position } from './position.ts'

/** The default of `max.poll.interval.ms`: a healthy consumer may work on one batch for so long. */
const STALL_MS = 300_000
/** The default of `transaction.timeout.ms`. */
const TRANSACTION_MS = 60_000

export interface Situation {
  readonly topic: string
  /** Null if it is not known. */
  readonly members: number | null
  /** The group of a derived topic has no consumers to start, and its offsets cannot be changed. Its halts have their own reports. */
  readonly isDerived: boolean
  readonly positions: readonly Position[]
  /** Set if a consumer of the group spends its time waiting for commits. */
  readonly waiting: { readonly message: string; readonly advice: string } | undefined
}

/** Returns null if the group keeps up, or is merely slow. */
export function causeOf({ topic, members, isDerived, positions, waiting }: Situation, nowMs: number): LagCause | null {
  const longestFirst = positions.filter(one => one.isBehind).sort((a, b) => b.stalledMs(nowMs) - a.stalledMs(nowMs))
  const minutes = (one: Position): string => `${Math.floor(one.stalledMs(nowMs) / 60_000)} min`
  const where = (one: Position): string => `offset ${one.nextOffset} of partition ${one.partition} of ${topic} for ${minutes(one)}`
  const stalled = isDerived ? [] : longestFirst.filter(one => !one.isAtOpenTransaction && one.stalledMs(nowMs) >= STALL_MS)
  const [stuck] = stalled
  // Consumers that assign their partitions themselves are no members, but their offsets move.
  if (stuck !== undefined && members === 0 && positions.every(({ movedMs }) => nowMs - movedMs >= STALL_MS)) {
    const message = `The group has no member, and records of ${topic} have waited for ${minutes(stuck)}.`
    const advice = 'Start its consumers. If it is no longer needed, remove it with bayou groups delete.'
    return { kind: 'no-member', topic, message, advice }
  }
  if (stuck !== undefined) {
    const message = `The group has been stuck at ${where(stuck)}.${stalled.length > 1 ? ` In all, ${stalled.length} partitions are stuck.` : ''}`
    const advice =
      'Read the log of the consumer that has this partition, and restart it if it hangs. To skip a record on which it fails, stop the ' +
      `consumers and run bayou groups reset GROUP --topic ${topic} --partition ${stuck.partition} --to ${stuck.nextOffset + 1}.`
    return { kind: 'stuck-partition', topic, message, advice }
  }
  const blocked = longestFirst.find(one => one.isAtOpenTransaction && one.stalledMs(nowMs) >= TRANSACTION_MS)
  if (blocked !== undefined) {
    const advice = 'Find it with bayou transactions list. Let its producer end it, or use bayou transactions abort.'
    return { kind: 'open-transaction', topic, message: `An open transaction has held the group at ${where(blocked)}.`, advice }
  }
  if (waiting === undefined || longestFirst.length === 0) return null
  return { kind: 'waiting-for-commits', topic, message: `A consumer is held back. ${waiting.message}`, advice: waiting.advice }
}
