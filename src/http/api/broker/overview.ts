/** The state of the whole cluster, from the reports of its brokers. It needs no leader and no store, so it also works in an outage. */
import { nodeOf } from '../../../cluster/leaders.ts'
import { isStartingOrStopping } from '../../../cluster/restarts.ts'
import { monthlyBill } from '../../../cost/bill.ts'
import type { Usage } from '../../../cost/bill.ts'
import { storePrices } from '../../../cost/prices.ts'
import type { Overview } from '../../../contract/cluster.ts'
import type { AdminParts } from './parts.ts'
import { placementOf } from './placement.ts'
import { askAll } from './reports.ts'

interface Trouble {
  readonly reason: string
  /** The broker is starting or stopping as usual, so the operator need not act. */
  readonly isRestart: boolean
}

type Statuses = Awaited<ReturnType<typeof askAll<'status'>>>

export function troublesOf({ broker: { journal, env } }: AdminParts, answers: Statuses): Trouble[] {
  return answers.flatMap(({ broker: { brokerId: id, incarnation }, report }) => {
    const isPassing = isStartingOrStopping(journal.state, incarnation, env.clock.now())
    if (report === null) return [{ reason: `broker ${id} is not responding`, isRestart: isPassing }]
    const { status, troubledTables, unserved } = report
    const isRestart = status.notReady === 'stopping' || (status.notReady === 'recovering' && isPassing)
    const others = [
      ...unserved.map(what => `broker ${id} cannot serve ${what}`),
      ...(troubledTables === 0 ? [] : [`broker ${id} cannot keep ${troubledTables} of its tables up to date`]),
    ]
    return [
      ...(status.notReady === null ? [] : [{ reason: `broker ${id} is not ready: ${status.notReady}`, isRestart }]),
      ...others.map(reason => ({ reason, isRestart: false })),
    ]
  })
}

export function isServing(answers: Statuses): boolean {
  return answers.some(({ report }) => report?.status.notReady === null)
}

export async function overviewOf(parts: AdminParts): Promise<Overview> {
  const { broker } = parts
  const answers = await askAll(parts, 'status')
  const reports = answers.flatMap(({ report }) => report ?? [])
  const reasons = troublesOf(parts, answers).map(({ reason }) => reason)
  reasons.push(...new Set(reports.flatMap(({ storeErrors }) => storeErrors.map(text => text.replace(/\.$/, '')))))
  const isStoreFull = reports.some(report => report.isStoreFull)
  const { own = [], internal = [] } = Object.groupBy(broker.topics.all(), topic => (topic.internal ? 'internal' : 'own'))
  return {
    clusterId: broker.clusterId,
    store: broker.storeLocation,
    health: { status: !isServing(answers) ? 'down' : reasons.length > 0 ? 'degraded' : 'ok', reasons, ...(isStoreFull && { isStoreFull }) },
    ...countsOf(own),
    internal: countsOf(internal),
    groups: reports.reduce((sum, { groups }) => sum + groups, 0),
    brokers: answers.map(({ broker: live, report }) => {
      const { host = '', port = 0 } = nodeOf(live, broker.endpoints[0]!.name) ?? live.endpoints[0] ?? {}
      const led = { topics: report?.topics ?? 0, partitions: report?.partitions ?? 0 }
      return { id: live.brokerId, host, port, rack: live.rack ?? null, ...led, status: report?.status ?? null }
    }),
    ...(answers.length > 1 && { placement: placementOf(broker.packing(), broker.config) }),
    bill: billOf(reports.map(({ usage }) => usage)),
  }
}

function countsOf(topics: readonly { readonly partitions: number }[]): Pick<Overview, 'topics' | 'partitions'> {
  return { topics: topics.length, partitions: topics.reduce((sum, { partitions }) => sum + partitions, 0) }
}

function billOf(usages: readonly Usage[]): Overview['bill'] {
  const stores = storePrices.map(prices => {
    const sum = { name: prices.name, total: 0, storage: 0, byCause: {} as Record<string, number> }
    for (const { total, storage, byCause } of usages.map(usage => monthlyBill(usage, prices))) {
      sum.total += total
      sum.storage += storage
      for (const [cause, dollars] of byCause) sum.byCause[cause] = (sum.byCause[cause] ?? 0) + dollars
    }
    return sum
  })
  return { seconds: usages.length === 0 ? 0 : Math.min(...usages.map(({ seconds }) => seconds)), stores }
}
