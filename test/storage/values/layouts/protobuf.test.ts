import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { resolve } from '../../../../storage/values/auto/resolution.ts'
import { checkValue } from '../../../../storage/values/layout/layout-reader.ts'
import { messageLayout } from '../../../../storage/values/layout/layout.ts'
import { Rows, bytesOf, hex, protoLayout } from './support.ts'

const proto3 = (text: string) => protoLayout(`syntax = "proto3"; package p; import "google/protobuf/timestamp.proto"; ${text}`)
const proto2 = (text: string) => protoLayout(`syntax = "proto2"; ${text}`)

/** Returns a function that adds a message in hex, and returns why it stays whole and its columns. */
function readerOf(layout: ReturnType<typeof proto3>, rows = new Rows()) {
  return (message: string) => [rows.add(layout, bytesOf(message)), rows.row()]
}

describe('Protobuf columns', () => {
  it('have a template that later releases must still print', () => {
    const rows = new Rows()
    const layout = proto3(`message M {
      uint64 id = 1; map<int32, E> states = 2; repeated sint32 sizes = 3; oneof o { M next = 4; } google.protobuf.Timestamp at = 5; }
      enum E { A = 0; B = 7; }`)
    assert.deepEqual(readerOf(layout, rows)('08ffffffffffffffffff01 12021007 1801 2a0508011 0e907'), [
      null,
      { id: '18446744073709551615', states: [{ key: '0', value: 'B' }], sizes: ['-1'], at: '1000001', at_nanos: '1' },
    ])
    assert.equal(
      rows.template(),
      'protobuf 0000000007 0,1,3 [["record",[["id","uint64",1,"implicit"],["states",["map","int32",["enum",0]],2,"optional"],' +
        '["sizes",["array","sint32"],3,"packed"],["next",["raw",""],4,"optional",0],["at",["timestamp","at_nanos"],5,"optional"]]],' +
        '["enum",["A","B"],[0,7]]]',
    )
    assert.equal(rows.types()['id'], 'decimal(20,0)')
  })

  it('have the zero of a field without presence, and NULL for one with', () => {
    const read = readerOf(proto3('message M { int32 a = 1; optional int32 b = 2; string c = 3; E e = 4; double d = 5; } enum E { A = 0; }'))
    assert.deepEqual(read(''), [null, { a: '0', c: '', e: 'A', d: 0 }])
    assert.deepEqual(read('1000 20feffffffffffffffff01 290000000000000080'), [null, { a: '0', b: '0', c: '', e: '-2', d: -0 }])
  })

  it('have a declared default, and a template with only the modes of earlier releases', () => {
    const rows = new Rows()
    const read = readerOf(
      proto2(`message M { optional sint32 a = 1 [default = -2]; optional bool b = 2 [default = false]; repeated N all = 3; optional N one = 4;
        oneof o { int32 c = 5 [default = 7]; } } message N { optional string s = 1 [default = "x"]; }`),
      rows,
    )
    assert.deepEqual(read(''), [null, { a: '-2', b: false, all: [] }])
    const [style, layout] = rows.template()!.split(/ (?=\[)/)
    assert.doesNotMatch(style + JSON.stringify(JSON.parse(layout!)[0][1]), /"a"|default|absent|-\d/)
    assert.deepEqual(read('0803 1000'), [null, { a: '-2', b: false, all: [] }])
    assert.match(rows.template()!, /\["a","sint32",1,"optional"\]/)
    assert.deepEqual(read('0802 1001 22030a0179'), [null, { a: '1', b: true, all: [], one: { s: 'y' } }])
    assert.deepEqual(read('2200'), ['encoding', { a: '-2', b: false, all: [], one: { s: 'x' } }])
    assert.deepEqual(read('2801'), [null, { a: '-2', b: false, all: [], c: '1' }])
    assert.deepEqual(read('1a00 1a030a0179'), ['encoding', { a: '-2', b: false, all: [{ s: 'x' }, { s: 'y' }] }])
  })

  it('print a field that the message lacked if another program has replaced its default', () => {
    const fields = 'optional int32 a = 1 [default = 5]; optional string s = 2 [default = "x"]; optional int32 n = 3;'
    const rows = new Rows()
    const read = readerOf(proto2(`message M { ${fields} repeated N all = 4; } message N { ${fields} }`), rows)
    assert.equal(read('1801 22021801')[0], null)
    const ofAbsent = rows.template()!
    for (const [updated, printed] of [
      ['0807 1801 22021801', '0807 1801 22021801'],
      ['0800 1200 22051201791801 22021802', '0800 1200 22051201791801 22021802'],
      ['0805 120178 1801 220408051801', '1801 22021801'],
    ]) {
      read(updated!)
      assert.equal(rows.printed(ofAbsent), printed!.replaceAll(' ', ''))
    }
  })

  it('name the default of a later version whose symbol the writer lacks', () => {
    for (const number of [0, 3, -1]) {
      const writer = proto2('message M { optional E e = 1; } enum E { A = 1; B = 2; }')
      const read = readerOf(resolve(writer, proto2(`message M { optional E e = 1 [default = C]; } enum E { A = 1; C = ${number}; }`)))
      assert.deepEqual(['', '0801', '0802'].map(read), [
        [null, { e: 'C' }],
        [null, { e: 'A' }],
        [null, { e: 'B' }],
      ])
    }
  })

  it('keep their numbers if a later version has a default and another integer type', () => {
    for (const [from, to, fallback, message, value] of [
      ['int64', 'int32', '-1', '088580808010', '4294967301'],
      ['int64', 'uint32', '4294967295', '088580808010', '4294967301'],
      ['sint64', 'sint32', '-1', '088a80808020', '4294967301'],
      ['uint32', 'int32', '7', '08ffffffff0f', '4294967295'],
      ['int32', 'uint32', '7', '08ffffffffffffffffff01', '-1'],
      ['fixed32', 'sfixed32', '7', '0dffffffff', '4294967295'],
      // The writer's type cannot hold these defaults.
      ['int32', 'int64', '4294967301', '0801', '1'],
      ['uint32', 'int32', '-1', '0801', '1'],
      ['sfixed32', 'fixed32', '4294967295', '0d01000000', '1'],
    ]) {
      const reader = proto2(`message M { optional ${to} n = 1 [default = ${fallback}]; }`)
      const read = readerOf(resolve(proto2(`message M { optional ${from} n = 1; }`), reader))
      assert.deepEqual([...read(''), ...read(message!)], [null, { n: fallback }, null, { n: value }], `${from} as ${to}`)
    }
  })

  it('keep their bytes if the default of a field that they lack is too long for a template', () => {
    const read = readerOf(proto2(`message M { optional string s = 1 [default = "${'x'.repeat(40_000)}"]; optional int32 n = 2; }`))
    assert.equal(read('1001')[0], 'columns')
  })

  it('have times before 1970, in lists, and none that is invalid', () => {
    const read = readerOf(proto3('message M { repeated google.protobuf.Timestamp all = 1; }'))
    const times = [
      { time: '-1', time_nanos: '999' },
      { time: '0', time_nanos: '0' },
      { time: '253402300799000000', time_nanos: '0' },
    ]
    assert.deepEqual(read('0a11 08ffffffffffffffffff01 10ff93ebdc03 0a00 0a07 08ff82d1ffaf07'), [null, { all: times }])
    assert.deepEqual(read('0a06 108094ebdc03'), ['encoding', { all: [{}] }])
  })

  it('take groups, and need the required fields of proto2', () => {
    const read = readerOf(
      proto2('message M { required int32 id = 1; repeated group Item = 2 { optional int32 n = 3; optional M inner = 4; } }'),
    )
    assert.deepEqual(read('0800 13180514 1322020801 14'), [null, { id: '0', item: [{ n: '5' }, { inner: '0801' }] }])
    for (const message of ['', '0800 131805', '0800 1318051c', '0800 14', '0800 13220014'])
      assert.deepEqual(read(message), ['malformed', {}])
  })

  it('are filled from a message with unknown fields, which is kept', () => {
    const read = readerOf(proto3('message M { int32 a = 1; N n = 2; } message N { int32 b = 1; }'))
    for (const message of ['0801 12020802 4801', '0801 12040802 4801', '0801 12020802 0a0161', '4b48014c 0801 12020802'])
      assert.deepEqual(read(message), ['unknown-field', { a: '1', n: { b: '2' } }])
  })

  it('have the last value of a field that occurs again, and merged messages', () => {
    const read = readerOf(
      proto3('message M { int32 a = 1; N n = 2; oneof o { string x = 3; N y = 4; } } message N { int32 b = 1; repeated int32 c = 2; }'),
    )
    assert.deepEqual(read('0801 120408021003 22020809 1a0161 0804 1203120105'), [
      'encoding',
      { a: '4', n: { b: '2', c: ['3', '5'] }, x: 'a' },
    ])
    assert.deepEqual(read('22020809 1a0161 22021001'), ['encoding', { a: '0', y: { b: '0', c: ['1'] } }])
    assert.deepEqual(read('1a01ff 1a0161'), ['encoding', { a: '0', x: 'a' }])
  })

  it('have the last value of a repeated key of a map, and leave other maps in their columns', () => {
    const read = readerOf(proto3('message M { map<string, int32> m = 1; repeated N all = 2; } message N { map<int32, int32> m = 1; }'))
    const entries = (...pairs: string[][]) => pairs.map(([key, value]) => ({ key, value }))
    const [a1, b3, a2] = ['0a050a01611001', '0a050a01621003', '0a050a01611002']
    assert.deepEqual(read(a1 + b3 + a2), ['encoding', { m: entries(['a', '2'], ['b', '3']), all: [] }])
    assert.deepEqual(read('0a021001 0a040a001002'), ['encoding', { m: entries(['', '2']), all: [] }])
    assert.deepEqual(read(`${a1} 12060a0408011001 12060a0408011002`)[0], null)
    const many = Array.from({ length: 100 }, (_, key) => `0a050a01${hex(Uint8Array.of(key + 1))}1001`).join('')
    assert.equal(read(many)[0], null)
    const [reason, { m }] = read(many + a2)
    assert.deepEqual([reason, m.length, m[0x60]], ['encoding', 100, { key: 'a', value: '2' }])
  })

  it('print the orders and the choices of each writer', () => {
    const rows = new Rows()
    const read = readerOf(proto3('message M { int32 c = 3; oneof o { int32 a = 1; } int32 b = 2; repeated int32 all = 4; }'), rows)
    const messages = ['0801 1002 1803', '1002 1803 0801', '1803 0801 1002', '1000 1800', '1000', '2001 2002', '22020102', '']
    assert.deepEqual(
      messages.map(message => read(message)[0]),
      messages.map(() => null),
    )
    assert.deepEqual(read('2001 220102'), ['encoding', { c: '0', b: '0', all: ['1', '2'] }])
  })

  it('keep templates for usual writers when another has too many styles', () => {
    const rows = new Rows()
    const numbers = Array.from({ length: 10 }, (_, i) => i + 1)
    const read = readerOf(proto3(`message M { ${numbers.map(n => `int32 f${n} = ${n};`).join(' ')} }`), rows)
    for (let bits = 1; bits < 200; bits++) read(hex(Uint8Array.from(numbers.flatMap(n => ((bits >> (n - 1)) & 1 ? [n << 3, 0] : [])))))
    assert.equal(rows.columns.templates.length, 64)
    assert.equal(read('')[0], null)
  })

  it('are those of the message that indexes or a name select', () => {
    const file = proto3('message A { int32 a = 1; } message B { map<int32, int32> m = 1; message C { int32 c = 1; } }')
    const columnsOf = (which: number[] | string) => {
      const layout = messageLayout(file, which)
      return layout && Object.keys(readerOf(layout)('')[1]!).join()
    }
    const selected = [[], [0], [1], [1, 1], [1, 0], 'p.B.C', 'B', [2], [-1], [0, 0], 'D', 'MEntry'].map(columnsOf)
    assert.deepEqual(selected, ['a', 'a', 'm', 'c', 'c', 'c', 'm', null, null, null, null, null])
  })
})

describe('costly Protobuf', () => {
  it('nesting ends at its limit', () => {
    const layout = proto3('message M { M next = 1; }')
    const nested = (depth: number) => {
      let bytes = Buffer.alloc(0)
      for (let i = 0; i < depth; i++) {
        const length = bytes.length < 128 ? [bytes.length] : [(bytes.length & 127) | 128, bytes.length >> 7]
        bytes = Buffer.concat([Buffer.from([0x0a, ...length]), bytes])
      }
      return hex(bytes)
    }
    const read = readerOf(layout)
    assert.deepEqual(
      [nested(400), nested(2000), '13'.repeat(100_000)].map(message => read(message)[0]),
      [null, 'limit', 'limit'],
    )
  })

  it('a length that lies is refused', () => {
    const layout = proto3('message M { bytes b = 1; repeated double d = 2; }')
    for (const message of ['0affffffff07', '0affffffff0f', '0a8080808010', '1203000000', '00', '0f']) {
      assert.equal(checkValue(layout, bytesOf(message), 0, message.length / 2), 'malformed', message)
    }
  })

  it('few bytes cannot stand for very many entries', () => {
    const fields = Array.from({ length: 190 }, (_, i) => `int32 f${i} = ${i + 1};`)
    const read = readerOf(proto3(`message M { repeated Wide all = 1; } message Wide { ${fields.join(' ')} }`))
    assert.equal(read('0a00'.repeat(20))[0], null)
    assert.deepEqual(read('0a00'.repeat(1000)), ['limit', {}])
  })
})
