/**
 * Fuzzes the readers of Parquet footers and pages: a damaged file is read or refused as damaged, within limits of memory and time. FUZZ_RUNS
 * and FUZZ_SEED make a longer or another run.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Binary, Bool, Field, Float64, Int32, Int64, List, Struct, Utf8, vectorFromArray } from 'apache-arrow'
import { Compression, WriterVersion } from 'parquet-wasm'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { isLasting } from '../../../storage/delta/locate-files.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { numberField, thriftType } from '../../../storage/parquet/format/thrift-compact.ts'
import { readColumns } from '../../../storage/parquet/parquet-library.ts'
import { ParquetWorkers } from '../../../storage/parquet/threads/parquet-workers.ts'
import type { ValueField } from '../../../storage/values/schema-growth.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { damaged } from './damaged-files.ts'
import { array, field, fileOf, place, shapeOf, struct, wholeTopic } from './foreign-tables.ts'

const runs = Number(process.env['FUZZ_RUNS'] ?? 64)
const seed = Number(process.env['FUZZ_SEED'] ?? 1)
/** Of the processor, for one job; the start of a thread is included. */
const JOB_SECONDS_MAX = 10
const HANG_MS = 120_000
const MEMORY_BYTES_MAX = 1536 * 1024 * 1024

const numbers = Array.from({ length: 40 }, (_, n) => n)
const header = new Struct([new Field('key', new Utf8(), true), new Field('value', new Binary(), true)])
const headersOf = (n: number) => numbers.slice(0, n % 3).map(i => ({ key: `h${i}`, value: Buffer.from(`${n}`) }))
const fields = [field('ok', 'boolean'), field('sum', 'double'), field('note', 'string')]
const shape = shapeOf([
  field('offset', 'long'),
  field('key', 'string'),
  field('headers', array(struct(field('key', 'string'), field('value', 'binary')))),
  ...fields,
])
const placement = { keptBelow: new Float64Array(1), filePartition: null, defaultPartition: 0 }

function foreignFiles(): Uint8Array[] {
  const columns = {
    offset: vectorFromArray(numbers.map(BigInt), new Int64()),
    timestampType: vectorFromArray(
      numbers.map(() => 0),
      new Int32(),
    ),
    key: vectorFromArray(
      numbers.map(n => (n % 5 === 0 ? null : Buffer.from(`k${n % 4}`))),
      new Binary(),
    ),
    value: vectorFromArray(
      numbers.map(n => Buffer.from(`value ${n}`)),
      new Binary(),
    ),
    headers: vectorFromArray(numbers.map(headersOf), new List(new Field('element', header, true))),
    ok: vectorFromArray(
      numbers.map(n => n % 2 === 0),
      new Bool(),
    ),
    sum: vectorFromArray(numbers, new Float64()),
    note: vectorFromArray(numbers.map(String), new Utf8()),
  }
  const layouts = [
    [WriterVersion.V1, Compression.UNCOMPRESSED, true],
    [WriterVersion.V1, Compression.UNCOMPRESSED, false],
    [WriterVersion.V2, Compression.UNCOMPRESSED, false],
    [WriterVersion.V1, Compression.SNAPPY, true],
    [WriterVersion.V2, Compression.GZIP, true],
  ] as const
  return layouts.map(([version, codec, hasDictionary]) =>
    fileOf(columns, builder =>
      builder
        .setWriterVersion(version)
        .setCompression(codec)
        .setDictionaryEnabled(hasDictionary)
        .setWriteBatchSize(16)
        .setDataPageSizeLimit(64),
    ),
  )
}

async function ownFiles(workers: ParquetWorkers): Promise<Uint8Array[]> {
  const records = numbers.map(n => ({
    timestamp: 1000 + n,
    key: Buffer.from(`k${n}`),
    value: Buffer.from(JSON.stringify({ ok: n % 2 === 0, sum: n + 0.5, note: `n${n % 3}`, at: { n } })),
    headers: headersOf(n).map(({ key, value }) => ({ key: Buffer.from(key), value })),
  }))
  const request = { batches: [encodeBatch({ baseOffset: 0, records })], fromOffset: 0, endOffset: 100, rowGroupRows: 25 }
  const files = [await workers.encode({ ...request, compression: 'none' }), await workers.encode({ ...request, compression: 'zstd' })]
  for (let added: readonly ValueField[] = []; files.length < 3;) {
    const typed = await workers.encode({ ...request, compression: 'none', values: { table: [], added, columnsMax: 20, isFixed: false } })
    if (typed.values!.isFinal) files.push(typed)
    added = typed.values!.added
  }
  return files.map(({ parquet }) => joinBody(parquet!))
}

function jobsOn(workers: ParquetWorkers, file: Uint8Array): Record<string, () => Promise<unknown>> {
  const layout = { rowGroup: 0, nextOffsets: new Map([[0, 0]]), timestampMs: 1, sharesFiles: true, compression: 'none' } as const
  return {
    decode: () => workers.decode({ file, fromOffset: 3, endOffset: 100, maxBytes: 1e6 }),
    offsetRange: () => workers.offsetRange({ file }),
    findTimes: () => workers.findTimes({ file, queries: [{ time: 'newest', fromOffset: 3 }] }),
    merge: () => workers.mergeByOffset({ files: [file], fromOffset: 0, compression: 'none' }),
    attached: () => workers.rowsAsRecords({ ...wholeTopic, files: [file], places: [place], shape, fromOffset: 18, endOffset: 35 }),
    async appended() {
      const { rowGroups } = await workers.countNewRows({ file, ...placement })
      if (rowGroups > 0) await workers.numberRows({ file, fields, ...placement, ...layout })
    },
  }
}

/** Resolves to the error of the job, or to null. */
async function failureOf(job: () => Promise<unknown>): Promise<unknown> {
  const hang = Promise.withResolvers<unknown>()
  const timer = setTimeout(() => hang.resolve(new Error('the job does not end')), HANG_MS)
  const failure = await Promise.race([
    job().then(
      () => null,
      (error: unknown) => error,
    ),
    hang.promise,
  ])
  clearTimeout(timer)
  return failure
}

function processorSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

test('a fraction is no size or position', () => {
  assert.equal(numberField(new Map([[1, { type: thriftType.double, value: 0.5 }]]), 1), undefined)
})

test('a null byte in the name of a column is damage', () => {
  const file = fileOf({ 'a\0': vectorFromArray([1], new Int32()) })
  assert.throws(() => readColumns(file, { start: 0, count: 1 }, () => undefined), { name: 'ParquetFormatError' })
})

test(`${runs} damaged Parquet files of seed ${seed} are read or refused, in bounded memory and time`, async t => {
  const workers = new ParquetWorkers({ threads: 1 })
  t.after(() => workers.close())
  const originals = [...foreignFiles(), ...(await ownFiles(workers))]
  for (const file of originals) for (const job of Object.values(jobsOn(workers, file))) await job()
  const env = new SimEnv(seed)
  const below = (bound: number): number => Math.floor(env.random() * bound)
  const faults: string[] = []
  let refusals = 0
  for (let run = 0; run < runs && faults.length < 40; run++) {
    for (const [name, job] of Object.entries(jobsOn(workers, damaged(originals[run % originals.length]!, below)))) {
      const [before, peakBefore] = [processorSeconds(), process.resourceUsage().maxRSS]
      const failure = await failureOf(job)
      const seconds = processorSeconds() - before
      const peak = process.resourceUsage().maxRSS
      if (isLasting(failure)) refusals++
      else if (failure instanceof Error)
        faults.push(`run ${run}, ${name}: ${String(failure)} ${(failure.cause as Error | undefined)?.stack?.slice(0, 400)}`)
      if (seconds > JOB_SECONDS_MAX) faults.push(`run ${run}, ${name}: ${seconds} s`)
      if (peak > peakBefore && peak * 1024 > MEMORY_BYTES_MAX) faults.push(`run ${run}, ${name}: ${peak} KiB`)
    }
  }
  assert.deepEqual(faults, [])
  assert.ok(refusals > runs / 2, `only ${refusals} refusals`)
})
