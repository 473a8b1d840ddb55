/** Reports of clients that are held back. For a producer, says what limits it, and what would lift the limit. */
import type { Config } from '../config/settings.ts'
import { monthSeconds } from './bill.ts'
import type { WriteBudget } from './budget.ts'
import { budgetPrices } from './providers.ts'
import type { Providers } from './providers.ts'
import type { Spell } from './ack-rounds.ts'

export interface Limit {
  readonly recordsPerSecond: number
  /** The setting to change, or `client` if the store is the limit. */
  readonly remedy: 'cost.budget.dollars' | 'lane.interval.ms' | 'client'
  readonly message: string
  readonly advice: string
}

export interface Client {
  readonly clientId: string | null
  readonly clientHost: string
  /** The same object for the life of a connection, so it serves as the connection's key. */
  readonly clientSoftware: { readonly name: string }
}

export interface HeldBack extends Limit {
  readonly clientId: string
  readonly host: string
  readonly role: 'producer' | 'consumer'
}

export const SHOWN_MS = 300_000
export const LOG_EVERY_MS = 3_600_000
/** The number of reports is limited, because clients choose their ids and each report becomes a metric series. */
export const REPORTS_MAX = 20
export const ID_LENGTH_MAX = 100

/** How reports name a client. */
export function namesOf({ clientId, clientHost }: Client): Pick<HeldBack, 'clientId' | 'host'> {
  return { clientId: (clientId ?? '').slice(0, ID_LENGTH_MAX), host: clientHost.replace(/^\//, '') }
}

/** If the lane's pacing accounts for less than this fraction of the client's time, the store is the limit. */
const PACED_PART_MIN = 0.15
const IN_CLIENT =
  'send more records at a time: in kafkajs, pass many messages to each send() or turn off idempotent; in Java, set batch.size=1000000; in other clients, do not wait after each record'

interface Costs {
  readonly config: Config
  readonly providers: Providers
  readonly budget: WriteBudget | undefined
}

/**
 * Describes what limited a producer during a *spell*: an unbroken period of `ms` in which it waited for each acknowledgement before it sent
 * more. A round lasts from one acknowledgement to the next, and `pacedMs` is the total time by which the lane's pacing delayed the rounds.
 */
export function limitOf({ rounds, records, pacedMs }: Spell, ms: number, { config, providers, budget }: Costs): Limit {
  const intervalMs = config['lane.interval.ms']
  const recordsPerSecond = (1000 * records) / ms
  const roundMs = ms / rounds
  const message = `The producer waits ${Math.round(roundMs)} ms for each acknowledgement before it sends more, which limits it to ${Math.round(recordsPerSecond)} records per second. Any further records queue up in the client.`
  if (pacedMs < ms * PACED_PART_MIN)
    return {
      recordsPerSecond,
      remedy: 'client',
      message,
      advice: `The limit is the latency of the object store. Make the client ${IN_CLIENT}.`,
    }
  const speedUp = ms / Math.max(ms - pacedMs, rounds)
  const gain = `to allow up to ${Math.round(recordsPerSecond * speedUp)} records per second. Alternatively, make the client ${IN_CLIENT}.`
  const moreWrites = ((speedUp - 1) * monthSeconds * 1000) / roundMs
  const moreDollars = Math.ceil((moreWrites * (budgetPrices(providers).lane?.writes ?? 0)) / 1e7) * 10
  if (budget !== undefined && roundMs > 1.1 * intervalMs) {
    const advice = `Raise cost.budget.dollars from ${budget.dollars} to ${budget.dollars + moreDollars} ${gain}`
    return { recordsPerSecond, remedy: 'cost.budget.dollars', message, advice }
  }
  const advice = `Lower lane.interval.ms from ${intervalMs} to ${Math.floor(roundMs / speedUp)} ${gain}`
  return { recordsPerSecond, remedy: 'lane.interval.ms', message, advice }
}
