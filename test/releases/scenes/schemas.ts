/** The registry, tables with the columns of schemas and lists, and their Iceberg metadata. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { SchemaRegistry, SchemaType } from '@kafkajs/confluent-schema-registry'
import { root } from '../../support/source-scan.ts'
import type { Scene } from '../scene.ts'
import type { Site } from '../site.ts'

const configs = {
  avro: { 'bayou.value.format': 'schema' },
  protobuf: { 'bayou.value.format': 'schema' },
  lists: { 'bayou.value.format': 'json', 'bayou.value.json.types': 'full' },
}
const names = Object.keys(configs) as (keyof typeof configs)[]

/** Each round adds a field to the schemas and to the JSON messages. */
async function produce({ broker, side }: Site, round: number): Promise<void> {
  const registry = new SchemaRegistry({ host: broker.http })
  const added = Array.from({ length: round }, (_, i) => `added${i + 1}`)
  const message = { id: round, tags: ['a', `é${round}`], ...Object.fromEntries(added.map(name => [name, round])) }
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'tags', type: { type: 'array', items: 'string' } },
    ...added.map(name => ({ name, type: 'int', default: 0 })),
  ]
  const avro = JSON.stringify({ type: 'record', namespace: 'shop', name: 'Order', fields })
  const addedToProto = added.map((name, i) => `int32 ${name} = ${i + 3};`).join(' ')
  const proto = `syntax = "proto3"; package shop; message Order { int32 id = 1; repeated string tags = 2; ${addedToProto} }`
  const avroId = (await registry.register({ type: SchemaType.AVRO, schema: avro }, { subject: 'avro-value' })).id
  const protoId = (await registry.register({ type: SchemaType.PROTOBUF, schema: proto }, { subject: 'protobuf-value' })).id
  const bare = await registry.encode(protoId, message)
  await side.send('avro', { value: await registry.encode(avroId, message) })
  // This serializer leaves out the index of the message.
  await side.send('protobuf', { value: Buffer.concat([bare.subarray(0, 5), Buffer.of(0), bare.subarray(5)]) })
  await side.send('lists', JSON.stringify({ ...message, at: '2026-03-01T10:00:00Z' }))
}

async function ask({ broker }: Site, path: string): Promise<Record<string, unknown>> {
  const response = await fetch(broker.http + path)
  const text = await response.text()
  assert.equal(response.status, 200, `${path}: ${text}`)
  return JSON.parse(text) as Record<string, unknown>
}

/** Loading a table flushes its topic, and writes its Iceberg metadata. */
function icebergTables(site: Site): Promise<Record<string, unknown>[]> {
  const load = async (name: string) => (await ask(site, `/iceberg/v1/namespaces/topics/tables/${name}`))['metadata']
  return Promise.all(names.map(load)) as Promise<Record<string, unknown>[]>
}

const tableIds = async (site: Site): Promise<unknown[]> => (await icebergTables(site)).map(table => table['table-uuid'])

async function registered(site: Site): Promise<unknown[]> {
  const paths = ['avro', 'protobuf'].flatMap(name => [1, 2].map(version => `/subjects/${name}-value/versions/${version}`))
  const versions = await Promise.all(paths.map(path => ask(site, path)))
  const levels = await Promise.all(['avro', 'unused'].map(async name => (await ask(site, `/config/${name}-value`))['compatibilityLevel']))
  return [...levels, ...versions.map(({ id, guid, schema }) => [id, guid, schema])]
}

async function expectSameInIceberg({ broker }: Site): Promise<void> {
  const script = [join(root, 'test/readers/read_iceberg.py'), `${broker.http}/iceberg`]
  const reading = promisify(execFile)(process.env['BAYOU_PYTHON']!, script)
  reading.child.stdin!.end(names.map(topic => JSON.stringify({ topic, location: `${broker.store}/topics/${topic}` })).join('\n'))
  const answers = (await reading).stdout.trim().split('\n')
  assert.equal(answers.length, names.length)
  for (const [i, answer] of answers.entries()) {
    const found = JSON.parse(answer) as Record<'Delta' | 'DuckDB' | 'PyIceberg', string[]>
    assert.deepEqual([found.PyIceberg, found.DuckDB], [found.Delta, found.Delta], names[i])
  }
}

export const schemas: Scene<{ tableIds: unknown[]; registered: unknown[] }> = {
  name: 'schemas, lists and Iceberg metadata',
  since: '0.2.0',
  async write({ main }) {
    for (const name of names) await main.side.create(name, 1, configs[name])
    await produce(main, 1)
    await tableIds(main)
    await produce(main, 2)
    await main.registry.ok('PUT /config/unused-value', { compatibility: 'FULL' })
    return { tableIds: await tableIds(main), registered: await registered(main) }
  },
  writeLast: ({ main }) => produce(main, 3),
  async check({ main }, notes) {
    assert.deepEqual({ tableIds: await tableIds(main), registered: await registered(main) }, notes)
  },
  async goOn({ main }) {
    await produce(main, 4)
    const rows = [1, 2, 3, 4].map(id => [id, `é${id}`, id >= 2 ? id : 0])
    for (const name of names) await main.expectTable(`topics/${name}`, 'SELECT id, tags[2], coalesce(added2, 0) FROM {} ORDER BY 1', rows)
    const sql = names.map(name => `SELECT string_agg(tags[2], '' ORDER BY id) FROM "${name}" WHERE added1 = id`).join(' UNION ALL ')
    assert.deepEqual((await main.sql(sql)).rows.flat(), Array(3).fill('é1é2é3é4'))
    await expectSameInIceberg(main)
  },
}
