/** Turns requests and bytes that were observed for a while into the bill of a month. */
import type { StoreCause } from '../../storage/objects/metered-store.ts'
import type { StoreOperation } from '../../storage/objects/object-store.ts'
import { requestClass, storePrices } from './prices.ts'
import type { StorePrices } from './prices.ts'
import { zoneDollars } from './zones.ts'

export interface RequestCount {
  readonly cause: StoreCause
  readonly operation: StoreOperation
  readonly requests: number
  readonly bytes: number
}

export interface Usage {
  /** Time in which the requests were made. */
  readonly seconds: number
  readonly requests: readonly RequestCount[]
  /** Bytes in the store at the end of that time; null if unknown. */
  readonly storedBytes: number | null
  /** Bytes between zones in that time. */
  readonly zoneBytes?: number
}

/** US dollars for a month of 30 days. */
export interface Bill {
  readonly byCause: ReadonlyMap<StoreCause, number>
  readonly storage: number
  readonly betweenZones: number
  readonly total: number
}

export const monthSeconds = 30 * 86_400
export const yearSeconds = 365 * 86_400
const GB = 1e9

export function monthlyBill({ seconds, requests, storedBytes, zoneBytes = 0 }: Usage, prices: StorePrices): Bill {
  const byCause = new Map<StoreCause, number>()
  const storage = ((storedBytes ?? 0) / GB) * prices.storedGB
  const betweenZones = zoneDollars(zoneBytes) * (monthSeconds / seconds)
  let total = storage + betweenZones
  for (const { cause, operation, requests: count, bytes } of requests) {
    const kind = requestClass[operation]
    if (kind === 'free') continue
    const perGB = kind === 'writes' ? prices.uploadedGB : prices.retrievedGB
    const dollars = ((count / 1e6) * prices[kind] + (bytes / GB) * perGB) * (monthSeconds / seconds)
    byCause.set(cause, (byCause.get(cause) ?? 0) + dollars)
    total += dollars
  }
  return { byCause, storage, betweenZones, total }
}

/** `bills`: one for each of `storePrices`. */
export function billsAsJson(bills: readonly Bill[]): object[] {
  return bills.map(({ byCause, ...sums }, i) => ({ name: storePrices[i]!.name, ...sums, byCause: Object.fromEntries(byCause) }))
}
