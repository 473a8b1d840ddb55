/** A document beyond the budget is stored as bytes, and one within it takes a bounded amount of memory. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { documentLimits } from '../../../../storage/values/json-forms/document-budget.ts'
import { rowEntriesMax } from '../../../../storage/values/repeats.ts'
import { assertComeBack, fileOf } from './support.ts'

const listOf = (item, count) => `{"list":[${`${item},`.repeat(count - 1)}${item}]}`
const textOf = bytes => `{"text":"${'x'.repeat(bytes - 11)}"}`

/** Returns the reasons for which the document is stored as bytes. Its neighbours must keep their columns. */
async function reasonsOf(document, options) {
  return (await assertComeBack(['{"n":1}', document, '{"n":2}'], options)).asBytes
}

test('the number of values and names', async () => {
  assert.deepEqual(await reasonsOf(listOf('1', documentLimits.values - 2)), {})
  assert.deepEqual(await reasonsOf(listOf('1', documentLimits.values - 1)), { limit: 1 })
  assert.deepEqual(await reasonsOf(listOf('{"a":[1]}', documentLimits.values / 4)), { limit: 1 })
})

test('commas and brackets in a string are no values', async () => {
  assert.deepEqual(await reasonsOf(JSON.stringify({ text: '"[1,'.repeat(documentLimits.values) })), {})
})

test('the number of bytes', async () => {
  assert.deepEqual(await reasonsOf(textOf(documentLimits.bytes)), {})
  assert.deepEqual(await reasonsOf(textOf(documentLimits.bytes + 1)), { limit: 1 })
})

test('an element counts for each column of its list, also for those that only earlier files have filled', async () => {
  const fields = Object.fromEntries(Array.from({ length: 128 }, (_, n) => [`f${n}`, n]))
  const { added } = (await fileOf([JSON.stringify({ list: [fields] })])).values
  assert.deepEqual(await reasonsOf(listOf('{"f0":1}', rowEntriesMax / 128), { table: added }), {})
  assert.deepEqual(await reasonsOf(listOf('{"f0":1}', rowEntriesMax / 128 + 1), { table: added }), { limit: 1 })
})

for (const [title, elements, mibMax] of [
  ['the most values', Math.floor((documentLimits.values - 2) / 3), 800],
  ['60 MB', 7_500_000, 600],
])
  test(`the flush of a list of small objects with ${title} takes less than ${mibMax} MiB`, () => {
    const program = `
      import { fileOf } from ${JSON.stringify(import.meta.resolve('./support.ts'))}
      await fileOf([Buffer.concat([Buffer.from('{"list":['), Buffer.alloc(${elements * 8 - 1}, '{"a":1},'), Buffer.from(']}')])])
      process.stdout.write(String(process.resourceUsage().maxRSS / 1024))`
    const mib = Number(execFileSync(process.execPath, ['--input-type=module', '--eval', program], { encoding: 'utf8' }))
    assert.ok(mib < mibMax, `${mib} MiB`)
  })
