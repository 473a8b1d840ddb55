import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findingOfFlaws } from '../../src/doctor/finding.ts'
import { columnFlawsIn } from '../../storage/delta/column-flaws.ts'
import { shownFlaw } from '../../storage/delta/flaw-texts.ts'
import { lackMark } from '../../storage/values/lack-marks.ts'
import type { LackReason } from '../../storage/values/lack-marks.ts'

const metadata = { configuration: {}, partitionColumns: [], schemaString: '{"type":"struct","fields":[]}' }
const stored = (reason: LackReason, field = 'total') =>
  columnFlawsIn({ metadata, files: [{ key: 'a.parquet', marks: lackMark({ reason, field }) }] })[0]!

test('each stored flaw of a column is reworded, and keeps one semicolon before its remedy', () => {
  for (const reason of ['limit', 'map', 'name', 'type', 'number', 'moved', 'repeated', 'message', 'keys', 'unknown-field'] as const) {
    const shown = shownFlaw(stored(reason))
    assert.match(shown, /^(some|message keys) [^;]+; [^;]+$/, reason)
  }
})

test('the name of a field is shown as it is', () => {
  assert.match(shownFlaw(stored('type', 'a;$1')), /^some values of "a;\$1" have a different type, and are missing from the column; read/)
})

test('a line of a later release is shown as it is', () => {
  assert.equal(shownFlaw('something new; do this'), 'something new; do this')
})

test('the doctor shows the reworded problem and remedy', () => {
  const [finding] = findingOfFlaws('table.flaws', 'orders', 'Summary', [stored('moved')])
  assert.match(finding!.message, /^Summary: some values of "total" have a different type, and are stored in a separate column/)
  assert.equal(finding!.advice, 'Suggested fix: read both columns.')
})
