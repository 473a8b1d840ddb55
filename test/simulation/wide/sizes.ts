/** The sizes of runs, and what must not depend on the size. */
import type { Size, WideResult } from './wide-run.ts'

/** Few clients that are seldom still, so that accidents meet requests. The coordinators spread under load. */
export const busy: Size = {
  brokers: 4,
  brokersAtFirst: 1,
  topics: 3,
  partitionsPerTopic: 3,
  groups: 10,
  transactionalTopics: 3,
  pauseMs: 1500,
}

/** A thousand partitions and a hundred groups for each broker. */
export function wide(brokers: number): Size {
  const load = { topics: 20 * brokers, partitionsPerTopic: 50, groups: 100 * brokers, transactionalTopics: brokers }
  return { brokers, brokersAtFirst: brokers, ...load, pauseMs: 15_000 }
}

/** docs/STORES.md: one PUT and four GETs for each heartbeat, five reads that check the journal, and a little for the cluster as a whole. */
const IDLE_REQUESTS_MAX = 160

/** Returns the broken promises of a run, with those about brokers at rest. */
export function problemsOf({ violations, idle }: WideResult): string[] {
  const total = Object.values(idle).reduce((sum, rate) => sum + rate, 0)
  const isQuiet = total <= IDLE_REQUESTS_MAX && Object.keys(idle).every(what => what.startsWith('store:'))
  return isQuiet ? [...violations] : [...violations, `an idle broker makes these requests in a minute: ${JSON.stringify(idle)}`]
}
