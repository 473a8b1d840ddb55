/**
 * A change of a table before its commit, and the rules that allow or refuse the commit (P4). The rules depend on the state of the table
 * alone and not on who changed it: the change is applied if its transactions still have the versions that it was built on, and the files
 * that it replaces are still live.
 */
import type { AddFile, ChangeDataFile, Commit, CommitInfo, Metadata, Protocol, RemoveFile } from './actions.ts'
import { assertNever } from '../types.ts'
import { fitsInto, withDoubles } from '../values/schema-growth.ts'
import type { ColumnPath, ValueField } from '../values/schema-growth.ts'
import { namesOfAdd } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import { metadataAfter } from './metadata-changes.ts'
import { DeltaError } from './errors.ts'
import {
  engineInfo,
  hasChangeDataFeed,
  isAppendOnly,
  isUnused,
  logIdProperty,
  namesOf,
  suspension,
  tableProtocol,
  withNames,
} from './schema.ts'
import type { Snapshot } from './snapshot.ts'
import { isOfOtherEpoch, isSameTyping, isTyped, marksOfAdd, typingOf, withTyping } from './typing.ts'
import type { Typing } from './typing.ts'
import { localTimesOf, valueFieldsOf, withSwappedFields, withValueFields } from './value-columns.ts'

export interface TableChange {
  /** Random and unique to this change; the same for every try to commit it. */
  readonly commitId: string
  readonly operation: 'STREAMING UPDATE' | 'WRITE' | 'MERGE' | 'OPTIMIZE' | 'DELETE' | 'VACUUM END' | 'SET TBLPROPERTIES'
  /** Shown by `DESCRIBE HISTORY`. Values are strings, as Spark's history reader expects. */
  readonly operationParameters?: Readonly<Record<string, string>>
  readonly adds: readonly AddFile[]
  readonly removes: readonly RemoveFile[]
  readonly txns: readonly TxnStep[]
  /** All changed rows, if the table has a change data feed and they cannot be derived from `adds` and `removes`. */
  readonly cdc?: readonly ChangeDataFile[]
  /** The change adds rows again that it removes, and has no `cdc`. It is a conflict if the table has a change data feed by now. */
  readonly needsNoFeed?: boolean
  /** Typed columns of the files. Those that the table lacks are added to its schema. */
  readonly columns?: readonly ValueField[]
  /** The names of the files. If the table has others, it gets these if it `isUnused` or the change `renames`. Otherwise that is a conflict. */
  readonly names?: RecordNames
  readonly renames?: boolean
  /** BIGINT columns of the table become DOUBLE if they have that type in `columns`. */
  readonly widens?: boolean
  /** The change is a conflict if the table has other files than those of `removes`. */
  readonly replacesAll?: boolean
  /** Makes the change a swap: these columns are dropped unless `columns` has them, and the others get their types from `columns`. */
  readonly dropped?: readonly ColumnPath[]
  /** The change is a conflict if a file with typed columns stays in the table. */
  readonly replacesTyped?: boolean
  /**
   * Sets or removes the table property that says how rows of the format `auto` are typed. The change is a conflict if the table's value
   * differs from `from`.
   */
  readonly typing?: { readonly from: Typing | null; readonly to: Typing | null }
  /**
   * Replaces the table's metadata. Only for tables that are not a topic's table. The change's transactions must guard against concurrent
   * updates.
   */
  readonly metadata?: Metadata | undefined
  /** For flushes: by partition, the offset below which every record has reached the table. Stored as `CommitInfo.bayouEndOffsets`. */
  readonly endOffsets?: readonly number[] | undefined
  /** Whether the change is a flush of several shards. Stored as `CommitInfo.bayouJoint`. */
  readonly isJoint?: boolean
}

/** Moves one transaction from the version that the change was built on to a new one. */
export interface TxnStep {
  readonly appId: string
  /** Null if the table had no such transaction. */
  readonly from: number | null
  readonly to: number
}

export type CommitOutcome =
  | { readonly kind: 'committed'; readonly version: number }
  /** The change, or another one that covers all of it, is in the table; `version` is null if it is not known. */
  | { readonly kind: 'already-applied'; readonly version: number | null }
  /** The change is not in the table and never will be. It must be built anew. */
  | { readonly kind: 'conflict'; readonly winner: number | null; readonly reason: ConflictReason; readonly detail: string }
  /** The table uses a feature that Bayou does not support. Nothing was written. */
  | { readonly kind: 'suspended'; readonly reason: string }

export type ConflictReason =
  /** A transaction of the change has another version now: another broker flushed, or another writer erased it. */
  | 'txn-moved'
  /** A file that the change removes is no longer live. */
  | 'file-removed'
  /** The table has a typed column with another type than a file of the change. */
  | 'column-changed'
  /** Another writer has turned on the change data feed, for which the change has no files. */
  | 'feed-enabled'
  /** Another writer took the version on every attempt. */
  | 'contention'

export type Verdict = { readonly kind: 'ready' } | Exclude<CommitOutcome, { kind: 'committed' }>

/** Whether the change may be committed on top of the snapshot. `winner`: the version that was read last. */
export function judge(snapshot: Snapshot, change: TableChange, winner: number | null): Verdict {
  if (change.txns.length > 0) {
    const applied = change.txns.filter(step => (snapshot.txn(step.appId) ?? -1) >= step.to)
    if (applied.length === change.txns.length) return { kind: 'already-applied', version: null }
    for (const step of change.txns) {
      const current = snapshot.txn(step.appId) ?? null
      if (current === step.from) continue
      return conflict(winner, 'txn-moved', `${step.appId} stands at ${current} and not at ${step.from}`)
    }
  }
  const gone = change.removes.find(remove => snapshot.liveFile(remove) === undefined)
  if (gone !== undefined) {
    const landed = change.txns.length === 0 && change.adds.length > 0 && change.adds.every(add => snapshot.hasFile(add.path))
    return landed ? { kind: 'already-applied', version: null } : conflict(winner, 'file-removed', `${gone.path} is no longer live`)
  }
  if (change.replacesAll === true && snapshot.fileCount > change.removes.length)
    return conflict(winner, 'column-changed', 'the table has new files with the old type of a column')
  if (change.typing !== undefined && !isSameTyping(typingOf(snapshot.metadata), change.typing.from))
    return conflict(winner, 'column-changed', 'the table is to be typed in another way now')
  if (change.replacesTyped === true && keepsTypedFile(snapshot, change))
    return conflict(winner, 'column-changed', 'the table has new files with the old columns')
  if (!hasNamesOf(snapshot, change)) return conflict(winner, 'column-changed', 'the columns of the table have other names')
  if (change.dropped === undefined && !hasTypesOf(snapshot.metadata, change))
    return conflict(winner, 'column-changed', 'a typed column has another type in the table')
  if (change.needsNoFeed === true && hasChangeDataFeed(snapshot.metadata))
    return conflict(winner, 'feed-enabled', 'the table has a change data feed now')
  const reason = suspensionOf(
    snapshot,
    change.removes.some(remove => remove.dataChange),
  )
  return reason === null ? { kind: 'ready' } : { kind: 'suspended', reason }
}

function keepsTypedFile(snapshot: Snapshot, { removes }: TableChange): boolean {
  const removed = new Set(removes.map(({ path }) => path))
  return Array.from(snapshot.allFiles()).some(file => isTyped(file) && !removed.has(file.path))
}

function hasNamesOf(snapshot: Snapshot, { names, renames = false, adds }: TableChange): boolean {
  if (names === undefined || renames) return true
  return adds.every(add => namesOfAdd(add) === names) && (names === namesOf(snapshot.metadata) || isUnused(snapshot))
}

function hasTypesOf(metadata: Metadata, { adds, columns, widens = false }: TableChange): boolean {
  if (columns === undefined) return true
  const typing = typingOf(metadata)
  // `typing.epoch` counts the swaps. A file that was written in another epoch would bring back the columns that a swap has dropped.
  if (typing !== null && adds.some(add => isOfOtherEpoch(marksOfAdd(add, add.path), typing))) return false
  const known = valueFieldsOf(metadata)
  return widens ? fitsInto(withDoubles(known), withDoubles(columns)) : fitsInto(known, columns)
}

/** Why nothing may be written to the table now, or null. `deletesRows`: whether rows are to be taken out. */
export function suspensionOf(snapshot: Snapshot, deletesRows = false): string | null {
  const reason = suspension(snapshot.protocol, snapshot.metadata)
  if (reason !== null) return reason
  if (deletesRows && isAppendOnly(snapshot.metadata)) return 'the table is append-only (delta.appendOnly)'
  return null
}

/**
 * The actions of the change as a commit made at `nowMs`. `table` is null if the change creates it, and so has `metadata`. `shard`: the first
 * partition of the shard that makes the commit.
 */
export function commitOf(change: TableChange, nowMs: number, table: Snapshot | null, shard = 0): Commit {
  const before = table?.metadata ?? change.metadata!
  const logId = before.configuration[logIdProperty]
  const metadata = change.metadata ?? metadataAfter(metadataOf(change, before), table!, change)
  const protocol = protocolFor(metadata, table?.protocol ?? tableProtocol)
  const commitInfo: CommitInfo = {
    timestamp: nowMs,
    operation: change.operation,
    operationParameters: change.operationParameters ?? defaultParameters(change.operation),
    isBlindAppend: change.removes.length === 0,
    engineInfo,
    bayouCommitId: change.commitId,
    ...(logId === undefined ? {} : { bayouLogId: logId }),
    ...(change.endOffsets === undefined ? {} : { bayouEndOffsets: change.endOffsets }),
    ...(shard > 0 && { bayouShard: shard }),
    ...(change.isJoint === true && { bayouJoint: true }),
  }
  return {
    commitInfo,
    ...(metadata === before ? {} : { metadata }),
    ...(protocol !== table?.protocol && { protocol }),
    txns: change.txns.map(step => ({ appId: step.appId, version: step.to })),
    adds: change.adds,
    removes: change.removes,
    ...(change.cdc === undefined ? {} : { cdc: change.cdc }),
    sidecars: [],
  }
}

/** The features that the writer versions from 2 to 6 have added (Delta PROTOCOL, "Table Features for New and Existing Tables"). */
const legacyFeatures = [
  ['appendOnly', 'invariants'],
  ['checkConstraints'],
  ['changeDataFeed', 'generatedColumns'],
  ['columnMapping'],
  ['identityColumns'],
]

/** Returns `before` itself unless the table has got its first column of local times. */
function protocolFor(metadata: Metadata, before: Protocol): Protocol {
  const feature = 'timestampNtz'
  if (localTimesOf(metadata).length === 0 || before.readerFeatures?.includes(feature) === true) return before
  const reader = before.readerFeatures ?? (before.minReaderVersion === 2 ? ['columnMapping'] : [])
  const writer = before.writerFeatures ?? legacyFeatures.slice(0, before.minWriterVersion - 1).flat()
  return {
    minReaderVersion: 3,
    minWriterVersion: 7,
    readerFeatures: [...reader, feature],
    writerFeatures: [...new Set([...writer, ...reader, feature])],
  }
}

/** Returns `before` itself if the change leaves it as it is. */
function metadataOf({ columns, dropped, widens, typing, names }: TableChange, before: Metadata): Metadata {
  const named = names === undefined ? before : withNames(before, names)
  const swapped = columns === undefined || dropped === undefined ? named : withSwappedFields(named, columns, dropped)
  const grown = (columns && withValueFields(swapped, columns, widens)) ?? swapped
  return typing === undefined ? grown : withTyping(grown, typing.to)
}

/** @throws DeltaError `invalid` for a change that no state of a table could take. */
export function assertChange(change: TableChange): void {
  const fail = (what: string) => new DeltaError('invalid', `change ${change.commitId}: ${what}`)
  if (change.adds.length + change.removes.length + change.txns.length === 0 && (change.columns ?? change.typing) === undefined)
    throw fail('it is empty')
  if (new Set(change.txns.map(step => step.appId)).size !== change.txns.length) throw fail('a transaction appears twice')
  for (const step of change.txns) {
    if (!Number.isSafeInteger(step.to) || step.to <= (step.from ?? -1)) throw fail(`${step.appId} would go from ${step.from} to ${step.to}`)
  }
  const paths = new Set<string>()
  for (const add of change.adds) {
    if (!Number.isSafeInteger(add.size) || add.size <= 0) throw fail(`the size of ${add.path} is ${add.size}`)
    if (!Number.isSafeInteger(add.modificationTime)) throw fail(`the modification time of ${add.path} is no integer`)
    paths.add(add.path)
  }
  for (const remove of change.removes) paths.add(remove.path)
  if (paths.size !== change.adds.length + change.removes.length) throw fail('a file appears twice')
}

function defaultParameters(operation: TableChange['operation']): Readonly<Record<string, string>> {
  switch (operation) {
    case 'STREAMING UPDATE':
      return { outputMode: 'Append' }
    case 'WRITE':
      return { mode: 'Append', partitionBy: '["partition"]' }
    case 'OPTIMIZE':
    case 'DELETE':
      return { predicate: '[]' }
    case 'MERGE':
    case 'VACUUM END':
    case 'SET TBLPROPERTIES':
      return {}
    default:
      return assertNever(operation)
  }
}

function conflict(winner: number | null, reason: ConflictReason, detail: string): Verdict {
  return { kind: 'conflict', winner, reason, detail }
}
