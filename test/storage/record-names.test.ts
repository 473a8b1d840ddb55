import assert from 'node:assert/strict'
import { test } from 'node:test'
import { internalName, namesFor, namesOfColumns, recordParts, storedName } from '../../storage/record-names.ts'

const fields = [
  'id',
  'valueBytes',
  'value_valueBytes',
  'recordKey',
  'RecordOffset',
  'recordPartition',
  'value_value_key',
  'value_Timestamp',
]

test('each choice of names gives the columns distinct names, from which it can be told', () => {
  for (let bits = 0; bits < 2 ** recordParts.length; bits++) {
    const yielded = recordParts.filter((_, at) => (bits >> at) % 2 === 1)
    const names = namesFor(yielded)
    const internal = [...recordParts, ...fields, ...recordParts.filter(part => part !== 'timestamp').map(part => `value_${part}`)]
    const stored = internal.map(name => storedName(names, name))
    assert.equal(new Set(stored.map(name => name.toLowerCase())).size, internal.length, names)
    assert.deepEqual(
      stored.map(name => internalName(names, name)),
      internal,
    )
    assert.equal(namesOfColumns(stored), names)
    for (const part of yielded) assert.equal(storedName(names, `value_${part}`), part)
  }
})

test('fields that look like other names of the record do not rename an older table', () => {
  assert.equal(namesOfColumns([...recordParts, ...fields]), '')
  const partitioned = [...recordParts.slice(1), ...fields].map(name => storedName(namesFor([]), name))
  assert.equal(namesOfColumns(partitioned), namesFor([]))
})
