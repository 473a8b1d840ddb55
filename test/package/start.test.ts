/** `import { start } from 'bayou'`, which in a checkout resolves to the sources. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { start } from 'bayou'
import { Kafka, logLevel } from 'kafkajs'
import { engineInfo } from '../../storage/delta/schema.ts'
import { eventually } from '../support/broker.ts'
import { root } from '../support/source-scan.ts'
import { produce, scratch, valuesInTable, version } from './support.ts'

async function partitionsAt(address: string): Promise<Record<string, number>> {
  const admin = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  const { topics } = await admin.fetchTopicMetadata()
  await admin.disconnect()
  return Object.fromEntries(topics.filter(({ name }) => !name.startsWith('__')).map(({ name, partitions }) => [name, partitions.length]))
}

test('brokers in one process have their own ports, stores and settings', async () => {
  await using one = await start({ 'num.partitions': 3, 'log.retention.ms': 1000n, 'broker.rack': undefined })
  await using other = await start({ http: 'off' })
  await produce(one.address, 'a')
  assert.deepEqual(await partitionsAt(one.address), { orders: 3 })
  assert.deepEqual(await partitionsAt(other.address), {})
  assert.equal((await fetch(`${one.url}/health/ready`)).status, 200)
  assert.equal(other.url, null)
})

test('the stop writes the table and frees the ports, and the next start has the data', async () => {
  const store = scratch(after)
  const first = await start({ store })
  await produce(first.address, 'a')
  await produce(first.address, 'b')
  await Promise.all([first.stop(), first.stop()])
  assert.equal(await first.stopped, null)
  assert.deepEqual(valuesInTable(store).toSorted(), ['a', 'b'])
  await using second = await start({ store, listen: first.address, http: new URL(first.url).host })
  assert.deepEqual(await partitionsAt(second.address), { orders: 1 })
})

test('listeners and a file replace the defaults, and the arguments replace the file', async () => {
  const config = join(scratch(after), 'server.properties')
  writeFileSync(
    config,
    'listeners=A://127.0.0.1:0,B://localhost:0\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT\nnum.partitions=7\n',
  )
  await using broker = await start({ config, 'num.partitions': 2 })
  assert.deepEqual(Object.keys(broker.listeners), ['A', 'B'])
  await produce(broker.listeners.A, 'a')
  assert.deepEqual(await partitionsAt(broker.listeners.B), { orders: 2 })
})

test('a broker that is replaced stops by itself and says why', async () => {
  const store = scratch(after)
  await using first = await start({ store })
  await using second = await start({ store })
  assert.match((await first.stopped).message, /fenced/)
  await produce(second.address, 'a')
})

test('brokers with different ids on one store are a cluster', async () => {
  const store = scratch(after)
  await using first = await start({ store, 'node.id': 1 })
  await using second = await start({ store, 'node.id': 2 })
  await produce(first.address, 'a')
  await eventually('the topic on the other broker', async () => 'orders' in (await partitionsAt(second.address)))
})

test('a start that fails says why, and keeps no port', async () => {
  await assert.rejects(start({ numPartitions: 3 }), { name: 'ConfigError', message: /unknown setting .* did you mean num\.partitions\?/ })
  await assert.rejects(start({ 'num.partitions': 0 }), { name: 'ConfigError', message: /expected an integer from 1/ })
  await assert.rejects(start({ store: scratch(after), processes: 2 }), { name: 'ConfigError', message: /only for bayou serve/ })
  for (const wrong of ['memory:', null, [], new Map()]) await assert.rejects(start(wrong), { name: 'TypeError', message: /an object/ })
  await assert.rejects(start({ store: '/dev/null/here' }), { name: 'StartError', message: /^the store cannot be used: / })
  await using taken = await start()
  const free = await start()
  await free.stop()
  const http = new URL(free.url).host
  await assert.rejects(start({ listen: taken.address, http }), { name: 'StartError', message: /is in use: .*the setting listen/ })
  await (await start({ http })).stop()
})

test('require returns the same function', async () => {
  await using broker = await createRequire(import.meta.url)('bayou').start({ http: 'off' })
  assert.equal(broker.url, null)
})

test('every stage of the image has one Node, of the major version that the tests run on', () => {
  const { devDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const bases = readFileSync(join(root, 'Dockerfile'), 'utf8').match(/(?<=^FROM |^ARG BASE=)\S+/gm)
  assert.match([...new Set(bases)].join(' '), new RegExp(`^node:${parseInt(devDependencies.node)}[.\\d]+-slim \\$BASE$`))
})

test('package, chart, image and tables name one version', () => {
  const chart = readFileSync(join(root, 'helm', 'bayou', 'Chart.yaml'), 'utf8')
  assert.ok(chart.includes(`\nversion: ${version}\nappVersion: ${version}\n`))
  const images = ['Dockerfile', 'compose.yaml'].map(name => readFileSync(join(root, name), 'utf8')).join('\n')
  assert.deepEqual(new Set(images.match(/(?<= bayou:|image\.version=)\d+\.[\d.]+/g)), new Set([version]))
  assert.equal(engineInfo, `bayou/${version}`)
})
