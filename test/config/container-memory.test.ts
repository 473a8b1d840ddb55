import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withContainerDefaults, withQueryDefault, withThreadDefault } from '../../src/config/container-memory.ts'
import { loadConfig } from '../../src/config/load.ts'

const MiB = 1024 * 1024
const within = (limitBytes, flags = {}) => withContainerDefaults(loadConfig({ flags, environment: {} }), limitBytes)
const sizes = ({ config }) => ['cache.bytes', 'cold.cache.bytes', 'sql.memory.bytes'].map(name => config[name] / MiB)

test('the defaults of caches and queries shrink in a container below 1 GiB', () => {
  for (const limit of [null, 2048 * MiB, 1024 * MiB]) assert.deepEqual(sizes(within(limit)), [128, 64, 512])
  assert.deepEqual(sizes(within(512 * MiB)), [32, 16, 256])
  assert.deepEqual(sizes(within(256 * MiB)), [16, 8, 256])
  assert.deepEqual(within(256 * MiB).warnings, [])
})

test('the buffer of the write-ahead log still holds a segment', () => {
  assert.equal(within(512 * MiB).config['lane.buffer.bytes'], 16 * MiB)
  assert.equal(within(512 * MiB, { '--lane-segment-bytes': `${32 * MiB}` }).config['lane.buffer.bytes'], 32 * MiB)
})

test('settings that were given hold, with a warning if they do not fit', () => {
  const flags = { '--cache-bytes': `${400 * MiB}` }
  const small = within(512 * MiB, flags)
  assert.deepEqual(sizes(small), [400, 16, 256])
  assert.partialDeepStrictEqual(small.warnings, [{ settings: ['cache.bytes'] }])
  assert.deepEqual(within(2048 * MiB, flags).warnings, [])
})

test('by default, as many queries run at a time as the machine has room for', () => {
  const queries = (cores, mebibytes, flags = {}) =>
    withQueryDefault(within(mebibytes * MiB, flags), { cores, bytes: mebibytes * MiB }).config['sql.queries.max']
  assert.deepEqual(
    [256, 512, 1024, 2048, 2560, 4096, 65536].map(mebibytes => queries(8, mebibytes)),
    [1, 1, 1, 2, 2, 4, 4],
  )
  assert.deepEqual(
    [-0.5, 1, 2, 3.5].map(cores => queries(cores, 8192)),
    [1, 1, 2, 3],
  )
  assert.equal(queries(8, 4096, { '--sql-memory-bytes': `${2048 * MiB}` }), 1)
  for (const given of [0, 1, 9]) assert.equal(queries(8, 8192, { '--sql-queries-max': `${given}` }), given)
})

test('by default, the Parquet threads have all cores but one, as far as the memory allows', () => {
  const threads = (ownCores, mebibytes, flags = {}) =>
    withThreadDefault(within(mebibytes * MiB, flags), { ownCores, bytes: mebibytes * MiB }).config['table.worker.threads']
  assert.deepEqual(
    [0.5, 1, 2, 2.5, 3, 4, 16].map(cores => threads(cores, 8192)),
    [1, 1, 1, 1, 2, 3, 4],
  )
  assert.deepEqual(
    [512, 1024, 1280, 1536, 2048].map(mebibytes => threads(16, mebibytes)),
    [1, 1, 2, 3, 4],
  )
  for (const given of [1, 9]) assert.equal(threads(8, 8192, { '--table-worker-threads': `${given}` }), given)
})
