/** What a `DeltaTable` is given: its settings, and the owner that it asks and reports to. */
import type { SnapshotView } from './snapshot.ts'
import type { PartitionRange } from '../types.ts'
import type { Txn } from './actions.ts'
import type { CheckpointEngine } from './checkpoint-engine.ts'
import type { RemainingFiles } from './lost-log.ts'
import type { CommitCopy } from './recent-commits.ts'
import type { ShardRemains } from './shard-remains.ts'

export interface TableOptions {
  readonly checkpoints: CheckpointEngine
  readonly owner?: TableOwner
  /** Receives warnings for the operator. */
  readonly warn?: (message: string, fields: Readonly<Record<string, unknown>>) => void
  /** Nothing may be written, so repairs are made in the snapshot only. */
  readonly isReadOnly?: boolean
  /** How long one commit waits for the store to answer, milliseconds. Default 30,000. */
  readonly commitTimeoutMs?: number
  /** Most times that a change is rebased over commits of other writers before it is given up. Default 64. */
  readonly rebaseTriesMax?: number
}

/** The shard that writes to a table. A table that is only read needs none of this. */
export interface TableOwner {
  /** The partitions that the shard writes. If absent, all. */
  readonly partitions?: PartitionRange
  /** Whether other shards write to the table. */
  readonly isSplit?: boolean

  /** Runs each operation on the log, so that the owner can wait for it, or refuse it with a StoreError. Even a read may write a commit again. */
  operate?<T>(operation: () => Promise<T>): Promise<T>
  /** Awaited before a load that will take long (`isLargeLog`), with the newest version of the log. */
  beforeLargeLog?(version: number): Promise<void>

  /** The table has been read for the first time. It may be that of another program. */
  loaded?(table: SnapshotView): void

  /** Another writer may have deleted or changed rows, so that cached rows are no longer valid. */
  rowsChanged?(): void
  /** Called when a VACUUM of another writer may have begun or ended, and so may have deleted files that the table needs. */
  vacuumed?(): void
  /**
   * Called when the table may have recent commits of another broker whose data files have not been checked: that broker may have ended
   * before it checked them.
   */
  inherited?(): void
  /**
   * Called when the table was loaded, or when a commit may have changed the work that other writers have left for Bayou
   * (`snapshot.foreign`): rows that need offsets, and removals to complete.
   */
  foreignChanged?(): void

  /**
   * Resolves when the table needs no repair without which readers would miss rows, or get rows at wrong offsets. Rejects with a StoreError
   * if that takes long.
   */
  repaired?(): Promise<void>
  /**
   * Makes copies of commits durable outside of the table, so that a commit can be made again if another writer overwrites it
   * (`recent-commits.ts`). Called before the next commit is written; a rejection prevents it.
   */
  keepCopies?(copies: readonly CommitCopy[]): Promise<void>
  /** Writes a data file (decoded path) again that is gone from the store. Returns false if its bytes are no longer in memory. */
  restoreFile?(path: string): Promise<boolean>
  /**
   * Whether this `txn` action records a flush that the lanes do not know of, which means that a predecessor stopped right after that flush.
   */
  isNews?(txn: Txn): boolean

  /** Whether the topic still exists and this process leads it. Only then is a removed log replaced by a new one. */
  isStillLed?(): Promise<boolean>
  /**
   * Finds the table's data files in the store, for a new log to begin with. `taken` are files that it gets anyway, and the paths in
   * `ignored` are left out. Used if the log is gone and the process has not read it before.
   */
  remainingFiles?(location: string, taken: RemainingFiles, ignored: ReadonlySet<string>): Promise<RemainingFiles>
  /**
   * For the first shard, when it replaces a lost log: the calls that collect what the other shards know of the table. Shards that cannot
   * have written to the table yet are left out.
   */
  otherShards?(): readonly ShardRemains[]
  /**
   * Resolves to true when the first shard has made sure that the table has a log; false if there is no such shard to ask. Throws
   * StoreError.
   */
  askForLog?(): Promise<boolean>
}
