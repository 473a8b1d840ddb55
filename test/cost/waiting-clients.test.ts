/** Producers that wait for each acknowledgement get the reserve of the budget, and are named when they are held back. In virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig, presets } from '../../src/config/settings.ts'
import { writeBudget } from '../../src/cost/budget.ts'
import { REPORTS_MAX } from '../../src/cost/held-back.ts'
import { noProviders } from '../../src/cost/providers.ts'
import { WaitingClients } from '../../src/cost/waiting-clients.ts'
import { ownSoftware } from '../../src/server/own-software.ts'
import { engineOptions } from '../../src/wiring/engine-options.ts'
import { LaneWriter } from '../../storage/lane/lane-writer.ts'
import { SimEnv } from '../simulation/sim-env.ts'

const HOUR_MS = 3_600_000
/** What $140 a month pay for on S3 Standard. */
const WRITES_PER_SECOND = 10.8

/** A lane on a store whose writes take between `leastMs` and `mostMs`. */
function scene(settings = {}, [leastMs, mostMs] = [30, 70]) {
  const env = new SimEnv(1)
  const { clock } = env
  const config = defaultConfig({ ...presets.balanced, ...settings })
  const budget = writeBudget(config, noProviders)
  const counts = { writes: 0, records: 0 }
  const store = {
    async putIfAbsent() {
      await clock.sleep(leastMs + (mostMs - leastMs) * env.random())
      counts.writes++
      budget?.count({ cause: 'lane', operation: 'putIfAbsent' })
      return { kind: 'created' }
    },
  }
  const options = engineOptions(config, budget).lane
  const lane = new LaneWriter({ store, env, lane: { brokerId: 1, incarnation: 1 }, firstSeq: 0, options })
  const logged: { clientId: string; advice: string }[] = []
  const log = { warn: fields => logged.push(fields) }
  const producers = new WaitingClients({ config, providers: noProviders, budget, clock, lane, log, ownSoftware })
  const row = { shardId: env.uuid(), partition: 0, baseOffset: 0, lastOffset: 0, maxTimestamp: 0, recordCount: 1, bytes: Buffer.alloc(70) }
  const connect = (clientId: string) => {
    const client = { clientId, clientHost: '/10.0.0.1', clientSoftware: { name: clientId } }
    return (then = () => {}, records = 1) => {
      lane.append({ ...row, durable: () => (producers.answered(client), then()), failed: assert.fail })
      producers.sent(client, records)
    }
  }
  let run = 0
  return {
    logged,
    producers,
    budget,
    /** A client that sends whenever it has a record. */
    trickle: (gapMs: () => number) => {
      const [send, ownRun] = [connect('trickle'), run]
      const next = () => void (run === ownRun && (send(), clock.schedule(gapMs(), next)))
      next()
    },
    /** A client with so many requests in flight, and a queue behind them. */
    waiting: (window = 1, clientId = 'checkout', reactionMs = () => 1 + env.random()) => {
      const [send, ownRun] = [connect(clientId), run]
      const next = () => void (run === ownRun && send(() => (counts.records++, clock.schedule(reactionMs(), next))))
      for (let i = 0; i < window; i++) next()
    },
    /** As Java's producer: five requests in flight, each with the records that have come since the last one, and at most 150. */
    batching: (clientId: string, recordsPerTick: number) => {
      const send = connect(clientId)
      let [queued, inFlight] = [0, 0]
      const tick = () => {
        for (queued += recordsPerTick; queued > 0 && inFlight < 5; inFlight++) {
          const records = Math.min(150, queued)
          queued -= records
          send(() => inFlight--, records)
        }
        clock.schedule(4, tick)
      }
      tick()
    },
    /** Ends all clients. */
    rest: async (ms: number) => {
      run++
      connect('last')()
      await env.pass(ms)
    },
    rates: async (seconds: number) => {
      Object.assign(counts, { writes: 0, records: 0 })
      await env.pass(seconds * 1000)
      return { writes: counts.writes / seconds, records: counts.records / seconds }
    },
    poisson: (perSecond: number) => () => (-1000 * Math.log(1 - env.random())) / perSecond,
  }
}

for (const window of [1, 5]) {
  test(`after a quiet night, a client with ${window} in flight is as fast as the store beside a trickle, and is told so`, async () => {
    const { rest, trickle, waiting, rates, poisson, logged, producers } = scene()
    await rest(8 * HOUR_MS)
    trickle(poisson(50))
    await rates(30)
    waiting(window)
    await rates(55)
    assert.deepEqual(logged, [])
    const { records } = await rates(70)
    assert.ok(records > 15 * window, `${records} records a second`)
    const [held, ...others] = producers.heldBack()
    assert.deepEqual([held.clientId, held.host, held.remedy, others, logged.length], ['checkout', '10.0.0.1', 'client', [], 1])
    assert.ok(Math.abs(held.recordsPerSecond / records - 1) < 0.1)
  })
}

test('clients that do not wait leave the reserve alone, and are not reported', async () => {
  const { rest, trickle, rates, poisson, logged } = scene()
  await rest(8 * HOUR_MS)
  for (const gapMs of [poisson(2), poisson(10), poisson(20), poisson(100), () => 25, () => 60, () => 100]) trickle(gapMs)
  await rates(30)
  const { writes } = await rates(120)
  assert.ok(writes < 1.02 * WRITES_PER_SECOND, `${writes} writes a second`)
  assert.deepEqual(logged, [])
})

test('a start brings no reserve, and the budget that the log names lifts the limit', async () => {
  const { waiting, rates, logged, producers, rest } = scene()
  waiting()
  await rates(90)
  assert.ok(Math.abs((await rates(120)).records - WRITES_PER_SECOND) < 0.1)
  assert.equal(producers.heldBack()[0].remedy, 'cost.budget.dollars')
  const [, dollars, promised] = /cost\.budget\.dollars from 140 to (\d+) to allow up to (\d+) records/.exec(producers.heldBack()[0].advice)!
  assert.match(logged.at(-1)!.advice, /cost\.budget\.dollars/)
  await rest(301_000)
  assert.deepEqual(producers.heldBack(), [])

  const raised = scene({ 'cost.budget.dollars': Number(dollars) })
  raised.waiting()
  await raised.rates(60)
  assert.ok(Math.abs((await raised.rates(60)).records - Number(promised)) < 1)
  assert.ok(Number(dollars) < 280, dollars)
})

test('the reserve is what all writes have left of the budget', async () => {
  const { rest, waiting, rates, budget } = scene()
  await rest(300_000)
  budget!.spentMs += 150_000
  waiting()
  const { writes } = await rates(300)
  // The minute of the start, half of the pause, and the time itself.
  assert.ok(Math.abs((300 * writes) / (60 + 150 + 300) / WRITES_PER_SECOND - 1) < 0.01, `${writes} writes a second`)
})

test('the reserve does not shorten lane.interval.ms, which is then named', async () => {
  const { rest, waiting, rates, producers } = scene({ 'lane.interval.ms': 250 })
  await rest(HOUR_MS)
  waiting()
  await rates(60)
  assert.ok((await rates(120)).records < 4.1)
  assert.match(producers.heldBack()[0].advice, /^Lower lane\.interval\.ms from 250 to 5\d to allow up to \d+ records/)
})

test('a stall of the client does not hide its limit, but one that rests between bursts is not reported', async () => {
  const { waiting, rates, logged } = scene({ 'lane.interval.ms': 200 })
  let [stalling, resting] = [0, 0]
  waiting(1, 'stalling', () => (++stalling % 100 === 0 ? 2000 : 1))
  waiting(1, 'resting', () => (++resting % 20 === 0 ? 4000 : 1))
  await rates(200)
  assert.deepEqual(new Set(logged.map(({ clientId }) => clientId)), new Set(['stalling']))
})

test('the number of reports has a limit', async () => {
  const { waiting, rates, producers, logged } = scene({ 'lane.interval.ms': 1000 })
  for (let n = 0; n < 2 * REPORTS_MAX; n++) waiting(1, `client-${n}`)
  await rates(65)
  assert.deepEqual([producers.heldBack().length, logged.length], [REPORTS_MAX, REPORTS_MAX])
})

test('a client with five in flight is reported only if its requests are full', async () => {
  const { batching, rates, logged } = scene({ 'lane.interval.ms': 100 })
  batching('keeps up', 4)
  batching('falls behind', 40)
  await rates(130)
  assert.deepEqual(new Set(logged.map(({ clientId }) => clientId)), new Set(['falls behind']))
})

test('on a quick store, a client that sends after each linger of 5 ms is not reported', async () => {
  const { trickle, rates, logged } = scene({ 'cost.budget.dollars': 0, 'lane.interval.ms': 0 }, [3.5, 4.5])
  trickle(() => 5.5)
  await rates(62)
  assert.deepEqual(logged, [])
})

test('a derived topic or a command gets the reserve, and is not reported', async () => {
  const { rest, waiting, rates, logged } = scene()
  await rest(HOUR_MS)
  waiting(1, ownSoftware)
  assert.ok((await rates(130)).records > 15)
  assert.deepEqual(logged, [])
})
