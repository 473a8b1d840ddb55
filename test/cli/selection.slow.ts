/** Which records `consume` and `copy` select by time and by condition, and in which partitions the copies land. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { RUNS_PER_QUERY } from '../../src/http/api/broker/record-finders.ts'
import { useBroker } from '../api/support.ts'
import { bayou, fails, output } from './support.ts'

const subject = useBroker(['--table-compaction-enable', 'false'])
const onlyKafka = () => ({ BAYOU_BROKER: subject.broker.address })
const onlyHttp = () => ({ BAYOU_URL: subject.broker.http })
const both = () => ({ ...onlyKafka(), ...onlyHttp() })
/** The Kafka port does not serve HTTP. */
const withBrokenHttp = () => ({ ...onlyKafka(), BAYOU_URL: `http://${subject.broker.address}` })
const day = (n: number) => Date.UTC(2025, 0, 1 + n)
const window = (from: number, until: number) => ['--from', `@${day(from)}`, '--until', `@${day(until)}`]
const run = (line: string | string[], input = '') => output(both(), line, { input })
const send = (topic: string, records: readonly object[]) =>
  run(`produce ${topic} --records --keep-partitions`, records.map(record => `${JSON.stringify(record)}\n`).join(''))
const flush = (topic: string) => run(['sql', `SELECT count(*) FROM ${topic}`])
const idsIn = (out: string): number[] => Array.from(out.matchAll(/"id":(\d+)/g), ([, id]) => Number(id)).toSorted((a, b) => a - b)
const consume = async (topic: string, ...args: string[]) => idsIn(await run(['consume', topic, ...args]))
const selected = async (sql: string): Promise<number[]> =>
  (await run(['sql', '--csv', `SELECT id FROM (${sql}\n) ORDER BY id`])).split('\n').slice(1, -1).map(Number)
const event = (id: number, days: number, partition = 0) => ({ value: `{"id":${id}}`, timestamp: day(days), partition })

test('a window has exactly its records, in files and in memory, through every port', async () => {
  await run('topics create history -p 3')
  // Each part has its own days, apart from some late records.
  const daysOf = (id: number) => (id % 17 === 0 ? (id * 7) % 40 : 10 * (3 - Math.floor(id / 100)) + ((id * 7) % 10))
  const ids = Array.from({ length: 400 }, (_, id) => id)
  for (const part of [0, 1, 2, 3]) {
    await send(
      'history',
      ids.slice(100 * part, 100 * part + 100).map(id => event(id, daysOf(id), id % 3)),
    )
    if (part < 3) await flush('history')
  }
  for (const env of [onlyKafka, onlyHttp, both, withBrokenHttp]) {
    for (const [from, until] of [
      [0, 1],
      [5, 25],
      [12, 13],
      [39, 50],
      [50, 60],
    ] as const) {
      const expected = ids.filter(id => daysOf(id) >= from && daysOf(id) < until)
      assert.deepEqual(idsIn(await output(env(), ['consume', 'history', ...window(from, until)])), expected, `${env.name} ${from}`)
    }
    assert.deepEqual(
      idsIn(await output(env(), `consume history --until @${day(3)}`)),
      ids.filter(id => daysOf(id) < 3),
    )
    assert.deepEqual(
      idsIn(await output(env(), `consume history --from @${day(37)} -e`)),
      ids.filter(id => daysOf(id) >= 37),
    )
  }
})

test('the files outside of a window are not read', async () => {
  await run('topics create large -p 2')
  const filler = 'x'.repeat(1000)
  for (const days of [1, 2, 3, 4, 5, 6]) {
    await send(
      'large',
      Array.from({ length: 3000 }, (_, at) => ({ value: filler, timestamp: day(days), partition: at % 2 })),
    )
    await flush('large')
  }
  await send('large', [event(7, 1)])
  const fetched = async () => {
    const text = await (await fetch(`${subject.broker.http}/metrics`)).text()
    return Number(/^bayou_fetched_bytes_total\{topic="large"\} (.*)/m.exec(text)?.[1] ?? 0)
  }
  const before = await fetched()
  const out = await run(['consume', 'large', ...window(1, 2)])
  assert.deepEqual([out.split('\n').length - 1, idsIn(out)], [3001, [7]])
  assert.ok((await fetched()) - before < 9_000_000, 'less than half of the topic')
})

test('an open transaction fails the copy of a window only if it holds back records of the window', async t => {
  await run('topics create open open_copy -p 1')
  await send('open', [event(1, 1), event(2, 5)])
  const kafka = new kafkajs.Kafka({ brokers: [subject.broker.address], logLevel: kafkajs.logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'open' })
  t.after(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'open', messages: [{ value: '{"id":3}' }] })
  assert.match(await run(['copy', 'open', 'open_copy', ...window(0, 2)]), /Copied 1 record/)
  assert.match(await run(['copy', 'open', 'open_copy', ...window(0, 2), '--where', 'id < 9']), /Copied 1 record/)
  await send('open', [event(4, 1)])
  for (const more of [[], ['--where', 'id < 9']])
    await fails(bayou(both(), ['copy', 'open', 'open_copy', ...window(0, 2), ...more]), 1, /after 1 copied record: An open transaction/)
  await transaction.abort()
})

test('a group stays at the first record that is too new, and the preview of a reset says that records are out of order', async () => {
  await run('topics create late -p 1')
  await send('late', [event(1, 1), event(2, 5), event(3, 2), event(4, 6)])
  for (const env of [onlyKafka, onlyHttp]) {
    const until = async (days: number) => {
      const { out, error } = await bayou(env(), `consume late -g ${env.name} --until @${day(days)}`)
      return [idsIn(out), /out of order/.test(error)]
    }
    assert.deepEqual(await until(3), [[1], true])
    assert.deepEqual(await until(4), [[], true])
    assert.deepEqual(await until(6), [[2, 3], false])
  }
  assert.deepEqual(await consume('late', '-g', 'g', '--until', `@${day(3)}`, '--where', 'id > 0'), [1])
  assert.deepEqual(await consume('late', '-g', 'g', '-e'), [2, 3, 4])
  for (const env of [onlyKafka, onlyHttp]) {
    const preview = (days: number) => output(env(), `groups reset g --to @${day(days)} --preview`)
    assert.match(
      await preview(4),
      /late +0 +4 +1 +3\n.*reprocess 3 records and skip 0\. The timestamps are out of order, so it will also read 1 record from/,
    )
    assert.match(await preview(6), /reprocess 1 record and skip 0\.\n$/)
  }
})

test('--where selects what the same condition selects in SQL', async () => {
  await run('topics create payments replay -p 3')
  const payments = Array.from({ length: 300 }, (_, id) => ({ id, total: (id * 37) % 100, state: id % 5 === 0 ? null : `s${id % 3}` }))
  await send(
    'payments',
    payments.map(one => ({ key: `k${one.id}`, value: JSON.stringify(one), timestamp: day(one.id % 9), partition: one.id % 3 })),
  )
  const conditions = [
    "total > 90 AND state <> 's1' -- a comment",
    'state IS NULL OR id = 1',
    'false',
    'record.partition = 1 AND "offset" < 5',
    'total = (SELECT max(total) FROM payments)',
  ]
  for (const where of conditions) {
    const rows = await selected(`SELECT id FROM payments AS record WHERE ${where}`)
    assert.deepEqual(await consume('payments', '--where', where), rows, where)
  }
  const large = payments.filter(({ total }) => total > 50).map(({ id }) => id)
  assert.deepEqual(
    await consume('payments', '-w', 'total > 50', '-p', '1'),
    large.filter(id => id % 3 === 1),
  )
  assert.equal((await consume('payments', '-w', 'total > 50', '-n', '7')).length, 7)
  await run(['copy', 'payments', 'replay', '-w', 'total > 50', ...window(2, 4)])
  assert.deepEqual(
    await consume('replay', '-e'),
    large.filter(id => id % 9 === 2 || id % 9 === 3),
  )
  assert.deepEqual(await consume('payments', '-w', 'total > 50', '-g', 'big'), large)
  assert.deepEqual(await consume('payments', '-g', 'big', '-e'), [])

  for (const where of ['totl > 1', 'true) OR (true', 'true; SELECT 1']) {
    const { code, out } = await bayou(both(), ['copy', 'payments', 'replay', '--where', where])
    assert.deepEqual([code, out], [1, ''], where)
  }
  await fails(bayou(onlyKafka(), 'consume payments --where true'), 1, /HTTP port/)
  await fails(bayou(both(), 'consume payments --where true --uncommitted'), 2, /only committed records/)
})

test('--where tells the fields offset and partition from those of the record', async () => {
  await run('topics create shadowed -p 1')
  await send(
    'shadowed',
    [0, 1, 2].map(id => ({ value: JSON.stringify({ id, offset: 2 - id, partition: 7 }), partition: 0 })),
  )
  assert.deepEqual(await consume('shadowed', '-w', 'id > 0'), [1, 2])
  assert.deepEqual(await consume('shadowed', '-w', 'value_offset = 0 AND value_partition = 7'), [2])
  assert.deepEqual(await consume('shadowed', '-w', 'record."offset" = 0'), [0])
  const inSql = await bayou(both(), ['sql', 'SELECT id FROM shadowed AS record WHERE "offset" = 0'])
  assert.deepEqual([inSql.code, await consume('shadowed', '-w', '"offset" = 0')], [0, [2]])
})

test('--where finds more matches than one query returns', async () => {
  await run('topics create many -p 2')
  const length = 2 * RUNS_PER_QUERY + 4000
  await send(
    'many',
    Array.from({ length }, (_, id) => event(id, 0, id % 3 === 0 ? 1 : 0)),
  )
  const rows = await selected('SELECT id FROM many WHERE "offset" % 2 = 0')
  assert.ok(rows.length >= length / 2)
  assert.deepEqual(await consume('many', '-w', '"offset" % 2 = 0'), rows)
})

test('a copy keeps its partition if both topics have as many', async () => {
  await run('topics create keyed same hashed -p 4')
  await run('topics create wider -p 5')
  await send(
    'keyed',
    Array.from({ length: 20 }, (_, id) => ({ ...event(id, 0, 3), key: `k${id}` })),
  )
  const inLast = async (target: string, ...more: string[]) => {
    await run(['copy', 'keyed', target, ...more])
    assert.equal((await consume(target, '-e')).length, 20)
    return (await consume(target, '-e', '-p', '3')).length
  }
  assert.equal(await inLast('same'), 20)
  assert.ok((await inLast('hashed', '--no-keep-partitions')) < 20)
  assert.ok((await inLast('wider')) < 20)
})
