/** The operations that resources have, for the bit fields of KIP-430: bit n stands for AclOperation n. */
import { operations, operationsOn } from '../../security/acls.ts'
import type { Operation } from '../../security/acls.ts'

export const operationsOf = {
  topic: operationsOn.TOPIC,
  group: operationsOn.GROUP,
  // Kafka does not report DELETE on the cluster, although DeleteTopics honours it.
  cluster: operationsOn.CLUSTER.filter(operation => operation !== 'DELETE'),
} as const

/** What clients are told without an authorizer: everything is allowed. */
export const allOperations = {
  topic: bits(operationsOf.topic),
  group: bits(operationsOf.group),
  cluster: bits(operationsOf.cluster),
} as const

export const topicOperations = allOperations.topic

function bits(names: readonly Operation[]): number {
  return names.reduce((field, name) => field | (1 << operations[name]), 0)
}
