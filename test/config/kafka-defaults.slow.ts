/** Compares the defaults that Bayou and a real Apache Kafka 4.4 report in DescribeConfigs. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { kafkaStarter } from '../../bench/peers/kafka.ts'
import { mavenClassPath } from '../../bench/peers/maven-jars.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'

type Difference = readonly [kafka: string | null, bayou: string | null, noticed: string]

/** Each default that differs, with what an application notices of it. */
const differences: Record<keyof typeof resources, Record<string, Difference>> = {
  broker: {
    'sasl.enabled.mechanisms': [
      'GSSAPI',
      'SCRAM-SHA-256,SCRAM-SHA-512',
      'A client of a SASL listener needs SCRAM, and cannot use Kerberos.',
    ],
    'max.connections': ['2147483647', '10000', 'A further connection to the same broker is closed.'],
    'queued.max.request.bytes': ['-1', '134217728', 'Requests wait while the broker holds so many bytes of others.'],
    'group.streams.max.size': ['2147483647', '500', 'A further member of a streams group gets GROUP_MAX_SIZE_REACHED.'],
    'leader.imbalance.check.interval.seconds': ['300', '30', 'Leaders move sooner after a broker has joined, and clients follow them.'],
    listeners: ['PLAINTEXT://:9092', null, 'Only clients on the same machine can connect, until listen or listeners is set.'],
    'ssl.keystore.type': ['JKS', 'PEM', 'Nothing. The operator converts the key store of the broker.'],
    'ssl.truststore.type': ['JKS', 'PEM', 'Nothing. The operator converts the trust store of the broker.'],
    'log.retention.ms': [null, '-1', 'Records stay until a retention is set. Kafka has seven days in log.retention.hours.'],
    'log.roll.ms': [null, '604800000', 'Nothing: Kafka has the same time in log.roll.hours.'],
    'node.id': [null, '0', 'Nothing: Kafka needs an id to start.'],
  },
  topic: { 'retention.ms': ['604800000', '-1', 'Records stay until a retention is set.'] },
  group: {},
}

const resources = {
  broker: { resourceType: 4, resourceName: '1' },
  topic: { resourceType: 2, resourceName: 'orders' },
  group: { resourceType: 32, resourceName: 'billing' },
}
const STATIC_BROKER_CONFIG = 4
const DEFAULT_CONFIG = 5
const skip = unless(spawnSync('mvn', ['--version']).status === 0, 'needs Maven and a JDK')

/** The order of a list means nothing here, and an empty text is no value. */
const canonical = (value: string | null | undefined): string | null => value?.split(',').toSorted().join() || null

/** For a setting that the test has to give, this has the default behind it, or null. */
async function defaultsOf(address: string): Promise<Record<string, Map<string, string | null>>> {
  const client = await RawClient.connect(address)
  try {
    const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }]
    const request = { resources: Object.values(resources).map(one => ({ ...one, configurationKeys: null })), includeSynonyms: true }
    const results = await eventually('the configs', async () => {
      await client.send(CreateTopics, 5, { topics, timeoutMs: 30_000 })
      const response = await client.send(DescribeConfigs, 4, request)
      return response.results.every(({ errorCode }) => errorCode === 0) && response.results
    })
    const defaults = Object.entries(resources).map(([kind, { resourceType }]) => {
      const { configs } = results.find(result => result.resourceType === resourceType)!
      const values = configs.map(({ name, value, configSource, synonyms }) => [
        name,
        canonical(configSource === STATIC_BROKER_CONFIG ? synonyms.find(({ source }) => source === DEFAULT_CONFIG)?.value : value),
      ])
      return [kind, new Map(values)]
    })
    return Object.fromEntries(defaults)
  } finally {
    client.close()
  }
}

test('the defaults are those of Kafka, except for the listed ones', { skip }, async t => {
  const kafka = await kafkaStarter(await mavenClassPath(join(root, 'test', 'guides', 'pom.xml'), 'kafka-tools', console.log))()
  t.after(() => kafka.kill())
  const bayou = await startTestBroker({ store: 'memory:', args: ['--node-id', '1'] })
  t.after(() => bayou.kill())
  const [theirs, ours] = [await defaultsOf(kafka.address), await defaultsOf(bayou.address)]
  for (const [kind, listed] of Object.entries(differences)) {
    const shared = [...theirs[kind]!].filter(([name]) => ours[kind]!.has(name))
    // Most settings of Kafka's brokers are for disks, replicas and controllers, which Bayou lacks.
    assert.ok(shared.length >= (kind === 'broker' ? 120 : theirs[kind]!.size), `only ${shared.length} configs of a ${kind} are compared`)
    const found = shared.map(([name, value]) => [name, [value, ours[kind]!.get(name)]] as const).filter(([, [a, b]]) => a !== b)
    const expected = Object.entries(listed).map(([name, values]) => [name, values.slice(0, 2)])
    await t.test(kind, () => assert.deepEqual(Object.fromEntries(found), Object.fromEntries(expected)))
  }
})
