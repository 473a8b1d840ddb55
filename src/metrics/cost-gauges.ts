/** Gauges for the write budget: the broker's cost settings, which `bayou cost` reads, and the clients that are held back. */
import { Gauge } from 'prom-client'
import type { Config } from '../config/settings.ts'
import type { WriteBudget } from '../cost/budget.ts'
import type { Providers } from '../cost/providers.ts'
import type { WaitingClients } from '../cost/waiting-clients.ts'
import { printable } from '../config/printable.ts'
import type { Metrics } from './metrics.ts'

export function watchCostGauges({ registry }: Metrics, config: Config, { main, lane }: Providers, budget?: WriteBudget): void {
  const metric = {
    name: 'bayou_cost_budget_dollars',
    help: "Monthly budget for this broker's write requests in US dollars, or 0 if there is none. The store labels identify the price lists in use.",
  }
  // A broker that has restarted within its process, to serve reads, reuses the registry, which may already have this gauge.
  registry.removeSingleMetric(metric.name)
  const labels = { profile: config.profile, store: main?.prices.name ?? 'none', lane_store: lane?.prices.name ?? 'none' }
  const collect = (): void => gauge.set(labels, budget?.dollars ?? 0)
  const gauge: Gauge = new Gauge({ ...metric, labelNames: Object.keys(labels), registers: [registry], collect })
}

export function watchHeldBack({ registry }: Metrics, ...sources: Pick<WaitingClients, 'heldBack'>[]): void {
  const metric = {
    name: 'bayou_held_back_records_per_second',
    help: 'Records per second of a producer or consumer whose throughput is limited by waiting for acknowledgements or offset commits, by client id, address and suggested remedy',
  }
  registry.removeSingleMetric(metric.name)
  const gauge: Gauge<'client' | 'host' | 'role' | 'remedy'> = new Gauge({
    ...metric,
    labelNames: ['client', 'host', 'role', 'remedy'],
    registers: [registry],
    collect() {
      gauge.reset()
      for (const { clientId, host, role, remedy, recordsPerSecond } of sources.flatMap(source => source.heldBack()))
        gauge.inc({ client: printable(clientId), host, role, remedy }, recordsPerSecond)
    },
  })
}
