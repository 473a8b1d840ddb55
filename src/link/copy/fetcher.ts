/**
 * Fetches, in one session, all partitions that this broker mirrors from one broker of the source. Each partition takes part as a *stretch*:
 * a period in which it is fetched from the same source broker without a failure. Responses for an earlier stretch are ignored.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { NO_PRODUCER_ID } from '../../../protocol/records/batch.ts'
import type { MirrorCause } from '../../../storage/journal/links.ts'
import { copyFetched } from '../../../storage/link/copy.ts'
import { compareLast } from '../../../storage/link/last-record.ts'
import { DivergedError, UnreadableError } from '../../../storage/link/source-batches.ts'
import type { Fetched } from '../../../storage/link/source-batches.ts'
import { BatchMemory } from '../../../storage/partition/batch-memory.ts'
import { Alarm } from '../../../storage/tasks/alarm.ts'
import { TimeSlice } from '../../../storage/tasks/time-slices.ts'
import type { SliceQueue } from '../../../storage/tasks/time-slices.ts'
import { MirrorEnds } from '../../fetch/told-ends.ts'
import type { LinkContext } from '../parts.ts'
import { FetchSession } from '../source/fetch-session.ts'
import type { PartitionAnswer, Wanted } from '../source/fetch-session.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import { isOffset } from '../source/source.ts'
import { isAttachedAtSource } from '../sync/mirror-configs.ts'
import { mayHaveEmptyTails, passEmptyTails } from './empty-tails.ts'
import { isAtFollower } from './followers.ts'
import type { Followers } from './followers.ts'
import type { MirrorPartition, Stretch } from './mirror-partition.ts'
import { overtakenReason } from './missed-tombstones.ts'
import type { Pace } from './pace.ts'
import { hasNewEpoch } from './source-epochs.ts'
import { noteTransactions } from './source-transactions.ts'
import { uncomparedReason } from './uncompared.ts'

export interface FetcherOwner {
  readonly pace: Pace
  readonly followers: Followers
  /**
   * Consumers wait for copied batches just as for produced ones. So the time slices of copying have their own queue, and do not wait behind
   * those of flushes.
   */
  readonly sliceQueue: SliceQueue
  /** Counts the events that may have ended a stretch. When it changes, the fetcher checks which of its stretches are still current. */
  readonly changes: number
  /** Continues a stretch at another source broker. */
  redirect(stretch: Stretch, brokerId: number): void
  isCopying(partition: MirrorPartition): boolean
  failed(partition: MirrorPartition, problem: string | null): void
  stop(partition: MirrorPartition, cause: MirrorCause, why: string): void
  followStart(partition: MirrorPartition): void
  storeEpochs(): void
}

const WAIT_MS = 500
const RESPONSE_BYTES = 16 * 1024 * 1024
const PARTITION_BYTES = 4 * 1024 * 1024
/** After a response below this size the next fetch waits a little, so that a trickle does not take a request for each batch. */
const SMALL_BYTES = 64 * 1024
const SMALL_PAUSE_MS = 5
const SLICE_MS = 8
const THROTTLE_MS_MAX = 30_000
const ROOM_WAIT_MS = 60_000
const NO_RECORDS = new Uint8Array(0)

export class Fetcher {
  readonly #context: LinkContext
  readonly #brokerId: number
  readonly #owner: FetcherOwner
  readonly #alarm: Alarm
  readonly #session = new FetchSession(wantedOf)
  #changesSeen = -1

  constructor(context: LinkContext, brokerId: number, owner: FetcherOwner) {
    this.#context = context
    this.#brokerId = brokerId
    this.#owner = owner
    this.#alarm = new Alarm(context.env.clock, context.scope.signal)
    context.scope.spawn(() => this.#run())
    if (mayHaveEmptyTails(context.link().clusterId))
      context.scope.spawn(() =>
        passEmptyTails(
          context,
          ({ partition }, why) => owner.stop(partition, 'uncompared', why),
          () => [...this.#session.members].filter(stretch => this.#isCurrent(stretch)),
        ),
      )
  }

  add(stretch: Stretch): void {
    this.#session.add(stretch)
    this.#alarm.ring()
  }

  async #run(): Promise<void> {
    const { scope, log, env } = this.#context
    const stretches = this.#session.members
    while (!scope.isClosed) {
      if (this.#changesSeen !== this.#owner.changes) for (const stretch of stretches) if (!this.#isCurrent(stretch)) this.#drop(stretch)
      this.#changesSeen = this.#owner.changes
      const { waitMs } = this.#owner.pace
      if (stretches.size === 0) await this.#alarm.wait(Infinity)
      else if (waitMs > 0) await scope.sleep(Math.min(waitMs, WAIT_MS))
      else {
        await this.#fetch().catch((error: unknown) => {
          if (scope.isClosed) return
          if (!(error instanceof SourceError)) log.error({ err: error }, 'a bug: a round of a link has failed')
          for (const stretch of stretches) {
            if (!this.#isCurrent(stretch)) continue
            MirrorEnds.of(stretch.partition.log).failed(env.clock.monotonic())
            this.#owner.failed(stretch.partition, (error as Error).message)
          }
        })
      }
    }
  }

  #isCurrent(stretch: Stretch): boolean {
    return stretch.partition.stretch === stretch && this.#owner.isCopying(stretch.partition)
  }

  #drop(stretch: Stretch): void {
    this.#session.delete(stretch)
    if (stretch.partition.stretch === stretch) this.#owner.failed(stretch.partition, null)
  }

  async #fetch(): Promise<void> {
    const { source, env, scope, counts, link } = this.#context
    const { pace, followers } = this.#owner
    const connection = await source.connection(this.#brokerId, 'fetch')
    const maxBytes = Math.ceil(Math.min(RESPONSE_BYTES, pace.bytesPerSecond / 4))
    const askedAtMs = env.clock.monotonic()
    const options = { maxWaitMs: WAIT_MS, maxBytes, partitionMaxBytes: PARTITION_BYTES, rackId: followers.rackOf(connection.rack) }
    const { answers, throttleMs } = await this.#session.fetch(connection, options)
    const all = [...answers.values()].flatMap(({ records }) => records ?? [])
    const bytes = all.reduce((sum, { length }) => sum + length, 0)
    pace.spend(bytes, askedAtMs)
    const near = [...answers].reduce((sum, [stretch, { records }]) => sum + (isAtFollower(stretch) ? (records?.[0]?.length ?? 0) : 0), 0)
    counts.copiedBytes.inc({ link: link().name, replica: 'leader' }, bytes - near)
    if (near > 0) counts.copiedBytes.inc({ link: link().name, replica: 'follower' }, near)
    // A large response has a buffer of its own, which is freed with its last batch. The batches of a small one are copied out of it.
    const memory = bytes >= SMALL_BYTES ? new BatchMemory(all.find(({ length }) => length > 0)!.buffer as ArrayBuffer) : null
    const timeSlice = new TimeSlice(env.clock, SLICE_MS, this.#owner.sliceQueue)
    for (const [stretch, answer] of answers) {
      try {
        await this.#take(stretch, answer, memory, timeSlice)
      } catch (error) {
        if (!this.#isCurrent(stretch) || scope.isClosed) continue
        if (error instanceof UnreadableError)
          this.#owner.stop(stretch.partition, error instanceof DivergedError ? 'diverged' : 'missing-records', error.message)
        else this.#owner.failed(stretch.partition, String(error))
      }
    }
    memory?.release()
    const pauseMs = Math.max(Math.min(throttleMs, THROTTLE_MS_MAX), bytes < SMALL_BYTES ? SMALL_PAUSE_MS : 0)
    if (pauseMs > 0) await scope.sleep(pauseMs)
  }

  /** Handles the source's response for one partition. Throws UnreadableError. */
  async #take(stretch: Stretch, answer: PartitionAnswer, memory: BatchMemory | null, timeSlice: TimeSlice): Promise<void> {
    const { partition } = stretch
    const { log, shard } = partition
    const { errorCode, highWatermark, lastStableOffset, logStartOffset, preferredReadReplica } = answer
    if (!this.#isCurrent(stretch)) return this.#drop(stretch)
    // A follower may lag behind records that were already copied from its leader.
    const isEarly = errorCode === KafkaError.OFFSET_NOT_AVAILABLE || (errorCode === KafkaError.NONE && highWatermark < log.logEndOffset)
    if (isEarly && isAtFollower(stretch)) return
    if (errorCode !== KafkaError.NONE) {
      partition.isOutOfRange = errorCode === KafkaError.OFFSET_OUT_OF_RANGE
      return this.#owner.failed(partition, refusalText(errorCode, 'READ', `the topic ${shard.name}`))
    }
    if (isOffset(highWatermark) && isOffset(lastStableOffset)) MirrorEnds.of(log).heard(highWatermark, lastStableOffset)
    if (preferredReadReplica >= 0 && preferredReadReplica !== this.#brokerId) {
      if (isAtFollower(stretch))
        return this.#owner.failed(partition, `broker ${this.#brokerId} of the source redirected the link to another broker`)
      return this.#owner.redirect(stretch, preferredReadReplica)
    }
    const records = answer.records?.[0] ?? NO_RECORDS
    const fetched = { records: memory === null ? new Uint8Array(records) : records, aborted: answer.abortedTransactions ?? [] }
    // A new leader's high watermark may lag until it has heard from its followers, so this alone does not stop the mirror.
    if (highWatermark < log.logEndOffset && records.length === 0)
      return this.#owner.failed(partition, `the source ends at ${highWatermark}, and the mirror at ${log.logEndOffset}`)
    if (isOffset(highWatermark)) partition.sourceEnd = highWatermark
    if (isOffset(lastStableOffset)) partition.sourceStable = lastStableOffset
    if (records.length > 0) await this.#copy(stretch, fetched, memory, timeSlice)
    if (!this.#isCurrent(stretch) || stretch.unconfirmed !== null) return
    partition.confirmed = stretch.route
    partition.supervisor.progressed()
    if (log.logEndOffset >= lastStableOffset) {
      partition.writers.caughtUp()
      partition.caughtUpMs = this.#context.env.clock.now()
    }
    if (isOffset(logStartOffset)) partition.sourceStart = logStartOffset
    this.#owner.followStart(partition)
  }

  async #copy(stretch: Stretch, fetched: Fetched, memory: BatchMemory | null, timeSlice: TimeSlice): Promise<void> {
    const { engine, env, scope, link, source } = this.#context
    const { partition, unconfirmed } = stretch
    const { log, writers } = partition
    if (unconfirmed !== null) {
      const there = await compareLast(fetched, unconfirmed, [partition.gapFrom, log.logEndOffset], engine.recordJobs)
      if (there === null) return
      // When the owner of an attached table rewrites its files, old offsets get other timestamps or rows. Consumers continue in that case,
      // and so does a mirror.
      if (there === 'other' && !(await isAttachedAtSource(source, partition.shard.name)))
        throw new DivergedError(`the source has other records from offset ${unconfirmed.offset} on than those that were copied`)
      const uncompared = there === 'gone' ? await uncomparedReason(this.#context, partition, unconfirmed.offset) : null
      if (uncompared !== null) return this.#owner.stop(partition, 'uncompared', uncompared)
      stretch.unconfirmed = null
    }
    partition.lastTimestamp ??= partition.searched?.last?.timestamp ?? null
    const overtaken = overtakenReason(partition, fetched, env.clock.now())
    if (overtaken !== null) return this.#owner.stop(partition, 'overtaken', overtaken)
    if (hasNewEpoch(this.#context, partition, fetched)) {
      this.#owner.storeEpochs()
      // These batches are fetched again after a pause, so other partitions need not wait for the journal.
      return this.#owner.failed(partition, null)
    }
    const marking = noteTransactions(this.#context, partition, fetched)
    if (marking !== null) await marking
    const hasRoom =
      engine.appends.isOpen || (await new Promise<boolean>(resolve => engine.appends.wait(ROOM_WAIT_MS, scope.signal, resolve)))
    if (!this.#isCurrent(stretch)) return
    if (!hasRoom || engine.recordRefusal(log.shardId) !== null)
      return this.#owner.failed(partition, "the object store or the topic's table is not accepting records")
    await copyFetched(log, fetched, {
      producerIdBase: link().producerIdBase,
      memory,
      recordJobs: engine.recordJobs,
      timeSlice,
      skipBelow: partition.skipBelow,
      skipped: (reason, endOffset) => {
        partition.gapFrom = endOffset
        this.#context.log.warn(
          { topic: partition.shard.name, partition: log.partition, reason },
          'a mirror leaves a batch out, as requested',
        )
      },
      copied: ({ header, maxTimestamp }, baseOffset) => {
        partition.gapFrom = log.logEndOffset
        partition.lastTimestamp = maxTimestamp
        if (header.producerId === NO_PRODUCER_ID) writers.copied(baseOffset, maxTimestamp, env.clock.now())
      },
    })
  }
}

function wantedOf({ partition, route, unconfirmed }: Stretch): Wanted {
  return {
    topic: partition.shard.name,
    topicId: route.topicId,
    partition: partition.log.partition,
    fetchOffset: unconfirmed?.offset ?? partition.log.logEndOffset,
    currentLeaderEpoch: route.leaderEpoch,
  }
}
