import assert from 'node:assert/strict'
import { test } from 'node:test'
import { COPIES_AT_ONCE, HEDGE_AFTER_MS, HedgedStore } from '../../../storage/objects/hedged-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { VirtualEnv } from '../../groups/support.ts'

/** The test answers each request itself. */
function stage(isUrgent = true) {
  const [env, inner, requests] = [new VirtualEnv(), new MemoryStore(), [] as PromiseWithResolvers<Uint8Array | null>[]]
  inner.get = () => requests[requests.push(Promise.withResolvers()) - 1]!.promise
  const store = new HedgedStore(inner, env.clock)
  store.isUrgent = () => isUrgent
  return { env, store, requests }
}

test('a stalled read is answered by its copy', async () => {
  const { env, store, requests } = stage()
  const read = store.get('key')
  await env.advance(HEDGE_AFTER_MS)
  requests[1]!.resolve(Uint8Array.of(1))
  assert.deepEqual(await read, Uint8Array.of(1))
  requests[0]!.reject(new Error('late'))
})

test('only a failure of the original counts', async () => {
  const { env, store, requests } = stage()
  const reads = [store.get('a'), store.get('b')] as const
  await env.advance(HEDGE_AFTER_MS)
  requests[2]!.reject(new Error('copy'))
  await env.advance(1)
  requests[0]!.resolve(null)
  assert.equal(await reads[0], null)
  requests[1]!.reject(new Error('original'))
  await assert.rejects(reads[1], /original/)
})

test('a read that is quick or not urgent is sent once', async () => {
  const [quick, calm] = [stage(), stage(false)]
  const read = quick.store.get('key')
  quick.requests[0]!.resolve(null)
  await read
  void calm.store.get('key')
  for (const { env, requests } of [quick, calm]) {
    await env.advance(60_000)
    assert.equal(requests.length, 1)
  }
})

test('a slow store gets few copies, and none of reads that have ended meanwhile', async () => {
  const { env, store, requests } = stage()
  const reads = Array.from({ length: 100 }, () => store.get('key'))
  await env.advance(60_000)
  for (const { resolve } of requests.slice(0, 100)) resolve(null)
  await Promise.all(reads)
  for (const { resolve } of requests) resolve(null)
  await env.advance(60_000)
  assert.equal(requests.length, 100 + COPIES_AT_ONCE)
})
