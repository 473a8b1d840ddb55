/** Runs the kernels and their reference on the same input. Importing this makes a test fail if a kernel has a fault that it does not take. */
import assert from 'node:assert/strict'
import { afterEach } from 'node:test'
import { getEnvironmentData } from 'node:worker_threads'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { GrowingColumns, encodeGrowing } from '../../../storage/flush/growing-columns.ts'
import { kernelFaults, kernels } from '../../../storage/kernels/switch.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { KernelFiller } from '../../../storage/values/kernel/kernel-filler.ts'
import { KernelPrinter, kernelPrinterOf } from '../../../storage/values/kernel/kernel-printer.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'

export const fuzzOf = numRuns => ({ numRuns: Number(process.env['FUZZ_RUNS'] ?? numRuns), seed: Number(process.env['FUZZ_SEED'] ?? 1) })

const faults = []
kernelFaults.subscribe(fault => faults.push(fault))
/** Also turns the kernels on again, as a restart would. */
export function takeFaults() {
  new Uint8Array(getEnvironmentData('bayou.kernels')).fill(0)
  return faults.splice(0)
}
afterEach(() => assert.deepEqual(takeFaults(), []))

/** How many documents the kernels have taken, so that a test cannot pass because they decline everything. */
export const byKernel = { read: 0, printed: 0 }
const { fill } = Object.getOwnPropertyDescriptors(KernelFiller.prototype)
KernelFiller.prototype.fill = function (...args) {
  const copy = fill.value.apply(this, args)
  byKernel.read += Number(copy !== 0)
  return copy
}
const { print } = Object.getOwnPropertyDescriptors(KernelPrinter.prototype)
KernelPrinter.prototype.print = function (from, ...args) {
  const next = print.value.call(this, from, ...args)
  byKernel.printed += next - from
  return next
}

export async function byReference(work) {
  kernels.areUsed = false
  try {
    return await work()
  } finally {
    kernels.areUsed = true
  }
}

const parquet = new InlineParquet()

/** Makes the file of a flush. `config` has the formats of the topic. */
export async function fileOf(documents, { compression = 'zstd', rowGroupRows = 100_000, ...config } = {}) {
  const batches = []
  for (let from = 0; from < documents.length; from += 500) {
    const records = documents.slice(from, from + 500).map(one => ({ timestamp: 1, key: null, value: Buffer.from(one) }))
    batches.push(encodeBatch({ baseOffset: from, records }))
  }
  const none = []
  const encoding = { config: { format: 'auto', columnsMax: 200, ...config }, columns: new GrowingColumns(() => none, 0), lookups: null }
  const made = await encodeGrowing(encoding, values => parquet.encode({ batches, compression, rowGroupRows, values }))
  return { file: Buffer.concat(made.parquet), values: made.values }
}

/** What consumers get, as latin1. */
export async function valuesIn(file, fromOffset = 0) {
  const { batches, done } = await parquet.decode({ file: new Uint8Array(file), fromOffset, maxBytes: 1e9 })
  assert.ok(done)
  return batches.flatMap(batch => recordsOf(batch).map(({ value }) => value && Buffer.from(value).toString('latin1')))
}

export const asLatin1 = documents => documents.map(one => Buffer.from(one).toString('latin1'))

/** Both write the same file, and both read the documents from it. Returns what the flush reports about its values. */
export async function assertSameFiles(documents, options) {
  const { file, values } = await fileOf(documents, options)
  const reference = await byReference(() => fileOf(documents, options))
  assert.deepEqual(await valuesIn(file), asLatin1(documents))
  assert.deepEqual(await byReference(() => valuesIn(file)), asLatin1(documents))
  assert.deepEqual(values, reference.values)
  assert.ok(file.equals(reference.file), 'the files differ')
  return values
}

/** Returns the values of typed rows as the reference prints them, after a check that the kernel prints the same or declines. */
export function printedByBoth(rows, count) {
  const [printer, reference, ends] = [
    kernelPrinterOf({ ...rows, templateOf: rows.templateOf.slice(), generation: undefined }),
    new ValueWriter(),
    new Int32Array(1),
  ]
  return Array.from({ length: count }, (_, row) => {
    reference.used = 0
    const text = reference.print(rows, row) ? Buffer.from(reference.bytes.subarray(0, reference.used)) : null
    const writer = printer?.begin()
    if (writer) writer.used = 0
    if (writer && printer.print(row, row + 1, 1, ends, 0) > row)
      assert.equal(Buffer.from(writer.bytes.subarray(0, ends[0])).toString('latin1'), text?.toString('latin1'))
    return text
  })
}
