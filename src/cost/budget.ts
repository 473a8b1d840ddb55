/** Counts all writes and listings of a broker against `cost.budget.dollars`. The lane paces itself by the sum (`storage/lane/pacer.ts`). */
import { laneShareMin } from '../../storage/lane/pacer.ts'
import type { LaneBudget } from '../../storage/lane/types.ts'
import type { StoreObservation } from '../../storage/objects/metered-store.ts'
import type { ConfigWarning } from '../config/given.ts'
import type { Config } from '../config/settings.ts'
import { monthSeconds } from './bill.ts'
import { requestClass } from './prices.ts'
import type { StorePrices } from './prices.ts'
import { budgetPrices } from './providers.ts'
import type { Providers } from './providers.ts'

export interface WriteBudget extends LaneBudget {
  /** In US dollars a month. */
  readonly dollars: number
  count(request: Pick<StoreObservation, 'cause' | 'operation'>): void
}

/** Returns undefined if there is no budget. */
export function writeBudget(config: Config, providers: Providers): WriteBudget | undefined {
  const dollars = config['cost.budget.dollars']
  if (dollars === 0) return undefined
  const { main, lane } = budgetPrices(providers)
  const msOf = (prices: StorePrices | null): number => ((prices?.writes ?? 0) / 1e6 / dollars) * monthSeconds * 1000
  const budget = {
    dollars,
    writeMs: msOf(lane),
    spentMs: 0,
    count({ cause, operation }: Pick<StoreObservation, 'cause' | 'operation'>): void {
      if (requestClass[operation] !== 'writes') return
      budget.spentMs += msOf(cause === 'lane' ? lane : main)
    },
  }
  return budget
}

/**
 * A Java producer with its defaults buffers 2,048 batches, sends five to a partition for each write of the lane, and gives a batch up after
 * 120 seconds. So it needs 3.4 writes a second.
 */
const LANE_WRITES_MIN = 4

/** The lowest budget that leaves the lane enough writes, whatever the tables cost. */
export function safeBudgetDollars(lane: StorePrices | null): number {
  return Math.ceil((LANE_WRITES_MIN * monthSeconds * (lane?.writes ?? 0)) / 1e6 / laneShareMin)
}

/** Warns of the settings that can leave the lane too few writes. */
export function slowLaneWarnings(config: Config, providers: Providers): ConfigWarning[] {
  const [dollars, safeDollars] = [config['cost.budget.dollars'], safeBudgetDollars(budgetPrices(providers).lane)]
  const intervalMsMax = 1000 / LANE_WRITES_MIN
  const warning = (setting: string, remedy: string): ConfigWarning => ({
    message: `the write-ahead log may be written less than ${LANE_WRITES_MIN} times a second, so a bulk load of a Java producer can time out: ${remedy}`,
    settings: [setting],
  })
  return [
    ...(dollars > 0 && dollars < safeDollars ? [warning('cost.budget.dollars', `raise the budget to ${safeDollars}`)] : []),
    ...(config['lane.interval.ms'] > intervalMsMax ? [warning('lane.interval.ms', `lower the interval to ${intervalMsMax}`)] : []),
  ]
}
