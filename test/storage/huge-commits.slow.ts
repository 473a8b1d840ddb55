/** A commit of another program with very many files takes many turns of the event loop, and readers see all of it or nothing. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../storage/delta/table.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { testEnv } from '../support/env.ts'
import { Writer, attachedTable, fileOf, source } from './attached/support.ts'

const FILES = 80_000
const env = testEnv()
const stats = JSON.stringify({ numRecords: 1, nullCount: { offset: 1, key: 0 }, minValues: { id: 1 }, maxValues: { id: 1 } })
const adds = Array.from({ length: FILES }, (_, n) => ({ ...fileOf(`day=a%20b/${n}`, 1), stats }))

/** Returns the values that `seen` had between turns. Compares times of the processor with each other, which a busy machine does not change. */
async function inShortTurns(work: () => Promise<unknown>, seen: () => number): Promise<number[]> {
  const values = new Set([seen()])
  const times = [process.threadCpuUsage().user]
  const note = (): void => {
    values.add(seen())
    times.push(process.threadCpuUsage().user)
    next = setImmediate(note)
  }
  let next = setImmediate(note)
  await work().finally(() => clearImmediate(next))
  times.push(process.threadCpuUsage().user)
  const longest = times.reduce((most, time, i) => Math.max(most, time - (times[i - 1] ?? time)), 0)
  const all = times.at(-1)! - times[0]!
  assert.ok(longest < all / 3, `one turn took ${longest} of ${all} µs`)
  return [...values.add(seen())]
}

async function emptyTable(): Promise<{ readonly store: MemoryStore; readonly writer: Writer }> {
  const store = new MemoryStore({ clock: env.clock })
  const writer = new Writer(store)
  await writer.create()
  return { store, writer }
}

test('in the table of a topic', async () => {
  const { store, writer } = await emptyTable()
  const table = new DeltaTable(store, env, source, { checkpoints: new InlineCheckpointEngine() })
  await table.load()
  await writer.commit({ adds })
  await writer.commit({})
  assert.deepEqual(
    await inShortTurns(
      () => table.poll(),
      () => table.snapshot.fileCount,
    ),
    [0, FILES],
  )
  assert.deepEqual([table.snapshot.version, table.snapshot.foreign.pending.get('day=a b/7.parquet')?.kind], [2, 'appended'])
})

test('in an attached table', async () => {
  const { store, writer } = await emptyTable()
  const [table, successor] = [attachedTable(store, env), attachedTable(store, env)]
  await writer.commit({ adds: [fileOf('first', 1)] })
  await table.open()
  await table.poll()
  await writer.commit({ adds })
  assert.deepEqual(
    await inShortTurns(
      () => table.poll(),
      () => table.map.files.size,
    ),
    [1, FILES + 1],
  )
  await successor.open()
  for (const { map } of [table, successor]) {
    assert.deepEqual([map.table?.id, map.ends.map(({ next }) => next)], ['a', [1, FILES + 1]])
    assert.deepEqual(
      Array.from(map.from(FILES), ({ key }) => key),
      [`day=a b/${FILES - 1}.parquet`],
    )
  }
})
