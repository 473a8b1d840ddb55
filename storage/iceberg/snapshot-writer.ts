/** Writes the manifests, delete files and manifest list of one snapshot. What the snapshot before has written is used again. */
import { createHash } from 'node:crypto'
import { atOnce } from '../at-once.ts'
import { areAllCurrent } from '../current/current-rows.ts'
import type { CurrentFiles, FileRows } from '../current/current-rows.ts'
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { isLasting } from '../delta/locate-files.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { TableState } from '../delta/table-state.ts'
import type { Env } from '../env.ts'
import { JobFailedError } from '../job-thread.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { digits20 } from '../paths.ts'
import type { Turns } from '../turns.ts'
import { NotIcebergError } from './errors.ts'
import { hashOf } from './file-groups.ts'
import type { FileGroup } from './file-groups.ts'
import { encodeManifest, encodeManifestList } from './manifests.ts'
import type { Bound, Content, ListedManifest, ManifestEntry } from './manifests.ts'
import type { IcebergSnapshot, Part, TableShape } from './metadata.ts'
import { filePathFieldId } from './position-deletes.ts'
import type { DeleteFile, DeletesJob } from './position-deletes.ts'

export interface WriterDependencies {
  readonly store: ObjectStore
  readonly env: Env
  readonly parquet: Pick<ParquetCodec, 'countRows'>
  readonly encodeDeletes: (job: DeletesJob) => Promise<DeleteFile>
}

export interface SnapshotPlan {
  /** Of the publication. */
  readonly number: number
  readonly timestampMs: number
  /** Of the table's folder. */
  readonly url: string
  /** One of `icebergFolders`. */
  readonly folder: string
  readonly state: TableState
  readonly groups: readonly FileGroup[]
  /** Null if the snapshot has all rows of the table. */
  readonly current: CurrentFiles | null
  readonly shape: TableShape
  readonly reusable: Readonly<Record<string, Part>>
}

const FILES_AT_ONCE = 8
const GROUPS_AT_ONCE = 4
/** Rows of a data file for which `current` has one delete file: less than `deletedRowsMax`, and divisible by 8. */
const RANGE_ROWS = 4_000_000
/** Of files whose log has no statistics. */
const countedRows = new WeakMap<TableFile, number>()

export class SnapshotWriter {
  /** See `Publication`. */
  readonly parts: Record<string, Part> = {}
  readonly #deps: WriterDependencies
  readonly #plan: SnapshotPlan
  readonly #turns: Turns
  /** By key. */
  readonly #puts = new Map<string, Promise<void>>()
  #isDiscarded = false
  /** Of the columns that have bounds; undefined for one that another writer has dropped or changed. */
  readonly #ids: Readonly<Record<'partition' | 'offset' | 'timestamp', number | undefined>>

  constructor(deps: WriterDependencies, plan: SnapshotPlan, turns: Turns) {
    this.#deps = deps
    this.#plan = plan
    this.#turns = turns
    const idOf = (name: string, type: string): number | undefined =>
      plan.shape.schema.fields.find(field => field.name === name && field.type === type)?.id
    this.#ids = { partition: idOf('partition', 'int'), offset: idOf('offset', 'long'), timestamp: idOf('timestamp', 'timestamptz') }
  }

  /** Throws StoreError, DeltaError and NotIcebergError. */
  async write(): Promise<IcebergSnapshot> {
    const { number, timestampMs, state, groups, shape } = this.#plan
    const written = new Map<FileGroup, ListedManifest[]>()
    await atOnce(GROUPS_AT_ONCE, groups, async group => void written.set(group, await this.#manifestsOf(group)))
    const manifests = groups.flatMap(group => written.get(group)!)
    const id = 1 + Math.floor(this.#deps.env.random() * 2 ** 52)
    const list = await this.#part(hashOf(number, id), 'list.avro', async () => ({
      body: await encodeManifestList(manifests, shape.spec, id, number, this.#turns),
      rows: 0,
    }))
    const total = (content: Content, field: 'files' | 'rows'): string =>
      String(manifests.reduce((sum, manifest) => sum + (manifest.content === content ? manifest[field] : 0), 0))
    return {
      'snapshot-id': id,
      'sequence-number': number,
      'timestamp-ms': timestampMs,
      'manifest-list': this.#urlOf(list),
      'schema-id': shape.schema['schema-id'],
      summary: {
        operation: 'overwrite',
        'total-records': total('data', 'rows'),
        'total-files-size': String(groups.reduce((sum, { bytes }) => sum + bytes, 0)),
        'total-data-files': total('data', 'files'),
        'total-delete-files': total('deletes', 'files'),
        'total-position-deletes': total('deletes', 'rows'),
        'total-equality-deletes': '0',
        'delta-version': String(state.version),
        'published-ms': String(timestampMs),
      },
    }
  }

  /** Deletes what was written, if no metadata will refer to it. Otherwise each load of a refused table would leave objects. Throws StoreError. */
  async discard(): Promise<void> {
    this.#isDiscarded = true
    await Promise.allSettled(this.#puts.values())
    if (this.#puts.size > 0) await this.#deps.store.delete([...this.#puts.keys()])
  }

  async #manifestsOf({ files, hash, withVector }: FileGroup): Promise<ListedManifest[]> {
    const data = await this.#manifest('data', hash, files.length, () => this.#entries(files, async file => [await this.#dataEntry(file)]))
    const candidates = this.#plan.current === null ? withVector : files
    const deletes = await this.#entries(candidates, file => this.#deleteEntries(file))
    if (deletes.length === 0) return [data]
    return [data, await this.#manifest('deletes', hashOf(deletes.map(({ url }) => url)), deletes.length, async () => deletes)]
  }

  async #manifest(content: Content, hash: string, files: number, entriesOf: () => Promise<ManifestEntry[]>): Promise<ListedManifest> {
    const { url, shape } = this.#plan
    const part = await this.#part(hashOf(content, hash, url, this.#ids, shape.spec), 'manifest.avro', async () => {
      const entries = await entriesOf()
      return { body: await encodeManifest(content, entries, shape, this.#turns), rows: entries.reduce((sum, { rows }) => sum + rows, 0) }
    })
    return { url: this.#urlOf(part), bytes: part.bytes, content, files, rows: part.rows }
  }

  async #entries(files: readonly TableFile[], entriesOf: (file: TableFile) => Promise<ManifestEntry[]>): Promise<ManifestEntry[]> {
    const entries = new Map<TableFile, ManifestEntry[]>()
    await atOnce(FILES_AT_ONCE, files, async file => {
      if (this.#turns.isOver) await this.#turns.next()
      entries.set(file, await entriesOf(file))
    })
    return files.flatMap(file => entries.get(file)!)
  }

  async #dataEntry(file: TableFile): Promise<ManifestEntry> {
    const rows = file.records ?? (await this.#countRows(file))
    const bounds = file.isMisstated ? [] : this.#boundsOf(file)
    return { url: `${this.#plan.url}/${file.key}`, bytes: file.objectBytes, rows, partition: partitionValueOf(file), bounds }
  }

  #boundsOf(file: TableFile): Bound[] {
    const bounds: Bound[] = []
    const add = (id: number | undefined, bytes: number, lower: bigint, upper: bigint): void => {
      if (id !== undefined) bounds.push({ id, lower: littleEndian(lower, bytes), upper: littleEndian(upper, bytes) })
    }
    const { partition, range, minTimestampMs, maxTimestampMs } = file
    const span = partition === null ? this.#plan.state.partitionSpan(file) : { first: partition, last: partition }
    // The partitions are known only of rows that have offsets.
    if (span !== undefined && range.kind === 'known' && file.nullOffsets === 0)
      add(this.#ids.partition, 4, BigInt(span.first), BigInt(span.last))
    if (range.kind === 'known') add(this.#ids.offset, 8, BigInt(range.first), BigInt(range.last))
    if (isTime(minTimestampMs) && isTime(maxTimestampMs))
      add(this.#ids.timestamp, 8, BigInt(minTimestampMs) * 1000n - 999n, BigInt(maxTimestampMs) * 1000n + 999n)
    return bounds
  }

  async #deleteEntries(file: TableFile): Promise<ManifestEntry[]> {
    const { current, state } = this.#plan
    const { deletionVector } = file
    if (current !== null) return await this.#outdatedEntries(file, current.get(file)!)
    if (deletionVector === null || deletionVector.cardinality === 0) return []
    const entry = await this.#deleteEntry(file, deletionVector, async url => {
      const vector = (await readDeletionVector(this.#deps.store, state.location, deletionVector)) ?? gone(file)
      return { url, vector: Uint8Array.from(vector), rows: file.records ?? (await this.#countRows(file)) }
    })
    return [entry]
  }

  /** For the rows that are not current, which include those of a deletion vector. */
  async #outdatedEntries(file: TableFile, all: FileRows): Promise<ManifestEntry[]> {
    const entries: ManifestEntry[] = []
    for (let first = 0; first < all.rows; first += RANGE_ROWS) {
      const rows = Math.min(RANGE_ROWS, all.rows - first)
      const bits = all.bits.subarray(first / 8, (first + RANGE_ROWS) / 8)
      if (areAllCurrent({ rows, bits })) continue
      const content = [first, createHash('sha256').update(bits).digest('base64url')]
      entries.push(await this.#deleteEntry(file, content, async url => ({ url, rows, first, bits: bits.slice() })))
    }
    return entries
  }

  /** `content` tells the delete files of a data file apart. */
  async #deleteEntry(file: TableFile, content: unknown, jobOf: (url: string) => Promise<DeletesJob>): Promise<ManifestEntry> {
    const url = `${this.#plan.url}/${file.key}`
    const part = await this.#part(hashOf(url, content), 'deletes.parquet', async () => {
      const { parquet, rows } = await this.#deps.encodeDeletes(await jobOf(url)).catch((error: unknown) => {
        throw error instanceof JobFailedError ? new NotIcebergError(`the deletion vector of ${file.path}: ${error.message}`) : error
      })
      return { body: parquet, rows }
    })
    // Equal bounds tell readers to which data file the positions belong.
    const bounds = [{ id: filePathFieldId, lower: Buffer.from(url), upper: Buffer.from(url) }]
    return { url: this.#urlOf(part), bytes: part.bytes, rows: part.rows, partition: partitionValueOf(file), bounds }
  }

  async #countRows(file: TableFile): Promise<number> {
    const { store, parquet } = this.#deps
    const key = `${this.#plan.state.location}/${file.key}`
    const read = async (start: number, end: number): Promise<Uint8Array> => (await store.getRange(key, start, end)) ?? gone(file)
    try {
      if (!countedRows.has(file)) countedRows.set(file, await parquet.countRows({ file: { size: file.objectBytes, read } }))
      return countedRows.get(file)!
    } catch (error) {
      throw isLasting(error) ? new NotIcebergError(`its file ${file.path} cannot be read: ${(error as Error).message}`) : error
    }
  }

  /** The name begins with the number of the publication, for the clean-up, and is never used again. */
  async #part(hash: string, kind: string, encode: () => Promise<{ readonly body: Uint8Array; readonly rows: number }>): Promise<Part> {
    const { reusable, number, state, folder } = this.#plan
    const known = reusable[hash]
    if (known !== undefined) return (this.parts[hash] = known)
    const { body, rows } = await encode()
    const name = `${digits20(number)}-${this.#deps.env.uuid()}-${kind}`
    const key = `${state.location}/${folder}/${name}`
    if (this.#isDiscarded) throw new StoreError('unavailable', 'the snapshot was given up')
    this.#puts.set(key, this.#deps.store.put(key, [body]))
    await this.#puts.get(key)
    return (this.parts[hash] = { name, bytes: body.length, rows })
  }

  #urlOf({ name }: Part): string {
    return `${this.#plan.url}/${this.#plan.folder}/${name}`
  }
}

function partitionValueOf({ partitionValues }: TableFile): number | null {
  const value = partitionValues['partition'] ?? ''
  return /^-?\d+$/.test(value) && Math.abs(Number(value)) < 2 ** 31 ? Number(value) : null
}

function isTime(ms: number | undefined): ms is number {
  return Number.isSafeInteger(ms)
}

function littleEndian(value: bigint, bytes: number): Buffer {
  const buffer = Buffer.allocUnsafe(8)
  buffer.writeBigInt64LE(value)
  return buffer.subarray(0, bytes)
}

function gone(file: TableFile): never {
  throw new StoreError('unavailable', `${file.path} or its deletion vector is not in the store`)
}
