/**
 * Runs the work that a cluster needs once, while this process is its first coordinator (ADR 13). A duty is a step that is repeated. A term
 * is one period in which this process is the first coordinator. The runner manages the terms, the pauses between steps and the back-off
 * after failures, and lists the duties that run, wait or fail.
 */
import type { Env } from '../env.ts'
import { messageOf } from './message-of.ts'
import { backoffMs } from './retry.ts'
import type { Scope } from './scope.ts'

/**
 * The result of a step: the pause before the next one, which may be Infinity, and a readable reason if the work is blocked. `done` ends the
 * duty.
 */
export type Rest = { readonly restMs: number; readonly waitsFor?: string | null } | 'done'

export interface Duty {
  /** Used as a metric label, so it must come from a small set of names. */
  readonly kind: string
  /** Tells duties of one kind apart. */
  readonly subject?: string
  /**
   * Called when a term begins. Returns the step to repeat in that term. Steps of one duty never overlap, even across terms. Must not throw.
   */
  begin(term: Scope): () => Promise<Rest>
  /** The pause before the first step of a term. Default 0. */
  readonly delayMs?: number
  /** The pause after the first failure. It doubles with each further one, up to 30 times as much. Default 1,000. */
  readonly retryMs?: number
  /** Logs a failure in place of the runner, and returns the text for `DutyStatus.reason`. Must not reject. */
  failed?(error: unknown, failures: number): string | Promise<string>
}

export interface DutyStatus {
  readonly kind: string
  readonly subject: string | null
  /** A duty is `failing` from a failure until a step succeeds, and `waiting` until a step has no reason to wait. */
  readonly state: 'idle' | 'running' | 'waiting' | 'failing'
  readonly reason: string | null
  /** When the state began, by the wall clock. */
  readonly since: number
  /** The number of consecutive failures. */
  readonly failures: number
}

export interface DutyHandle {
  /**
   * Ends the pause between steps, but not a back-off after a failure. Resolves when a step that began after the call has ended, or at once
   * if the duty is failing or has no current term.
   */
  wake(): Promise<void>
}

export interface DutiesConfig {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
}

const RETRY_MS = 1000
const RETRY_GROWTH_MAX = 30

interface Entry {
  readonly duty: Duty
  readonly owner: Scope
  /** The run in the current term, if there is one. */
  run: Run | null
  /** Resolves when the steps of all terms so far have ended. */
  ended: Promise<unknown>
}

export class Duties {
  readonly #deps: DutiesConfig
  readonly #entries = new Set<Entry>()
  readonly #others: (() => readonly DutyStatus[])[] = []
  #epoch: number | null = null

  constructor(deps: DutiesConfig) {
    this.#deps = deps
  }

  /**
   * If `epoch` has changed, ends the current term and begins a new one. `epoch` is null while this process is not the first coordinator.
   */
  follow(epoch: number | null): void {
    if (epoch === this.#epoch) return
    this.#epoch = epoch
    for (const entry of this.#entries) this.#renew(entry)
  }

  /** Runs a duty in every term, until it is done or `owner` is cancelled. The scope of each term is a child of `owner`. */
  add(duty: Duty, owner: Scope): DutyHandle {
    const entry: Entry = { duty, owner: owner.child(), run: null, ended: Promise.resolve() }
    this.#entries.add(entry)
    entry.owner.defer(async () => void this.#entries.delete(entry))
    this.#renew(entry)
    return { wake: () => entry.run?.wake() ?? Promise.resolve() }
  }

  /** Adds to `list` the status of work that is not run here: work that every leader does in its own loop. */
  include(others: () => readonly DutyStatus[]): void {
    this.#others.push(others)
  }

  list(): DutyStatus[] {
    return [...[...this.#entries].flatMap(({ run }) => run?.status ?? []), ...this.#others.flatMap(others => others())]
  }

  #renew(entry: Entry): void {
    const { duty, owner, ended } = entry
    entry.run?.term.cancel()
    entry.run = null
    if (this.#epoch === null || owner.isClosed) return
    const run = (entry.run = new Run(this.#deps, duty, owner.child()))
    const step = duty.begin(run.term)
    entry.ended = run.term.track(async () => {
      await ended
      if (await run.repeat(step)) owner.cancel()
    })
  }
}

/** One duty in one term. */
class Run {
  readonly term: Scope
  status: DutyStatus
  readonly #deps: DutiesConfig
  readonly #duty: Duty
  /** Resolved when the next step to begin has ended. Null unless the duty was woken. */
  #woken: PromiseWithResolvers<void> | null = null
  #endRest: (() => void) | null = null

  constructor(deps: DutiesConfig, duty: Duty, term: Scope) {
    this.#deps = deps
    this.#duty = duty
    this.term = term
    this.status = { kind: duty.kind, subject: duty.subject ?? null, state: 'idle', reason: null, since: deps.env.clock.now(), failures: 0 }
    term.defer(async () => this.#endRest?.())
  }

  wake(): Promise<void> | null {
    if (this.term.isClosed || this.status.state === 'failing') return null
    this.#endRest?.()
    return (this.#woken ??= Promise.withResolvers()).promise
  }

  /** Repeats the step. Returns true when the duty is done, or false when the term ends. Never rejects. */
  async repeat(step: () => Promise<Rest>): Promise<boolean> {
    let rest: Rest = { restMs: this.#duty.delayMs ?? 0 }
    while (rest !== 'done') {
      await this.#rest(rest.restMs)
      if (this.term.isClosed) break
      const woken = this.#woken
      this.#woken = null
      rest = await this.#take(step)
      woken?.resolve()
    }
    this.#woken?.resolve()
    return rest === 'done'
  }

  async #take(step: () => Promise<Rest>): Promise<Rest> {
    if (this.status.state === 'idle') this.#enter('running', null, 0)
    try {
      const rest = await step()
      const { restMs, waitsFor = null } = rest === 'done' ? { restMs: Infinity } : rest
      this.#enter(waitsFor !== null ? 'waiting' : restMs > 0 ? 'idle' : 'running', waitsFor, 0)
      return rest
    } catch (error) {
      // Steps are expected to fail when their term ends. A TypeError or ReferenceError is a bug, and is still reported.
      if (this.term.isClosed && !(error instanceof TypeError || error instanceof ReferenceError)) return { restMs: 0 }
      const failures = this.status.failures + 1
      this.#enter('failing', await this.#report(error, failures), failures)
      this.#woken?.resolve()
      this.#woken = null
      const { retryMs = RETRY_MS } = this.#duty
      return { restMs: backoffMs(this.#deps.env, failures, retryMs, RETRY_GROWTH_MAX * retryMs) }
    }
  }

  #report(err: unknown, failures: number): string | Promise<string> {
    if (this.#duty.failed !== undefined) return this.#duty.failed(err, failures)
    this.#deps.warn('a background task failed and will be tried again', { duty: this.#duty.kind, err })
    return messageOf(err)
  }

  #enter(state: DutyStatus['state'], reason: string | null, failures: number): void {
    const since = state === this.status.state ? this.status.since : this.#deps.env.clock.now()
    this.status = { ...this.status, state, reason, since, failures }
  }

  async #rest(ms: number): Promise<void> {
    if (ms <= 0 || this.#woken !== null || this.term.isClosed) return
    const { promise, resolve } = Promise.withResolvers<void>()
    // Round up: the time left until a deadline can be a tiny rounding error, which would not advance the clock.
    const timer = ms === Infinity ? null : this.term.schedule(Math.ceil(ms), resolve)
    this.#endRest = resolve
    await promise
    this.#endRest = null
    timer?.cancel()
  }
}
