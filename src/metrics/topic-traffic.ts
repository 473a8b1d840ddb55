/** Counters of bytes and records by topic, with a bounded number of labels. */
import type { Registry } from 'prom-client'
import type { Clock } from '../../storage/env.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { TalliedCounter } from './tallied-counter.ts'
import type { Tally } from './tallied-counter.ts'

/** Topics with a label of their own; the traffic of all others is shown as `(other)`, so that a scrape stays small. */
const TOPIC_LABELS_MAX = 200
const RANK_EVERY_MS = 60_000
/** A topic needs so many times the traffic of another to take its label, so that similar topics keep their series. */
const LEAD = 2
/** No topic can have this name. */
export const OTHER = '(other)'

type Traffic<T> = Readonly<Record<'producedBytes' | 'producedRecords' | 'fetchedBytes', T>>

export class TopicTraffic {
  readonly #counters: Traffic<TalliedCounter>
  readonly #labelled = new Map<string, Traffic<Tally>>()
  /** The bytes of each active topic, halved at each ranking. */
  readonly #recent = new Map<string, { bytes: number }>()
  #clock: Pick<Clock, 'monotonic'> | null = null
  #rankedMs = 0
  #others: Traffic<Tally> | null = null
  #exists: (topic: string) => boolean = () => true

  constructor(registry: Registry) {
    const counter = (name: string, help: string): TalliedCounter =>
      new TalliedCounter(name, help, ['topic'], registry, () => this.#rankIfDue())
    this.#counters = {
      producedBytes: counter('bayou_produced_bytes_total', 'Bytes of record batches received from producers'),
      producedRecords: counter('bayou_produced_records_total', 'Records received from producers'),
      fetchedBytes: counter('bayou_fetched_bytes_total', 'Bytes of record batches sent to consumers'),
    }
  }

  /** Watches the journal and removes the series of deleted topics, which frees their label slots for other topics. */
  follow(journal: Pick<Journal, 'state' | 'watch'>, clock: Pick<Clock, 'monotonic'>): void {
    this.#exists = topic => topicByName(journal.state, topic) !== null
    this.#clock = clock
    this.#rankedMs = clock.monotonic()
    journal.watch(() => {
      for (const topic of this.#labelled.keys()) if (!this.#exists(topic)) this.#unlabel(topic)
      // A broker that is never scraped must forget deleted topics too.
      this.#rankIfDue()
    })
  }

  /** Returns the tallies of a topic, and counts `bytes` towards its rank. */
  of(topic: string, bytes: number): Traffic<Tally> {
    this.#recent.getOrInsert(topic, { bytes: 0 }).bytes += bytes
    const known = this.#labelled.get(topic)
    if (known !== undefined) return known
    // A request can end after its topic was deleted.
    if (this.#labelled.size >= TOPIC_LABELS_MAX || !this.#exists(topic)) return (this.#others ??= this.#talliesOf(OTHER))
    const tallies = this.#talliesOf(topic)
    this.#labelled.set(topic, tallies)
    return tallies
  }

  /** Assigns the labels to the busiest topics. */
  #rankIfDue(): void {
    const nowMs = this.#clock?.monotonic() ?? 0
    if (nowMs - this.#rankedMs < RANK_EVERY_MS) return
    this.#rankedMs = nowMs
    const ranked = Array.from(this.#labelled.keys(), topic => ({ topic, bytes: LEAD * (this.#recent.get(topic)?.bytes ?? 0) }))
    for (const [topic, recent] of this.#recent) {
      if (recent.bytes < 1 || !this.#exists(topic)) this.#recent.delete(topic)
      else if (!this.#labelled.has(topic)) ranked.push({ topic, bytes: recent.bytes })
      recent.bytes /= 2
    }
    for (const [rank, { topic }] of ranked.sort((a, b) => b.bytes - a.bytes).entries()) {
      if (rank >= TOPIC_LABELS_MAX) this.#unlabel(topic)
      else if (!this.#labelled.has(topic)) this.#labelled.set(topic, this.#talliesOf(topic))
    }
  }

  /** The counts do not move to `(other)`, where they would look like a burst. */
  #unlabel(topic: string): void {
    const tallies = this.#labelled.get(topic)
    if (tallies === undefined) return
    this.#labelled.delete(topic)
    this.#counters.producedBytes.remove(tallies.producedBytes)
    this.#counters.producedRecords.remove(tallies.producedRecords)
    this.#counters.fetchedBytes.remove(tallies.fetchedBytes)
  }

  #talliesOf(label: string): Traffic<Tally> {
    const { producedBytes, producedRecords, fetchedBytes } = this.#counters
    return {
      producedBytes: producedBytes.labels(label),
      producedRecords: producedRecords.labels(label),
      fetchedBytes: fetchedBytes.labels(label),
    }
  }
}
