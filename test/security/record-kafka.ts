/**
 * Runs `request-grid.ts` against Apache Kafka, and writes kafka-responses.txt. Needs Java and Maven.
 *
 *   node test/security/record-kafka.ts
 */
import { writeFileSync } from 'node:fs'
import { startNewestKafka } from '../conformance/newest-kafka.ts'
import { formatOutcomes, gridUsers, recordedFile, runGrid } from './request-grid.ts'
import { AUTHORIZER, PASSWORD } from './support.ts'

const users = ['admin', ...gridUsers].map(user => `user_${user}="${PASSWORD}"`).join(' ')
const kafka = await startNewestKafka({
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="${PASSWORD}" ${users};`,
  'authorizer.class.name': AUTHORIZER,
  // The broker is anonymous to its controller.
  'super.users': 'User:admin;User:ANONYMOUS',
})
try {
  writeFileSync(recordedFile, formatOutcomes(await runGrid(kafka.address)))
} finally {
  await kafka.kill()
}
