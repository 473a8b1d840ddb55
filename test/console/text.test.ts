/** The parts of the console that need no browser. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytes, duration, sentence, timestamp } from '../../console/lib/format.ts'
import { configValue, quantityOf } from '../../console/lib/quantities.ts'
import { adviceText, warningText } from '../../console/lib/wording.ts'
import { exportFormats } from '../../console/messages/export-formats.ts'
import { linesOf } from '../../console/sql/chart-data.ts'
import type { SqlResult } from '../../src/contract/sql.ts'
import { csvCell } from '../../src/contract/csv.ts'
import { quantileMs } from '../../src/contract/rates.ts'
import { readerSnippets } from '../../console/table/reader-snippets.ts'
import { fc } from '../support/fast-check.ts'

test('a cell of an export is one quoted text that starts no formula', async () => {
  const unit = fc.constantFrom('=', '+', '-', '@', '\t', '\r', '\n', ' ', '"', ',', ';', 'a', '1', '＝', '\0')
  await fc.assert(
    fc.property(fc.string({ unit }), text => {
      const read = /^"((?:[^"]|"")*)"$/.exec(csvCell(text))![1]!.replaceAll('""', '"')
      assert.ok(read === text || read === `'${text}`)
      assert.doesNotMatch(read.replaceAll('\0', ''), /^\s*[-=+@＝]/)
    }),
  )
  assert.equal(csvCell('a=1'), '"a=1"')
})

test('a message that begins with a name keeps its spelling', () => {
  for (const text of ['orders has no key', 'user has 3 rows without it', 'http.api is off']) assert.equal(sentence(text), `${text}.`)
  assert.equal(sentence('the topic orders has no key'), 'The topic orders has no key.')
  assert.equal(sentence('broker 1 does not answer'), 'Broker 1 does not answer.')
})

test('an export tells null, empty and binary apart, and takes any timestamp', () => {
  const record = {
    partition: 0,
    offset: 1,
    timestamp: 9e18,
    key: null,
    value: { base64: '+/8=' },
    headers: [],
    valueBytes: 2,
    isTruncated: false,
  }
  assert.equal(exportFormats.csv.line(record), `0,1,9000000000000000000,"","'+/8=","[]",null,base64\r\n`)
  assert.equal(timestamp(9e18), '9000000000000000000')
})

test('sizes and durations change their unit where they would round to it', () => {
  assert.deepEqual([0, 0.5, 999, 999_900, 1_234_567].map(bytes), ['0 B', '0.5 B', '999 B', '1 MB', '1.23 MB'])
  assert.deepEqual([null, 0.25, 999.7, 59_000, 604_800_000].map(duration), ['–', '0.25 ms', '1 s', '59 s', '7 days'])
})

test('a quantile is interpolated in its bucket, and is the last bound beyond it', () => {
  const bounds = [0.5, 1]
  assert.equal(quantileMs({ bounds, counts: [0, 10, 10] }, 0.5), 750)
  assert.equal(quantileMs({ bounds, counts: [1, 1, 10] }, 0.99), 1000)
  assert.equal(quantileMs({ bounds, counts: [0, 0, 0] }, 0.5), null)
})

test('the code for readers quotes the location and names another S3 server', () => {
  const [duckdb, polars, spark] = readerSnippets({ location: `s3://lake/it's "x"`, endpoint: 'http://127.0.0.1:9000' }).map(
    ({ code }) => code,
  )
  assert.ok(duckdb!.includes(`delta_scan('s3://lake/it''s "x"')`) && duckdb!.includes(`ENDPOINT '127.0.0.1:9000'`), duckdb)
  assert.ok(polars!.includes(String.raw`scan_delta("s3://lake/it's \"x\"", storage_options`), polars)
  assert.ok(spark!.includes(String.raw`load("s3a://lake/it's \"x\"")`), spark)
})

test('advice for the command line is reworded or left out, and the finding stays', () => {
  for (const [text, shown] of Object.entries({
    'its source a was deleted. Undelete it and run bayou derive resume b.c, or set the query again with bayou derive alter b.c':
      'Its source a was deleted. Undelete it and resume it, or set the query again with “Edit query”.',
    'records were deleted. To go on without them, run bayou derive resume b --skip-lost': 'records were deleted.',
    'b may lack rows. See bayou derive status a': 'b may lack rows. See the page of a.',
    'No table. Run bayou topics alter a --config bayou.current.table=true.': 'No table. Set bayou.current.table=true in the configs of a.',
    'The text " --x" is not tested. Check the first rows with --dry-run.': 'The text " --x" is not tested.',
  }))
    assert.equal(warningText(text), shown)
  assert.equal(adviceText('Pass --as-events.'), '')
})

test('a form advises no command, and shows no words of a validator', () => {
  assert.equal(
    warningText('records.0.partition: must be at least 0; name: is required'),
    'The partition must be at least 0; the name is required.',
  )
  assert.equal(adviceText('Use bayou link alter to change it.'), '')
  assert.equal(adviceText('Use --force to delete it anyway.'), 'Use “Force” to delete it anyway.')
})

test('durations and sizes are read with their units, also as the console shows them', async () => {
  const read = (name: string, texts: string[]) => texts.map(text => configValue(name, text))
  assert.deepEqual(read('retention.ms', ['7 days', '1.5h', '90 Min', 'Forever', '-1']), ['604800000', '5400000', '5400000', '-1', '-1'])
  assert.deepEqual(read('retention.bytes', ['10 GB', '1gib', '1,000 bytes']), ['10000000000', '1073741824', '1000'])
  assert.deepEqual(read('segment.ms', ['9223372036854775807']), ['9223372036854775807'])
  assert.deepEqual(read('cleanup.policy', ['compact']), ['compact'])
  for (const text of ['1,5 days', '0,500 s', '7 GB', '1 month', '-2 days', '0.1 ms', '1e3', '', 'forever', '999999999 years'])
    assert.throws(() => configValue('segment.ms', text), /is not a duration such as 7 days/, text)
  for (const text of ['6M', '6 m', '7.5', '86.400', '1.000 days']) assert.throws(() => configValue('retention.ms', text), /is not a/, text)
  assert.deepEqual(read('retention.bytes', ['0.125 GB', '1.25 GB']), ['125000000', '1250000000'])
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 2 ** 45 }), amount => {
      assert.ok(Math.abs(quantityOf('size', bytes(amount)) / amount - 1) < 0.01)
      assert.equal(duration(quantityOf('duration', duration(amount))), duration(amount))
    }),
  )
})

test('a line has a gap at each step without a row, and none between irregular times', () => {
  const valuesOf = (type: string, xs: readonly string[]) => {
    const result = {
      columns: [
        { name: 'x', type },
        { name: 'y', type: 'BIGINT' },
      ],
      rows: xs.map(x => [x, 1]),
    } as SqlResult
    return linesOf(result, { x: 0, y: 1, split: -1 }, 12).lines[0]!.values
  }
  assert.deepEqual(valuesOf('DATE', ['2026-03-01', '2026-03-03', '2026-03-05']), [1, null, 1, null, 1])
  assert.deepEqual(valuesOf('DATE', ['2026-01-01', '2026-02-01', '2026-03-01', '2026-05-01']), [1, 1, 1, null, 1])
  assert.deepEqual(valuesOf('DATE', ['2026-01-05', '2026-01-12', '2026-01-19']), [1, 1, 1])
  // Days in Berlin, around the start of summer time.
  assert.deepEqual(valuesOf('TIMESTAMP', ['2026-03-27 23:00:00', '2026-03-28 23:00:00', '2026-03-29 22:00:00']), [1, 1, 1])
  assert.deepEqual(valuesOf('TIMESTAMP', ['2026-03-01 10:00:00', '2026-03-01 10:05:00', '2026-03-01 10:20:00']), [1, 1, null, 1])
  assert.deepEqual(valuesOf('TIMESTAMP', ['2026-03-01 10:00:00.12', '2026-03-01 10:00:01.5', '2026-03-01 10:20:07']), [1, 1, 1])
})
