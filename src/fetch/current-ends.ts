/**
 * Keeps the end offsets in fetch responses current. Programs that read a topic to its end stop at the high watermark of a fetch. So the
 * first fetch of a partition on a connection, and the first one after a pause, first picks up the commits of other programs, or asks the
 * source of a mirror for its end. While a consumer keeps fetching, regular polls and the mirror's copying keep the end current.
 */
import type { Clock } from '../../storage/env.ts'
import { PollBudget } from '../../storage/partition/end-polls.ts'
import type { EndRequest } from '../../storage/partition/end-polls.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { PartitionFetch } from './partition-fetch.ts'
import { isMirrorLog } from './told-ends.ts'

/** Polls of quiet tables that one connection may cause, so that a monitor of many topics leaves some polls for other clients. */
const POLLS_BURST = 100
const POLLS_PER_SECOND = 2
/** Time between a response and the next fetch that counts as a pause. */
const PAUSE_MS = 1000
/** The limit of the wait if all partitions have records: a slow store must not delay those in memory. */
const WAIT_WITH_DATA_MS = 500
/** The longest wait of a fetch for the end. After so long, a mirror whose end is still behind is served as it is. */
const RETRY_MS = 60_000

interface Refresh {
  readonly firstAskedAt: number
  state: 'running' | 'failed' | 'done'
  ended: Promise<unknown> | null
}

export interface MirrorSources {
  refreshEnds(log: PartitionLog): Promise<boolean>
}

/**
 * Brings the end offsets that clients are told for a log up to date; for a mirror, these are the ends of its source. Resolves to whether
 * that succeeded. Returns null if there is no need to wait.
 */
export function refreshEnds(log: PartitionLog, request: EndRequest, links: MirrorSources): Promise<boolean> | null {
  return isMirrorLog(log) ? links.refreshEnds(log) : (log.refresh?.(request) ?? null)
}

const DONE: Refresh = { firstAskedAt: 0, state: 'done', ended: null }
const ofConnections = new WeakMap<AbortSignal, CurrentEnds>()

export class CurrentEnds {
  readonly #clock: Clock
  readonly #signal: AbortSignal
  readonly #budget: PollBudget
  #refreshes = new WeakMap<PartitionLog, Refresh>()
  #answeredAt = -Infinity

  private constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock
    this.#signal = signal
    this.#budget = new PollBudget(clock, POLLS_BURST, POLLS_PER_SECOND)
  }

  /** Returns the instance for the connection whose abort signal is `signal`. */
  static of(signal: AbortSignal, clock: Clock): CurrentEnds {
    return ofConnections.getOrInsertComputed(signal, () => new CurrentEnds(clock, signal))
  }

  /** Returns the argument for `PartitionLog.refresh`, which charges its polls to this connection. */
  request(): EndRequest {
    return { mayPoll: () => this.#budget.take() }
  }

  /** To be called before a fetch reads. Returns null if it need not wait. Partitions whose end is behind get an error that clients retry. */
  beforeFetch(reads: readonly PartitionFetch[], links: MirrorSources): Promise<void> | null {
    if (this.#clock.monotonic() - this.#answeredAt > PAUSE_MS) this.#refreshes = new WeakMap()
    let request: EndRequest | undefined
    let waiting: Map<PartitionFetch, Refresh> | undefined
    for (const read of reads) {
      const { log } = read
      if (log === null || read.finished) continue
      const known = this.#refreshes.get(log)
      if (known?.state === 'done') continue
      const refresh = known?.state === 'running' ? known : this.#start(log, (request ??= this.request()), known, links)
      if (refresh.state === 'running' && (known === undefined || read.isAtEnd)) (waiting ??= new Map()).set(read, refresh)
    }
    return waiting === undefined ? null : this.#wait([...waiting])
  }

  /** To be called when a fetch is answered. */
  answered(): void {
    this.#answeredAt = this.#clock.monotonic()
  }

  #start(log: PartitionLog, request: EndRequest, failed: Refresh | undefined, links: MirrorSources): Refresh {
    const nowMs = this.#clock.monotonic()
    const firstAskedAt = failed?.firstAskedAt ?? nowMs
    const refreshed = nowMs - firstAskedAt < RETRY_MS || !isMirrorLog(log) ? refreshEnds(log, request, links) : null
    const refresh: Refresh = refreshed === null ? DONE : { firstAskedAt, state: 'running', ended: null }
    if (refreshed !== null) refresh.ended = refreshed.then(isCurrent => (refresh.state = isCurrent ? 'done' : 'failed'))
    this.#refreshes.set(log, refresh)
    return refresh
  }

  async #wait(waiting: readonly (readonly [PartitionFetch, Refresh])[]): Promise<void> {
    const ended = (some: typeof waiting): Promise<unknown> => Promise.all(some.flatMap(([, refresh]) => refresh.ended ?? []))
    await withTimeout(this.#clock, WAIT_WITH_DATA_MS, ended(waiting), this.#signal)
    const atEnd = waiting.filter(([read, { state }]) => state !== 'done' && read.isAtEnd)
    if (atEnd.length > 0) await withTimeout(this.#clock, RETRY_MS, ended(atEnd), this.#signal)
    for (const [read, { state }] of atEnd)
      if (state === 'failed' && read.isAtEnd) read.accept({ kind: 'unavailable', reason: 'the end of the partition is not known yet' })
  }
}
