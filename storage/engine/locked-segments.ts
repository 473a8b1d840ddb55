/**
 * Lets the lane skip a segment whose key the store has locked (ADR 20). If a host of MinIO fails during a write, its lock on the key stays
 * for one to two minutes, and neither this broker nor a successor can use that number.
 *
 * A key counts as locked if three more writes of it get no answer, while writes of the same size to new keys succeed before and after each
 * of them. A write that is only slow holds the lock on its key too, so one that has not failed gets more time. The skip must come before a
 * peer fences this broker as stuck, because the fence needs the locked key (ADR 20).
 */
import type { Env } from '../env.ts'
import { isLive, liveIncarnations, skipsOf } from '../journal/cluster-state.ts'
import type { JournalChange } from '../journal/entries.ts'
import type { Journal, JournalAppendOutcome } from '../journal/journal.ts'
import type { JournalState } from '../journal/state.ts'
import type { LaneWriter } from '../lane/lane-writer.ts'
import type { RepeatedWrite } from '../lane/pending-segment.ts'
import { isSkipped } from '../lane/skips.ts'
import type { SeqRange } from '../lane/skips.ts'
import { stepsBefore, writeTrial } from '../lane/trial-writes.ts'
import { bodyBytes } from '../objects/keys.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneSegmentKey } from '../paths.ts'
import type { LaneCheckpoints } from '../recovery/lane-checkpoints.ts'
import { retry } from '../tasks/retry.ts'
import type { Scope } from '../tasks/scope.ts'
import { within, withTimeout } from '../tasks/timeout.ts'

export interface LockedSegmentsConfig {
  /** Its writes must not wait for the uplink, whose window the locked segments may fill. */
  readonly store: ObjectStore
  readonly env: Env
  readonly scope: Scope
  readonly journal: Journal
  readonly writer: LaneWriter
  readonly checkpoints: Pick<LaneCheckpoints, 'hold' | 'unhold'>
  /** Called when the journal has a new skip. */
  readonly onSkipped: () => void
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
}

const CHECK_MS = 500
/** A write counts as unanswered after this time. */
const ANSWER_MS = 1500
const COPIES = 3
/** A write that has not failed may only be slow, so it gets this long, or the session timeout if that is shorter and there are peers. */
const LATE_WAIT_MS = 9000
/** The pause if the network has proved fast enough. It is short, because a peer soon fences a broker that is stuck. */
const RETEST_MS = 2000
/** After a failed trial, the pause is as long as that trial would take at this rate, so that trials do not burden a slow network. */
const TRIAL_BYTES_PER_MS = 32
const PAUSE_MS_MAX = 30_000
const LOCK_MS_MAX = 180_000
/** The journal keeps the skips of a lane until it is retired. */
const SKIPS_MAX = 1000

export class LockedSegments {
  readonly #deps: LockedSegmentsConfig
  #isWatching = false
  /** After a failed test of a write that was only late, no such write is tested before this monotonic time. */
  #lateTestMs = -Infinity

  constructor(deps: LockedSegmentsConfig) {
    this.#deps = deps
  }

  /** To be called when a try to write a segment has failed or is late. */
  watch(): void {
    const { scope, writer } = this.#deps
    if (this.#isWatching) return
    this.#isWatching = true
    scope.spawn(async () => {
      while ((await scope.sleep(CHECK_MS)) && writer.isRepeating) await this.#check()
      this.#isWatching = false
    })
  }

  async #check(): Promise<void> {
    const { env, journal, writer } = this.#deps
    const write = writer.repeatedWrite
    if (write === null || env.clock.monotonic() - write.triedAtMs < ANSWER_MS || !this.#maySkip(journal.state)) return
    if (!write.hasFailed && env.clock.monotonic() < this.#lateTestMs) return
    if (!(await this.#isLocked(write))) return
    if (!write.hasFailed) {
      const own = liveIncarnations(journal.state).length > 1 ? journal.state.incarnations.get(writer.lane.incarnation) : undefined
      const sessionMs = own?.session?.timeoutMs ?? Infinity
      const leftMs = write.triedAtMs + Math.min(LATE_WAIT_MS, sessionMs) - env.clock.monotonic()
      await env.clock.sleep(Math.max(0, leftMs), write.signal)
    }
    // A skip stops the lane until the journal answers, and that may be in another store.
    const hasJournal = (await this.#attempt(() => journal.poll())) !== undefined
    if (hasJournal && !write.signal.aborted) await writer.skip(range => this.#record(range, write.key))
  }

  async #isLocked(write: RepeatedWrite): Promise<boolean> {
    const bytes = bodyBytes(write.body)
    const pause = async (ms: number): Promise<false> => {
      const { clock } = this.#deps.env
      if (write.hasFailed) await clock.sleep(Math.min(ms, PAUSE_MS_MAX), write.signal)
      else this.#lateTestMs = clock.monotonic() + Math.min(ms, PAUSE_MS_MAX)
      return false
    }
    for (const size of [1, ...stepsBefore(bytes), bytes])
      if (write.signal.aborted || !(await this.#takes(size))) return await pause(size / TRIAL_BYTES_PER_MS)
    for (let copy = 0; copy < COPIES; copy++)
      if (write.signal.aborted || (await this.#answers(write)) || !(await this.#takes(bytes))) return await pause(RETEST_MS)
    return true
  }

  async #takes(bytes: number): Promise<boolean> {
    const { store, env, writer } = this.#deps
    return await this.#succeeds(signal => writeTrial(store, env, writer.lane, bytes, signal))
  }

  /** Sends one more copy of the write, since the one in flight may be on a dead connection. An error is an answer too. */
  async #answers({ key, body, signal, onCopy }: RepeatedWrite): Promise<boolean> {
    return await this.#succeeds(async over => {
      const outcome = await this.#deps.store
        .putIfAbsent(key, body, AbortSignal.any([signal, over]))
        .catch((cause: unknown) => ({ kind: 'unknown' as const, cause }))
      onCopy(outcome.kind)
      return outcome.kind !== 'unknown' || !(outcome.cause instanceof StoreError && outcome.cause.kind === 'timeout')
    })
  }

  async #succeeds(request: (signal: AbortSignal) => Promise<boolean>): Promise<boolean> {
    const { env, scope } = this.#deps
    if (scope.isClosed) return false
    const over = new AbortController()
    const hasSucceeded = await within(env.clock, ANSWER_MS, request(over.signal), scope.signal)
    over.abort()
    return hasSucceeded === true
  }

  /** Depends on the state alone, so that a repeated append cannot decide against an entry that is still on its way. */
  #maySkip(state: JournalState): boolean {
    const { lane } = this.#deps.writer
    return isLive(state, lane.incarnation) && skipsOf(state, lane).length < SKIPS_MAX
  }

  /** Returns whether the journal has the skip. Tries until that is known, and rejects if the engine ends first. */
  async #record(range: SeqRange, key: string): Promise<boolean> {
    const { scope, journal, writer, onSkipped, warn } = this.#deps
    const { incarnation } = writer.lane
    const isIn = (state: JournalState): boolean => isSkipped(range.fromSeq, skipsOf(state, writer.lane))
    const changes = (state: JournalState): JournalChange[] =>
      isIn(state) || !this.#maySkip(state) ? [] : [{ type: 'lane-skipped', incarnation, ...range }]
    const append = (): Promise<JournalAppendOutcome<never>> => journal.append(changes, { signal: scope.signal })
    // The state proves nothing for a fenced incarnation, because the journal forgets its skips when it retires it.
    while ((await this.#attempt(append))?.kind !== 'appended' || !isLive(journal.state, incarnation)) {
      await scope.sleep(CHECK_MS)
      scope.signal.throwIfAborted()
    }
    if (!isIn(journal.state)) return false
    scope.spawn(() => this.#delete(range))
    onSkipped()
    warn('the store has locked a segment of the write-ahead log; its records are written again', { key })
    return true
  }

  /** A deletion waits for the lock too. Until it succeeds, the collector must leave these numbers alone, or checkpoints would wait with it. */
  async #delete({ fromSeq, toSeq }: SeqRange): Promise<void> {
    const { store, env, scope, writer, checkpoints } = this.#deps
    const seqs = new Set(Array.from({ length: toSeq - fromSeq }, (_, i) => fromSeq + i))
    const keys = Array.from(seqs, seq => laneSegmentKey(writer.lane.brokerId, writer.lane.incarnation, seq))
    checkpoints.hold(seqs)
    const deleted = retry(env, () => store.delete(keys), { signal: scope.signal, withinMs: LOCK_MS_MAX })
    // A stop must not wait for the request.
    await this.#attempt(() => withTimeout(env.clock, LOCK_MS_MAX, deleted, scope.signal))
    checkpoints.unhold(seqs)
  }

  #attempt<T>(task: () => Promise<T>): Promise<T | undefined> {
    const { scope, warn } = this.#deps
    return scope.attempt(task, err => warn('a background task failed and will be tried again', { err }))
  }
}
