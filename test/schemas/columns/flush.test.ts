/** How a flush finds the schema of each value and key, and what it does if there is none. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { joinBody } from '../../../storage/objects/keys.ts'
import { KeyOffsets } from '../../../storage/parquet/key-offsets.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { RestoredValues } from '../../../storage/parquet/restored-values.ts'
import { rowView } from '../../../storage/parquet/row-view.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { record } from '../support.ts'
import { SchemaTable, avroOf, framed, guidHeader, keySchema, parquet, protoSchema, user, userSchema } from './support.ts'
import { fc } from '../../support/fast-check.ts'
import { firstSeed } from '../../support/seeds.ts'

/** Also after a merge of all files. */
async function assertComesBack(table: SchemaTable): Promise<void> {
  assert.deepEqual(...(await table.values()))
  await table.merge()
  assert.deepEqual(...(await table.values()))
}

test('ids are in the prefix or in the last header, as numbers or as GUIDs', async () => {
  const table = new SchemaTable()
  const { id, guid } = await table.register('users', userSchema)
  const header = guidHeader(guid)
  const asBytes = await table.write([
    framed(id, user(1)),
    { value: user(2), headers: [{ key: 'other', value: null }, header] },
    {
      value: user(3),
      headers: [
        { key: header.key, value: framed(999) },
        { key: header.key, value: framed(id) },
      ],
    },
    Buffer.concat([header.value, user(4)]),
    { value: framed(id, user(5)), headers: [{ key: header.key, value: Buffer.from('no id') }, guidHeader(guid, '__key_schema_id')] },
  ])
  assert.deepEqual([asBytes, table.columns()['id']], [{}, [1n, 2n, 3n, 4n, 5n]])
  await table.write([framed(id, user(6))])
  assert.deepEqual(table.asked, [id, guid])
  await assertComesBack(table)
})

test('message indexes select the Protobuf message, and may be missing', async () => {
  const table = new SchemaTable()
  const { id, guid } = await table.register('shop', protoSchema, 'PROTOBUF')
  const first = [0x0a, 1, 0x61]
  const asBytes = await table.write([
    framed(id, [0], first),
    framed(id, [2, 0], first),
    framed(id, [2, 2], [0x08, 7]),
    framed(id, [4, 2, 0], [0x08, 1]),
    { value: Buffer.from([0x08, 9]), headers: [guidHeader(guid, undefined, [2, 2])] },
    framed(id, first),
    framed(id),
    framed(id, [2, 18], [0x08, 7]),
  ])
  assert.deepEqual(asBytes, { malformed: 1 })
  assert.deepEqual(table.columns(), {
    name: ['a', 'a', null, null, null, 'a', '', null],
    count: [null, null, 7n, null, 9n, null, null, null],
    flag: [null, null, null, true, null, null, null, null],
  })
  await assertComesBack(table)
})

test('values with a JSON Schema keep their prefix in the template', async () => {
  const table = new SchemaTable()
  const one = await table.register('one', '{"type":"object"}', 'JSON')
  const other = await table.register('other', '{}', 'JSON')
  const headed = { value: Buffer.from('{"n": 3}'), headers: [guidHeader(one.guid)] }
  const values = [framed(one.id, '{"n": 1}'), framed(other.id, '{"n": 2}'), headed, framed(one.id, '{"n": 4}')]
  assert.deepEqual(await table.write([...values, framed(one.id, '[1]'), Buffer.from('{"n": 5}')], 3), { malformed: 1, 'no-id': 1 })
  assert.deepEqual(table.columns(), { n: [1n, 2n, 3n, 4n, null, null] })
  await assertComesBack(table)
})

test('values without an id have the latest version of the subject, also if they begin like an id', async () => {
  const table = new SchemaTable({ subject: 'users' })
  assert.deepEqual(await table.write([user(1)]), { 'unknown-schema': 1 })
  const { id } = await table.register('users', userSchema)
  const likeId = avroOf(userSchema, { id: 0, name: 'long enough' })
  assert.deepEqual(await table.write([user(2), likeId, framed(id, user(3)), Buffer.from([0xff])]), { malformed: 1 })
  assert.deepEqual(table.columns()['id'], [null, 2n, 0n, 3n, null])
  table.beforeLookup = () => Promise.reject(new Error('down'))
  assert.deepEqual(await table.write([user(4)]), {}, 'the last answer counts while the registry is down')
  await assertComesBack(table)
})

for (const format of ['schema', 'auto'] as const) {
  test(`${format}: a value that fits both ways has the topic's subject, unless its id is a version of that subject`, async () => {
    const table = new SchemaTable({ format, subject: 'updates' })
    const fields = ['a', 'b', 'c', 'd', 'email'].map(name => ({ name, type: ['null', 'string'], default: null }))
    await table.register('updates', record('Update', ...fields))
    const other = await table.register('other', record('Update', { name: 'note', type: 'string' }))
    const both = avroOf(record('Update', ...fields), { email: 'ok' })
    assert.deepEqual(both, framed(other.id, [4], 'ok'))
    const byHeader = { value: both.subarray(5), headers: [guidHeader(other.guid)] }
    assert.deepEqual(await table.write([both, byHeader, framed(1, both)]), {})
    await table.write([both])
    assert.deepEqual(table.columns()['email'], ['ok', null, 'ok', 'ok'])
    assert.deepEqual(table.columns()['note'], [null, 'ok', null, null])
    await assertComesBack(table)

    const mixed = new SchemaTable({ format, subject: 'updates' })
    await mixed.register('other', keySchema)
    const older = await mixed.register('updates', record('Update', { name: 'note', type: 'string' }))
    await mixed.register('updates', record('Update', ...fields))
    await mixed.write([
      framed(1, [14]),
      both,
      avroOf(record('Update', ...fields), { a: 'x' }),
      { value: Buffer.from('\x02y'), headers: [{ key: '__value_schema_id', value: framed(older.id) }] },
    ])
    const { id, note, a } = mixed.columns()
    assert.deepEqual({ id, note, a }, { id: [7n, null, null, null], note: [null, 'ok', null, 'y'], a: [null, null, 'x', null] })
  })
}

test('the subjects of an id are asked for once, and those of a foreign id again after a new version', async t => {
  const table = new SchemaTable({ subject: 'updates' })
  const [older, other, ...later] = ['a', 'b', 'c', 'd'].map(name => record('Update', { name, type: 'string', default: '' }))
  const ids = [(await table.register('updates', older)).id, (await table.register('other', other)).id]
  const subjectsOf = t.mock.method(table.layouts, 'subjectsOf')
  for (const version of later) {
    await table.register('updates', version)
    for (let file = 0; file < 3; file++) await table.write(ids.map(id => framed(id, [0])))
  }
  assert.deepEqual(
    subjectsOf.mock.calls.map(call => call.arguments[0]),
    [...ids, ids[1]],
  )
})

test('an id counts unless it is known to belong to other subjects, as that of a deleted version is not', async t => {
  for (const subjects of [[], undefined]) {
    const table = new SchemaTable({ subject: 'updates' })
    const id = { name: 'id', type: 'long' }
    const older = await table.register('updates', record('Update', id))
    const more = ['a', 'b', 'c', 'd', 'e'].map(name => ({ name, type: 'long', default: 0 }))
    await table.register('updates', record('Update', id, ...more))
    t.mock.method(table.layouts, 'subjectsOf', async () => subjects)
    const byHeader = { value: Buffer.of(2), headers: [{ key: '__value_schema_id', value: framed(older.id) }] }
    await table.write([byHeader, framed(older.id, [6])])
    assert.deepEqual(table.columns()['id'], [1n, 3n])
  }
})

test('the topic can name the Protobuf message', async () => {
  const table = new SchemaTable({ subject: 'shop', message: 'shop.Second' })
  await table.register('shop', protoSchema, 'PROTOBUF')
  assert.deepEqual([await table.write([Buffer.from([0x08, 7])]), table.columns()], [{}, { count: [7n] }])
  table.config.values = { ...table.config.values, message: 'Third' }
  assert.deepEqual(await table.write([Buffer.from([0x08, 7])]), { 'bad-schema': 1 })
  await assertComesBack(table)
})

test('thousands of unknown ids cost 100 lookups, and hide no schema', async () => {
  const table = new SchemaTable()
  const { id } = await table.register('users', userSchema)
  const unknown = Array.from({ length: 5000 }, (_, i) => framed(i % 2 === 0 ? 9000 - i : -i, user(1)))
  assert.deepEqual(await table.write([...unknown, framed(id, user(2))]), { 'unknown-schema': 5000 })
  assert.equal(table.asked.length, 100)
  await assertComesBack(table)
})

test('numbers of 64 bits are counted as few unknown ids, and hide no schema', async () => {
  const table = new SchemaTable({ format: 'auto' })
  const { id } = await table.register('users', userSchema)
  const longs = Array.from({ length: 5000 }, (_, i) => framed(9000 - i, [1, 2, 3]))
  assert.deepEqual(await table.write([...longs, framed(id, avroOf(userSchema, { id: 2, name: 'ab' }))]), { 'unknown-schema': 5000 })
  // The lowest ids are looked up first, so these would be asked for if they were counted.
  assert.deepEqual(
    table.asked.filter(ref => Number(ref) > 4000 && Number(ref) < 8000),
    [],
  )
  assert.deepEqual(await table.write([framed(id, user(2))]), {})
  await assertComesBack(table)
})

test('a file can have more new schemas than one round of lookups', async () => {
  const table = new SchemaTable()
  const values: Buffer[] = []
  for (let i = 0; i < 130; i++) values.push(framed((await table.register(`s${i}`, record(`R${i}`, { name: 'n', type: 'int' }))).id, [2]))
  assert.deepEqual(await table.write(values), {})
})

test('an id that was unknown is found as soon as it is registered', async () => {
  const table = new SchemaTable()
  assert.deepEqual(await table.write([framed(1, user(1))]), { 'unknown-schema': 1 })
  await table.register('users', userSchema)
  assert.deepEqual(await table.write([framed(1, user(2))]), {})
})

test('a silent registry delays one flush, and its late answer serves the next', async () => {
  const table = new SchemaTable()
  const { clock } = table.env
  const { id } = await table.register('users', userSchema)
  const answer = Promise.withResolvers<void>()
  table.beforeLookup = () => answer.promise
  for (const waitMs of [10_000, 250, 250]) {
    const startedMs = clock.monotonic()
    assert.deepEqual(await table.write([framed(id, user(1))]), { registry: 1 })
    assert.equal(Math.round(clock.monotonic() - startedMs), waitMs, 'in simulated time')
  }
  answer.resolve()
  assert.deepEqual(await table.write([framed(id, user(2))]), {})
  assert.deepEqual(
    [table.asked, table.warnings],
    [[id, id], ['a schema could not be looked up']],
    'flushes share a lookup during an outage',
  )
  await assertComesBack(table)
})

test('a slow registry is waited for again when no lookup has failed for two minutes', async () => {
  const table = new SchemaTable()
  const { clock } = table.env
  table.beforeLookup = () => Promise.reject(new Error('connection refused'))
  assert.deepEqual(await table.write([framed(9)]), { registry: 1 })
  table.beforeLookup = () => clock.sleep(1000)
  for (const asBytes of [{ registry: 1 }, { 'unknown-schema': 1 }]) {
    await table.env.run(clock.sleep(70_000))
    assert.deepEqual(await table.write([framed(9)]), asBytes)
  }
})

test('a short outage of the registry is bridged', async () => {
  const table = new SchemaTable()
  const { id } = await table.register('users', userSchema)
  table.beforeLookup = async () => assert.ok(table.asked.length > 4, 'connection refused')
  assert.deepEqual(await table.write([framed(id, user(1))]), {})
})

test('a file is made again as it was, although its unknown schema has come meanwhile', async () => {
  const table = new SchemaTable()
  const { id } = await table.register('users', userSchema)
  const { encoded, request } = await table.encode([framed(id, user(1)), framed(id + 1, [2])])
  await table.register('keys', keySchema)
  assert.deepEqual(await table.write([framed(id + 1, [2])]), {})
  const again = await table.encoding.encoderOf(encoded).encode(request as never)
  assert.deepEqual(joinBody(again.parquet!), joinBody(encoded.parquet!))
})

test('a file that fails again and again with its schemas is written without them', async t => {
  const table = new SchemaTable()
  const value = framed((await table.register('users', userSchema)).id, user(1))
  const encode = parquet.encode.bind(parquet)
  t.mock.method(parquet, 'encode', (request: Parameters<typeof encode>[0]) =>
    request.values === undefined ? encode(request) : Promise.reject(new Error('out of memory')),
  )
  for (let i = 0; i < 2; i++) await assert.rejects(table.write([value]), /out of memory/)
  await table.write([value])
  assert.match(table.warnings.join(), /could not be encoded with their schemas/)
  await assertComesBack(table)
})

for (const format of ['schema', 'json', 'bytes'] as const) {
  test(`keys of all formats are in keyFields, beside ${format} values and tombstones`, async () => {
    const table = new SchemaTable({ format, keyFormat: 'schema' })
    const avro = await table.register('avro', keySchema)
    const json = await table.register('json', '{}', 'JSON')
    const proto = await table.register('proto', protoSchema, 'PROTOBUF')
    const valueOf = (text: string) => (format === 'schema' ? framed(json.id, text) : Buffer.from(text))
    const value = valueOf('{"id":9}')
    await table.write([
      { key: framed(avro.id, [2]), value },
      { key: framed(avro.id, [4]), value: null },
      { key: Buffer.from([6]), value: valueOf('{"id":'), headers: [guidHeader(avro.guid, '__key_schema_id')] },
      { key: framed(json.id, '{"id":4,"at":{"shop":"x"}}'), value: null },
      { key: framed(proto.id, [0, 0x0a, 1, 0x61]), value },
      { key: framed(json.id, '{"id":5,'), value },
      { key: framed(avro.id, [0x80]), value },
      { key: Buffer.from('plain'), value },
    ])
    assert.deepEqual(table.columns(), {
      'keyFields.id': [1n, 2n, 3n, 4n, null, null, null, null],
      'keyFields.at.shop': [null, null, null, 'x', null, null, null, null],
      'keyFields.name': [null, null, null, null, 'a', null, null, null],
      ...(format !== 'bytes' && { id: [9n, null, null, null, 9n, 9n, 9n, 9n] }),
    })
    await assertComesBack(table)
  })
}

test('compaction knows a tombstone with keyFields', async () => {
  const table = new SchemaTable({ keyFormat: 'schema' })
  const [key, value] = [await table.register('keys', keySchema), await table.register('users', userSchema)]
  const keyed = (n: number, body: Buffer | null) => ({ key: framed(key.id, [n * 2]), value: body && framed(value.id, body) })
  await table.write([keyed(1, user(1)), keyed(2, user(2)), keyed(1, null), keyed(2, user(3))])
  const { memory: keys } = KeyOffsets.create(10, 1 << 20, new SimEnv(1))
  const { files } = table
  await parquet.collectKeys({ files, keys, fromOffset: 0, endOffset: 4 })
  assert.deepEqual(await parquet.countSuperseded({ file: files[0]!, keys, endOffset: 4, withTombstones: true }), {
    superseded: 2,
    tombstones: 1,
  })
  table.files = [joinBody((await parquet.mergeByKey({ files, compression: 'zstd', keys, endOffset: 4, dropTombstones: true })).parquet!)]
  const [got, sent] = await table.values()
  assert.deepEqual([got, table.columns()['keyFields.id']![0]], [[sent[3]], 2n])
})

test('the field keyFields of JSON values keeps its column, and loses to keys that came first', async () => {
  const value = Buffer.from('{"keyFields":{"id":7}}')
  const earlier = new SchemaTable({ format: 'json' })
  await earlier.write([value])
  for (const [table, columns] of [
    [earlier, { 'keyFields.id': [7n, 7n, null] }],
    [new SchemaTable(), { 'keyFields.id': [1n, 1n], 'keyFields_2.id': [7n, null] }],
  ] as const) {
    table.config.values = { format: 'json', keyFormat: 'schema', columnsMax: 200 }
    const key = framed((await table.register('keys', keySchema)).id, [2])
    await table.write([{ key, value }, { key }])
    assert.deepEqual(table.columns(), columns)
    await assertComesBack(table)
  }
})

test('a row that has lost its template has keyFields in its JSON only if they are no fields of its key', () => {
  const printed = (path: string[], key: Buffer, hasOther: boolean) => {
    const columns = new TypedColumns()
    if (hasOther) columns.leaf('long', ['n']).setWords(0, 1, 0)
    columns.leaf('long', path).setWords(0, 7, 0)
    const keys = { kind: 'bytes', length: 1, validity: null, offsets: Int32Array.of(0, key.length), bytes: key } as const
    const { bytes, offsets } = new RestoredValues(columns, rowView(new Map([['key', keys]]), 1)).read(0, 1)
    return Buffer.from(bytes.subarray(0, offsets[1])).toString()
  }
  assert.equal(printed(['keyFields', 'id'], Buffer.from('order-7'), true), '{"n":1,"keyFields":{"id":7}}')
  assert.equal(printed(['keyFields', 'id'], framed(1, [14]), true), '{"n":1}')
  assert.equal(printed(['keyFields'], framed(1, [14]), false), '{"keyFields":7}')
})

test('any bytes come back, in a table whose format changes with each file', async () => {
  const file = fc.record({
    format: fc.constantFrom('schema', 'schema', 'json', 'bytes'),
    subject: fc.constantFrom(undefined, 'users', 'shop'),
    messages: fc.array(fc.record({ kind: fc.nat(6), cut: fc.nat(20), tail: fc.uint8Array({ maxLength: 2 }) }), { minLength: 1 }),
  })
  const property = fc.property(fc.array(file, { minLength: 1, maxLength: 4 }), async files => {
    const table = new SchemaTable()
    const { id, guid } = await table.register('users', userSchema)
    await table.register('shop', protoSchema, 'PROTOBUF')
    await table.register('json', '{}', 'JSON')
    const document = '{"id":"a","name":1}'
    const samples = [framed(id, user(1)), framed(id + 1, [2, 2, 8, 1]), framed(id + 2, document), Buffer.from(document), user(2), user(3)]
    for (const { format, subject, messages } of files) {
      table.config.values = { format, keyFormat: 'schema', columnsMax: 200, ...(subject && { subject }) }
      const records = messages.map(({ kind, cut, tail }) => {
        const sample = samples[kind] ?? null
        const value = sample === null || cut > 8 ? sample : Buffer.concat([sample.subarray(0, sample.length - cut), tail])
        return { key: samples[cut % 6]!, value, headers: kind === 5 ? [guidHeader(guid)] : [] }
      })
      await table.write(records, 3)
    }
    await assertComesBack(table)
  })
  await fc.assert(property, { seed: firstSeed + 26, numRuns: 40 })
})
