/** Columns whose SQL type Delta lacks have it in queries and in derived topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avsc from 'avsc'
import { urlOf } from '../admin/support.ts'
import { apiOf, caughtUp, clusterOf, create, derivedValues, send } from '../derive/support.ts'
import { withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'

const auto = { 'bayou.value.format': 'auto' }
const inNewYork = (time: string): string => `${time} AT TIME ZONE 'America/New_York'`

test('SQL types of columns', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const api = apiOf(broker)
  const rows = async (sql: string) => (await api.call('POST /sql', { sql })).rows
  const derived = async (name: string, sql: string) => {
    await api.call('POST /derived-topics', { name, sql })
    return (await derivedValues(broker, name)).map(value => JSON.parse(value))
  }

  await t.test('a timestamp of Debezium has no zone, and one of Kafka Connect has', async () => {
    const fields = [
      { field: 'pickup', type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
      { field: 'paid', type: 'int64', name: 'org.apache.kafka.connect.data.Timestamp' },
    ]
    const ms = Date.UTC(2026, 2, 1, 10)
    await create(api, 'rides', [{ schema: { type: 'struct', fields }, payload: { pickup: ms * 1000, paid: ms } }], auto)
    const sql = `SELECT ${inNewYork('pickup')} AS a, ${inNewYork('paid')} AS b FROM rides WHERE pickup > '2026-03-01 09:00'`
    const expected = { a: '2026-03-01T15:00:00Z', b: '2026-03-01T05:00:00' }
    assert.deepEqual(await rows(sql), [Object.values(expected)])
    assert.deepEqual(await derived('shifted', sql), [expected])
    await derived('copied', 'SELECT pickup, paid FROM rides')
    assert.deepEqual(await rows(sql.replace('rides', 'copied')), [Object.values(expected)])
  })

  await t.test('under the hint timestamp, a time without a zone is local too', async () => {
    const configs = { ...auto, 'bayou.value.json.hints': 'pickup:timestamp,paid:timestamp' }
    await create(api, 'hinted', [{ pickup: '2026-03-01 10:00:00', paid: '2026-03-01T10:00:00Z' }], configs)
    const sql = `SELECT ${inNewYork('pickup')} AS a, ${inNewYork('paid')} AS b FROM hinted`
    const expected = { a: '2026-03-01T15:00:00Z', b: '2026-03-01T05:00:00' }
    assert.deepEqual([await rows(sql), await derived('hinted_shifted', sql)], [[Object.values(expected)], [expected]])
  })

  await t.test('the current state has the types of its topic', async () => {
    const schema = { type: 'struct', fields: [{ field: 'pickup', type: 'int64', name: 'io.debezium.time.Timestamp' }] }
    await api.call('POST /topics', { name: 'cabs', partitions: 1, configs: { ...auto, 'cleanup.policy': 'compact' } })
    await send(api, 'cabs', [{ schema, payload: { pickup: Date.UTC(2026, 2, 1, 10) } }], { key: 'a' })
    assert.deepEqual(await rows(`SELECT ${inNewYork('pickup')} FROM current.cabs`), [['2026-03-01T15:00:00Z']])
  })

  await t.test('local timestamps of Avro, also in lists, maps and unions', async () => {
    const local = { type: 'long', logicalType: 'local-timestamp-millis' }
    const stop = JSON.parse(record('Stop', { name: 'seen', type: ['null', local] }))
    const schema = record(
      'Trip',
      { name: 'stops', type: { type: 'array', items: stop } },
      { name: 'doors', type: { type: 'map', values: local } },
      { name: 'either', type: [local, 'string'] },
    )
    const { id } = await new RestClient(urlOf(broker)).register('trips-value', schema)
    const ms = Date.UTC(2024, 6, 1, 9)
    const trip = { stops: [{ seen: ms }], doors: { front: ms }, either: ms }
    await create(api, 'trips', [withId(id, avsc.Type.forSchema(JSON.parse(schema)).toBuffer(trip))], auto)
    const times = ['stops[1].seen', "doors['front']", 'either.long'].map(inNewYork)
    assert.deepEqual(await rows(`SELECT ${times.join(', ')} FROM trips`), [times.map(() => '2024-07-01T13:00:00Z')])
  })

  await t.test('intervals and times of a derived topic compare by their values', async () => {
    await create(api, 'loans', [{ a: '9 days', b: '10 days', begins: '10:00' }], auto)
    await derived('spans', 'SELECT a::INTERVAL AS a, b::INTERVAL AS b, begins::TIME AS begins FROM loans')
    await api.call('POST /derived-topics', { name: 'whole', sql: 'SELECT * FROM spans' })
    await caughtUp(api, 'whole')
    for (const source of ['spans', 'whole']) {
      const sql = `SELECT a < b AS shorter FROM ${source} WHERE begins > '9:00'`
      assert.deepEqual(await rows(sql), [[true]])
      assert.deepEqual(await derived(`${source}_compared`, sql), [{ shorter: true }])
    }
  })

  await t.test('an object with too many members for columns is JSON', async () => {
    const deps = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`package${at}`, at]))
    await create(api, 'packages', [{ id: 1, meta: { name: 'a', deps } }], { ...auto, 'bayou.value.columns.max': '10' })
    const [[json]] = await rows("SELECT to_json({'all': meta.deps}) FROM packages")
    const [[type]] = await rows('SELECT typeof(meta) FROM packages')
    assert.deepEqual([type, JSON.parse(json)], ['JSON', { all: deps }])
  })
})
