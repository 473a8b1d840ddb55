/** Data files as flushes and merges write them, and what a replay, a merge and the doctor make of one after a bit has flipped. */
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { isLasting } from '../../../storage/delta/locate-files.ts'
import { GrowingColumns, encodeGrowing } from '../../../storage/flush/growing-columns.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { pagesOf } from '../../../storage/parquet/format/page-codec.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { plainFile } from './sample-records.ts'

export const parquet = new InlineParquet()
export const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n)
const PARTITIONS = [0, 1]
const ROWS = 24

function recordOf(n) {
  const who = { name: `user ${(n * 7919) % 1000}`, ...(n % 3 === 0 && { vip: n % 2 === 0 }) }
  const items = range(n % 3).map(at => ({ sku: `s${at}`, price: n + 0.5 }))
  const event = { id: n * 1_000_003, status: ['new', 'paid'][n % 2], at: new Date(1.7e12 + n * 999).toISOString(), who, items }
  const value = n % 11 === 10 ? null : Buffer.from(n % 13 === 12 ? `no JSON ${n}` : JSON.stringify(event))
  const headers = n % 4 === 0 ? [{ key: Buffer.from('trace'), value: Buffer.from(`t${n}`) }] : []
  return { timestamp: 1.7e12 + n * 37, key: n % 5 === 0 ? null : Buffer.from(`k${n}`), value, headers }
}

/** A flush of two partitions. With `isKept`, its row groups are large enough for merges to keep them. */
export async function sampleFile({ isTyped = true, isKept = true, compression = 'zstd', from = 0 } = {}) {
  const layout = { compression, fieldIds: true, ...(isKept && { rowGroupRows: ROWS }) }
  const batches = PARTITIONS.map(partition => encodeBatch({ baseOffset: from, records: range(ROWS, from + 100 * partition).map(recordOf) }))
  const runs = PARTITIONS.map(partition => ({ partition, batches: 1 }))
  const encode = values => parquet.encode({ ...layout, batches, runs, ...(values && { values }) })
  const encoding = { config: { format: 'auto', columnsMax: 50 }, columns: new GrowingColumns(() => [], 0), lookups: null }
  return { layout, file: joinBody((await (isTyped ? encodeGrowing(encoding, encode) : encode())).parquet) }
}

export async function merged({ layout, file }) {
  const [result] = await parquet.mergeShared({ ...layout, files: [file], blockPartitions: Infinity })
  return { layout, file: joinBody(result.parquet) }
}

/** The records of each partition, from the beginning and from the middle. */
export async function replayed(file) {
  const records = []
  for (const partitionColumn of PARTITIONS)
    for (const fromOffset of [0, ROWS / 2])
      records.push(plainFile(await parquet.decode({ file, partitionColumn, fromOffset, maxBytes: 1 << 30 })))
  return records
}

/** The positions of the bytes in each part of a file. */
export function partsOf(file) {
  const parts = { 'page headers': [], 'page bodies': [], footer: [] }
  let at = 4
  for (const { start, end } of footerOf(file).rowGroups.flatMap(({ chunks }) => chunks)) {
    for (const { body, originalBytes } of pagesOf(file.subarray(start, end))) {
      parts['page headers'].push(...range(originalBytes - body.length, at))
      at += originalBytes
      parts['page bodies'].push(...range(body.length, at - body.length))
    }
  }
  return { ...parts, footer: range(file.length - at, at) }
}

export function flipped(file, at, bit) {
  const copy = Uint8Array.from(file)
  copy[at] ^= 1 << bit
  return copy
}

const REFUSED = Symbol('refused')
const orRefused = attempt => attempt.catch(error => (isLasting(error) ? REFUSED : Promise.reject(error)))

/** Returns `harmless` or `reported`. Fails if a record has changed, or if the doctor does not report what a replay or a merge refuses. */
export async function outcomeOf({ layout, file }, expected, where) {
  const replay = await orRefused(replayed(file))
  const merge = await orRefused(merged({ layout, file }))
  const afterMerge = merge === REFUSED ? REFUSED : await replayed(merge.file)
  assert.ok(replay === REFUSED || isDeepStrictEqual(replay, expected), `${where}: a replay gives other records`)
  assert.ok(afterMerge === REFUSED || isDeepStrictEqual(afterMerge, expected), `${where}: a merge writes other records`)
  const verdict = await orRefused(parquet.verify({ file, isOwn: false, hasRecords: true }))
  assert.ok(verdict === REFUSED || (replay !== REFUSED && merge !== REFUSED), `${where}: the doctor misses it`)
  return verdict === REFUSED ? 'reported' : 'harmless'
}
