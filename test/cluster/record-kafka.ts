/**
 * Records the responses of two brokers of Apache Kafka for `two-brokers.test.ts`. Needs Maven and a JDK.
 *
 *   node test/cluster/record-kafka.ts
 */
import { writeFile } from 'node:fs/promises'
import { freePort } from '../../scripts/minio.ts'
import { startNewestKafka } from '../conformance/newest-kafka.ts'
import { RawClient } from '../support/raw-client.ts'
import { askTwoBrokers, recordedFile } from './two-brokers.ts'

const shared = {
  'controller.quorum.voters': `1@127.0.0.1:${await freePort()}`,
  'initial.broker.registration.timeout.ms': '180000',
}
const brokers = await Promise.all([startNewestKafka(shared), startNewestKafka({ ...shared, 'node.id': '2', 'process.roles': 'broker' })])
try {
  const lines = await askTwoBrokers(await RawClient.connect(brokers[0].address), await RawClient.connect(brokers[1].address))
  await writeFile(recordedFile, `${lines.join('\n')}\n`)
} finally {
  await Promise.all(brokers.map(broker => broker.kill()))
}
