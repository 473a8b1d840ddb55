/**
 * The lag of groups by topic. The coordinator measures it at a scrape, and asks the other leaders where their logs end. So each series
 * comes from one broker, and produce, fetch and commit requests do no work for it.
 */
import { Gauge } from 'prom-client'
import type { Registry } from 'prom-client'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import { within } from '../../storage/tasks/timeout.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { TopicId } from '../../storage/types.ts'
import { printable } from '../config/printable.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import { recordsBehind } from '../groups/progress.ts'
import type { Logger } from '../logging/logging.ts'
import type { ShareCoordinator } from '../share/coordinator.ts'
import { LogBounds } from '../share/log-bounds.ts'
import type { Bounds } from '../share/log-bounds.ts'
import type { SharePartition } from '../share/partition.ts'
import { remoteLeaderOf } from '../share/topic-leaders.ts'
import type { ShareCluster } from '../share/topic-leaders.ts'
import { OTHER } from './topic-traffic.ts'

/** The largest lags have a series of their own. The others are added up as `(other)`. */
export const LAG_SERIES_MAX = 1000
const GROUP_LABEL_LENGTH_MAX = 200
/** A scrape waits this long for a measurement, and then shows the previous one. */
const SCRAPE_WAIT_MS = 2000
/** Scrapes reuse a measurement for this multiple of the time that it took, but at most for `REUSE_MS_MAX`. */
const REUSE_FACTOR = 10
const REUSE_MS_MAX = 10_000

export interface LagSources extends ShareCluster {
  readonly log: Pick<Logger, 'error'>
  readonly engine: Pick<StorageEngine, 'isReadOnly'>
  readonly groups: GroupCoordinator
  readonly shares: ShareCoordinator
}

interface Lag {
  readonly group: string
  readonly topic: string
  readonly records: number
}

/** How far one group has got in one topic. */
interface Progress {
  readonly groupId: string
  readonly topicId: TopicId
  readonly partitions: readonly { readonly partition: number; readonly lagIn: (log: Bounds) => number }[]
}

export function watchGroupLag(registry: Registry, sources: LagSources): void {
  const { clock } = sources.env
  let lags: readonly Lag[] = []
  const measuring = new SingleFlight()
  let reusedUntilMs = -Infinity
  const renew = async (): Promise<void> => {
    const startedMs = clock.monotonic()
    lags = await measure(sources).catch((error: unknown) => {
      sources.log.error({ err: error }, 'the lag of groups could not be measured')
      return []
    })
    reusedUntilMs = clock.monotonic() + Math.min(REUSE_MS_MAX, REUSE_FACTOR * (clock.monotonic() - startedMs))
  }
  const gauge: Gauge = new Gauge({
    name: 'bayou_group_lag_records',
    help: 'Records of a topic that a group has not committed or acknowledged; only its coordinator has this metric',
    labelNames: ['group', 'topic'],
    registers: [registry],
    async collect() {
      // A read-only broker sees the offsets as they were at its start.
      if (sources.engine.isReadOnly) return
      if (clock.monotonic() >= reusedUntilMs) await within(clock, SCRAPE_WAIT_MS, measuring.run(renew))
      gauge.reset()
      // Long ids of different groups can have the same label.
      for (const { group, topic, records } of lags) gauge.inc({ group, topic }, records)
    },
  })
}

/** Measures the lags. A topic is left out if one of its leaders does not answer, because a partial lag would look like progress. */
async function measure(sources: LagSources): Promise<Lag[]> {
  const { groups, shares, topics, env } = sources
  await Promise.all([groups.offsets.loadAll(), shares.loadAll()])
  const timeSlice = new TimeSlice(env.clock)
  const topicIds = new Set<TopicId>()
  for (const { topicId } of progressOf(groups, shares)) {
    topicIds.add(topicId)
    if (timeSlice.isOver) await timeSlice.next()
  }
  const bounds = new LogBounds(sources)
  await Promise.all([bounds.load(topicIds), ...Array.from(topicIds, id => refreshAttached(sources, id))])
  const largest = new LargestLags()
  for (const { groupId, topicId, partitions } of progressOf(groups, shares)) {
    const topic = topics.byId(topicId)
    let records = 0
    for (const { partition, lagIn } of partitions) {
      const log = bounds.of(topicId, partition)
      records += log === null ? NaN : lagIn(log)
    }
    if (topic !== null && !Number.isNaN(records)) largest.add({ group: groupId, topic: topic.name, records })
    if (timeSlice.isOver) await timeSlice.next()
  }
  return largest.series()
}

/** Refreshes the end offset of an attached topic. It moves only when a request asks for it, and a group that is stuck sends no requests. */
async function refreshAttached(sources: LagSources, topicId: TopicId): Promise<void> {
  const topic = sources.topics.byId(topicId)
  if (topic === null || !isAttached(topic) || remoteLeaderOf(sources, { topicId, partition: 0 }) !== null) return
  await sources.topics.partition(topicId, 0)?.refresh?.()
}

function* progressOf(groups: GroupCoordinator, shares: ShareCoordinator): Generator<Progress, void> {
  for (const { groupId, topicId, offsets } of groups.offsets.progress()) {
    const partitions = Array.from(offsets, ([partition, offset]) => ({
      partition,
      lagIn: (log: Bounds) => recordsBehind(offset, log),
    }))
    yield { groupId, topicId, partitions }
  }
  for (const [groupId, ofGroup] of shares.groups()) {
    for (const [topicId, ofTopic] of Map.groupBy(ofGroup.values(), ({ key }) => key.topicId))
      yield { groupId, topicId, partitions: ofTopic.map(shareProgress) }
  }
}

function shareProgress({ key, deliveries }: SharePartition): Progress['partitions'][number] {
  return { partition: key.partition, lagIn: log => deliveries.lag(log.highWatermark) - deliveries.lag(log.logStartOffset) }
}

/** Keeps the largest lags and the sum of the others. */
class LargestLags {
  readonly #kept: Lag[] = []
  #others: number | null = null

  add(lag: Lag): void {
    if (this.#kept.push(lag) === 2 * LAG_SERIES_MAX) this.#trim()
  }

  series(): Lag[] {
    this.#trim()
    const own = this.#kept.map(lag => ({ ...lag, group: printable(lag.group.slice(0, GROUP_LABEL_LENGTH_MAX).toWellFormed()) }))
    return this.#others === null ? own : [...own, { group: OTHER, topic: OTHER, records: this.#others }]
  }

  #trim(): void {
    this.#kept.sort((a, b) => b.records - a.records)
    for (const { records } of this.#kept.splice(LAG_SERIES_MAX)) this.#others = (this.#others ?? 0) + records
  }
}
