/** The search for repeated fields, and what a statement sees of the columns that have their first values. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '../support/fast-check.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { fileColumn, messageColumn, repeatedName, rowColumn } from '../../src/sql/calls.ts'
import { withLastValues as lastValuesIn } from '../../src/sql/child/last-values.ts'
import { mayRepeat } from '../../src/sql/child/may-repeat.ts'
import { valuesConfigOf } from '../../src/sql/derive/source-schemas.ts'
import { withLastValues } from '../../src/sql/fields/repeated-fields.ts'
import { identifier, literal, typeText } from '../../src/sql/sql-text.ts'
import { fieldsOf } from '../../src/sql/tables.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { TrialTyping } from '../../storage/flush/trial-typing.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { jobInProcess } from './in-process.ts'

const repeats = (text: string) => mayRepeat(Buffer.from(text), 0, Buffer.byteLength(text))

test('the quick search tells objects of any width apart', () => {
  for (const width of [1, 127, 128, 129, 511, 512, 513, 5000]) {
    const members = Array.from({ length: width }, (_, at) => `"metric_${at}":{"id":1}`).join()
    assert.deepEqual([repeats(`[{${members}},{${members}}]`), repeats(`{${members},"metric_0":1}`)], [false, true], `${width}`)
  }
})

test('a repeated name keeps its first place, and all else its spelling', () => {
  const text = Buffer.from(String.raw`{"a":1,"\u00e9" : [1.0,1.0],"":1,"\x":1,"\y":2,"":2,"a":{"b":1,"b":2}}`)
  assert.equal(lastValuesIn(text, 0, text.length)!.toString(), String.raw`{"a":{"b":2},"\u00e9" : [1.0,1.0],"":2,"\x":1,"\y":2}`)
})

test('the search finds each name that an object repeats, however it is spelled, and no other', async t => {
  const job = await jobInProcess(t)
  const names = ['id', 'a/b', 'é😀', 'x"y', 'Id', 'z', '}']
  const escaped = (name: string) =>
    `"${name.replaceAll(/[^]/g, unit => `\\u${unit.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`)}"`
  const spelling = fc.constantFrom(JSON.stringify, escaped, (name: string) => `${JSON.stringify(name).replace('/', '\\/')}\n`)
  const scalar = fc.constantFrom('1', '"id"', '"{"', '"\\\\"', '"\\"id\\":}"').map(text => ({ text, repeated: [] }))
  const objectOf = (depth: number) =>
    fc
      .array(fc.tuple(fc.constantFrom(...names), spelling, depth === 0 ? scalar : fc.oneof(scalar, objectOf(depth - 1))), {
        maxLength: 3,
      })
      .map(members => ({
        text: `[{${members.map(([name, spell, { text }]) => `${spell(name)}:${text}`).join()}}]`,
        repeated: members.flatMap(([name, , one], at) =>
          one.repeated.concat(members.findIndex(([other]) => other === name) < at ? name : []),
        ),
      }))
  const deep = { text: `\ufeff{"id":${'{"z":'.repeat(30)}1${'}'.repeat(30)},"id":2}`, repeated: ['id'] }
  const namesIn = async (documents: { text: string }[]) => {
    const values = `unnest([${documents.map(({ text }) => literal(text)).join()}]) AS t(text)`
    const searches = names.map(name => `max(${repeatedName}(encode(text), ${literal(JSON.stringify([name]))}))`)
    return new Set(
      (await job.select(`SELECT ${searches.join()} FROM ${values}`, 1)).rows[0]
        .filter(name => name !== null)
        .map(name => name.toLowerCase()),
    )
  }
  for (const documents of [[deep], ...(await fc.sample(fc.array(objectOf(5), { minLength: 1, maxLength: 5 }), { numRuns: 80 }))])
    assert.deepEqual(
      await namesIn(documents),
      new Set(documents.flatMap(({ repeated }) => repeated.map(name => name.toLowerCase()))),
      JSON.stringify(documents),
    )
})

test('only what a message repeats is taken from it, and what another program has written stays', async t => {
  const job = await jobInProcess(t)
  const typing = new TrialTyping({
    env: realEnv,
    parquet: new InlineParquet(),
    layouts: {
      byRef: async () => ({ schema: 'json', length: 1, id: 1 }),
      latest: async () => ({ schema: 'unknown-schema', length: 0 }),
      subjectsOf: async () => [],
    },
  })
  const auto = valuesConfigOf({}, defaultConfig())
  const sample = Buffer.from('{"id":1,"the user":"a","consent":true,"req":{"n":1,"region":"x"},"items":[{"n":1}]}')
  const time = (nanos: number) => `"2020-01-01T00:00:00.000000${nanos}Z"`
  const times = Buffer.from(`{"timestamp":${time(111)},"ts":${time(111)}}`)
  const batch = encodeBatch({ baseOffset: 0, records: [sample, times].map(value => ({ timestamp: 1, key: null, value })) })
  const metadata = await typing.columnsOf({ topic: 't', config: auto, table: null }, [batch])
  const fields = fieldsOf(metadata)
  const nanos = { value_timestamp_nanos: 111, ts_nanos: 111 }
  const stored = { ...nanos, id: 7, the_user: 'first', consent: true, req: { n: 1, region: 'eu' }, items: [{ n: 1 }] }
  const connect = '{"type":"struct","fields":[{"field":"id","type":"int64"}]}'
  const cases: [message: string, changes: object, before?: object][] = [
    ['{ "id": 1, "note": null }', {}],
    ['{"id":1,"the user":"first","the user":"last"}', { the_user: 'last' }],
    ['{"the user":"first","the user":null}', { the_user: null }],
    ['{"id":1,"req":{"n":1,"n":2,"id":1,"id":2}}', { req: { n: 2, region: 'eu' } }],
    ['{"req":{"n":1},"req":null}', { req: { n: null, region: 'eu' } }],
    ['{"req":{"n":1},"req":null}', { req: null }, { req: { n: 1, region: null } }],
    ['{"req":null,"req":{"n":2}}', { req: { n: 2, region: null } }, { req: null }],
    ['{"items":[{"n":1,"n":2,"more":1}]}', { items: [{ n: 2 }] }],
    [`{"timestamp":${time(111)},"timestamp":${time(222)}}`, { value_timestamp_nanos: 222 }],
    [`{"ts":${time(111)},"ts":${time(222)}}`, { ts_nanos: 222 }],
    ['\ufeff{"id":7,"id":2}', { id: 2 }],
    ['\0\0\0\0\u0001{"id":7,"id":2}', { id: 2 }],
    [`{"schema":${connect},"payload":{"id":7,"id":2}}`, { id: 2 }],
  ]
  const types = `STRUCT(${fields.map(({ name, type }) => `${identifier(name)} ${typeText(type)}`).join()})`
  const selects = cases.map(([message, , before], at) => {
    const row = JSON.stringify({ ...Object.fromEntries(fields.map(({ name }) => [name, null])), ...stored, ...before, offset: at })
    const columns = `(SELECT unnest(${literal(row)}::JSON::${types}))`
    return `SELECT * REPLACE (encode(${literal(message)}) AS "value"), 0 AS ${fileColumn}, ${at} AS ${rowColumn}, NULL AS ${messageColumn} FROM ${columns}`
  })
  await job.execute(`CREATE TABLE stored AS ${selects.join(' UNION ALL ')}`)
  const table = { fields, state: { metadata }, files: [{ marks: '', records: cases.length, objectBytes: 1000 }] }
  const view = { topic: 't', table, records: 'stored', columns: fields, roots: [[]], auto }
  const mended = await withLastValues(job, view, { typing })
  const { rows } = await job.select(`SELECT ${Object.keys(stored).join()} FROM ${mended} ORDER BY "offset"`, 100)
  for (const [at, [message, changes]] of cases.entries()) assert.deepEqual(rows[at], Object.values({ ...stored, ...changes }), message)
})
