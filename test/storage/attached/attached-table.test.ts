/** Rows of an attached table get each offset once, whatever happens to brokers and store. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AttachedTable } from '../../../storage/attached/attached-table.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../../storage/delta/load.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { Writer, attachedTable, fileOf, source, topic } from './support.ts'

/** First offset of each file. */
function offsets(table: AttachedTable): Record<string, number | null> {
  return Object.fromEntries(Array.from(table.map.files, ([path, { first }]) => [path, first < 0 ? null : first]))
}

function simulated(name: string, run: (env: SimEnv, store: MemoryStore) => Promise<void>, seed = 1): void {
  test(name, () => {
    const env = new SimEnv(seed)
    return env.run(run(env, new MemoryStore({ clock: env.clock })))
  })
}

simulated('rows are numbered in the order of versions and files, and keep their numbers after a start', async (env, store) => {
  const writer = new Writer(store)
  await writer.create()
  await writer.commit({ adds: [fileOf('a', 3), fileOf('b', 2)] })
  const table = attachedTable(store, env)
  await table.open()
  assert.equal(table.end, 0)
  await table.poll()
  await writer.commit({ adds: [fileOf('c', 4)] })
  await table.poll()
  const expected = { 'a.parquet': 0, 'b.parquet': 3, 'c.parquet': 5 }
  assert.deepEqual([offsets(table), table.end], [expected, 9])
  const next = attachedTable(store, env)
  await next.open()
  assert.deepEqual([offsets(next), next.end], [expected, 9])
})

simulated('rows from before the first version that was asked for are no messages', async (env, store) => {
  const writer = new Writer(store)
  await writer.create()
  for (const name of ['a', 'b', 'c']) await writer.commit({ adds: [fileOf(name, 10)] })
  const table = attachedTable(store, env, { fromVersion: 2 })
  await table.open()
  await table.poll()
  assert.deepEqual(offsets(table), { 'a.parquet': null, 'b.parquet': 0, 'c.parquet': 10 })
  const next = attachedTable(store, env, { fromVersion: 2 })
  await next.open()
  assert.deepEqual([offsets(next), next.end], [offsets(table), 20])
})

simulated('waiting consumers are told of new rows soon, and nobody looks when nobody waits', async (env, store) => {
  const writer = new Writer(store)
  await writer.create()
  let requests = 0
  const counted = new FaultyStore(store, env)
  const table = attachedTable(
    new Proxy(counted, {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name)
        return typeof value !== 'function'
          ? value
          : (...args: unknown[]) => {
              requests++
              return Reflect.apply(value, target, args) as unknown
            }
      },
    }),
    env,
  )
  await table.open()
  const toldAt: number[] = []
  const listener = (): void => void toldAt.push(env.nowMs)
  // A fetch of two partitions.
  table.onAdvance(listener, () => 250)
  table.onAdvance(listener, () => 250)
  await env.clock.sleep(60_000)
  assert.ok(requests < 60 * 4 + 20, `${requests} requests in a minute without news`)
  const at = env.nowMs
  await writer.commit({ adds: [fileOf('a', 1)] })
  await env.clock.sleep(1000)
  assert.ok(toldAt[0]! - at <= 260, `told after ${toldAt[0]! - at} ms`)
  table.offAdvance(listener)
  await env.clock.sleep(5000)
  requests = 0
  await env.clock.sleep(60_000)
  assert.equal(requests, 0)
})

simulated('the offset log stays short', async (env, store) => {
  const writer = new Writer(store)
  await writer.create()
  const table = attachedTable(store, env)
  await table.open()
  for (let n = 0; n < 130; n++) {
    await writer.commit({ adds: [fileOf(`f${n}`, 1)] })
    await env.clock.sleep(60_000)
    await table.poll()
  }
  const objects = await store.list(`${topic.location}/`)
  assert.ok(objects.length < 110, `${objects.length} objects`)
  const next = attachedTable(store, env)
  await next.open()
  assert.deepEqual([offsets(next), next.end], [offsets(table), 130])
})

for (let seed = 1; seed <= 4; seed++) {
  simulated(
    `brokers that take turns, die and lose replies give every row one offset (seed ${seed})`,
    async (env, store) => {
      const writer = new Writer(store)
      await writer.create()
      const faulty = (): FaultyStore =>
        new FaultyStore(store, env, [
          { failBefore: 0.05, delayMs: [0, 20] },
          { operations: ['putIfAbsent'], loseReply: 0.1, landLate: 0.1 },
        ])
      const known = new Map<string, number | null>()
      const check = (table: AttachedTable): void => {
        for (const [path, first] of Object.entries(offsets(table))) {
          if (known.has(path)) assert.equal(first, known.get(path), `${path} has got another offset`)
          known.set(path, first)
        }
      }
      const broker = async (): Promise<void> => {
        for (let life = 0; life < 3; life++) {
          const process = faulty()
          const table = attachedTable(process, env)
          const opened = await table.open().then(
            () => true,
            () => false,
          )
          for (let n = env.below(8); opened && n > 0; n--) {
            const end = table.end
            await table.poll().catch(() => undefined)
            assert.ok(table.end >= end, 'the end went back')
            check(table)
            await env.clock.sleep(env.below(100))
          }
          table.close()
        }
      }
      const write = async (): Promise<void> => {
        for (let n = 0; n < 15; n++) {
          await writer.commit({ adds: Array.from({ length: env.below(3) }, (_, i) => fileOf(`f${n}-${i}`, 1 + env.below(5))) })
          await env.clock.sleep(env.below(60))
        }
      }
      await Promise.all([broker(), broker(), write()])
      const last = attachedTable(store, env)
      await last.open()
      await last.poll()
      check(last)
      let next = 0
      for (const { first, last: end } of last.map.from(0)) {
        assert.equal(first, next)
        next = end + 1
      }
      assert.equal(next, last.end)
      const files = [...(await loadTable(store, env.clock, source, new InlineCheckpointEngine())).snapshot.allFiles()]
      assert.deepEqual(new Set(last.map.files.keys()), new Set(files.map(({ key }) => key)))
    },
    seed,
  )
}
