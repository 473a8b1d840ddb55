/** Observes what the brokers of a cluster use, for `bayou cost`. */
import { monthlyBill } from '../cost/bill.ts'
import type { Usage } from '../cost/bill.ts'
import { clusterUsage } from '../cost/cluster-usage.ts'
import { keyOfCount, sampleOf, usageBetween } from '../cost/metrics-usage.ts'
import type { TimedSample } from '../cost/metrics-usage.ts'
import { storePrices } from '../cost/prices.ts'
import type { BrokerShare, Setup } from '../cost/setup.ts'
import { ApiError } from '../contract/api-error.ts'
import { realEnv } from '../runtime/real-env.ts'
import type { Client } from './client/client.ts'

export interface Observed {
  readonly usage: Usage
  readonly brokers: number
  /** The broker that costs most, and its settings. */
  readonly busiest: BrokerShare
  readonly setup: Setup | undefined
  /** Sentences on the brokers that are not counted. */
  readonly lacks: readonly string[]
  /** Tables whose size no broker knows. */
  readonly unopenedTables: number
  /** Of the topics without a retention limit. Absent if only metrics were read. */
  readonly growthBytesPerDay?: number
}

interface Samples extends Pick<Observed, 'lacks' | 'unopenedTables' | 'growthBytesPerDay'> {
  /** By broker id, which the metrics do not tell. */
  readonly samples: ReadonlyMap<number | null, TimedSample>
}

const { clock } = realEnv
/** The answers of a broker whose API is off or closed to this caller. */
const WITHOUT_API = new Set([401, 403, 404])

/**
 * Observes for `seconds`, or else counts from the start of each broker. `metrics` is the value of `--metrics`; if it is set, `api` has that
 * URL as its root. Throws ApiError.
 */
export async function observe(api: Client, metrics: string | undefined, seconds: number | null): Promise<Observed> {
  const take = (): Promise<Samples> =>
    metrics === undefined ? ofCluster(api) : ofMetrics(api, metrics, 'Omit --metrics to count all brokers in the cluster.')
  const first = seconds === null ? null : await take()
  if (seconds !== null) await clock.sleep(seconds * 1000)
  const { samples, ...rest } = await take()
  const shares = Array.from(samples, ([id, last]) => ({
    name: samples.size === 1 ? 'The broker' : `Broker ${id}, the most expensive,`,
    usage: usageBetween(first?.samples.get(id) ?? null, last, last.atSeconds),
    setup: last.setup,
  }))
  const dollarsOf = ({ usage }: BrokerShare): number => monthlyBill(usage, storePrices[0]).total
  const busiest = shares.reduce((most, one) => (dollarsOf(one) > dollarsOf(most) ? one : most))
  return { ...rest, usage: clusterUsage(shares.map(({ usage }) => usage)), brokers: shares.length, busiest, setup: busiest.setup }
}

async function ofCluster(api: Client): Promise<Samples> {
  const answer = await api.call('GET /usage', {}).catch((error: unknown) => {
    if (error instanceof ApiError && WITHOUT_API.has(error.status)) return error
    throw error
  })
  if (answer instanceof ApiError) return await ofMetrics(api, undefined, `It did not report cluster-wide usage: ${answer.message}.`)
  const all = { samples: new Map<number, TimedSample>(), lacks: [] as string[], unopenedTables: 0, growthBytesPerDay: 0 }
  for (const { id, usage } of answer.brokers) {
    if (usage === null) {
      all.lacks.push(`Broker ${id} is not counted: it did not respond.`)
      continue
    }
    const { startedAt, sampledAt, storedBytes, zoneBytes, setup, unopenedTables } = usage
    const requests = new Map((usage.requests as Usage['requests']).map(count => [keyOfCount(count), count]))
    const times = { startedSeconds: startedAt / 1000, atSeconds: sampledAt / 1000 }
    all.samples.set(id, { ...times, requests, storedBytes, zoneBytes, ...(setup !== null && { setup }) })
    all.unopenedTables += unopenedTables
    all.growthBytesPerDay += usage.growthBytesPerDay
  }
  return all.samples.size > 0 ? all : await ofMetrics(api, undefined, 'No cluster member reported its usage.')
}

async function ofMetrics(api: Client, metrics: string | undefined, reason: string): Promise<Samples> {
  const name = metrics ?? '/metrics'
  let text: string
  try {
    text = await (await api.fetch(metrics === undefined ? name : (URL.parse(metrics)?.search ?? ''))).text()
  } catch (error) {
    throw error instanceof ApiError ? new ApiError(error.status, error.code, `cannot read ${name}: ${error.message}`) : error
  }
  const sample = sampleOf(text)
  if (sample === null)
    throw new ApiError(
      502,
      'NO_METRICS',
      `${name} returned no object store metrics from a Bayou broker; check that the URL path is /metrics`,
    )
  const samples = new Map([[null, { ...sample, atSeconds: clock.now() / 1000 }]])
  return { samples, lacks: [`Only this broker is counted. ${reason}`], unopenedTables: 0 }
}
