/** The routes that need nothing but Kafka. */
import { groupOperations } from './groups.ts'
import { recordOperations } from './records.ts'
import { securityOperations } from './security.ts'
import { topicOperations } from './topics.ts'
import { transactionOperations } from './transactions.ts'
import { upgradeOperations } from './upgrade.ts'

export const kafkaOperations = {
  ...topicOperations,
  ...groupOperations,
  ...transactionOperations,
  ...securityOperations,
  ...recordOperations,
  ...upgradeOperations,
}
