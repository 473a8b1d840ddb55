/** All that a Kafka client finds in the topics of a broker. */
import kafkajs from 'kafkajs'
import { TopicClient } from '../readers/support.ts'
import type { Site } from './site.ts'

export interface TopicContents {
  readonly configs: Readonly<Record<string, string>>
  /** The committed records of each partition, with their offsets, timestamps and headers. */
  readonly partitions: readonly (readonly unknown[])[]
}

export type Contents = Readonly<Record<string, TopicContents>>

export async function contentsOf(site: Site, without: readonly string[] = []): Promise<Contents> {
  const names = (await site.side.admin.listTopics()).filter(name => !name.startsWith('__') && !without.includes(name))
  const contents: Record<string, TopicContents> = {}
  for (const name of names.sort()) contents[name] = { configs: await ownConfigs(site, name), partitions: await partitionsOf(site, name) }
  return contents
}

export async function partitionsOf({ broker, side }: Site, topic: string): Promise<unknown[][]> {
  const bounds = await side.bounds(topic)
  const client = await TopicClient.connect(broker)
  try {
    const partitions: unknown[][] = []
    for (const [partition, [start]] of bounds.entries()) partitions.push((await client.consumeCommitted(topic, partition, start)).records)
    return partitions
  } finally {
    client.close()
  }
}

export async function ownConfigs({ side }: Site, name: string): Promise<Record<string, string>> {
  const request = { resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name }], includeSynonyms: false }
  const { configEntries } = (await side.admin.describeConfigs(request)).resources[0]!
  const own = configEntries.filter(({ configSource }) => configSource === kafkajs.ConfigSource.TOPIC_CONFIG)
  return Object.fromEntries(own.map(({ configName, configValue }) => [configName, configValue]))
}
