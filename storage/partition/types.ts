/** The interface between the broker and a partition log. Outcomes are values; `src/api` turns them into Kafka error codes. */
import type { BatchHeader } from '../../protocol/records/batch.ts'
import type { RetentionRule } from '../retention-rule.ts'
import type { ValidationRules } from '../schemas/validation/value-validation.ts'
import type { Offset, ShardId } from '../types.ts'
import type { RecordFormats } from '../values/value-formats.ts'
import type { BatchMemory } from './batch-memory.ts'
import type { Places } from './places.ts'
import type { ReadSet } from './read-set.ts'
import type { RefusedBatches } from './refused-batches.ts'
import type { EndRequest } from './end-polls.ts'

export type { CompactionConfig, RetentionConfig } from '../retention-rule.ts'

/** The topic configs that the storage layer uses. One object for all partitions of a topic, replaced when a config changes. */
export interface TopicLogConfig extends RetentionRule {
  readonly maxMessageBytes: number
  /** Limit on each record of a compressed batch. */
  readonly maxDecompressedMessageBytes: number
  readonly timestampType: 'CreateTime' | 'LogAppendTime'
  readonly timestampBeforeMaxMs: number
  readonly timestampAfterMaxMs: number
  /** Codec of all batches; `producer` keeps the codec that clients chose. */
  readonly compression: 'producer' | 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
  /** Level of gzip or zstd; the default of the library if absent. */
  readonly compressionLevel?: number
  readonly flushIntervalMs: number
  /** Whether the topic has a longer flush interval than the broker's default. */
  readonly hasLongFlushInterval?: boolean
  readonly flushBytes: number
  /** Longest time between two polls for appended rows, milliseconds; -1: no polls. If absent, such rows never become records. */
  readonly pollIntervalMs?: number
  /** Whether the poll interval is set on the topic itself. */
  readonly hasOwnPollInterval?: boolean
  readonly segment: SegmentConfig
  /** Minimum time between the removal of a data file from the table and its deletion, in milliseconds. */
  readonly fileDeleteDelayMs: number
  /** Minimum time for which commits stay in the Delta log, in milliseconds. */
  readonly logKeptMs?: number
  /** The topic has the state of coordinators, so its table keeps nothing for streaming readers. */
  readonly isInternal?: true
  /** Present if values or keys are typed columns of the table. */
  readonly values?: ValuesConfig
  /** With the format `auto`, a backfill starts only if the data files to rewrite total at most this many bytes. No limit if absent. */
  readonly backfillBytesMax?: number
  /** Present if producers may write only values that have a schema, or that fit the table's columns. */
  readonly validation?: ValidationRules | 'columns'
  /** Set if the log takes only copies of the batches of another cluster. Its start follows that of the source, and not the retention. */
  readonly isMirror?: true
  /** For a promoted mirror, by partition: the offset below which the batches are copies. */
  readonly copiedEnds?: readonly number[]
  /** Set for a derived topic: consumers get only committed records, whatever their isolation level. */
  readonly isDerived?: true
}

export interface ValuesConfig extends RecordFormats {
  /** Most typed columns, counted by their leaves. */
  readonly columnsMax: number
}

/** Limits of a merged data file. Retention removes whole files, as Kafka removes whole segments. */
export interface SegmentConfig {
  readonly bytes: number
  /** Maximum time between the expiry of the first and of the last file that go into one merged file. */
  readonly ms: number
}

export interface AppendOptions {
  readonly origin: 'client' | 'broker'
  /** The buffer of `records` if it is to be released when the batch is evicted. */
  readonly memory?: BatchMemory | null
  /**
   * The producer has a new epoch for each transaction (KIP-890), so its first batch in a partition that does not know it has sequence 0.
   */
  readonly beginsWithZero?: boolean
  /**
   * The batches that this broker refused a moment ago, and that their producers will send again. If the batch that the partition expects
   * next from a producer is one of these, later batches are refused as `notLeader`, so that they cannot overtake it.
   */
  readonly refusedBatches?: Pick<RefusedBatches, 'has' | 'precedes'>
}

export type AppendOutcome =
  | {
      readonly kind: 'appended' | 'duplicate'
      readonly baseOffset: Offset
      readonly lastOffset: Offset
      /** Broker time given to the batch on LogAppendTime topics, else -1. */
      readonly logAppendTimeMs: number
    }
  | RefusedAppend
  /** Not the next sequence, and not one of the five batches that are remembered. */
  | { readonly kind: 'outOfOrderSequence'; readonly reason: string }
  | { readonly kind: 'staleProducerEpoch'; readonly reason: string }
  /** A batch outside of the open transaction of its producer, or with a later epoch than that transaction. */
  | { readonly kind: 'invalidTransactionState'; readonly reason: string }
  /** This process no longer leads the partition (fenced, closing), or the topic is gone. */
  | { readonly kind: 'notLeader' | 'deleted' }
  /** The store takes no writes, the table of the topic has taken none for too long, or the topic is a mirror (`reason`). */
  | { readonly kind: 'readOnly'; readonly reason?: string }

/** A batch that may go into the log, except for its offsets and leader epoch. */
export interface AcceptedBatch {
  readonly kind: 'accepted'
  /** The header as it was sent: the codec and timestamps of `bytes` may differ. */
  readonly header: Pick<
    BatchHeader,
    'producerId' | 'producerEpoch' | 'baseSequence' | 'lastOffsetDelta' | 'recordCount' | 'isTransactional'
  >
  /** The records that were passed in, patched in place, or a copy in the codec of the topic. */
  readonly bytes: Uint8Array
  /** Uncompressed size of the records, if they were decompressed. */
  readonly recordBytes?: number
  readonly maxTimestamp: number
  /** Broker time that the records were given on LogAppendTime topics, else -1. */
  readonly logAppendTimeMs: number
}

/** Why a batch is refused, regardless of what was appended before. */
export type RefusedAppend =
  | { readonly kind: 'corrupt'; readonly reason: string }
  /** `records`: positions of the invalid records in the batch, if single records are at fault. */
  | { readonly kind: 'invalidRecord'; readonly reason: string; readonly records?: readonly number[] }
  | { readonly kind: 'invalidTimestamp'; readonly reason: string; readonly records?: readonly number[] }
  | { readonly kind: 'tooLarge'; readonly reason: string }
  | { readonly kind: 'unsupportedCodec'; readonly reason: string }

/** The control record that ends a transaction in a partition (KIP-98). */
export interface TransactionMarker {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly committed: boolean
  /** The producer gets a new epoch with each end of a transaction (KIP-890), so a marker with the epoch of the open transaction is late. */
  readonly bumpsEpoch?: boolean
  /**
   * Number of the coordinator's decision. Within a coordinator epoch it grows with each transaction of the producer. Absent in markers of
   * administrators.
   */
  readonly decision?: number
  /**
   * The timestamp of the marker, Unix milliseconds; now if absent. It is the same in all markers of a transaction, also in those of a later
   * coordinator, and grows with each commit of the producer. The shards of a split topic recognise a transaction by it (`flush/cut.ts`).
   */
  readonly decidedMs?: number
}

export type MarkerAppend =
  | { readonly kind: 'appended'; readonly baseOffset: Offset; readonly lastOffset: Offset }
  | RefusedMarker
  | { readonly kind: 'notLeader' | 'deleted' | 'readOnly' }

/** Why a marker is refused. */
export type RefusedMarker =
  /** The producer id is known with a later epoch, and has no transaction open. */
  | { readonly kind: 'staleProducerEpoch'; readonly reason: string }
  /** A later coordinator, or this or a later decision, has ended a transaction of the producer, which has none open now. */
  | { readonly kind: 'staleCoordinatorEpoch'; readonly reason: string }
  /** Nothing was written because an epoch of the marker is stale, and the producer still has a transaction open: it has not ended here. */
  | { readonly kind: 'stillOpen'; readonly stale: 'producerEpoch' | 'coordinatorEpoch'; readonly reason: string }

/** A transaction whose records `read_committed` consumers skip (AbortedTransactions in a Fetch response). */
export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: Offset
  /** Offset of its marker. */
  readonly lastOffset: Offset
}

export type DurableOutcome = 'durable' | 'notLeader' | 'deleted'

export interface ReadRequest {
  readonly fromOffset: Offset
  /** Limit of the returned bytes. With `atLeastOne`, the first batch is returned even if it is larger. */
  readonly maxBytes: number
  readonly atLeastOne: boolean
  readonly isolation: 'readUncommitted' | 'readCommitted'
  /** Set if the caller can have another broker read the records from the store, and so accepts their locations instead. */
  readonly wantsPlaces?: boolean
  /**
   * Shared by the table reads of one fetch that begin in the same turn of the event loop. If the cache is too small for all of them, some
   * have to wait, and return no records.
   */
  readonly readSet?: ReadSet | undefined
}

export type ReadSource = 'memory' | 'lane' | 'table'

/**
 * Where the records at an offset currently are.
 * - `unchecked`: in memory or in the lane, but other programs may have changed them in the table since, which a read checks first.
 * - `gap`: they are lost, as are all later ones up to the end.
 * - `end`: there is nothing to read yet.
 * - `outOfRange`: before the log start.
 * - `beyondEnd`: after the end that this process knows.
 * - `closed`: the log is closed or deleted.
 */
export type ReadPlace = ReadSource | 'unchecked' | 'gap' | 'end' | 'outOfRange' | 'beyondEnd' | 'closed'

export type ReadOutcome =
  /**
   * `source`: the slowest place that the records came from. `held`: memory of the chunks, which the caller releases when it has sent them.
   * `aborted`: for `readCommitted`, the aborted transactions among these records, by first offset. `places`: the locations of the records
   * in the store, only with `wantsPlaces`. If it is set, there are no chunks unless the records are in memory, and `bytes` is then the
   * limit for the broker that reads those locations.
   */
  | {
      readonly kind: 'records'
      readonly chunks: readonly Uint8Array[]
      readonly bytes: number
      readonly source: ReadSource
      readonly held?: readonly BatchMemory[]
      readonly aborted?: readonly AbortedTransaction[]
      readonly places?: Places
    }
  | { readonly kind: 'outOfRange' }
  /** The store is slow or broken: the client should try again. */
  | { readonly kind: 'unavailable'; readonly reason: string }
  | { readonly kind: 'notLeader' | 'deleted' }

export interface OffsetAndTimestamp {
  readonly offset: Offset
  readonly timestampMs: number
  readonly leaderEpoch: number
}

export interface EpochEnd {
  readonly leaderEpoch: number
  readonly endOffset: Offset
}

/** Tries once to confirm the end of a log (`storage/recovery/end-checks.ts`). Never rejects. */
export type EndCheck = () => Promise<void>

/**
 *     [ logStart .. flushed ][ flushed .. highWatermark ][ highWatermark .. logEnd )
 *        in the Delta table     durable in lanes            accepted, not yet durable
 *
 * The last stable offset is where the first open transaction begins, or the high watermark, but not below the log start. logStart <=
 * lastStableOffset <= highWatermark <= logEnd, and flushed <= lastStableOffset; each only moves forward. A read never crosses
 * highWatermark. The log start is usually far behind the flushed offset. It is ahead of it if records were deleted on request before they
 * were in the table.
 */
export interface PartitionLog {
  /** Absent if the log takes no records. */
  readonly config?: Pick<TopicLogConfig, 'validation' | 'isMirror' | 'isDerived'>
  /** Whether the log's table reads stay within the memory share of their `ReadRequest.readSet`. */
  readonly usesReadSet?: boolean
  /** While it is set, the log refuses appends as `notLeader`, because after a crash its table may have records beyond its end. */
  readonly endCheck?: EndCheck | null
  readonly shardId: ShardId
  readonly partition: number
  readonly logStartOffset: Offset
  readonly flushedOffset: Offset
  readonly highWatermark: Offset
  readonly lastStableOffset: Offset
  readonly logEndOffset: Offset
  readonly leaderEpoch: number
  /**
   * Brings the high watermark up to date, including rows of other programs; returns null if it already is. Resolves to false if clients may
   * know of records beyond it. Never rejects, and settles quickly.
   */
  refresh?(request?: EndRequest): Promise<boolean> | null
  /**
   * Validates one record batch, assigns its offsets and puts it into the lane. `records` is patched in place and kept: the caller must not
   * touch it afterwards. Synchronous, so that the order of calls is the order of offsets (P2).
   */
  append(records: Uint8Array, options: AppendOptions): AppendOutcome
  /** Like `append`, but returns null without any effect if the check could take too long: by default, for more than 4 MiB of records. */
  appendWithinTurn(records: Uint8Array, options: AppendOptions, recordBytesMax?: number): AppendOutcome | null
  /** Checks the records of a batch in a thread, for `appendJudged`. Rejects if the thread dies. */
  judgeLarge(records: Uint8Array, origin: AppendOptions['origin']): Promise<AcceptedBatch | RefusedAppend>
  /** Like `append`, for a batch that `judgeLarge` has already checked. */
  appendJudged(judged: AcceptedBatch | RefusedAppend, options: AppendOptions): AppendOutcome
  /**
   * Appends the control batch that ends the open transaction of a producer. Without an open transaction the marker is appended too, and
   * fences older epochs of the producer.
   */
  appendMarker(marker: TransactionMarker): MarkerAppend
  /** Why `appendMarker` would refuse this marker now; null if it would not. */
  refusalOf(marker: TransactionMarker): RefusedMarker | null
  /** Offset of the last marker of a producer in this leader epoch, durable or not; -1 if there is none. */
  lastMarkerOffset(producerId: number): Offset
  /** The coordinator epoch of the producer's last marker, or -1. Absent if the log takes no markers. */
  coordinatorEpochOf?(producerId: number): number
  /**
   * First offset of the open transaction of a producer, including batches that are not durable yet; null if it has none, or none with this
   * epoch.
   */
  openTransaction(producerId: number, producerEpoch?: number): Offset | null
  /** Calls back once everything up to and including `lastOffset` is durable, in offset order (P1). May call at once. */
  whenDurable(lastOffset: Offset, done: (outcome: DurableOutcome) => void): void
  /** Returns at once if the records are in memory; a promise otherwise. */
  read(request: ReadRequest): ReadOutcome | Promise<ReadOutcome>
  /**
   * The place from which a read at this offset begins. `lane`, `table`, `unchecked` and `beyondEnd` need requests to the store. A reader at
   * the end causes the table to be polled for appended rows. A *passive* reader, which waits indefinitely, causes only rare polls, unless
   * another program is known to write the table.
   */
  placeOf(fromOffset: Offset, isolation: ReadRequest['isolation'], isPassive?: boolean): ReadPlace
  /** The first record whose timestamp is at or after the target, in log order; null when there is none. */
  offsetForTimestamp(timestampMs: number): Promise<OffsetAndTimestamp | null>
  /**
   * Finds the first record at or after an offset, without transaction markers and aborted records. If that needs the store, it asks
   * `mayUseStore`, and returns null instead of a promise if it may not.
   */
  firstRecordFrom?(offset: Offset, mayUseStore: () => boolean): Promise<OffsetAndTimestamp | null> | null
  /** The record with the greatest timestamp; null on an empty partition. */
  offsetOfMaxTimestamp(): Promise<OffsetAndTimestamp | null>
  /** End offset of the largest epoch <= `leaderEpoch`; null if it is not known (OffsetForLeaderEpoch, KIP-320). */
  endOffsetForEpoch(leaderEpoch: number): EpochEnd | null
  /** Leader epoch under which the record at `offset` was written, -1 if it is not known. */
  epochOf(offset: Offset): number
  /** Calls `listener` whenever the log start, the last stable offset, the high watermark or the state changes. It must not throw. */
  onAdvance(listener: () => void, isPassive?: boolean): void
  /** Removes a listener of `onAdvance`. */
  offAdvance(listener: () => void): void
}
