/** The routes that need nothing but Kafka. */
import { groupOperations } from './groups.ts'
import { recordOperations } from './records.ts'
import { securityOperations } from './security.ts'
import { topicOperations } from './topics.ts'
import { transactionOperations } from './transactions.ts'

export const kafkaOperations = {
  ...topicOperations,
  ...groupOperations,
  ...transactionOperations,
  ...securityOperations,
  ...recordOperations,
}
