/** Counts all writes and listings of a broker against `cost.budget.dollars`. The lane paces itself by the sum (`storage/lane/pacer.ts`). */
import type { LaneBudget } from '../../storage/lane/types.ts'
import type { StoreObservation } from '../../storage/objects/metered-store.ts'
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
