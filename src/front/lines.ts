/**
 * Keeps the order of a client's requests while they are repeated through moves and take-overs. A *line* is the queue for one bundle.
 *
 * Within one leader epoch a bundle is first served and then refused, never the reverse. So requests are pipelined once one has succeeded in
 * that epoch. After a refusal or a change of the leader, a line waits for all responses and then repeats the oldest request alone.
 *
 * After a split or a join, a line may have requests that belong to other bundles. It then waits for its responses, and the lines of those
 * bundles wait for it. What is left of its requests is divided anew, and each part keeps its place among the requests of the client.
 */
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Broker } from '../api/common/services.ts'
import { beforeRepeat } from './leader-lookup.ts'

/** A request in a line. */
export interface Job {
  /**
   * Sends the request to the current leader of its bundle. Resolves to false if it has to be repeated. `isBehind`: earlier requests are in
   * flight, and may fail. An attempt that delays its sending must call `mayFollow` first, which returns false once another attempt has
   * failed.
   */
  attempt(isBehind: boolean, mayFollow: () => boolean): Promise<boolean>
  /** Whether it may be attempted after a wait. */
  mayGoOn(): boolean
  /** Returns the unfinished parts of the request, by their current bundles. Has no effect until the parts are attempted. */
  divide(): ReadonlyMap<BundleId, Job>
  /** Called if it is given up. */
  givenUp?(): void
  /** Whether the later requests of the line fail if this one is given up. */
  readonly failsLater: boolean
}

interface Entry {
  readonly job: Job
  readonly position: number
  readonly resolve: (isDone: boolean) => void
  readonly reject: (error: unknown) => void
}

/** For each bundle, the leader epoch in which it was last seen to be served. All clients of a front share it. */
export type ServedEpochs = Map<BundleId, number>

export class Lines {
  readonly #broker: Broker
  readonly #served: ServedEpochs
  /** Only the lines that have requests. */
  readonly #lines = new Map<BundleId, Line>()
  /** The lines with requests that belong elsewhere since a split or a join. */
  readonly #outdated = new Set<Line>()
  /** The bundles of the outdated lines, and the bundles to which their requests now belong. */
  readonly #held = new Set<BundleId>()
  /** The journal state for which `#outdated` and `#held` were computed. */
  #checked: JournalState | null = null
  #nextPosition = 0
  readonly #owner: Owner = {
    isHeld: bundle => {
      if (this.#checked !== this.#broker.journal.state) this.#check()
      return this.#held.has(bundle)
    },
    rested: line => this.#rested(line),
  }

  constructor(broker: Broker, served: ServedEpochs) {
    this.#broker = broker
    this.#served = served
  }

  /**
   * Queues a job. `bundle` is its bundle in the journal state `foundIn`. Resolves to true when all its parts have succeeded, and to false
   * if one is given up. Rejects if an attempt does.
   */
  run(bundle: BundleId, job: Job, foundIn: JournalState): Promise<boolean> {
    const position = this.#nextPosition++
    if (foundIn !== this.#broker.journal.state) return inParts(job, position, (to, entry) => this.#lineOf(to).run(entry))
    return new Promise((resolve, reject) => this.#lineOf(bundle).run({ job, position, resolve, reject }))
  }

  #lineOf(bundle: BundleId): Line {
    return this.#lines.getOrInsertComputed(bundle, () => new Line(this.#broker, bundle, this.#served, this.#owner))
  }

  #check(): void {
    const wasHeld = this.#held.size > 0
    this.#checked = this.#broker.journal.state
    this.#outdated.clear()
    this.#held.clear()
    for (const line of this.#lines.values()) {
      const bundles = new Set([line.bundle, ...line.entries.flatMap(({ job }) => [...job.divide().keys()])])
      if (bundles.size === 1) continue
      this.#outdated.add(line)
      for (const bundle of bundles) this.#held.add(bundle)
    }
    // Deferred, because the caller is in the middle of a step of one line.
    if (wasHeld || this.#held.size > 0) queueMicrotask(() => this.#lines.forEach(line => line.proceed()))
  }

  #rested(line: Line): void {
    if (this.#outdated.delete(line)) {
      for (const { job, position, resolve, reject } of line.takeQueued())
        inParts(job, position, (to, entry) => this.#lineOf(to).insert(entry)).then(resolve, reject)
      this.#check()
    }
    if (line.isEmpty) this.#lines.delete(line.bundle)
  }
}

/** Runs the parts of a job, each in its line. Settles only when all parts have, because they share the memory of their request. */
async function inParts(whole: Job, position: number, enter: (bundle: BundleId, entry: Entry) => void): Promise<boolean> {
  const parts = Array.from(
    whole.divide(),
    ([bundle, job]) => new Promise<boolean>((resolve, reject) => enter(bundle, { job, position, resolve, reject })),
  )
  await Promise.allSettled(parts)
  return (await Promise.all(parts)).every(Boolean)
}

/** What a line needs of its `Lines`. */
interface Owner {
  /** Whether the line of this bundle must send nothing, and give nothing up. */
  isHeld(bundle: BundleId): boolean
  /** Called when the line has nothing in flight and is not pausing. */
  rested(line: Line): void
}

class Line {
  readonly bundle: BundleId
  readonly #broker: Broker
  readonly #served: ServedEpochs
  readonly #owner: Owner
  /** Oldest first. */
  #queued: Entry[] = []
  #refused: Entry[] = []
  readonly #inFlight = new Set<Entry>()
  /** The leader epoch for which the requests in flight were sent. */
  #epoch = -1
  /** Rounds of attempts that have failed in a row. */
  #failures = 0
  #isPausing = false
  readonly #mayFollow = (): boolean => this.#refused.length === 0

  constructor(broker: Broker, bundle: BundleId, served: ServedEpochs, owner: Owner) {
    this.#broker = broker
    this.bundle = bundle
    this.#served = served
    this.#owner = owner
  }

  get entries(): Entry[] {
    return [...this.#inFlight, ...this.#refused, ...this.#queued]
  }

  get isEmpty(): boolean {
    return this.#inFlight.size + this.#refused.length + this.#queued.length === 0
  }

  /** Sends or queues the newest request of the client. */
  run(entry: Entry): void {
    if (this.#queued.length === 0 && this.#maySend()) void this.#attempt(entry)
    else this.#queued.push(entry)
  }

  /** Queues a request from another line at its original position. It is not sent before `proceed` is called. */
  insert(entry: Entry): void {
    this.#queued.splice(this.#queued.findLastIndex(({ position }) => position <= entry.position) + 1, 0, entry)
  }

  takeQueued(): Entry[] {
    return this.#queued.splice(0)
  }

  proceed(): void {
    while (this.#queued.length > 0 && this.#maySend()) {
      if (this.#queued[0]!.job.mayGoOn()) void this.#attempt(this.#queued.shift()!)
      else this.#giveUp()
    }
    if (this.#inFlight.size === 0 && !this.#isPausing) this.#owner.rested(this)
  }

  get #presentEpoch(): number {
    return this.#broker.leaders.of(this.bundle)?.epoch ?? -1
  }

  #maySend(): boolean {
    if (this.#isPausing || this.#refused.length > 0 || this.#owner.isHeld(this.bundle)) return false
    if (this.#inFlight.size === 0) return true
    return this.#failures === 0 && this.#epoch === this.#presentEpoch && this.#epoch === this.#served.get(this.bundle)
  }

  async #attempt(entry: Entry): Promise<void> {
    const epoch = (this.#epoch = this.#presentEpoch)
    const isBehind = this.#inFlight.size > 0
    this.#inFlight.add(entry)
    try {
      if (await entry.job.attempt(isBehind, this.#mayFollow)) {
        if (this.#refused.length === 0) this.#succeeded(epoch)
        entry.resolve(true)
      } else this.#refused.push(entry)
    } catch (error) {
      entry.reject(error)
    }
    this.#inFlight.delete(entry)
    if (this.#inFlight.size === 0 && this.#refused.length > 0) await this.#pause()
    this.proceed()
  }

  #succeeded(epoch: number): void {
    // Clearing the map now and then drops the entries of deleted topics.
    if (this.#served.size > 2 * this.#broker.journal.state.leaders.size) this.#served.clear()
    this.#served.set(this.bundle, epoch)
    this.#failures = 0
  }

  async #pause(): Promise<void> {
    this.#queued = [...this.#refused, ...this.#queued].sort((a, b) => a.position - b.position)
    this.#refused = []
    this.#served.delete(this.bundle)
    if (!this.#owner.isHeld(this.bundle) && !this.#queued[0]!.job.mayGoOn()) return this.#giveUp()
    this.#isPausing = true
    this.#broker.metrics.cluster.forwardRepeated()
    await beforeRepeat(this.#broker, ++this.#failures)
    this.#isPausing = false
  }

  #giveUp(): void {
    for (const { job, resolve } of this.#queued.splice(0, this.#queued[0]!.job.failsLater ? Infinity : 1)) {
      job.givenUp?.()
      resolve(false)
    }
  }
}
