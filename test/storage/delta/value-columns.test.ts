/** Typed columns join the schema of a table with the commit that brings their first files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { valueFieldsOf } from '../../../storage/delta/value-columns.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { ValueField } from '../../../storage/values/schema-growth.ts'
import { testEnv } from '../../support/env.ts'
import { flush, location, topicId } from './support.ts'

const amount: ValueField = { name: 'amount', type: 'long' }
const city: ValueField = { name: 'customer', type: [{ name: 'city', type: 'string' }] }
const since: ValueField = { name: 'customer', type: [{ name: 'since', type: 'long' }] }

async function opened(store: MemoryStore): Promise<DeltaTable> {
  const table = new DeltaTable(store, testEnv(), location, { checkpoints: new InlineCheckpointEngine() })
  await table.create({ topicId, name: 'orders' }, 'create')
  return table
}

test('two writers add columns at once, and the table has those of both', async () => {
  const store = new MemoryStore()
  const [one, other] = [await opened(store), await opened(store)]
  assert.equal((await one.commit({ ...flush(0, 0, 10, 'a'), columns: [amount, city] })).kind, 'committed')
  assert.equal((await other.commit({ ...flush(1, 0, 10, 'b'), columns: [since] })).kind, 'committed')
  const { metadata } = await one.load()
  assert.deepEqual(valueFieldsOf(metadata), [
    amount,
    {
      name: 'customer',
      type: [
        { name: 'city', type: 'string' },
        { name: 'since', type: 'long' },
      ],
    },
  ])
  assert.equal(one.suspended, null)
  // Nothing is written again that the table has.
  await one.commit({ ...flush(0, 10, 20, 'c'), columns: [amount] })
  assert.equal(one.snapshot.metadata, metadata)
})

test('files whose column has another type in the table are not committed', async () => {
  const store = new MemoryStore()
  const [one, other] = [await opened(store), await opened(store)]
  await one.commit({ ...flush(0, 0, 10, 'a'), columns: [amount] })
  const outcome = await other.commit({ ...flush(1, 0, 10, 'b'), columns: [{ name: 'amount', type: 'string' }] })
  assert.equal(outcome.kind === 'conflict' && outcome.reason, 'column-changed')
})

test('files are not committed if another field has taken the name of their column, or their field has another column', async () => {
  const store = new MemoryStore()
  const [one, other] = [await opened(store), await opened(store)]
  const columns: ValueField[] = [city, { name: 'a_b', type: 'long', field: 'a b' }, { name: 'T_2', type: 'long', field: 'T' }]
  await one.commit({ ...flush(0, 0, 10, 'a'), columns })
  assert.deepEqual(valueFieldsOf((await other.load()).metadata), columns)
  for (const column of [
    { ...since, name: 'Customer' },
    { name: 'a_b', type: 'long', field: 'a_b' },
    { name: 'T', type: 'long' },
  ] as const) {
    const outcome = await other.commit({ ...flush(1, 0, 10, 'b'), columns: [column] })
    assert.equal(outcome.kind === 'conflict' && outcome.reason, 'column-changed', column.name)
  }
})
