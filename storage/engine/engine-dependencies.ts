/** What the storage engine of a process is given: its settings, the services around it, and the observers that it reports to. */
import type { AppendedObserver } from '../appended/types.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Env } from '../env.ts'
import type { FlushObserver } from '../flush/flush-observer.ts'
import type { FlushOptions } from '../flush/flush-schedule.ts'
import type { Registration } from '../journal/cluster-changes.ts'
import type { ShardFacts } from '../shard/shard-services.ts'
import type { TopicRecord } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { JournalTrimOptions } from '../journal/trimmer.ts'
import type { LaneId, LaneObserver, LaneOptions } from '../lane/types.ts'
import type { MaintenanceObserver, TableMaintenanceOptions } from '../maintenance/job.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { RecordJobs } from '../partition/record-jobs.ts'
import type { TableReads } from '../partition/table-reads.ts'
import type { TopicLogConfig } from '../partition/types.ts'
import type { DurableSeqOf } from '../recovery/hop-source.ts'
import type { LaneRetentionOptions } from '../recovery/lane-retention.ts'
import type { SchemaLookup } from '../schemas/schema-lookup.ts'
import type { ShardId } from '../types.ts'

export interface EngineOptions {
  /** With `auto`, the id is derived from the incarnation, so the process replaces no other broker. */
  readonly nodeId: number | 'auto'
  readonly lane: LaneOptions
  /** Flushed segments that are kept for consumers; none if it is absent. */
  readonly laneRetention?: LaneRetentionOptions
  readonly checkpointIntervalMs: number
  /** Absent if the owner of the engine polls the journal. */
  readonly journalPollMs?: number
  /** Without it, this process deletes no entries of the journal. */
  readonly journalTrim?: JournalTrimOptions
  readonly cacheBytes: number
  /** The limit of `FlushBacklog`, beyond which producers wait. Default: three quarters of the cache, at least 64 MiB. */
  readonly backlogBytesMax?: number
  /** Scales the 64 MiB minimum of the default `backlogBytesMax`; below 1 in a small container. Default 1. */
  readonly memoryScale?: number
  /**
   * Limit on batches that no flush can take, over all topics. Beyond it, the topics that hold most of them take no more records. Default:
   * 200,000.
   */
  readonly heldBackBatchesMax?: number
  readonly producerExpirationMs: number
  /** How long a lane segment is kept after its last batch was flushed. Default: as long as commits are copied into lane checkpoints. */
  readonly flushedKeptMs?: number
  /** How often topics are checked for old records; without it nothing is deleted by age or size. */
  readonly retentionCheckIntervalMs?: number
  /** How often compacted topics are checked for dirty records; without it they are checked only after some commits. */
  readonly cleanerBackoffMs?: number
  /**
   * Whether the partitions of new topics share data files (docs/internals/adr/0010-data-files.md). Default true; tests use false for
   * tables as earlier versions created them, which keep their layout.
   */
  readonly sharesFiles?: boolean
  /** Polls per second, shared by all tables to which no other program has committed lately. Default 10. */
  readonly tablePollsPerSecond?: number
  /** Time between polls of a table that no other program has written, unless its topic has an interval of its own. Default: the usual interval. */
  readonly untouchedTablePollMs?: number
  readonly flush: FlushOptions
  readonly maintenance: TableMaintenanceOptions
}

export interface EngineObserver {
  readonly lane: LaneObserver
  readonly flush: FlushObserver
  readonly maintenance: MaintenanceObserver
  readonly appended?: AppendedObserver
  /** A recovery has found objects of the lanes missing or damaged. How many batches they had is not known. */
  batchesLost?(): void
  info(message: string, fields: Readonly<Record<string, unknown>>): void
  warn(message: string, fields: Readonly<Record<string, unknown>>): void
}

export interface EngineDependencies {
  readonly env: Env
  readonly store: ObjectStore
  /** Whether a failed host of the store can leave a key locked, as in MinIO. Default: false. */
  readonly locksKeys?: (() => boolean) | undefined
  /** The same store for the maintenance of tables, if its requests are to be counted separately. */
  readonly maintenanceStore?: ObjectStore
  readonly journal: Journal
  readonly workers: Pick<
    ParquetCodec,
    | 'encode'
    | 'decode'
    | 'decodeSlices'
    | 'findTimes'
    | 'filledLeaves'
    | 'findRows'
    | 'listErased'
    | 'findHidden'
    | 'offsetRange'
    | 'lacksLeaves'
    | 'mergeByOffset'
    | 'mergeShared'
    | 'mergeBulk'
    | 'collectKeys'
    | 'countSuperseded'
    | 'searchTombstones'
    | 'verify'
    | 'backfill'
    | 'planColumns'
    | 'mergeByKey'
    | 'countNewRows'
    | 'numberRows'
  >
  readonly checkpoints: CheckpointEngine
  /** Creates the cold reads of this engine. `tableOf` returns the table of a topic, or null if the topic does not exist. */
  readonly coldReads: (tableOf: (shardId: ShardId) => Promise<DeltaTable | null>) => TableReads
  readonly recordJobs: RecordJobs
  /** Schema lookup. If absent, no schema is known. */
  readonly schemas?: SchemaLookup
  readonly configOf: (topic: TopicRecord, shard?: ShardFacts) => TopicLogConfig
  readonly options: EngineOptions
  /** Absent if no client connects to the process. */
  readonly registration?: Registration
  readonly observer: EngineObserver
  readonly durableSeqOf?: DurableSeqOf
  /** Called when the process has its incarnation, before the recovery. The start waits for it, and fails with it. */
  readonly onRegistered?: (lane: LaneId) => void | Promise<void>
  /** Called once when another process has taken over: nothing is acknowledged any more. */
  readonly onFenced: (reason: string) => void
  /** Returns a reason while no topic may take records from clients. Reads and the records of coordinators go on. */
  readonly recordRefusal?: () => string | null
}
