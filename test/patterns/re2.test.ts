import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import type * as Library from 're2js'
import { compileRe2, programCost } from '../../src/patterns/re2.ts'
import { fc } from '../support/fast-check.ts'

const { array, assert: check, constantFrom, property } = fc

const { RE2JS } = createRequire(import.meta.url)('re2js') as typeof Library

test('patterns that people write are compiled', () => {
  const patterns: readonly [string, string][] = [
    ['orders-(eu|us|asia)-[a-z]{3,12}-v\\d+', 'orders-eu-returns-v12'],
    ['[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}', '01234567-89ab-cdef-0123-456789abcdef'],
    ['(?i)^(?:public|private)\\..*$', 'PUBLIC.users'],
    [Array.from({ length: 80 }, (_, i) => `service-${i}\\.events`).join('|'), 'service-79.events'],
  ]
  for (const [pattern, text] of patterns) assert.equal(compileRe2(pattern).testExact(text), true, pattern)
})

test('a short pattern cannot become a program that stops the event loop', () => {
  const patterns = [
    '(a{1000}|b)'.repeat(700),
    '((((x{10}){10}){10}y){900}',
    '(a?){1000}a{1000}',
    '\\pL*'.repeat(1_000),
    // What closes here is no group and no class.
    `(${'a'.repeat(500)}[)]x\\)){1000}`,
    `(${'a'.repeat(500)}[]\\])]x){1000}`,
    `(${'a'.repeat(500)}[[:alpha:])]x){1000}`,
    `(${'a'.repeat(500)}\\Q)\\Ex){1000}`,
    'x'.repeat(9_000),
  ]
  for (const pattern of patterns) assert.throws(() => compileRe2(pattern), /regular expression is/, pattern.slice(0, 40))
})

test('what is no regular expression is refused with a reason', () => {
  for (const pattern of ['(', 'a{2,1}', '[b-a]', '\\', '*', '(?=a)']) assert.throws(() => compileRe2(pattern), /./, pattern)
})

test('the cost of a pattern is an upper bound for the size of its program', async () => {
  const pieces = String.raw`a b . | ( ) (?: (?i) (?P<n> [ ] [^ [] [[:alpha:] [: :] - ^ $ * + ? {2} {3,} {2,7} {0} {,5} { } \ \d \Q \E \pL \p{Greek} \x{61} \x61 \b \( \]`
  const piece = constantFrom(...pieces.split(' '))
  let compiled = 0
  await check(
    property(array(piece, { maxLength: 14 }), chosen => {
      const pattern = chosen.join('')
      const size = sizeOf(pattern)
      if (size !== null) compiled++
      assert.ok(size === null || size <= programCost(pattern), `${pattern} has ${size} instructions, expected were ${programCost(pattern)}`)
    }),
    { numRuns: 20_000 },
  )
  assert.ok(compiled > 1_000, `only ${compiled} patterns could be compiled`)
})

test('a repetition behind something empty counts for the element before that', () => {
  for (const pattern of [String.raw`(abcdefgh)\Q\E{900}`, '(abcdefgh)(?){900}'])
    assert.ok((sizeOf(pattern) ?? 0) <= programCost(pattern), pattern)
})

/** Null for what is no regular expression. */
function sizeOf(pattern: string): number | null {
  try {
    return RE2JS.compile(pattern).programSize()
  } catch {
    return null
  }
}
