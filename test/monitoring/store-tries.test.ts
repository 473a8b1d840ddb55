/** The stack of stores of a broker counts each try of a request. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import { noProviders } from '../../src/cost/providers.ts'
import { checkVersioning } from '../../src/doctor/bucket.ts'
import { checkExpiry } from '../../src/doctor/expiry.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { openStoreStack } from '../../src/wiring/open-store-stack.ts'
import { BucketStore } from '../../storage/objects/bucket/bucket-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { RetryingStore } from '../../storage/objects/retrying-store.ts'
import { SimulatedEnv } from '../support/env.ts'

function throttledStack(open = (before, _env) => new MemoryStore({ before })) {
  const [env, metrics, bucket] = [new SimulatedEnv(1), new Metrics({ process: false }), { refusals: 0 }]
  const before = (): void => {
    if (bucket.refusals-- > 0) throw new StoreError('throttled', 'SlowDown')
  }
  const { config } = loadConfig({ flags: { '--store': 'memory:', '--cost-budget-dollars': '100' }, environment: {} })
  const store = new RetryingStore(open(before, env), env)
  const counts = async () => (await metrics.registry.getSingleMetricAsString('bayou_store_operations_total')).match(/\{.*/g)
  return { env, store, bucket, counts, stack: openStoreStack({ config, env, metrics, store, providers: noProviders }) }
}

test('each try is counted once, under its cause', async () => {
  const { env, bucket, counts, stack } = throttledStack()
  for (const store of [stack.store, stack.tablesFor('maintenance')]) {
    bucket.refusals = 2
    await env.run(store.get('topics/a'))
  }
  assert.deepEqual(await counts(), [
    '{cause="tables",operation="get",outcome="throttled"} 2',
    '{cause="tables",operation="get",outcome="absent"} 1',
    '{cause="maintenance",operation="get",outcome="throttled"} 2',
    '{cause="maintenance",operation="get",outcome="absent"} 1',
  ])
})

test('refused tries spend no budget', async () => {
  const { env, bucket, stack } = throttledStack()
  bucket.refusals = 3
  await env.run(stack.store.put('topics/a', [new Uint8Array(1)]))
  assert.equal(stack.budget!.spentMs, stack.budget!.writeMs)
})

test('listings of metadata spend the budget, except on MinIO', async () => {
  const { env, store, stack } = throttledStack(
    (_, bucketEnv) => new BucketStore({ list: async () => [] }, '', { root: 's3://bucket/', endpoint: 'memory' }, bucketEnv),
  )
  for (const server of [null, 'minio']) {
    store.inner.signs.server = server
    await env.run(stack.store.list('meta/journal/'))
    assert.equal(stack.budget!.spentMs, stack.budget!.writeMs)
  }
})

test('requests of every cause show whether the store answers', async () => {
  const { env, bucket, stack } = throttledStack()
  bucket.refusals = 4
  await assert.rejects(env.run(stack.tablesFor('reads').get('topics/a')), StoreError)
  assert.ok(stack.store.silentMs > 0)
  await env.run(stack.tablesFor('reads').get('topics/a'))
  assert.equal(stack.store.silentMs, 0)
})

test('requests for the rules and versions of a bucket are counted too', async () => {
  const { env, store, bucket, counts } = throttledStack((before, bucketEnv) => {
    const answering = result => async () => before() ?? result
    const versions = {
      async *list() {
        yield await answering([{ key: 'topics/a/file', id: '1' }])()
      },
      delete: answering(undefined),
    }
    const service = { lifeCycleActions: answering([]), expiringPrefixes: answering(null), deletionRules: answering({}), versions }
    return new BucketStore(service, '', { root: 's3://bucket/', endpoint: 'memory' }, bucketEnv)
  })
  store.inner.signs.hasVersionIds = true
  const ask = () =>
    Promise.allSettled([checkExpiry(store, 0), checkVersioning(store), store.deletionRules([]), store.inner.deleteVersions('topics/a/')])
  bucket.refusals = 4
  await env.run(ask())
  await env.run(ask())
  assert.deepEqual((await counts())!.sort(), [
    '{cause="metadata",operation="delete",outcome="ok"} 1',
    '{cause="metadata",operation="get",outcome="ok"} 3',
    '{cause="metadata",operation="get",outcome="throttled"} 3',
    '{cause="metadata",operation="list",outcome="ok"} 1',
    '{cause="metadata",operation="list",outcome="throttled"} 1',
  ])
})
