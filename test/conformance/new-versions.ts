/**
 * Compares Bayou with a running Apache Kafka 4.4: APIs, features, configs and defaults. Then runs tests that Bayou passes against Kafka, which
 * shows that they expect the right things. Not in CI; needs Maven and a JDK.
 *
 *   node --test test/conformance/new-versions.ts
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { kafkaApis } from '../../scripts/kafka-apis.ts'
import { kafkaSetting } from '../../src/config/kafka-settings.ts'
import { createTopic, useBroker } from '../api/support.ts'
import { RawClient } from '../support/raw-client.ts'
import { startNewestKafka } from './newest-kafka.ts'

const DEFAULT_CONFIG = 5
/** Defaults that differ on purpose, or only in the order of a list; docs/CONFIG.md has ours. */
const OTHER_DEFAULTS: Readonly<Record<string, readonly string[]>> = {
  broker: [
    'group.streams.max.size',
    'listener.security.protocol.map',
    'max.connections',
    'queued.max.request.bytes',
    'sasl.enabled.mechanisms',
    'ssl.keystore.type',
    'ssl.truststore.type',
  ],
  topic: ['retention.ms'],
}

const kafka = await startNewestKafka({
  'group.initial.rebalance.delay.ms': '0',
  'group.share.min.record.lock.duration.ms': '1000',
  'errors.deadletterqueue.auto.create.topics.enable': 'true',
})
const reference = await RawClient.connect(kafka.address)
const subject = useBroker(['--node-id=1'])
after(async () => {
  reference.close()
  await kafka.kill()
})

const askBoth = <T>(ask: (client: RawClient) => Promise<T>): Promise<[T, T]> => Promise.all([ask(subject.client), ask(reference)])

test("the list of Kafka's APIs is right, and the features have Kafka's levels", async () => {
  const [ours, theirs] = await askBoth(client => client.send(ApiVersions, 4, { clientSoftwareName: 'test', clientSoftwareVersion: '1' }))
  for (const { apiKey, maxVersion } of theirs.apiKeys)
    assert.equal(kafkaApis.find(({ key }) => key === apiKey)?.versions[1], maxVersion, `API ${apiKey}`)
  for (const { name, maxVersionLevel } of ours.finalizedFeatures)
    assert.equal(maxVersionLevel, theirs.finalizedFeatures.find(feature => feature.name === name)?.maxVersionLevel, name)
})

for (const [kind, resourceType] of Object.entries({ topic: 2, broker: 4, subscription: 16, group: 32 })) {
  test(`the configs of a ${kind} have Kafka's defaults`, async t => {
    const [ours, theirs] = await askBoth(async client => {
      const resourceName = kind === 'broker' ? '1' : (await createTopic(client, { waits: true })).name
      const resources = [{ resourceType, resourceName, configurationKeys: null }]
      return (await client.send(DescribeConfigs, 4, { resources, includeSynonyms: false, includeDocumentation: false })).results[0]!.configs
    })
    assert.ok(ours.length > 0 && theirs.length > 0)
    const different = theirs.filter(({ name, value, configSource }) => {
      const own = ours.find(config => config.name === name)
      // Most settings of Kafka's broker have no meaning here, but a file that has them must be understood.
      if (own === undefined) return kind !== 'broker' || kafkaSetting(name, value) === null
      if (value === null || own.value === value || configSource !== DEFAULT_CONFIG || own.configSource !== DEFAULT_CONFIG) return false
      t.diagnostic(`${name}: ${own.value}; Kafka: ${value}`)
      return true
    })
    assert.deepEqual(different.map(({ name }) => name).toSorted(), OTHER_DEFAULTS[kind] ?? [])
  })
}

for (const file of ['every-version.ts', '../api/share-groups.test.ts', '../api/dead-letters.test.ts']) {
  test(`Kafka passes ${file}`, async () => {
    // With the context of this run, the child would skip its tests.
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, KAFKA: kafka.address, TEST_KAFKA: kafka.address }
    const args = ['--test', '--test-force-exit', join(import.meta.dirname, file)]
    await new Promise<void>((resolve, reject) => {
      execFile(process.execPath, args, { env }, (error, report) => (error === null ? resolve() : reject(new Error(report))))
    })
  })
}
