/** The transactions that have been open for long at one coordinator. */
import type { AdminParts } from './parts.ts'

/** Shorter transactions are normal work, and are never named. */
const LONG_MS = 10_000

export interface LongTransaction {
  readonly id: string
  readonly ageMs: number
  readonly timeoutMs: number
  readonly topics: readonly string[]
}

export async function transactionsReport({ broker }: AdminParts): Promise<LongTransaction[]> {
  const nowMs = broker.env.clock.now()
  return Array.from(broker.transactions.openBefore(nowMs - LONG_MS), ({ transactionalId, startMs, timeoutMs, partitions }) => ({
    id: transactionalId,
    ageMs: nowMs - startMs,
    timeoutMs,
    topics: [...partitions.keys()],
  }))
}
