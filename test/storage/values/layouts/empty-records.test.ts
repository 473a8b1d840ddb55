/** The values of a schema with an empty record or message, in a table whose newest schema gives that type fields. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addColumns } from '../../../../storage/values/auto/readings.ts'
import { resolve } from '../../../../storage/values/auto/resolution.ts'
import { Rows, avroLayout, bytesOf, protoLayout, record } from './support.ts'

const optional = ['null', 'long']
const order = record('Order', { id: 'int' })
const listOf = items => ({ type: 'array', items })

test('only a row in which the record is optional or repeated, and present, is also stored as bytes', () => {
  const uses = [
    [ping => ping, { '': null }],
    [ping => record('Outer', { ping }), { '': null }],
    [ping => [order, ping], { '0002': null, '02': 'encoding' }],
    [ping => ['null', ping, order], { '00': null, '02': 'encoding', '0402': null }],
    [ping => ['null', ping], { '00': null, '02': 'encoding' }],
    [ping => ['null', record('Outer', { ping })], { '00': null, '02': 'encoding' }],
    [ping => ['null', record('Outer', { ping, n: optional })], { '00': null, '0200': null }],
    [ping => listOf(ping), { '00': null, '0400': 'encoding' }],
    [ping => ['null', listOf(ping)], { '00': null, '0200': 'encoding' }],
    [ping => listOf([order, ping]), { '04 0002 0004 00': null, '04 0002 02 00': 'encoding' }],
    [ping => ({ type: 'map', values: ping }), { '00': null, '02 0261 00': null }],
  ] as const
  for (const fields of [[{ name: 'at', type: optional, default: null }], [{ name: 'at', type: 'long', default: 7 }]]) {
    for (const [around, reasons] of uses) {
      const [writer, reader] = [[], fields].map(own =>
        avroLayout(record('R', { d: around({ type: 'record', name: 'Ping', fields: own }), last: 'int' })),
      )
      const [layout, rows] = [resolve(writer, reader), new Rows()]
      // The first value of a template takes another path than the later ones.
      for (const [value, reason] of [...Object.entries(reasons), ...Object.entries(reasons).toReversed()])
        assert.equal(rows.add(layout, bytesOf(`${value} 06`)), reason, `${String(around)}: ${value}`)
    }
  }
})

test('the older values add no column and no flaw to those of the newest schema', () => {
  const many = Array.from({ length: 300 }, (_, at) => at + 1)
  const avro = fields => avroLayout(record('R', { d: record('E', fields) }))
  const proto = fields => protoLayout(`syntax = "proto3"; message R { E d = 1; } message E { ${fields} }`)
  for (const [writer, reader] of [
    [avro({}), avro(Object.fromEntries(many.map(at => [`f${at}`, optional])))],
    [avro({}), avro({ next: ['null', 'E'] })],
    [avro({}), avro({ parent: ['null', 'R'] })],
    [avroLayout(record('R', {})), avroLayout(record('R', { next: ['null', 'R'] }))],
    [proto(''), proto(many.map(at => `optional int32 f${at} = ${at};`).join(' '))],
    [proto(''), proto('E next = 1;')],
    [proto(''), proto('R parent = 1;')],
  ]) {
    const { schema } = new Rows()
    const paths = () => schema.leaves.map(({ path }) => path.join('.'))
    addColumns(reader, schema, schema.root)
    const before = [paths(), schema.hasCutSchema]
    addColumns(resolve(writer, reader), schema, schema.root)
    assert.deepEqual([paths(), schema.hasCutSchema], before)
  }
})
