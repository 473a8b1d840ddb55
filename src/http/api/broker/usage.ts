/** What this broker has used of its store since its start, from its metrics. */
import { isAttached } from '../../../../storage/journal/locations.ts'
import { billedMetrics, sampleOfSeries } from '../../../cost/metrics-usage.ts'
import type { TimedSample } from '../../../cost/metrics-usage.ts'
import { budgetMetric, setupOf } from '../../../cost/setup.ts'
import { growthPerDay } from '../../../topics/growth.ts'
import type { BrokerUsage } from '../../../contract/cluster.ts'
import { seriesOf } from './counters.ts'
import type { AdminParts } from './parts.ts'

export async function ownSample({ broker: { metrics, env }, startedAt }: AdminParts): Promise<TimedSample> {
  const all = await Promise.all(
    billedMetrics.map(async name => (await seriesOf(metrics.registry, name)).map(({ labels, value }) => ({ name, labels, value }))),
  )
  return { ...sampleOfSeries(all.flat()), startedSeconds: startedAt / 1000, atSeconds: env.clock.now() / 1000 }
}

export async function usageReport(parts: AdminParts): Promise<BrokerUsage> {
  const { metrics, engine, env } = parts.broker
  const { requests, storedBytes, zoneBytes } = await ownSample(parts)
  const unopened = engine
    .storedShards()
    .filter(({ table, hasFlushed, record }) => hasFlushed && !table.isLoaded && !record.internal && !isAttached(record))
  return {
    startedAt: parts.startedAt,
    sampledAt: env.clock.now(),
    requests: [...requests.values()],
    storedBytes,
    unopenedTables: new Set(unopened.map(({ topicId }) => topicId)).size,
    growthBytesPerDay: Array.from(engine.shards()).reduce((sum, shard) => sum + (growthPerDay(shard, env.clock.now()) ?? 0), 0),
    zoneBytes,
    setup: setupOf(await metrics.registry.getSingleMetricAsString(budgetMetric)) ?? null,
  }
}
