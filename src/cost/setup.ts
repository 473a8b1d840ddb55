/** How a broker is set up, as its metric `bayou_cost_budget_dollars` tells, and what that means for its bill. */
import { monthlyBill } from './bill.ts'
import type { Usage } from './bill.ts'
import { requestClass, storePrices } from './prices.ts'
import type { StorePrices } from './prices.ts'

export const budgetMetric = 'bayou_cost_budget_dollars'

export interface Setup {
  readonly profile: string
  /** 0 if there is no budget. */
  readonly budgetDollars: number
  /** `store` and `laneStore` are each a name in `storePrices`, or `none` for a store without charges. */
  readonly store: string
  readonly laneStore: string
}

/** One broker's part of a cluster's usage. `name` can begin a sentence. */
export interface BrokerShare {
  readonly name: string
  readonly usage: Usage
}

/** Parses the text of `/metrics`. Returns undefined for a release without the metric. */
export function setupOf(text: string): Setup | undefined {
  const [, labels, dollars] = new RegExp(`^${budgetMetric}\\{(.*)\\} (\\S+)$`, 'm').exec(text) ?? []
  if (labels === undefined) return undefined
  const label = (name: string): string => new RegExp(`\\b${name}="([\\w -]*)"`).exec(labels)?.[1] ?? 'none'
  return { profile: label('profile'), budgetDollars: Number(dollars), store: label('store'), laneStore: label('lane_store') }
}

/** Sentences for the report. */
export function describeSetup({ profile, budgetDollars, store, laneStore }: Setup, usage: Usage, broker: BrokerShare): string[] {
  const [main, lane] = [store, laneStore].map(name => storePrices.find(prices => prices.name === name))
  const isFree = main === undefined && lane === undefined
  const costOf = ({ requests, ...rest }: Usage): number => {
    const { true: ofLane = [], false: others = [] } = Object.groupBy(requests, ({ cause }) => String(cause === 'lane'))
    const priced = (part: Usage, prices: StorePrices | undefined = isFree ? storePrices[0] : undefined): number =>
      prices === undefined ? 0 : monthlyBill(part, prices).total
    return priced({ seconds: rest.seconds, storedBytes: null, requests: ofLane }, lane) + priced({ ...rest, requests: others }, main)
  }
  const writes = broker.usage.requests.filter(({ operation, cause }) => requestClass[operation] === 'writes' && cause !== 'backups')
  const spent = costOf({ seconds: broker.usage.seconds, storedBytes: null, requests: writes.map(count => ({ ...count, bytes: 0 })) })
  const lines = [
    budgetDollars === 0
      ? `${broker.name} has the profile ${profile} and no budget.`
      : `${broker.name} has the profile ${profile}. Its writes cost $${spent.toFixed(2)} of a budget of $${budgetDollars}.`,
  ]
  if (budgetDollars > 0 && spent > 1.1 * budgetDollars)
    lines.push('For a few minutes after a pause, a broker spends what it has saved. Flushes and full segments are never held back.')
  if (!isFree && store !== laneStore) {
    const total = costOf(usage)
    const on = (prices: StorePrices | undefined): string => prices?.name ?? 'a store without charges'
    lines.push(`With the write-ahead log on ${on(lane)} and the rest on ${on(main)}, the total is $${total.toFixed(2)}.`)
  }
  return lines
}
