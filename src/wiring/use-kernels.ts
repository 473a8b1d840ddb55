/** Applies a broker's settings to the kernels, which belong to the whole process, and logs their faults. */
import type { Clock } from '../../storage/env.ts'
import { kernelFaults, kernels } from '../../storage/kernels/switch.ts'
import type { Config } from '../config/settings.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'

const WARNING_INTERVAL_MS = 10 * 60_000

/** Returns a function that ends the logging. */
export function useKernels(config: Config, clock: Clock, log: Logger): () => void {
  if (!config['table.kernels.enable']) kernels.areUsed = false
  // The two pools of Parquet threads, the thread for checkpoints, and that for the delete files of Iceberg.
  kernels.libraries = 2 * config['table.worker.threads'] + 2
  const limiter = new RateLimiter(clock, WARNING_INTERVAL_MS)
  const report = (fault: unknown): void => {
    const admitted = limiter.admit(fault as string)
    if (admitted === null) return
    if (fault === kernels.fault) log.error({ fault }, 'the fast code for typed columns was wrong, and is off until a restart')
    else log.warn({ fault, ...admitted }, 'a job has used the slower code for typed columns, because the fast code failed')
  }
  kernelFaults.subscribe(report)
  return () => kernelFaults.unsubscribe(report)
}
