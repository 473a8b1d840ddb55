/**
 * One flush of a topic: from durable batches to rows of its table, in one Delta commit with a transaction per partition (P4).
 *
 *   plan → data files → commit (rebased over other writers' commits, or planned anew) → check of the files → batches are flushed
 *
 * From then on the lanes no longer have to keep the batches. A shard of a split topic commits together with the others (`joint-commits.ts`),
 * and also leaves the plan to a round (`rounds.ts`) if the flush would pass the commit marker of a transaction.
 */
import { encodePath } from '../delta/actions.ts'
import type { AddFile } from '../delta/actions.ts'
import type { TableChange } from '../delta/change.ts'
import type { LaneId } from '../lane/types.ts'
import { firstShardId } from '../journal/shards.ts'
import { LaneObjectMissingError } from '../lane/read-batches.ts'
import { StoreError } from '../objects/object-store.ts'
import type { FileLimits } from '../parquet/encode.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { Serial } from '../tasks/serial.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import type { Slots } from '../tasks/slots.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import { joinedCounts } from '../values/as-bytes-reasons.ts'
import { parsedWish } from '../values/auto/marks.ts'
import { assertNever } from '../types.ts'
import { holdsFlushes } from '../delta/typing.ts'
import { hasCommitMarkers, propose, report } from './cut.ts'
import type { Cut } from './cut.ts'
import type { DataFiles, WrittenFile } from './data-files.ts'
import { addOfFile } from './file-stats.ts'
import type { FlushObserver } from './flush-observer.ts'
import { isProgress, planFlush, planUpTo } from './flush-plan.ts'
import type { FlushPlan, PlannedRun } from './flush-plan.ts'
import { JointCommits, namesIn } from './joint-commits.ts'
import type { JointCalls, Part } from './joint-commits.ts'
import { runRound } from './rounds.ts'
import type { RoundCalls, RoundsDependencies, StagedPart } from './rounds.ts'
import type { Handlers, Shards } from './shard-calls.ts'
import {
  adoptFlushed,
  appIdOf,
  assertLed,
  commitBytesMax,
  commitWhileLed,
  endOffsetsOf,
  gapsOf,
  heldBackBytes,
  markInTable,
  txnOf,
  txnsOf,
  unflushedBytes,
  whileLed,
} from './table-position.ts'
import type { FlushedShard, Txns } from './table-position.ts'
import { columnsOf, asBytesCountsOf, isPlain } from './typed-encoding.ts'

export interface FlusherDependencies extends RoundsDependencies {
  readonly shardsOf: (shard: FlushedShard) => Shards<RoundCalls & JointCalls>
  readonly files: DataFiles
  /** Limits how many flushes run at once, over all topics. */
  readonly slots: Slots
  readonly options: FlusherOptions
  readonly observer: FlushObserver
  /** For a lane that a restore has written: the time of its backup, by which its batches had arrived. */
  readonly restoredFromMs?: (lane: LaneId) => number | undefined
}

export interface FlusherOptions {
  /** Overrides the default sizes at which a flush ends a data file and begins the next (`FILE_LIMITS` in `data-files.ts`). */
  readonly fileLimits?: FileLimits
  /** The number of Parquet threads. Default: 1. */
  readonly threads?: number
  readonly parquetCompression: 'zstd' | 'snappy' | 'none'
  /** Time until the next attempt if a table cannot be written. */
  readonly retryMs: number
}

/** Most attempts of one flush. A new one begins when another writer has changed the table meanwhile. */
const REPLANS_MAX = 8
/** Time until the next attempt if open transactions hold back everything. An attempt costs no requests. */
const HELD_BACK_MS = 1000
/** Most times that the data files of a commit are written again after another program deleted them. */
const REWRITES_MAX = 3
/**
 * Flushes that fail before a lane object counts as lost. Until then a predecessor may have flushed its batches, or the store may be in
 * trouble.
 */
const MISSING_TRIES_MAX = 3
/** Most commit markers of a shard in one round. Each adds a few bytes to a call between shards. */
const ROUND_MARKERS_MAX = 8192
/** Rounds fail while a shard changes its leader. If they fail for longer than this, the operator is told. */
const ROUNDS_FAIL_MS = 30_000

/** The files of a flush, before its commit. */
interface Prepared {
  readonly plan: FlushPlan
  /** The `txn` versions when the plan was made: if another broker has flushed since then, our commit must be a conflict (P4). */
  readonly txns: Txns
  readonly files: readonly WrittenFile[]
}

/** Files of the next commit, which are written while this one is on its way. */
interface WrittenAhead extends Omit<Prepared, 'files'> {
  readonly files: Promise<readonly WrittenFile[]>
  /** Resolves when all files are encoded and only their writes remain. */
  readonly encoded: Promise<void>
}

/** The files that a shard has written for a round. */
interface Staged extends Prepared {
  readonly commitId: string
  readonly startedMs: number
}

export class Flusher {
  readonly #shard: FlushedShard
  readonly #deps: FlusherDependencies
  readonly #flushedInRound: () => void
  /** Serializes the shard's own flushes with the calls of rounds, which may arrive at any time. */
  readonly #serial = new Serial()
  readonly #round = new SingleFlight<boolean>()
  readonly #joint: JointCommits
  #isCommitting = false
  #ahead: WrittenAhead | null = null
  #staged: Staged | null = null
  /** Flushes in a row that failed because a lane object is gone. */
  #missingTries = 0
  /** Since when all rounds have failed, monotonic milliseconds. */
  #failingSinceMs: number | null = null
  /** The logs whose table end the last round could not advance. */
  #held: ReadonlySet<StoredPartitionLog> | null = null
  #isAllHeld = false
  /** Whether the last round had nothing to commit. Unlike `#isAllHeld`, it stays set while the next flush runs. */
  #wasRoundEmpty = false
  #heldChecks = 0

  /** `flushedInRound` is called when a round has flushed this shard, which may not have asked for it. */
  constructor(shard: FlushedShard, deps: FlusherDependencies, flushedInRound: () => void) {
    this.#shard = shard
    this.#deps = deps
    this.#joint = new JointCommits(shard, deps)
    this.#flushedInRound = flushedInRound
    shard.scope.defer(() => this.#serial.run(() => this.#abandonAhead()))
  }

  /** The calls that a shard of a split topic handles. */
  get handlers(): Handlers<RoundCalls & Pick<JointCalls, 'commitPart'>> {
    const shard = this.#shard
    return {
      commitPart: ({ shardId, part }) => this.#joint.take(shardId, part),
      round: () => this.#round.run(() => runRound(shard, this.#deps)),
      propose: async ({ scale, stretches }) => {
        if (!hasCommitMarkers(shard.logs)) return { cut: [], limited: [] }
        await this.#serial.run(() => this.#catchUp())
        return propose(hasCommitMarkers(shard.logs) ? shard.logs : [], scale * commitBytesMax(shard), scale * ROUND_MARKERS_MAX, stretches)
      },
      report: async ({ proposed }) => report(shard.logs, proposed),
      stage: ({ commitId, cut }) => this.#deps.slots.run(() => this.#serial.run(() => this.#stage(commitId, cut)), shard.scope.signal),
      finish: () => this.#serial.run(() => this.#catchUp()).then(() => null),
    }
  }

  /** Whether the running flush, or else the last one, has reached its commit. */
  get isCommitting(): boolean {
    return this.#isCommitting
  }

  get needsRound(): boolean {
    return needsRound(this.#shard)
  }

  /** Whether the next flush can begin with its commit. */
  get hasWrittenAhead(): boolean {
    return this.#ahead !== null
  }

  /**
   * The weight of the unflushed batches, without those that open transactions hold back, in this shard or from another one. A batch's
   * weight is its size, or more if it is unusually well compressed.
   */
  get readyBytes(): number {
    return this.#shard.logs.reduce((bytes, log) => bytes + (this.#held?.has(log) === true ? 0 : log.flushableBytes), 0)
  }

  /** Increases whenever a flush has found out what open transactions hold back. */
  get heldChecks(): number {
    return this.#heldChecks
  }

  /** Whether the last check (see `heldChecks`) found that no more of `log` can be flushed until a transaction ends. */
  isHeld(log: StoredPartitionLog): boolean {
    return this.#isAllHeld || this.#held?.has(log) === true
  }

  /** Whether the last round has left out committed transactions of this shard. */
  get hasHeldCommits(): boolean {
    return hasCommitMarkers(this.#wasRoundEmpty ? this.#shard.logs : [...(this.#held ?? [])])
  }

  /** The size in the lanes of the batches that are held back. */
  get heldBackBytes(): number {
    return this.#shard.logs.reduce((bytes, log) => bytes + (this.#held?.has(log) === true ? log.unflushedBytes : heldBackBytes(log)), 0)
  }

  /**
   * Commits what is durable, up to the bytes of one commit. The caller makes one call at a time, and holds one of `slots` for it. Returns
   * the milliseconds to wait before the next call; 0 after a success. Throws StoreError, DeltaError, LaneObjectMissingError, and an Error
   * for a table that cannot be written.
   */
  async flush(): Promise<number> {
    const shard = this.#shard
    this.#isAllHeld = this.#isCommitting = false
    // A round that was running already may have begun without the markers of this shard.
    for (let rounds = 0; ; rounds++) {
      const restMs = await this.#serial.run(() => this.#readingLanes(() => this.#flush()))
      if (restMs !== 'round') return restMs
      const before = sumOfEnds(shard)
      // Other topics are flushed meanwhile: a round takes minutes if a broker cannot be reached.
      const isCommitted = await this.#deps.slots.aside(this.#askForRound())
      if (sumOfEnds(shard) > before) return 0
      if (!isCommitted || rounds > 0) return Math.min(shard.config.flushIntervalMs, HELD_BACK_MS)
    }
  }

  /** Reads the table, and runs a task while the logs agree with it and no flush runs. Throws StoreError and DeltaError. */
  betweenFlushes(task: () => Promise<void>): Promise<void> {
    return this.#serial.run(() => this.#catchUp().then(task))
  }

  async #readingLanes<T>(task: () => Promise<T>): Promise<T> {
    try {
      const result = await task()
      if (result !== 'round') this.#missingTries = 0
      return result
    } catch (error) {
      if (!(error instanceof LaneObjectMissingError)) throw error
      this.#missingTries++
      // A predecessor that has not noticed yet that it was replaced may have flushed these batches and deleted their segment.
      await this.#shard.table.poll()
      throw error
    }
  }

  async #flush(): Promise<number | 'round'> {
    const shard = this.#shard
    const { env, observer, options } = this.#deps
    await shard.ensureTable()
    // A round may have committed without notifying this shard.
    if (this.#staged !== null) await this.#catchUp()
    const startedMs = env.clock.monotonic()
    for (let attempt = 0; attempt < REPLANS_MAX; attempt++) {
      if (adoptFlushed(shard) !== null) {
        observer.trouble(shard, 'the table holds more than this process has written: another one has taken over')
        return options.retryMs
      }
      if (holdsFlushes(shard.table.snapshot.metadata, env.clock.now())) return await shard.table.poll().then(() => HELD_BACK_MS)
      const ahead = await this.#takeAhead()
      if (ahead === null && needsRound(shard)) return 'round'
      const plan = ahead?.plan ?? planFlush(shard.logs, commitBytesMax(shard))
      // Everything that is left waits for open transactions.
      if (plan.ends.size === 0) {
        this.#checkedHeld(true)
        return unflushedBytes(shard) === 0 ? 0 : Math.min(shard.config.flushIntervalMs, HELD_BACK_MS)
      }
      // Checked before files are written for nothing. Polled first, because the other writer may have taken back what suspended the table.
      if (shard.table.suspended !== null) await shard.table.poll()
      if (shard.table.suspended !== null) return await this.#suspended(shard.table.suspended, ahead?.files ?? [])
      const prepared = ahead ?? (await this.#prepare(plan))
      if (ahead !== null) this.#writeAhead(plan)
      await this.#widen(prepared)
      const change = changeOf(prepared, shard, this.#deps)
      this.#isCommitting = true
      const joint = await this.#joint.handIn(change)
      const unused = joint === 'alone' ? prepared.files : []
      const outcome =
        typeof joint === 'number'
          ? ({ kind: 'committed', version: joint } as const)
          : await commitWhileLed(shard, env, change, error =>
              observer.trouble(shard, 'the commit of a flush is not settled yet and is tried again', error),
            )
      switch (outcome.kind) {
        case 'closed':
          await this.#deps.files.discard(shard, unused)
          return 0
        case 'committed':
          await this.#finish(prepared, outcome.version, startedMs)
          return 0
        case 'already-applied':
          await shard.table.poll()
          if (joint !== 'unknown' || !change.adds.some(({ path }) => shard.table.snapshot.hasFile(path))) continue
          await this.#finish(prepared, shard.table.snapshot.version, startedMs)
          return 0
        case 'conflict':
          await this.#deps.files.discard(shard, unused)
          await shard.table.poll()
          continue
        case 'suspended':
          return await this.#suspended(outcome.reason, unused)
        default:
          return assertNever(outcome)
      }
    }
    observer.trouble(
      shard,
      `the flush lost against other writers of the table ${REPLANS_MAX} times`,
      undefined,
      'Let them commit less often.',
    )
    return options.retryMs
  }

  #checkedHeld(isAllHeld: boolean): void {
    this.#isAllHeld = isAllHeld
    this.#heldChecks++
  }

  /** Returns whether a round has committed. */
  async #askForRound(): Promise<boolean> {
    const { env, shardsOf } = this.#deps
    try {
      const isCommitted = await shardsOf(this.#shard).call(firstShardId(this.#shard.topicId), 'round', null)
      this.#failingSinceMs = null
      this.#wasRoundEmpty = !isCommitted && needsRound(this.#shard)
      this.#checkedHeld(!isCommitted)
      return isCommitted
    } catch (error) {
      this.#failingSinceMs ??= env.clock.monotonic()
      if (!(error instanceof StoreError) || env.clock.monotonic() - this.#failingSinceMs > ROUNDS_FAIL_MS) throw error
      return false
    }
  }

  /** Reads the table. For a split topic, also finishes the flush of the last round if its commit is there. */
  async #catchUp(): Promise<void> {
    const shard = this.#shard
    await shard.ensureTable()
    await shard.table.poll()
    const staged = this.#staged
    const version = staged === null ? null : shard.table.claim(staged.commitId)
    if (staged !== null && version !== null) {
      await this.#finish(staged, version, staged.startedMs)
      this.#staged = null
      this.#failingSinceMs = null
      this.#wasRoundEmpty = false
      this.#flushedInRound()
    }
    if (adoptFlushed(shard) !== null) throw new StoreError('unavailable', 'another process has taken over')
    if (needsRound(shard)) return
    this.#staged = null
    this.#held = null
    this.#wasRoundEmpty = false
  }

  async #stage(commitId: string, cut: Cut): Promise<StagedPart> {
    const shard = this.#shard
    const startedMs = this.#deps.env.clock.monotonic()
    assertLed(shard)
    // Before any commit, the lane must have durable copies of the earlier commits. If another writer replaces one of those, a later commit
    // would hide the loss from the next leader, which then needs the copy.
    await allEnded([shard.table.keepCopies(), this.#abandonAhead()])
    const byPartition = new Map(cut)
    const ends = new Map(
      shard.logs.flatMap(log => ((byPartition.get(log.partition) ?? 0) > log.tableEnd ? [[log, byPartition.get(log.partition)!]] : [])),
    )
    this.#held = new Set(shard.logs.filter(log => byPartition.has(log.partition) && !ends.has(log)))
    const plan = planUpTo(shard.logs, ends, commitBytesMax(shard))
    const hasProgress = isProgress(shard.logs, plan)
    const prepared = await this.#readingLanes(() => this.#prepare(plan))
    await this.#widen(prepared)
    // A shard that was closed meanwhile has no batches in its logs, so its part of the commit could move the table ends past records that
    // its files lack.
    if (shard.scope.isClosed) await this.#deps.files.discard(shard, prepared.files)
    assertLed(shard)
    this.#staged = { ...prepared, commitId, startedMs }
    return { ...contentOf(prepared, shard, this.#deps), isProgress: hasProgress }
  }

  async #widen({ files }: Prepared): Promise<void> {
    const fractions = files.flatMap(({ encoded }) => encoded.values?.fractions ?? [])
    if (fractions.length > 0 && !this.#shard.scope.isClosed) await this.#shard.widen(fractions)
    const wishes = files.flatMap(({ encoded }) => encoded.values?.marks.filter(mark => parsedWish(mark) !== null) ?? [])
    if (wishes.length > 0 && !this.#shard.isSplit) await this.#deps.slots.lend(this.#shard.swapFor(wishes))
  }

  async #prepare(plan: FlushPlan): Promise<Prepared> {
    const txns = txnsOf(this.#shard, plan)
    const encoded = (): void => this.#writeAhead(plan)
    const options = { withoutGone: await this.#isGoneLost(), encoded, slots: this.#deps.slots }
    return { plan, txns, files: await this.#deps.files.write(this.#shard, plan.runs, options) }
  }

  async #finish({ plan, files }: Prepared, version: number, startedMs: number): Promise<void> {
    const shard = this.#shard
    const { env, observer } = this.#deps
    await this.#ensureFiles(version, files)
    // In time slices, because a topic may have thousands of partitions and client requests must not wait for this loop.
    const timeSlice = new TimeSlice(env.clock)
    for (const _ of markInTable(shard, plan.ends)) if (timeSlice.isOver) await timeSlice.next()
    const rows = files.reduce((sum, file) => sum + file.rows, 0)
    const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
    const asBytes = joinedCounts(files.map(({ encoded }) => asBytesCountsOf(encoded)))
    const missed = files.flatMap(({ encoded }) => encoded.values?.missed ?? [])
    const values = { asBytes, missed, isPlain: files.every(({ encoded }) => isPlain(encoded)) }
    observer.flushed(shard, { rows, bytes, millis: env.clock.monotonic() - startedMs, version, ...values })
    shard.committed(files.flatMap(({ path, encoded: { parquet } }) => (parquet === null ? [] : [{ path, parquet }])))
  }

  /** While much is waiting, the next files are written during the commit, so that neither workers nor store wait for each other. */
  #writeAhead(plan: FlushPlan): void {
    const shard = this.#shard
    if (this.#ahead !== null || shard.scope.isClosed || needsRound(shard)) return
    const bytesMin = commitBytesMax(shard) / 2
    if (unflushedBytes(shard) < bytesMin) return
    const next = planFlush(shard.logs, commitBytesMax(shard), plan)
    if (next.bytes < bytesMin) return
    const { promise: encoded, resolve } = Promise.withResolvers<void>()
    const files = this.#deps.files.write(shard, next.runs, { withoutGone: false, encoded: resolve, slots: this.#deps.slots })
    // `#takeAhead` awaits this promise and sees the error. If it never runs, the rejection must not go unhandled.
    files.catch(() => undefined)
    this.#ahead = { plan: next, txns: txnsOf(shard, next, plan), files, encoded }
  }

  /** Returns what was written ahead if the table still ends where that plan begins. Otherwise deletes the files and returns null. */
  async #takeAhead(): Promise<Prepared | null> {
    const ahead = this.#ahead
    if (ahead === null) return null
    this.#ahead = null
    const { plan, txns } = ahead
    const isCurrent = (): boolean =>
      Array.from(plan.starts).every(([log, start]) => start === log.tableEnd) &&
      Array.from(txns).every(([log, txn]) => txn === txnOf(this.#shard, log))
    await Promise.race([ahead.encoded, ahead.files])
    if (isCurrent()) this.#writeAhead(plan)
    const files = await ahead.files
    if (isCurrent()) return { plan, txns, files }
    await this.#deps.files.discard(this.#shard, files)
    return null
  }

  /** Waits for the files that are written ahead, and deletes them. Never rejects. */
  async #abandonAhead(): Promise<void> {
    const ahead = this.#ahead
    this.#ahead = null
    if (ahead !== null) await this.#deps.files.abandon(this.#shard, await ahead.files.catch(() => []))
  }

  /** Whether the records of missing lane objects count as lost, rather than as flushed by another broker. */
  async #isGoneLost(): Promise<boolean> {
    return this.#missingTries >= MISSING_TRIES_MAX && (await this.#shard.isStillLed())
  }

  /**
   * A VACUUM without retention may have deleted files before they were committed. They are written again before the batches are marked as
   * flushed, while the lanes still have them.
   */
  async #ensureFiles(version: number, files: readonly WrittenFile[]): Promise<void> {
    const shard = this.#shard
    const paths = files.map(({ path }) => encodePath(path))
    for (let attempt = 1; ; attempt++) {
      const missing = await this.#insist('the files of a flush could not be looked at and are looked at again', () =>
        shard.table.missingFiles(paths),
      )
      if (missing.length === 0) return
      const lost = missing.join(', ')
      if (attempt > REWRITES_MAX) throw new Error(`data files of commit ${version} are deleted as often as they are written: ${lost}`)
      this.#deps.observer.trouble(shard, `data files of commit ${version} are gone from the store and are written again: ${lost}`)
      for (const file of files) {
        if (!missing.includes(encodePath(file.path))) continue
        await this.#insist('a data file could not be written again yet', () => this.#deps.files.writeAgain(shard, file))
      }
    }
  }

  /** Repeats a task until the store answers, as long as the shard is led here. Each repetition is reported as trouble, with `message`. */
  #insist<T>(message: string, task: () => Promise<T>): Promise<T> {
    return whileLed(this.#shard, this.#deps.env, task, error => this.#deps.observer.trouble(this.#shard, message, error))
  }

  async #suspended(reason: string, files: readonly WrittenFile[]): Promise<number> {
    await this.#deps.files.discard(this.#shard, files)
    this.#deps.observer.trouble(this.#shard, `flushing is suspended: ${reason}`, undefined, 'Undo that change of the table.')
    return this.#deps.options.retryMs
  }
}

function needsRound({ isSplit, logs }: FlushedShard): boolean {
  return isSplit && hasCommitMarkers(logs)
}

function sumOfEnds({ logs }: FlushedShard): number {
  return logs.reduce((sum, { tableEnd }) => sum + tableEnd, 0)
}

function changeOf(prepared: Prepared, shard: FlushedShard, deps: FlusherDependencies): TableChange {
  const endOffsets = shard.isSplit ? undefined : endOffsetsOf(shard, prepared.plan)
  const content = contentOf(prepared, shard, deps)
  return { commitId: deps.env.uuid(), operation: 'STREAMING UPDATE', removes: [], endOffsets, ...content, ...namesIn([content]) }
}

function contentOf({ plan, txns, files }: Prepared, shard: FlushedShard, { env, restoredFromMs }: FlusherDependencies): Part {
  const nowMs = env.clock.now()
  const arrivalOf = ({ run: { batches } }: PlannedRun): number =>
    batches.length === 0 ? 0 : (restoredFromMs?.(batches.lane(batches.length - 1)) ?? nowMs)
  return {
    adds: addActions(files, nowMs, ({ runs }) => runs.reduce((last, run) => Math.max(last, arrivalOf(run)), 0)),
    txns: Array.from(plan.ends, ([log, to]) => ({ appId: appIdOf(shard, log), from: txns.get(log) ?? null, to })).concat(
      gapsOf(shard, plan),
    ),
    ...columnsOf(files),
  }
}

/** `arrivalOf` returns when the last record of a file arrived. */
export function addActions(
  files: readonly WrittenFile[],
  nowMs: number,
  arrivalOf: (file: WrittenFile) => number = () => nowMs,
): AddFile[] {
  return files.map(file => {
    const { path, layout, runs, bytes, encoded } = file
    return addOfFile(path, layout.partitionValues(runs[0]!.log.partition), bytes, nowMs, encoded, arrivalOf(file))
  })
}
