/** One topic is restored into another cluster: its schemas come with it or it is refused, and the command names what stays behind. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Partitioners } from 'kafkajs'
import type { Message } from 'kafkajs'
import { bayou, fails, output } from '../cli/support.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import type { EmbeddedBroker } from '../support/embedded-broker.ts'
import { kafkaOf, variablesOf } from './support.ts'

const work = mkdtempSync(join(tmpdir(), 'bayou-backups-'))
const brokers: EmbeddedBroker[] = []
after(async () => {
  for (const broker of brokers) await broker.stop()
  rmSync(work, { recursive: true })
})

async function serve(name: string, ...args: string[]) {
  brokers.push(
    await startEmbeddedBroker({
      store: join(work, name),
      args: ['--num-partitions=4', '--table-value-format', 'auto', '--sql-timeout-ms', '150000', ...args],
    }),
  )
  return brokers.at(-1)!
}
async function registry({ http }: EmbeddedBroker, method: string, path: string, body?: object) {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${http}${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) })
  return (await response.json()) as { id: number; guid: string }
}
const record = (name: string, ...fields: (string | object)[]) =>
  JSON.stringify({ type: 'record', name, fields: fields.map(field => (typeof field === 'string' ? { name: field, type: 'long' } : field)) })
const register = async (broker: EmbeddedBroker, subject: string, schema: string, references: object[] = []) =>
  (await registry(broker, 'POST', `/subjects/${subject}/versions`, { schema, references })).id
const framed = (id: number, ...longs: number[]) => Buffer.from([0, 0, 0, 0, id, ...longs.map(long => 2 * long)])
const rows = async (broker: EmbeddedBroker, sql: string) =>
  (JSON.parse(await output(variablesOf(broker), ['sql', sql, '--json'])) as { rows: unknown }).rows
const restore = (into: string, line: string) =>
  bayou({}, `backup restore ${join(work, 'target')} --store ${join(work, into)} --topic ${line}`)

let first: EmbeddedBroker
let second: EmbeddedBroker
before(async () => {
  ;[first, second] = [await serve('first'), await serve('second')]
  assert.equal(await register(second, 'stock-value', record('Stock', 'amount', 'shelf')), 1)
  assert.equal(await register(first, 'clash-value', record('Clash', 'id', 'amount')), 1)
  await register(first, 'Money', record('Money', 'amount'))
  const [price, money] = [{ name: 'price', type: 'Money' }, [{ name: 'Money', subject: 'Money', version: 1 }]]
  assert.equal(await register(first, 'orders-value', record('Order', 'id', price), money), 3)
  await register(first, 'orders-value', record('Order', 'id', price, { name: 'tax', type: 'long', default: 7 }), money)
  assert.equal(await register(first, 'orders-key', record('Key', 'id')), 5)
  await register(first, 'unrelated-value', record('Unrelated', 'id'))

  const kafka = kafkaOf(first.address)
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const open = kafka.producer({
    createPartitioner: Partitioners.DefaultPartitioner,
    transactionalId: 'billing-1',
    transactionTimeout: 600_000,
  })
  await Promise.all([producer.connect(), open.connect()])
  const send = (topic: string, ...messages: Message[]) =>
    producer.send({ topic, messages: messages.map(one => ({ ...one, partition: 0 })) })
  await send('clash', { value: framed(1, 1, 10) })
  await send('orders', { value: framed(3, 1, 20) }, { value: framed(3, 2, 30) })
  // These two are in the table; the others are only in the lane.
  assert.deepEqual(await rows(first, 'SELECT sum(price.amount), sum(tax) FROM orders'), [[50, 14]])
  await send('orders', { key: framed(5, 3), value: null })
  await send('by-key', { key: framed(1, 1, 1), value: 'text' })
  await send('by-header', { value: Buffer.from([2, 2]), headers: { __value_schema_id: framed(1) } })
  await send('elsewhere', { value: framed(40, 1) })
  await send('plain', { value: '{"n":1}' }, { value: '{"n":2}' })
  await output(variablesOf(first), 'groups reset billing --topic plain --partition 0 --to 1')
  await output(variablesOf(first), 'groups reset other --topic clash --to earliest')
  await (await open.transaction()).send({ topic: 'plain', messages: [3, 4, 5].map(n => ({ partition: 0, value: `{"n":${n}}` })) })
  await output({}, `backup create ${join(work, 'target')} --store ${first.store}`)
  await Promise.all([producer.disconnect(), open.disconnect()])
})

test('an id that stands for another schema refuses the restore, in a value, a key or a header', async () => {
  for (const topic of ['clash', 'by-key', 'by-header'])
    await fails(restore('second', topic), 1, /the schema id 1 stands for another schema/)
  assert.doesNotMatch(await output(variablesOf(second), 'topics list'), /clash|by-/)
  assert.deepEqual(await registry(second, 'GET', '/subjects'), ['stock-value'])
  assert.match((await restore('second', 'by-key --skip-schemas')).error, /the schemas are not compared/)
})

test('a topic brings its schemas with their references and later versions, under its new name', async () => {
  const { code, out, error } = await restore('second', 'orders --as sales')
  assert.equal(code, 0, error)
  assert.match(out, /Restored 2 versions of the subject sales-value/)
  assert.deepEqual(await registry(second, 'GET', '/subjects'), ['Money', 'sales-key', 'sales-value', 'stock-value'])
  assert.deepEqual(await registry(second, 'GET', '/schemas/ids/3'), await registry(first, 'GET', '/schemas/ids/3'))
  assert.deepEqual(await rows(second, 'SELECT sum(price.amount), sum(tax) FROM sales'), [[50, 14]])
})

test('an id that the backup lacks is given to no later schema', async () => {
  assert.match((await restore('second', 'elsewhere')).error, /schema ids up to 40 that the backup lacks/)
  assert.equal(await register(second, 'new-value', record('New', 'n')), 41)
})

test('the command names the aborted transactions and the groups that are left out', async () => {
  const { error, out } = await restore('second', 'plain --as copy')
  assert.match(error, /the transaction billing-1 was open when the backup was taken, so it is aborted, discarding 3 records of copy/)
  assert.match(error, /the group billing has no offsets in copy. Its offsets were 1 in partition 0\./)
  assert.doesNotMatch(error, /other/)
  assert.match(out, /The topic copy is restored/)
  const cluster = await bayou({}, `backup restore ${join(work, 'target')} --store ${join(work, 'whole')}`)
  assert.match(cluster.error, /the transaction billing-1 .* 3 records of plain/)
  assert.match(cluster.out, /Time travel .* orders at \d[^]*restart all clients/)
})

test('in its own cluster, a topic brings back a schema that was deleted for good', async () => {
  for (const query of ['', '?permanent=true']) await registry(first, 'DELETE', `/subjects/clash-value${query}`)
  assert.match((await restore('first', 'clash --as again')).out, /Restored 1 version of the subject again-value/)
  assert.doesNotMatch((await restore('first', 'orders --as same')).out, /subject/)
})

test('brokers with an external registry take no topic with schemas', async () => {
  await serve('third', '--schema-registry-url', second.http)
  await fails(restore('third', 'orders'), 1, /they are in the backup, and the brokers here use http:/)
  assert.equal((await restore('third', 'plain')).code, 0)
})
