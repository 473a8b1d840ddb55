/** `parseWithNumbers` accepts what `JSON.parse` accepts, and keeps the text of each number. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseWithNumbers } from '../../storage/json/message-json.ts'
import { fc } from '../support/fast-check.ts'

function outcomeOf(parse: () => unknown): unknown {
  try {
    return parse()
  } catch (error) {
    return (error as Error).message
  }
}

test('values and errors are those of JSON.parse', async () => {
  const tokens = fc.array(fc.constantFrom(...'{ } [ ] , : " \\ "a" 0 1 - . e + true'.split(' '), ' ')).map(all => all.join(''))
  await fc.assert(
    fc.property(fc.oneof(tokens, fc.json()), text => {
      assert.deepEqual(
        outcomeOf(() => parseWithNumbers(text, Number)),
        outcomeOf(() => JSON.parse(text)),
      )
    }),
  )
})

test('each number keeps its text, whatever becomes of the order of names', () => {
  const parsed = parseWithNumbers(String.raw`{"2":1.0,"1":[1.00,"\"3",-Infinity],"a":1,"a":NaN,"__proto__":9007199254740993}`, String)
  assert.equal(JSON.stringify(parsed), String.raw`{"1":["1.00","\"3","-Infinity"],"2":"1.0","a":"NaN","__proto__":"9007199254740993"}`)
  for (const text of ['-NaN', '01', '1NaN', '[1 2]']) assert.throws(() => parseWithNumbers(text, String), SyntaxError)
})
