/**
 * Writes the manifests, delete files and manifest lists of one publication, which is one numbered Iceberg metadata file of a table. Reuses
 * the objects of the previous publication where possible.
 *
 * Each *step* of the plan's history becomes one snapshot. A step has either the files added since the previous snapshot, or all files of
 * the table, divided into groups with one data manifest each.
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { isLasting } from '../delta/locate-files.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { TableState } from '../delta/table-state.ts'
import type { Env } from '../env.ts'
import { JobFailedError } from '../threads/job-thread.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { digits20, icebergFolders } from '../paths.ts'
import type { TimeSlice } from '../tasks/time-slices.ts'
import { metricsOf } from './column-metrics.ts'
import { NotIcebergError } from './errors.ts'
import { hashOf } from './file-groups.ts'
import type { FileGroup } from './file-groups.ts'
import type { Files, History, SnapshotStep } from './history.ts'
import { encodeManifest, encodeManifestList } from './manifests.ts'
import type { Content, ListedManifest, ManifestEntry } from './manifests.ts'
import type { IcebergSnapshot, Part, Publication, TableShape } from './metadata.ts'
import { filePathFieldId } from './position-deletes.ts'
import type { DeleteFile, DeletesJob } from './position-deletes.ts'

export interface WriterDependencies {
  readonly store: ObjectStore
  readonly env: Env
  readonly parquet: Pick<ParquetCodec, 'countRows'>
  readonly encodeDeletes: (job: DeletesJob) => Promise<DeleteFile>
}

export interface SnapshotPlan {
  /** The number of the publication. */
  readonly number: number
  /** The URL of the table's folder. */
  readonly url: string
  readonly state: TableState
  readonly history: History
  readonly before: Publication | null
  /** Whether the first step follows the current snapshot of `before`. */
  readonly hasParent: boolean
  readonly shape: TableShape
}

export interface WrittenSnapshots {
  readonly snapshots: readonly IcebergSnapshot[]
  /**
   * The objects and manifests of the last snapshot, and how many of these manifests hold the files of one append instead of a group. The
   * publication stores them for the next one.
   */
  readonly last: Required<Pick<Publication['bayou'], 'parts' | 'manifests' | 'appendedManifests'>>
}

type Manifest = Omit<ListedManifest, 'snapshotId' | 'sequenceNumber'>

const FILES_AT_ONCE = 8
const GROUPS_AT_ONCE = 4
const STEPS_AT_ONCE = 8
/** Caches the row counts of files that have no statistics in the Delta log. */
const countedRows = new WeakMap<TableFile, number>()

export class SnapshotWriter {
  readonly #deps: WriterDependencies
  readonly #plan: SnapshotPlan
  readonly #timeSlice: TimeSlice
  /** The objects written or reusable so far, by a hash of what they describe. */
  readonly #parts: Map<string, Part>
  /** The URLs of the delete files in each delete manifest, by the manifest's URL. */
  readonly #deleteFiles = new Map<string, readonly string[]>()
  /** The writes of this publication, by object key. */
  readonly #puts = new Map<string, Promise<void>>()
  #isDiscarded = false

  constructor(deps: WriterDependencies, plan: SnapshotPlan, timeSlice: TimeSlice) {
    this.#deps = deps
    this.#plan = plan
    this.#timeSlice = timeSlice
    // Manifests are reused only if the columns keep their types, because their bounds are encoded by type.
    this.#parts = new Map(Object.entries(plan.shape.continues ? (plan.before?.bayou.parts ?? {}) : {}))
  }

  /** Throws StoreError, DeltaError and NotIcebergError. */
  async write(): Promise<WrittenSnapshots> {
    const { history, before, hasParent, shape } = this.#plan
    const own = await this.#manifestsOfSteps(history.steps)
    // A snapshot that removes rows lists all its files as added and none as removed, which would mislead a changelog scan. It gets an empty
    // delete manifest, across which Iceberg refuses such a scan.
    const removesRows = ({ operation }: SnapshotStep): boolean => hasParent && (operation === 'delete' || operation === 'overwrite')
    const noDeletes = history.steps.some(removesRows) ? await this.#manifest('deletes', hashOf([]), 0, async () => []) : null
    let previous = before?.snapshots.at(-1)
    let { manifests = [], appendedManifests = 0 } = before?.bayou ?? {}
    const planned = history.steps.map((step, at) => {
      const [id, sequenceNumber] = [1 + Math.floor(this.#deps.env.random() * 2 ** 52), (previous?.['sequence-number'] ?? 0) + 1]
      const added = own.get(step)!.map(manifest => ({ ...manifest, snapshotId: id, sequenceNumber }))
      manifests = 'added' in step ? [...manifests, ...added] : added
      appendedManifests = 'added' in step ? appendedManifests + 1 : 0
      const snapshot = {
        'snapshot-id': id,
        ...((hasParent || at > 0) && { 'parent-snapshot-id': previous!['snapshot-id'] }),
        'sequence-number': sequenceNumber,
        // Readers refuse a history that goes back in time, and clocks of brokers differ.
        'timestamp-ms': Math.max(step.timeMs, (previous?.['timestamp-ms'] ?? 0) + 1),
        'manifest-list': '',
        'schema-id': shape.schema['schema-id'],
        summary: this.#summaryOf(step, added, manifests, previous),
      }
      previous = snapshot
      return { snapshot, manifests: removesRows(step) ? [...manifests, { ...noDeletes!, snapshotId: id, sequenceNumber }] : manifests }
    })
    await atOnce(STEPS_AT_ONCE, planned, async ({ snapshot, manifests: listed }) => {
      const { 'snapshot-id': id, 'sequence-number': number } = snapshot
      const encode = async () => ({ body: await encodeManifestList(listed, shape.spec, id, number, this.#timeSlice), rows: 0 })
      snapshot['manifest-list'] = this.#urlOf(await this.#part(hashOf(number, id), 'list.avro', encode))
    })
    const parts = this.#partsOf(previous!, planned.at(-1)!.manifests)
    return { snapshots: planned.map(({ snapshot }) => snapshot), last: { parts, manifests, appendedManifests } }
  }

  /** Deletes what was written, if no metadata will refer to it. Otherwise each load of a refused table would leave objects. Throws StoreError. */
  async discard(): Promise<void> {
    this.#isDiscarded = true
    await Promise.allSettled(this.#puts.values())
    if (this.#puts.size > 0) await this.#deps.store.delete([...this.#puts.keys()])
  }

  async #manifestsOfSteps(steps: readonly SnapshotStep[]): Promise<Map<SnapshotStep, Manifest[]>> {
    const manifests = new Map<SnapshotStep, Manifest[]>()
    await atOnce(STEPS_AT_ONCE, steps, async step => {
      if ('added' in step)
        manifests.set(step, [await this.#dataManifest(step.added.files, hashOf(step.added.files.map(({ key }) => key)), step.added)])
    })
    // These steps run one after the other, because they share most of their groups.
    for (const step of steps) {
      if ('added' in step) continue
      const written = new Map<FileGroup, Manifest[]>()
      await atOnce(GROUPS_AT_ONCE, step.groups, async group => void written.set(group, await this.#manifestsOf(group, step.whole)))
      manifests.set(
        step,
        step.groups.flatMap(group => written.get(group)!),
      )
    }
    return manifests
  }

  #summaryOf(
    step: SnapshotStep,
    added: readonly Manifest[],
    all: readonly Manifest[],
    previous: IcebergSnapshot | undefined,
  ): Record<string, string> {
    const sum = (manifests: readonly Manifest[], content: Content, field: 'files' | 'rows'): string =>
      String(manifests.reduce((total, manifest) => total + (manifest.content === content ? manifest[field] : 0), 0))
    const bytes =
      'added' in step
        ? step.added.files.reduce((total, { objectBytes }) => total + objectBytes, Number(previous!.summary['total-files-size']))
        : step.groups.reduce((total, group) => total + group.bytes, 0)
    return {
      operation: step.operation,
      ...(step.operation === 'append' && { 'added-data-files': sum(added, 'data', 'files'), 'added-records': sum(added, 'data', 'rows') }),
      'total-records': sum(all, 'data', 'rows'),
      'total-files-size': String(bytes),
      'total-data-files': sum(all, 'data', 'files'),
      'total-delete-files': sum(all, 'deletes', 'files'),
      'total-position-deletes': sum(all, 'deletes', 'rows'),
      'total-equality-deletes': '0',
      'delta-version': String(step.version),
      'published-ms': String(Math.floor(this.#deps.env.clock.now())),
      'earlier-until-ms': String(this.#plan.history.sinceMs),
      ...(step.followsGap && { 'follows-gap': 'true' }),
    }
  }

  #partsOf(snapshot: IcebergSnapshot, manifests: readonly Manifest[]): Record<string, Part> {
    const urls = new Set([snapshot['manifest-list'], ...manifests.flatMap(({ url }) => [url, ...(this.#deleteFiles.get(url) ?? [])])])
    // Appends keep the delete files of the publication before.
    const keepsDeletes = this.#plan.history.steps.every(step => 'added' in step)
    const isUsed = (part: Part): boolean => urls.has(this.#urlOf(part)) || (keepsDeletes && part.name.endsWith('deletes.parquet'))
    return Object.fromEntries(this.#parts.entries().filter(([, part]) => isUsed(part)))
  }

  async #manifestsOf({ files, hash, withVector }: FileGroup, table: Files): Promise<Manifest[]> {
    const data = await this.#dataManifest(files, hash, table)
    const deletes = await this.#entries(withVector, file => this.#deleteEntries(file))
    if (deletes.length === 0) return [data]
    const urls = deletes.map(({ url }) => url)
    const manifest = await this.#manifest('deletes', hashOf(urls), deletes.length, async () => deletes)
    this.#deleteFiles.set(manifest.url, urls)
    return [data, manifest]
  }

  #dataManifest(files: readonly TableFile[], hash: string, table: Files): Promise<Manifest> {
    return this.#manifest('data', hash, files.length, () => this.#entries(files, async file => [await this.#dataEntry(file, table)]))
  }

  async #manifest(content: Content, hash: string, files: number, entriesOf: () => Promise<ManifestEntry[]>): Promise<Manifest> {
    const { url, shape } = this.#plan
    const part = await this.#part(hashOf(content, hash, url, shape.spec), 'manifest.avro', async () => {
      const entries = await entriesOf()
      return {
        body: await encodeManifest(content, entries, shape, this.#timeSlice),
        rows: entries.reduce((sum, { rows }) => sum + rows, 0),
      }
    })
    return { url: this.#urlOf(part), bytes: part.bytes, content, files, rows: part.rows }
  }

  async #entries(files: readonly TableFile[], entriesOf: (file: TableFile) => Promise<ManifestEntry[]>): Promise<ManifestEntry[]> {
    const entries = new Map<TableFile, ManifestEntry[]>()
    await atOnce(FILES_AT_ONCE, files, async file => {
      if (this.#timeSlice.isOver) await this.#timeSlice.next()
      entries.set(file, await entriesOf(file))
    })
    return files.flatMap(file => entries.get(file)!)
  }

  async #dataEntry(file: TableFile, table: Files): Promise<ManifestEntry> {
    const { url, shape } = this.#plan
    const rows = file.records ?? (await this.#countRows(file))
    const columns = metricsOf(file, table.partitionSpan(file), shape.leaves)
    return { url: `${url}/${file.key}`, bytes: file.objectBytes, rows, partition: partitionValueOf(file), columns }
  }

  async #deleteEntries(file: TableFile): Promise<ManifestEntry[]> {
    const { state } = this.#plan
    const { deletionVector } = file
    if (deletionVector === null || deletionVector.cardinality === 0) return []
    const url = `${this.#plan.url}/${file.key}`
    const part = await this.#part(hashOf(url, deletionVector), 'deletes.parquet', async () => {
      const vector = (await readDeletionVector(this.#deps.store, state.location, deletionVector)) ?? gone(file)
      const job = { url, vector: Uint8Array.from(vector), rows: file.records ?? (await this.#countRows(file)) }
      const { parquet, rows } = await this.#deps.encodeDeletes(job).catch((error: unknown) => {
        throw error instanceof JobFailedError ? new NotIcebergError(`the deletion vector of ${file.path}: ${error.message}`) : error
      })
      return { body: parquet, rows }
    })
    // Equal bounds tell readers to which data file the positions belong.
    const columns = [{ id: filePathFieldId, nulls: undefined, bounds: { lower: Buffer.from(url), upper: Buffer.from(url) } }]
    return [{ url: this.#urlOf(part), bytes: part.bytes, rows: part.rows, partition: partitionValueOf(file), columns }]
  }

  async #countRows(file: TableFile): Promise<number> {
    const { store, parquet } = this.#deps
    const key = `${this.#plan.state.location}/${file.key}`
    const read = async (start: number, end: number): Promise<Uint8Array> =>
      (await provingAbsence(store).getRange(key, start, end)) ?? gone(file)
    try {
      if (!countedRows.has(file)) countedRows.set(file, await parquet.countRows({ file: { size: file.objectBytes, read } }))
      return countedRows.get(file)!
    } catch (error) {
      throw isLasting(error) ? new NotIcebergError(`its file ${file.path} cannot be read: ${(error as Error).message}`) : error
    }
  }

  /**
   * Writes an object unless one with this hash exists. Its name begins with the publication's number, for the clean-up, and is never
   * reused.
   */
  async #part(hash: string, kind: string, encode: () => Promise<{ readonly body: Uint8Array; readonly rows: number }>): Promise<Part> {
    const { number, state } = this.#plan
    const known = this.#parts.get(hash)
    if (known !== undefined) return known
    const { body, rows } = await encode()
    const name = `${digits20(number)}-${this.#deps.env.uuid()}-${kind}`
    const key = `${state.location}/${icebergFolders.topics}/${name}`
    if (this.#isDiscarded) throw new StoreError('unavailable', 'the snapshot was given up')
    this.#puts.set(key, this.#deps.store.put(key, [body]))
    await this.#puts.get(key)
    this.#parts.set(hash, { name, bytes: body.length, rows })
    return this.#parts.get(hash)!
  }

  #urlOf({ name }: Part): string {
    return `${this.#plan.url}/${icebergFolders.topics}/${name}`
  }
}

function partitionValueOf({ partitionValues }: TableFile): number | null {
  const value = partitionValues['partition'] ?? ''
  return /^-?\d+$/.test(value) && Math.abs(Number(value)) < 2 ** 31 ? Number(value) : null
}

function gone(file: TableFile): never {
  throw new StoreError('unavailable', `${file.path} or its deletion vector is not in the store`)
}
