/** A large log is read and written in portions, and nothing of it is lost on the way. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseCommit } from '../../../storage/delta/actions.ts'
import type { AddFile } from '../../../storage/delta/actions.ts'
import { packStats } from '../../../storage/delta/column-stats.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { loadTable, readLogBytes } from '../../../storage/delta/load.ts'
import { checkpointKey } from '../../../storage/delta/log-files.ts'
import { heldBytesOf, portionBytes, unpacked } from '../../../storage/delta/log-text.ts'
import type { LogText } from '../../../storage/delta/log-text.ts'
import { stepBytes } from '../../../storage/delta/snapshot.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { footerOf, join } from '../../../storage/parquet/format/footer.ts'
import { readTable, writeTable } from '../../../storage/parquet/parquet-library.ts'
import { testEnv } from '../../support/env.ts'
import { head } from './checkpoint-forms.ts'
import { addOf, foreign, location, removeOf, topicId } from './support.ts'

const engine = new InlineCheckpointEngine()
const [COMMITS, FILES, TAG_BYTES] = [10, 100, 14_000]
const wide = (n: number): AddFile => ({ ...addOf(0, n, n), dataChange: false, tags: { wide: `é${n}`.padEnd(TAG_BYTES, '.') } })
const files = Array.from({ length: COMMITS * FILES }, (_, n) => wide(n))
const heldBytes = (texts: readonly LogText[]): number => texts.reduce((sum, text) => sum + heldBytesOf(text).length, 0)

async function largeLog(): Promise<MemoryStore> {
  const store = new MemoryStore()
  await foreign(store, 0, head)
  for (let n = 0; n < COMMITS; n++) await foreign(store, n + 1, { adds: files.slice(n * FILES, (n + 1) * FILES) })
  return store
}

async function checkpointOf(store: MemoryStore, base: number, version: number): Promise<Uint8Array> {
  const log = await readLogBytes(store, location, base, version, engine)
  assert.ok(heldBytes(log.commits) < 1.2 * portionBytes)
  const built = await engine.run({ kind: 'build', log, removedSinceMs: 0 })
  assert.ok(built.kind === 'built')
  assert.ok(footerOf(built.parquet).rowGroups.every(({ uncompressedBytes }) => uncompressedBytes < 1.2 * portionBytes))
  return built.parquet
}

async function addsIn(parquet: Uint8Array): Promise<AddFile[]> {
  const read = await engine.run({ kind: 'read', parquet })
  assert.ok(read.kind === 'read' && heldBytes(read.pieces) < 1.2 * portionBytes)
  return read.pieces.flatMap(piece => parseCommit(unpacked(piece), 'test').adds)
}

for (const base of ['small row groups', 'one large row group']) {
  test(`a checkpoint that is built on ${base} has the last action of each file`, async () => {
    const store = await largeLog()
    let first = await checkpointOf(store, -1, COMMITS)
    if (base === 'one large row group') first = join([writeTable(readTable(first), 'none', 32_768)], null, 1)
    assert.deepEqual(await addsIn(first), files)
    await store.put(checkpointKey(location, COMMITS), [first])
    const [back, changed] = [files[0]!, { ...files[500]!, tags: { wide: 'no' } }]
    await foreign(store, COMMITS + 1, { removes: files.filter((_, n) => n % 7 === 0).map(file => removeOf(file)), adds: [wide(5000)] })
    await foreign(store, COMMITS + 2, { removes: [removeOf(wide(5000))], adds: [back, changed] })
    const expected = [...files.filter((_, n) => n % 7 !== 0 && n !== 500), back, changed]
    assert.deepEqual(await addsIn(await checkpointOf(store, COMMITS, COMMITS + 2)), expected)
  })
}

test('a load yields to the event loop by the bytes of its files, not by their number', async () => {
  let turns = 0
  await loadTable(await largeLog(), { sleep: async () => void turns++ }, location, engine)
  assert.ok(turns >= (files.length * TAG_BYTES) / (2 * stepBytes), `${turns} turns`)
})

test('callers that open a table at the same time share one load', async () => {
  let loads = 0
  const owner = { beforeLargeLog: async () => void loads++ }
  const table = new DeltaTable(await largeLog(), testEnv(), location, { checkpoints: engine, owner })
  const outcomes = await Promise.all([table.open(topicId), table.create({ topicId }, 'create'), table.open(topicId)])
  assert.ok(outcomes.every(({ kind }) => kind === 'exists'))
  assert.equal(loads, 1)
})

test('statistics are packed alike before and after their names have become common', () => {
  for (const name of ['a', 'a.*(b)[$&', 'q"\\', 'é\n']) {
    const values = [0, -1.5e300, '', 'x","y":"z', '\\', '}{,', null, { nested: 1 }]
    const all = values.map(value => JSON.stringify({ minValues: { [name]: value, b: 1 }, nullCount: { [name]: 0 } }))
    const first = all.map(packStats)
    for (const [at, stats] of all.entries()) {
      for (let n = 0; n < 300; n++) packStats(all[0])
      assert.deepEqual(packStats(stats), first[at], stats)
    }
  }
})
