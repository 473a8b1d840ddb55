/**
 * A topic whose records are the rows of a table that another program writes. New rows get the next offsets, in the order of table versions,
 * files and rows. These offsets are written to the *offset log*, in the broker's own store, before a consumer sees them. Nothing is copied
 * and nothing is written to the table.
 */
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import { isLasting } from '../delta/locate-files.ts'
import { commitTime, oldestCommit } from '../delta/version-search.ts'
import type { TableVersions } from '../delta/version-search.ts'
import { StoreError } from '../objects/object-store.ts'
import { END_POLL_WAIT_MS, SharedPolls } from '../partition/end-polls.ts'
import type { EndRequest } from '../partition/end-polls.ts'
import { TABLE_AGE_MAX_MS } from '../partition/table-files.ts'
import { messageOf } from '../tasks/message-of.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { withTimeout } from '../tasks/timeout.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { Notice, Offset, TopicId } from '../types.ts'
import { attachedNoticesOf } from './attached-notices.ts'
import { OffsetLog } from './offset-log.ts'
import type { OffsetChange, OffsetMap } from './offset-map.ts'
import { InexactChangeError, RowNumbering } from './row-numbering.ts'
import type { RowNumberingDependencies } from './row-numbering.ts'
import { lacksMapping } from './source-schema.ts'
import type { AttachConfig } from './source-schema.ts'
import { SourceTable } from './source-table.ts'
import type { SourceChange, TablePlace } from './source-table.ts'

export interface AttachedTableDependencies extends RowNumberingDependencies {
  readonly checkpoints: CheckpointEngine
  /** Opens the store of the table, which may be another one. Throws StoreError. */
  readonly openSource: () => Promise<TablePlace>
  /** The store of the broker takes no writes: known rows are served, and new ones get no offsets. */
  readonly isReadOnly: boolean
}

/** Timeout for writing an entry of the offset log; the next poll tries again. */
const APPEND_MS = 10_000
/** Waiting consumers fetch again at once, so polling stops after this long without a fetch at the end. */
const LINGER_MS = 2000
/** Shortest interval between two polls. */
const POLL_MIN_MS = 20
/** The delay until the next poll is at most this fraction of the time since new rows were last found. */
const PART_OF_PAUSE = 1 / 4
/** After failed polls the pause doubles from the minimum to the maximum, because a poll may read the whole table. */
const RETRY_MIN_MS = 250
const RETRY_MAX_MS = 30_000
/** The same trouble is logged again after so long. */
const WARN_EVERY_MS = 60_000
/** Maximum number of files that `trouble` names. */
const FILES_NAMED = 3

export class AttachedTable {
  readonly topicId: TopicId
  readonly name: string
  readonly config: AttachConfig
  readonly #deps: AttachedTableDependencies
  readonly #offsets: OffsetLog
  readonly #location: string
  readonly #stop = new AbortController()
  readonly #listeners = new Set<() => void>()
  /** By partition: the end to which a control record has last led a consumer. */
  readonly #controlEnds = new Map<number, Offset>()
  readonly #endPolls: SharedPolls
  #source: SourceTable | null = null
  readonly #polling = new SingleFlight()
  readonly #confirming = new SingleFlight<boolean>()
  /** When the last poll ended, or a read stopped waiting for it. */
  #polledAt = -Infinity
  #newsAt = -Infinity
  #waitedAt = -Infinity
  #isFollowing = false
  #pollIntervalMs = (): number => 1000
  #closeReason: 'deleted' | 'notLeader' = 'notLeader'
  #failures = 0
  /** The last poll failed with a retriable store error. */
  #isStoreAway = false
  #retryAt = -Infinity
  #warnedAt = -Infinity
  #trouble: string | null = null
  /** The last read that has failed, until its rows are read or the table is rewritten. */
  #unreadable: { readonly offset: Offset; readonly rowsAsOf: number; readonly files: string; readonly reason: string } | null = null

  /** `location`: the folder of the offset log in the store of the broker. */
  constructor(deps: AttachedTableDependencies, topic: { readonly id: TopicId; readonly name: string; readonly location: string }) {
    this.#deps = deps
    this.topicId = topic.id
    this.name = topic.name
    this.config = deps.config
    this.#location = topic.location
    this.#offsets = new OffsetLog(deps.store, deps.env, topic.location)
    this.#endPolls = new SharedPolls(deps.env.clock, async () => {
      // A running poll may have begun before the request, so another one follows. If the running one fails, its own caller reports that.
      await this.#polling.running?.catch(() => undefined)
      await this.#pollOrWarn()
    })
  }

  get map(): OffsetMap {
    return this.#offsets.map
  }
  /** A counter that changes when rows have left the table or their files. Records that were decoded at another value may be wrong. */
  get rowsAsOf(): number {
    return this.#offsets.map.rewrites
  }
  /** The folder of the topic in the store of the broker. */
  get location(): string {
    return this.#location
  }
  /** The offset of the next new row. No partition ends after it. */
  get end(): Offset {
    return this.#offsets.map.next
  }
  get isClosed(): boolean {
    return this.#stop.signal.aborted
  }
  /** What consumers are told once the table is closed. */
  get closeReason(): 'deleted' | 'notLeader' {
    return this.#closeReason
  }
  /** Why new rows are not found at present, or why known ones cannot be read; null if all is well. */
  get trouble(): string | null {
    return this.#trouble ?? (this.#unreadable?.rowsAsOf === this.rowsAsOf ? this.#unreadable.reason : null)
  }

  get notices(): Notice[] {
    const partitions = [...this.#controlEnds].flatMap(([partition, end]) => (this.map.endOf(partition) === end ? partition : []))
    return attachedNoticesOf(this.map.files.size, partitions)
  }

  /** For long work on the files of the table. */
  timeSlice(): TimeSlice {
    return new TimeSlice(this.#deps.env.clock)
  }

  /** The monotonic time of the broker, milliseconds. */
  monotonic(): number {
    return this.#deps.env.clock.monotonic()
  }

  /** Opens the store of the table. Throws StoreError. */
  async source(): Promise<SourceTable> {
    const { openSource, env, checkpoints } = this.#deps
    return (this.#source ??= new SourceTable(await openSource(), env, checkpoints))
  }

  /** Polls the table and returns the versions whose rows have offsets. Throws like `poll`. */
  async versions(): Promise<TableVersions> {
    // A running poll may have begun before the commit that the caller asks for.
    await this.#polling.running
    await this.poll()
    const { store, location } = (await this.source()).place
    const { tableVersion: newest } = this.map
    const { map } = this
    const ends = [...map.ends]
    return {
      oldest: Math.max(ends[0]?.version ?? 0, await oldestCommit(store, location)),
      newest,
      timeOf: version => commitTime(store, location, version, this.#deps.env.clock),
      async endsOf(version, partitions) {
        const next = ends.findLast(end => end.version <= version)?.next ?? 0
        return partitions.map(partition => Math.min(next, map.endOf(partition)))
      },
    }
  }

  /** Loads the offsets that were assigned earlier. Throws StoreError. */
  async open(): Promise<void> {
    await this.#offsets.load()
  }

  close(reason = this.#closeReason): void {
    this.#closeReason = reason
    this.#stop.abort()
    this.#callListeners()
  }

  /**
   * Checks for new commits and assigns offsets to their rows. One poll runs at a time; concurrent callers wait for it. Throws StoreError
   * and DeltaError.
   */
  async poll(): Promise<void> {
    await this.#polling.run(() =>
      this.#poll().finally(() => {
        this.#polledAt = this.#deps.env.clock.monotonic()
      }),
    )
  }

  /** Like `poll`, but logs a failure instead of throwing. Resolves after `timeoutMs` at the latest. */
  async tryPoll(timeoutMs: number): Promise<void> {
    await withTimeout(this.#deps.env.clock, timeoutMs, this.#pollOrWarn())
  }

  /**
   * Assigns offsets to the rows that were committed before the request. Returns false if that takes too long, or if the store fails.
   * Returns true for a permanent `trouble`, because the topic then ends before the affected rows.
   */
  async pollForEnd(request: EndRequest): Promise<boolean> {
    const polled = this.#endPolls.after(request).then(() => !this.#isStoreAway)
    return (await withTimeout(this.#deps.env.clock, END_POLL_WAIT_MS, polled)) ?? false
  }

  /**
   * Like `tryPoll`, unless the last poll is recent. Without it, a reader that is not at the end would get rows that were deleted long ago.
   */
  async pollIfDue(timeoutMs: number): Promise<void> {
    const { clock } = this.#deps.env
    if (clock.monotonic() - this.#polledAt <= TABLE_AGE_MAX_MS) return
    await this.tryPoll(timeoutMs)
    this.#polledAt = clock.monotonic()
  }

  /** Whether no other broker has assigned offsets beyond `end`; false also if the store does not answer within `timeoutMs`. */
  async confirmEnd(timeoutMs: number): Promise<boolean> {
    // The next entry of the offset log may come from a running poll of this broker.
    const confirm = async (): Promise<boolean> =>
      (await this.#offsets.isCurrent()) || this.#pollOrWarn().then(() => this.#offsets.isCurrent())
    return (await withTimeout(this.#deps.env.clock, timeoutMs, this.#confirming.run(confirm)).catch(() => false)) === true
  }

  /** A consumer is at the end, so the table is polled for a while, even if its fetch does not wait. `intervalMs`: as in `onAdvance`. */
  awaited(intervalMs: () => number): void {
    this.#waitedAt = this.#deps.env.clock.monotonic()
    this.#pollIntervalMs = intervalMs
    if (!this.#isFollowing) void this.#follow()
  }

  /** Calls `listener` when there are new rows. The table is polled while there are listeners; `intervalMs`: the longest interval. */
  onAdvance(listener: () => void, intervalMs: () => number): void {
    this.#listeners.add(listener)
    this.awaited(intervalMs)
  }

  offAdvance(listener: () => void): void {
    if (!this.#listeners.delete(listener)) return
    this.#waitedAt = this.#deps.env.clock.monotonic()
  }

  /** Never rejects. */
  async #follow(): Promise<void> {
    this.#isFollowing = true
    const { clock } = this.#deps.env
    const { signal } = this.#stop
    while (!signal.aborted && (this.#listeners.size > 0 || clock.monotonic() - this.#waitedAt < LINGER_MS)) {
      await this.#pollOrWarn()
      const sinceNews = clock.monotonic() - this.#newsAt
      await clock.sleep(Math.min(Math.max(POLL_MIN_MS, sinceNews * PART_OF_PAUSE), this.#pollIntervalMs()), signal)
    }
    this.#isFollowing = false
  }

  async #pollOrWarn(): Promise<void> {
    const { clock } = this.#deps.env
    if (clock.monotonic() < this.#retryAt) return
    try {
      await this.poll()
      this.#trouble = null
      this.#failures = 0
      this.#isStoreAway = false
    } catch (error) {
      this.#isStoreAway = error instanceof StoreError && error.retriable
      // Callers that share a poll count as one failure.
      if (this.isClosed || clock.monotonic() < this.#retryAt) return
      this.#retryAt = clock.monotonic() + Math.min(RETRY_MIN_MS * 2 ** this.#failures++, RETRY_MAX_MS)
      this.#trouble = this.#warn('an attached table cannot be followed: its topic has no new messages until that works again', {}, error)
    }
  }

  /** Logs why rows could not be read, and returns the reason as text. */
  readFailed(partition: number, fromOffset: Offset, error: unknown): string {
    const fields = { partition, fromOffset, files: this.#unreadable?.files }
    return this.#warn('rows of an attached table could not be read; the consumer tries again', fields, error)
  }

  /** Records as the topic's `trouble` that the rows from `offset` on cannot be read from one of these files. */
  noteUnreadable(offset: Offset, files: readonly string[], error: unknown): void {
    const names = files.slice(0, FILES_NAMED).join(', ') + (files.length > FILES_NAMED ? ' …' : '')
    const reason = withoutPartitionValues(`offset ${offset} cannot be read from ${names}: ${messageOf(error)}`)
    this.#unreadable = { offset, rowsAsOf: this.rowsAsOf, files: names, reason }
  }

  /** The rows with offsets [from, next) were read. */
  noteRead(from: Offset, next: Offset): void {
    if (this.#unreadable !== null && from <= this.#unreadable.offset && this.#unreadable.offset < next) this.#unreadable = null
  }

  /** A consumer has got a control record that leads it to the `end` of a partition. */
  noteControlEnd(partition: number, end: Offset): void {
    this.#controlEnds.set(partition, end)
  }

  #warn(message: string, fields: Readonly<Record<string, unknown>>, error: unknown): string {
    const { env, warn } = this.#deps
    const nowMs = env.clock.monotonic()
    if (nowMs - this.#warnedAt >= WARN_EVERY_MS) {
      this.#warnedAt = nowMs
      warn(message, { topic: this.name, ...fields, err: error })
    }
    return withoutPartitionValues(messageOf(error))
  }

  async #poll(): Promise<void> {
    const source = await this.source()
    for (let hasMore = true; hasMore && !this.isClosed;) {
      const before = this.end
      try {
        if (this.#deps.isReadOnly) return await this.#offsets.follow()
        hasMore = await this.#step(source)
      } catch (error) {
        // Another broker may have got further.
        await this.#offsets.follow()
        throw error
      } finally {
        if (this.end > before) {
          this.#newsAt = this.#deps.env.clock.monotonic()
          this.#callListeners()
        }
      }
      await this.#offsets.tidy()
    }
  }

  /** Writes the next entry of the offset log, if the table has changed. Returns whether there may be more to do. */
  async #step(source: SourceTable): Promise<boolean> {
    const { map } = this
    const entryOf = async (change: SourceChange | null) =>
      change && { ...change, entry: await new RowNumbering(this.#deps, this.#location, source.place, map).entryOf(change) }
    const found = await this.#nextChange(source)
      .then(entryOf)
      .catch(async (error: unknown) => {
        if (!(error instanceof DeltaError || error instanceof InexactChangeError || isLasting(error)) || map.table === null) throw error
        // A later commit may have removed the data that cannot be read.
        return await entryOf(await source.difference(map))
      })
      .catch((error: unknown) => {
        if (!(error instanceof InexactChangeError)) throw error
        const remedy = `bayou topics alter ${this.name} --config bayou.attach.accept.version=${Math.max(error.version, map.tableVersion + 1)}`
        throw new DeltaError('unsupported', `the topic has stopped, to prevent this: ${error.message}. To go on anyway: ${remedy}`)
      })
    if (found === null) return false
    await source.assertNoneLost(found, found.entry)
    if (await this.#append(found.entry)) return found.hasMore
    // Another broker was first.
    await this.#offsets.follow()
    return true
  }

  #nextChange(source: SourceTable): Promise<SourceChange | null> {
    const { map } = this
    if (map.table === null) return source.difference(map, versionBefore(this.config))
    return lacksMapping(map.table) ? source.difference(map, map.tableVersion) : source.next(map)
  }

  /**
   * Appends to the offset log. Returns false if another broker appended first. Throws StoreError; the entry may still have been written.
   */
  async #append(change: OffsetChange): Promise<boolean> {
    const over = new AbortController()
    const timer = this.#deps.env.clock.schedule(APPEND_MS, () => over.abort())
    try {
      return await this.#offsets.append(change, AbortSignal.any([over.signal, this.#stop.signal]))
    } finally {
      timer.cancel()
    }
  }

  #callListeners(): void {
    for (const listener of this.#listeners) listener()
  }
}

/** The version that a topic reads first: the last one whose rows are no records, or else the newest one (Infinity). */
export function versionBefore({ fromVersion }: AttachConfig): number {
  return fromVersion === null || fromVersion === 0 ? Infinity : fromVersion - 1
}

/** Users who may not read the rows see the trouble too, so the paths of data files in it lose their values. The log has them. */
function withoutPartitionValues(text: string): string {
  return text.replaceAll(/(?:=[^/=]*\/[^/=]*)+\.parquet/g, path => path.replaceAll(/=[^/]*\//g, '=…/'))
}
