import assert from 'node:assert/strict'
import { test } from 'node:test'
import { operations } from '../together/operations/all.ts'
import { parse } from '../together/script.ts'
import { scriptOf } from './scripts.ts'

const seeds = (first, count) => Array.from({ length: count }, (_, at) => first + at)
const missingIn = scripts => Object.keys(operations).filter(name => !scripts.flat().some(line => parse(line).name === name))

test('any ten rounds in a row draw every operation', () => {
  for (const first of seeds(1, 40)) assert.deepEqual(missingIn(seeds(first, 10).map(seed => scriptOf(seed, false))), [])
})

test('the earlier release gets all operations but the restore of the cluster', () => {
  assert.deepEqual(missingIn(seeds(1, 200).map(seed => scriptOf(seed, true))), ['restoreCluster'])
})
