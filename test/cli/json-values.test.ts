import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { jsonValues } from '../../src/cli/files/json-values.ts'
import { fc } from '../support/fast-check.ts'

async function split(text: string, size = 1000): Promise<string[]> {
  const bytes = Buffer.from(text)
  const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
  return (await Array.fromAsync(jsonValues(Readable.from(chunks)))).flat().map(String)
}

test('the elements of an array do not depend on indentation or on where the chunks end', async () => {
  const property = fc.property(fc.array(fc.jsonValue()), fc.nat(2), fc.integer({ min: 1, max: 50 }), async (values, indent, size) => {
    assert.deepEqual(
      await split(JSON.stringify(values, null, indent), size),
      values.map(value => JSON.stringify(value)),
    )
  })
  await fc.assert(property, { numRuns: 100 })
})

test('values outside of an array are records, and numbers keep their digits', async () => {
  assert.deepEqual(await split('{\r\n "a": 12345678901234567890.10\r\n}{"b": NaN}\n7 "c"'), [
    '{"a":12345678901234567890.10}',
    '{"b":NaN}',
    '7',
    '"c"',
  ])
})

test('what is not JSON is refused', async () => {
  for (const text of ['[1 2]', '[{},]', '[,{}]', '[{}{}]', '[{}', '{"a":1', '{},{}', '[}', '[1,2]\n[3,4]', '"a', '[{"a":tr ue}]'])
    await assert.rejects(split(text), { code: 'INVALID_RECORD' }, text)
})
