/**
 * The backfill: rewrites the files of a table with the format `auto` until every row has the columns that a flush would give it now (ADR
 * 44). The remaining work follows from the Delta log: the table property `bayou.typing` (`Typing`) says how files should be typed, and the
 * *marks* in the tags of their add actions say how they are typed. A file is *stale* if the two differ. The leader of the first shard
 * backfills the whole table.
 *
 * Stale files are replaced one by one, the newest first. If a column changes its type or is dropped, old and new files cannot share a
 * schema. Then all typed files are rewritten, and their *successors* are *staged*: written to the store, but in no commit. One commit swaps
 * them in together with the schema. Until then, *notes* in the table's folder record the progress, so that the next leader can resume.
 */
import type { TableChange } from '../../delta/change.ts'
import { columnFlawsIn } from '../../delta/column-flaws.ts'
import { isCompleteWith } from '../../delta/completeness.ts'
import { isLasting } from '../../delta/locate-files.ts'
import { metadataAfter } from '../../delta/metadata-changes.ts'
import { hasChangeDataFeed } from '../../delta/schema.ts'
import { newestRecordMs } from '../../delta/retained.ts'
import type { SnapshotView, TableFile } from '../../delta/snapshot.ts'
import {
  allChecked,
  CLOSING_MS,
  isClosing,
  isSameTyping,
  isTyped,
  isUnchecked,
  marksIn,
  marksOfAdd,
  stalenessUnder,
  typingOf,
  wasTyped,
  withTyping,
} from '../../delta/typing.ts'
import type { PendingSwap, Typing } from '../../delta/typing.ts'
import { tooNarrow, typingProgress, wantedNames } from '../../delta/typing-progress.ts'
import { declaredFieldsOf, valueFieldsOf } from '../../delta/value-columns.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import { FileGoneError } from '../../partition/fetch-ahead.ts'
import { Serial } from '../../tasks/serial.ts'
import { STEP_ITEMS } from '../../tasks/time-slices.ts'
import type { ColumnPlan } from '../../values/auto/column-plan.ts'
import { expectedGaps, fixedMark, formatHash, isGap, notFixed, shortHash } from '../../values/auto/marks.ts'
import { codeShape } from '../../values/auto/candidate-types.ts'
import type { CandidateType } from '../../values/auto/candidate-types.ts'
import { pathName, typeAt, withoutColumns } from '../../values/value-fields.ts'
import type { ColumnPath, ValueField } from '../../values/value-fields.ts'
import { isAuto } from '../../values/value-formats.ts'
import type { MaintainedShard, MaintenanceDependencies } from '../job.ts'
import { forADay, tell } from '../notices.ts'
import { damagesOf } from '../rewriter/damaged-files.ts'
import { rewrite } from '../rewriter/rewriter.ts'
import type { RewriteStep, Staged } from '../rewriter/step.ts'
import { discard } from '../rewriter/successors.ts'
import { failureOf, obstacleOf } from '../rewriter/unfit-files.ts'
import { withLocalTimes } from '../../values/local-times.ts'
import { filesToRecount } from './recount.ts'
import { ReplacedCopies, postponed } from './replaced-copies.ts'
import { backfillFile } from './backfilled-files.ts'
import { formerAfter, winningTypesIn } from './type-choice.ts'
import { Swap } from './swap.ts'
import { TypingPlans } from './typing-plans.ts'

/** Limits of one call of `advance`, after which other jobs and tables get their turn. */
const ADVANCE_MAX = { bytes: 32 * 1024 * 1024, files: 256 } as const
/** A reader waits for the backfill if no more than this many bytes are left. */
const READER_BYTES_MAX = 16 * 1024 * 1024
/** A flush waits for the swap that its rows need if the table has no more than this many bytes. */
const FLUSH_BYTES_MAX = 64 * 1024 * 1024
/** Times that a swap stages the files of later flushes before it asks flushes to write no typed columns. */
const CATCH_UPS_MAX = 2
/** Times that all files are staged for a swap. Each pass can find values that need a wider type. */
const PASSES_MAX = 4
/** The table property shows the progress of a swap in this many steps. */
const PROGRESS_STEPS = 10

const newHistory: Pick<Typing, 'former' | 'rules'> = { former: [], rules: 2 }

export interface AdvanceResult {
  readonly files: number
  readonly bytes: number
}

export class Backfill {
  /** Bytes of the files that still need a backfill, as of the last start or end of an `advance`. 0 while it is postponed. */
  bytesLeft = 0
  /**
   * `more`: `advance` can continue at once. `later`: it waits for something else, such as the registry. Undefined before the first call.
   */
  state: 'done' | 'more' | 'later' | undefined
  readonly #shard: MaintainedShard
  readonly #deps: MaintenanceDependencies
  readonly #plans: TypingPlans
  readonly #serial = new Serial()
  readonly #replaced: ReplacedCopies
  /** The wishes of the files of a flush that waits. They count like the marks of the table's files. */
  #wishes: readonly string[] = []
  /** The columns that an erasure wants dropped, until a swap has done so. */
  #unwanted: readonly ColumnPath[] = []
  #swap: Swap | null = null
  #catchUps = 0
  #done = { files: 0, bytes: 0 }
  /** Whether the last call of `advance` may have passed over a damaged file. */
  #hasMetDamage = false

  constructor(shard: MaintainedShard, deps: MaintenanceDependencies) {
    this.#shard = shard
    this.#deps = deps
    this.#plans = new TypingPlans(shard, deps)
    this.#replaced = new ReplacedCopies(shard, deps)
  }

  get #snapshot(): SnapshotView {
    return this.#shard.table.snapshot
  }

  get #typing(): Typing | null {
    return typingOf(this.#snapshot.metadata)
  }

  get #isFixed(): boolean {
    return this.#shard.config.values?.hasFixedColumns === true
  }

  /** Whether something may have changed although the topic has not been flushed. */
  get isDue(): boolean {
    return this.state !== 'done' || this.#hasMetDamage || this.#plans.isDue
  }

  /** Whether so little work is left that a reader would wait for it. */
  get isSmall(): boolean {
    return this.bytesLeft <= READER_BYTES_MAX
  }

  /** Does a limited part of the work. The table must be loaded. Throws StoreError and DeltaError. */
  advance(): Promise<AdvanceResult | null> {
    return this.#serial.run(() => this.#advance(Infinity))
  }

  /** Runs a task between two calls of `advance`. The task may delete staged files and their notes; a swap then stages them again. */
  withoutStaged(task: () => Promise<void>): Promise<void> {
    return this.#serial.run(async () => {
      await this.#endSwap()
      await task()
    })
  }

  /** Plans the backfill for the newest schemas, and runs it if it is small, each part through `asStep`. Throws as `advance`. */
  async advanceForReader(asStep: (advance: () => Promise<unknown>) => Promise<unknown>): Promise<void> {
    if (this.state !== 'done' && !this.isSmall) return
    this.#plans.refresh()
    // Plan outside of `asStep`: usually there is no work, and the reader need not wait for a step of another job.
    await this.#serial.run(() => this.#advance(-1))
    while (this.state === 'more' && this.isSmall && !this.#shard.scope.isClosed)
      await asStep(() => this.#serial.run(() => this.#advance(READER_BYTES_MAX)))
  }

  /**
   * Widens the columns that these marks of uncommitted files wish for, if the table is small, so that none of its versions lacks their
   * values. Otherwise as `advanceForReader`.
   */
  async advanceForFlush(marks: readonly string[], asStep: (advance: () => Promise<unknown>) => Promise<unknown>): Promise<void> {
    const isNeeded = (): boolean =>
      !this.#isFixed && this.#typing?.problem === undefined && tooNarrow(valueFieldsOf(this.#snapshot.metadata), marks).length > 0
    if (this.#wishes.length > 0 || this.#snapshot.bytes > FLUSH_BYTES_MAX || !isNeeded()) return
    this.#wishes = marks
    try {
      do await asStep(() => this.#serial.run(() => this.#advance(FLUSH_BYTES_MAX)))
      while (this.state === 'more' && this.#snapshot.bytes <= FLUSH_BYTES_MAX && isNeeded() && !this.#shard.scope.isClosed)
    } finally {
      this.#wishes = []
    }
  }

  /**
   * Asks for a swap that drops these columns, unless it finds values for them. Does a part of the work for all such columns so far, and
   * returns whether more can be done at once. Throws as `advance`.
   */
  async drop(paths: readonly ColumnPath[]): Promise<boolean> {
    this.#unwanted = [...this.#unwanted, ...paths]
    if (this.#unwanted.length > 0) await this.advance()
    // A swap that cannot be made is withdrawn. It would hold up other backfills and the current-state table.
    if (this.#unwanted.length > 0 && this.state === 'done') {
      this.#unwanted = []
      await this.advance()
    }
    return this.#unwanted.length > 0 && this.state === 'more'
  }

  /** `leftBytesMax`: if more work than this is left, the call only plans. */
  async #advance(leftBytesMax: number): Promise<AdvanceResult | null> {
    this.state = 'later'
    this.#done = { files: 0, bytes: 0 }
    this.#hasMetDamage = damagesOf(this.#shard.table).length > 0
    try {
      this.state = await this.#step(leftBytesMax)
    } catch (error) {
      if (!(error instanceof FileGoneError)) throw error
      const { version } = this.#snapshot
      await this.#shard.table.poll()
      if (this.#snapshot.version === version) throw error
      this.state = 'more'
    }
    await this.#yieldIfLarge()
    this.#measure()
    return this.#done.files === 0 ? null : this.#done
  }

  async #step(leftBytesMax: number): Promise<'done' | 'more' | 'later'> {
    const { table, config, isSplit, scope } = this.#shard
    if (isSplit) await table.poll()
    if (!isAuto(config.values) && (config.values !== undefined || this.#typing === null)) {
      await this.#endSwap()
      return (await this.#commit(null)) ? 'done' : 'more'
    }
    if (scope.isClosed || table.suspended !== null) return 'later'
    await this.#yieldIfLarge()
    const before = this.#typing
    // The files of a waiting flush know more about the columns, such as that their times are local.
    const columns = this.#wishes.length > 0 ? this.#shard.encoding.columns.all : valueFieldsOf(this.#snapshot.metadata)
    const seen = [...this.#snapshot.allFiles()]
    const winners = this.#winningTypesIn(seen, before)
    const wanted = await this.#plans.plan(columns, marksIn(seen).union(new Set(this.#wishes)), before?.expected ?? {}, winners)
    if (wanted === null) return 'later'
    // With either config, no message could add a dropped column again.
    const mayDrop = !this.#isFixed && config.validation !== 'columns'
    this.#unwanted = this.#unwanted.filter(path => mayDrop && typeAt(columns, path) !== undefined)
    const plan = this.#isFixed ? withoutChanges(wanted, columns) : withDropped(wanted, this.#unwanted)
    const isOutdated = (): boolean => !isSameTyping(before, this.#typing) || this.#shard.config.values !== config.values
    await this.#yieldIfLarge()
    if (isOutdated()) return 'more'
    let typing = this.#planned(plan, winners)
    await this.#yieldIfLarge()
    if (isOutdated()) return 'more'
    const isStale = stalenessUnder(typing)
    const all = [...this.#snapshot.allFiles()]
    const files = all.filter(typing.swap === undefined ? file => file.range.kind !== 'none' && isStale(file) : isSwapped(typing.swap))
    const bytes = sumOf(files)
    // A change of the format, of a schema or of names and an erasure are deliberate, and need not wait.
    const isDeliberate = !wasTyped(typing) || this.#unwanted.length > 0 || typing.swap?.names !== undefined
    const isPostponed = bytes > 0 && !isDeliberate && !this.#replaced.hasRoomFor(bytes)
    const problem = this.#problemWith(files) ?? (isPostponed ? postponed : undefined)
    const isDone = typing.swap === undefined && files.length === 0
    typing = { ...typing, problem, wasTyped: wasTyped(typing) || isDone }
    // A table that was complete stays so if only files that other programs have added since need a backfill. Marking it incomplete takes a
    // `metaData` action, which would fail their concurrent appends.
    typing = { ...typing, isComplete: isSameTyping(before, { ...typing, isComplete: true }) || isCompleteWith(typing, all) }
    if (isDone && typing.format === 'bytes') return (await this.#commit(null)) ? 'done' : 'more'
    if (!(await this.#commit(typing))) return 'more'
    if (problem !== undefined && problem !== before?.problem)
      this.#deps.observer.warn(this.#shard.name, 'older rows are not typed again', { reason: problem })
    if (typing.swap === undefined) await this.#endSwap()
    if (isDone && leftBytesMax === Infinity) return await this.#recount(all, typing)
    const work = files.filter(file => this.#failureOf(file) === undefined)
    if (bytes > this.#budget || (typing.swap === undefined ? work.length === 0 : work.length < files.length)) return 'done'
    if (isPostponed) return 'later'
    if (bytes > leftBytesMax) return 'more'
    this.#measure()
    if (this.#awaitsRepair) return 'later'
    return await (typing.swap === undefined ? this.#replace(work, typing) : this.#stage(typing, plan))
  }

  /** Planning walks all files a dozen times, which is too long for one turn of the event loop if they are many. */
  async #yieldIfLarge(): Promise<void> {
    if (this.#snapshot.fileCount > 10 * STEP_ITEMS) await this.#deps.env.clock.sleep(0)
  }

  get #awaitsRepair(): boolean {
    return (this.#takesAppendedRows && this.#snapshot.misleadsReaders) || this.#snapshot.repeating().length > 0
  }

  /**
   * Backfills one file whose marks claim a flaw (values without a column) although the rows with that flaw may have been removed from it.
   * No value changes, so no reader waits for this and no change feed shows it.
   */
  async #recount(files: readonly TableFile[], typing: Typing): Promise<'done' | 'more' | 'later'> {
    const shard = this.#shard
    const isFit = (file: TableFile): boolean =>
      file.objectBytes <= this.#budget && this.#isReady(file) && this.#failureOf(file) === undefined
    await this.#yieldIfLarge()
    const file = filesToRecount(files).find(isFit)
    if (file === undefined || columnFlawsIn({ metadata: this.#snapshot.metadata, files }).length === 0) return 'done'
    if (this.#awaitsRepair) return 'later'
    const { columns } = shard.encoding
    await this.#forSome([file], async () => {
      const successors = await backfillFile(shard, file, columns, this.#deps)
      if (successors !== null && !(await this.#commitFiles([successors], { columns: columns.all }, typing)))
        await discard(shard, [successors], this.#deps)
    })
    return 'more'
  }

  /** To be called after a commit that has changed the columns of older rows. */
  #tellStreams(): void {
    const text =
      `a backfill has changed columns of older rows up to version ${this.#snapshot.version}, and Delta and Iceberg streams that had read ` +
      'these rows do not get the new values; restart such streams with a new checkpoint if they need the new values'
    tell(this.#shard.table, 'backfill', { severity: 'info', text }, forADay(this.#deps.env.clock))
  }

  #winningTypesIn(files: readonly TableFile[], typing: Typing | null): readonly CandidateType[] {
    if (this.#isFixed) return []
    if (typing?.swap !== undefined) return typing.swap.heirs ?? []
    // Candidate types already have their own columns. A swap that exceeds the budget cannot begin, and would only hold up other work.
    if (sumOf(files) > this.#budget) return []
    const { metadata } = this.#snapshot
    // A few codes must not change a type that another program has chosen.
    const declared = new Set(declaredFieldsOf(metadata).map(({ name }) => name))
    const winners = winningTypesIn(files, valueFieldsOf(metadata), typing ?? newHistory)
    return winners.filter(({ path, shape }) => shape !== codeShape || !declared.has(path[0]!))
  }

  /** Returns the value that the table property `Typing` should have. */
  #planned(plan: ColumnPlan, winners: readonly CandidateType[]): Typing {
    const before = this.#typing
    const format = formatHash(this.#shard.config.values)
    const kept = before?.format === format ? before : null
    const files = [...this.#snapshot.allFiles()]
    const marks = marksIn(files)
    const unchecked = sumOf(files.filter(isUnchecked))
    const wanted = {
      ...plan.expected,
      ...expectedGaps(marks, valueFieldsOf(this.#snapshot.metadata)),
      ...(!this.#isFixed && marks.has(fixedMark) && notFixed),
      // Unchecked files may have values without a column although their marks name none. They may also lack nothing, so they count only
      // within the budget and never stop the backfill.
      ...(unchecked > 0 && unchecked <= this.#budget && allChecked),
    }
    // The keys keep their order, because properties are compared as text.
    const expected = { ...Object.fromEntries(Object.entries(kept?.expected ?? {}).filter(([key]) => key in wanted)), ...wanted }
    const isSameMeaning =
      kept !== null && Object.entries(expected).every(([key, value]) => (kept.expected[key] ?? (value === 'known' ? '' : value)) === value)
    const isOfOtherFormat = stalenessUnder({ format, expected: {}, isComplete: false })
    const isRebuilt = kept === null ? files.some(file => isTyped(file) && isOfOtherFormat(file)) : kept.swap?.columns === null
    const settled = plan.changed.length > 0 && kept?.settled === shortHash(plan.changed) ? kept.settled : undefined
    const columns = isRebuilt ? null : settled === undefined ? plan.changed.map(path => path.join('.')) : []
    const names = wantedNames(this.#snapshot.metadata, this.#shard.config.values)
    const heirs = isRebuilt || winners.length === 0 ? undefined : winners
    const swap = columns?.length === 0 && names === undefined ? undefined : { ...kept?.swap, columns, heirs, names }
    const { former, rules } = kept ?? newHistory
    return {
      format,
      epoch: before?.epoch ?? 0,
      expected,
      isComplete: false,
      wasTyped: isSameMeaning && wasTyped(kept),
      former,
      rules,
      swap,
      settled,
    }
  }

  get #budget(): number {
    return this.#shard.config.backfillBytesMax ?? Infinity
  }

  #problemWith(files: readonly TableFile[]): string | undefined {
    // The text has no size of the files, since that would change the property with each flush.
    if (sumOf(files) > this.#budget) return `their files have more than bayou.table.retype.bytes.max (${this.#budget}); raise it to go on`
    const unfit = files.find(file => this.#failureOf(file) !== undefined)
    return unfit && `the file ${unfit.path} cannot be rewritten: ${this.#failureOf(unfit)}`
  }

  #failureOf(file: TableFile): string | undefined {
    return failureOf(this.#shard.table, file, 'backfilled')
  }

  /** Replaces some stale files in one commit. */
  async #replace(stale: readonly TableFile[], typing: Typing): Promise<'more' | 'later'> {
    const shard = this.#shard
    const { columns } = shard.encoding
    const replaced: Staged[] = []
    const files = stale.filter(file => this.#isReady(file)).sort((a, b) => newestRecordMs(b) - newestRecordMs(a))
    try {
      await this.#forSome(files, async file => {
        const successors = await backfillFile(shard, file, columns, this.#deps, { hasFeed: hasChangeDataFeed(this.#snapshot.metadata) })
        if (successors === null) return
        // Other shards or the registry may know of newer schemas than the plan did. The next plan has them.
        if (successors.adds.some(add => marksOfAdd(add, add.path) === file.marks)) await discard(shard, [successors], this.#deps)
        else replaced.push(successors)
      })
    } catch (error) {
      await discard(shard, replaced, this.#deps)
      throw error
    }
    if (replaced.length === 0) return files.some(file => this.#failureOf(file) !== undefined) ? 'more' : 'later'
    if (await this.#commitFiles(replaced, { columns: columns.all }, typing)) this.#tellStreams()
    else await discard(shard, replaced, this.#deps)
    return 'more'
  }

  /** Stages some files, and commits the swap when all are staged. */
  async #stage(typing: Typing, plan: ColumnPlan): Promise<'more' | 'later'> {
    const swap = await this.#swapFor(typing, plan)
    // A gap mark says that no column was left for a field. Gaps are judged by the columns after the swap, so they are left out here.
    const expected = Object.fromEntries(Object.entries(typing.expected).filter(([key]) => !isGap(key)))
    const isStale = stalenessUnder({ format: typing.format, expected, epoch: swap.target.epoch, isComplete: false })
    const typed = (): TableFile[] => [...this.#snapshot.allFiles()].filter(isSwapped(typing.swap!))
    // Small files come last, because merges replace them meanwhile.
    const missing = swap.missing(typed(), isStale).sort((a, b) => b.objectBytes - a.objectBytes)
    const ready = missing.filter(file => this.#isReady(file))
    if (!(await this.#forSome(ready, file => swap.stage(file)))) {
      await swap.note()
      const bytes = sumOf(typed())
      const stagedBytes = bytes - sumOf(swap.missing(typed(), isStale))
      const isNews = Math.abs(stagedBytes - (typing.swap!.stagedBytes ?? 0)) >= bytes / PROGRESS_STEPS
      if (isNews) await this.#announce(typing, { stagedBytes })
      return 'more'
    }
    if (ready.length < missing.length) return 'later'
    if (await swap.forgetLost()) return 'more'
    await this.#shard.table.poll()
    if (!swap.isChecked) return 'more'
    const files = typed()
    const adds = files.flatMap(file => swap.successorsOf(file) ?? [])
    const marks = marksIn(adds.map(add => ({ marks: marksOfAdd(add, add.path) })))
    const next = await this.#plans.plan(swap.columns.all, marks, typing.expected)
    if (next === null) return 'later'
    const settled = next.changed.length === 0 ? undefined : shortHash(next.changed)
    if (settled !== undefined && settled !== this.#lastChanges && swap.target.pass + 1 < PASSES_MAX) {
      this.#lastChanges = settled
      const dropped = swap.target.dropped && [...swap.target.dropped, ...next.dropped]
      await this.#endSwap()
      this.#swap = new Swap(
        this.#shard,
        { ...swap.target, pass: swap.target.pass + 1, columns: this.#asStored(next.columns, swap.columns.all), dropped },
        this.#deps,
      )
      await this.#announce(typing, { closingUntilMs: 0, stagedBytes: 0 })
      return 'more'
    }
    // Files without typed columns may remain after the swap.
    const isTypedNow = wasTyped(typing) && files.length === this.#snapshot.fileCount
    const former = formerAfter(typing.former, typing.swap!.heirs ?? [], valueFieldsOf(this.#snapshot.metadata))
    const after = { ...typing, epoch: swap.target.epoch, isComplete: isTypedNow, wasTyped: isTypedNow, former, swap: undefined, settled }
    const { names } = swap.target
    const renaming = names !== undefined && { names, renames: true, replacesAll: true }
    const change = { adds, columns: swap.columns.all, dropped: swap.dropped(files), replacesTyped: true, ...renaming }
    if (files.every(file => swap.successorsOf(file) !== undefined) && (await this.#commitSwap(swap, files, change, after))) return 'more'
    const { clock } = this.#deps.env
    if (++this.#catchUps >= CATCH_UPS_MAX && !isClosing(this.#snapshot.metadata, clock.now()))
      await this.#announce(typing, { closingUntilMs: clock.now() + CLOSING_MS })
    return 'more'
  }

  /** A hash of the column changes that began the swap's last pass. If the same changes come up again, that pass could not make them. */
  #lastChanges: string | undefined

  async #commitSwap(
    swap: Swap,
    files: readonly TableFile[],
    { adds, ...change }: Pick<TableChange, 'adds'> & RewriteStep['metadata'],
    after: Typing,
  ): Promise<boolean> {
    const used = new Set(adds.map(({ path }) => path))
    const held = swap.held.filter(({ add }) => used.has(add.path))
    try {
      if (!(await this.#commitFiles([{ files, adds, held }], change, after))) return false
    } catch (error) {
      // The commit may still land, so the successors stay. The notes serve the next attempt.
      this.#swap = null
      throw error
    }
    swap.release(files)
    const dropped = new Set(swap.target.dropped?.map(pathName))
    this.#unwanted = this.#unwanted.filter(path => !dropped.has(pathName(path)))
    if (files.length > 0) this.#tellStreams()
    this.#shard.encoding.forgetColumns()
    await this.#endSwap()
    return true
  }

  async #swapFor({ format, epoch, swap }: Typing, plan: ColumnPlan): Promise<Swap> {
    const { names } = swap!
    if (this.#swap?.target.format === format && this.#swap.target.epoch === epoch + 1 && this.#swap.target.names === names)
      return this.#swap
    await this.#endSwap()
    const isRebuilt = swap!.columns === null
    const columns = isRebuilt ? { columns: declaredFieldsOf(this.#snapshot.metadata), dropped: null } : plan
    const target = { format, epoch: epoch + 1, names, pass: 0, columns: this.#asStored(columns.columns), dropped: columns.dropped }
    this.#lastChanges = undefined
    return (this.#swap = await Swap.resume(this.#shard, target, this.#deps))
  }

  /** A plan does not say which times are stored as local. */
  #asStored(columns: readonly ValueField[], known = valueFieldsOf(this.#snapshot.metadata)): readonly ValueField[] {
    return this.#shard.config.values?.hasNewLayout === true ? withLocalTimes(columns, known) : columns
  }

  async #endSwap(): Promise<void> {
    const swap = this.#swap
    this.#swap = null
    this.#catchUps = 0
    await swap?.end()
  }

  /** Whether rows appended by other programs get offsets. If not, as in a mirror, their files stay pending for good. */
  get #takesAppendedRows(): boolean {
    return this.#shard.config.pollIntervalMs !== undefined
  }

  /** Whether the offsets of a file are known, and all its rows have one. */
  #isReady(file: TableFile): boolean {
    if (file.range.kind !== 'known' || (file.nullOffsets ?? 0) > 0) return false
    if (!this.#snapshot.foreign.pending.has(file.key)) return true
    return !this.#takesAppendedRows && obstacleOf(this.#shard, file, 'all') === undefined
  }

  /** Works on files until `ADVANCE_MAX` is reached. Returns whether all are done. */
  async #forSome(files: readonly TableFile[], work: (file: TableFile) => Promise<void>): Promise<boolean> {
    const done = this.#done
    let hasUnfit = false
    for (const file of files) {
      if (done.bytes >= ADVANCE_MAX.bytes || done.files >= ADVANCE_MAX.files || this.#shard.scope.isClosed) return false
      if (!this.#snapshot.hasFile(file.path)) continue
      try {
        await work(file)
      } catch (error) {
        if (!isLasting(error) && !(error instanceof DamagedFileError)) throw error
        hasUnfit = true
      }
      done.files++
      done.bytes += file.objectBytes
    }
    return !hasUnfit
  }

  async #announce(typing: Typing, news: Partial<PendingSwap>): Promise<void> {
    await this.#commit({ ...typing, swap: { ...typing.swap!, ...news } })
  }

  /** Commits rewritten files together with the `Typing` property. Returns false if another writer came first. */
  async #commitFiles(staged: readonly Staged[], change: RewriteStep['metadata'], to: Typing): Promise<boolean> {
    const metadata = { ...change, operationParameters: { predicate: '[]', retype: 'true' }, typing: { from: this.#typing, to } }
    const { isDone } = await rewrite(this.#shard, { staged, metadata }, this.#deps)
    if (isDone && wasTyped(to)) this.#replaced.add(sumOf(staged.flatMap(({ files }) => files)))
    return isDone
  }

  /** Sets the `Typing` property and the table's flaws, if that is worth a commit. Returns false if another writer came first. */
  async #commit(to: Typing | null): Promise<boolean> {
    const from = this.#typing
    const { metadata } = this.#snapshot
    if ((from ?? to) === null || metadataAfter(withTyping(metadata, to), this.#snapshot, { adds: [], removes: [], txns: [] }) === metadata)
      return true
    return (await rewrite(this.#shard, { metadata: { operation: 'SET TBLPROPERTIES', typing: { from, to } } }, this.#deps)).isDone
  }

  #measure(): void {
    const { metadata } = this.#snapshot
    const progress = typingProgress({ metadata, files: [...this.#snapshot.allFiles()] }, this.#shard.config.values)
    this.bytesLeft = progress === null || progress.problem === postponed ? 0 : progress.bytes
  }
}

/** The plan for fixed columns. A newer schema changes no older row, but a row whose schema was unknown gets its values. */
function withoutChanges({ expected }: ColumnPlan, columns: readonly ValueField[]): ColumnPlan {
  return {
    expected: Object.fromEntries(Object.entries(expected).filter(([, value]) => value === 'known')),
    columns,
    dropped: [],
    changed: [],
  }
}

function withDropped(plan: ColumnPlan, paths: readonly ColumnPath[]): ColumnPlan {
  if (paths.length === 0) return plan
  return {
    ...plan,
    columns: withoutColumns(plan.columns, paths),
    dropped: [...plan.dropped, ...paths],
    changed: [...plan.changed, ...paths],
  }
}

/** Returns a function that tells whether a swap replaces a file. */
function isSwapped({ names }: PendingSwap): (file: TableFile) => boolean {
  return names === undefined ? isTyped : () => true
}

function sumOf(files: readonly TableFile[]): number {
  return files.reduce((sum, { objectBytes }) => sum + objectBytes, 0)
}
