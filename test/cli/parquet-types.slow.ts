/** Parquet files and folders that other programs write come back from the table with their values and types. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { DuckDBInstance } from '@duckdb/node-api'
import { apiAt, newTopic, startCluster, urlOf } from '../admin/support.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { bayou, fails, output } from './support.ts'

const broker = (await startCluster(1, { '--sql-timeout-ms': '150000' })).brokers[0]!
const api = apiAt(urlOf(broker))
const env = { BAYOU_BROKER: broker.address, BAYOU_URL: urlOf(broker) }
const folder = mkdtempSync(join(tmpdir(), 'bayou-parquet-'))
after(() => rmSync(folder, { recursive: true }))
const duckdb = await (await DuckDBInstance.create()).connect()
let files = 0

async function parquet(query: string, options = ''): Promise<string> {
  const path = join(folder, `made-${files++}`)
  await duckdb.run(`COPY (${query}) TO '${path}' (FORMAT parquet ${options})`)
  return path
}

function file(name: string, content: string): string {
  mkdirSync(dirname(join(folder, name)), { recursive: true })
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

const valuesOf = async (topic: string) => (await api.call('GET /topics/:topic/records', { topic })).records.map(({ value }) => value)
const rowsOf = async (sql: string) => (await api.call('POST /sql', { sql })).rows
/** The type of each column, and the text of its values. */
const described = (names: readonly string[], from: string, order: string): string =>
  `SELECT ${names.map(name => `any_value(typeof("${name}")) || ' ' || list("${name}"::TEXT ORDER BY ${order})::TEXT`).join()} FROM ${from}`

async function tableOf(topic: string, names: readonly string[]): Promise<unknown> {
  return Object.fromEntries((await rowsOf(described(names, `"${topic}"`, '"offset"')))[0]!.map((text, at) => [names[at], text]))
}

test('the table has the types and values that DuckDB reads from the file', async () => {
  const blanks = ['INT', 'BIGINT', 'FLOAT', 'DOUBLE', 'DECIMAL(5,2)', 'TEXT', 'BLOB', 'BOOLEAN', 'DATE', 'TIME', 'TIMESTAMP', 'TIMESTAMPTZ']
  const columns = {
    n: 'range::INT',
    wide: 'range',
    amount: '(range / 10)::DECIMAL(10,2)',
    exact: '1.123456789012345678::DECIMAL(38,18)',
    single: '(range * 1e9 + 0.1)::FLOAT',
    rain: `['NaN', 'NaN', '-0.0'][range + 1]::DOUBLE`,
    code: `'2026-01-0' || (range + 1)`,
    codes: `['2026-01-01', NULL]`,
    local: `TIMESTAMP '1960-07-01 08:30:00.000001'`,
    born: `DATE '0001-01-01' + range::INT`,
    opens: `TIME '08:30:01.5'`,
    bytes: `'\\xFF'::BLOB`,
    tags: `MAP {['env', 'Env', 'a'][range + 1]: '12'}`,
    prices: `[MAP {'a': {net: 1.10::DECIMAL(5,2)}}]`,
    'a.b': '2::DOUBLE',
    sensor_123456789: 'range',
    'ann@example.com': 'true',
    part: '{a: 1, b: NULL::DATE}',
    ...Object.fromEntries(blanks.map((type, at) => [`blank${at}`, `NULL::${type}`])),
  }
  const query = Object.entries(columns).map(([name, sql]) => `${sql} AS "${name}"`)
  const path = await parquet(`SELECT ${query.join()} FROM range(3)`)
  await output({ BAYOU_URL: env.BAYOU_URL }, ['produce', 'typed', path])
  const names = Object.keys(columns)
  const expected = (await duckdb.runAndReadAll(described(names, `read_parquet('${path}')`, 'n'))).getRowsJS()
  assert.deepEqual(await rowsOf(described(names, 'typed', 'n')), expected)
})

test('an annotation belongs to its own field, and an interval keeps its months', async () => {
  const uuid = '00112233-4455-6677-8899-aabbccddeeff'
  const path = await parquet(`SELECT {id: '${uuid}'::UUID} a, {id: '0123456789abcdef'::BLOB} b, INTERVAL '1 month 2 days 3.004 s' c`)
  await output(env, ['produce', 'annotated', path])
  assert.deepEqual(await valuesOf('annotated'), [`{"a":{"id":"${uuid}"},"b":{"id":"MDEyMzQ1Njc4OWFiY2RlZg=="},"c":"P1M2DT3.004S"}`])
})

test('the footer gives the named index of pandas, and the intervals of Spark', async () => {
  const index = { index_columns: [{ kind: 'range', name: 'order_id', start: 100, stop: 96, step: -2 }] }
  const spark = { type: 'struct', fields: [{ type: 'interval day to second' }, { type: { elementType: 'interval month' } }] }
  const keys = `pandas: '${JSON.stringify(index)}', 'org.apache.spark.sql.parquet.row.metadata': '${JSON.stringify(spark)}'`
  const path = await parquet('SELECT 90000000::BIGINT took, [14] terms FROM range(2)', `, KV_METADATA {${keys}}`)
  await output(env, ['produce', 'indexed', path, '--key-column', 'order_id'])
  assert.deepEqual(
    await valuesOf('indexed'),
    [100, 98].map(id => `{"order_id":${id},"took":90.000000,"terms":["P14M"]}`),
  )
})

test('the types of Polars and pyarrow that Parquet lacks are converted', { skip: noDeltaReaders }, async () => {
  const script = `
import datetime, polars as pl, pyarrow as pa, pyarrow.parquet as pq
pl.DataFrame({'big': pl.Series([10**30, -5], dtype=pl.Int128), 'took': [datetime.timedelta(seconds=90), None]}).write_parquet('polars')
month = pa.field('month', pa.int64(), metadata={'ARROW:extension:name': 'pandas.period', 'ARROW:extension:metadata': '{"freq":"M"}'})
schema = pa.schema([month, ('wait', pa.duration('s')), ('seen', pa.timestamp('ns'))])
pq.write_table(pa.table([[672, -1], [90, -1], [123456789, None]], schema=schema), 'arrow', use_deprecated_int96_timestamps=True)`
  execFileSync(process.env['BAYOU_PYTHON']!, ['-c', script], { cwd: folder })
  for (const name of ['polars', 'arrow']) await output(env, ['produce', name, join(folder, name)])
  assert.deepEqual(await tableOf('polars', ['big', 'took']), {
    big: `DECIMAL(38,0) [1${'0'.repeat(30)}, -5]`,
    took: 'DECIMAL(38,9) [90.000000000, NULL]',
  })
  assert.deepEqual(await valuesOf('arrow'), [
    '{"month":"2026-01","wait":90,"seen":"1970-01-01T00:00:00.123456789"}',
    '{"month":"1969-12","wait":-1,"seen":null}',
  ])
})

test('a later file widens the columns, and one that conflicts is refused', async () => {
  const topic = await newTopic(api, 1)
  const send = async (query: string, ...flags: string[]) => await bayou(env, ['produce', topic, await parquet(query), ...flags])
  await fails(send('SELECT 1::INT n, 1.5::DECIMAL(4,1) d, true b'), 0, /has got the type hints n:int, d:decimal\(4,1\)\n/)
  assert.deepEqual(await tableOf(topic, ['n']), { n: 'INTEGER [1]' })
  await fails(send('SELECT 5000000000 n, 0.25::DECIMAL(4,2) d'), 0, /has got the type hints n:bigint, d:decimal\(5,2\)\n/)
  assert.equal((await send('SELECT 3::INT n, 2.5::DECIMAL(4,1) d')).error, '')
  await fails(send(`SELECT 'x' d`), 1, /the column d has the type text, but the hint decimal\(5,2\) in the topic; nothing was sent/)
  await fails(send('SELECT 1 b'), 1, /the column b has the type int, but booleans in the topic; nothing was sent/)
  const endless = `SELECT 'infinity'::DATE ends`
  await fails(send(endless), 1, /the column ends has a value outside of the range of a table's date; nothing was sent\n.*--infer-types/)
  assert.deepEqual(await rowsOf(`SELECT sum(n)::TEXT, sum(d)::TEXT FROM "${topic}"`), [['5000000004', '4.25']])
  assert.equal((await send(endless, '--infer-types')).code, 0)
})

test('a file does not change the type of the values that a topic has', async () => {
  const topic = await newTopic(api, 1)
  const input = '{"price":1.23456,"note":"abcd","tags":{"a":1},"items":[{"n":1,"cost":0.125}],"code":1}\n{"code":"x"}\n'
  await output(env, ['produce', topic], { input })
  const send = async (query: string) => await bayou(env, ['produce', topic, await parquet(`SELECT ${query}`)])
  for (const [query, problem] of [
    ['1.25::DECIMAL(4,2) price', /price has the type decimal\(4,2\), but numbers without a type hint in the topic/],
    ['NULL::DECIMAL(4,2) price', /price has the type decimal/],
    [`'ab'::BLOB note`, /note has the type base64/],
    [`MAP {'a': 'x'} tags`, /tags has the type map/],
    ['[{cost: 1.5}] items', /items.cost has the type decimal/],
    [`[{n: 'x'}] items`, /items.n has the type text, but numbers in the topic/],
    [`'y' code`, /code has the type text, but numbers and texts in the topic/],
  ] as const)
    await fails(send(query), 1, problem)
  await fails(
    send(`2.5::DOUBLE price, 'e' note, {a: 2} tags, 3 code, 1.5 tax`),
    0,
    /has got the type hints price:double, tax:decimal\(2,1\)\n/,
  )
  assert.deepEqual(await tableOf(topic, ['price']), { price: 'DOUBLE [1.23456, NULL, 2.5]' })
})

test('a file does not change the type of a field that only old records have', async () => {
  const topic = await newTopic(api, 1)
  await output(env, ['produce', topic], { input: `{"price":1.23456,"items":[{"cost":0.125}]}\n${'{"n":1}\n'.repeat(1000)}` })
  await rowsOf(`SELECT count(*) FROM "${topic}"`)
  const send = async (query: string) => await bayou(env, ['produce', topic, await parquet(`SELECT ${query}`)])
  await fails(send('1.25 price'), 1, /price has the type decimal\(3,2\), but numbers without a type hint/)
  await fails(send('[{cost: 1.5}] items'), 1, /items.cost has the type decimal/)
  assert.equal((await send('2.5::DOUBLE price, [{cost: 1.5::DOUBLE, tax: 0.5}] items')).code, 0)
})

test('further files load without the HTTP port', async () => {
  const [topic, onlyKafka] = [await newTopic(api, 1), { BAYOU_BROKER: broker.address }]
  const first = await parquet('SELECT 1::BIGINT id, 1.25 price')
  for (const path of [first, first, await parquet('SELECT 2::BIGINT id, 2.25 price, 0.5 tax')])
    await output(onlyKafka, ['produce', topic, path])
  assert.equal((await valuesOf(topic)).length, 3)
})

test('a wide file gets all its columns, also with commas in their names', async () => {
  const columns = Array.from({ length: 250 }, (_, at) => `${at}.5::DECIMAL(5,1) AS "net${at < 200 ? '__' : ', '}c${at}"`)
  await output(env, ['produce', 'wide', await parquet(`SELECT ${columns.join()}`)])
  assert.deepEqual(await tableOf('wide', ['net__c249']), { net__c249: 'DECIMAL(5,1) [249.5]' })
})

test('the names of folders become fields in every format', async () => {
  const query = `SELECT range id, ['a b/c', NULL, '7'][range + 1] land, 2024 + range AS year FROM range(3)`
  const expected = ['{"id":0,"land":"a b/c","year":2024}', '{"id":1,"land":null,"year":2025}', '{"id":2,"land":"7","year":2026}']
  const ofParquet = await parquet(query, ', PARTITION_BY (land, year)')
  for (const name of ['_SUCCESS', '.data.crc']) writeFileSync(join(ofParquet, name), 'x')
  const folders = [ofParquet, await parquet(query, ', PARTITION_BY (land, year), WRITE_PARTITION_COLUMNS')]
  const parts = ['land=a%20b%2Fc/year=2024', 'land=__HIVE_DEFAULT_PARTITION__/year=2025', 'land=7/year=2026']
  for (const [id, part] of parts.entries()) {
    file(`csv/${part}/part.csv`, `id\n${id}\n`)
    file(`json/${part}/part.json`, id === 0 ? '{"id":0,"land":"a b/c"}' : `{"id":${id}}`)
    file(`jsonl/${part}/part.jsonl`, `{"id":${id}}\n`)
  }
  for (const path of [...folders, ...['csv', 'json', 'jsonl'].map(name => join(folder, name))]) {
    const topic = await newTopic(api, 1)
    await output(env, ['produce', topic, path, '--key-column', 'year'])
    const { records } = await api.call('GET /topics/:topic/records', { topic })
    const sorted = records.toSorted((a, b) => Number(a.key) - Number(b.key))
    assert.deepEqual(
      sorted.map(({ key, value }) => [key, value]),
      expected.map((value, id) => [String(2024 + id), value]),
      path,
    )
  }
})

test('text that looks like money stays text, unless the topic has a hint for it', async () => {
  const path = file('release=1.10/codes.csv', 'version,code,section,price\n1.10,250.00,1.20,1.50\n1.20,401.10,A,2.50\n')
  await output(env, ['produce', 'codes', path, '--text', 'code'])
  assert.deepEqual(await tableOf('codes', ['release', 'version', 'code', 'section', 'price']), {
    release: 'VARCHAR [1.10, 1.10]',
    version: 'VARCHAR [1.10, 1.20]',
    code: 'VARCHAR [250.00, 401.10]',
    section: 'VARCHAR [1.20, A]',
    price: 'DOUBLE [1.5, 2.5]',
  })
  await output(env, ['topics', 'create', 'amounts', '--config', 'bayou.value.json.hints=code:decimal(9,2)'])
  await output(env, ['produce', 'amounts', path, '--text', 'code'])
  assert.deepEqual(await tableOf('amounts', ['code']), { code: 'DECIMAL(9,2) [250.00, 401.10]' })
})

test('each JSON object gets the fields of its folder, and no other line does', async () => {
  const path = file('stage=live/mixed.jsonl', `{"a":1} \n {"a":2}\n{ }\n{'a': 3}\n[{"a":4}]\n`)
  assert.equal((await bayou(env, ['produce', 'spaced', path])).code, 0)
  const objects = ['{"a":1,"stage":"live"}', ' {"a":2,"stage":"live"}', '{ "stage":"live"}']
  assert.deepEqual(await valuesOf('spaced'), [...objects, "{'a': 3}", '[{"a":4}]'])
})

test('a folder whose files are not just rows is refused', async () => {
  const topic = await newTopic(api, 1)
  for (const name of ['mixed/a.csv', 'mixed/readme.md', 'table/a.csv', 'table/_delta_log/0.json', 'empty/_SUCCESS']) file(name, 'a\n1\n')
  const refusals = {
    mixed: /readme\.md: its format is lines, but that of .*a\.csv is csv/,
    table: /is a Delta table/,
    empty: /has no files/,
  }
  for (const [name, error] of Object.entries(refusals)) await fails(bayou(env, ['produce', topic, join(folder, name)]), 1, error)
  assert.deepEqual(await valuesOf(topic), [])
})
