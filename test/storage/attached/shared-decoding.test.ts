/** The partitions of an attached topic share the decoding of their rows, and each gets its own records whatever the others read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { AttachedReads } from '../../../storage/attached/attached-reads.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { partitionOfKey } from '../../../storage/parquet/foreign/partitioner.ts'
import { releaseAll } from '../../../storage/partition/batch-memory.ts'
import type { BatchMemory } from '../../../storage/partition/batch-memory.ts'
import { ChunkCache } from '../../../storage/partition/chunk-cache.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { RowTable } from './row-table.ts'
import { attachedTable, parquet } from './support.ts'

const count = 4
const rows = Array.from({ length: 8000 }, (_, n) => `${'abcdefghijklmnop'[n % 16]}${n}`)
const offsetsOf = (number: number): number[] =>
  rows.flatMap((row, n) => (partitionOfKey(Buffer.from(row[0]!), count) === number ? [n] : []))

/** Consumes the partitions of each list at the same time, and returns the number of rows that were decoded. */
async function decodedRows(cacheBytes: number, ...turns: (readonly number[])[]): Promise<number> {
  const env = new SimEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const table = attachedTable(store, env, { key: 'k' }, { partitions: count })
  let decoded = 0
  const rowsAsRecords: typeof parquet.rowsAsRecords = async request => {
    const records = await parquet.rowsAsRecords({ ...request, endOffset: Math.min(request.endOffset, request.fromOffset + 4000) })
    decoded += records.next - request.fromOffset
    return records
  }
  const reads = new AttachedReads({ store, parquet: { ...parquet, rowsAsRecords }, cache: new ChunkCache(cacheBytes) })
  const consume = async (number: number): Promise<void> => {
    const found: number[] = []
    for (let from = 0; from < table.end;) {
      const held: BatchMemory[] = []
      const { batches, next } = await reads.read(table, { number, count }, from, table.end, Infinity, held)
      for (const { offset, value } of batches.flatMap(batch => recordsOf(batch))) {
        assert.equal(Buffer.from(value!).toString(), `{"k":"${rows[offset]![0]}","n":${offset},"day":"x"}`)
        found.push(offset)
      }
      releaseAll(held)
      from = next
    }
    assert.deepEqual(found, offsetsOf(number))
  }
  const run = async (): Promise<void> => {
    const writer = new RowTable(store)
    await writer.create()
    await writer.append(...rows)
    await table.open()
    await table.poll()
    for (const turn of turns) await Promise.all(turn.map(consume))
  }
  await env.run(run())
  return decoded
}

test('partitions that are read together decode each row once', async () => {
  assert.equal(await decodedRows(1e6, [0, 1, 2, 3, 3]), rows.length)
})

test('a partition that is read alone is soon decoded alone', async () => {
  assert.equal(await decodedRows(1e6, [0], [1]), 1.5 * rows.length)
})

test('records are right if the cache cannot hold what was decoded for other partitions', async () => {
  for (const cacheBytes of [0, 60_000]) await decodedRows(cacheBytes, [0, 1], [3, 2, 0])
})
