/** The types of columns, as the console parses them for its tree. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '../support/fast-check.ts'
import { parseType } from '../../console/table/types.ts'
import type { Type } from '../../console/table/types.ts'

const lines = ({ title, fields }: Type): unknown[] => [title, ...fields.map(({ name, type }) => [name, ...lines(type)])]

test('structs become fields, whatever lists and maps are around them', () => {
  assert.deepEqual(lines(parseType('array<struct<a:b, c:decimal(9,2),m:map<string,array<struct<at:timestamp_ntz>>>,l:array<long>>>')), [
    'array<struct>',
    ['a:b, c', 'decimal(9,2)'],
    ['m', 'map<string, array<struct>>', ['at', 'timestamp_ntz']],
    ['l', 'array<long>'],
  ])
  assert.deepEqual(lines(parseType('map<struct<a:long>,struct<b:long>>')), [
    'map<struct, struct>',
    ['key', 'struct', ['a', 'long']],
    ['value', 'struct', ['b', 'long']],
  ])
})

test('any other text is shown as it is', () => {
  for (const text of ['', 'array<', 'array<struct<>>', 'long>']) assert.deepEqual(lines(parseType(text)), [text])
  const pieces = fc.array(fc.constantFrom('array<', 'struct<', 'map<', 'long', ':', ',', '>', 'a'))
  fc.assert(fc.property(pieces, all => parseType(all.join('')).title !== '' || all.length === 0))
})
