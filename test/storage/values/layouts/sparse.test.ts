/** Messages that use few of their schema's fields. A replay does not decode the other leaves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Utf8, tableFromIPC, vectorFromArray } from 'apache-arrow'
import { readParquet } from 'parquet-wasm'
import protobuf from 'protobufjs'
import { encodeBatch } from '../../../../protocol/records/encoder.ts'
import { joinBody } from '../../../../storage/objects/keys.ts'
import { arraysOf, writeColumns } from '../../../../storage/parquet/foreign/other-columns.ts'
import { columnChunk, columnMeta, footerOf } from '../../../../storage/parquet/format/footer.ts'
import { printedLeaves } from '../../../../storage/parquet/format/printed-leaves.ts'
import { structField, thriftType } from '../../../../storage/parquet/format/thrift-compact.ts'
import { InlineParquet } from '../../../../storage/parquet/inline-parquet.ts'
import type { Layout } from '../../../../storage/values/layout/layout.ts'
import { plainFile } from '../../parquet/sample-records.ts'
import { Dice, generatedAvro, generatedProto } from './generated.ts'
import { avroLayout, hex, protoLayout } from './support.ts'

const parquet = new InlineParquet()
const seeds = Number(process.env['LAYOUT_SEEDS'] ?? 12)

/** The layouts have the ids from 1 on. */
async function fileOf(layouts: readonly Layout[], values: readonly (Uint8Array | null)[], rowGroupRows = 100_000) {
  const batches: Uint8Array[] = []
  for (let baseOffset = 0; baseOffset < values.length; baseOffset += rowGroupRows) {
    const records = values.slice(baseOffset, baseOffset + rowGroupRows).map(value => ({ timestamp: 1, key: null, value }))
    batches.push(encodeBatch({ baseOffset, records }))
  }
  const options = {
    format: 'auto',
    schemas: { byRef: new Map(layouts.map((one, i) => [i + 1, one])) },
    table: [],
    columnsMax: 1000,
  } as const
  const request = { batches, compression: 'snappy', rowGroupRows } as const
  const { added } = (await parquet.encode({ ...request, values: { ...options, added: [] } })).values!
  return joinBody((await parquet.encode({ ...request, values: { ...options, added } })).parquet!)
}

async function consumed(file: Uint8Array) {
  const values: (string | null)[] = []
  for (let done = false; !done;) {
    const part = await parquet.decode({ file, fromOffset: values.length, maxBytes: 1e9 })
    for (const { value } of plainFile(part)) values.push(value)
    done = part.done
  }
  return values
}

const inHex = (values: readonly (Uint8Array | null)[]) => values.map(value => value && hex(value))
const framed = (id: number, bytes: Uint8Array, indexes = [0]) => Buffer.concat([Buffer.from([0, 0, 0, 0, id, ...indexes]), bytes])

function writerOf(id: number, text: string) {
  const type = protobuf.parse(text, { keepCase: true }).root.lookupType('M')
  return { layout: protoLayout(text), write: (value: object) => framed(id, type.encode(value).finish()) }
}

const schemaWith = (inner: string) => `syntax = "proto2";
  message M { optional string id = 1; repeated Item items = 2; optional Part part = 3; optional Part spare = 4; }
  message Item { optional int32 a = 1; optional float b = 2; repeated string tags = 3; optional Part part = 4; map<string, Part> parts = 5; }
  message Part { ${inner} }`
const first = writerOf(1, schemaWith('optional int32 x = 1; optional bytes y = 2; repeated int64 z = 3;'))
const second = writerOf(2, schemaWith('optional int32 w = 9;'))

test('fields that occur late come back, whoever writes them', async () => {
  const usual = Array.from({ length: 50 }, (_, n) => first.write({ id: `${n}`, items: Array.from({ length: n % 3 }, () => ({ a: n })) }))
  const late = first.write({ items: [{ a: 1 }, { parts: { k: {} } }, { part: { z: [1, 2] }, tags: ['t'] }], spare: {} })
  const json = (text: string) => Buffer.from(text)
  const cases = [
    [late],
    [late.subarray(0, -1), null],
    [second.write({ items: [{ part: { w: 1 } }], part: {} }), late],
    [json('{"spare":{}}'), late],
    [json('{"part":{"other":1},"items":[{"part":{"x":1}},{}]}')],
  ].map(odd => [null, ...usual, ...odd, ...usual])
  for (const values of cases)
    for (const rows of [40, 1000])
      assert.deepEqual(await consumed(await fileOf([first.layout, second.layout], values, rows)), inHex(values))
})

test('generated schemas whose fields occur late or never', async () => {
  for (let seed = 1; seed <= seeds; seed++) {
    const dice = new Dice(seed)
    const [avro, proto] = [generatedAvro(dice), generatedProto(dice)]
    for (const [layout, next] of [
      [avroLayout(avro.schema), () => framed(1, avro.sample().bytes, [])],
      [protoLayout(proto.text), () => framed(1, proto.sample().bytes)],
    ] as const) {
      const [small, ...others] = dice.times(6, next).toSorted((a, b) => a.length - b.length)
      const values = [...dice.times(45, () => small!), dice.damaged(others[2]!), others[0]!, small!, others[1]!]
      const file = await fileOf([layout], values, 40)
      assert.deepEqual(await consumed(file), inHex(values), `seed ${seed}`)
    }
  }
})

test('a replay decodes a leaf without values only if it alone shows a struct or list to some template', async () => {
  const values = [first.write({ id: 'a', part: {} }), second.write({ part: { w: 1 } })]
  const file = await fileOf([first.layout, second.layout], values)
  const footer = footerOf(file)
  const leaves = printedLeaves(footer, footer.rowGroups[0]!, ({ start, end }) => file.subarray(start, end))
  const names = leaves.map(({ path }) => path.join('.')).filter(name => /^(part|spare)/.test(name))
  assert.deepEqual(names, ['part.x', 'part.z.(list).element', 'part.w'])
  assert.deepEqual(await consumed(file), inHex(values))
})

test('a wrong count of nulls hides no value', async () => {
  const values = [first.write({ id: 'a', items: [{ b: 1 }], part: { x: 1 } }), first.write({ id: 'b' })]
  const file = await fileOf([first.layout], values)
  const footer = footerOf(file)
  const [group] = footer.rowGroups
  const printed = () => printedLeaves(footer, group!, ({ start, end }) => file.subarray(start, end)).map(({ path }) => path.join('.'))
  const before = printed()
  for (const { struct } of group!.chunks) {
    const meta = structField(struct, columnChunk.metaData)!
    meta.set(columnMeta.statistics, { type: thriftType.struct, value: new Map([[3, meta.get(columnMeta.values)!]]) })
  }
  assert.ok(before.includes('part.x'))
  assert.deepEqual(printed(), before)
})

test('a file of another writer comes back, and its row without a template has all its lists', async () => {
  const values = [first.write({ id: 'a', items: [{}, { part: {} }] }), first.write({ id: 'b', part: { x: 1 } })]
  const stored = tableFromIPC(readParquet(await fileOf([first.layout], values)).intoIPCStream())
  const vectors = new Map(stored.schema.fields.map(({ name }) => [name, stored.getChild(name)!]))
  const rewritten = () => writeColumns([arraysOf(vectors)], { from: new Int32Array(2), rows: Int32Array.of(0, 1) }, 'none')
  assert.deepEqual(await consumed(rewritten()), inHex(values))
  vectors.set('valueTemplate', vectorFromArray([vectors.get('valueTemplate')!.get(0), null], new Utf8()))
  assert.deepEqual(await consumed(rewritten()), inHex([values[0]!, Buffer.from('{"id":"b","items":[],"part":{"x":1,"z":[]}}')]))
})

test('the sections of a row group share a codec, and a row may be larger than the buffer of the printer', async () => {
  const values = Array.from({ length: 9 }, (_, n) => first.write({ id: `${n}`.repeat(n === 4 ? 17e6 : 5e5), items: [{ b: n }] }))
  assert.ok((await consumed(await fileOf([first.layout], values))).join() === inHex(values).join())
})
