/** Gauges that show the place of this broker in its cluster. */
import { Gauge } from 'prom-client'
import { ledCount } from '../../storage/cluster/drain.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { Leadership } from '../../storage/journal/cluster-state.ts'
import { internalBundles, slotsOf } from '../../storage/journal/internal-bundles.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { Metrics } from './metrics.ts'

/** Registers the gauges, which are computed when metrics are scraped. */
export function watchClusterGauges(metrics: Metrics, engine: StorageEngine, journal: Journal): void {
  const { clock } = engine.env
  const startedMs = clock.monotonic()
  const arrivedMs = new Map<BundleId, number>()
  engine.bundles.watch((bundle, status) => {
    if (status === 'arriving') arrivedMs.set(bundle, clock.monotonic())
    if (status === 'elsewhere') arrivedMs.delete(bundle)
  })
  const unsettled = (): [BundleId, Leadership][] =>
    [...journal.state.leaders].filter(([, { leader, hops }]) => leader === engine.incarnation && hops.length > 0)
  const coordinates = (bundle: BundleId): boolean => !engine.isReadOnly && engine.bundles.epochOf(bundle) !== null
  const slots = (): number => {
    const { leaders } = journal.state
    const ranges = internalBundles(leaders).flatMap(bundle => (coordinates(bundle) ? slotsOf(leaders, bundle) : []))
    return ranges.reduce((sum, { first, end }) => sum + end - first, 0)
  }
  metrics.watch({
    liveBrokers: () => liveIncarnations(journal.state).length,
    isCoordinator: () => Number(coordinates(internalBundle)),
    coordinatorSlots: slots,
    bundlesLed: () => ledCount(journal.state, engine.incarnation),
    bundlesUnsettled: () => unsettled().length,
    unsettledSeconds: () => unsettled().reduce((ms, [id]) => Math.max(ms, clock.monotonic() - (arrivedMs.get(id) ?? startedMs)), 0) / 1000,
    heldTransfers: () => engine.heldTransfers,
  })
  const duties: Gauge<'kind' | 'state'> = new Gauge({
    name: 'bayou_duties',
    help: 'Cluster-wide background tasks (duties) by kind and state, including blocked attempts to split a topic into shards, merge its shards or apply declarative configuration such as declared topics',
    labelNames: ['kind', 'state'],
    registers: [metrics.registry],
    collect() {
      duties.reset()
      for (const { kind, state } of engine.duties.list()) duties.inc({ kind, state })
    },
  })
}
