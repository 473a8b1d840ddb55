/** `bayou sql` against a real broker. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import cliTruncate from 'cli-truncate'
import stringWidth from 'string-width'
import { useBroker } from '../api/support.ts'
import { root } from '../support/source-scan.ts'
import { bayou, fails, output } from './support.ts'

const subject = useBroker(['--sql-timeout-ms', '150000', '--sql-spill-bytes-max', '50000000'])
const env = () => ({ BAYOU_URL: subject.broker.http, NO_COLOR: '1' })

test('a pipe gets CSV of the records just produced, and a cut result is reported', async () => {
  await output(env(), 'topics create orders -c bayou.value.format=json')
  const input = ['=1+1', 'a,"b"\n', '', null, 'cut'].map((note, id) => JSON.stringify({ id, note })).join('\n')
  await output(env(), 'produce orders', { input })
  const statement = '-- all of them\nSELECT id, note FROM orders ORDER BY id;'
  const { code, out, error } = await bayou(env(), ['sql', statement, '--limit', '4', '--since', '1h'])
  assert.equal(out, 'id,note\r\n0,=1+1\r\n1,"a,""b""\n"\r\n2,""\r\n3,\r\n')
  assert.equal(error, 'bayou: warning: the result was truncated after 4 rows, as --limit says\n')
  assert.equal(code, 0)
  const later = JSON.parse(await output(env(), ['sql', 'SELECT count(*) FROM orders', '--since', '2999-01-01', '--json']))
  assert.deepEqual([later.rows, later.truncated, later.tables[0].name], [[[0]], false, 'orders'])
})

test('a pipe gets every row, also beyond the size that a response holds, while other queries go on', async () => {
  const statement = `SELECT range AS id, repeat('é', 100) || chr(8232) AS text FROM range(150000)`
  const child = spawn(process.execPath, [join(root, 'bin/bayou.js'), 'sql', statement], {
    env: env(),
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exit = once(child, 'exit')
  await once(child.stdout, 'readable')
  // The export is not being read, and holds no query slot.
  assert.equal(await output(env(), ['sql', 'SELECT 1 AS one']), 'one\r\n1\r\n')
  const lines = (await text(child.stdout)).split('\r\n')
  assert.deepEqual(await exit, [0, null])
  assert.equal(lines.length, 150_002)
  assert.ok(lines.slice(1, -1).every((line, id) => line === `${id},"${'é'.repeat(100)}\u2028"`))
  const { rows, truncated } = JSON.parse(await output(env(), ['sql', 'FROM range(120000)', '--json']))
  assert.deepEqual([rows.length, rows.at(-1), truncated], [120_000, [119_999], false])
  assert.deepEqual(JSON.parse(await output(env(), ['sql', 'FROM range(0)', '--json'])).rows, [])
  await fails(bayou(env(), ['sql', `SELECT repeat('x', 1000000) FROM range(100)`]), 1, /larger result than sql\.spill\.bytes\.max/)
})

test('a result that is cut without --limit exits with 1', async () => {
  await fails(bayou(env(), ['sql', 'FROM range(1001)'], { isTerminal: true }), 1, /truncated after 1,000 rows\n.*pipe or a file/)
  await output(env(), ['sql', 'FROM range(1000)'], { isTerminal: true })
  await output(env(), ['sql', 'FROM range(1001)', '--limit', '5'], { isTerminal: true })
})

test('a terminal gets a table that fits it, with all digits and no control characters', async () => {
  const statement = `FROM (VALUES (1.23456, '日本，', chr(27) || '[2J'), (-100, NULL, repeat('x', 5000))) t(amount, name, note)`
  const { out, error } = await bayou(env(), ['sql', statement], { isTerminal: true })
  assert.deepEqual(out.split('\n'), [
    '    amount  name    note',
    '   1.23456  日本，  \\u001b[2J',
    `-100.00000  NULL    ${'x'.repeat(59)}…`,
    '',
  ])
  assert.match(error, /2 rows in [\d.]+ s\. Long values are truncated/)
})

test('the statement comes from a file as Windows saves it', async t => {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-sql-'))
  t.after(() => rm(folder, { recursive: true }))
  await writeFile(join(folder, 'q.sql'), "\uFEFF/* é */\r\nSELECT '=é' AS a, -1.5 AS b; -- end\r\n", 'utf16le')
  assert.equal(await output(env(), ['sql', '-f', join(folder, 'q.sql'), '--spreadsheet']), `\uFEFF"a","b"\r\n"'=é",-1.5\r\n`)
  await fails(bayou(env(), ['sql', '-f', join(folder, 'none.sql')]), 2, /cannot read .*none\.sql/)
})

test('an error of DuckDB keeps its lines', async () => {
  await fails(bayou(env(), 'sql', { input: '\uFEFFSELECT 1,\r\n  nothing_here\r\n' }), 1, /^bayou: .*nothing_here[^]*\nLINE 2: .*\n +\^/)
})

test('wrong arguments and inputs are refused', async () => {
  await fails(bayou(env(), 'sql', { input: ' \n' }), 2, /no SQL statement was given/)
  await fails(bayou(env(), 'sql', { input: Buffer.from("SELECT 'é'", 'latin1') }), 2, /not valid UTF-8/)
  await fails(bayou(env(), 'sql', { input: Readable.from(Array(65).fill(Buffer.alloc(65_536, ' '))) }), 2, /larger than 4 MiB/)
  await fails(bayou(env(), 'sql', { input: 'x'.repeat(100_001) }), 2, /at most 100,000 characters/)
  for (const rest of ['--limit 0', '--limit many', '--since 5', '--csv --json', '-f q.sql', '--other'])
    await fails(bayou(env(), `sql x ${rest}`), 2, new RegExp(rest.split(' ')[0]!))
})

test('a closed pipe is no error', async () => {
  const onOutput = () => Object.assign(new Error('write EPIPE'), { code: 'EPIPE' })
  const { code, error } = await bayou(env(), ['sql', 'FROM range(5000)'], { onOutput })
  assert.deepEqual([code, error], [0, ''])
})

test('widths count what a terminal shows, and no character is cut in two', () => {
  assert.deepEqual(
    ['e\u0301', 'ＡＢ', 'ｱ', '👨‍👩‍👧', '🇫🇷', '❤️', 'ー。'].map(text => stringWidth(text)),
    [1, 4, 1, 2, 2, 2, 4],
  )
  assert.deepEqual([cliTruncate('日本語', 4), cliTruncate('日本語', 6), cliTruncate('👨‍👩‍👧ab', 3)], ['日…', '日本語', '👨‍👩‍👧…'])
})
