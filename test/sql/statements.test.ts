/** What the process of a query makes of statements and values, without the process. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hintFor } from '../../src/sql/child/hints.ts'
import { inspect } from '../../src/sql/child/inspect.ts'
import { withParameters } from '../../src/sql/child/parameters.ts'
import { MemberPicker } from '../../src/sql/child/picked-members.ts'
import { blobText } from '../../src/sql/blob-text.ts'
import { jsonValue } from '../../src/sql/child/json-values.ts'
import { selectRows } from '../../src/sql/child/select-rows.ts'
import { withRenames } from '../../src/sql/renames.ts'
import { identifier, literal } from '../../src/sql/sql-text.ts'
import { connection } from './support.ts'
import { fc } from '../support/fast-check.ts'

async function tablesOf(sql: string): Promise<string> {
  const { references } = await inspect(connection, sql).catch((error: Error) => assert.fail(`${sql}: ${error.message}`))
  for (const { path, start, end } of references)
    assert.ok(Buffer.from(sql).subarray(start, end).toString().replaceAll('"', '').includes(path.join('.')), sql)
  return [...new Set(references.map(({ path }) => path.join('/')))].sort().join(' ')
}

test('all tables of a statement are found, with their places', async () => {
  for (const [sql, tables] of Object.entries({
    'select 1; -- one': '',
    'SELECT \'éé\' FROM topics.a JOIN "b.c" USING (x) NATURAL JOIN d.e WHERE x IN (FROM "F-g")': 'F-g b.c d/e topics/a',
    'WITH a AS (FROM a), b AS (FROM A) FROM B, c': 'a c',
    'WITH a AS (SELECT 1) FROM a, topics.a': 'topics/a',
    'FROM (WITH a AS (SELECT 1) FROM a), a': 'a',
    // The Kelvin sign, whose lower case is k in Unicode but not in DuckDB.
    'WITH "\u212A" AS (SELECT 1) FROM k': 'k',
    'WITH RECURSIVE r AS (FROM a UNION ALL FROM r) FROM r': 'a',
    'WITH RECURSIVE r(k) USING KEY (k) AS (SELECT 1 UNION ALL FROM recurring.r) FROM r, recurring.bills': 'recurring/bills',
    'FROM a UNION BY NAME FROM b ORDER BY (FROM c)': 'a b c',
    'DESCRIBE SELECT nope(x) FROM a': 'a',
    'SUMMARIZE FROM a': 'a',
    'UNPIVOT a ON x, y': 'a',
    '/* é */ EXPLAIN ANALYZE FROM a': 'a',
    'explain (format json) (from a)': 'a',
    'PIVOT a ON x': 'a',
    "PIVOT a ON x || ',', y IN (1, 2), f(z, 1) -- é\n USING sum(n) GROUP BY g": 'a',
    'WITH p AS (PIVOT a JOIN b ON i = j ON x USING sum(n)) FROM p, (PIVOT c ON y), d': 'a b c d',
    'FROM a, unnest(headers), range(3)': 'a',
  }))
    assert.equal(await tablesOf(sql), tables, sql)
})

test('names that might silently stand for something else than a field of a message are found', async () => {
  const sql = 'SELECT a FROM t, (SELECT b, t.c, 1 AS d FROM u GROUP BY d) WHERE User = 1 AND e IN (SELECT f FROM u JOIN v USING (g))'
  const { names, unsureNames } = await inspect(connection, sql)
  assert.deepEqual([names.toSorted().join(' '), unsureNames.toSorted().join(' ')], ['User a b c d e f g t', 'User b d e f'])
})

test('a table gets another name in a statement, and keeps its alias', async () => {
  const sql = `SELECT 'é a' FROM a, "a" b, a AS a2(x), a: a, s . "a"`
  const renames = (await inspect(connection, sql)).references.map(reference => ({ reference, to: 'v' }))
  assert.equal(withRenames(sql, renames), `SELECT 'é a' FROM v AS "a", v b, v AS a2(x), a: v, v AS "a"`)
})

test('anything but one query over tables is refused', async () => {
  const others = [
    "COPY a TO 'f'",
    "ATTACH 'f'",
    'INSTALL x',
    'LOAD x',
    'SET threads = 9',
    'PRAGMA version',
    'CALL range(1)',
    'DELETE FROM a',
  ]
  for (const sql of [...others, 'CREATE TABLE t AS PIVOT a ON x', "EXPLAIN ANALYZE COPY a TO 'f'", "EXPORT DATABASE 'f'"])
    await assert.rejects(inspect(connection, sql), /is no query/, sql)
  for (const [sql, message] of Object.entries({
    '-- nothing': /has 0/,
    'FROM a; FROM b': /has 2/,
    'PIVOT a ON x; EXPLAIN FROM b': /is no query/,
    "WITH c AS (COPY a TO 'f') SELECT 1": /cannot contain COPY/,
    "WITH c AS (COPY a TO 'f') PIVOT a ON x": /cannot contain COPY/,
    'WITH c AS (INSERT INTO a VALUES (1)) SELECT 1': /cannot contain INSERT/,
    "SELECT (FROM system.main.READ_TEXT('f'))": /read_text is not allowed/,
    "FROM query('SELECT 1')": /query is not allowed/,
    "SELECT json_serialize_plan('FROM f', optimize := true)": /json_serialize_plan is not allowed/,
    "SELECT ('FROM f').JSON_serialize_plan()": /json_serialize_plan is not allowed/,
    'SELECT stats(n) FROM a': /stats is not allowed/,
    'WITH "*/*.parquet" AS (SELECT 1) FROM recurring."*/*.parquet"': /cannot have a slash/,
    'SHOW DATABASES': /only in the statement SHOW TABLES/,
    'FROM (SHOW TABLES)': /only in the statement SHOW TABLES/,
    'SELEC 1': /syntax error at or near "SELEC"/,
  }))
    await assert.rejects(inspect(connection, sql), message, sql)
})

test('names and texts stay what they are in generated SQL', async () => {
  const text = fc.string({ unit: fc.constantFrom(...Array.from('\'"\\;-/*$ \né😀a\0')), minLength: 1 })
  const property = fc.property(text, async value => {
    const name = `n${value.replaceAll('\0', '')}`
    const reader = await connection.runAndReadAll(`SELECT ${literal(value)} AS ${identifier(name)}`)
    assert.deepEqual([reader.columnNames(), reader.getRows()], [[name], [[value]]])
  })
  await fc.assert(property, { numRuns: 50 })
})

test('a parameter is a value, whatever its text', async () => {
  const text = fc.string({ unit: fc.constantFrom(...Array.from('\'"\\;-/*$?()1 \né😀a\0')) })
  const property = fc.property(text, fc.integer(), async (value, number) => {
    for (const [sql, given] of [
      ["SELECT ?, 'é?' /* ? */, 1-?, ?", [value, number, [value, null]]],
      ["SELECT $A, 'é?', 1-$b, $c -- $d", { a: value, b: number, c: [value, null] }],
    ] as const) {
      const reader = await connection.runAndReadAll(await withParameters(connection, sql, given))
      assert.deepEqual(
        JSON.stringify(reader.getRowsJS(), (_, one) => (typeof one === 'bigint' ? Number(one) : one)),
        JSON.stringify([[value, 'é?', 1 - number, [value, null]]]),
      )
    }
  })
  await fc.assert(property, { numRuns: 30 })
  for (const space of '\u00a0\u1680\u2003\u200b\u2028\u202f\u205f\u2060\u3000\ufeff') {
    const reader = await connection.runAndReadAll(await withParameters(connection, "SELECT /* it's */ ?", [`a${space}b`]))
    assert.equal(reader.value(0, 0), `a${space}b`)
  }
  await assert.rejects(withParameters(connection, 'SELECT ?', JSON.parse('[[9007199254740993]]') as number[][]), /beyond 2\^53/)
  await assert.rejects(withParameters(connection, 'SELECT ?, ?', [1]), /\$2 has no value/)
  await assert.rejects(withParameters(connection, 'SELECT $a', { a: 1, b: 2 }), /no parameter \$b/)
  await assert.rejects(withParameters(connection, `SELECT ${'$1, '.repeat(30)}`, ['x'.repeat(100_000)]), /more than 2,000,000 characters/)
})

test('the picked members of a message are those that JSON.parse finds', async () => {
  const name = fc.constantFrom('a', 'A', 'b c', 'b_c', 'é', 'É', 'x"', 'z')
  const scalar = fc.constantFrom(1, 'a"}', null, true, 2.5)
  const valueOf = (depth: number) =>
    depth === 0
      ? scalar
      : fc.oneof(scalar, fc.array(valueOf(depth - 1), { maxLength: 2 }), fc.dictionary(name, valueOf(depth - 1), { maxKeys: 4 }))
  const picker = new MemberPicker([['a'], ['b_c', 'é'], ['x"']])
  const wanted = { a: null, b_c: { é: null }, 'x"': null }
  const picked = (value, members) => {
    if (members === null) return value
    if (typeof value !== 'object' || value === null) return null
    if (Array.isArray(value)) return value.map(one => picked(one, members))
    const entries = Object.entries(value).map(([key, one]) => [key, one, members[key.toLowerCase().replace(' ', '_')]])
    return Object.fromEntries(entries.filter(([, , inner]) => inner !== undefined).map(([key, one, inner]) => [key, picked(one, inner)]))
  }
  const property = fc.property(fc.dictionary(name, valueOf(2)), fc.constantFrom(0, 2), fc.nat(), (message, indent, cut) => {
    const bytes = Buffer.from(JSON.stringify(message, null, indent))
    assert.deepEqual(
      JSON.parse(Buffer.from(picker.pick(bytes, 0, bytes.length)!).toString()),
      JSON.parse(JSON.stringify(picked(message, wanted))),
    )
    assert.equal(picker.pick(bytes, 0, cut % bytes.length), null)
  })
  await fc.assert(property, { numRuns: 300 })
})

test('values become JSON without loss', async () => {
  await connection.run("SET TimeZone = 'UTC'")
  for (const [expression, json] of Object.entries({
    '[9007199254740991, 9007199254740993, -9007199254740992]': [9007199254740991, '9007199254740993', '-9007199254740992'],
    '12345678901234567890.10': '12345678901234567890.10',
    "['nan', 'inf', '-inf', '0.1', NULL]::FLOAT[]": ['NaN', 'Infinity', '-Infinity', 0.1, null],
    "{tz: TIMESTAMPTZ '2026-01-02 03:04:05.000006+01', ns: TIMESTAMP_NS '2026-01-02 03:04:05.123456789'}": {
      tz: '2026-01-02T02:04:05.000006Z',
      ns: '2026-01-02T03:04:05.123456789',
    },
    "(DATE '2026-01-02', TIME '03:04', 'infinity'::TIMESTAMP, INTERVAL 36 HOUR)": ['2026-01-02', '03:04:00', 'infinity', '36:00:00'],
    "['0001-12-30 (BC)', '0044-03-15 (BC)', '0001-01-01', '12345-01-02', 'infinity', '-infinity']::DATE[]": [
      '0000-12-30',
      '-000043-03-15',
      '0001-01-01',
      '+012345-01-02',
      'infinity',
      '-infinity',
    ],
    "(make_timestamptz(-62135769600000000), 'infinity'::TIMESTAMP_MS, '-infinity'::TIMESTAMP_S, '-infinity'::TIMESTAMPTZ)": [
      '0000-12-30T00:00:00Z',
      'infinity',
      '-infinity',
      '-infinity',
    ],
    "(chr(65279) || 'id', MAP {chr(65279): 1}, chr(65279)::VARIANT, encode(chr(65279)))": ['\uFEFFid', { '\uFEFF': 1 }, '\uFEFF', '\uFEFF'],
    "MAP {'a': [1::BIGINT]}": { a: [1] },
    "MAP {1: 'a'::BLOB}": [{ key: 1, value: 'a' }],
    "{n: 1::BIGINT, l: ['a']}::VARIANT": { n: 1, l: ['a'] },
    'encode(\'{"é":"\\n"}\')': '{"é":"\\n"}',
    "'\\x00\\xFFa'::BLOB": '\\x00\\xFFa',
  })) {
    const reader = await connection.runAndReadAll(`SELECT ${expression}`)
    assert.deepEqual(jsonValue(reader.value(0, 0), reader.columnType(0)), json, expression)
  }
  const all = await connection.runAndReadAll('FROM test_all_types(use_large_enum = false)')
  for (const row of all.getRows()) {
    const json = row.map((value, index) => jsonValue(value, all.columnType(index)))
    assert.deepEqual(JSON.parse(JSON.stringify(json)), json)
  }
})

test('the rows of a result are the JSON of their values', async () => {
  await connection.run("SET TimeZone = 'UTC'")
  const varied = `SELECT nullif(repeat(['a', 'é', '"', '\\', chr(10), chr(1), chr(127), chr(8232), '😀'][1 + i % 9] || 'b', i % 23), 'ab') AS text,
    if(i % 1000 = 0, repeat('"', 70000), NULL), to_json(i), make_timestamp(nullif(i - 3, 9) * (10 ** (i % 14))::BIGINT) AS time, time::TIMESTAMPTZ, i / 7 * -0.0::DOUBLE
    FROM range(5000) t(i)`
  for (const sql of [varied, 'FROM test_all_types(use_large_enum = false)']) {
    const all = await connection.runAndReadAll(sql)
    const { batches } = await selectRows(connection, { sql, limit: Infinity }, 0)
    const rows = all.getRows().map(row => row.map((value, index) => jsonValue(value, all.columnType(index))))
    assert.equal(`[${batches.join()}]`, JSON.stringify(rows))
  }
})

test('the text of a blob has its bytes, and no control characters but line breaks and tabs', async () => {
  const pieces = ['\\', 'x', '41', 'é', '\u009B', '\x1B', '\n'].map(text => Buffer.from(text))
  const property = fc.property(fc.array(fc.constantFrom(...pieces, Buffer.of(255))), parts => {
    const text = blobText(Buffer.concat(parts))
    const read = text.split(/\\x([\dA-F]{2})/).map((part, index) => Buffer.from(part, index % 2 === 1 ? 'hex' : 'utf8'))
    assert.deepEqual(Buffer.concat(read), Buffer.concat(parts))
    assert.doesNotMatch(text, /[^\P{Cc}\t\n\r]/u)
  })
  await fc.assert(property, { numRuns: 500 })
})

test('the column offset without quotes gets its remedy, wherever the parser fails', async () => {
  const hintOf = (sql: string) =>
    inspect(connection, sql).then(
      () => assert.fail(sql),
      (error: Error) => hintFor(error.message.replace(/^Failed to [\w ]+: /, ''), sql),
    )
  for (const sql of [
    'SELECT partition, offset, key FROM t',
    'select OFFSET from t',
    "SELECT key, -- it's next\r\n  offset\r\nFROM t",
    'SELECT DISTINCT offset + 1 AS next FROM t',
    'SELECT max(offset) FROM t',
    'FROM t ORDER BY partition, offset DESC',
  ])
    assert.match((await hintOf(sql)) ?? '', /double quotes/, sql)
  for (const sql of ['SELEC key, "offset" FROM t', "SELEC 'a, offset' /* , offset */", 'SELEC 1 FROM t ORDER BY "a", "b" OFFSET 1'])
    assert.equal(await hintOf(sql), undefined, sql)
})

test('a header by its name gets the expression that works', async () => {
  const headers = `[{ key: 'source', value: 'a'::BLOB }, { key: 'source', value: 'b'::BLOB }, { key: 'it''s', value: 'c'::BLOB }]`
  const query = (expression: string) => `SELECT ${expression} FROM (VALUES (${headers}), ([])) t(headers)`
  const hintOf = (expression: string) =>
    connection.run(query(expression)).then(
      () => assert.fail(expression),
      (error: Error) => hintFor(error.message, '') ?? '',
    )
  for (const [tried, value] of Object.entries({
    "headers['source']": 'b',
    'headers["source"]': 'b',
    'headers.source': 'b',
    [`decode(t."headers"[ 'source' ])`]: 'b',
    "headers['it''s']": 'c',
  })) {
    const [expression] = /decode\(\[.*\)/.exec(await hintOf(tried)) ?? assert.fail(tried)
    assert.deepEqual((await connection.runAndReadAll(query(expression))).getRows(), [[value], [null]], tried)
  }
  assert.equal(await hintOf("nothing, headers['source']"), '')
})
