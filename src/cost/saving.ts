/** Whether a broker is configured to save money by making few store writes. */
import type { Config } from '../config/settings.ts'

/** True if writes to the write-ahead log are delayed to save money, as with the profiles `balanced` and `low-cost`. */
export function savesWrites(config: Pick<Config, 'cost.budget.dollars' | 'lane.interval.ms'>): boolean {
  return config['cost.budget.dollars'] > 0 || config['lane.interval.ms'] > 0
}

/** True if one broker is to lead a small load (ADR 15). */
export function packsLeaders(config: Pick<Config, 'leader.packing.enable' | 'cost.budget.dollars' | 'lane.interval.ms'>): boolean {
  return config['leader.packing.enable'] && savesWrites(config)
}
