/** Lets a query wait until a derived topic has the rows of all records that its sources, at all levels, had committed before. */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { TopicId } from '../../storage/types.ts'
import type { CallContext } from '../calls/call-context.ts'
import { ApiError } from '../contract/api-error.ts'
import { LATEST, offsetsAt } from '../calls/partitions.ts'
import { connectAs, placesIn, positionsOf } from './progress.ts'

const PAUSE_MS_MIN = 10
const PAUSE_MS_MAX = 250

export class CatchUp {
  readonly #context: CallContext
  readonly #deadlineMs: number
  readonly #waits = new Map<TopicId, Promise<string[]>>()

  /** No wait lasts longer than `waitMs` from now. */
  constructor(context: CallContext, waitMs: number) {
    this.#context = context
    this.#deadlineMs = context.clock.monotonic() + waitMs
  }

  /** Returns a lack for each topic of the chain that is still behind. One that is not running is not waited for. */
  of(id: TopicId): Promise<string[]> {
    if (!this.#waits.has(id)) this.#waits.set(id, this.#await(id))
    return this.#waits.get(id)!
  }

  /** Sleeps, but not beyond the deadline. Returns false if the time was up before, or if the request or the broker has ended. */
  async pause(ms: number): Promise<boolean> {
    const { clock, signal, parts } = this.#context
    const [leftMs, ended] = [this.#deadlineMs - clock.monotonic(), AbortSignal.any([signal, parts.stopping])]
    if (leftMs > 0) await clock.sleep(Math.min(ms, leftMs), ended)
    return leftMs > 0 && !ended.aborted
  }

  /** Asks `left` until it returns 0 or the time is up. Returns its last result. */
  async #until(left: () => Promise<number>): Promise<number> {
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(PAUSE_MS_MAX, pauseMs * 1.5)) {
      const count = await left()
      if (count === 0 || !(await this.pause(pauseMs))) return count
    }
  }

  async #await(id: TopicId): Promise<string[]> {
    const { parts } = this.#context
    const { topics } = parts.broker
    const isRunning = (): boolean => topics.byId(id)?.derivation?.state === 'running'
    if (!isRunning()) return []
    const topic = topics.byId(id)!
    const sources = topic.derivation!.sources.flatMap(source => topics.byId(source.id) ?? [])
    const lacks = (await Promise.all(sources.map(source => this.of(source.id)))).flat()
    // A reader needs no right on the sources.
    using kafka = connectAs(id, topic.derivation!, parts)
    const asOwner = { ...this.#context, kafka }
    const endsOf = (one: TopicRecord, isCommitted: boolean): Promise<number[]> => offsetsAt(asOwner, placesIn(one), LATEST, { isCommitted })
    const untilAt = (ends: readonly number[], reached: () => Promise<number[]>): Promise<number> =>
      this.#until(async () => (isRunning() ? (await reached()).reduce((sum, offset, at) => sum + Math.max(0, ends[at]! - offset), 0) : 0))
    const status = `see bayou derive status ${topic.name}`
    try {
      let lag = 0
      const ends = await Promise.all(sources.map(source => endsOf(source, true)))
      for (const [at, source] of sources.entries())
        lag += await untilAt(ends[at]!, async () => (await positionsOf(asOwner, topic, source, false)).map(({ offset }) => offset))
      // The offsets of a transaction can be visible before its rows are.
      if (lag === 0) lag = await untilAt(await endsOf(topic, false), () => endsOf(topic, true))
      return lag === 0
        ? lacks
        : [...lacks, `The derived topic ${topic.name} is still ${lag} records behind. Try again later, and ${status}`]
    } catch (error) {
      if (!(error instanceof ApiError)) throw error
      return [...lacks, `It is not known how far the derived topic ${topic.name} is (${error.code}). Try again later, and ${status}`]
    }
  }
}
