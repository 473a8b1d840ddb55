/**
 * The front's side of parcels (ADR 17). It collects Produce requests for leaders in other zones, writes them as one object, and has each
 * leader read its range. Only then are the requests sent, in order: as pointers if the leader has the bytes, and otherwise whole. So a
 * request is sent once, whatever happens to its parcel.
 */
import { KafkaError, errorName } from '../../../protocol/errors.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { Timer } from '../../../storage/env.ts'
import type { BatchMemory } from '../../../storage/partition/batch-memory.ts'
import { parcelKey } from '../../../storage/paths.ts'
import type { Incarnation } from '../../../storage/types.ts'
import type { Broker } from '../../api/common/services.ts'
import { RateLimiter } from '../../logging/logging.ts'
import { unanswered } from '../../peers/peer-connection.ts'
import type { ForwardingBudget } from '../budget.ts'
import { CloseParcel, OpenParcel } from './requests.ts'

/** The place of a frame in the range that its leader has read. */
export interface Pointer {
  readonly parcel: number
  readonly start: number
  readonly bytes: number
}

/** A request that waits for its parcel. */
export interface Item {
  readonly frame: readonly Uint8Array[]
  readonly bytes: number
  /** The memory that holds the batches of the frame. */
  readonly memory: BatchMemory | null
  /** True once the request is sent, which may be over the network, ahead of its parcel. Its frame may then be freed. */
  isSent: boolean
  /** Sends the pointer, or the full request if `pointer` is null. Must not throw. */
  send(pointer: Pointer | null): void
}

interface OpenOne {
  readonly items: Map<Incarnation, Item[]>
  readonly timer: Timer
  bytes: number
}

const LOW_COST_INTERVAL_MS = 250
const PARCEL_BYTES = 8 * 1024 * 1024
/**
 * The largest share of the front's memory budget for forwarding that one parcel may take, so that some parcels can be in flight while the
 * next one fills.
 */
const PARCEL_SHARE_MAX = 1 / 8
const WRITES_AT_ONCE = 8
/** The byte rate is averaged over about this many intervals, because producers send in bursts. */
const RATE_INTERVALS = 8
/** After a failure, a leader gets no parcels for this many intervals. */
const PAUSE_INTERVALS = 20

export class ParcelSender {
  readonly #broker: Broker
  readonly #budget: ForwardingBudget
  readonly #intervalMs: number
  /** A parcel that is not written and read within this time is given up. */
  readonly #lateMs: number
  readonly #bytesMax: number
  readonly #logLimiter: RateLimiter
  /** By leader: resolves when the requests of all earlier parcels have been sent. */
  readonly #turns = new Map<Incarnation, Promise<void>>()
  readonly #paused = new Set<Incarnation>()
  #open: OpenOne | null = null
  #lastNumber = 0
  #writing = 0
  #bytesPerInterval = 0
  #countedMs = 0

  constructor(broker: Broker, budget: ForwardingBudget) {
    this.#broker = broker
    this.#budget = budget
    const { 'parcel.interval.ms': intervalMs, profile } = broker.config
    this.#intervalMs = intervalMs !== 'auto' ? intervalMs : profile === 'low-cost' ? LOW_COST_INTERVAL_MS : 0
    this.#lateMs = 1000 + 4 * this.#intervalMs
    this.#bytesMax = Math.min(PARCEL_BYTES, budget.limitBytes * PARCEL_SHARE_MAX)
    this.#logLimiter = new RateLimiter(broker.env.clock)
  }

  /** Counts a Produce request, and returns whether it should go into a parcel. `waitMs` is the timeout of its client. */
  takes(to: Incarnation, bytes: number, waitMs: number): boolean {
    if (this.#intervalMs === 0 || !this.#broker.zones.isFar(to)) return false
    const { config, env } = this.#broker
    if (waitMs < 2 * (this.#intervalMs + this.#lateMs) || !this.#budget.covers(bytes) || this.#paused.has(to)) return false
    const nowMs = env.clock.monotonic()
    const kept = Math.exp((this.#countedMs - nowMs) / (RATE_INTERVALS * this.#intervalMs))
    this.#bytesPerInterval = this.#bytesPerInterval * kept + bytes / RATE_INTERVALS
    this.#countedMs = nowMs
    return this.#open !== null || Math.max(bytes, this.#bytesPerInterval) >= config['parcel.min.bytes']
  }

  /** Calls `item.send` later, unless it has been sent by then. The items of one leader keep their order. */
  add(to: Incarnation, item: Item): void {
    if (this.#open !== null && this.#open.bytes + item.bytes > this.#bytesMax) this.#seal()
    const open = (this.#open ??= {
      items: new Map<Incarnation, Item[]>(),
      bytes: 0,
      timer: this.#broker.env.clock.schedule(this.#intervalMs, () => this.#seal()),
    })
    open.items.getOrInsert(to, []).push(item)
    open.bytes += item.bytes
    if (open.bytes >= this.#bytesMax) this.#seal()
  }

  #seal(): void {
    const { items: added, timer } = this.#open!
    this.#open = null
    timer.cancel()
    const ranges = Array.from(added, ([to, items]) => ({ to, items: items.filter(({ isSent }) => !isSent) }))
    const all = ranges.flatMap(({ items }) => items)
    const parcel = ++this.#lastNumber
    const pays = bytesOf(all) >= Math.min(this.#broker.config['parcel.min.bytes'], this.#bytesMax / 2) && all.length > 0
    const late = new AbortController()
    const deadline = this.#broker.env.clock.schedule(this.#lateMs, () => late.abort())
    const written = pays && this.#writing < WRITES_AT_ONCE ? this.#write(parcel, all, late.signal) : null
    const isLate = new Promise<string>(resolve =>
      late.signal.addEventListener('abort', () => resolve(`not read within ${this.#lateMs} ms`)),
    )
    const turns: Promise<void>[] = []
    let start = 0
    for (const { to, items } of ranges) {
      if (items.length === 0) continue
      const failure = written && Promise.race([this.#offer(to, parcel, start, items, written, late.signal), isLate])
      const turn = this.#deliver(to, parcel, items, failure, this.#turns.get(to))
      this.#turns.set(to, turn)
      turns.push(turn.then(() => void (this.#turns.get(to) === turn && this.#turns.delete(to))))
      start += bytesOf(items)
    }
    void Promise.all(turns).then(() => deadline.cancel())
  }

  /** Resolves to the reason of a failure, or to null. */
  async #write(parcel: number, items: readonly Item[], signal: AbortSignal): Promise<string | null> {
    const { engine } = this.#broker
    this.#writing++
    for (const { memory } of items) memory?.hold()
    try {
      const body = items.flatMap(({ frame }) => frame)
      const outcome = await engine.store.putIfAbsent(parcelKey(engine.incarnation, parcel), body, signal)
      return outcome.kind === 'created' ? null : `not written: ${outcome.kind === 'exists' ? 'the key is taken' : String(outcome.cause)}`
    } catch (error) {
      return `not written: ${String(error)}`
    } finally {
      for (const { memory } of items) memory?.release()
      this.#writing--
    }
  }

  /** Has the leader read its range. Resolves to the reason of a failure, or to null. */
  async #offer(
    to: Incarnation,
    parcel: number,
    start: number,
    items: readonly Item[],
    written: Promise<string | null>,
    late: AbortSignal,
  ): Promise<string | null> {
    const { peers, engine } = this.#broker
    const crc = items.flatMap(({ frame }) => frame).reduce((seed, chunk) => crc32c(chunk, seed), 0)
    const failure = await written
    if (failure !== null || late.aborted) return failure ?? 'written too late'
    const request = { incarnation: engine.incarnation, parcel, start, bytes: bytesOf(items), crc }
    const reply = await peers.sendOnForwardingConnection(to, OpenParcel, request).catch(unanswered)
    if (reply === null) return 'no response'
    return reply.errorCode === KafkaError.NONE ? null : `not read: ${errorName(reply.errorCode)}`
  }

  /**
   * Sends the requests for one leader, after those of earlier parcels. `offered` is the result of `#offer`; null if no parcel was written.
   */
  async #deliver(
    to: Incarnation,
    parcel: number,
    items: readonly Item[],
    offered: Promise<string | null> | null,
    earlier: Promise<void> | undefined,
  ): Promise<void> {
    const { peers, env, metrics } = this.#broker
    const failure = await offered
    if (failure !== null) this.#pause(to, failure)
    await earlier
    // Wait one turn of the event loop. If the forwarding connection has just failed, the clients' request queues (`../lines.ts`) must learn
    // of it before their next requests go out on a new connection.
    await new Promise<void>(resolve => env.clock.schedule(0, resolve))
    const isRead = offered !== null && failure === null && peers.hasForwardingConnection(to)
    let start = 0
    for (const item of items) {
      if (!item.isSent) item.send(isRead ? { parcel, start, bytes: item.bytes } : null)
      start += item.bytes
    }
    metrics.zones.parcelled(isRead ? 'read' : offered === null ? 'unwritten' : 'failed', start)
    if (offered !== null && peers.hasForwardingConnection(to))
      void peers.sendOnForwardingConnection(to, CloseParcel, { parcel }).catch(unanswered)
  }

  #pause(to: Incarnation, reason: string): void {
    const { env, journal, log } = this.#broker
    if (this.#paused.has(to)) return
    this.#paused.add(to)
    env.clock.schedule(PAUSE_INTERVALS * this.#intervalMs, () => this.#paused.delete(to))
    const admitted = this.#logLimiter.admit(String(to))
    const nodeId = journal.state.incarnations.get(to)?.brokerId
    if (admitted !== null) log.warn({ nodeId, reason, ...admitted }, 'a parcel did not reach its leader; its requests go by network')
  }
}

function bytesOf(items: readonly Item[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0)
}
