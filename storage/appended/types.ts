/** The interfaces that this folder needs from a shard and from the engine, and the calls between shards. */
import type { Shards } from '../flush/shard-calls.ts'
import type { FlushedShard } from '../flush/table-position.ts'
import type { TopicRecord } from '../journal/entries.ts'
import type { RewriterDependencies } from '../maintenance/rewriter/step.ts'
import type { RewrittenShard } from '../maintenance/rewriting.ts'
import type { TableMaintenance } from '../maintenance/table-maintenance.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { SchemaLayouts } from '../schemas/schema-layouts.ts'
import type { Slots } from '../tasks/slots.ts'
import type { Offset } from '../types.ts'

export interface AppendedShard extends FlushedShard, RewrittenShard {
  readonly record: TopicRecord
  readonly maintenance: Pick<TableMaintenance, 'committed'>
  /** Set while the topic is being taken over, and rows of other programs get no offsets. Resolves at the end of that. */
  readonly held: Promise<void> | null
  /** Opens the log if it is not open yet; null if the topic, or this shard of it, has no such partition. */
  partition(partition: number): StoredPartitionLog | null
  /**
   * Resolves when the appended rows in the current snapshot have become records, or cannot at present. Null if there is nothing to wait
   * for.
   */
  handedOver(): Promise<void> | null
}

/** An offset for each of some partitions. */
export type Offsets = readonly (readonly [partition: number, offset: Offset])[]

/** A request for `rows` offsets, starting at `from` or at the end of the log, whichever is later. */
export interface Wanted {
  readonly partition: number
  readonly rows: number
  readonly from: Offset
}

/** The work that other writers' commits have caused, as seen in the snapshot of one shard. */
export interface Sighting {
  readonly version: number
  /** Decoded paths of the files that other writers have added, and that Bayou has not dealt with yet. */
  readonly files: readonly string[]
  /** Whether readers would miss rows, or get rows at offsets that are not theirs, until the table is repaired. */
  readonly misleads: boolean
}

/** The first shard's progress as of a table version. */
export interface Progress extends Omit<Sighting, 'files'> {
  /** The files of the `Sighting` that stay in the table as they are. */
  readonly done: readonly string[]
  /** False if no work is left, or if the remaining work cannot be done. */
  readonly isWorking: boolean
}

/**
 * Calls between the shards of a split topic. The first shard runs the hand-overs, which are identified by their commit ids. No call waits
 * for another one.
 */
export interface AppendedCalls {
  /** Sent to the first shard: reports pending work and asks for the progress. */
  look(args: Sighting): Progress
  /** Returns the log end offsets. Fails if the shard cannot reserve offsets at present. */
  logEnds(args: null): Offsets
  /** Returns the first offsets, in the order of `wanted`, when the reservations are durable. */
  reserve(args: { readonly commitId: string; readonly wanted: readonly Wanted[] }): Offsets
  /** Tells a shard that the table has the hand-over's commit, or a commit of only its transaction steps. */
  settle(args: { readonly commitId: string }): null
  /** Sent to the first shard: makes sure that the table has one of the commits that `settle` announces, unless the hand-over still runs. */
  decide(args: Question): Decision
}

/** A shard's request to decide its durable reservations. */
export interface Question {
  /** The commit id of the hand-over; null if a previous leader made the reservations. */
  readonly commitId: string | null
  readonly ends: Offsets
  /** Whether the first shard's last answer was `decided` although the table did not show that commit. It then loads the table again. */
  readonly isMissing: boolean
}

export type Decision = 'decided' | 'running' | 'suspended'

export interface AppendedObserver {
  /** Rows have become records. `heldMs`: how long the high watermarks of their partitions stood still for that. */
  numbered(topic: string, rows: number, heldMs: number): void
  /** The rows of a file cannot become records and stay in the table as they are. */
  refused(topic: string, path: string, cause: unknown): void
}

export interface AppendedDependencies extends RewriterDependencies {
  readonly parquet: RewriterDependencies['parquet'] & Pick<ParquetCodec, 'countNewRows' | 'numberRows' | 'offsetRange'>
  readonly layouts: Pick<SchemaLayouts, 'byRef' | 'latest'>
  readonly observer: AppendedObserver | undefined
  readonly shardsOf: (shard: AppendedShard) => Shards<AppendedCalls>
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
  /** Limits the concurrent hand-overs of all topics. */
  readonly slots: Slots
}
