import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LayoutReader, checkValue } from '../../../../storage/values/layout/layout-reader.ts'
import type { FieldNode } from '../../../../storage/values/field-node.ts'
import { LeafColumn } from '../../../../storage/values/leaf-column.ts'
import { avscType } from './generated.ts'
import { Rows, avroLayout, bytesOf, record } from './support.ts'

const array = (items: unknown) => ({ type: 'array', items })
const decimal = (precision: number, scale: number) => ({ type: 'bytes', logicalType: 'decimal', precision, scale })
const numbered = (count: number, type: (index: number) => unknown) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`f${i}`, type(i)]))

/** The rows with one value, which is given in hex or as avsc takes it. */
function rowsOf(schema: unknown, value: unknown, rows = new Rows()) {
  const reason = rows.add(avroLayout(schema), typeof value === 'string' ? bytesOf(value) : avscType(schema).toBuffer(value))
  return Object.assign(rows, { reason })
}

describe('Avro columns', () => {
  it('have a template that later releases must still print', () => {
    const schema = record('R', {
      id: 'int',
      key: ['null', { type: 'enum', name: 'E', symbols: ['raw', 'B'] }],
      tags: { type: 'map', values: ['int', 'null', 'string'] },
      next: ['null', 'R'],
      price: decimal(9, 2),
      nothing: 'null',
    })
    const rows = rowsOf(schema, '02 0202 020261040278 00 00 04ff38')
    assert.deepEqual(rows.row(), { id: '1', value_key: 'B', tags: [{ key: 'a', value: { string: 'x' } }], price: '-2.00' })
    assert.equal(
      rows.template(),
      'avro 0000000007 0 [["record",[["id","int"],["value_key",["nullable",0,["enum",0]]],' +
        '["tags",["map","string",["union",[["int","int"],["null","null"],["string","string"]]]]],' +
        '["next",["nullable",0,["raw","000000000200"]]],["price",["decimal",2]]]],["enum",["raw","B"]]]',
    )
  })

  it('have decimals of up to 38 digits, and the base type for other logical types', () => {
    const fixed = { type: 'fixed', name: 'F', size: 3, logicalType: 'decimal', precision: 6, scale: 1 }
    const time = { type: 'long', logicalType: 'timestamp-nanos' }
    const rows = rowsOf(
      record('R', { a: decimal(38, 0), b: fixed, c: decimal(39, 0), d: decimal(2, 3), e: time }),
      '20 4b3b4ca85a86c47a098a223fffffffff ffffff 0201 0202 04',
    )
    assert.equal(rows.reason, null)
    assert.deepEqual(rows.row(), { a: '9'.repeat(38), b: '-0.1', c: '01', d: '02', e: '2' })
    assert.deepEqual(rows.types(), { a: 'decimal(38,0)', b: 'decimal(38,1)', c: 'binary', d: 'binary', e: 'long' })
  })

  it('are NULL for a number that their type cannot hold, and the value is kept', () => {
    for (const [type, value] of [
      [{ type: 'long', logicalType: 'timestamp-millis' }, 'feffffffffffffffff01'],
      [decimal(38, 0), '20 4b3b4ca85a86c47a098a224000000000'],
      [decimal(4, 0), '00'],
    ] as const) {
      const rows = rowsOf(record('R', { a: type, b: 'int' }), `${value} 02`)
      assert.deepEqual([rows.reason, rows.row()], ['encoding', { b: '1' }])
    }
  })

  it('take values that are no records', () => {
    assert.deepEqual(rowsOf('string', '0261').row(), { value_value: 'a' })
    assert.deepEqual(rowsOf(['null', 'long'], '0204').row(), { value_value: '2' })
    assert.deepEqual(rowsOf([record('a.Paid', { sum: 'int' }), record('a.Sent', { to: 'string' })], '020261').row(), { Sent: { to: 'a' } })
    for (const schema of ['null', record('Empty', {})]) assert.equal(rowsOf(schema, '').reason, null)
  })

  it('take keys below a struct, and a damaged key leaves the value alone', () => {
    const rows = rowsOf(record('R', { id: 'string' }), '0261')
    const keys = new LayoutReader(
      avroLayout(record('K', { id: 'int', key: 'int' })),
      rows.schema,
      rows.columns,
      () => rows.schema.keyStruct() as FieldNode,
    )
    assert.equal(keys.fill(bytesOf('0204'), 0, 2, 0), null)
    rowsOf(record('R', { id: 'string' }), '0262', rows)
    assert.equal(keys.fill(bytesOf('02'), 0, 1, 1), 'malformed')
    assert.deepEqual([rows.row(0), rows.row(1)], [{ id: 'a', keyFields: { id: '1', key: '2' } }, { id: 'b' }])
  })

  it('follow a schema by name', () => {
    const rows = rowsOf(record('R', { n: 'int', gone: 'int', x: 'int', items: array(record('I', { a: 'int' })) }), '02 04 06 020800')
    rowsOf(
      record('R', { items: array(record('I', { b: 'string', a: 'int' })), x: 'string', n: 'long', N: 'int' }),
      '0202610a00 0262 0c 0e',
      rows,
    )
    assert.deepEqual(rows.row(), { items: [{ a: '5', b: 'a' }], x_string: 'b', n: '6', N_2: '7' })
    assert.equal(rows.printed(rows.template(0)!, rows.columns.leaves, 0), '020406020800')
  })

  it('are BINARY for recursion and for empty records', () => {
    const schema = record('Node', { id: 'int', children: array('Node'), mark: ['null', record('Empty', {})] })
    const rows = rowsOf(schema, {
      id: 1,
      children: [{ id: 2, children: [{ id: 3, children: [], mark: null }], mark: null }],
      mark: { Empty: {} },
    })
    assert.deepEqual([rows.reason, rows.row()], [null, { id: '1', children: ['04020600000000'], mark: '' }])
  })

  it('are BINARY for a record beyond the limit, so that later fields have columns', () => {
    const schema = record('R', {
      wide: record(
        'W',
        numbered(4, () => 'int'),
      ),
      small: record('S', { a: 'int', b: 'int' }),
      last: 'int',
    })
    const rows = rowsOf(schema, '02040608 0a0c 0e', new Rows(4))
    assert.deepEqual([rows.reason, rows.row()], [null, { wide: '02040608', small: { a: '5', b: '6' }, last: '7' }])
    const tight = rowsOf(schema, '02040608 0a0c 0e', new Rows(2))
    assert.deepEqual([tight.reason, tight.row()], ['columns', { wide: '02040608', small: '0a0c' }])
  })

  it('go to `after` of a change event first, if there are too few for `before` too', () => {
    const row = record(
      'Value',
      numbered(4, () => 'int'),
    )
    const source = record('Source', { db: 'int', lsn: 'int' })
    const schema = record('Envelope', { before: ['null', row], after: ['null', 'Value'], source, op: 'int' })
    const value = '02 02020202 02 04040404 0608 0a'
    const rest = { after: { f0: '2', f1: '2', f2: '2', f3: '2' }, source: { db: '3', lsn: '4' }, op: '5' }
    for (const columnsMax of [8, 10]) {
      const rows = rowsOf(schema, value, new Rows(columnsMax))
      assert.deepEqual([rows.reason, rows.row()], [null, { before: '02020202', ...rest }])
    }
    const { schema: roomy } = rowsOf(schema, value, new Rows(11))
    assert.deepEqual(
      roomy.fields().map(({ name }) => name),
      ['before', 'after', 'source', 'op'],
    )
    assert.equal(roomy.leaves.length, 11)
  })

  it("have a value of the schema `bytes` as Confluent's serializers write it, without a length", () => {
    for (const value of ['ffd8ff', '0261', '']) {
      const rows = rowsOf('bytes', value)
      assert.deepEqual([rows.reason, rows.row()], [null, { value_value: value }])
      assert.equal(checkValue(avroLayout({ type: 'bytes' }), bytesOf(value), 0, value.length / 2), null)
    }
  })

  it('are not added by a value that does not decode', () => {
    for (const value of ['0261 00', '0a61', '01']) {
      const rows = rowsOf(record('R', { text: 'string' }), value)
      assert.deepEqual([rows.reason, rows.schema.fields()], ['malformed', []])
    }
  })

  it('print blocks as their writer did', () => {
    const layout = avroLayout(array('int'))
    const rows = new Rows()
    const ones = (count: number) => '02'.repeat(count)
    const reasons = [
      `ac02${ones(150)}00`,
      `c701c801${ones(100)}6364${ones(50)}00`,
      `c801${ones(100)}64${ones(50)}00`,
      `02020202 00`,
      `8200 02 00`,
    ].map(value => rows.add(layout, bytesOf(value)))
    assert.deepEqual(reasons, [null, null, null, 'encoding', 'encoding'])
    assert.deepEqual(rows.row(3), { value_value: ['1', '1'] })
  })
})

describe('Avro rows that another program has changed', () => {
  const schema = record('R', {
    n: 'int',
    s: 'string',
    e: { type: 'enum', name: 'E', symbols: ['A', 'B'] },
    f: { type: 'fixed', name: 'F', size: 2 },
    u: ['long', 'string'],
    self: array('R'),
  })
  const value = { n: 7, s: 'x', e: 'B', f: bytesOf('0102'), u: { string: 'y' }, self: [] }

  it('print nothing for NULL in a field that cannot be null', () => {
    for (const path of [['n'], ['s'], ['e'], ['f'], ['u', 'string']]) {
      const rows = rowsOf(schema, value)
      rows.leaf(...path).setNull(0, path.length - 1)
      assert.equal(rows.printed(), false, path.join())
    }
  })

  it('print nothing if a value does not fit the schema', () => {
    for (const name of ['n', 'e', 'f']) {
      const rows = rowsOf(schema, value)
      if (name === 'n') rows.leaf(name).setWords(0, 0, 1)
      else rows.leaf(name).setBytes(0, Buffer.from('abc'), 0, 3)
      assert.equal(rows.printed(), false, name)
    }
  })

  it('come back from a column that has become DOUBLE, but not from one of another type', () => {
    const rows = rowsOf(record('R', { n: 'long' }), '8180808040')
    const double = new LeafColumn('double', ['n'])
    double.copy(0, rows.leaf('n'), 0)
    assert.equal(rows.printed(undefined, [double]), '8180808040')
    assert.equal(rows.printed(undefined, [new LeafColumn('string', ['n'])]), null)
  })

  it('have no printer for an invalid template', () => {
    const rows = rowsOf(record('R', { n: 'long' }), '02')
    const deep = `${'["array",'.repeat(5000)}"int"${']'.repeat(5000)}`
    const fields = [
      '["n","long"],["N","long"]',
      '["n","uint32"]',
      '["n",["record",[]]]',
      '["n",["enum",0]]',
      '["n",["none",{}]]',
      `["n",${deep}]`,
    ]
    for (const field of fields) assert.equal(rows.printed(`avro - 0 [["record",[${field}]]]`), null, field.slice(0, 50))
    for (const start of ['avro 0 0', 'avro zz 0', 'avro - 9', 'avro -']) assert.equal(rows.printed(`${start} [["record",[]]]`), null, start)
    assert.equal(rows.printed('avro 0000000007 0 [["record",[["x",["fixed",2000000000]]]]]'), false)
  })
})

describe('costly Avro', () => {
  const faultOf = (schema: unknown, value: string, first: string) => {
    const layout = avroLayout(schema)
    const rows = new Rows()
    assert.equal(rows.add(layout, bytesOf(first)), null)
    const reason = rows.add(layout, bytesOf(value))
    assert.equal(checkValue(layout, bytesOf(value), 0, bytesOf(value).length), reason)
    assert.deepEqual(rows.row(), {})
    return reason
  }

  it('a count that lies is refused, also of items without bytes', () => {
    for (const item of ['long', 'null', record('Empty', {}), { type: 'fixed', name: 'F', size: 0 }])
      assert.equal(faultOf(array(item), 'feffffff0f 00', '00'), 'limit')
    assert.equal(faultOf(array('null'), `${'d00f'.repeat(1000)}00`, 'd00f00'), 'limit')
    assert.equal(faultOf(array('long'), '14 0202', '00'), 'malformed')
    assert.equal(faultOf(record('R', { data: 'bytes' }), 'feffffff0f', '00'), 'malformed')
  })

  it('recursion ends at its limit', () => {
    const list = record('List', { next: ['null', 'List'] })
    assert.equal(faultOf(list, `${'02'.repeat(100_000)}00`, `${'02'.repeat(400)}00`), 'limit')
    assert.equal(rowsOf(record('Endless', { self: 'Endless' }), '').reason, 'limit')
  })

  it('a small schema with 2^40 fields gets the columns that there is room for', () => {
    let type: unknown = record('T0', { n: 'int' })
    for (let i = 1; i <= 40; i++) type = record(`T${i}`, { a: ['null', type], b: ['null', `T${i - 1}`] })
    const rows = rowsOf(type, '02 0000 00')
    assert.equal(rows.reason, null)
    assert.ok(rows.columns.leaves.length <= 200)
  })

  it('a schema with too many fields or symbols for a template fills columns', () => {
    const wide = rowsOf(
      record(
        'R',
        numbered(20_000, () => 'int'),
      ),
      '02'.repeat(20_000),
    )
    assert.deepEqual([wide.reason, Object.keys(wide.row()).length], ['columns', 200])
    const long = rowsOf({ type: 'enum', name: 'E', symbols: Object.keys(numbered(20_000, () => 0)) }, '04')
    assert.deepEqual([long.reason, long.row()], ['columns', { value_value: 'f2' }])
  })
})

it('a union without null prints the empty text of a time in its first branch, whose columns are all NULL', () => {
  const rows = new Rows()
  const time = { type: 'string', 'connect.name': 'io.debezium.time.ZonedTimestamp' }
  assert.equal(rows.add(avroLayout(record('R', { a: [time, 'boolean'] })).declared!, bytesOf('00 00')), null)
})
