/** What consumers of an attached topic see after a take-over, when their fetches never wait, and after a damaged file. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { AttachedLog } from '../../../storage/attached/attached-log.ts'
import { AttachedReads } from '../../../storage/attached/attached-reads.ts'
import type { AttachedTable } from '../../../storage/attached/attached-table.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { RowTable, consume, metadataOf } from './row-table.ts'
import { acceptStop, attachedTable, parquet, source } from './support.ts'
import { ChunkCache } from '../../../storage/partition/chunk-cache.ts'

interface Scene {
  readonly env: SimEnv
  readonly store: MemoryStore
  readonly faults: FaultyStore
  readonly rows: RowTable
  readonly table: AttachedTable
  readonly log: AttachedLog
}

/** The topic has one record at first. */
function simulated(name: string, body: (scene: Scene) => Promise<void>): void {
  const run = async (env: SimEnv): Promise<void> => {
    const store = new MemoryStore({ clock: env.clock })
    const faults = new FaultyStore(store, env)
    const rows = new RowTable(store)
    await rows.create()
    await rows.append('a1')
    const table = attachedTable(faults, env, { key: 'k' })
    await table.open()
    await table.poll()
    const log = new AttachedLog(
      table,
      new AttachedReads({ store, parquet, cache: new ChunkCache(0) }),
      { number: 0, count: 1 },
      2,
      () => 250,
    )
    await body({ env, store, faults, rows, table, log })
  }
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(run(env))
  })
}

async function fetch(log: AttachedLog, fromOffset: number): Promise<string> {
  return (await log.read({ fromOffset, maxBytes: 1000, atLeastOne: true, isolation: 'readUncommitted' })).kind
}

for (const [trouble, rule] of [
  ['the table is slow', { prefix: source, delayMs: [3000, 3000] }],
  ['the table cannot be read', { prefix: source, failBefore: 1 }],
  ['the store fails', { failBefore: 1 }],
] as const) {
  simulated(`offsets of a replaced broker stay valid while ${trouble}`, async ({ env, store, faults, rows, log }) => {
    const old = attachedTable(store, env, { key: 'k' })
    await old.open()
    await rows.append('b1')
    await old.poll()
    faults.rules = [rule]
    assert.notEqual(await fetch(log, 2), 'outOfRange')
    if (await log.refresh()) assert.equal(log.highWatermark, 2)
    await env.clock.sleep(60_000)
    if (!('prefix' in rule)) faults.rules = []
    assert.deepEqual(
      [await fetch(log, 2), await fetch(log, 3), await log.refresh()],
      ['records', 'outOfRange', trouble !== 'the table cannot be read'],
    )
  })
}

simulated('a read that fails after the topic has left reports no failure of the store', async ({ env, faults, table, log }) => {
  faults.rules = [{ prefix: source, delayMs: [100, 100], failBefore: 1 }]
  env.clock.schedule(50, () => table.close())
  assert.equal(await fetch(log, 0), 'notLeader')
})

simulated('a consumer that is not at the end gets no row that was deleted over a second ago', async ({ env, rows, log }) => {
  await rows.become([await rows.file(['b1'])])
  await env.clock.sleep(1001)
  const outcome = await log.read({ fromOffset: 0, maxBytes: 1000, atLeastOne: true, isolation: 'readUncommitted' })
  assert.ok(outcome.kind === 'records')
  assert.equal(outcome.chunks.flatMap(batch => recordsOf(batch))[0]!.offset, 1)
})

simulated('reads of old rows wait for a slow table only once a second', async ({ env, faults, log }) => {
  faults.rules = [{ prefix: `${source}/_delta_log`, delayMs: [60_000, 60_000] }]
  await env.clock.sleep(1001)
  const startMs = env.clock.monotonic()
  for (let n = 0; n < 10; n++) assert.equal(await fetch(log, 0), 'records')
  assert.equal(env.clock.monotonic() - startMs, 500)
})

simulated('new rows are found for a consumer whose fetches never wait', async ({ env, rows, log }) => {
  await rows.append('b1')
  for (let n = 0; n < 10; n++) await fetch(log, 1).then(() => env.clock.sleep(100))
  assert.equal(log.highWatermark, 2)
})

// A fetch awaits only the reads that need the store, and would not see these errors in a promise.
simulated('a negative offset and a closed table are reported at once', async ({ table, log }) => {
  const read = (fromOffset: number) => log.read({ fromOffset, maxBytes: 1000, atLeastOne: true, isolation: 'readUncommitted' })
  assert.deepEqual(read(-1), { kind: 'outOfRange' })
  table.close('deleted')
  assert.deepEqual(read(1), { kind: 'deleted' })
})

for (const hasStats of [true, false]) {
  simulated(`the topic continues when a damaged file has left the table; statistics: ${hasStats}`, async ({ store, rows, table }) => {
    const { add } = await rows.file(['b1'])
    await store.put(`${source}/${add.path}`, [Buffer.alloc(add.size)])
    await rows.commit({ adds: [hasStats ? add : { ...add, stats: '{}' }] })
    await table.tryPoll(1000)
    await rows.commit({ removes: [add] }, 'RESTORE')
    await rows.append('c1')
    if (hasStats) await acceptStop(table)
    assert.deepEqual(await consume(store, table), ['0:a1', hasStats ? '2:c1' : '1:c1'])
  })
}

simulated('a batch beyond the limit of a read is returned only as the first of a response', async ({ log }) => {
  const batches = async (maxBytes: number, atLeastOne: boolean): Promise<unknown> => {
    const outcome = await log.read({ fromOffset: 0, maxBytes, atLeastOne, isolation: 'readUncommitted' })
    return outcome.kind === 'records' && outcome.chunks.length
  }
  assert.deepEqual([await batches(10, false), await batches(10, true), await batches(1000, false)], [0, 1, 1])
})

simulated('look-ups by time follow the column of timestamps, whenever the files were written', async ({ env }) => {
  const store = new MemoryStore({ clock: env.clock })
  const rows = new RowTable(store)
  await rows.create()
  await rows.commit({ metadata: metadataOf('first', 'k', 'long') })
  for (const file of [['a100', 'b300'], ['c200'], ['d400', 'e900'], ['f900', 'g500']]) await rows.append(...file)
  const table = attachedTable(store, env, { timestamp: 'n' })
  await table.open()
  const log = new AttachedLog(table, new AttachedReads({ store, parquet, cache: new ChunkCache(0) }), { number: 0, count: 1 }, 2, () => 250)
  for (const state of ['appended', 'optimised']) {
    await table.poll()
    const found = await Promise.all([0, 200, 301, 500, 901].map(async ms => (await log.offsetForTimestamp(ms))?.offset))
    assert.deepEqual(found, [0, 1, 3, 4, undefined], state)
    assert.deepEqual(await log.offsetOfMaxTimestamp(), { offset: 4, timestampMs: 900, leaderEpoch: 2 }, state)
    await rows.optimize()
  }
})
