/** `bayou produce` with files of all formats. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { DuckDBInstance } from '@duckdb/node-api'
import { apiAt, newTopic, startCluster, urlOf } from '../admin/support.ts'
import { bayou, fails, output } from './support.ts'

const broker = (await startCluster(1)).brokers[0]!
const api = apiAt(urlOf(broker))
const env = { BAYOU_BROKER: broker.address, BAYOU_URL: urlOf(broker) }
const folder = mkdtempSync(join(tmpdir(), 'bayou-files-'))
after(() => rmSync(folder, { recursive: true }))

const read = async (topic: string) => (await api.call('GET /topics/:topic/records', { topic, limit: 2000 })).records
const valuesOf = async (topic: string) => (await read(topic)).map(({ value }) => value)

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

async function parquet(query: string): Promise<Buffer> {
  const connection = await (await DuckDBInstance.create()).connect()
  const path = join(folder, 'made.parquet')
  await connection.run(`COPY (${query}) TO '${path}'`)
  return (await connection.runAndReadAll(`SELECT content FROM read_blob('${path}')`)).getRowsJS()[0]![0] as Buffer
}

test('every format gives the same records, from a file or a pipe, also gzipped', async () => {
  const values = ['{"id":7,"city":"Köln, \\"]","at":"2013-01-01T10:00:00.000Z"}', '{"id":8,"city":null,"at":"2013-01-02T00:00:00.000Z"}']
  const contents = {
    csv: 'id,city,at\r\n7,"Köln, ""]",2013-01-01T10:00:00.000Z\r\n8,,2013-01-02T00:00:00.000Z\r\n',
    tsv: 'id\tcity\tat\n7\tKöln, "]\t2013-01-01T10:00:00.000Z\n8\t\t2013-01-02T00:00:00.000Z',
    jsonl: values.join('\n'),
    json: JSON.stringify(JSON.parse(`[${values.join()}]`), null, 2),
    parquet: await parquet(
      `FROM (VALUES (7, 'Köln, "]', TIMESTAMPTZ '2013-01-01 10:00:00Z'), (8, NULL, TIMESTAMPTZ '2013-01-02 00:00:00Z')) t(id, city, "at")`,
    ),
  }
  const expected = values.map(value => [String(JSON.parse(value).id), value, Date.parse(JSON.parse(value).at)])
  for (const [extension, content] of Object.entries(contents)) {
    const topic = await newTopic(api, 1, { 'retention.ms': '-1' })
    const command = ['produce', topic, '--timestamp-column', 'at', '--key-column', 'id']
    const [plain, zipped] = [Buffer.from(content), gzipSync(content)]
    await output(env, [...command, file(`a.${extension}`, plain), file(`a.${extension.toUpperCase()}.gz`, zipped), '-'], { input: plain })
    await output(env, command, { input: zipped })
    assert.deepEqual(
      (await read(topic)).map(({ key, value, timestamp }) => [key, value, timestamp]),
      [...expected, ...expected, ...expected, ...expected],
      extension,
    )
  }
})

test('the types of Parquet keep their values', async () => {
  const columns = [
    ['18446744073709551615::UBIGINT', '18446744073709551615'],
    ['-12345678901234567890.10::DECIMAL(38,2)', '-12345678901234567890.10'],
    ['[0.1::FLOAT, 2, NULL]', '[0.1,2.0,null]'],
    [`'-inf'::DOUBLE`, '"-Infinity"'],
    [`DATE '1500-03-01'`, '"1500-03-01"'],
    [`TIMESTAMP_NS '2026-03-01 10:00:00.000000007'`, '"2026-03-01T10:00:00.000000007"'],
    [`TIME '10:00:01.5'`, '"10:00:01.500"'],
    [`'00112233-4455-6677-8899-aabbccddeeff'::UUID`, '"00112233-4455-6677-8899-aabbccddeeff"'],
    [`{b: 'a'::BLOB, m: MAP {1: true}}`, '{"b":"YQ==","m":{"1":true}}'],
  ]
  const topic = await newTopic(api, 1)
  await output(env, ['produce', topic], { input: await parquet(`SELECT ${columns.map(([sql], at) => `${sql} AS c${at}`).join()}`) })
  assert.deepEqual(await valuesOf(topic), [`{${columns.map(([, json], at) => `"c${at}":${json}`).join()}}`])
})

test('a Parquet file with two columns of one name is refused', async () => {
  const made = await parquet('SELECT 1 AS same1, 2 AS same2')
  const input = Buffer.from(made.toString('latin1').replaceAll('same2', 'same1'), 'latin1')
  await fails(bayou(env, ['produce', await newTopic(api, 1)], { input }), 1, /duplicate column name same1; nothing was sent/)
})

test('a fault in any file is refused before the first record', async () => {
  const topic = await newTopic(api, 1)
  const good = file('good.csv', 'at\n2020-01-01\n')
  const many = `{"at":1600000000}\n`.repeat(20_000)
  const cases: [string, RegExp][] = [
    [join(folder, 'absent.csv'), /cannot read .*absent\.csv: ENOENT/],
    [file('a.xlsx', 'PK\u0003\u0004'), /a\.xlsx: the input is a ZIP archive/],
    [file('a.orc', 'ORC\u0011\0\0\n'), /a\.orc: the input is an ORC file/],
    [file('a.tar.gz', gzipSync(`${'a.csv'.padEnd(257, '\0')}ustar\0`)), /a\.tar\.gz: the input is a tar archive/],
    [file('b.csv', Buffer.from('at,city\n2020-01-01,Köln\n', 'latin1')), /not UTF-8.*\n.*--encoding/],
    [file('c.csv', 'at,n\n2020-01-01,1\nNA,2\n'), /c\.csv: line 3 has no time in the column at/],
    [file('d.csv', 'at\n1969-12-31\n'), /before 1970/],
    [file('e.csv', 'at\n2999-01-01\n'), /the future time/],
    [file('f.json', '[{"at":"2020-01-01"},{"at"'), /the JSON ends early, at value 2/],
    [file('g.jsonl', `${many}{"at":2013}`), /line 20001 has "2013", which is no time/],
    [file('h.jsonl.gz', gzipSync(many).subarray(0, -20)), /unexpected end of file/],
    [file('i.parquet', 'at\n2020-01-01\n'), /Parquet/],
  ]
  for (const [path, error] of cases) await fails(bayou(env, ['produce', topic, good, path, '--timestamp-column', 'at']), 1, error)
  assert.deepEqual(await read(topic), [])
})

test('a gzip file that is cut anywhere fails, and nothing of it is sent', async () => {
  const topic = await newTopic(api, 1)
  for (const [extension, content] of Object.entries({ jsonl: '{"a":1}\n', json: '[{"a":1}]', csv: 'a\n1\n' }))
    for (const length of [0, 1, 2, 3, 10, -9, -8, -1]) {
      const path = file(`cut.${extension}.gz`, gzipSync(content).subarray(0, length))
      await fails(bayou(env, ['produce', topic, path]), 1, /unexpected end of file; nothing was sent/)
    }
  assert.deepEqual(await read(topic), [])
  await output(env, ['produce', topic, file('empty.jsonl.gz', gzipSync('')), file('unpacked.jsonl.gz', '{}')])
  assert.deepEqual(await valuesOf(topic), ['{}'])
  const input = gzipSync('{"a":1}\n'.repeat(20_000)).subarray(0, -4)
  await fails(bayou(env, ['produce', topic], { input }), 1, /unexpected end of file/)
})

test('zeros may follow gzip, but no further data', async () => {
  const topic = await newTopic(api, 1)
  const member = gzipSync('ORCHID\n')
  // The third length ends the zeros with a chunk of the file.
  for (const zeros of [1, 512, 65_536 - member.length, 200_000]) {
    const padded = Buffer.concat([member, Buffer.alloc(zeros)])
    const holed = file('holed.gz', Buffer.concat([padded, member]))
    await fails(bayou(env, ['produce', topic, holed]), 1, /more data follows the end of gzip at byte \d+; nothing was sent/)
    await output(env, ['produce', topic, file('padded.gz', Buffer.concat([member, padded]))])
  }
  assert.deepEqual(await valuesOf(topic), Array(8).fill('ORCHID'))
})

test('indented JSON is one record for each object, wherever it comes from', async () => {
  const topic = await newTopic(api, 1)
  const text = [{ a: [1] }, { a: 2 }].map(object => `${JSON.stringify(object, null, 2)}\n`).join('')
  await output(env, ['produce', topic, '-', file('indented.jsonl', text.replaceAll('\n', '\r\n'))], { input: text })
  await output(env, ['produce', topic], { input: '{"a": [1],\n "b": 2}\n' })
  assert.deepEqual(await valuesOf(topic), ['{"a":[1]}', '{"a":2}', '{"a":[1]}', '{"a":2}', '{"a":[1],"b":2}'])
})

test('--encoding has the tables of the WHATWG standard', async () => {
  const topic = await newTopic(api, 1)
  await output(env, ['produce', topic, '--encoding', 'windows-949'], { input: Buffer.from('8c63', 'hex') })
  await output(env, ['produce', topic, '--encoding', 'big5-hkscs'], { input: Buffer.from('9def', 'hex') })
  assert.deepEqual(await valuesOf(topic), ['똠', '嘅'])
})

test('--encoding names the code page, unless the file has a byte-order mark', async () => {
  const topic = await newTopic(api, 1)
  const files = [file('a.csv', Buffer.from('price\n\u0080 für\n', 'latin1')), file('b.csv', '\uFEFFprice\n€ für\n')]
  await output(env, ['produce', topic, ...files, '--encoding', 'cp1252'])
  assert.deepEqual(await valuesOf(topic), ['{"price":"€ für"}', '{"price":"€ für"}'])
  await fails(bayou(env, ['produce', topic, '--encoding', 'ansi']), 2, /windows-1252/)
})

test('a later file gets the types of the topic', async () => {
  const topic = await newTopic(api, 1)
  const send = (input: string) => bayou(env, ['produce', topic, '--csv'], { input })
  await fails(send('zip,wind\n01000,2.5\n'), 0, /zip \(text\), wind \(number\)/)
  await fails(send('zip,wind\n75001,NA\n'), 0, /zip \(text\), wind \(empty\)/)
  await fails(
    send('zip,wind\n75001,3\n75002,calm\n'),
    1,
    /wind has numbers in the topic, but "calm" in line 3 is no number; nothing was sent/,
  )
  assert.deepEqual(await valuesOf(topic), ['{"zip":"01000","wind":2.5}', '{"zip":"75001","wind":null}'])
})

test('lines that begin with a bracket stay lines, and a feed of arrays is sent as it comes', async () => {
  const topic = await newTopic(api, 1)
  for (const input of ['[INFO] up\n', '[1,2]\n[3,4]\n']) await output(env, ['produce', topic], { input })
  const input = new PassThrough()
  const producing = output(env, ['produce', topic], { input })
  input.write('[{"a":1},{"a":2}]\n')
  await output(env, `consume ${topic} --from earliest -n 5`)
  input.end('[{"a":3}]\n')
  await producing
  assert.deepEqual(await valuesOf(topic), ['[INFO] up', '[1,2]', '[3,4]', '{"a":1}', '{"a":2}', '{"a":3}'])
})

test('a refusal of the broker says how far the files have come', async () => {
  const topic = await newTopic(api, 1, { 'max.message.bytes': '1000' })
  const files = [file('a.txt', 'a\n'), file('b.txt', 'x'.repeat(2000)), file('c.txt', 'c\n')]
  await fails(bayou(env, ['produce', topic, ...files]), 1, /the first 0 lines of .*b\.txt were acknowledged, and all earlier files/)
  assert.deepEqual(await valuesOf(topic), ['a'])
})
