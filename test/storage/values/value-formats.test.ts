import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatOf, valueFormats } from '../../../storage/values/value-formats.ts'

test('a template without the name of a format is JSON', () => {
  assert.equal(formatOf(Buffer.from('avro 1')), valueFormats.avro)
  for (const template of ['{"a":?}', ' {"avro ":?}', 'avro', 'avros 1', ''])
    assert.equal(formatOf(Buffer.from(template)), valueFormats.json, template)
})
