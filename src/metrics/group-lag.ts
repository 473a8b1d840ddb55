/** The metrics of the lag of groups. Each series comes from one broker, the group's coordinator. */
import { Counter, Gauge } from 'prom-client'
import type { Registry } from 'prom-client'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import { printable } from '../config/printable.ts'
import { exportedLags } from '../lag/exported-lags.ts'
import type { GroupLags, Lag } from '../lag/group-lags.ts'
import { OTHER } from './topic-traffic.ts'

const GROUP_LABEL_LENGTH_MAX = 200
/** A scrape waits this long for a measurement, and then shows the previous one. */
const SCRAPE_WAIT_MS = 2000

export function watchGroupLag(registry: Registry, lags: GroupLags): void {
  const filling = new SingleFlight()
  const collect = (): Promise<void> => filling.run(async () => fill(await lags.current(SCRAPE_WAIT_MS)))
  const common = { labelNames: ['group', 'topic'], registers: [registry], collect }
  const gauge = (name: string, help: string, labelNames = common.labelNames): Gauge => new Gauge({ ...common, name, help, labelNames })
  const metrics = {
    records: gauge(
      'bayou_group_lag_records',
      'Consumer lag: records in a topic that a group has not committed or acknowledged. Only the group coordinator reports it',
    ),
    seconds: gauge('bayou_group_lag_seconds', "Age of a group's oldest unconsumed record in a topic, across all partitions"),
    unmeasured: gauge('bayou_group_lag_unmeasured_partitions', 'Partitions whose lag in seconds is missing or outdated'),
    ratio: gauge('bayou_group_lag_retention_ratio', "Consumer lag in time, as a fraction of the topic's retention.ms"),
    cause: gauge('bayou_group_lag_cause', 'Always 1. The cause label says why the group is lagging', ['group', 'topic', 'cause']),
    members: gauge('bayou_group_members', 'Number of members in a group', ['group']),
    active: gauge('bayou_group_active', '1 if a group had a member or an offset commit in the last five minutes, else 0', ['group']),
    omitted: gauge(
      'bayou_group_lag_omitted',
      'Group and topic pairs that have no lag series of their own and are aggregated under (other)',
      ['state'],
    ),
    deleted: new Counter({ ...common, name: 'bayou_group_deleted_unread_records_total', help: 'Records deleted before a group read them' }),
  }

  function fill(measured: readonly Lag[]): void {
    for (const metric of Object.values(metrics)) metric.reset()
    const { shown, omitted } = exportedLags(measured)
    const active = omitted.filter(({ isActive }) => isActive).length
    metrics.omitted.set({ state: 'active' }, active)
    metrics.omitted.set({ state: 'idle' }, omitted.length - active)
    // The lag of abandoned groups grows for ever, and the sum has no cause that would excuse it from an alert.
    const otherRecords = omitted.reduce((sum, { records, isAbandoned }) => (isAbandoned ? sum : sum + records), 0)
    if (omitted.length > 0) metrics.records.set({ group: OTHER, topic: OTHER }, otherRecords)
    // Long ids of different groups can have the same label. Their counts are added up, and the oldest lag is set last.
    for (const lag of shown.sort((a, b) => (a.seconds ?? 0) - (b.seconds ?? 0))) {
      const labels = { group: printable(lag.group.slice(0, GROUP_LABEL_LENGTH_MAX).toWellFormed()), topic: lag.topic }
      metrics.records.inc(labels, lag.records)
      metrics.deleted.inc(labels, lag.deletedUnread)
      if (lag.unmeasured > 0) metrics.unmeasured.inc(labels, lag.unmeasured)
      if (lag.seconds !== null) metrics.seconds.set(labels, lag.seconds)
      if (lag.retentionRatio !== null) metrics.ratio.set(labels, lag.retentionRatio)
      if (lag.cause !== null) metrics.cause.set({ ...labels, cause: lag.cause.kind }, 1)
      if (lag.isActive) metrics.active.set({ group: labels.group }, 1)
      else metrics.active.inc({ group: labels.group }, 0)
      if (lag.members !== null) metrics.members.set({ group: labels.group }, lag.members)
    }
  }
}
