/** Blank lines in the input of `bayou produce`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BlankLines } from '../../src/cli/blank-lines.ts'
import { fc } from '../support/fast-check.ts'

function read(...chunks: string[][]): { sent: string[]; warnings: string[] } {
  const warnings: string[] = []
  const blanks = new BlankLines(text => warnings.push(text))
  let line = 0
  const sent = chunks.flatMap(chunk => blanks.filter(chunk.map(text => ({ key: null, value: Buffer.from(text), line: ++line }))))
  blanks.finish()
  return { sent: sent.map(({ value }) => value.toString()), warnings }
}

test('blank lines are skipped with a note among JSON lines, and are values among others', () => {
  const warnings = ['line 1 is blank; blank lines are skipped in JSON Lines input', '2 blank lines were skipped']
  assert.deepEqual(read(['', '{"a":1}'], [' \t', '{"a":2}']), { sent: ['{"a":1}', '{"a":2}'], warnings })
  assert.deepEqual(read(['text', '', '{}']), { sent: ['text', '', '{}'], warnings: [] })
  assert.deepEqual(read(['12', '']), { sent: ['12', ''], warnings: [] })
})

test('however JSON lines arrive, all are sent, and no blank one goes without a note', async () => {
  const chunks = fc.array(fc.array(fc.constantFrom('', '  ', '{"a":1}', '[2]')))
  const property = fc.property(chunks, given => {
    const all = [...given.flat(), '{}']
    const { sent, warnings } = read(...given, ['{}'])
    const filled = (lines: string[]) => lines.filter(line => line.trim() !== '')
    assert.deepEqual(filled(sent), filled(all))
    assert.equal(warnings.length > 0, filled(all).length < all.length)
    assert.equal(/each sent as a record/.test(warnings.join()), filled(sent).length < sent.length)
  })
  await fc.assert(property)
})
