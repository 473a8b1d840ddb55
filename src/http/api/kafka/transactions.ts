/** Lists and aborts open transactions. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { InitProducerId } from '../../../../protocol/messages/22-init-producer-id.ts'
import { DescribeTransactions } from '../../../../protocol/messages/65-describe-transactions.ts'
import { ListTransactions } from '../../../../protocol/messages/66-list-transactions.ts'
import { TRANSIENT, ask, check, inChunks } from '../../../calls/calls.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { OpenTransaction, transactionRoutes } from '../../../contract/transactions.ts'
import type { Context, Operations } from '../../../calls/context.ts'

const PER_REQUEST = 100
const ENDING: ReadonlySet<number> = new Set([...TRANSIENT, KafkaError.CONCURRENT_TRANSACTIONS])

export const transactionOperations: Operations<keyof typeof transactionRoutes> = {
  'GET /transactions': async (_, context) => ({ transactions: await openTransactions(context) }),

  async 'POST /transactions/:transaction/abort'({ transaction: id }, context) {
    const [open] = await openAmong(context, [id])
    if (open === undefined)
      throw new ApiError(
        404,
        'NO_OPEN_TRANSACTION',
        `${id} has no open transaction`,
        'Run bayou transactions list to see the open transactions.',
      )
    // As for a new producer of the id, the coordinator aborts in all partitions, and the old producer can no longer commit.
    const request = { transactionalId: id, transactionTimeoutMs: open.timeoutMs, producerId: -1, producerEpoch: -1 }
    check(await ask(context, InitProducerId, 4, request, ENDING), `transaction ${id}`)
    return open
  },
}

/** Returns the open transactions of the cluster that the caller may see, oldest first. */
export async function openTransactions(context: Context, olderThanMs = -1): Promise<OpenTransaction[]> {
  const listed = await ask(context, ListTransactions, 1, { stateFilters: ['Ongoing'], producerIdFilters: [], durationFilter: olderThanMs })
  check(listed, 'transactions')
  const ids = new Set(listed.transactionStates.map(({ transactionalId }) => transactionalId))
  const open: OpenTransaction[] = []
  for (const some of inChunks([...ids], PER_REQUEST)) open.push(...(await openAmong(context, some)))
  return open.sort((a, b) => b.ageMs - a.ageMs)
}

/** `id` is null for a caller who may not see it. */
export function transactionText({ id, ageMs }: { readonly id: string | null; readonly ageMs: number }): string {
  return `${id === null ? 'a transaction' : `transaction ${id}`}, open for ${Math.round(ageMs / 1000)} s`
}

async function openAmong(context: Context, transactionalIds: string[]): Promise<OpenTransaction[]> {
  const { transactionStates } = await ask(context, DescribeTransactions, 0, { transactionalIds })
  return transactionStates.flatMap(found => {
    if (found.errorCode !== KafkaError.TRANSACTIONAL_ID_NOT_FOUND) check(found, `transaction ${found.transactionalId}`)
    if (found.transactionState !== 'Ongoing') return []
    return {
      id: found.transactionalId,
      ageMs: Math.max(0, context.clock.now() - found.transactionStartTimeMs),
      timeoutMs: found.transactionTimeoutMs,
      topics: found.topics.map(({ topic, partitions }) => ({ name: topic, partitions: [...partitions] })),
    }
  })
}
