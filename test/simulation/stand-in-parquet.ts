/**
 * A replacement for Parquet in runs that do not test it: the "file" is the record batches one after the other. It takes a fraction of the
 * time, so that more seeds can run; every third seed uses the real one. The leader epoch of a batch is its partition, or -1 in tables that
 * are partitioned by it.
 */
import {
  LOG_APPEND_TIME,
  attributes,
  isControl,
  iterateBatches,
  partitionLeaderEpoch,
  timestampTypeOf,
} from '../../protocol/records/batch.ts'
import type { TimestampType } from '../../protocol/records/batch.ts'
import { codecNumber } from '../../protocol/records/compression.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import type { DecodedRecord } from '../../protocol/records/record.ts'
import type { EngineDependencies } from '../../storage/engine/engine-dependencies.ts'
import { partBytes } from '../../storage/limits.ts'
import type { ParquetInput } from '../../storage/parquet/byte-source.ts'
import type { DecodedFile } from '../../storage/parquet/decode.ts'
import type { EncodedFile } from '../../storage/parquet/encode.ts'
import type { FileSlice } from '../../storage/parquet/file-slices.ts'
import { KeyOffsets } from '../../storage/parquet/key-offsets.ts'
import type { KeyMergedFile, SupersededRows } from '../../storage/parquet/merge-by-key.ts'
import { NEEDED, isCleared, timeOf } from '../../storage/parquet/needed-tombstones.ts'
import type { OffsetRange } from '../../storage/parquet/offset-range.ts'
import type { EncodeRequest, RequestOf } from '../../storage/parquet/parquet-codec.ts'
import type { WrittenFile } from '../../storage/parquet/topic-file-writer.ts'

type Codec = EngineDependencies['workers']

interface Row extends DecodedRecord {
  readonly type: TimestampType
  readonly partition: number
}

export class StandInParquet implements Codec {
  /** Its files have no maps. */
  async lacksLeaves(): Promise<boolean> {
    return false
  }

  async verify({ file }: RequestOf<'verify'>): Promise<boolean> {
    await rowsOfAll([file], undefined)
    return true
  }

  async encode(request: EncodeRequest): Promise<EncodedFile> {
    const batches = request.batches.values()
    const runs = request.runs ?? [{ ...request, partition: -1, batches: request.batches.length }]
    const rows = runs.flatMap(({ partition, fromOffset = 0, endOffset = Infinity, batches: count }) =>
      Array.from({ length: count }, () => batches.next().value!)
        .filter(batch => !isControl(attributes(batch, 0)))
        .flatMap(rowsOf)
        .filter(({ offset }) => offset >= fromOffset && offset < endOffset)
        .map(row => ({ ...row, partition })),
    )
    return { ...written(rows), unreadable: [] }
  }

  async decode(request: RequestOf<'decode'>): Promise<DecodedFile> {
    const { fromOffset, endOffset = Infinity, maxBytes, compression = 'none' } = request
    const files = Array.isArray(request.file) ? (request.file as readonly ParquetInput[]) : [request.file as ParquetInput]
    const rows = (await rowsOfAll(files, request.partitionColumn)).filter(({ offset }) => offset >= fromOffset && offset < endOffset)
    const batches: Uint8Array[] = []
    let bytes = 0
    for (let at = 0; at < rows.length;) {
      if (bytes >= maxBytes) return { batches, done: false }
      const end = Math.min(endOfBatch(rows, at), at + 50)
      batches.push(batchOf(rows.slice(at, end), codecNumber(compression === 'producer' ? 'none' : compression)))
      bytes += batches.at(-1)!.length
      at = end
    }
    return { batches, done: true }
  }

  decodeSlices({ file, slices }: RequestOf<'decodeSlices'>): Promise<DecodedFile[]> {
    return Promise.all(slices.map(slice => this.decode({ ...slice, file })))
  }

  async findTimes({ file, queries }: RequestOf<'findTimes'>): Promise<({ offset: number; timestampMs: number } | null)[]> {
    const bytes = await bytesOf(file)
    return await Promise.all(
      queries.map(async ({ time, fromOffset, partitionColumn }) => {
        const rows = (await rowsOfAll([bytes], partitionColumn)).filter(({ offset }) => offset >= fromOffset)
        const fromMs = time === 'newest' ? Math.max(...rows.map(({ timestamp }) => timestamp)) : time
        const row = rows.find(({ timestamp }) => timestamp >= fromMs)
        return row === undefined ? null : { offset: row.offset, timestampMs: row.timestamp }
      }),
    )
  }

  async offsetRange(request: RequestOf<'offsetRange'>): Promise<OffsetRange> {
    const rows = rowsOf(await bytesOf(request.file))
    const offsets = rows.map(({ offset }) => offset)
    const timestamps = rows.map(({ timestamp }) => timestamp)
    return {
      rows: rows.length,
      rowsWithoutOffset: 0,
      minOffset: Math.min(...offsets),
      maxOffset: Math.max(...offsets),
      minTimestampMs: Math.min(...timestamps),
      maxTimestampMs: Math.max(...timestamps),
      slices: slicesOf(rows),
    }
  }

  async mergeByOffset({ files, fromOffset = 0, partitionColumn }: RequestOf<'mergeByOffset'>): Promise<WrittenFile> {
    return written((await rowsOfAll(files, partitionColumn)).filter(({ offset }) => offset >= fromOffset))
  }

  /** Appended rows are simulated with real files, in test/storage/appended/. */
  countNewRows(): Promise<never> {
    return Promise.reject(new Error('the stand-in has no rows without an offset'))
  }

  numberRows(): Promise<never> {
    return this.countNewRows()
  }

  async mergeShared({
    files,
    blockPartitions,
    fromOffsets,
    droppedOnly = false,
  }: RequestOf<'mergeShared'>): Promise<readonly WrittenFile[]> {
    const blocks = new Map<number, Row[]>()
    for (const row of await rowsOfAll(files)) {
      if (row.offset < (fromOffsets?.get(row.partition) ?? 0) !== droppedOnly) continue
      const block = Math.floor(row.partition / blockPartitions)
      blocks.set(block, [...(blocks.get(block) ?? []), row])
    }
    return Array.from(blocks.values(), written)
  }

  async mergeBulk({ files, outputs, write }: RequestOf<'mergeBulk'>): Promise<void> {
    const rows = await rowsOfAll(files)
    for (const output of outputs) {
      const file = written(
        output.flatMap(({ partition, fromOffset, endOffset }) =>
          rows.filter(row => row.partition === partition && row.offset >= fromOffset && row.offset < endOffset),
        ),
      )
      const bytes = file.parquet?.[0] ?? new Uint8Array(0)
      for (let at = 0; at < bytes.length; at += partBytes) {
        const isLast = at + partBytes >= bytes.length
        await write({ bytes: bytes.slice(at, at + partBytes), ...(isLast && { ends: { ...file, parquet: null } }) })
      }
    }
  }

  async collectKeys({ files, keys, fromOffset, endOffset, partitionColumn }: RequestOf<'collectKeys'>): Promise<number> {
    const map = new KeyOffsets(keys)
    for (const { offset, key } of await rowsOfAll(files, partitionColumn)) {
      if (offset >= fromOffset && offset < endOffset && key !== null && !map.put(key, offset)) return offset
    }
    return endOffset
  }

  async searchTombstones(search: RequestOf<'searchTombstones'>): Promise<number> {
    const map = new KeyOffsets(search.keys)
    let count = 0
    for (const [index, file] of search.files.entries()) {
      for (const { key, value, timestamp, offset, partition } of await rowsOfAll([file])) {
        if (key === null || (value === null) !== (search.step === 'collect')) continue
        if (search.step === 'collect') {
          const { size } = map
          map.put(key, timeOf(timestamp))
          count += map.size - size
        } else if (isCleared(map, key)) {
          const isHistory = offset < (search.logStarts.get(search.about[index]!.partition ?? partition) ?? 0)
          if ((isHistory || timeOf(timestamp) <= map.get(key)) && map.put(key, NEEDED)) count++
        }
      }
    }
    return count
  }

  async countSuperseded(request: RequestOf<'countSuperseded'>): Promise<SupersededRows> {
    const { file, keys, fromOffset = 0, endOffset, cleared, withTombstones, partitionColumn } = request
    const map = new KeyOffsets(keys)
    const rows = (await rowsOfAll([file], partitionColumn)).filter(({ offset }) => offset >= fromOffset && offset < endOffset)
    const tombstones = withTombstones ? rows.filter(row => mayLeave(row, cleared)).length : null
    return { superseded: rows.filter(row => isSuperseded(row, map)).length, tombstones }
  }

  async mergeByKey(request: RequestOf<'mergeByKey'>): Promise<KeyMergedFile> {
    const { files, keys, fromOffset = 0, endOffset, cleared, dropTombstones, partitionColumn } = request
    const map = new KeyOffsets(keys)
    const rows = await rowsOfAll(files, partitionColumn)
    const kept = rows.filter(
      row => row.offset < fromOffset || row.offset >= endOffset || !(isSuperseded(row, map) || (dropTombstones && mayLeave(row, cleared))),
    )
    return { ...written(kept), dropped: rows.length - kept.length }
  }
}

function isSuperseded({ key, offset }: Row, map: KeyOffsets): boolean {
  return key !== null && map.get(key) > offset
}

function mayLeave({ key, value }: Row, cleared: SharedArrayBuffer | undefined): boolean {
  return key !== null && value === null && (cleared === undefined || isCleared(new KeyOffsets(cleared), key))
}

async function rowsOfAll(files: readonly ParquetInput[], partition?: number): Promise<Row[]> {
  const rows = (await Promise.all(files.map(bytesOf))).flatMap(rowsOf)
  return sorted(partition === undefined ? rows : rows.filter(row => row.partition === partition))
}

async function bytesOf(file: ParquetInput): Promise<Uint8Array> {
  return file instanceof Uint8Array ? file : await file.read(0, file.size)
}

function rowsOf(bytes: Uint8Array): Row[] {
  const rows: Row[] = []
  for (const { start } of iterateBatches(bytes)) {
    const type = timestampTypeOf(attributes(bytes, start))
    const partition = partitionLeaderEpoch(bytes, start)
    for (const record of recordsOf(bytes, start)) rows.push({ ...record, type, partition })
  }
  return rows
}

function sorted(rows: readonly Row[]): Row[] {
  return rows.toSorted((a, b) => a.partition - b.partition || a.offset - b.offset)
}

/** Rows of one batch have one partition and timestamp type, and with log append time one timestamp. */
function endOfBatch(rows: readonly Row[], at: number): number {
  const first = rows[at]!
  const isSame = (row: Row): boolean =>
    row.partition === first.partition && row.type === first.type && (row.type !== LOG_APPEND_TIME || row.timestamp === first.timestamp)
  let end = at + 1
  while (end < rows.length && isSame(rows[end]!)) end++
  return end
}

function batchOf(rows: readonly Row[], codec: number): Uint8Array {
  const { offset: baseOffset, partition: leaderEpoch } = rows[0]!
  return encodeBatch({ baseOffset, leaderEpoch, codec, timestampType: rows[0]!.type, records: rows })
}

function slicesOf(rows: readonly Row[]): FileSlice[] {
  const partitions = [...new Set(rows.map(({ partition }) => partition))].filter(partition => partition >= 0).sort((a, b) => a - b)
  return partitions.map(partition => {
    const own = rows.filter(row => row.partition === partition)
    const times = own.map(({ timestamp }) => timestamp).filter(timestamp => timestamp !== -1)
    return {
      partition,
      rows: own.length,
      firstOffset: own[0]!.offset,
      lastOffset: own.at(-1)!.offset,
      payloadBytes: own.length * 100,
      nullValues: own.filter(({ value }) => value === null).length,
      timestamps: times.length === 0 ? null : { minMs: Math.min(...times), maxMs: Math.max(...times) },
    }
  })
}

function written(rows: readonly Row[]): WrittenFile {
  const chunks: Uint8Array[] = []
  for (let at = 0; at < rows.length;) {
    const end = endOfBatch(rows, at)
    chunks.push(batchOf(rows.slice(at, end), 0))
    at = end
  }
  const times = rows.map(({ timestamp }) => timestamp).filter(timestamp => timestamp !== -1)
  const count = (has: (row: Row) => boolean): number => rows.filter(row => !has(row)).length
  return {
    parquet: rows.length === 0 ? null : [new Uint8Array(Buffer.concat(chunks))],
    rows: rows.length,
    unpackedBytes: chunks.reduce((sum, chunk) => sum + chunk.length, 0),
    minOffset: rows.length === 0 ? -1 : Math.min(...rows.map(({ offset }) => offset)),
    maxOffset: rows.length === 0 ? -1 : Math.max(...rows.map(({ offset }) => offset)),
    minTimestampMicros: times.length === 0 ? null : Math.min(...times) * 1000,
    maxTimestampMicros: times.length === 0 ? null : Math.max(...times) * 1000,
    nullCounts: {
      offset: 0,
      timestamp: rows.length - times.length,
      timestampType: 0,
      key: count(({ key }) => key !== null),
      value: count(({ value }) => value !== null),
      headers: 0,
    },
    slices: slicesOf(rows),
  }
}
