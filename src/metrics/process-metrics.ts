/** The metrics of the process: prom-client's defaults, the load of the main thread, and dropped log lines. */
import { Counter, Registry, collectDefaultMetrics } from 'prom-client'
import { droppedLogLines } from '../logging/output.ts'

/** The observers behind prom-client's default metrics cannot be removed, so all incarnations in the process share this registry. */
let shared: Registry | null = null

export function collectProcessMetrics(registry: Registry): void {
  shared ??= processRegistry()
  for (const { name } of shared.getMetricsAsArray()) registry.registerMetric(shared.getSingleMetric(name)!)
}

function processRegistry(): Registry {
  const registry = new Registry()
  collectDefaultMetrics({ register: registry })
  // These are gauges, and only counters may end in `_total`. Each is the sum of the gauge without that ending.
  for (const kind of ['handles', 'requests', 'resources']) registry.removeSingleMetric(`nodejs_active_${kind}_total`)
  const busy: Counter = new Counter({
    name: 'bayou_main_thread_busy_seconds_total',
    help: 'Time that the main thread spent busy rather than waiting for events',
    registers: [registry],
    collect(): void {
      busy.reset()
      busy.inc(performance.eventLoopUtilization().active / 1000)
    },
  })
  const dropped: Counter = new Counter({
    name: 'bayou_log_lines_dropped_total',
    help: 'Log lines dropped because standard output failed or was not being read',
    registers: [registry],
    collect(): void {
      dropped.reset()
      dropped.inc(droppedLogLines())
    },
  })
  return registry
}
