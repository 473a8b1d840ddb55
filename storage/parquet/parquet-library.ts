/**
 * The only file that touches parquet-wasm; `library-on-demand.ts` loads it. Everything is synchronous and blocks the thread for as long as
 * it takes, so it runs in a worker (`parquet-worker.ts`).
 *
 * The asynchronous calls of the library are avoided on purpose: inside them an error of the source becomes a panic, and an error while
 * writing is dropped. `footer.ts` does what they are meant for: it reads by ranges and writes row group after row group.
 */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { Compression, Table, WriterPropertiesBuilder, initSync, readParquet, wasmMemory, writeParquet } from 'parquet-wasm/esm'
import type { ReaderOptions, RecordBatch } from 'parquet-wasm/esm'
import { messageOf } from '../tasks/message-of.ts'
import { columnViews } from './arrow-views.ts'
import type { ColumnView } from './arrow-views.ts'
import { ParquetFormatError, isLibraryTrap } from './errors.ts'
import { withSmallMiniblocks } from './format/small-miniblocks.ts'
import { withMemoryMax } from './wasm-memory.ts'

/** A Parquet file of some kilobytes can decode to gigabytes. The library traps beyond this, and its thread is replaced. */
const memoryBytesMax = 1024 * 1024 * 1024

const binary = readFileSync(createRequire(import.meta.url).resolve('parquet-wasm/esm/parquet_wasm_bg.wasm'))
initSync({ module: withMemoryMax(binary, memoryBytesMax) })

/** Codecs of Parquet pages that every reader of Delta tables knows. */
export type ParquetCompression = 'none' | 'snappy' | 'gzip' | 'lz4' | 'zstd'

const codecs: Readonly<Record<ParquetCompression, Compression>> = {
  none: Compression.UNCOMPRESSED,
  snappy: Compression.SNAPPY,
  gzip: Compression.GZIP,
  lz4: Compression.LZ4_RAW,
  zstd: Compression.ZSTD,
}

const createdBy = 'bayou'
/** If the library traps although it had at most this much memory before the read, the file is at fault: a new thread would trap too. */
const freshMemoryBytesMax = 128 * 1024 * 1024

/** Any Arrow IPC stream as a Parquet file. */
export function writeTable(ipc: Uint8Array, compression: ParquetCompression, rowGroupRows: number): Uint8Array {
  const properties = new WriterPropertiesBuilder()
    .setCreatedBy(createdBy)
    .setCompression(codecs[compression])
    .setMaxRowGroupSize(rowGroupRows)
    .build()
  // The call consumes both arguments, even if it fails.
  return writeParquet(Table.fromIPCStream(ipc), properties)
}

function read(file: Uint8Array, options: ReaderOptions, isRewritten = false): Table {
  const hadRoom = libraryMemoryBytes() <= freshMemoryBytesMax
  try {
    return readParquet(file, options)
  } catch (cause) {
    if (!isRewritten && messageOf(cause).includes('cannot skip miniblock')) return read(withSmallMiniblocks(file), options, true)
    if (isLibraryTrap(cause) && !(hadRoom && (cause as Error).name === 'RuntimeError')) throw cause
    const reason = isLibraryTrap(cause)
      ? 'it is damaged, or its rows are too large'
      : cause instanceof Error
        ? cause.message
        : String(cause)
    throw new ParquetFormatError(`unreadable Parquet file: ${reason}`, { cause })
  }
}

/** Rows [start, start + count) of a file. */
export interface RowSpan {
  readonly start: number
  readonly count: number
}

/** A Parquet file, or some of its rows, as an Arrow IPC stream. */
export function readTable(file: Uint8Array, span?: RowSpan): Uint8Array {
  return read(file, span === undefined ? {} : { batchSize: Math.max(1, span.count), offset: span.start, limit: span.count }).intoIPCStream()
}

/**
 * Calls `visit` with the columns of some rows of a file. They come in one piece unless the library sees a reason to split them;
 * pieces are in file order. The views are valid during the call only, and `visit` must not call the library.
 */
export function readColumns(
  file: Uint8Array,
  span: RowSpan,
  visit: (columns: ReadonlyMap<string, ColumnView>, rows: number) => void,
): void {
  const table = read(file, { batchSize: Math.max(1, span.count), offset: span.start, limit: span.count })
  let batches: RecordBatch[]
  try {
    batches = table.recordBatches()
  } finally {
    table.free()
  }
  let taken = 0
  try {
    for (const batch of batches) {
      const rows = batch.numRows
      taken++
      // Consumes the batch; the exported structs own the arrays from here on.
      const exported = exportOf(batch)
      try {
        visit(columnViews(wasmMemory().buffer, exported.arrayAddr(), exported.schemaAddr()), rows)
      } finally {
        exported.free()
      }
    }
  } finally {
    for (const batch of batches.slice(taken)) batch.free()
  }
}

/** Exports a batch through Arrow's C data interface. Throws ParquetFormatError for column names that a C string cannot hold. */
function exportOf(batch: RecordBatch): ReturnType<RecordBatch['intoFFI']> {
  try {
    return batch.intoFFI()
  } catch (cause) {
    if (isLibraryTrap(cause)) throw cause
    throw new ParquetFormatError(`unreadable Parquet file: ${messageOf(cause)}`, { cause })
  }
}

/** Bytes that the library's memory has grown to. It never shrinks. */
export function libraryMemoryBytes(): number {
  return wasmMemory().buffer.byteLength
}
