/** A broker that is away for a restart is no warning, and one that is away for another reason is. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { checkStore } from '../../src/doctor/store.ts'
import { troublesOf } from '../../src/http/api/broker/overview.ts'
import { PeerIdentity } from '../../src/peers/identity.ts'
import { Peers } from '../../src/peers/peers.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { SimulatedEnv } from '../support/env.ts'

/** The other broker has just joined, and has no address, so each request to it fails. */
function withOtherBroker(status: string) {
  const env = new SimulatedEnv(1)
  const other = { incarnation: 2, brokerId: 2, status, startedMs: env.clock.now(), endpoints: [] }
  const journal = { state: { incarnations: new Map([[2, other]]) }, watch: () => () => {} }
  const levels: string[] = []
  const log = { info: () => levels.push('info'), warn: () => levels.push('warn') }
  const peers = new Peers({
    identity: new PeerIdentity(),
    journal,
    listenerName: '',
    clock: env.clock,
    log,
    metrics: { peerRequestFailed() {} },
  })
  const pass = (seconds: number) => env.run(env.clock.sleep(seconds * 1000))
  return {
    pass,
    /** `notReady` is undefined if it does not answer. */
    isRestart: (notReady?: string) => {
      const report = notReady === undefined ? null : { status: { notReady }, troubledTables: 0, unserved: [] }
      return troublesOf({ broker: { journal, env } }, [{ broker: other, report }])[0]!.isRestart
    },
    async levelsOfFailures(...pauses: number[]) {
      for (const seconds of pauses) {
        await pass(seconds)
        await assert.rejects(env.run(peers.send(2, Metadata, 12, { topics: [] })))
      }
      return levels
    },
  }
}

test('the doctor excuses a stop and the first minute of a start, and nothing else', async () => {
  const { isRestart, pass } = withOtherBroker('serving')
  const reasons = [undefined, 'recovering', 'stopping', 'writes to the object store are not completing']
  assert.deepEqual(reasons.map(isRestart), [true, true, true, false])
  await pass(60)
  assert.deepEqual(reasons.map(isRestart), [false, false, true, false])
})

test('failed requests to a broker that serves are a warning if they go on', async () => {
  const levels = await withOtherBroker('serving').levelsOfFailures(0, 20, 60, 20, 20, 600)
  assert.deepEqual(levels, ['info', 'info', 'info', 'warn', 'warn', 'info'])
})

test('a broker that stops may fail to answer', async () => {
  const stopping = withOtherBroker('draining')
  assert.deepEqual(await stopping.levelsOfFailures(600, 20), ['info', 'info'])
  assert.ok(stopping.isRestart())
})

test('a store is slow only if it is still slow after a moment', async () => {
  for (const [slowForMs, expected] of [
    [2000, 'ok'],
    [Infinity, 'warning'],
  ] as const) {
    const env = new SimulatedEnv(1)
    const store = new MemoryStore()
    const put = store.put.bind(store)
    store.put = (key, body) => env.clock.sleep(env.clock.monotonic() < slowForMs ? 300 : 5).then(() => put(key, body))
    const findings = await env.run(checkStore(store, env))
    assert.equal(findings.find(({ id }) => id === 'store.latency')!.severity, expected)
  }
})
