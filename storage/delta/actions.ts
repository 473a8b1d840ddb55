/**
 * The actions of a Delta commit: types, JSON lines in, JSON lines out (Delta PROTOCOL, "Actions").
 *
 * Reading is tolerant where the protocol is (unknown actions, unknown fields, any order inside a commit) and strict where a wrong value
 * would lose rows. Paths stay as they are in the log (percent-encoded); `fileKey` returns the identity of a file.
 */
import type { Clock } from '../env.ts'
import { runToEnd, runInSlices } from '../tasks/time-slices.ts'
import { DeltaError } from './errors.ts'

export interface Protocol {
  readonly minReaderVersion: number
  readonly minWriterVersion: number
  readonly readerFeatures?: readonly string[]
  readonly writerFeatures?: readonly string[]
}

export interface Metadata {
  readonly id: string
  readonly name?: string
  readonly description?: string
  readonly format: { readonly provider: string; readonly options: Readonly<Record<string, string>> }
  /** Empty if the action has none, as in version 0 of a Delta Live Table. */
  readonly schemaString: string
  readonly partitionColumns: readonly string[]
  readonly configuration: Readonly<Record<string, string>>
  /** Milliseconds since the epoch. */
  readonly createdTime?: number
}

export type PartitionValues = Readonly<Record<string, string | null>>

export interface AddFile {
  /** Percent-encoded, relative to the table. */
  readonly path: string
  readonly partitionValues: PartitionValues
  /** Bytes, exact: several readers cannot open the file otherwise. -1 if the log has an impossible size. */
  readonly size: number
  /** Milliseconds since the epoch, an integer. */
  readonly modificationTime: number
  readonly dataChange: boolean
  /** A JSON document in a string. */
  readonly stats?: string
  readonly tags?: Readonly<Record<string, string>>
  readonly deletionVector?: DeletionVector
}

export interface RemoveFile {
  readonly path: string
  /** Milliseconds since the epoch. */
  readonly deletionTimestamp?: number
  readonly dataChange: boolean
  readonly extendedFileMetadata?: boolean
  readonly partitionValues?: PartitionValues
  readonly size?: number
  readonly deletionVector?: DeletionVector
}

/** A file of the change data feed (Delta PROTOCOL, "Add CDC File"). If a version has any, they hold all its changes. */
export interface ChangeDataFile {
  /** Percent-encoded, relative to the table, below `_change_data/`. */
  readonly path: string
  readonly partitionValues: PartitionValues
  readonly size: number
}

/** Refers to the vector that lists the deleted rows of a file (Delta PROTOCOL, "Deletion Vector Descriptor Schema"). */
export interface DeletionVector {
  /** `u` a file beside the data, `p` a file with an absolute path, `i` inline. */
  readonly storageType: string
  readonly pathOrInlineDv: string
  readonly offset?: number
  readonly sizeInBytes: number
  /** Number of deleted rows. */
  readonly cardinality: number
}

/** The identity of a file in a log: its path, and its deletion vector if it has one. */
export interface FileName {
  readonly path: string
  readonly deletionVector?: DeletionVector
}

export interface Txn {
  readonly appId: string
  readonly version: number
  /** The digits of a version beyond 2^53, such as a time in nanoseconds. Checkpoints must keep it, or its writer could repeat a commit. */
  readonly exactVersion?: string
  /** Never written by Bayou: writers drop transactions that carry it. */
  readonly lastUpdated?: number
}

export interface CommitInfo {
  readonly timestamp?: number
  readonly operation?: string
  readonly operationParameters?: Readonly<Record<string, unknown>>
  readonly engineInfo?: string
  readonly isBlindAppend?: boolean
  /** Random id by which a writer recognises its own commit if the reply to a conditional write was lost (`createOnce`). */
  readonly bayouCommitId?: string
  /** In a log that replaced a deleted one: its table property `bayou.log.id`, which tells its commits from those of the deleted log. */
  readonly bayouLogId?: string
  /** In flushes: by partition, the offset below which every record has reached the table. Partitions after the last one have none. */
  readonly bayouEndOffsets?: readonly number[]
  /** In tables of split topics: the first partition of the shard that has made the commit; absent for 0. */
  readonly bayouShard?: number
  /** The commit is a flush of several shards. */
  readonly bayouJoint?: true
}

/** The actions of one commit. Their order inside the commit has no meaning. */
export interface Commit {
  readonly protocol?: Protocol
  readonly metadata?: Metadata
  readonly adds: readonly AddFile[]
  readonly removes: readonly RemoveFile[]
  readonly txns: readonly Txn[]
  readonly cdc?: readonly ChangeDataFile[]
  readonly commitInfo?: CommitInfo
  /** Present in v2 checkpoints only. */
  readonly sidecars: readonly string[]
}

/** The lines of a commit, each ending in a line feed: no blank line, no byte-order mark (both break readers). */
export function encodeCommit(commit: Partial<Commit>): Uint8Array {
  const lines: string[] = []
  const line = (kind: string, value: unknown) => lines.push(`{"${kind}":${JSON.stringify(value)}}\n`)
  if (commit.commitInfo !== undefined) line('commitInfo', commit.commitInfo)
  if (commit.protocol !== undefined) line('protocol', commit.protocol)
  if (commit.metadata !== undefined) line('metaData', commit.metadata)
  for (const txn of commit.txns ?? []) line('txn', txn)
  for (const remove of commit.removes ?? []) line('remove', remove)
  for (const add of commit.adds ?? []) line('add', add)
  for (const file of commit.cdc ?? []) line('cdc', { ...file, dataChange: false })
  return new TextEncoder().encode(lines.join(''))
}

/** Log files must be smaller than this. Reads stop at this size. */
export const logFileBytesLimit = 256 * 1024 * 1024
/** A line is parsed at once, and may take thirty times its size in memory. */
const lineBytesMax = 8 * 1024 * 1024
const linesMax = 1_000_000
/** More than any store allows for an object. */
const fileBytesMax = 2 ** 46
const sliceBytes = 512 * 1024

/**
 * Parses the JSON lines of a commit (or of a v2 checkpoint in JSON).
 * @throws DeltaError `corrupt` when a line is not JSON, an action lacks what the protocol requires, or a limit of size is exceeded.
 */
export function parseCommit(bytes: Uint8Array, where: string): Commit {
  return runToEnd(parseInSlices(bytes, where))
}

/** Like `parseCommit`, but parses a large commit in time slices. */
export function parseCommitInSlices(bytes: Uint8Array, where: string, clock: Pick<Clock, 'sleep'>): Promise<Commit> {
  return runInSlices(clock, parseInSlices(bytes, where))
}

function* parseInSlices(bytes: Uint8Array, where: string): Generator<void, Commit> {
  const builder = new CommitBuilder(where)
  let sliceStart = 0
  for (const { line, end } of linesWithEnds(bytes, where)) {
    if (line !== null) builder.accept(line)
    if (end - sliceStart < sliceBytes) continue
    sliceStart = end
    yield
  }
  return builder.commit
}

/** The lines of a file as JSON objects. Throws as `parseCommit`, but does not check the actions. */
export function* linesOf(bytes: Uint8Array, where: string): Generator<Record<string, unknown>> {
  for (const { line } of linesWithEnds(bytes, where)) if (line !== null) yield line
}

/** `line` is null for a blank line. */
function* linesWithEnds(bytes: Uint8Array, where: string): Generator<{ line: Record<string, unknown> | null; end: number }> {
  if (bytes.length >= logFileBytesLimit) throw new DeltaError('corrupt', `${where} has ${logFileBytesLimit} bytes or more`)
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let at = 0, lines = 0; at < buffer.length; lines++) {
    const lineFeed = buffer.indexOf(0x0a, at)
    const end = lineFeed < 0 ? buffer.length : lineFeed
    if (end - at > lineBytesMax) throw new DeltaError('corrupt', `${where}: a line has more than ${lineBytesMax} bytes`)
    if (lines === linesMax) throw new DeltaError('corrupt', `${where} has more than ${linesMax} lines`)
    // This also removes a byte-order mark.
    const text = buffer.toString('utf8', at, end).trim()
    at = end + 1
    yield { line: text === '' ? null : parseLine(text, where), end }
  }
}

function parseLine(text: string, where: string): Record<string, unknown> {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (cause) {
    throw new DeltaError('corrupt', `${where}: a line is not JSON`, { cause })
  }
  if (!isRecord(value)) throw new DeltaError('corrupt', `${where}: a line is not a JSON object`)
  const { txn } = value
  if (isRecord(txn) && Math.abs(typeof txn['version'] === 'number' ? txn['version'] : 0) > Number.MAX_SAFE_INTEGER)
    txn['exactVersion'] = /"version"\s*:\s*(-?\d+)\s*[,}]/.exec(text)?.[1]
  return value
}

/** Collects actions from their JSON shape; unknown kinds are skipped, as the protocol asks. */
export class CommitBuilder {
  readonly #where: string
  readonly commit: {
    protocol?: Protocol
    metadata?: Metadata
    adds: AddFile[]
    removes: RemoveFile[]
    txns: Txn[]
    cdc?: ChangeDataFile[]
    commitInfo?: CommitInfo
    sidecars: string[]
  } = { adds: [], removes: [], txns: [], sidecars: [] }

  constructor(where: string) {
    this.#where = where
  }

  accept(line: Record<string, unknown>): void {
    for (const [kind, value] of Object.entries(line)) {
      if (!isRecord(value)) continue
      const fields = new Fields(value, `${this.#where}: ${kind}`)
      switch (kind) {
        case 'add':
          this.commit.adds.push(addFrom(fields))
          break
        case 'remove':
          this.commit.removes.push(removeFrom(fields))
          break
        case 'txn':
          this.commit.txns.push(txnFrom(fields))
          break
        case 'cdc':
          this.commit.cdc ??= []
          this.commit.cdc.push(changeDataFrom(fields))
          break
        case 'protocol':
          this.commit.protocol = protocolFrom(fields)
          break
        case 'metaData':
          this.commit.metadata = metadataFrom(fields)
          break
        case 'commitInfo':
          this.commit.commitInfo = value
          break
        case 'sidecar':
          this.commit.sidecars.push(fields.string('path'))
          break
        default:
      }
    }
  }
}

/** The identity of a data file: its decoded path, and its deletion vector if it has one (Delta PROTOCOL, "Action Reconciliation"). */
export function fileKey(file: FileName): string {
  const path = decodePath(file.path)
  const dv = file.deletionVector
  return dv === undefined ? path : `${path}\0${dv.storageType}${dv.pathOrInlineDv}@${dv.offset ?? ''}`
}

/** The length of a file's statistics and tags, with which the memory and the time for its add action grow. */
export function detailBytesOf({ stats = '', tags = {} }: AddFile): number {
  return Object.values(tags).reduce((sum, { length }) => sum + length, stats.length)
}

/** The path as the file system or object store knows it. A path with a stray percent sign is taken as it is. */
export function decodePath(path: string): string {
  if (!path.includes('%')) return path
  try {
    return decodeURIComponent(path)
  } catch {
    return path
  }
}

/** The path as the log stores it: percent-encoded, with `/` and `=` as they are. */
export function encodePath(path: string): string {
  return /^[\w\-./=]*$/.test(path) ? path : encodeURIComponent(path).replaceAll('%2F', '/').replaceAll('%3D', '=')
}

/** Whether the path leaves the table's folder (an absolute URI or path, as shallow clones have). */
export function isAbsolutePath(path: string): boolean {
  return path.startsWith('/') || /^[a-zA-Z][a-zA-Z0-9+.-]*:/.test(path)
}

/** Reads the fields of one action, and names the action and the field when one is missing or of another type. */
class Fields {
  readonly value: Record<string, unknown>
  readonly #where: string

  constructor(value: Record<string, unknown>, where: string) {
    this.value = value
    this.#where = where
  }

  string(name: string): string {
    const value = this.value[name]
    if (typeof value !== 'string') throw this.#wrong(name, 'a string')
    return value
  }

  optionalString(name: string): string | undefined {
    const value = this.value[name]
    return typeof value === 'string' ? value : undefined
  }

  integer(name: string): number {
    const value = this.optionalInteger(name)
    if (value === undefined) throw this.#wrong(name, 'an integer')
    return value
  }

  /** Some writers print integers as `1.0e3` or as floats; a fraction is cut off, and so is what exceeds 64 bits. */
  optionalInteger(name: string): number | undefined {
    const value = this.value[name]
    if (typeof value === 'bigint') return Number(value)
    return typeof value === 'number' && Number.isFinite(value) ? Math.max(-(2 ** 63), Math.min(Math.trunc(value), 2 ** 63)) : undefined
  }

  boolean(name: string, otherwise: boolean): boolean {
    const value = this.value[name]
    return typeof value === 'boolean' ? value : otherwise
  }

  strings(name: string): string[] | undefined {
    const value = this.value[name]
    if (!Array.isArray(value)) return undefined
    return value.filter(item => typeof item === 'string')
  }

  /** A map of strings; keys whose value is null or no string are left out. */
  stringMap(name: string): Record<string, string> | undefined {
    const value = this.value[name]
    if (!isRecord(value)) return undefined
    const out: Record<string, string> = {}
    for (const [key, item] of Object.entries(value)) if (typeof item === 'string') out[key] = item
    return out
  }

  partitionValues(): PartitionValues | undefined {
    const value = this.value['partitionValues']
    if (!isRecord(value)) return undefined
    const out: Record<string, string | null> = {}
    for (const [key, item] of Object.entries(value)) out[key] = typeof item === 'string' ? item : null
    return out
  }

  deletionVector(): DeletionVector | undefined {
    const value = this.value['deletionVector']
    if (!isRecord(value)) return undefined
    const fields = new Fields(value, `${this.#where}.deletionVector`)
    const offset = fields.optionalInteger('offset')
    return {
      storageType: fields.string('storageType'),
      pathOrInlineDv: fields.string('pathOrInlineDv'),
      ...(offset === undefined ? {} : { offset }),
      sizeInBytes: fields.integer('sizeInBytes'),
      cardinality: fields.integer('cardinality'),
    }
  }

  nested(name: string): Fields | undefined {
    const value = this.value[name]
    return isRecord(value) ? new Fields(value, `${this.#where}.${name}`) : undefined
  }

  #wrong(name: string, expected: string): DeltaError {
    return new DeltaError('corrupt', `${this.#where}: "${name}" is not ${expected}`)
  }
}

function addFrom(fields: Fields): AddFile {
  const stats = fields.optionalString('stats')
  const tags = fields.stringMap('tags')
  const deletionVector = fields.deletionVector()
  const path = fields.string('path')
  const size = fields.integer('size')
  return {
    path,
    partitionValues: fields.partitionValues() ?? {},
    size: size >= 0 && size <= fileBytesMax ? size : -1,
    modificationTime: fields.optionalInteger('modificationTime') ?? 0,
    dataChange: fields.boolean('dataChange', true),
    ...(stats === undefined ? {} : { stats }),
    ...(tags === undefined ? {} : { tags }),
    ...(deletionVector === undefined ? {} : { deletionVector }),
  }
}

function removeFrom(fields: Fields): RemoveFile {
  const deletionTimestamp = fields.optionalInteger('deletionTimestamp')
  const size = fields.optionalInteger('size')
  const partitionValues = fields.partitionValues()
  const deletionVector = fields.deletionVector()
  return {
    path: fields.string('path'),
    dataChange: fields.boolean('dataChange', true),
    extendedFileMetadata: fields.boolean('extendedFileMetadata', false),
    ...(deletionTimestamp === undefined ? {} : { deletionTimestamp }),
    ...(partitionValues === undefined ? {} : { partitionValues }),
    ...(size === undefined ? {} : { size }),
    ...(deletionVector === undefined ? {} : { deletionVector }),
  }
}

/** Never throws: Bayou does not read the change data feed, so a malformed entry of another writer must not make the log unreadable. */
function changeDataFrom(fields: Fields): ChangeDataFile {
  return {
    path: fields.optionalString('path') ?? '',
    partitionValues: fields.partitionValues() ?? {},
    size: fields.optionalInteger('size') ?? 0,
  }
}

function txnFrom(fields: Fields): Txn {
  const lastUpdated = fields.optionalInteger('lastUpdated')
  const appId = fields.string('appId')
  const version = fields.integer('version')
  const exactVersion = fields.optionalString('exactVersion') ?? ''
  return {
    appId,
    version,
    ...(/^-?\d{16,19}$/.test(exactVersion) && Number(exactVersion) === version && { exactVersion }),
    ...(lastUpdated === undefined ? {} : { lastUpdated }),
  }
}

function protocolFrom(fields: Fields): Protocol {
  const readerFeatures = fields.strings('readerFeatures')
  const writerFeatures = fields.strings('writerFeatures')
  return {
    minReaderVersion: fields.integer('minReaderVersion'),
    minWriterVersion: fields.integer('minWriterVersion'),
    ...(readerFeatures === undefined ? {} : { readerFeatures }),
    ...(writerFeatures === undefined ? {} : { writerFeatures }),
  }
}

function metadataFrom(fields: Fields): Metadata {
  const format = fields.nested('format')
  const name = fields.optionalString('name')
  const description = fields.optionalString('description')
  const createdTime = fields.optionalInteger('createdTime')
  const isSchemaPending = format?.optionalString('provider') !== undefined && (fields.value['schemaString'] ?? null) === null
  return {
    id: fields.string('id'),
    ...(name === undefined ? {} : { name }),
    ...(description === undefined ? {} : { description }),
    format: { provider: format?.optionalString('provider') ?? 'parquet', options: format?.stringMap('options') ?? {} },
    schemaString: isSchemaPending ? '' : fields.string('schemaString'),
    partitionColumns: fields.strings('partitionColumns') ?? [],
    configuration: fields.stringMap('configuration') ?? {},
    ...(createdTime === undefined ? {} : { createdTime }),
  }
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
