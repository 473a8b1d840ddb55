/** The doctor says what the messages of Debezium cannot tell. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, startCluster, urlOf } from '../admin/support.ts'
import { avro, base64, withId } from '../schemas/messages.ts'
import { RestClient } from '../schemas/support.ts'
import { eventually } from '../support/broker.ts'
import { envelope, hasUpserted } from './support.ts'

const url = urlOf((await startCluster(1)).brokers[0]!)
const api = apiAt(url)

function change(fields: readonly ({ field: string } & Record<string, unknown>)[], connector = 'postgresql'): string {
  const after = { type: 'struct', field: 'after', optional: true, fields: fields.map(one => ({ type: 'int32', optional: true, ...one })) }
  const source = { type: 'struct', field: 'source', fields: [{ type: 'string', field: 'connector' }] }
  const schema = { type: 'struct', fields: [after, source, { type: 'string', field: 'op' }] }
  const payload = { after: Object.fromEntries(fields.map(({ field }) => [field, 1])), source: { connector }, op: 'c' }
  return JSON.stringify({ schema, payload })
}

test('each finding names its topic, its columns and the setting that helps', async () => {
  const lists = Object.entries({ scores: 'double', tags: 'string' }).map(([name, items]) => ({
    name,
    type: ['null', { type: 'array', items: ['null', items] }],
  }))
  const row = { type: 'record', name: 'Value', fields: [{ name: 'rank', type: ['int', 'null'], default: 3 }, ...lists] }
  const source = { type: 'record', name: 'Source', namespace: 'io.debezium.connector.postgresql', fields: [] }
  const fields = [
    { name: 'before', type: ['null', row] },
    { name: 'source', type: source },
  ]
  const { id } = await new RestClient(url).register('avro-value', JSON.stringify({ type: 'record', name: 'Envelope', fields }))
  const topics = {
    renamed: ['name', 'title'].map(field => ({ key: field, value: change([{ field: 'id' }, { field }]) })),
    kept: [1, 2].map(n => ({ value: JSON.stringify(envelope('c', { id: n, total: 1 })) })),
    defaults: [{ key: '1', value: change([{ field: 'id' }, { field: 'stock', default: 0 }]) }],
    vectors: [{ key: '1', value: change([{ field: 'id' }, { field: 'embedding', type: 'array', items: { type: 'double' } }]) }],
    ...Object.fromEntries(
      ['mariadb', 'oracle', 'mongodb', 'vitess'].map(name => [name, [{ key: '1', value: change([{ field: 'id' }], name) }]]),
    ),
    keyless: [1, 2].map(n => ({ value: JSON.stringify(envelope('c', { id: n, total: 1 })) })),
    avro: [{ key: '1', value: base64(withId(id, avro(0))) }],
    ordinary: [1, 2].map(n => ({ value: JSON.stringify({ op: 'c', n }) })),
  }
  for (const [topic, records] of Object.entries(topics)) {
    const configs = { 'bayou.value.format': 'auto', 'bayou.current.table': `${['renamed', 'kept'].includes(topic)}` }
    await api.call('POST /topics', { name: topic, partitions: 1, configs })
    await api.call('POST /topics/:topic/records', { topic, records })
  }
  for (const topic of ['renamed', 'kept']) await eventually('the upsert', () => hasUpserted(url, topic))
  const found = await eventually('all findings', async () => {
    const findings = (await api.call('GET /doctor', {})).findings.filter(one => one.id.startsWith('debezium.'))
    return findings.length >= 20 && Object.fromEntries(findings.map(one => [`${one.id} ${one.subject}`, `${one.message} ${one.advice}`]))
  })
  const expected = {
    'debezium.key topic keyless': /message\.key\.columns/,
    'debezium.rows topic renamed': /"title" took the place of "name".*signal\.data\.collection/,
    'debezium.rows topic kept': /without a key.*message\.key\.columns/,
    'debezium.defaults topic defaults': /Affected columns: stock\. .*replace\.null\.with\.default=false/,
    'debezium.defaults topic avro': /Affected columns: rank\. .*ignore\.default\.for\.nullables=true/,
    'debezium.truncate Debezium': /skipped\.operations=none/,
    'debezium.alter Debezium': /USING.*resend the rows/,
    'debezium.large topic vectors': /Affected columns: embedding\. .*REPLICA IDENTITY FULL/,
    'debezium.large topic avro': /Affected columns: scores\. /,
    'debezium.unsigned Debezium for MySQL and MariaDB': /bigint\.unsigned\.handling\.mode=precise/,
    'debezium.lobs Debezium for Oracle': /lob\.enabled=true/,
    'debezium.documents Debezium for MongoDB': /capture\.mode/,
    'debezium.connector topic vitess': /"vitess".*in topic order/,
    ...Object.fromEntries(
      ['defaults', 'avro', 'vectors', 'mariadb', 'oracle', 'mongodb', 'vitess'].map(name => [
        `debezium.table topic ${name}`,
        /current\.\S+ is not in the Iceberg catalog.*bayou\.current\.table=true/,
      ]),
    ),
  }
  assert.deepEqual(Object.keys(found).toSorted(), Object.keys(expected).toSorted())
  for (const [name, text] of Object.entries(expected)) assert.match(found[name], text)
})

test('a table that was right at the last look is looked at again', async () => {
  const topic = 'later'
  const findings = async () => (await api.call('GET /doctor', {})).findings.filter(({ subject }) => subject === `topic ${topic}`)
  const upsertRowWith = async (column: string) => {
    await api.call('POST /topics/:topic/records', { topic, records: [{ key: column, value: change([{ field: column }]) }] })
    await eventually('the upsert', () => hasUpserted(url, topic))
  }
  await api.call('POST /topics', { name: topic, partitions: 1, configs: { 'bayou.value.format': 'auto', 'bayou.current.table': 'true' } })
  await upsertRowWith('name')
  assert.deepEqual(await findings(), [])
  await upsertRowWith('title')
  await eventually('the finding', async () => (await findings()).some(({ id }) => id === 'debezium.rows'))
})
