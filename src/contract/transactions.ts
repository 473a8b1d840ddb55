/** Routes for open transactions. */
import { z } from 'zod'
import { kafkaString, partition } from './route.ts'
import type { Routes } from './route.ts'

const openTransaction = z.object({
  id: z.string().describe('The transactional id.'),
  ageMs: z.number(),
  timeoutMs: z.int().describe('Transaction timeout in milliseconds. The coordinator aborts the transaction at this age.'),
  topics: z.array(z.object({ name: z.string(), partitions: z.array(partition) })),
})
export type OpenTransaction = z.infer<typeof openTransaction>

export const transactionRoutes = {
  'GET /transactions': {
    id: 'listTransactions',
    summary: 'List open transactions, oldest first',
    exposes: 'view',
    input: z.strictObject({}),
    output: z.object({ transactions: z.array(openTransaction) }),
  },
  'POST /transactions/:transaction/abort': {
    id: 'abortTransaction',
    summary: 'Abort the open transaction of a transactional id, and fence its producer',
    exposes: 'change',
    input: z.strictObject({ transaction: kafkaString }),
    output: openTransaction,
  },
} as const satisfies Routes
