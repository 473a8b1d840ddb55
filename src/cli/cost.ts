/**
 * `bayou cost`: estimates a cluster's monthly cost for requests and storage, from its brokers or its store; or sizes a cluster for a load.
 */
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import { LaneStoreError } from '../../storage/recovery/lane-store-label.ts'
import { billsAsJson, monthlyBill, yearSeconds } from '../cost/bill.ts'
import type { Usage } from '../cost/bill.ts'
import { storePrices } from '../cost/prices.ts'
import { costReport } from '../cost/report.ts'
import { sizingReport } from '../cost/sizing-report.ts'
import { usageOfStore } from '../cost/store-usage.ts'
import { realEnv } from '../runtime/real-env.ts'
import { addLoadOptions, hasLoad, loadOf } from './cost-load.ts'
import type { LoadOptions } from './cost-load.ts'
import { observe } from './cost-samples.ts'
import { exitCodeOf } from './failure.ts'
import type { Cli } from './host.ts'
import { addCommonOptions, inSession } from './session.ts'
import type { CommonOptions, SessionHost } from './session.ts'
import { bytesText, counted } from './terminal/units.ts'

export interface CostOptions extends CommonOptions {
  /** URL of the metrics of a broker. */
  readonly metrics?: string
  readonly store?: string
  /** Seconds for which the metrics are observed; without it they count from the start of the broker. */
  readonly seconds?: number
}

const { clock } = realEnv

export function cost(command: Command, cli: Cli): void {
  command
    .option('--metrics <url>', 'estimate for one broker only, from its metrics at http://host:port/metrics (default: all brokers)')
    .option(
      '--store <path|url>',
      'estimate by listing the objects in this store; without --url or --metrics, the only requests counted are writes',
    )
    .option('--seconds <seconds>', 'sample the metrics for this long (default: use the totals since the broker started)', Number)
  addLoadOptions(addCommonOptions(command)).action(async (options: CostOptions & LoadOptions) =>
    cli.exit(await (hasLoad(options) ? printSizing : printCost)(options, cli.host)),
  )
}

function printSizing(options: CommonOptions & LoadOptions, host: SessionHost): Promise<number> {
  const print = async (): Promise<void> => {
    const { json, text } = sizingReport(loadOf(options))
    host.out(options.json === true ? `${JSON.stringify(json)}\n` : text)
  }
  return exitCodeOf(print, options.json, text => host.error(text))
}

/** Prints the bill and returns the exit code. With both sources, requests come from the metrics and sizes from the store. */
export function printCost(options: CostOptions, host: SessionHost): Promise<number> {
  const { metrics, store, seconds = null } = options
  const asksBrokers = store === undefined || (metrics ?? options.url) !== undefined
  return inSession(host, { ...options, url: metrics ?? options.url }, async ({ api, terminal, show }) => {
    terminal.progress(() => `Listing ${store}`)
    const stored = store === undefined ? null : await storedIn(store, host)
    const untilMs = clock.now() + (seconds ?? 0) * 1000
    terminal.progress(() => `Observing the metrics: ${Math.max(0, Math.ceil((untilMs - clock.now()) / 1000))} s left`)
    const observed = asksBrokers ? await observe(api, metrics, seconds) : null
    const usage = { ...(observed ?? stored)!.usage, storedBytes: (stored ?? observed)!.usage.storedBytes }
    const unopened = stored === null ? observed!.unopenedTables : 0
    const lacks = [
      ...(observed?.lacks ?? []),
      ...(unopened === 0
        ? []
        : [`The storage estimate excludes ${counted(unopened, 'table')} that no broker has opened yet. Use --store to count all tables.`]),
    ]
    const sources = [
      ...(observed === null
        ? []
        : [`${minutes(usage.seconds)} of requests${observed.brokers > 1 ? ` by ${observed.brokers} brokers` : ''}`]),
      ...(stored === null
        ? []
        : [`${stored.objects} objects${observed === null ? ", from which the last hour's writes are inferred" : ''}`]),
    ]
    const stores = billsAsJson(storePrices.map(prices => monthlyBill(usage, prices)))
    const setup = observed?.setup
    const growthBytesPerDay = observed?.growthBytesPerDay ?? null
    show(
      { seconds: usage.seconds, storedBytes: usage.storedBytes, growthBytesPerDay, stores, lacks, ...(setup !== undefined && { setup }) },
      () =>
        host.out(
          costReport(usage, sources.join(' and '), setup, {
            busiest: observed?.busiest,
            notes: [...growthLines(usage, growthBytesPerDay ?? 0), ...lacks],
          }),
        ),
    )
  })
}

function growthLines(usage: Usage, bytesPerDay: number): string[] {
  if (bytesPerDay === 0) return []
  const storedBytes = (usage.storedBytes ?? 0) + (bytesPerDay * yearSeconds) / 86_400
  const { storage, total } = monthlyBill({ ...usage, storedBytes }, storePrices[0])
  return [
    `Topics without a retention limit grow by ${bytesText(bytesPerDay)} a day.`,
    `After a year, storage costs $${storage.toFixed(2)} a month, and the total is $${total.toFixed(2)} (${storePrices[0].name}).`,
    'The console shows the growth of each topic. To limit one, set its retention.ms.',
  ]
}

async function storedIn(url: string, { environment }: SessionHost): ReturnType<typeof usageOfStore> {
  try {
    const { storeOptionsIn } = await import('./store-options.ts')
    const { withLaneStores } = await import('../runtime/open-lane-stores.ts')
    const options = storeOptionsIn(environment)
    const store = await openExistingStore(url, realEnv, options)
    try {
      return await withLaneStores(store, url, realEnv, options, lanes => usageOfStore(store, clock.now(), lanes))
    } finally {
      await store.close()
    }
  } catch (error) {
    throw error instanceof StoreError || error instanceof LaneStoreError ? new ApiError(503, 'STORE_FAILED', error.message) : error
  }
}

function minutes(seconds: number): string {
  return seconds < 120 ? `${Math.round(seconds)} seconds` : `${Math.round(seconds / 60)} minutes`
}
