import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../../storage/delta/load.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { head } from './checkpoint-forms.ts'
import { addOf, foreign, location } from './support.ts'

async function turnsToLoad(commits: number, files: number): Promise<number> {
  const store = new MemoryStore()
  await foreign(store, 0, head)
  for (let version = 1; version <= commits; version++) {
    const offsets = Array.from({ length: files }, (_, n) => version * files + n)
    await foreign(store, version, { adds: offsets.map(offset => ({ ...addOf(0, offset, offset), partitionValues: {} })) })
  }
  let turns = 0
  const { snapshot } = await loadTable(store, { sleep: async () => void turns++ }, location, new InlineCheckpointEngine())
  assert.equal(snapshot.fileCount, commits * files)
  return turns
}

test('commits that are fetched together are applied in several turns, if they have many files', async () => {
  assert.ok((await turnsToLoad(20, 500)) >= 5)
  assert.equal(await turnsToLoad(20, 5), 0)
})
