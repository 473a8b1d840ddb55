/** What the check of the journal finds between its two ends, and what it does for a schema registry that no client has used. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { defaultConfig } from '../../src/config/settings.ts'
import { journalCheck } from '../../src/doctor/monitor/checks.ts'
import { Schemas } from '../../src/http/registry/schemas.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { JournalAudit } from '../../storage/journal/audit.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { journalKey } from '../../storage/paths.ts'
import { SchemaLog } from '../../storage/schemas/schema-log.ts'
import { realClock, testEnv } from '../support/env.ts'
import { silentLogger } from '../support/silent-logger.ts'

/** Broker `own` of the brokers 1 and 2, on a store with 60 journal entries. */
async function checked(t: TestContext, own: number) {
  const [env, store] = [testEnv(), new MemoryStore()]
  const journal = await Journal.open(store, env)
  await journal.append(() => [{ type: 'cluster-created', clusterId: env.uuid() }])
  while (journal.state.version < 60)
    await journal.append(({ nextProducerId: from }) => [{ type: 'producer-ids-allocated', from, to: from + 1, incarnation: 1 }])
  const schemas = new Schemas({
    config: defaultConfig({}),
    store,
    env,
    log: silentLogger(),
    metrics: new Metrics({ process: false }),
    isReadOnly: false,
    clusterId: () => null,
    journalState: () => journal.state,
  })
  t.after(() => schemas.close())
  const audit = new JournalAudit({ store, env, journal, hasLane: async () => true, signal: t.signal })
  const state = { nowMs: 0, isStopping: false, brokers: new Set([1, 2]) }
  const clock = { ...realClock, monotonic: () => state.nowMs }
  const check = journalCheck({ audit, schemas, clock, own, brokers: () => state.brokers, isStopping: () => state.isStopping })
  return {
    env,
    store,
    audit,
    state,
    schemaLog: () => new SchemaLog(store, env, { isReadOnly: false, warn: message => assert.fail(message) }),
    deleteMeta: async () => await store.delete((await store.list('meta/')).map(({ key }) => key)),
    findAfter: async (ms: number): Promise<string> => {
      state.nowMs += ms
      return (await check.run()).map(({ message }) => message).join()
    },
  }
}

for (const [when, own] of [
  ['by the newest broker within a minute', 2],
  ['by any broker at its stop', 1],
] as const)
  test(`a gap in the middle of the journal is repaired ${when}`, async t => {
    const { env, store, audit, state, findAfter } = await checked(t, own)
    assert.equal(await audit.mayHaveGap(), false)
    await store.delete([journalKey(10)])
    assert.equal(await findAfter(own === 2 ? 25_000 : 100_000), '')
    state.isStopping = own === 1
    assert.match(await findAfter(25_000), /restored them from memory/)
    assert.equal((await Journal.open(store, env)).state.version, 60)
    assert.equal(await audit.mayHaveGap(), false)
  })

test('when the only broker with the schema registry has left, another loads it and can write it again', async t => {
  const { state, schemaLog, deleteMeta, findAfter } = await checked(t, 2)
  await findAfter(50_000)
  await schemaLog().write(() => ({ change: { kind: 'retired', id: 1, hash: '' }, result: null }))
  state.brokers.delete(1)
  await findAfter(50_000)
  await deleteMeta()
  assert.match(await findAfter(25_000), /Other objects may be lost\.$/)
  assert.equal((await schemaLog().current()).freeId(), 2)
})

test('a broker without a copy of the schema registry says that ids may be used again', async t => {
  const { deleteMeta, findAfter } = await checked(t, 1)
  await findAfter(25_000)
  await deleteMeta()
  assert.match(await findAfter(25_000), /no copy of the schema registry.*ids of the lost schemas would be reused/)
})
