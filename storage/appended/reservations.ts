/**
 * Offsets that are reserved for appended rows. A partition's high watermark stops before a reservation until it is settled, that is, until
 * the rows are in the table or never will be. A hand-over advances a Delta transaction (`txn` action) of each partition to the end of its
 * reservation, so committing only these transactions also decides the reservation.
 */
import type { TxnStep } from '../delta/change.ts'
import { appendedAppId } from '../delta/app-ids.ts'
import { StoreError } from '../objects/object-store.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { AppendedDependencies, AppendedShard, Offsets, Wanted } from './types.ts'

/** Reserves offsets in local logs and returns the first offsets. The caller must settle them. Throws StoreError if a log is closed. */
export async function reserve(shard: AppendedShard, wanted: readonly Wanted[], { env }: AppendedDependencies): Promise<Offsets> {
  const firstOffsets: [number, number][] = []
  const timeSlice = new TimeSlice(env.clock)
  for (const { partition, rows, from } of wanted) {
    if (timeSlice.isOver) await timeSlice.next()
    const log = shard.partition(partition)!
    if (log.endCheck !== null) await log.endCheck()
    const first = Math.max(log.logEndOffset, from)
    if (log.refusal !== null || log.endCheck !== null) throw closed()
    log.reserve(first + rows)
    firstOffsets.push([partition, first])
  }
  return firstOffsets
}

/** Resolves when all reservations are durable. No commit may name them before, because a successor would assign their offsets again (P2). */
export async function durable({ logs }: AppendedShard): Promise<void> {
  for (const log of logs) {
    const { unsettled } = log
    if (unsettled !== null && (await new Promise(resolve => log.whenDurable(unsettled.lastOffset, resolve))) !== 'durable') throw closed()
  }
}

/** Whether a reservation holds back the high watermark of a partition. */
export function isUnsettled({ logs }: AppendedShard): boolean {
  return logs.some(({ unsettled }) => unsettled !== null)
}

export function unsettledEnds({ logs }: AppendedShard): Offsets {
  return logs.flatMap(({ partition, unsettled }) => (unsettled === null ? [] : [[partition, unsettled.lastOffset + 1] as const]))
}

export function logEndsOf({ logs }: AppendedShard): Offsets {
  return logs.map(({ partition, logEndOffset }) => [partition, logEndOffset])
}

/** Returns the transaction steps that decide the reservations ending at `ends`, except those that the table already has. */
export function stepsTo({ topicId, table }: AppendedShard, ends: Offsets): TxnStep[] {
  return ends.flatMap(([partition, to]) => {
    const appId = appendedAppId(topicId, partition)
    const from = table.snapshot.txn(appId) ?? null
    return (from ?? 0) >= to ? [] : [{ appId, from, to }]
  })
}

/**
 * Commits the missing transaction steps of durable reservations. Their hand-over can then no longer commit: the offsets become a gap, and
 * the rows wait for the next hand-over. Returns false if the table is suspended. Throws StoreError, DeltaError.
 */
export async function decide(shard: AppendedShard, ends: Offsets, { env }: AppendedDependencies): Promise<boolean> {
  for (let txns = stepsTo(shard, ends); txns.length > 0; txns = stepsTo(shard, ends)) {
    const outcome = await shard.table.commit({ commitId: env.uuid(), operation: 'STREAMING UPDATE', adds: [], removes: [], txns })
    if (outcome.kind === 'suspended') break
  }
  shard.committedFiles.keep([])
  return stepsTo(shard, ends).length === 0
}

function closed(): StoreError {
  return new StoreError('unavailable', 'the partition is closed')
}
