import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { formatOf, valueFormats } from '../../../storage/values/value-formats.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'

test('a template without the name of a format is JSON', () => {
  assert.equal(formatOf(Buffer.from('avro 1')), valueFormats.avro)
  for (const template of ['{"a":?}', ' {"avro ":?}', 'avro', 'avros 1', ''])
    assert.equal(formatOf(Buffer.from(template)), valueFormats.json, template)
})

test('the templates of releases up to 0.10.0 are printed', () => {
  for (const [template, expected] of Object.entries({
    '{"s": ?, "o": {"n": ?, "x": ?}}': '{"s": "é<", "o": {"n": 2, "x": null}}',
    '{"s":?a,"o":{"n":?f},"l":?j}': '{"s":"\\u00e9<","o":{"n":2.0},"l":[1, 2]}',
    'json 0000000007 {"s":?h}': '\0\0\0\0\x07{"s":"é\\u003c"}',
  })) {
    const [columns, writer] = [new TypedColumns(), new ValueWriter()]
    for (const [name, text] of Object.entries({ s: 'é<', l: '[1, 2]' }))
      columns.leaf('string', [name]).setBytes(0, Buffer.from(text), 0, Buffer.byteLength(text))
    columns.leaf('double', ['o', 'n']).setDouble(0, 2)
    columns.setTemplate(0, columns.templateId(Buffer.from(template)))
    writer.print(columns, 0)
    assert.equal(Buffer.from(writer.bytes.subarray(0, writer.used)).toString(), expected)
  }
})
