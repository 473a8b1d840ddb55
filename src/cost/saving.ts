/** Whether a broker takes pains to need few writes. */
import type { Config } from '../config/settings.ts'

/** True if its write-ahead log is held back for money, as with the profiles `balanced` and `low-cost`. */
export function savesWrites(config: Pick<Config, 'cost.budget.dollars' | 'lane.interval.ms'>): boolean {
  return config['cost.budget.dollars'] > 0 || config['lane.interval.ms'] > 0
}
