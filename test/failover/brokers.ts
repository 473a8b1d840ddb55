/** The three brokers of a run: Bayou, or Apache Kafka for comparison. Their files go to `folder`. */
import { randomInt } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runToEnd } from '../../bench/peers/processes.ts'
import { freePort } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { newestKafkaClassPath } from '../conformance/newest-kafka.ts'
import { StoreLink } from './store-link.ts'
import { SupervisedBroker } from './supervised-broker.ts'

const IDS = [0, 1, 2]
const program = join(import.meta.dirname, '../../bin/bayou.js')
/** So that faults meet flushes and checkpoints. All other settings are the defaults. */
const settings = ['--table-flush-interval-ms', '5000', '--lane-checkpoint-interval-ms', '5000']

/** The URL of the store of the brokers. */
export function storeIn(minio: RunningMinio): string {
  return `s3://${minio.bucket}/failover`
}

/** Each has its own link to the store. They are not started yet. */
export function bayouBrokers(minio: RunningMinio, folder: string): Promise<SupervisedBroker[]> {
  const brokers = IDS.map(async id => {
    const link = new StoreLink()
    const env = { ...minio.env, AWS_ENDPOINT_URL: await link.listen(minio.endpoint) }
    const address = await lowAddress()
    const own = ['--node-id', String(id), '--listen', address, '--http', '127.0.0.1:0', '--log-format', 'json']
    const command = [process.execPath, program, 'serve', '--store', storeIn(minio), ...own, ...settings]
    return new SupervisedBroker({ id, address, link, command, env, folder, readyText: '"msg":"ready"', stopCode: 0 })
  })
  return Promise.all(brokers)
}

/** Each is a controller too. They are not started yet. */
export async function kafkaBrokers(folder: string): Promise<SupervisedBroker[]> {
  const jvm = ['-Xmx400m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.logFile=System.out']
  jvm.push('-cp', await newestKafkaClassPath())
  const controllers = await Promise.all(IDS.map(lowAddress))
  const brokers = IDS.map(async id => {
    const address = await lowAddress()
    const file = join(folder, `kafka-${id}.properties`)
    const properties = [
      'process.roles=broker,controller',
      `node.id=${id}`,
      `controller.quorum.voters=${controllers.map((controller, i) => `${i}@${controller}`).join()}`,
      `listeners=PLAINTEXT://${address},CONTROLLER://${controllers[id]}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${join(folder, `kafka-${id}`)}`,
      'log.cleaner.dedupe.buffer.size=4000000',
      'min.insync.replicas=2',
      'offsets.topic.num.partitions=2',
      'transaction.state.log.num.partitions=2',
      'leader.imbalance.check.interval.seconds=5',
    ]
    writeFileSync(file, properties.join('\n'))
    await runToEnd('java', [...jvm, 'kafka.tools.StorageTool', 'format', '-t', 'failover', '-c', file], { timeoutMs: 180_000 })
    const command = ['java', ...jvm, 'kafka.Kafka', file]
    return new SupervisedBroker({ id, address, link: null, command, env: {}, folder, readyText: 'Kafka Server started', stopCode: 143 })
  })
  return await Promise.all(brokers)
}

/** With a free port below those that the system hands out, so that no other socket gets it while its broker is down. */
function lowAddress(): Promise<string> {
  return freePort(randomInt(20_000, 32_000)).then(port => `127.0.0.1:${port}`, lowAddress)
}
