/** What a declaration may change in a topic that exists. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import { isEmpty, lossOf, proveEmpty, withLongerLife } from '../../src/topics/loss-guard.ts'
import { appendedAppId } from '../../storage/delta/app-ids.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { testEnv } from '../support/env.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

const { config } = loadConfig({ flags: {}, environment: {} })

test('the part that keeps records longer deletes nothing that the topic or its declaration keeps', async () => {
  const limit = fc.constantFrom('-1', '1000', '9000000000')
  const lag = fc.constantFrom('0', '1000', '9000000000')
  const configs = fc.record(
    {
      'cleanup.policy': fc.constantFrom('', 'delete', 'compact', 'compact,delete'),
      'retention.ms': limit,
      'retention.bytes': limit,
      'bayou.table.retention.ms': fc.oneof(limit, fc.constant('-2')),
      'min.compaction.lag.ms': lag,
      'delete.retention.ms': lag,
      'bayou.current.table': fc.constantFrom('true', 'false'),
    },
    { requiredKeys: [], noNullPrototype: true },
  )
  const keepsBoth = fc.property(configs, configs, (current, declared) => {
    const wanted = { ...current, ...declared }
    const kept = withLongerLife(current, wanted, config)
    assert.deepEqual([lossOf(current, kept, config), lossOf(wanted, kept, config)], [null, null])
    assert.deepEqual(withLongerLife(kept, { ...kept, ...declared }, config), kept, 'a second pass changes nothing')
  })
  await fc.assert(keepsBoth, { seed: firstSeed + 175, numRuns: 1000 })
})

test('a topic is empty only if all leaders and its table say so, and its tables keep no earlier rows', async () => {
  const [unused, trimmed, used] = [
    [0, 0],
    [5, 5],
    [4, 5],
  ].map(([logStartOffset, highWatermark]) => ({ logStartOffset, highWatermark }))
  const emptiness = (configs: object, readIfExists = async () => null) => {
    const [topic, tables] = [{ id: 'id', configs }, { open: async () => ({ readIfExists }) }]
    const isProven = async one => isEmpty(topic, await proveEmpty(topic, [unused, one], tables, testEnv().clock), config)
    return Promise.all([unused, trimmed, used, null].map(isProven))
  }
  assert.deepEqual(await emptiness({}), [true, true, false, false])
  for (const configs of [{ 'bayou.table.retention.ms': '-1' }, { 'bayou.current.table': 'true' }])
    assert.deepEqual(await emptiness(configs), [true, false, false, false])

  const [own, foreign] = [{ key: `data/${'a'.repeat(22)}.parquet` }, { key: 'part-00001.parquet' }]
  const handedOver = new Map([[appendedAppId('id', 1), 1]])
  for (const [files, txns, isProof] of [
    [[], handedOver, true],
    [[own], new Map(), true],
    [[own, foreign], new Map(), false],
    [[own], handedOver, false],
  ])
    assert.deepEqual(await emptiness({}, async () => ({ files, txns })), [isProof, isProof, false, false])
  assert.deepEqual(await emptiness({}, () => Promise.reject(new StoreError('throttled', 'SlowDown'))), [false, false, false, false])
})
