/** Changes of schemas that the generated histories do not make. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnFlawsIn } from '../../storage/delta/column-flaws.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { parseMarks, printMarks } from '../../storage/values/auto/marks.ts'
import { framed, guidHeader } from '../schemas/columns/support.ts'
import { avroSubmission, record } from '../schemas/support.ts'
import { Scene, auto } from './scene.ts'

const minute = 60_000
const field = (name: string, type: unknown, more = {}) => ({ name, type, ...more })

test('values without an id get their columns when their subject is registered after their flush', () =>
  Scene.run({ values: { ...auto, subject: 'late' } }, async scene => {
    await scene.flush(Buffer.from([14]))
    await scene.schema([field('n', 'long')], 'late')
    await scene.env.clock.sleep(3 * minute)
    assert.deepEqual(await scene.column('n'), [7n])
  }))

test('an alias takes the old values even if a new field has the old name', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush((await scene.schema([field('total', 'long')]))({ total: 1 }))
    const order = await scene.schema([field('total', 'long', { default: 9 }), field('net', 'long', { aliases: ['total'], default: 0 })])
    await scene.flush(order({ total: 2, net: 3 }))
    assert.deepEqual(await scene.column('net'), [1n, 3n])
    assert.deepEqual(await scene.column('total'), [9n, 2n])
  }))

test('a field gets its own name when the column that had it leaves', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush((await scene.schema([field('userid', 'long'), field('price', 'long')]))({ userid: 1, price: 1 }))
    const fields = [
      field('userId', 'long', { aliases: ['userid'] }),
      field('price', 'double'),
      field('price_double', 'long', { default: 7 }),
    ]
    await scene.flush((await scene.schema(fields))({ userId: 2, price: 1.5, price_double: 8 }))
    assert.deepEqual(scene.types, { userId: 'long', price: 'double', price_double: 'long' })
    assert.deepEqual(await scene.column('userId'), [1n, 2n])
    assert.deepEqual(await scene.column('price_double'), [7n, 8n])
  }))

test('names that differ only in case keep their columns', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush((await scene.schema([field('id', 'long'), field('ID', 'long')]))({ id: 1, ID: 2 }), '{"a b":1,"a_b":2,"value":3}')
    assert.deepEqual(Object.keys(scene.types), ['id', 'ID_2', 'a_b', 'a_b_2', 'value_value'])
    assert.equal(typingOf(scene.snapshot.metadata)!.epoch, 0)
  }))

test('a field that has to share its name with one of another type of events keeps one column when it widens', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush((await scene.schema([field('x', 'string')], 'a'))({ x: 'a' }))
    await scene.flush((await scene.schema([field('x', 'long')], 'b'))({ x: 1 }))
    await scene.flush((await scene.schema([field('x', 'double')], 'b'))({ x: 1.5 }))
    assert.deepEqual([scene.types, await scene.column('x_double')], [{ x: 'string', x_double: 'double' }, [null, 1, 1.5]])
  }))

test('columns that have left on the way back to bytes do not return', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"tags":["a"]}')
    await scene.configure({})
    await scene.configure({ values: { format: 'json', columnsMax: 200 } })
    await scene.flush('{"n":1}')
    assert.deepEqual(scene.types, { n: 'long' })
  }))

test('a file names as many schemas as a table follows', () => {
  const marks = ['epoch=0', 'format=f', ...Array.from({ length: 1000 }, (_, id) => `v:${id}=h`)]
  assert.equal(parseMarks(printMarks(marks)).length, marks.length)
})

test('keys of tombstones and ids in headers follow a rename', () =>
  Scene.run({ values: { ...auto, keyFormat: 'auto' } }, async scene => {
    for (const [i, one] of [field('id', 'long'), field('uid', 'long', { aliases: ['id'] })].entries()) {
      const { schema } = await scene.registry.register('orders-key', avroSubmission(record('Key', one)))
      const key = Buffer.from([2 * i])
      await scene.flushRecords({ key: framed(schema.id, key) }, { key, headers: [guidHeader(schema.guid, '__key_schema_id')] })
    }
    assert.deepEqual([scene.types, await scene.column('keyFields.uid')], [{ 'keyFields.uid': 'long' }, [0n, 0n, 1n, 1n]])
  }))

const typeOf = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const [paid, refunded] = [typeOf('Paid', field('amount', 'long')), typeOf('Refunded', field('reason', 'string'))]

const movedIn = ({ snapshot }: Scene) =>
  columnFlawsIn({ metadata: snapshot.metadata, files: [...snapshot.allFiles()] }).map(
    ({ code }) => /^lacks:(?:moved|type):(.+)/.exec(code)?.[1],
  )

test('old rows keep their column when a union of one type gains another', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush((await scene.schema([field('event', [paid])]))({ event: { amount: 30 } }))
    await scene.flush((await scene.schema([field('event', [paid, refunded])]))({ event: { Paid: { amount: 5 } } }))
    assert.deepEqual(scene.types, { 'event.Paid.amount': 'long', 'event.Refunded.reason': 'string' })
    assert.deepEqual(await scene.column('event.Paid.amount'), [30n, 5n])
    assert.deepEqual(movedIn(scene), [])
  }))

test('old rows keep their columns when a union becomes one type, and the table says so', () =>
  Scene.run({ values: auto }, async scene => {
    const first = await scene.schema([field('n', ['int', 'long']), field('event', [paid])])
    await scene.flush(first({ n: { int: 1 }, event: { amount: 10 } }), first({ n: { long: 2 }, event: { amount: 20 } }))
    await scene.flush((await scene.schema([field('n', 'long'), field('event', ['null', paid])]))({ n: 3, event: { amount: 30 } }))
    assert.deepEqual(await scene.column('n'), [null, null, 3n])
    assert.deepEqual(await scene.column('n_struct.int'), [1n, null, null])
    assert.deepEqual(await scene.column('n_struct.long'), [null, 2n, null])
    assert.deepEqual(await scene.column('event.amount'), [null, null, 30n])
    assert.deepEqual(await scene.column('event.Paid.amount'), [10n, 20n, null])
    assert.deepEqual(movedIn(scene), ['event', 'n'])
  }))

test('a union that loses a type which no row has is no flaw', () =>
  Scene.run({ values: auto }, async scene => {
    const fieldsOf = (...lost: string[]) => [
      field('d', [...lost, 'long', 'string']),
      field('m', { type: 'map', values: [...lost, 'long', 'string'] }),
    ]
    const first = await scene.schema(fieldsOf('int'))
    await scene.flush(first({ d: { string: 's' }, m: { k: { long: 1 } } }))
    await scene.flush((await scene.schema(fieldsOf()))({ d: 5, m: {} }))
    assert.deepEqual(movedIn(scene), [])
    await scene.flush(first({ d: { string: 's' }, m: { k: { int: 1 } } }))
    assert.deepEqual(movedIn(scene), ['m.long'])
  }))

test('a union that loses a type which the column cannot hold keeps its values in a struct', () =>
  Scene.run({ values: auto }, async scene => {
    const first = await scene.schema([field('b', ['int', 'string'])])
    await scene.flush(first({ b: 's' }), first({ b: 1 }))
    await scene.flush((await scene.schema([field('b', 'int')], 'orders-value', true))({ b: 5 }))
    assert.deepEqual(Object.keys(scene.types).sort(), ['b', 'b_struct.int', 'b_struct.string'])
    assert.deepEqual(await scene.column('b_struct.string'), ['s', null, null])
  }))

for (const [type, value, old] of [
  ['long', 7, 7n],
  [['null', 'long'], null, null],
] as const)
  test(`old rows keep their column when an empty record gets a field with the default ${value}`, () =>
    Scene.run({ values: auto }, async scene => {
      await scene.flush((await scene.schema([field('placed', typeOf('Placed'))]))({ placed: {} }))
      const second = await scene.schema([field('placed', typeOf('Placed', field('till', type, { default: value })))])
      await scene.flush(second({ placed: { till: 1 } }))
      assert.deepEqual(scene.types, { 'placed.till': 'long' })
      assert.deepEqual(await scene.column('placed.till'), [old, 1n])
    }))

test('old rows keep their column when an empty message gets a field with presence', () =>
  Scene.run({ values: auto }, async scene => {
    for (const [fields, placed] of [
      ['', [10, 0]],
      ['optional int64 till = 1;', [10, 2, 8, 1]],
    ] as const) {
      const text = `syntax = "proto3"; message Order { Placed placed = 1; } message Placed { ${fields} }`
      const { schema } = await scene.registry.register('orders-value', { type: 'PROTOBUF', text, references: [] })
      await scene.flush(framed(schema.id, [0], placed))
    }
    assert.deepEqual(scene.types, { 'placed.till': 'long' })
    assert.deepEqual(await scene.column('placed.till'), [null, 1n])
  }))
