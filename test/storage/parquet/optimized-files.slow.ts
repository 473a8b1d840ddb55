/** Files of a topic that another program has rewritten as one large row group are read page by page. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { lastOffset } from '../../../protocol/records/batch.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { isLasting } from '../../../storage/delta/locate-files.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { columnChunk, footerOf } from '../../../storage/parquet/format/footer.ts'
import { numberField } from '../../../storage/parquet/format/thrift-compact.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { isLarge } from '../../../storage/parquet/large-row-group.ts'
import { noDeltaReaders } from '../../support/delta-reader.ts'
import { plainFile, plainRecords, utf8 } from './sample-records.ts'
import type { PlainRecord } from './sample-records.ts'

const MiB = 1024 * 1024
const ROWS = 12_000
const parquet = new InlineParquet()

/** Every row gets a partition, in turns of `turn` rows. `order`: as written, blocks of 1,000 rows with the newest first, or at random. */
const rewrite = `import io, json, os, random, sys, pyarrow as pa, pyarrow.parquet as pq
options = json.loads(sys.argv[1])
table = pq.ParquetFile(io.BytesIO(sys.stdin.buffer.read())).read(use_threads=False)
order, turn, rows = options.pop('order'), options.pop('turn'), list(range(len(table)))
table = table.select([name for name in table.column_names if name != 'partition'])
table = table.add_column(0, 'partition', pa.array([row // turn % 3 for row in rows], pa.int32()))
if order == 'newest first': rows.sort(key=lambda row: -(row // 1000))
if order == 'random': random.Random(1).shuffle(rows)
pq.write_table(table.take(rows), sys.stdout.buffer, store_schema=False, **options)
sys.stdout.buffer.flush()
os._exit(0)`

/** The pages of each column begin at other rows, and the larger columns give up their dictionaries. */
const pages = { write_batch_size: 37, data_page_size: 3000, dictionary_pagesize_limit: 20_000 }
const indexed = { ...pages, write_page_index: true }

const noise = (n: number, length: number): string =>
  createHash('shake128', { outputLength: length / 2 })
    .update(String(n))
    .digest('hex')

function valueOf(n: number, length: number): Uint8Array | null {
  if (n % 101 === 0) return n % 2 === 0 ? null : utf8(`no JSON ${n}`)
  const tags = n % 11 === 0 ? undefined : Array.from({ length: n % 4 }, (_, i) => (i === 2 ? null : `tag ${(n + i) % 5000}`))
  return utf8(
    JSON.stringify({ n, kind: n % 7 === 0 ? null : `kind ${n % 5}`, tags, at: { x: n / 4, ok: n % 3 === 0 }, body: noise(n, length) }),
  )
}

function recordsOf(length: number) {
  return Array.from({ length: ROWS }, (_, n) => ({
    timestamp: 1_700_000_000_000 + n,
    key: n % 13 === 0 ? null : utf8(`key ${n % 3000}`),
    value: valueOf(n, length),
    headers: Array.from({ length: n % 3 }, (_, i) => ({ key: utf8(`h${i}`), value: n % 5 === 0 ? null : utf8(noise(n, 20 * i)) })),
  }))
}

async function ownFile(batches: Uint8Array[], isTyped: boolean): Promise<Uint8Array> {
  for (let added = []; ;) {
    const values = { table: [], added, columnsMax: 100, jsonHints: [] }
    const file = await parquet.encode({ batches, compression: 'zstd', ...(isTyped && { values }) })
    if (file.values?.isFinal !== false) return joinBody(file.parquet!)
    added = file.values.added
  }
}

async function optimized(own: Uint8Array, options: object): Promise<Uint8Array> {
  const python = promisify(execFile)(process.env['BAYOU_PYTHON']!, ['-c', rewrite, JSON.stringify(options)], {
    encoding: 'buffer',
    maxBuffer: 2 ** 30,
  })
  python.child.stdin!.end(own)
  const { stdout: file } = await python
  const footer = footerOf(file)
  assert.ok(footer.rowGroups.length === 1 && isLarge(footer, footer.rowGroups[0]!))
  return file
}

/** Counts what is read. Like a worker thread, it frees bytes that are handed back, so that a later use of them shows. */
function counted(file: Uint8Array) {
  const reader = {
    size: file.length,
    fetched: 0,
    longest: 0,
    async read(start: number, end: number) {
      reader.fetched += end - start
      reader.longest = Math.max(reader.longest, end - start)
      return new Uint8Array(file.subarray(start, end))
    },
    spent: (bytes: Uint8Array) => void (bytes.buffer as ArrayBuffer).transfer(0),
  }
  return reader
}

async function replay(file, partitionColumn?: number, maxBytes = 3 * MiB) {
  const batches: Uint8Array[] = []
  for (let fromOffset = 0, done = false; !done;) {
    const part = await parquet.decode({ file, fromOffset, maxBytes, partitionColumn })
    batches.push(...part.batches)
    done = part.done
    if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
  }
  return plainRecords(batches)
}

/** One record at a time, because the difference of two long lists takes minutes to print. */
function assertSame(actual: PlainRecord[], expected: PlainRecord[]): void {
  for (const [i, record] of expected.entries()) assert.deepEqual(actual[i], record)
  assert.equal(actual.length, expected.length)
}

for (const isTyped of [false, true]) {
  describe(isTyped ? 'with typed columns' : 'without typed columns', { skip: noDeltaReaders }, async () => {
    const batches = [encodeBatch({ baseOffset: 0, records: recordsOf(1500) })]
    const expected = plainRecords(batches)
    const own = await ownFile(batches, isTyped)
    const ofPartition1 = expected.filter(({ offset }) => Math.floor(offset / 70) % 3 === 1)

    for (const options of [
      { order: 'newest first', ...indexed },
      { order: 'newest first', ...pages, compression: 'zstd', use_deprecated_int96_timestamps: true },
      { order: 'as written', ...indexed, compression: 'none', data_page_version: '2.0' },
      { order: 'as written', ...pages, compression: 'lz4' },
      { order: 'random', ...indexed, compression: 'lz4' },
      { order: 'random' },
    ]) {
      test(`records, seeks and rewrites of a file with ${JSON.stringify(options)}`, async () => {
        const file = counted(await optimized(own, { turn: 70, ...options }))
        if (options.order === 'as written') assertSame(await replay(file), expected)
        assertSame(await replay(file, 1), ofPartition1)
        assert.ok(file.longest < 8 * MiB, `a read of ${file.longest} bytes`)
        for (const [fromOffset, endOffset] of [
          [0, 1],
          [36, 38],
          [5990, 6010],
          [ROWS - 1, ROWS],
        ] as const) {
          const found = await parquet.decode({ file, fromOffset, endOffset, maxBytes: MiB })
          assertSame(plainFile(found), expected.slice(fromOffset, endOffset))
        }
        const queries = [{ time: 1_700_000_005_000, fromOffset: 0, partitionColumn: 1 }]
        assert.equal((await parquet.findTimes({ file, queries }))[0]?.offset, ofPartition1.find(({ offset }) => offset >= 5000)!.offset)
        const rest = await parquet.mergeByOffset({ files: [file], fromOffset: 777, endOffset: ROWS, compression: 'zstd' })
        assertSame(await replay(joinBody(rest.parquet!)), expected.slice(777))
      })
    }

    test('a replay fetches the file about once, and a seek only a few pages', async () => {
      const file = counted(await optimized(own, { order: 'newest first', turn: ROWS, ...indexed }))
      await replay(file, 0)
      assert.ok(file.fetched < 1.3 * file.size, `${file.fetched} of ${file.size} bytes`)
      file.fetched = 0
      await parquet.decode({ file, fromOffset: 7000, endOffset: 7001, maxBytes: MiB, partitionColumn: 0 })
      assert.ok(file.fetched < MiB, `${file.fetched} bytes`)
    })

    test('a chunk of a partition stays in a part of the file, unless its rows are scattered', async () => {
      const large = await ownFile([encodeBatch({ baseOffset: 0, records: recordsOf(3000) })], isTyped)
      const chunkOf = async (order: string) => {
        const file = counted(await optimized(large, { order, turn: 70, ...indexed, compression: 'none' }))
        const { done } = await parquet.decode({ file, fromOffset: 0, maxBytes: 32 * MiB, partitionColumn: 1 })
        return { done, isNear: file.fetched < 17 * MiB }
      }
      assert.deepEqual(await chunkOf('newest first'), { done: false, isNear: true })
      assert.deepEqual(await chunkOf('random'), { done: true, isNear: false })
    })

    test('a damaged offset index is not needed, and damaged pages are an error', async () => {
      const file = await optimized(own, { order: 'as written', turn: 70, ...indexed })
      const { chunks } = footerOf(file).rowGroups[0]!
      for (const { struct } of chunks) {
        const at = numberField(struct, columnChunk.offsetIndexAt)!
        file.fill(0xff, at, at + 4)
      }
      assertSame(await replay(counted(file), 1), ofPartition1)
      const largest = chunks.toSorted((a, b) => b.end - b.start - (a.end - a.start))[0]!
      file.fill(0xff, largest.start + MiB, largest.start + 2 * MiB)
      await assert.rejects(replay(counted(file)), isLasting)
    })
  })
}
