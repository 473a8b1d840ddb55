/** Tracks where the table of a topic ends in each partition, and how much of the topic is not in it yet. */
import { appendedAppId, flushAppId } from '../delta/app-ids.ts'
import type { CommitOutcome, TableChange, TxnStep } from '../delta/change.ts'
import { gapSteps } from '../delta/gaps.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Env } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { TopicLogConfig } from '../partition/types.ts'
import { retry } from '../tasks/retry.ts'
import type { Scope } from '../tasks/scope.ts'
import type { Offset, ShardId, TopicId } from '../types.ts'
import type { ColumnPath } from '../values/value-fields.ts'
import type { CommittedFile, CommittedFiles } from './committed-files.ts'
import { completeBelow } from './flush-plan.ts'
import type { FlushPlan } from './flush-plan.ts'
import type { TypedEncoding } from './typed-encoding.ts'

/** A topic, or a shard of a split topic, as flushes see it. */
export interface FlushedShard {
  /** The id of the shard. */
  readonly id: ShardId
  readonly topicId: TopicId
  /** Whether other shards write to the same table. */
  readonly isSplit: boolean
  readonly name: string
  readonly config: TopicLogConfig
  readonly logs: readonly StoredPartitionLog[]
  readonly table: DeltaTable
  /** Creates the table if it does not exist. Throws StoreError or DeltaError. */
  ensureTable(): Promise<void>
  /** Closed when the topic is deleted or moves to another broker, or this process stops. No work on the table begins after that. */
  readonly scope: Scope
  readonly encoding: TypedEncoding
  readonly committedFiles: CommittedFiles
  /** To be called after each commit of a flush, with those of its files that are still in memory. */
  committed(files: readonly CommittedFile[]): void
  /** Widens these BIGINT columns to DOUBLE, if possible. Files with the old type then conflict, and are written again. Never rejects. */
  widen(columns: readonly ColumnPath[]): Promise<void>
  /** The same with the format `auto`, for the `wishMark`s of files. */
  swapFor(wishes: readonly string[]): Promise<void>
  /** Reads the journal. Returns false if another broker has taken over or the topic is deleted: then lane objects are gone for a good reason. */
  isStillLed(): Promise<boolean>
  /**
   * Called after each flush with the bytes in the lanes that no flush can take now, because a transaction is open. Infinity if the flush took
   * nothing: it failed, or everything waits for open transactions.
   */
  heldBack(bytes: number): void
}

/** Version of the table's transaction for each partition; null if the table has none. */
export type Txns = ReadonlyMap<StoredPartitionLog, number | null>

/** Bytes of batches in one commit, roughly, because its files are held in memory. The rest follows in the next commit. */
const COMMIT_BYTES_MAX = 32 * 1024 * 1024
/**
 * The same limit for one shard's part of the joint commit of a split topic's shards. It is larger, because a joint commit takes over twice
 * as long and a split must not slow a topic down.
 */
const PART_BYTES_MAX = 4 * COMMIT_BYTES_MAX
/** Up to this many partitions, every flush lists the end offsets of all of them. */
const END_OFFSETS_MAX = 100

/**
 * Commits to the table of a topic, and repeats the change until its outcome is known: an unknown one may land later. If the topic is closed
 * already, sends nothing, so that the files of the change may be deleted. Throws as `whileLed`; then the files must stay.
 */
export async function commitWhileLed(
  shard: FlushedShard,
  env: Env,
  change: TableChange,
  report?: (error: unknown) => void,
): Promise<CommitOutcome | { readonly kind: 'closed' }> {
  if (shard.scope.isClosed) return { kind: 'closed' }
  const commit = async (): Promise<CommitOutcome> => {
    // Another shard has probably committed, and a read is cheaper than a lost write.
    if (shard.isSplit) await shard.table.catchUp(0)
    return await shard.table.commit(change)
  }
  return await whileLed(shard, env, commit, report)
}

/**
 * Repeats a task until the store answers, as long as the topic is led here. Calls `report` before each repetition. Throws other errors, and
 * the last error when it gives up.
 */
export function whileLed<T>({ scope }: FlushedShard, env: Env, task: () => Promise<T>, report?: (error: unknown) => void): Promise<T> {
  return retry(env, task, { signal: scope.signal, onRetry: report, delayMs: 100, delayMaxMs: 10_000 })
}

/** Throws a StoreError if the topic is closed. */
export function assertLed({ scope, name }: Pick<FlushedShard, 'scope' | 'name'>): void {
  if (scope.isClosed) throw new StoreError('unavailable', `the topic ${name} was deleted or has another leader`)
}

export function commitBytesMax(shard: FlushedShard): number {
  return Math.max(Math.min(shard.config.flushBytes, shard.isSplit ? PART_BYTES_MAX : COMMIT_BYTES_MAX), 1)
}

/**
 * The unflushed bytes of a shard. Here and in the budgets of flushes, a batch counts with its weight: its size, or more if it is compressed
 * unusually well (`partition/batch-list.ts`).
 */
export function unflushedBytes(shard: FlushedShard): number {
  let bytes = 0
  for (const log of shard.logs) bytes += log.unflushedWeight
  return bytes
}

/** Unflushed bytes, without those that open transactions hold back. */
export function flushableBytes(shard: FlushedShard): number {
  let bytes = 0
  for (const log of shard.logs) bytes += log.flushableBytes
  return bytes
}

/** The unflushed bytes of a log that open transactions hold back, as the lanes store them. */
export function heldBackBytes(log: StoredPartitionLog): number {
  if (log.flushableBytes === log.unflushedWeight) return 0
  const { batches } = log
  const end = batches.firstAtOrAfter(log.stableEnd)
  let bytes = log.unflushedBytes
  for (let number = batches.firstAtOrAfter(log.tableEnd); number < end; number++) bytes -= batches.batchBytes(number)
  return bytes
}

/** Caches the app ids. Otherwise a new string would be built and hashed several times for each partition and flush. */
const appIds = new WeakMap<StoredPartitionLog, string>()
const appendedAppIds = new WeakMap<StoredPartitionLog, string>()

/** `txn.appId` of the flushes of a partition. */
export function appIdOf(shard: FlushedShard, log: StoredPartitionLog): string {
  return appIds.getOrInsertComputed(log, () => flushAppId(shard.topicId, log.partition))
}

export function txnOf(shard: FlushedShard, log: StoredPartitionLog): number | null {
  return shard.table.snapshot.txn(appIdOf(shard, log)) ?? null
}

/** The end of the last offset reservation for appended rows that the table has settled; 0 if there is none. */
export function settledEnd(shard: FlushedShard, log: StoredPartitionLog): Offset {
  const appId = appendedAppIds.getOrInsertComputed(log, () => appendedAppId(shard.topicId, log.partition))
  return shard.table.snapshot.txn(appId) ?? 0
}

/**
 * Returns the `txn` versions that the plan assumes for the partitions that it moves; `previous` is a plan that is committed first. If
 * another broker has flushed since the last `adoptFlushed`, the plan repeats that broker's rows. The version is then where the plan begins
 * and not where the table ends, so that the commit is a conflict (P4).
 */
export function txnsOf(shard: FlushedShard, { ends }: FlushPlan, previous: FlushPlan | null = null): Txns {
  const assumed = (log: StoredPartitionLog): number | null => {
    const txn = txnOf(shard, log)
    return txn === null ? null : Math.min(txn, log.tableEnd)
  }
  return new Map(Array.from(ends.keys(), log => [log, previous?.ends.get(log) ?? assumed(log)]))
}

/**
 * By partition, the offset below which the table has every record once the plan is committed. Returns undefined for a topic of many
 * partitions if the `txn` actions of the table say the same, which they do unless a transaction of a producer is left out.
 */
export function endOffsetsOf({ logs }: Pick<FlushedShard, 'logs'>, { ends }: FlushPlan): readonly Offset[] | undefined {
  const count = logs.reduce((greatest, { partition }) => Math.max(greatest, partition + 1), 0)
  const completeIn = logs.some(({ endedTransactions }) => endedTransactions.length > 0) ? completeBelow(logs, ends) : null
  if (completeIn === null && count > END_OFFSETS_MAX) return undefined
  const endOf = (log: StoredPartitionLog): Offset => ends.get(log) ?? log.tableEnd
  const offsets = Array.from({ length: count }, () => 0)
  for (const log of logs) offsets[log.partition] = (completeIn ?? endOf)(log)
  return count > END_OFFSETS_MAX && logs.every(log => offsets[log.partition] === endOf(log)) ? undefined : offsets
}

/**
 * Returns `txn` steps that store the offsets of `endOffsetsOf` in the table. They record each partition's *gap*: the range below the
 * table's end in which committed records are still missing. Empty unless this flush or the previous one leaves out a producer's
 * transaction.
 */
export function gapsOf(shard: FlushedShard, { ends }: FlushPlan): TxnStep[] {
  // Includes partitions that the plan does not move, because the plan may close their gap.
  const logs = shard.logs.filter(({ endedTransactions }) => endedTransactions.length > 0)
  if (logs.length === 0) return []
  const completeIn = completeBelow(shard.logs, ends)
  return logs.flatMap(log => gapSteps(shard.table.snapshot, appIdOf(shard, log), completeIn(log), ends.get(log) ?? log.tableEnd))
}

/**
 * Marks as flushed what the table already has, including flushes of other brokers. Needed after a recovery and after a conflict. Returns a
 * partition of which the table has more than is durable here, because a successor has flushed or lanes were lost; null if there is none.
 */
export function adoptFlushed(shard: FlushedShard): StoredPartitionLog | null {
  let ahead: StoredPartitionLog | null = null
  const ends = new Map<StoredPartitionLog, Offset>()
  for (const log of shard.logs) {
    const { offset, source } = shard.table.flushedOffset(appIdOf(shard, log), log.partition, at => log.batches.isReserved(at))
    if (Math.max(source === 'txn' ? offset : 0, settledEnd(shard, log)) > log.durableEnd) ahead = log
    // Usually the table ends where the unflushed batches begin, and nothing changes.
    else if (offset !== log.flushedOffset || offset !== log.tableEnd || log.unflushedBytes === 0) ends.set(log, offset)
  }
  for (const _ of markInTable(shard, ends)) continue
  return ahead
}

/** Moves the end of the table to `ends` and marks as flushed what is complete then, one partition per step. */
export function* markInTable(shard: FlushedShard, ends: ReadonlyMap<StoredPartitionLog, Offset>): Generator<void, void> {
  const hasTransactions = shard.logs.some(({ endedTransactions }) => endedTransactions.length > 0)
  const completeIn = hasTransactions ? completeBelow(shard.logs, ends) : null
  for (const log of completeIn === null ? ends.keys() : shard.logs) {
    const end = Math.max(ends.get(log) ?? 0, log.tableEnd)
    log.markFlushed(completeIn?.(log) ?? end, end)
    yield
  }
}
