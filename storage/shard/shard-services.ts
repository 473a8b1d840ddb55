/** What the shards of a process share: services and budgets. None of it keeps the state of a shard beyond its term. */
import type { SnapshotView } from '../delta/snapshot.ts'
import type { EndRefreshes } from '../appended/end-refreshes.ts'
import type { TablePolls } from '../appended/table-polls.ts'
import type { AppendedDependencies } from '../appended/types.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Env } from '../env.ts'
import type { CurrentMaintainer } from '../erasure/current-table.ts'
import type { CommittedFilesDependencies } from '../flush/committed-files.ts'
import type { FlushScheduleDependencies } from '../flush/flush-schedule.ts'
import type { Shards } from '../flush/shard-calls.ts'
import type { Journal } from '../journal/journal.ts'
import type { WideningDependencies } from '../maintenance/column-widening.ts'
import type { MaintenanceDependencies } from '../maintenance/job.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { PartitionHost } from '../partition/log.ts'
import type { SchemaLayouts } from '../schemas/schema-layouts.ts'
import type { SchemaLookup } from '../schemas/schema-lookup.ts'
import type { ValueValidation } from '../schemas/validation/value-validation.ts'
import type { TableLayout } from '../table-layout.ts'
import type { Scope } from '../tasks/scope.ts'
import type { Slots } from '../tasks/slots.ts'
import type { Incarnation, ShardId, TopicId } from '../types.ts'
import type { CommitCopies } from './commit-copies.ts'
import type { FlushBacklog } from './flush-backlog.ts'
import type { LostTables } from './repair/lost-tables.ts'
import type { RepairDependencies } from './repair/repaired-shard.ts'
import type { ShardCalls } from './shared-tables.ts'

export interface ShardServices {
  readonly env: Env
  readonly store: ObjectStore
  readonly journal: Journal
  readonly incarnation: Incarnation
  /** The scope of the process, and the parent of the shards' scopes. */
  readonly scope: Scope
  readonly host: PartitionHost & { readonly isClosing: boolean }
  readonly parquet: Pick<ParquetCodec, 'encode'>
  readonly schemas: SchemaLookup
  readonly layouts: SchemaLayouts
  readonly validation: ValueValidation
  readonly checkpoints: CheckpointEngine
  /** The layout of newly created tables. */
  readonly newLayout: TableLayout
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
  readonly shardsOf: (caller: { readonly id: ShardId; readonly topicId: TopicId }) => Shards<ShardCalls>
  readonly copies: CommitCopies
  /** Frees the decoded rows of a table. */
  readonly releaseChunks: (table: DeltaTable) => void
  /** Null if the topic cannot have a current-state table. Throws StoreError if the shard is closed. */
  readonly currentMaintainerOf: (shardId: ShardId) => CurrentMaintainer | null
  readonly backlog: FlushBacklog
  readonly polls: TablePolls
  readonly endRefreshes: EndRefreshes
  readonly lostTables: LostTables
  /** Limits how many tables are created at once. */
  readonly creations: Slots
  readonly flush: FlushScheduleDependencies
  readonly committedFiles: CommittedFilesDependencies
  readonly widening: WideningDependencies
  readonly maintenance: MaintenanceDependencies
  readonly appended: AppendedDependencies
  readonly repair: RepairDependencies
}

/** What a shard tells when it asks for the config of its topic. */
export interface ShardFacts {
  readonly isFirst: boolean
  /** Set once in a term, when the table has been read. */
  readonly table?: SnapshotView
}
