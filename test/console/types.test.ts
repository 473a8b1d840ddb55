/** The types of columns, as the console parses them for its tree. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '../support/fast-check.ts'
import { nestedColumns, parseType } from '../../console/table/types.ts'
import type { Type } from '../../console/table/types.ts'
import { columnsOf } from '../../src/http/api/broker/table-columns.ts'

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

test('any other text is shown as it is', async () => {
  for (const text of ['', 'array<', 'array<struct<>>', 'long>']) assert.deepEqual(lines(parseType(text)), [text])
  const pieces = fc.array(fc.constantFrom('array<', 'struct<', 'map<', 'long', ':', ',', '>', 'a'))
  await fc.assert(fc.property(pieces, all => parseType(all.join('')).title !== '' || all.length === 0))
})

test('the fields of structs fold into their columns, and a dot in a name makes no struct', () => {
  const struct = (name, ...fields) => ({ name, type: { type: 'struct', fields } })
  const long = name => ({ name, type: 'long' })
  const fields = [struct('user', long('id'), struct('geo', long('a.b'))), long('user.id'), long('n')]
  assert.deepEqual(lines({ title: '', fields: nestedColumns(columnsOf(fields)) }).slice(1), [
    ['user', 'struct', ['id', 'long'], ['geo', 'struct', ['a.b', 'long']]],
    ['user.id', 'long'],
    ['n', 'long'],
  ])
})
