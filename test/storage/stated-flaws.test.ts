/** The flaws of columns are stored with codes, and those that release 0.10.0 has written or changed are read as well. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findingOfFlaws } from '../../src/doctor/finding.ts'
import { columnFlawsProperty, withFlawsIn } from '../../storage/delta/flaws.ts'
import { flawOfLack, statedLacks, untypedCode, withStatedFlaws } from '../../storage/delta/stated-flaws.ts'
import type { LackReason } from '../../storage/values/lack-marks.ts'

const empty = { configuration: {}, partitionColumns: [], schemaString: '{"type":"struct","fields":[]}' }
const field = 'a;b="c" $1'
const flawOf = (reason: LackReason) => flawOfLack({ reason, field })!
/** As release 0.10.0 changes the property. */
const withLines = (metadata, ...lines: string[]) => withFlawsIn(metadata, columnFlawsProperty, lines)

const [quoted, fromValue] = [JSON.stringify(field), 'read them from the column value']
const oldLines: Record<LackReason, string> = {
  limit: `fields have no column, because the table has reached bayou.value.columns.max, or the 4096 columns that the format auto gives a schema; raise that config, or ${fromValue}`,
  map: 'keys of a map have no column; declare the map in bayou.value.json.hints, as PATH:map or PATH:text',
  name: `fields have no column, because their name is empty or too long; ${fromValue}`,
  type: `${quoted} lacks values of another type; ${fromValue}, or name a type in bayou.value.json.hints`,
  number: `${quoted} lacks or has rounded numbers that its type cannot hold; ${fromValue}`,
  moved: `${quoted} lacks values of another type, which are in a column with that type in its name; read both columns`,
  repeated: `objects have a field twice, and its column has the first value; ${fromValue}`,
  message: `messages have NULL in all columns, because they are malformed, of another format, or of an unknown schema; ${fromValue}`,
  malformed: `messages have NULL in all columns, because they are malformed or of another format; ${fromValue}, and erase them or set bayou.value.format=bytes to end this warning`,
  keys: 'keys have no columns, because a field of the values has the column keyFields; read them from the column key',
  'unknown-field': 'Protobuf messages have fields that their schema lacks; give the producer the schema with which it encodes',
}

test('a flaw is the same whether this release, 0.10.0 or both have stated it', () => {
  for (const [reason, old] of Object.entries(oldLines)) {
    const flaw = flawOf(reason)
    const stated = withStatedFlaws(empty, [flaw])
    for (const metadata of [stated, withLines(empty, old), withLines(stated, old, flaw.text)])
      assert.deepEqual(statedLacks(metadata), [flaw])
    assert.equal(withStatedFlaws(stated, [flaw]), stated, 'a commit needs no metadata')
    assert.deepEqual(withStatedFlaws(stated, []).configuration, {})
  }
})

test('the code decides, whatever the text is', () => {
  const flaw = flawOf('moved')
  assert.deepEqual(statedLacks(withStatedFlaws(empty, [{ ...flaw, text: oldLines.repeated }])), [flaw])
})

test('a code ends with its line, and passes to no other one', () => {
  const stated = withStatedFlaws(empty, [flawOf('moved'), flawOf('name')])
  assert.deepEqual(statedLacks(withLines(stated, flawOf('name').text)), [flawOf('name')])
  assert.deepEqual(statedLacks(withLines(stated)), [])
})

test('a backfill that is not done is no flaw of messages', () => {
  const stated = withStatedFlaws(empty, [{ code: untypedCode, text: 'not done; wait' }])
  const old = ['older rows are not typed yet, and may lack any column', '"n", "m" may lack values until the table is typed again']
  const lines = old.map(problem => `${problem}; wait until bayou table shows that typing is done`)
  assert.deepEqual(statedLacks(withLines(stated, 'not done; wait', ...lines)), [])
})

test('the flaws of a later release and unknown lines are kept as they are', () => {
  const flaws = [
    { code: 'lacks:later', text: 'something new; do this' },
    { code: '', text: 'something unknown; do that' },
  ]
  assert.deepEqual(statedLacks(withStatedFlaws(empty, flaws)), flaws)
})

test('the doctor shows the problem and the remedy', () => {
  const [finding] = findingOfFlaws('table.flaws', 'orders', 'Summary', [flawOf('number').text])
  assert.equal(finding!.message, `Summary: some numbers in ${quoted} do not fit the column type, and are missing or rounded.`)
  assert.equal(finding!.advice, 'Suggested fix: read the original data from the column valueBytes, or value if there is none.')
})
