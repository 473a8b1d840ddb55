/** Reads what the catalog publishes, with `avsc`'s own decoder of containers. */
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import avsc from 'avsc'
import type { TableMetadata } from '../../storage/iceberg/metadata.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { ofKind } from '../../storage/parquet/arrow-views.ts'
import { excerpt, footerOf } from '../../storage/parquet/format/footer.ts'
import { readColumns } from '../../storage/parquet/parquet-library.ts'

export interface DataFile {
  readonly content: number
  readonly file_path: string
  readonly record_count: number
  readonly partition: { readonly partition?: number | null }
  readonly lower_bounds: readonly { readonly key: number; readonly value: Buffer }[]
}

export async function readAvro<T>(store: ObjectStore, url: string): Promise<T[]> {
  const bytes = await store.get(url.slice(url.search(/(topics|current|views)\//)))
  assert.ok(bytes !== null, `${url} is missing`)
  return await Readable.from([Buffer.from(bytes)])
    .pipe(new avsc.streams.BlockDecoder())
    .toArray()
}

/** The data files and delete files of a snapshot; by default of the current one. */
export async function filesOf(store: ObjectStore, { snapshots }: TableMetadata, snapshot = snapshots.at(-1)!): Promise<DataFile[]> {
  const manifests = await readAvro<{ manifest_path: string }>(store, snapshot['manifest-list'])
  const entries = await Promise.all(manifests.map(({ manifest_path: url }) => readAvro<{ data_file: DataFile }>(store, url)))
  return entries.flat().map(({ data_file: file }) => file)
}

export async function rowsOf(store: ObjectStore, metadata: TableMetadata): Promise<number> {
  return (await filesOf(store, metadata)).reduce((rows, file) => rows + (file.content === 0 ? 1 : -1) * file.record_count, 0)
}

/** What a delete file names. */
export async function positionsOf(store: ObjectStore, { file_path: url, record_count: count }: DataFile): Promise<number[]> {
  const bytes = (await store.get(url.slice(url.search(/(topics|current)\//))))!
  const footer = footerOf(bytes)
  const file = excerpt(footer, footer.rowGroups, new Set(['pos']), chunk => bytes.subarray(chunk.start, chunk.end))
  const positions: number[] = []
  readColumns(file, { start: 0, count }, (columns, rows) => {
    for (let at = 0; at < rows; at++) positions.push(ofKind(columns, 'pos', 'integer').words[2 * at]!)
  })
  return positions
}
