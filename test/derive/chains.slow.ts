/** A chain of derived topics has the rows of its steps in one query. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avsc from 'avsc'
import { urlOf } from '../admin/support.ts'
import { withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { diceOf } from './forms/orders.ts'
import { apiOf, clusterOf, create, derivedValues, send } from './support.ts'
import { seedRange } from '../support/seeds.ts'

const ofTimes = ["$ AT TIME ZONE 'America/New_York'", "date_trunc('day', $)", '$ + INTERVAL 1 HOUR', 'epoch_ms($)', '$::VARCHAR']
/** What the first step computes, each with what the last step may make of it. */
const steps: Record<string, string[]> = {
  'pickup::TIMESTAMP': ofTimes,
  "strptime(pickup, '%Y-%m-%d %H:%M:%S')": ofTimes,
  "seen AT TIME ZONE 'Asia/Tokyo'": ofTimes,
  'seen + INTERVAL 1 DAY': ofTimes,
  "{'at': pickup::TIMESTAMP, 'n': n}": ofTimes.map(last => last.replace('$', '$.at')),
  "[{'at': pickup::TIMESTAMP}]": ofTimes.map(last => last.replace('$', '$[1].at')),
  'seen::DATE': ['$ + 1', 'year($)'],
  'seen::DATE::VARCHAR': ["$ || 'x'", 'substr($, 1, 7)'],
  'pickup::TIMESTAMP::TIME': ['hour($)', "$ > '9:00'"],
  'seen - pickup::TIMESTAMPTZ': ['epoch($)', "$ > '2 hours'"],
  'amount::DECIMAL(12,2)': ['$ * 3', '$::VARCHAR'],
  'n / 2': ['$ + 1', '$ // 1'],
  "string_split(pickup, ' ')": ['$[2]', 'len($)'],
  'n > 1': ['NOT $'],
  'encode(pickup)': ['decode($)', 'md5($)'],
}

test('chains of derived topics', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const api = apiOf(broker)
  const derived = async (name: string, sql: string) => {
    await api.call('POST /derived-topics', { name, sql })
    return (await derivedValues(broker, name)).map(value => JSON.parse(value))
  }

  await t.test('generated chains, also through copies and before the first row', async () => {
    for (const seed of seedRange(3)) {
      const dice = diceOf(seed)
      const trips = Array.from({ length: 8 }, () => ({
        pickup: dice.pick(['2024-07-01 09:00:00', '2024-01-01 23:30:00', '2024-03-10 10:15:07']),
        seen: dice.pick(['2024-07-01T12:30:00+02:00', '2024-12-31T22:15:07-04:00']),
        n: dice.pick([1, 2, 7]),
        amount: dice.pick(['19.99', '-3']),
      }))
      const first = `SELECT ${Object.keys(steps)
        .map((item, at) => `${item} AS c${at}`)
        .join(', ')} FROM trips${seed} WHERE "offset" > 0`
      const items = Object.values(steps).flatMap((all, at) => dice.some(all, 0.7).map(last => last.replace('$', `c${at}`)))
      const last = (from: string) => `SELECT ${items.map((item, at) => `${item} AS r${at}`).join(', ')} FROM ${from}`
      const middle = [null, 'SELECT * FROM', 'SELECT *, 1 AS one FROM'][seed % 3]
      const sendRest = () => send(api, `trips${seed}`, trips.slice(1))
      await create(api, `trips${seed}`, trips.slice(0, 1))
      if (middle !== null) await sendRest()
      await derived(`first${seed}`, first)
      if (middle !== null) await derived(`middle${seed}`, `${middle} first${seed}`)
      await derived(`last${seed}`, last(`${middle === null ? 'first' : 'middle'}${seed}`))
      if (middle === null) await sendRest()
      const [inOne] = [await derived(`whole${seed}`, last(`(${first})`)), await derivedValues(broker, `first${seed}`)]
      assert.equal(inOne.length, 7)
      assert.deepEqual(
        (await derivedValues(broker, `last${seed}`)).map(value => JSON.parse(value)),
        inOne,
        `seed ${seed}: ${last('first')}`,
      )
    }
  })

  await t.test('a time of day keeps its type, and is a text after a cast', async () => {
    await create(api, 'shifts', [{ begins: '09:00:00' }, { id: 2 }])
    await derived('times', 'SELECT begins::TIME AS begins FROM shifts')
    assert.deepEqual(
      await derived('labels', "SELECT coalesce(begins::VARCHAR, 'unknown') AS label, substr(begins::VARCHAR, 1, 2) AS hour FROM times"),
      [
        { label: '09:00:00', hour: '09' },
        { label: 'unknown', hour: null },
      ],
    )
    assert.deepEqual(await derived('late', "SELECT begins FROM times WHERE begins > '8:30'"), [{ begins: '09:00:00' }])
  })

  await t.test('a local timestamp of Avro has no zone', async () => {
    const timeOf = (logicalType: string) => ({ type: 'long', logicalType })
    const stop = JSON.parse(record('Stop', { name: 'at', type: ['null', timeOf('local-timestamp-micros')] }))
    const fields = [
      { name: 'pickup', type: timeOf('local-timestamp-millis') },
      { name: 'paid', type: timeOf('timestamp-millis') },
      { name: 'start', type: stop },
      { name: 'stops', type: { type: 'array', items: 'Stop' } },
    ]
    const [schema, ms] = [record('Ride', ...fields), Date.UTC(2024, 6, 1, 9)]
    const { id } = await new RestClient(urlOf(broker)).register('rides-value', schema)
    const ride = { pickup: ms, paid: ms, start: { at: null }, stops: [{ at: ms * 1000 }] }
    await create(api, 'rides', [withId(id, avsc.Type.forSchema(JSON.parse(schema)).toBuffer(ride))])
    await derived('copied', 'SELECT pickup, paid, stops FROM rides')
    const [pickup, paid, last] = ['pickup', 'paid', 'stops[1].at'].map(time => `${time} AT TIME ZONE 'America/New_York'`)
    for (const source of ['rides', 'copied'])
      assert.deepEqual(await derived(`${source}_utc`, `SELECT ${pickup} AS a, ${paid} AS b, ${last} AS c FROM ${source}`), [
        { a: '2024-07-01T13:00:00Z', b: '2024-07-01T05:00:00', c: '2024-07-01T13:00:00Z' },
      ])
  })
})
