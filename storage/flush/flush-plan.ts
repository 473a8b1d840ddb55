/**
 * Decides what the next commit of a topic contains: the stable batches of each partition after the end of the table, up to a number of
 * bytes. If a transaction ends beyond that in one of its partitions, the commit leaves it out in all of them, and the commit that passes
 * its last marker adds it. So each version of the table has a transaction whole or not at all (P4), and transactions that always overlap do
 * not block each other.
 *
 * The ends of the table alone determine its content: records outside of transactions that lie below the end of their partition, and
 * transactions that ended below it in every partition that they wrote to. Nothing else has to be stored, and a recovery comes to the same
 * result.
 */
import { isControl, isTransactional } from '../../protocol/records/batch.ts'
import { splitRun } from '../partition/batch-list.ts'
import type { BatchRun, FlushRun } from '../partition/batch-list.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { EndedTransaction, TopicTransaction } from '../partition/transactions.ts'
import { isComplete } from '../partition/transactions.ts'
import type { Offset } from '../types.ts'

/** Batches that become one data file, or several if they exceed the limits of a file. */
export interface PlannedRun {
  readonly log: StoredPartitionLog
  readonly run: FlushRun
}

export interface FlushPlan {
  /** A partition may have several runs, one after the other. */
  readonly runs: readonly PlannedRun[]
  /** Where the table will end, for the partitions that the commit moves forward. */
  readonly ends: ReadonlyMap<StoredPartitionLog, Offset>
  /** Where the table ended when the plan was made, for the partitions that it depends on. */
  readonly starts: ReadonlyMap<StoredPartitionLog, Offset>
  /** Sum over all runs. */
  readonly bytes: number
}

/** Where the table ends in a partition. */
type Ends = (partition: number) => Offset
/** Whether the table has a transaction. */
type Membership = (transaction: TopicTransaction) => boolean

const NOTHING: FlushPlan = { runs: [], ends: new Map(), starts: new Map(), bytes: 0 }

/**
 * `logs` are all partitions of a topic that ever held a record, in any order. `previous` is a plan that will be committed before this one.
 * If only fragments of transactions fit into `bytesMax`, the limit is doubled until a whole one fits. If a commit would make no progress,
 * the plan is empty.
 */
export function planFlush(logs: readonly StoredPartitionLog[], bytesMax: number, previous: FlushPlan | null = null): FlushPlan {
  for (let room = bytesMax; ; room *= 2) {
    const plan = planWithin(room, logs, bytesMax, previous)
    if (isProgress(logs, plan)) return plan
    if (Array.from(plan.ends).every(([log, end]) => end === log.stableEnd)) return NOTHING
  }
}

/** Where the table ends after the next `bytes` of stable batches, for the partitions that have any. */
export function endsWithin(bytes: number, logs: readonly StoredPartitionLog[]): ReadonlyMap<StoredPartitionLog, Offset> {
  const waiting = logs.filter(log => log.unflushedBytes > 0)
  return new Map(runsWithin(bytes, waiting, log => log.tableEnd).map(({ log, run }) => [log, run.endOffset]))
}

/** Returns the plan that moves the table to `ends`, which are boundaries of stable batches beyond its present ends. */
export function planUpTo(
  logs: readonly StoredPartitionLog[],
  ends: FlushPlan['ends'],
  fileBytesMax: number,
  previous: FlushPlan | null = null,
): FlushPlan {
  const starts = new Map(logs.map(log => [log, previous?.ends.get(log) ?? log.tableEnd]))
  const byPartition = logsByPartition(logs)
  const before: Ends = partition => starts.get(byPartition.get(partition)!)!
  const after: Ends = partition => ends.get(byPartition.get(partition)!) ?? before(partition)
  const [wasIn, isIn] = [membership(before), membership(after)]
  const isAdded: Membership = transaction => isIn(transaction) && !wasIn(transaction)
  const runs = logs
    .filter(log => log.unflushedBytes > 0)
    .flatMap(log => pieces(log, picked(log, before(log.partition), after(log.partition), isAdded), fileBytesMax))
  return { runs, ends, starts, bytes: bytesOf(runs) }
}

/** Whether a plan adds rows to the table, or lets the lanes release batches. */
export function isProgress(logs: readonly StoredPartitionLog[], { runs, ends }: FlushPlan): boolean {
  if (runs.length > 0) return true
  const completeIn = completeBelow(logs, ends)
  return logs.some(log => completeIn(log) > log.flushedOffset)
}

function planWithin(bytes: number, logs: readonly StoredPartitionLog[], fileBytesMax: number, previous: FlushPlan | null): FlushPlan {
  const startOf = (log: StoredPartitionLog): Offset => previous?.ends.get(log) ?? log.tableEnd
  const waiting = logs.filter(log => log.unflushedBytes > 0)
  const next = runsWithin(bytes, waiting, startOf)
  const ends = new Map(next.map(({ log, run }) => [log, run.endOffset]))
  if (ends.size === 0 || !waiting.some(log => log.endedTransactions.length > 0)) {
    const starts = new Map(next.map(({ log, run }) => [log, run.fromOffset]))
    return { runs: next, ends, starts, bytes: bytesOf(next) }
  }
  return planUpTo(logs, ends, fileBytesMax, previous)
}

/**
 * Returns the next run of each log, in the order of `logs`. The logs share `bytes` equally; what small ones do not use goes to the large
 * ones.
 */
function runsWithin(bytes: number, logs: readonly StoredPartitionLog[], startOf: (log: StoredPartitionLog) => Offset): PlannedRun[] {
  const bySize = logs.map((_, i) => i).sort((a, b) => logs[a]!.unflushedWeight - logs[b]!.unflushedWeight)
  const runs: (PlannedRun | null)[] = logs.map(() => null)
  let room = bytes
  let left = logs.length
  for (const i of bySize) {
    const log = logs[i]!
    const run = log.flushRun(Math.max(1, room / left--), startOf(log))
    if (run === null) continue
    runs[i] = { log, run }
    room -= run.bytes
  }
  return runs.filter(run => run !== null)
}

function logsByPartition(logs: readonly StoredPartitionLog[]): ReadonlyMap<number, StoredPartitionLog> {
  return new Map(logs.map(log => [log.partition, log]))
}

/**
 * Returns, for each of the logs, the offset below which the table has everything if it ends at `ends`: the first offset of a committed
 * transaction that it lacks, or its end. Partitions that are not in `ends` stay where they are.
 */
export function completeBelow(logs: readonly StoredPartitionLog[], ends: FlushPlan['ends']): (log: StoredPartitionLog) => Offset {
  const byPartition = logsByPartition(logs)
  const endOf = (log: StoredPartitionLog): Offset => Math.max(log.tableEnd, ends.get(log) ?? 0)
  const isIn = membership(partition => endOf(byPartition.get(partition)!))
  return log => {
    // A successor may have flushed transactions that are still open for this process.
    let offset = Math.min(endOf(log), log.stableEnd)
    for (const part of log.endedTransactions)
      if (part.committed && part.firstOffset < offset && !isIn(part.whole)) offset = part.firstOffset
    return offset
  }
}

/** By partition, the parts of committed transactions that the table does not have although they ended there. */
export function leftOutOf(logs: readonly StoredPartitionLog[]): Map<number, readonly EndedTransaction[]> {
  const byPartition = logsByPartition(logs)
  const isIn = membership(partition => byPartition.get(partition)!.tableEnd)
  return new Map(logs.map(log => [log.partition, log.endedTransactions.filter(({ committed, whole }) => committed && !isIn(whole))]))
}

/**
 * Batches that the table lacks if it ends at `start` and has if it ends at `end`. `picks` are their positions in `all`, the unflushed
 * batches.
 */
function picked(
  log: StoredPartitionLog,
  start: Offset,
  end: Offset,
  isAdded: Membership,
): { readonly all: BatchRun; readonly picks: number[] } {
  const all = log.unflushed(end)
  const picks: number[] = []
  const ended = new EndedByProducer(log.endedTransactions)
  for (let i = 0; i < all.length; i++) {
    const attributes = all.attributes(i)
    if (isControl(attributes)) continue
    const part = isTransactional(attributes) ? ended.of(all.producerId(i), all.baseOffset(i)) : null
    const isPicked = part === null ? all.baseOffset(i) >= start : part.committed && isAdded(part.whole)
    if (isPicked) picks.push(i)
  }
  return { all, picks }
}

/**
 * Returns a memoized test for a table that ends at `ends`. All partitions must share it, because a transaction may span thousands of them.
 */
function membership(ends: Ends): Membership {
  const known = new Map<TopicTransaction, boolean>()
  return transaction => {
    return known.getOrInsertComputed(
      transaction,
      () => isComplete(transaction) && transaction.parts.every(({ partition, lastOffset }) => lastOffset < ends(partition)),
    )
  }
}

/** Finds the transactions of a partition's batches, which must be asked for in the order of their offsets. */
class EndedByProducer {
  /** The ended transactions by producer id, the newest first. */
  readonly #parts = new Map<number, EndedTransaction[]>()

  /** `ended`: in the order of their markers. */
  constructor(ended: readonly EndedTransaction[]) {
    for (const part of ended.toReversed()) {
      this.#parts.getOrInsert(part.producerId, []).push(part)
    }
  }

  /** Returns the ended transaction that a batch of a producer belongs to. Null if it is no longer in memory, because it is flushed. */
  of(producerId: number, offset: Offset): EndedTransaction | null {
    const parts = this.#parts.get(producerId) ?? []
    while (parts.length > 0 && parts.at(-1)!.lastOffset < offset) parts.pop()
    return parts.at(-1) ?? null
  }
}

/** Splits the picked batches into runs of at most about `bytesMax`. */
function pieces(
  log: StoredPartitionLog,
  { all, picks }: { readonly all: BatchRun; readonly picks: readonly number[] },
  bytesMax: number,
): PlannedRun[] {
  const runs: PlannedRun[] = []
  for (let from = 0, to = 0; from < picks.length; from = to) {
    let bytes = 0
    while (to < picks.length && (to === from || bytes + all.weight(picks[to]!) <= bytesMax)) bytes += all.weight(picks[to++]!)
    const fromOffset = all.baseOffset(picks[from]!)
    const endOffset = all.lastOffset(picks[to - 1]!) + 1
    runs.push({ log, run: { fromOffset, endOffset, batches: all.pick(picks.slice(from, to)), bytes } })
  }
  return runs
}

/** Sorts runs by partition and offset, and divides them between batches into at most `count` lists of about the same size. */
export function divided(runs: readonly PlannedRun[], count: number): PlannedRun[][] {
  const share = bytesOf(runs) / count
  const lists: PlannedRun[][] = [[]]
  let bytes = 0
  for (const { log, run } of runs.toSorted(inTableOrder)) {
    let rest = run
    for (let i = 0, from = 0; count > 1 && i < run.batches.length; bytes += run.batches.weight(i++)) {
      if (lists.length === count || bytes < share * lists.length) continue
      const [head, tail] = splitRun(rest, i - from)
      if (head !== null) lists.at(-1)!.push({ log, run: head })
      lists.push([])
      rest = tail
      from = i
    }
    lists.at(-1)!.push({ log, run: rest })
  }
  return lists
}

export function inTableOrder(a: PlannedRun, b: PlannedRun): number {
  return a.log.partition - b.log.partition || a.run.fromOffset - b.run.fromOffset
}

function bytesOf(runs: readonly PlannedRun[]): number {
  return runs.reduce((sum, { run }) => sum + run.bytes, 0)
}
