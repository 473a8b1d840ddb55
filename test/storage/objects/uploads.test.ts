import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { deleteHistory, hasCheckpointFrom } from '../../../storage/erasure/history.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { putAnySize } from '../../../storage/objects/multipart.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { FileUpload, abandonedAfterMs, abortAbandoned } from '../../../storage/objects/uploads.ts'
import { purgeTopic, removeAll } from '../../../storage/shard/purge.ts'
import { World } from '../maintenance/world.ts'

const location = 'topics/orders'
const part = Buffer.from('personal data')

const cleaners = {
  'the search for abandoned ones': async ({ objects, env }) => {
    await abortAbandoned(objects, location, env.clock.now())
    assert.equal(objects.uploads, 1, 'a young upload may still be running')
    await abortAbandoned(objects, location, env.clock.now() + abandonedAfterMs)
  },
  'an erasure': async (_, { led: { table, maintenance } }) => {
    assert.ok(await hasCheckpointFrom({ table, upkeep: maintenance.upkeep }, 1, true))
    await deleteHistory(table, 1, async () => true, maintenance.deps)
  },
  'the purge of its topic': ({ objects, env }) => removeAll(objects, env, `${location}/`, new AbortController().signal),
}

for (const [name, clean] of Object.entries(cleaners)) {
  test(`an upload that a crash has left is aborted by ${name}`, () =>
    World.run(async world => {
      const topic = await world.topic('orders')
      await new FileUpload(world.objects, location, 'data/left.parquet').add(part)
      await topic.flush('a')
      await world.env.clock.sleep(120_000)
      await clean(world, topic)
      assert.deepEqual([world.objects.uploads, await world.objects.list(`${location}/_bayou_uploads/`)], [0, []])
    }))
}

test('a note that is listed but not found does not stop the search for abandoned uploads', t =>
  World.run(async ({ objects, env }) => {
    for (const name of ['ghost', 'left']) await new FileUpload(objects, location, `data/${name}.parquet`).add(part)
    for (const method of ['get', 'head'] as const) {
      const read = objects[method].bind(objects)
      t.mock.method(objects, method, async (key: string) => (key.includes('ghost') ? null : await read(key)))
    }
    await abortAbandoned(objects, location, env.clock.now() + abandonedAfterMs)
    assert.deepEqual([objects.uploads, (await objects.list(`${location}/_bayou_uploads/`)).length], [1, 1])
  }))

test('a purge that may not abort an upload deletes all else, says so, and can be repeated', t =>
  World.run(async ({ objects, env }) => {
    await new FileUpload(objects, location, 'data/left.parquet').add(part)
    for (let n = 0; n < 1100; n++) await objects.put(`${location}/data/${n}.parquet`, [part])
    const denial = t.mock.method(objects, 'multipart', () => Promise.reject(new StoreError('denied', 'status 403')))
    const purge = () => purgeTopic(objects, env, location, new AbortController().signal)
    await assert.rejects(purge(), /cannot be aborted: status 403/)
    assert.equal((await objects.list(location)).length, 1)
    denial.mock.restore()
    assert.deepEqual([await purge(), objects.uploads, await objects.list(location)], [true, 0, []])
  }))

test('an upload is complete although the reply that says so is lost', () =>
  World.run(async ({ objects, env }) => {
    const store = new FaultyStore(objects, env)
    const upload = new FileUpload(store, location, 'data/a.parquet')
    await upload.add(part)
    store.rules = [{ operations: ['put'], loseReply: 1 }]
    await upload.complete()
    assert.deepEqual(
      (await objects.list(location)).map(({ key, bytes }) => [key, bytes]),
      [[`${location}/data/a.parquet`, part.length]],
    )
  }))

test('a copy of a large file is written in parts if the store refuses it as a whole', async t => {
  const [store, body] = [new MemoryStore(), [5e6, 12e6, 10].map(bytes => randomBytes(bytes))]
  t.mock.method(store, 'put', () => Promise.reject(new StoreError('too-large', 'status 413')))
  await putAnySize(store, 'copy', body)
  assert.ok(Buffer.concat(body).equals(await store.get('copy')))
})
