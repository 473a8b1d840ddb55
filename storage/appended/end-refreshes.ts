/**
 * Updates a topic's end offsets with the rows that other programs have appended, before a response reports these offsets. A table with a
 * known other writer is always polled, and the request fails if the poll does. All other tables share a budget of polls, and their topics
 * must keep working while the store is down. If such a topic has reported an end offset that turns out to omit rows, its status says so.
 */
import type { Clock } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import { END_POLL_WAIT_MS, PollBudget, SharedPolls } from '../partition/end-polls.ts'
import type { EndRequest } from '../partition/end-polls.ts'
import { withTimeout } from '../tasks/timeout.ts'
import { isUntouched } from './table-polls.ts'
import type { TablePolls } from './table-polls.ts'
import type { AppendedShard } from './types.ts'

/**
 * Budget for polling tables without a known other writer, shared by all clients: the burst, and the rate as a multiple of
 * `table.polls.per.second`.
 */
const REFRESHES_BURST = 1000
const REFRESHES_PER_POLL = 2
/** A request waits this long for the poll of a table without a known other writer, and then gets the last known end offset. */
const UNTOUCHED_WAIT_MS = 3000
/** Rows that were found get their offsets in this time, or the client has to ask again. */
const HAND_OVER_WAIT_MS = 4000

interface EndState {
  readonly shared: SharedPolls
  /** A request has given up on the running poll, so other requests do not wait for it. */
  isStuck: boolean
  /** The last poll failed with a retriable store error. */
  hasFailed: boolean
  /** When an end offset was last reported without a poll, Unix milliseconds. */
  guessedAtMs: number
  /** The last version at which no other writer was known; null once one is. */
  untouchedAt: number | null
}

export class EndRefreshes {
  readonly #clock: Clock
  readonly #polls: TablePolls
  readonly #budget: PollBudget
  readonly #states = new WeakMap<AppendedShard, EndState>()

  constructor(clock: Clock, polls: TablePolls) {
    this.#clock = clock
    this.#polls = polls
    this.#budget = new PollBudget(clock, REFRESHES_BURST, REFRESHES_PER_POLL * polls.perSecond)
  }

  /**
   * Turns the rows that other programs appended before the request into records. Returns null if it does not poll for them, and resolves to
   * false if some may have no offsets yet. Never rejects, and ends soon.
   */
  refresh(shard: AppendedShard, request: EndRequest): Promise<boolean> | null {
    if (!this.#polls.isPolled(shard)) return null
    const state = this.#stateOf(shard)
    const isWritten = this.#isWritten(shard, state)
    if (!state.isStuck && (isWritten || state.shared.isPlanned(request) || (request.mayPoll() && this.#budget.take())))
      return this.#refresh(shard, state, request)
    if (isWritten) return Promise.resolve(false)
    state.guessedAtMs = this.#clock.now()
    // Have the table polled later all the same: some consumers, such as Spark's, fetch only after they have seen the end move.
    this.#polls.endAsked(shard)
    return null
  }

  /** To be called when commits of other writers were read. */
  changed(shard: AppendedShard): void {
    const state = this.#states.get(shard)
    if (state === undefined || state.guessedAtMs === -Infinity || !shard.table.isLoaded) return
    const oldest = shard.table.snapshot.foreign.pending.values().find(origin => origin.kind === 'appended')
    if (oldest === undefined) return
    if ((oldest.timestampMs ?? 0) < state.guessedAtMs)
      shard.table.report('a client was told an end before appended rows were found; a job that read up to it has missed them', {
        version: oldest.version,
        advice: 'Run such a job again.',
      })
    state.guessedAtMs = -Infinity
  }

  async #refresh(shard: AppendedShard, state: EndState, request: EndRequest): Promise<boolean> {
    const askedAtMs = this.#clock.now()
    const polled = state.shared.after(request).then(() => !state.isStuck && !state.hasFailed)
    if ((await withTimeout(this.#clock, END_POLL_WAIT_MS, polled)) !== true) {
      if (this.#isWritten(shard, state)) return false
      state.guessedAtMs = Math.max(state.guessedAtMs, askedAtMs)
    }
    const handedOver = shard.handedOver()?.then(() => true)
    return handedOver === undefined || (await withTimeout(this.#clock, HAND_OVER_WAIT_MS, handedOver)) === true
  }

  /** Whether the table has a known other writer. Called for each partition of a request, so the result is cached per table version. */
  #isWritten(shard: AppendedShard, state: EndState): boolean {
    const { table } = shard
    if (state.untouchedAt !== null && table.isLoaded && state.untouchedAt !== table.snapshot.version)
      state.untouchedAt = isUntouched(shard) ? table.snapshot.version : null
    return state.untouchedAt === null
  }

  #stateOf(shard: AppendedShard): EndState {
    let state = this.#states.get(shard)
    if (state === undefined) {
      const shared = new SharedPolls(this.#clock, () => this.#poll(shard, state!))
      state = { shared, isStuck: false, hasFailed: false, guessedAtMs: -Infinity, untouchedAt: -1 }
      this.#states.set(shard, state)
    }
    return state
  }

  async #poll(shard: AppendedShard, state: EndState): Promise<void> {
    if (state.isStuck) return
    let isOver = false
    const read = shard
      .ensureTable()
      .then(() => shard.table.poll())
      // The error is not reported here, because flushes and reads report a table that cannot be read.
      .then(
        () => (state.hasFailed = false),
        (error: unknown) => (state.hasFailed = error instanceof StoreError && error.retriable),
      )
      .finally(() => {
        isOver = true
        state.isStuck = false
      })
    await withTimeout(this.#clock, this.#isWritten(shard, state) ? END_POLL_WAIT_MS : UNTOUCHED_WAIT_MS, read)
    state.isStuck = !isOver
  }
}
