/**
 * Work on checkpoints that is too long for the event loop, as pure functions of bytes. A broker runs them in a thread, simulations inline.
 */
import { excerpt, footerOf, join } from '../parquet/format/footer.ts'
import { readTable, writeTable } from '../parquet/parquet-library.ts'
import type { RowSpan } from '../parquet/parquet-library.ts'
import { release } from '../parquet/release.ts'
import { assertNever } from '../types.ts'
import { CommitBuilder, linesOf, parseCommit } from './actions.ts'
import type { Commit } from './actions.ts'
import { checkpointChunks, checkpointColumns, checkpointCommit, checkpointLines, countRemoved, usedColumns } from './checkpoint-file.ts'
import { LogState } from './log-state.ts'
import { heldBytesOf, packed, portionBytes, unpacked } from './log-text.ts'
import type { LogText } from './log-text.ts'
import { RemovedBytes } from './removed-bytes.ts'

export interface CheckpointPart {
  readonly format: 'parquet' | 'json'
  readonly bytes: Uint8Array
}

/** What a part says about its checkpoint. */
export interface PartOutline {
  /** Paths as in the log. */
  readonly sidecars: readonly string[]
  /** The version that a v2 checkpoint states; else null. */
  readonly version: number | null
  readonly unknownActions: readonly string[]
}

/** Everything that a log says up to a version: the parts of a checkpoint (sidecars included) and the commits after it, in order. */
export interface LogBytes {
  readonly parts: readonly CheckpointPart[]
  readonly commits: readonly LogText[]
}

/** An earlier vacuum has deleted the files that the checkpoint and so many `commits` name as removed before `beforeMs`. */
export interface Vacuumed {
  readonly commits: number
  readonly beforeMs: number
}

export type CheckpointJob =
  | { readonly kind: 'outline'; readonly part: CheckpointPart }
  | { readonly kind: 'pack'; readonly commits: readonly Uint8Array[] }
  /** One Parquet part as JSON lines in small pieces, without tombstones. */
  | { readonly kind: 'read'; readonly parquet: Uint8Array }
  | { readonly kind: 'build'; readonly log: LogBytes; readonly removedSinceMs: number }
  /** Finds the decoded paths of the tombstones that are older than `removedBeforeMs`. */
  | { readonly kind: 'expired'; readonly log: LogBytes; readonly removedBeforeMs: number; readonly vacuumed?: Vacuumed }
  /** Finds those of the decoded `paths` that are neither live nor removed since `removedSinceMs`. */
  | { readonly kind: 'unreferenced'; readonly log: LogBytes; readonly paths: readonly string[]; readonly removedSinceMs: number }

export type CheckpointAnswer =
  | ({ readonly kind: 'outline' } & PartOutline)
  | { readonly kind: 'pack'; readonly pieces: readonly LogText[] }
  | { readonly kind: 'read'; readonly pieces: readonly LogText[]; readonly removes: number; readonly removedBytes: RemovedBytes['slots'] }
  | {
      readonly kind: 'built'
      readonly parquet: Uint8Array
      readonly actions: number
      readonly adds: number
      readonly addBytes: number
      readonly removes: number
    }
  /** `oldestKeptMs`: time of the oldest tombstone that has not expired; null if there is none. */
  | { readonly kind: 'expired'; readonly paths: readonly string[]; readonly oldestKeptMs: number | null }
  | { readonly kind: 'unreferenced'; readonly paths: readonly string[] }

const pieceLines = 1000
const pieceBytes = 256 * 1024
/** Most portions of one row group. Each needs the library to find its first row again. */
const groupPortionsMax = 64
/** Actions per row group. Bounds the memory of the Parquet library, which reads and writes one row group at a time. */
const rowGroupActions = 32_768

/** Throws on bytes that are no checkpoint or no commit. */
export function runCheckpointJob(job: CheckpointJob): CheckpointAnswer {
  switch (job.kind) {
    case 'outline':
      return { kind: 'outline', ...outlineOf(job.part) }
    case 'pack':
      return { kind: 'pack', pieces: job.commits.map(packed) }
    case 'read':
      return read(job.parquet)
    case 'build':
      return build(stateOf(job.log), job.removedSinceMs)
    case 'expired':
      return { kind: 'expired', ...stateOf(job.log, job.vacuumed).expired(job.removedBeforeMs) }
    case 'unreferenced':
      return { kind: 'unreferenced', paths: stateOf(job.log).unreferenced(job.paths, job.removedSinceMs) }
    default:
      return assertNever(job)
  }
}

/** The buffers of an answer that can be transferred to the receiving thread instead of copied. */
export function transfersOf(answer: CheckpointAnswer): ArrayBuffer[] {
  const arrays = 'pieces' in answer ? answer.pieces.map(heldBytesOf) : answer.kind === 'built' ? [answer.parquet] : []
  return arrays.flatMap(({ buffer }) => (buffer instanceof ArrayBuffer ? [buffer] : []))
}

function build(state: LogState, removedSinceMs: number): CheckpointAnswer {
  const files: Uint8Array[] = []
  for (const ipc of checkpointChunks(state, removedSinceMs, rowGroupActions)) {
    const plain = writeTable(ipc, 'none', rowGroupActions)
    files.push(join([plain], null, 1))
    release(ipc)
    release(plain)
  }
  const parquet = files.length === 1 ? files[0]! : join(files, null)
  if (files.length > 1) files.forEach(release)
  const actions = footerOf(parquet).rows
  let addBytes = 0
  for (const { size } of state.files.values()) addBytes += size
  const adds = state.files.size
  return { kind: 'built', parquet, actions, adds, addBytes, removes: actions - adds - state.txns.size - 2 }
}

/** Actions that say nothing about the state of a table. Checkpoints of old writers have them. */
const statelessActions: ReadonlySet<string> = new Set(['commitInfo', 'cdc'])
const outlineColumns: ReadonlySet<string> = new Set(['sidecar', 'checkpointMetadata'])

function outlineOf({ format, bytes }: CheckpointPart): PartOutline {
  const isUnknown = (kind: string): boolean => !checkpointColumns.has(kind) && !statelessActions.has(kind)
  const builder = new CommitBuilder('checkpoint')
  const unknownActions = new Set<string>()
  let version: number | null = null
  for (const line of format === 'json' ? linesOf(bytes, 'checkpoint') : parquetLines(bytes, outlineColumns)) {
    const { sidecar, checkpointMetadata } = line as { sidecar?: unknown; checkpointMetadata?: { version?: unknown } | null }
    builder.accept({ sidecar })
    if (typeof checkpointMetadata?.version === 'number') version = checkpointMetadata.version
    for (const [kind, value] of Object.entries(line)) if (value !== null && isUnknown(kind)) unknownActions.add(kind)
  }
  if (format === 'parquet') {
    for (const decode of portionsOf(bytes, new Set(footerOf(bytes).columns.filter(isUnknown))))
      for (const kind of usedColumns(decode())) unknownActions.add(kind)
  }
  return { sidecars: builder.commit.sidecars, version, unknownActions: [...unknownActions] }
}

function* parquetLines(parquet: Uint8Array, columns: ReadonlySet<string>): Generator<Record<string, unknown>> {
  for (const decode of portionsOf(parquet, columns)) {
    const ipc = decode()
    yield* checkpointLines(ipc)
    release(ipc)
  }
}

function read(parquet: Uint8Array): CheckpointAnswer {
  const pieces: LogText[] = []
  let [bytes, sealedBytes] = [0, 0]
  let lines: string[] = []
  let others = 0
  const seal = () => {
    const text = new TextEncoder().encode(lines.join('\n'))
    if (lines.length > 0) pieces.push(bytes < portionBytes ? text : packed(text))
    sealedBytes = bytes
    lines = []
  }
  for (const line of parquetLines(parquet, withoutTombstones)) {
    others++
    lines.push(JSON.stringify(line))
    bytes += lines.at(-1)!.length
    if (lines.length === pieceLines || bytes - sealedBytes >= pieceBytes) seal()
  }
  seal()
  // Each row has one action.
  const [removes, removed] = [footerOf(parquet).rows - others, new RemovedBytes()]
  for (const decode of removes === 0 ? [] : portionsOf(parquet, new Set(['remove']))) {
    const ipc = decode()
    countRemoved(ipc, removed)
    release(ipc)
  }
  return { kind: 'read', pieces, removes, removedBytes: removed.slots }
}

const withoutTombstones: ReadonlySet<string> = new Set([...checkpointColumns].filter(column => column !== 'remove'))

/**
 * Yields functions that each decode some rows and columns of a part to an Arrow IPC stream. The large row groups of other writers and of
 * earlier releases are divided.
 */
function* portionsOf(parquet: Uint8Array, columns: ReadonlySet<string>): Generator<() => Uint8Array> {
  const footer = footerOf(parquet)
  if (footer.rowGroups.reduce((sum, { rows }) => sum + rows, 0) !== footer.rows) throw new Error('the row groups do not add up to the file')
  if (!footer.columns.some(column => columns.has(column))) return
  for (const group of footer.rowGroups) {
    const decode = (span?: RowSpan): Uint8Array => {
      const file = excerpt(footer, [group], columns, chunk => parquet.subarray(chunk.start, chunk.end), span && 'keep')
      const ipc = readTable(file, span)
      release(file)
      return ipc
    }
    const count = Math.ceil(group.rows / Math.min(Math.ceil(group.decodedBytes / (2 * portionBytes)), groupPortionsMax))
    if (!columns.has('add') || !(count > 0 && count < group.rows)) yield decode
    else for (let start = 0; start < group.rows; start += count) yield () => decode({ start, count: Math.min(count, group.rows - start) })
  }
}

function stateOf({ parts, commits }: LogBytes, vacuumed?: Vacuumed): LogState {
  const state = new LogState()
  const applyText = (text: LogText, where: string): void => state.apply(() => parseCommit(unpacked(text), where))
  for (const { format, bytes } of parts) {
    if (format === 'json') applyText(bytes, 'checkpoint')
    else for (const decode of portionsOf(bytes, checkpointColumns)) state.apply(hasDetails => actionsIn(decode(), hasDetails))
  }
  const known = vacuumed?.commits ?? 0
  for (const commit of commits.slice(0, known)) applyText(commit, 'commit')
  if (vacuumed !== undefined) state.forgetRemoves(vacuumed.beforeMs)
  for (const commit of commits.slice(known)) applyText(commit, 'commit')
  return state
}

/** Frees `ipc`. */
function actionsIn(ipc: Uint8Array, hasDetails: boolean): Commit {
  const commit = checkpointCommit(ipc, 'checkpoint', hasDetails)
  release(ipc)
  return commit
}
