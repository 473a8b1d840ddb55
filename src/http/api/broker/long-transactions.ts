/** Names the open transactions that hold back records, for SQL, tables and the doctor. It makes no request to the store. */
import { topicByName } from '../../../../storage/journal/state.ts'
import type { Finding } from '../../../doctor/finding.ts'
import { TRANSACTIONS_TOPIC } from '../../../topics/topic-names.ts'
import { transactionText } from '../kafka/transactions.ts'
import type { BrokerContext } from './context.ts'
import { askAll } from './reports.ts'
import type { LongTransaction } from './transactions-report.ts'

/** The default `transaction.timeout.ms` of most clients. */
const OVERDUE_MS = 60_000
/** A query waits no longer than this for a broker that hangs. */
const ANSWER_MS = 1000

/** Returns the oldest long transaction of each topic that has one. */
export async function longTransactions({ parts }: BrokerContext): Promise<Map<string, LongTransaction>> {
  const oldest = new Map<string, LongTransaction>()
  if (topicByName(parts.broker.journal.state, TRANSACTIONS_TOPIC) === null) return oldest
  for (const transaction of (await askAll(parts, 'transactions', '', ANSWER_MS)).flatMap(({ report }) => report ?? []))
    for (const topic of transaction.topics) if (transaction.ageMs > (oldest.get(topic)?.ageMs ?? 0)) oldest.set(topic, transaction)
  return oldest
}

export function transactionWarnings(topic: string, long: ReadonlyMap<string, LongTransaction>, context: BrokerContext): string[] {
  const transaction = long.get(topic)
  if (transaction === undefined) return []
  return [`The table of ${topic} is missing records that are blocked by ${shown(transaction, context)}. See bayou transactions list`]
}

export async function transactionFindings(context: BrokerContext): Promise<Finding[]> {
  return [...(await longTransactions(context))]
    .filter(([, { ageMs }]) => ageMs >= OVERDUE_MS)
    .map(([topic, transaction]) => ({
      id: 'transaction.open',
      severity: 'warning',
      subject: `topic ${topic}`,
      message: `Table flushes and read_committed consumers are blocked by ${shown(transaction, context)}.`,
      advice: `The transaction times out after ${Math.round(transaction.timeoutMs / 1000)} s. If its producer is hung or no longer running, abort it with bayou transactions abort.`,
    }))
}

/** Every reader of the topic learns of the transaction, but its id needs a right of its own. */
function shown({ id, ageMs }: LongTransaction, { caller }: BrokerContext): string {
  return transactionText({ id: caller.may({ operation: 'DESCRIBE', type: 'TRANSACTIONAL_ID', name: id }) ? id : null, ageMs })
}
