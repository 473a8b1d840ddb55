/** The scripts of Kafka's bin/ folder. Maven has only the jars, so each script is a line that starts the tool's class. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mavenClassPath } from '../../bench/peers/maven-jars.ts'

const classes = {
  'kafka-topics.sh': 'org.apache.kafka.tools.TopicCommand',
  'kafka-configs.sh': 'org.apache.kafka.tools.ConfigCommand',
  'kafka-acls.sh': 'org.apache.kafka.tools.AclCommand',
  'kafka-consumer-groups.sh': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'kafka-share-groups.sh': 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
  'kafka-streams-groups.sh': 'org.apache.kafka.tools.streams.StreamsGroupCommand',
  'kafka-transactions.sh': 'org.apache.kafka.tools.TransactionsCommand',
  'kafka-reassign-partitions.sh': 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  'kafka-console-producer.sh': 'org.apache.kafka.tools.ConsoleProducer',
  'kafka-console-share-consumer.sh': 'org.apache.kafka.tools.consumer.ConsoleShareConsumer',
  'kafka-storage.sh': 'kafka.tools.StorageTool',
  'kafka-server-start.sh': 'kafka.Kafka',
}

/** Returns the class path. */
export async function installKafkaTools(bin: string): Promise<string> {
  const classPath = await mavenClassPath(join(import.meta.dirname, 'pom.xml'), 'kafka-tools', console.log)
  const mirrorJars = await mavenClassPath(join(import.meta.dirname, 'mirror-pom.xml'), 'mirror-maker', console.log)
  const install = (script: string, jars: string, name: string): void => {
    const java = `java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx256m -cp '${jars}'`
    writeFileSync(join(bin, script), `#!/bin/sh\nexec ${java} ${name} "$@"\n`, { mode: 0o755 })
  }
  for (const [script, name] of Object.entries(classes)) install(script, classPath, name)
  install('connect-mirror-maker.sh', mirrorJars, 'org.apache.kafka.connect.mirror.MirrorMaker')
  return classPath
}
