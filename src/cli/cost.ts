/** `bayou cost`: what the requests and the objects of a broker cost in a month, from its metrics or from its store. */
import { StoreError } from '../../storage/objects/object-store.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import type { Usage } from '../cost/bill.ts'
import { sampleOf, usageBetween } from '../cost/metrics-usage.ts'
import type { MetricsSample } from '../cost/metrics-usage.ts'
import { costReport } from '../cost/report.ts'
import { usageOfStore } from '../cost/store-usage.ts'
import { realEnv } from '../real-env.ts'
import { exitCodes } from './exit-codes.ts'

export interface CostOptions {
  /** URL of the metrics of a broker. */
  readonly metrics?: string
  readonly store?: string
  /** Seconds for which the metrics are observed; without it they count from the start of the broker. */
  readonly seconds?: number
}

interface Output {
  out(text: string): void
  error(text: string): void
}

const { clock } = realEnv
const METRICS_TIMEOUT_MS = 10_000

/** Prints the bill and returns the exit code. With both sources, requests come from the metrics and sizes from the store. */
export async function printCost({ metrics, store, seconds }: CostOptions, output: Output): Promise<number> {
  try {
    const stored = store === undefined ? null : await storedIn(store)
    const observed = metrics === undefined ? null : await observe(metrics, seconds ?? null)
    const usage = observed === null ? stored?.usage : { ...observed, storedBytes: stored?.usage.storedBytes ?? observed.storedBytes }
    if (usage === undefined) {
      output.error('bayou: give --metrics http://host:port/metrics, --store s3://bucket/prefix, or both\n')
      return exitCodes.badSettings
    }
    const sources = [
      ...(observed === null ? [] : [`${minutes(observed.seconds)} of requests`]),
      ...(stored === null
        ? []
        : [`${stored.objects} objects${observed === null ? ', as far as they show the writes of the last hour' : ''}`]),
    ]
    output.out(costReport(usage, sources.join(' and ')))
    return exitCodes.ok
  } catch (failure) {
    if (!(failure instanceof StoreError || failure instanceof UnreadableError)) throw failure
    output.error(`bayou: ${failure.message}\n`)
    return exitCodes.failed
  }
}

class UnreadableError extends Error {}

async function observe(url: string, seconds: number | null): Promise<Usage> {
  const first = seconds === null ? null : { ...(await scrape(url)), atSeconds: clock.now() / 1000 }
  if (seconds !== null) await clock.sleep(seconds * 1000)
  return usageBetween(first, await scrape(url), clock.now() / 1000)
}

async function scrape(url: string): Promise<MetricsSample> {
  let text: string
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(METRICS_TIMEOUT_MS) })
    text = await response.text()
  } catch (cause) {
    // The error of `fetch` only says that it failed; its cause says why.
    const reason = cause instanceof Error && cause.cause instanceof Error ? cause.cause : cause
    throw new UnreadableError(`${url} cannot be read: ${reason instanceof Error ? reason.message || reason.name : 'no answer'}`, { cause })
  }
  const sample = sampleOf(text)
  if (sample === null) throw new UnreadableError(`${url} has no metrics of a broker that uses its store: the path is /metrics`)
  return sample
}

async function storedIn(url: string): ReturnType<typeof usageOfStore> {
  const store = await openExistingStore(url, realEnv)
  try {
    return await usageOfStore(store, clock.now())
  } finally {
    await store.close()
  }
}

function minutes(seconds: number): string {
  return seconds < 120 ? `${Math.round(seconds)} seconds` : `${Math.round(seconds / 60)} minutes`
}
