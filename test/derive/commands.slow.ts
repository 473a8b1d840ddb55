/** `bayou derive`, from its dry run to a consumer. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { urlOf } from '../admin/support.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { apiOf, caughtUp, clusterOf, consumed, create, send, stopped } from './support.ts'

test('two topics become a third, from the command line to kafkajs, through a restart', async t => {
  const cluster = await clusterOf(t, 1)
  const env = () => ({ BAYOU_URL: urlOf(cluster.brokers[0]!) })
  await create(apiOf(cluster.brokers[0]!), 'timezone1', [{ date: '2024-08-23 04:52:13.066217 -0400', message: '0' }])
  await create(apiOf(cluster.brokers[0]!), 'timezone2', [
    { date: '2024-08-23 10:52:14.066217 +0200', message: '1' },
    { date: '2024-08-23 10:52:15 +0200', message: '2' },
  ])
  const sql =
    '-- Both in UTC\nSELECT epoch_ms(date) AS utc_ms, message FROM timezone1\nUNION ALL\nSELECT epoch_ms(date), message FROM timezone2'
  assert.match(
    await output(env(), ['derive', 'create', 'unified', sql, '--dry-run']),
    /utc_ms +BIGINT[^]*{"utc_ms":1724403133066,"message":"0"}[^]*first 3 records/,
  )
  await fails(
    bayou(env(), ['derive', 'create', 'unified', 'SELECT count(*) FROM timezone1']),
    1,
    /cannot have the aggregate count[^]*one record/,
  )
  assert.match(await output(env(), ['derive', 'create', 'unified', sql]), /^Created unified with 1 partition\./)
  await caughtUp(apiOf(cluster.brokers[0]!), 'unified')
  await cluster.brokers[0]!.stop()
  const broker = await cluster.add(0)
  await send(apiOf(broker), 'timezone1', [
    { date: 'soon', message: 'a secret' },
    { date: '2024-08-23 04:52:16 -0400', message: '3' },
  ])
  await stopped(apiOf(broker), 'unified', /bayou derive resume unified --skip-failed/)
  await output(env(), 'derive resume unified --skip-failed')
  await caughtUp(apiOf(broker), 'unified')

  const consumer = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING }).consumer({
    groupId: 'reader',
    maxWaitTimeInMs: 100,
  })
  const seen = []
  await consumer.subscribe({ topics: ['unified'], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(JSON.parse(String(message.value))) })
  try {
    await eventually('the last row', () => seen.at(-1)?.message === '3')
  } finally {
    await consumer.disconnect()
  }
  const rows = [1724403133066, 1724403134066, 1724403135000, 1724403136000].map((utc_ms, at) => ({ utc_ms, message: String(at) }))
  assert.deepEqual(
    seen.toSorted((a, b) => a.utc_ms - b.utc_ms),
    rows,
  )
  assert.deepEqual(
    (await apiOf(broker).call('POST /sql', { sql: 'SELECT utc_ms, message FROM unified ORDER BY 1' })).rows,
    rows.map(Object.values),
  )

  assert.match(await output(env(), 'derive'), /unified +running +timezone1, timezone2 +0 +1\n/)
  assert.match(await output(env(), 'derive status unified'), /timezone1 +0 +1\n[^]*UNION ALL/)
  assert.match(await output(env(), 'derive errors unified'), /timezone1 +0 +1 +type +date/)
  assert.doesNotMatch((await consumed(broker, 'unified.errors')).join(), /soon|secret/)
  assert.match(await output(env(), 'derive pause unified'), /State +paused/)
  assert.match(await output(env(), 'derive alter unified --on-error list'), /State +paused[^]*On error +list/)
  assert.match(await output(env(), 'derive resume unified'), /State +running/)
  assert.match(await output(env(), 'derive detach unified'), /regular topic/)
  await send(apiOf(broker), 'unified', ['anything'])
})
