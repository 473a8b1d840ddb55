/** What another program puts into the folder of a table takes bounded time and memory, and leads to no other folder. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Dictionary, Field, Int32, List, Null, Table, Utf8, Vector, makeData, tableToIPC, vectorFromArray } from 'apache-arrow'
import { wasmMemory } from 'parquet-wasm/esm'
import { encodeCommit, parseCommit, parseCommitInSlices } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { openDirectoryStore } from '../../storage/objects/directory-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { DeletedRows } from '../../storage/parquet/deleted-rows.ts'
import { concatenate, footerBytes, footerOf, parseFooter } from '../../storage/parquet/format/footer.ts'
import { codecZstd, plainBody } from '../../storage/parquet/format/page-codec.ts'
import { i32Field, i64Field, listOf, patched, structList, thriftType } from '../../storage/parquet/format/thrift-compact.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { cellReader } from '../../storage/parquet/foreign/json-text.ts'
import { writeTable } from '../../storage/parquet/parquet-library.ts'
import { parquetLibrary } from '../../storage/parquet/library-on-demand.ts'
import { ParquetWorkers } from '../../storage/parquet/threads/parquet-workers.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { Writer, fileOf, source } from './attached/support.ts'

const MiB = 1024 * 1024
const placement = { keptBelow: new Float64Array(1), filePartition: null, defaultPartition: 0 }

/** A file in whose column `text` all rows have the same entry of a dictionary. */
function repeated(text: string, rows: number): Uint8Array {
  const type = new Dictionary(new Utf8(), new Int32())
  const data = makeData({ type, length: rows, data: new Int32Array(rows), dictionary: vectorFromArray([text], new Utf8()) })
  return writeTable(tableToIPC(new Table({ text: new Vector([data]) }), 'stream'), 'zstd', rows)
}

test('a footer cannot make the broker count rows for ever', async () => {
  const file = repeated('a', 1)
  const { metadata } = footerOf(file)
  for (const rows of [2 ** 50, 2 ** 29, -1]) {
    const groups = structList(metadata, 4).map(group => patched(group, { 3: i64Field(rows) }))
    const forged = concatenate([file, ...footerBytes(patched(metadata, { 4: listOf(thriftType.struct, groups), 6: null }))])
    await assert.rejects(new InlineParquet().countNewRows({ file: forged, ...placement }), /number of rows|when it is decoded/)
  }
})

test('sizes in footers, pages, lists and deletion vectors are limited', () => {
  const emptyStructs = Buffer.concat([Buffer.from('59fc80808001', 'hex'), Buffer.alloc(2 * MiB + 1)])
  assert.throws(() => parseFooter(emptyStructs), { cause: new RangeError('thrift: too many structs') })

  assert.throws(() => plainBody(new Map([[2, i32Field(2 ** 31 - 1)]]), new Uint8Array(10), codecZstd), /page has more than/)

  const child = makeData({ type: new Null(), length: 3_000_000 })
  const list = makeData({ type: new List(new Field('item', child.type)), length: 1, valueOffsets: Int32Array.of(0, child.length), child })
  assert.throws(() => cellReader(new Vector([list]))(0), /more than \d+ items/)

  // One container with two runs, each over all of its rows.
  const runs = Buffer.from('d1d33964 0100000000000000 00000000 3b300000 01 0000ffff 0200 0000ffff 0000ffff'.replaceAll(' ', ''), 'hex')
  assert.throws(() => new DeletedRows(runs, 65_536), /names rows twice/)
})

test('rows that share a long entry of a dictionary count with its length', async () => {
  const { decodedBytes } = await new InlineParquet().countNewRows({ file: repeated('x'.repeat(10_000), 1000), ...placement })
  assert.ok(decodedBytes >= 10_000_000, `${decodedBytes} bytes`)
})

test('jobs on files of other programs that never end do not hold up other jobs', async t => {
  const workers = new ParquetWorkers({ threads: 1, jobsPerThread: 1, separatesForeignFiles: true })
  t.after(() => workers.close())
  const endless = assert.rejects(workers.countRows({ file: { size: 100, read: () => new Promise(() => undefined) } }), { kind: 'closed' })
  await workers.encode({ batches: [], fromOffset: 0, endOffset: 0, compression: 'none' })
  await workers.close()
  await endless
})

test('the memory of the Parquet library is limited, and no other WebAssembly memory', () => {
  parquetLibrary()
  assert.equal(new WebAssembly.Memory({ initial: 1 }).grow((1024 * MiB) / 65_536), 1)
  assert.throws(() => wasmMemory().grow((1024 * MiB) / 65_536), RangeError)
})

test('commits are limited, and large ones are parsed in turns', async () => {
  assert.throws(() => parseCommit(Buffer.alloc(2 * MiB, '\n'), 'commit'), /more than \d+ lines/)
  assert.throws(() => parseCommit(Buffer.alloc(9 * MiB, ' '), 'commit'), /a line has more than/)
  const adds = Array.from({ length: 20_000 }, (_, i) => fileOf(`${i}`, 1))
  let turns = 0
  const clock = { sleep: async () => void turns++ }
  assert.deepEqual((await parseCommitInSlices(encodeCommit({ adds }), 'commit', clock)).adds, adds)
  assert.ok(turns >= 4, `${turns} turns`)

  class Limited extends MemoryStore {
    override get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
      assert.notEqual(bytesMax, undefined, `${key} is read without a limit`)
      return super.get(key, bytesMax)
    }
  }
  const store = new Limited({ clock: new SimEnv(1).clock })
  const writer = new Writer(store)
  await writer.create()
  await writer.commit({ adds })
  const { snapshot } = await loadTable(store, clock, source, new InlineCheckpointEngine())
  assert.equal([...snapshot.allFiles()].length, adds.length)
})

test('links and pipes in the folder of a table lead nowhere', async t => {
  const root = await mkdtemp(join(tmpdir(), 'bayou-links-'))
  t.after(() => rm(root, { recursive: true }))
  const store = await openDirectoryStore(root, new SimEnv(1))
  for (const table of ['mine', 'secret']) await store.put(`topics/${table}/data`, [Uint8Array.of(1, 2)])
  await symlink('../secret/data', join(root, 'topics/mine/file'))
  await symlink('../secret', join(root, 'topics/mine/folder'))
  await symlink('secret', join(root, 'topics/moved'))
  execFileSync('mkfifo', [join(root, 'topics/mine/pipe')])

  for (const key of ['file', 'folder/data']) await assert.rejects(store.get(`topics/mine/${key}`), { kind: 'invalid' })
  assert.equal(await store.get('topics/mine/pipe'), null)
  assert.deepEqual(
    (await store.list('topics/mine/')).map(({ key }) => key),
    ['topics/mine/data'],
  )
  await store.delete(['topics/mine/folder/data'])
  assert.deepEqual(await store.get('topics/moved/data', 1), Uint8Array.of(1))
})
