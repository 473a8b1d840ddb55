import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { FileGoneError } from '../../../storage/partition/fetch-ahead.ts'
import { FileCache } from '../../../storage/partition/file-cache.ts'

const MiB = 1024 * 1024
const content = randomBytes(12 * MiB)
const file = { key: 't/large', size: content.length }

class CountingStore extends MemoryStore {
  fetched = 0
  isBroken = false

  override getRange(key: string, start: number, end: number) {
    if (this.isBroken) return Promise.reject(new Error('out of order'))
    this.fetched += end - start
    return super.getRange(key, start, end)
  }
}

async function scene(bytesMax: number) {
  const store = new CountingStore()
  await store.put(file.key, [content])
  const cache = new FileCache(store, bytesMax)
  const read = async (start: number, end: number) => assert.ok(content.subarray(start, end).equals(await cache.read(file, start, end)))
  return { store, cache, read }
}

test('ranges that overlap are fetched once, also while they are on their way', async () => {
  const { store, read } = await scene(32 * MiB)
  await Promise.all([read(100, 200), read(3 * MiB, 5 * MiB), read(150, 4 * MiB), read(0, 9 * MiB + 1)])
  await read(5, 9 * MiB)
  assert.equal(store.fetched, 9 * MiB + 1)
})

test('a reader finds the next ranges fetched, up to the end of its partition', async () => {
  const { store, cache } = await scene(32 * MiB)
  const reader = cache.reader(file, 5 * MiB, 8 * MiB)
  await reader.read(file.size - 100, file.size)
  await reader.read(0, MiB)
  assert.equal(store.fetched, 6 * MiB + 100)
  await reader.read(MiB, 6 * MiB)
  assert.equal(store.fetched, 8 * MiB + 100)
})

test('the budget holds, and a read gets its bytes although they are evicted meanwhile', async () => {
  const { cache, read } = await scene(4 * MiB)
  const reads = [0, 2, 4, 6, 8, 10].map(at => read(at * MiB, (at + 2) * MiB))
  assert.ok(cache.bytes <= 4 * MiB)
  await Promise.all([...reads, read(0, file.size)])
  cache.forget('t/')
  assert.equal(cache.bytes, 0)
})

test('a failure is not kept, and an object that is too short or gone is noticed', async () => {
  const { store, cache, read } = await scene(32 * MiB)
  store.isBroken = true
  cache.prefetch(file, 0, 4 * MiB)
  await assert.rejects(read(0, MiB), /out of order/)
  store.isBroken = false
  await read(0, 4 * MiB)
  assert.equal((await cache.read({ ...file, size: 20 * MiB }, 11 * MiB, 16 * MiB)).length, MiB)
  await store.delete([file.key])
  await assert.rejects(read(5 * MiB, 6 * MiB), FileGoneError)
})

test('a file that a job holds needs no further request when it is evicted, and is freed afterwards', async () => {
  const { store, cache } = await scene(4 * MiB)
  const closers = []
  const reader = await cache.hold(file, closers)
  cache.forget('t/')
  for (const [start, end] of [
    [file.size - 100, file.size],
    [0, 2 * MiB],
    [2 * MiB, 2 * MiB + 1],
    [3 * MiB - 1, 9 * MiB + 1],
  ])
    assert.ok(content.subarray(start, end).equals(await reader.read(start, end)))
  assert.equal(store.fetched, file.size)
  for (const close of closers) close()
  await assert.rejects(reader.read(0, MiB))
  assert.equal((await cache.hold({ ...file, size: file.size + 5 }, [])).size, file.size)
})
