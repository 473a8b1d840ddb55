/** Each fixed size of the kernels and of the code that calls them, with the lengths around it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MIB } from '../../../storage/kernels/kernel.ts'
import { FormReader } from '../../../storage/values/json-forms/form-reader.ts'
import { parseHints } from '../../../storage/values/json-forms/hints.ts'
import { ColumnKernel, DOCUMENT_BYTES_MAX } from '../../../storage/values/kernel/column-kernel.ts'
import { PRINTED_ROWS_MAX, kernelPrinterOf } from '../../../storage/values/kernel/kernel-printer.ts'
import { LeafCoder } from '../../../storage/parquet/format/leaf-coder.ts'
import { PageBuffer } from '../../../storage/parquet/format/page-buffer.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import { TypedColumns, templateBytesMax } from '../../../storage/values/typed-columns.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'
import { assertSameFiles, byKernel, printedByBoth } from './both.ts'

const around = (size, reach) => Array.from({ length: 2 * reach + 1 }, (_, i) => size - reach + i)
const upTo = count => Array.from({ length: count }, (_, n) => n)
const textOf = ({ bytes, used }, start = 0) => Buffer.from(bytes.buffer, bytes.byteOffset + start, used - start)

/** Reads documents into rows, each of which the reference must print back. */
class Rows {
  kernel = new ColumnKernel()
  columns = new TypedColumns(true, null, this.kernel)
  count = 0
  #reader = new FormReader(new ValueSchema([], [], { columnsMax: 500, widens: true }), this.columns, {
    hints: parseHints('**.map:map'),
    isAuto: true,
  })
  #writer = new ValueWriter()

  constructor(t) {
    t.after(() => this.kernel.release())
  }

  /** Gives the kernel a plan, which it gets after the reference has read enough. */
  learn(text) {
    this.add(Buffer.from(text))
    this.add(Buffer.alloc(64 * 1024, 'x'))
    return this.add(Buffer.from(text))
  }

  /** Returns who has read the document, or why it has no template. */
  add(bytes, start = 0, end = bytes.length) {
    const [before, row] = [byKernel.read, this.count++]
    const reason = this.#reader.read(bytes, start, start, end, row)
    if (reason !== null) return reason
    this.#writer.used = 0
    assert.ok(this.#writer.print(this.columns, row))
    assert.ok(textOf(this.#writer).equals(bytes.subarray(start, end)), `${end - start} bytes`)
    return byKernel.read > before ? 'kernel' : 'reference'
  }

  get printer() {
    const { leaves, templates, templateOf } = this.columns
    return kernelPrinterOf({ hasTemplates: true, from: 0, leaves, templates, templateOf: templateOf.slice() })
  }
}

/** `{"text":"xx…"}` with so many bytes. */
function documentOf(bytes) {
  const document = Buffer.alloc(bytes, 'x')
  document.write('{"text":"')
  document.write('"}', bytes - 2)
  return document
}

test('the output of the printer may end at each byte of a document', t => {
  const OUTPUT_BYTES = 16 * MIB
  const texts = [
    '"a\\n\\u00e9"',
    '-1234567890123',
    '1.5',
    'true',
    'null',
    '"2026-03-01T10:00:00.123Z"',
    '[[1], [] ]',
    '{ "b": [{"c": 1} ] }',
  ]
  const documents = [...texts, '[1, 2 ]', '[]', '{}'].map((text, n) => `\uFEFF {"v${n}": ${text} }  \r\n`).concat('{"map":{"k":1 }}\n')
  const rows = new Rows(t)
  const ends = new Int32Array(1)
  let exactFits = 0
  for (const document of documents.map(text => Buffer.from(text))) {
    assert.match(rows.add(document), /kernel|reference/, document.toString())
    const { printer } = rows
    for (const left of [...upTo(document.length + 17), 200]) {
      const writer = printer.begin()
      const start = (writer.used = OUTPUT_BYTES - left)
      const isPrinted = printer.print(rows.count - 1, rows.count, 2 * OUTPUT_BYTES, ends, 0) === rows.count
      // The reference, which prints unusual values for the kernel, reserves more than it needs.
      if (left < document.length || left === 200) assert.equal(isPrinted, left === 200, `${left} bytes`)
      assert.equal(textOf(writer, start).toString(), isPrinted ? document.toString() : '')
      exactFits += Number(isPrinted && left === document.length)
    }
  }
  assert.ok(exactFits >= 5, String(exactFits))
})

test('a message whose closing text passes the output of the printer is replayed whole', async () => {
  const end = '","n":1}\r\n'
  const large = `{"text":"${'x'.repeat(16 * MIB + 2 - 9 - end.length)}${end}`
  assert.equal((await assertSameFiles([large], {})).valuesAsBytes, 0)
})

test('the output for values counts no bytes that its source lacks', () => {
  for (const length of [1, 64, 65]) {
    const out = new PrintedBytes(0)
    assert.throws(() => out.append(new Uint8Array(length), 1, length + 1), RangeError)
    out.append(new Uint8Array(length), 0, length)
    assert.equal(out.used, length)
  }
})

test('the memory for a document', t => {
  const rows = new Rows(t)
  assert.equal(rows.learn('{"text":"a"}'), 'kernel')
  for (const bytes of around(DOCUMENT_BYTES_MAX, 1))
    assert.equal(rows.add(documentOf(bytes)), bytes > DOCUMENT_BYTES_MAX ? 'reference' : 'kernel')
})

test('the memory for a batch, whose last document ends with it', t => {
  const rows = new Rows(t)
  rows.learn('{"text":"a"}')
  for (const bytes of around(4 * MIB, 17)) {
    const batch = Buffer.concat([Buffer.alloc(bytes - 40), documentOf(40)])
    rows.kernel.expect(batch)
    assert.equal(rows.add(batch, bytes - 40), 'kernel')
  }
})

test('the memory for a trace', t => {
  const rows = new Rows(t)
  const listOf = count => Buffer.from(`{"a":{"b":[${'1,'.repeat(count - 1)}1]}}`)
  rows.learn(listOf(2))
  // A token has 32 bytes, and the last 4096 bytes are for those that close.
  const readers = around((16 * MIB - 4096) / 32 - 2, 1).map(count => rows.add(listOf(count)))
  assert.deepEqual(readers, ['kernel', 'kernel', 'reference'])
})

test('a key that is longer than the memory for a document overwrites no column', t => {
  for (const spaces of [DOCUMENT_BYTES_MAX - 4, DOCUMENT_BYTES_MAX - 3, 29 * MIB]) {
    const rows = new Rows(t)
    rows.learn('{"text":"first"}')
    const first = rows.count - 1
    rows.add(Buffer.from(`{"a":${' '.repeat(spaces)}1}`))
    rows.add(Buffer.alloc(64 * 1024, 'x'))
    assert.equal(rows.add(documentOf(20)), 'kernel')
    assert.equal(printedByBoth(rows.columns, first + 1)[first].toString(), '{"text":"first"}')
  }
})

test('the memory for a template', t => {
  const rows = new Rows(t)
  rows.add(Buffer.from('{"n":1} '))
  const others = rows.columns.templates[0].length - 1
  for (const bytes of around(templateBytesMax, 17)) rows.add(Buffer.from(`{"n":1}${' '.repeat(bytes - others)}`))
  assert.equal(Math.max(...rows.columns.templates.map(({ length }) => length)), templateBytesMax)
  const before = byKernel.printed
  printedByBoth(rows.columns, rows.count)
  assert.equal(byKernel.printed - before, 1 + 18)
})

test('the memory for programs, which long templates fill several times', t => {
  const rows = new Rows(t)
  for (const spaces of around(60_000, 40)) rows.add(Buffer.from(`{"n":1}${' '.repeat(spaces)}`))
  const before = byKernel.printed
  printedByBoth(rows.columns, rows.count)
  assert.equal(byKernel.printed - before, rows.count)
})

test('the memory for names', () => {
  const columns = new TypedColumns()
  const leaf = columns.leaf('integer', ['v'])
  // Long names nearly fill it, and ever shorter ones the rest.
  const lengths = [...upTo(62).map(() => 60_000), ...upTo(900).map(n => 1800 - 2 * n)]
  for (const [row, length] of lengths.entries()) {
    leaf.setWord(leaf.entry(row, 0), row)
    columns.setTemplate(row, columns.templateId(Buffer.from(`{"${String(row).padEnd(length, 'n')}":?,"v":?}`)))
  }
  const before = byKernel.printed
  assert.ok(printedByBoth(columns, lengths.length).every((text, row) => text.toString().endsWith(`"v":${row}}`)))
  assert.ok(byKernel.printed - before > 62 && byKernel.printed - before < lengths.length)
})

test('the nesting and the prefix of a template with marks', () => {
  const columns = new TypedColumns()
  const nested = around(32, 2).map(depth => `${'{"a":'.repeat(depth)}?${'}'.repeat(depth)}`)
  const prefixed = around(29, 3).map(bytes => `json ${'ab'.repeat(bytes)} {"a":?}`)
  for (const [row, template] of [...nested, ...prefixed].entries()) columns.setTemplate(row, columns.templateId(Buffer.from(template)))
  const before = byKernel.printed
  printedByBoth(columns, nested.length + prefixed.length)
  assert.equal(byKernel.printed - before, 3 + 4)
})

test('the nesting of a value, the zone of a time, the keys of a map, and strings that outgrow their column', t => {
  const rows = new Rows(t)
  const timeOf = length => `{"at":"2026-03-01T10:00:00+01:00[${'Europe/'.padEnd(length - 8, 'x')}]"}`
  const mapOf = keys => JSON.stringify({ map: Object.fromEntries(upTo(keys).map(n => [`k${n}`, n])) })
  for (const text of [timeOf(20), mapOf(2), '{"text":"a"}']) rows.learn(text)
  const readers = [
    ...around(100, 3).map(depth => `{"text":${'['.repeat(depth)}${']'.repeat(depth)}}`),
    ...around(64, 17).map(timeOf),
    ...around(2 ** 14, 1).map(mapOf),
    ...upTo(300).map(length => `{"text":"${'x'.repeat(length)}${['', 'é', '\\n', '😀'][length % 4]}"}`),
  ].map(text => rows.add(Buffer.from(text)))
  assert.ok(readers.filter(reader => reader === 'kernel').length > 300, readers.join())
  printedByBoth(rows.columns, rows.count)
})

test('the rows of one call of the printer', async () => {
  for (const count of around(PRINTED_ROWS_MAX, 1))
    await assertSameFiles(
      upTo(count).map(n => `{"n":${n}}`),
      {},
    )
})

test('the entries, the blocks and the dictionary of the writer of pages', t => {
  const kernel = new ColumnKernel()
  t.after(() => kernel.release())
  assert.ok(kernel.start())
  const columns = new TypedColumns(true, null, kernel)
  const entriesMax = (24 * MIB) / 16
  const longs = columns.leaf('long', ['n'])
  // Their differences need all 64 bits.
  for (let row = 0; row <= entriesMax; row++) longs.setWords(longs.entry(row, 0), row, Math.imul(row * row, 0x9e3779b1))
  assert.notEqual(kernel.addressOf(longs), 0)
  const pageOf = (coder, entries) => {
    const page = new PageBuffer()
    coder.writeDeltas(entries, page)
    return page.bytes()
  }
  const all = Int32Array.from(upTo(entriesMax + 1))
  for (const count of [...around(64, 1), ...around(129, 33), ...around(entriesMax, 1)]) {
    const [quick, plain] = [kernel, null].map(one => pageOf(new LeafCoder(longs, one), all.subarray(0, count)))
    assert.equal(Buffer.compare(quick, plain), 0, `${count} entries`)
  }

  // A dictionary has at most 4096 strings, and 256 KiB.
  const outcomes = [...around(4096, 1).map(count => [count, 8]), ...around(2048, 1).map(count => [count, 128])].map(([count, bytes]) => {
    const leaf = columns.leaf('string', [`s${count}`])
    const entries = all.subarray(0, 50_000)
    const texts = upTo(count).map(n => Buffer.from(String(n).padEnd(bytes, '.')))
    for (const row of entries) leaf.setBytes(leaf.entry(row, 0), texts[row % count], 0, bytes)
    assert.notEqual(kernel.addressOf(leaf), 0)
    const [quick, plain] = [kernel, null].map(one => structuredClone(new LeafCoder(leaf, one).dictionaryOf(entries)?.entries))
    assert.deepEqual(quick, plain)
    return quick?.length
  })
  assert.deepEqual(outcomes, [4095, 4096, undefined, 2047, 2048, undefined])
})
