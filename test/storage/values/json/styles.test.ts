/** Strings in the styles of common libraries are stored once, and decimals take the results of computations with doubles. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseHints } from '../../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../../storage/values/json-forms/hints.ts'
import { fc } from '../../../support/fast-check.ts'
import { JsonTable } from '../support.ts'
import { Rows, assertComeBack, fuzzOf } from './support.ts'

/** Writes the code units that match with four digits. */
function writer(units: RegExp, isUpperCase = false, slash = '/') {
  const escaped = (unit: string): string => {
    const digits = unit.charCodeAt(0).toString(16).padStart(4, '0')
    const usual = JSON.stringify(unit).slice(1, -1)
    const needsDigits = units.test(unit) || (unit < ' ' && usual.length > 2)
    return needsDigits ? `\\u${isUpperCase ? digits.toUpperCase() : digits}` : unit === '/' ? slash : unit > '~' ? unit : usual
  }
  return (text: string): string => `"${text.split('').map(escaped).join('')}"`
}

const writers = {
  php: writer(/[\x80-\uffff]/, false, '\\/'),
  dotnet: writer(/["&'+<>`\x7f-\uffff]/, true),
  gson: writer(/[&'<=>\u2028\u2029]/),
  jackson: writer(/[\ud800-\udfff]/, true),
}
const characters = Array.from('a /+=`\'"<>&\\\n\b\x1f\x7fé€\u2028😀')
const documentOf = (write: (text: string) => string, [a, b, c]: readonly string[]) =>
  `{"text":${write(a!)},"list":[${write(b!)},${write(c!)}],"map":{${write(a!)}:${write(b!)}}}`

for (const [name, write] of Object.entries(writers)) {
  test(`the strings of ${name} need no second copy`, async () => {
    const text = fc.string({ unit: fc.constantFrom(...characters), maxLength: 12 })
    const isStoredOnce = (all: string[][]): void => {
      const rows = new Rows()
      for (const texts of all) assert.equal(rows.addParsed(documentOf(write, texts)), null, documentOf(write, texts))
    }
    await fc.assert(fc.property(fc.array(fc.tuple(text, text, text), { maxLength: 20 }), isStoredOnce), fuzzOf(40))
  })

  test(`they have one while the cluster may roll back from ${name}`, async () => {
    const documents = ['plain', characters.join('')].map(text => `{"text":${write(text)}}`)
    assert.equal((await assertComeBack(documents)).valuesAsBytes, 0)
    assert.deepEqual((await assertComeBack(documents, { mayRollBack: true })).asBytes, { encoding: 1 })
  })
}

test('a string that mixes styles comes back', async () => {
  const mixed = [String.raw`"\/ /"`, String.raw`"\u003d ="`, String.raw`"\u00E9 +"`, String.raw`"\uD83D\ude00"`, String.raw`"\/ \u00E9"`]
  const documents = mixed
    .flatMap(text => [...Object.values(writers).map(write => write(characters.join(''))), text])
    .map(text => `{"a":${text}}`)
  assert.equal((await assertComeBack(documents)).valuesAsBytes, mixed.length)
})

test('a decimal hint rounds the error of a double away, and no other digits', async () => {
  const table = new JsonTable()
  table.jsonHints = parseHints('x:decimal(12,2)') as Hint[]
  const numbers = [1.1 * 3, -1.1 * 3, 100.1 - 100, 0.1 + 0.2 - 0.3, 9_876_543_210.12 + 2e-6, 3.305, 3.30001, 10 / 3, 1e12 + 0.0001]
  const documents = numbers.map(x => JSON.stringify({ x }))
  await table.flush(documents)
  assert.deepEqual(table.columns()['x'], [3.3, -3.3, 0.1, 0, 9_876_543_210.12, null, null, null, null])
  assert.deepEqual((await table.consumed()).map(String), documents)
})
