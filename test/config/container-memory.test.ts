import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withContainerDefaults } from '../../src/config/container-memory.ts'
import { loadConfig } from '../../src/config/load.ts'

const MiB = 1024 * 1024
const within = (limitBytes, flags = {}) => withContainerDefaults(loadConfig({ flags, environment: {} }), limitBytes)
const sizes = ({ config }) => ['cache.bytes', 'cold.cache.bytes', 'sql.memory.bytes'].map(name => config[name] / MiB)

test('the defaults of caches and queries shrink in a container below 1 GiB', () => {
  for (const limit of [0, 2 ** 64, 1024 * MiB]) assert.deepEqual(sizes(within(limit)), [128, 64, 512])
  assert.deepEqual(sizes(within(512 * MiB)), [64, 32, 256])
  assert.deepEqual(sizes(within(256 * MiB)), [32, 16, 256])
  assert.deepEqual(within(256 * MiB).warnings, [])
})

test('settings that were given hold, with a warning if they do not fit', () => {
  const flags = { '--cache-bytes': `${400 * MiB}` }
  const small = within(512 * MiB, flags)
  assert.deepEqual(sizes(small), [400, 32, 256])
  assert.partialDeepStrictEqual(small.warnings, [{ settings: ['cache.bytes'] }])
  assert.deepEqual(within(2048 * MiB, flags).warnings, [])
})
