/** The metrics of the process: those of prom-client, the load of the main thread, and the losses of the log. */
import { Counter, collectDefaultMetrics } from 'prom-client'
import type { Registry } from 'prom-client'
import { droppedLogLines } from '../logging/output.ts'

export function collectProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry })
  const busy: Counter = new Counter({
    name: 'bayou_main_thread_busy_seconds_total',
    help: 'Time for which the main thread did not wait for events',
    registers: [registry],
    collect(): void {
      busy.reset()
      busy.inc(performance.eventLoopUtilization().active / 1000)
    },
  })
  const dropped: Counter = new Counter({
    name: 'bayou_log_lines_dropped_total',
    help: 'Lines of the log that were dropped, because the standard output failed or was not read',
    registers: [registry],
    collect(): void {
      dropped.reset()
      dropped.inc(droppedLogLines())
    },
  })
}
