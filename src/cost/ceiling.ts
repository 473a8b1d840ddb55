/** Builds the log message at startup that says how much writes can cost with the current settings. */
import type { LoadedConfig } from '../config/load.ts'
import { monthSeconds } from './bill.ts'
import type { StorePrices } from './prices.ts'
import { budgetPrices } from './providers.ts'
import type { Providers } from './providers.ts'

/** The duration of a fast write. It bounds the write rate of a lane that has neither a budget nor an interval. */
const WRITE_MS = { standard: 20, express: 4 }
/** Store writes per flush: a data file and a commit, plus their share of merges and checkpoints. */
const WRITES_PER_FLUSH = 5

/** Returns null if there is no budget and no store charges. */
export function costCeiling(loaded: LoadedConfig, providers: Providers): { readonly message: string; readonly fields: object } | null {
  const { config } = loaded
  const { profile, 'cost.budget.dollars': budget, 'lane.interval.ms': intervalMs } = config
  if (budget === 0 && providers.main === null && providers.lane === null) return null
  const { main, lane } = budgetPrices(providers)
  const fields = { profile, prices: [...new Set([main?.name, lane?.name])].filter(Boolean).join(' and ') }
  const perTopic = dollars(WRITES_PER_FLUSH / config['table.flush.interval.ms'], main)
  if (budget > 0) {
    return {
      fields: { ...fields, dollarsPerMonth: budget },
      message:
        `writes cost at most $${budget} a month (cost.budget.dollars), unless full segments and tables need more: ` +
        `they are never held back, and a quiet topic takes about $${perTopic.toFixed(2)}. Reads and storage come on top`,
    }
  }
  const fastestMs = (providers.lane?.name === 'S3 Express' ? WRITE_MS.express : WRITE_MS.standard) / config['lane.inflight.max']
  const segments = (1 + config['lane.resend.percent'] / 100) / Math.max(intervalMs, fastestMs)
  // A checkpoint may need an empty segment before it.
  const ofLane = dollars(segments + 2 / config['lane.checkpoint.interval.ms'], lane)
  const most = Math.ceil(ofLane + dollars(1 / config['broker.heartbeat.interval.ms'], main))
  return {
    fields: { ...fields, dollarsPerMonth: most },
    message:
      `writes can cost up to $${most} a month, and about $${perTopic.toFixed(2)} more for each quiet topic; cost.budget.dollars sets a limit. ` +
      'Full segments, busy tables, reads and storage come on top',
  }
}

function dollars(writesPerMs: number, prices: StorePrices | null): number {
  return (writesPerMs * monthSeconds * 1000 * (prices?.writes ?? 0)) / 1e6
}
