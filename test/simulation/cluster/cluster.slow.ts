/** A few runs of clusters. `../main.ts` runs more of them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { replayCommand, runOne } from '../runs.ts'
import { handOverModes } from './systematic-run.ts'

Error.stackTraceLimit = 0

test('brokers that move topics, die, sleep and fence each other keep every promise', async () => {
  const offers = ['transfers read', 'transfers taken from offers', 'entries taken from offers']
  const missed = new Set([
    ...offers,
    'batches acknowledged',
    'transactions',
    'runs with transactions over shards',
    'topics with added partitions',
    'topics deleted',
    'shards split',
    'shards joined',
    'moveBack',
    'damage',
    'silent brokers fenced',
    'moves for drain',
  ])
  for (let seed = 1; missed.size > 0; seed++) {
    assert(seed < 200, `no run had ${[...missed].join()}`)
    const { violations, counts } = await runOne('clusterShort', seed)
    assert.deepEqual(violations, [], replayCommand('clusterShort', seed))
    for (const what of Object.keys(counts)) missed.delete(what)
  }
})

test('brokers that skip locked segments keep every promise', async () => {
  for (let seed = 1, skips = 0; skips < 8; seed++) {
    assert(seed < 50, `only ${skips} skips`)
    const { violations, counts } = await runOne('clusterLocks', seed)
    assert.deepEqual(violations, [], replayCommand('clusterLocks', seed))
    skips += counts['skips in lanes'] ?? 0
  }
})

test('brokers give nothing up while the store denies objects that it has', async () => {
  // With 115, a deposed leader misses the entry that fenced it, while a consumer asks it for offsets of its successor.
  for (const seed of [1, 2, 3, 4, 5, 6, 7, 8, 115]) {
    const { violations, counts } = await runOne('clusterDenials', seed)
    assert.deepEqual(violations, [], replayCommand('clusterDenials', seed))
    assert.ok(counts['denied reads'] > 0)
  }
})

for (const mode of handOverModes) {
  test(`an accident at an await point breaks no promise: ${mode}`, async () => {
    const { violations, counts } = await runOne(mode, 32)
    assert.deepEqual(violations, [], replayCommand(mode, 32))
    assert.equal(counts['accidents'], 1)
  })
}

test('a seed gives the same run of a cluster twice', async () => {
  const [one, two] = [await runOne('cluster', 2), await runOne('cluster', 2)]
  assert.deepEqual(one.violations, [])
  assert.equal(one.hash, two.hash)
})
