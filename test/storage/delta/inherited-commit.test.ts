import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { TableUpkeep } from '../../../storage/delta/upkeep.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { flush, location, topicId } from './support.ts'

test('the files of a flush that the lanes do not know are watched although a checkpoint covers it', async () => {
  const store = new MemoryStore({ clock: realEnv.clock })
  const checkpoints = new InlineCheckpointEngine()
  const predecessor = new DeltaTable(store, realEnv, location, { checkpoints })
  await predecessor.create({ topicId }, 'create')
  await predecessor.commit(flush(0, 0, 10, 'a'))
  assert.equal((await new TableUpkeep(store, realEnv, predecessor, checkpoints).checkpoint()).kind, 'written')
  for (const isNews of [true, false]) {
    const successor = new DeltaTable(store, realEnv, location, { checkpoints, owner: { isNews: () => isNews } })
    await successor.load()
    assert.equal(successor.recentFiles.length, isNews ? 1 : 0)
  }
})
