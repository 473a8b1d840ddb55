/** The release of Apache Kafka that Bayou follows, as a reference for tests. Needs Maven and a JDK. */
import { join } from 'node:path'
import { kafkaStarter } from '../../bench/peers/kafka.ts'
import { mavenClassPath } from '../../bench/peers/maven-jars.ts'
import type { Target } from '../../bench/target.ts'

/** Installs the jars if they are missing. */
export function newestKafkaClassPath(): Promise<string> {
  return mavenClassPath(join(import.meta.dirname, 'kafka-4.4/pom.xml'), 'kafka-4.4', console.log)
}

/** Starts a broker with these settings. Its internal topics have one partition each. */
export async function startNewestKafka(settings: Readonly<Record<string, string>>): Promise<Target> {
  return await kafkaStarter(await newestKafkaClassPath(), {
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    // On a busy machine the broker would be fenced.
    'broker.session.timeout.ms': '60000',
    ...settings,
  })()
}
