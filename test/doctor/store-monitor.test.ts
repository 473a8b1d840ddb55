/** The checks that a running broker repeats, in virtual time. test/stores/administered.slow.ts has them on MinIO. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pino from 'pino'
import { guaranteesCheck } from '../../src/doctor/monitor/checks.ts'
import { StoreMonitor } from '../../src/doctor/monitor/store-monitor.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import type { FaultRule } from '../support/faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import { SimulatedEnv } from '../support/env.ts'

const MINUTE_MS = 60_000

function monitored(seed = 1) {
  const env = new SimulatedEnv(seed)
  const [logged, halts]: [string[], string[]] = [[], []]
  const write = (line: string): void => {
    const { code, msg } = JSON.parse(line) as Record<string, string>
    logged.push(`${code}: ${msg}`)
  }
  const monitor = new StoreMonitor({
    clock: env.clock,
    log: pino({}, { write }),
    scope: new Scope(env.clock),
    halt: ({ id }) => halts.push(id),
  })
  return { env, monitor, logged, halts, pass: (ms: number) => env.run(env.clock.sleep(ms)) }
}

function probed(seed = 1, rules: FaultRule[] = []) {
  const world = monitored(seed)
  const memory = new MemoryStore()
  const server = { recoveries: 0, brokers: new Set([1, 2]), writes: 0, ignoredConditions: 0 }
  const create = memory.putIfAbsent.bind(memory)
  memory.putIfAbsent = async (key, body) => {
    server.writes++
    return server.ignoredConditions-- > 0 ? { kind: 'created' } : await create(key, body)
  }
  const { env, monitor } = world
  const store = new FaultyStore(memory, env, rules)
  monitor.start([
    guaranteesCheck({ store, subject: 'store', env, isCloud: false, recoveries: () => server.recoveries, brokers: () => server.brokers }),
  ])
  return { ...world, memory, server }
}

test('a finding is logged once, outlasts an outage, and is taken back', async () => {
  const { monitor, logged, pass } = monitored()
  const finding = { id: 'store.expiry', severity: 'error', subject: 'store', message: 'A rule.', advice: null } as const
  let run = async () => [finding]
  monitor.start([{ isDue: () => true, run: () => run() }])
  await pass(MINUTE_MS)
  run = () => Promise.reject(new StoreError('timeout', 'no answer'))
  await pass(MINUTE_MS)
  assert.deepEqual(monitor.findings, [finding])
  run = async () => []
  await pass(MINUTE_MS)
  assert.deepEqual(monitor.findings, [])
  assert.deepEqual(logged, ['store.expiry: a check of the store has found a problem', 'store.expiry: a problem of the store is gone'])
})

for (const [cause, change, withinMs] of [
  ['an outage', { recoveries: 1 }, 3000],
  ['the exit of another broker', { brokers: new Set([1]) }, 10_000],
  ['no sign', {}, 90 * MINUTE_MS],
] as const)
  test(`a store that begins to ignore conditions halts the broker after ${cause}`, async () => {
    const { server, halts, pass } = probed()
    await pass(10 * MINUTE_MS)
    assert.equal(server.writes, 0)
    Object.assign(server, change, { ignoredConditions: Infinity })
    await pass(withinMs)
    assert.deepEqual(halts, ['store.guarantees'])
  })

test('a single violation is an error, but halts no broker', async () => {
  const { server, halts, pass, monitor, memory } = probed()
  Object.assign(server, { recoveries: 1, ignoredConditions: 2 })
  await pass(MINUTE_MS)
  assert.deepEqual(halts, [])
  assert.match(monitor.findings[0]!.message, /but this did not recur/)
  assert.deepEqual(await memory.list(''), [])
})

test('delays, lost replies and late writes are no violation, and constant failures cause few probes', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const { server, logged, pass } = probed(seed, [{ failBefore: 0.1, loseReply: 0.1, landLate: 0.1, delayMs: [0, 400 * seed] }])
    for (; server.recoveries < 180; server.recoveries++) await pass(10_000)
    assert.deepEqual(logged, [])
    assert.ok(server.writes > 100 && server.writes < 850, `${server.writes} writes`)
  }
})
