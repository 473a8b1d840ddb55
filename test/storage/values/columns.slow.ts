/** What queries find in the columns of JSON messages, and what the flush reports as missing. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { JsonTable, column, levelsIn } from './support.ts'

/** Flushes each list by itself, and checks that consumers get every byte. */
async function flushed(flushes: readonly (readonly unknown[])[], table = new JsonTable()): Promise<JsonTable> {
  const texts = flushes.map(documents => documents.map(one => (typeof one === 'string' ? one : JSON.stringify(one))))
  for (const documents of texts) await table.flush(documents)
  assert.deepEqual((await table.consumed()).map(String), texts.flat())
  return table
}

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i))
const template = column('valueTemplate', 'string')

describe('a nested field that appears later', () => {
  const documents = [{ a: { x: 1 } }, { a: null }, { a: { b: { y: 1 } } }, { a: { b: { z: 1 }, w: 1 } }]
  const levels = { 'a.x': [2, 0, 1, 1], 'a.b.y': [1, 0, 3, 2], 'a.b.z': [1, 0, 2, 3], 'a.w': [1, 0, 1, 2] }

  it('leaves the struct of earlier rows as it is in a flush', async () => {
    assert.deepEqual(levelsIn((await flushed([documents])).files[0]!), levels)
  })

  it('leaves it in a merge', async () => {
    const table = await flushed(documents.map(one => [one]))
    await table.merge()
    assert.deepEqual(levelsIn(table.files[0]!), levels)
  })

  it('does not make NULL of an object that had no values', async () => {
    const table = await flushed([[{ a: {} }, { a: { x: null } }, '{"a":{}', { a: { x: 1 } }]])
    assert.deepEqual(levelsIn(table.files[0]!), { 'a.x': [1, 1, 0, 2] })
  })
})

describe('two fields never share a column', () => {
  for (const [first, second, name, other] of [
    ['t', 'T', 't', 'T_2'],
    ['a b', 'a_b', 'a_b', 'a_b_2'],
    ['a_b', 'a b', 'a_b', 'a_b_2'],
    ['a b', 'a,b', 'a_b', 'a_b_2'],
    ['id', 'ıd', 'id', 'ıd_2'],
    ['ıd', 'id', 'ıd', 'id_2'],
    ['key', 'value_key', 'value_key', 'value_key_2'],
    ['value_key', 'key', 'value_key', 'value_key_2'],
    ['\ud800', '\udc00', '_', '__2'],
  ] as const) {
    it(JSON.stringify([first, second]), async () => {
      const documents = [{ [first]: 1 }, { [second]: 2 }, { [second]: 3, [first]: 4 }, { [first]: 5 }]
      for (const flushes of [[documents], documents.map(one => [one])]) {
        const table = await flushed(flushes)
        await table.merge()
        assert.deepEqual(table.columns(), { [name]: [1n, null, 4n, 5n], [other]: [null, 2n, 3n, null] })
        assert.deepEqual(table.missed, [])
        assert.ok(!/\\ud[89a-f]/.test(table.metadata.schemaString.replaceAll('\\\\', '')), 'readers refuse half of a surrogate pair')
      }
    })
  }

  it('in structs, and if a field is called like the column of another', async () => {
    const table = await flushed([[{ o: { s: 1 } }], [{ o: { S: 2 }, O: { s: 3 } }], [{ o: { S_2: 4, S: 5 } }]])
    assert.deepEqual(table.columns(), {
      'o.s': [1n, null, null],
      'o.S_2': [null, 2n, 5n],
      'o.S_2_2': [null, null, 4n],
      'O_2.s': [null, 3n, null],
    })
  })

  it('in a table whose schema does not name the fields', async () => {
    const old = new JsonTable(200, [template, column('t', 'long'), column('a_b', 'long'), column('value_key', 'long')])
    const table = await flushed([[{ T: 1, 'a b': 2, key: 3 }], [{ t: 4, a_b: 5 }]], old)
    assert.deepEqual(table.columns(), { t: [null, 4n], T_2: [1n, null], a_b: [2n, null], a_b_2: [null, 5n], value_key: [3n, null] })
  })

  it('a declared column goes to one field in any letter case, and to that with its own name if both come at once', async () => {
    const declared = new JsonTable(200, [column('unitprice', 'double'), column('t', 'long')])
    const table = await flushed([[{ unitPrice: 1, T: 2, t: 3 }], [{ unitprice: 4, unitPrice: 5 }]], declared)
    assert.deepEqual(table.columns(), { unitprice: [1, 5], t: [3n, null], T_2: [2n, null], unitprice_2: [null, 4n] })
  })
})

it('arrays and times get their types in new columns, and stay text in those of the table', async () => {
  const old = new JsonTable(200, [template, column('tags', 'string'), column('at', 'string')])
  const table = await flushed([[{ tags: [1], at: '2026-03-01T10:00:00Z', more: [1], seen: '1970-01-01T00:00:01Z' }]], old)
  assert.partialDeepStrictEqual(table.columns(), { tags: ['[1]'], at: ['2026-03-01T10:00:00Z'], seen: [1_000_000n] })
  assert.match(table.metadata.schemaString, /"name":"more","type":\{"type":"array"/)
})

describe('no whole number is rounded', () => {
  const documents = (numbers: readonly string[]): string[] => numbers.map(number => `{"n":${number}}`)

  for (const numbers of [
    ['1', '9223372036854775808'],
    ['18446744073709551615', '0.5'],
    ['9007199254740993', '0.5'],
    ['0.5', '9007199254740993'],
    ['1e400', '1e-400'],
    ['9'.repeat(400)],
  ]) {
    it(`a new column with ${numbers.join(' and ').slice(0, 50)} is text`, async () => {
      const table = await flushed([documents(numbers)])
      assert.deepEqual([table.columns(), table.missed, table.valuesAsBytes], [{ n: numbers }, [], 0])
    })
  }

  it('a BIGINT column of the table does not become DOUBLE for a number that this cannot hold', async () => {
    const table = await flushed([documents(['1']), documents(['9223372036854775808', '12345678901234567891', '1e400'])])
    assert.deepEqual([table.columns(), table.fractions], [{ n: [1n, null, null, null] }, []])
    assert.deepEqual(table.missed, [{ field: 'n', reason: 'number', values: 3 }])
  })

  it('a DOUBLE column takes the numbers whose digits it has', async () => {
    const kept = ['0.10000000000000001', '1.500000000000000000000', '1E+22', '9007199254740992', '0.000e5']
    const table = await flushed([documents(['0.5']), documents([...kept, '9007199254740993', '1e999'])])
    assert.deepEqual(table.columns(), { n: [0.5, ...kept.map(Number), null, null] })
    assert.deepEqual(table.missed, [{ field: 'n', reason: 'number', values: 2 }])
  })

  it('a damaged message does not change a type', async () => {
    assert.deepEqual((await flushed([documents(['1']), ['{"n":2}', '{"n":0.5']])).fractions, [])
  })
})

describe('messages keep their columns', () => {
  it('if nearly each has other optional fields', async () => {
    const has = (i: number, n: number): boolean => ((Math.imul(i + 1, 0x9e3779b1) >>> n) & 1) === 1
    const documents = times(14_000, i => Object.fromEntries(times(32, n => [`f${n}`, n]).filter((_, n) => has(i, n))) as unknown)
    const table = await flushed([documents])
    const columns = table.columns()
    for (let n = 0; n < 32; n++) assert.ok(columns[`f${n}`]!.every((value, i) => value === (has(i, n) ? BigInt(n) : null)))
    assert.deepEqual(table.missed, [])
  })

  it('behind a byte order mark', async () => {
    const table = await flushed([['\ufeff{"id":1}', '{"id":2}', '\ufeff {"id":3}\r\n']])
    assert.deepEqual([table.columns(), table.valuesAsBytes], [{ id: [1n, 2n, 3n] }, 0])
  })

  it('with more values than a template can have', async () => {
    const wide = Object.fromEntries(times(1500, n => [`f${n}`, n])) as object
    assert.deepEqual((await flushed([[{ id: 1 }, { ...wide, id: 2 }]])).columns()['id'], [1n, 2n])
  })
})

describe('a map with ids as keys leaves columns for other fields', () => {
  const shapes: Record<string, (i: number) => object> = {
    numbers: i => ({ items: { [`sku${i}`]: 1 } }),
    objects: i => ({ order: { id: i, items: { [`sku${i}`]: { count: 1, price: 2 } } } }),
    'many keys in each message': i => ({ items: Object.fromEntries(times(25, n => [`${i}-${n}`, 'x'])) as object }),
    'at the top': i => ({ id: i, [`sku${i}`]: 1 }),
  }
  for (const [name, shape] of Object.entries(shapes)) {
    it(name, async () => {
      const documents = times(60, shape)
      for (const flushes of [[documents], [documents.slice(0, 1), documents.slice(1)], documents.map(one => [one])]) {
        const table = await flushed([...flushes, [{ ...shape(60), country: 'fr' }]], new JsonTable(40))
        assert.equal(table.columns()['country']?.at(-1), 'fr')
        assert.ok(table.missed.every(({ field, reason }) => reason === (field === '*' ? 'ids' : 'map') && field.endsWith('*')))
        assert.ok(table.missed.length === 1 || flushes.length === 1)
      }
    })
  }

  it('only the map becomes text, not the object around it', async () => {
    const table = await flushed([times(60, shapes['objects']!)], new JsonTable(40))
    assert.deepEqual(Object.keys(table.columns()), ['order.id', 'order.items'])
  })

  it('a wide object is no map', async () => {
    const row = (fields: number) => ({ after: Object.fromEntries(times(fields, n => [`c${n}`, n])) as object })
    assert.equal(Object.keys((await flushed([[row(35)], [row(40)]], new JsonTable(40))).columns()).length, 40)
  })
})

it('every value without a column is counted, under a limited number of names', async () => {
  const later = [{ a: { n: 'x' }, c: 1, '': 1 }, '{"b":1,"b":2}', '[1]', { c: 2 }, '']
  const table = await flushed([[{ a: { n: 1 }, b: 1 }], later], new JsonTable(2))
  assert.deepEqual(table.missed, [
    { field: 'a.n', reason: 'type', values: 1 },
    { field: 'c', reason: 'limit', values: 2 },
    { field: '', reason: 'name', values: 1 },
    { field: '*', reason: 'message', values: 1 },
  ])
  await table.flush(times(500, i => `{"${'x'.repeat((i % 250) + 1)}":1}`))
  assert.ok(table.missed.length < 60)
  assert.equal(
    table.missed.reduce((sum, { values }) => sum + values, 0),
    505,
  )
})
