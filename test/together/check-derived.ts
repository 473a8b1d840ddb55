/** What the derived topics below a topic must have, and which rows they may keep after an erasure. */
import type { Cluster } from './cluster.ts'
import { age } from './model.ts'
import type { Derived, Request, Sent } from './model.ts'
import { chainOf, rowsOf, treeOf, undelete } from './operations/derived.ts'
import { Violation } from './run.ts'
import type { Held, Run } from './run.ts'

interface Status {
  readonly state: string
  readonly problem: string | null
  readonly lag: number | null
  readonly failed: number | null
}

interface Receipt {
  readonly step: string
  readonly condition: string
  readonly requestedAt: number
  readonly endedAt: number | null
  readonly notReached: readonly string[]
}

/** To be called when the erasures of the source have ended. */
export async function checkDerived(run: Run, held: Held): Promise<void> {
  const { cluster, topic } = held
  // An erasure in a derived topic ends while those below it are still deleted.
  for (const request of topic.derived.flatMap(({ erasures }) => erasures)) await receiptOf(run, cluster, request)
  for (const one of topic.derived) if (one.deletedMs !== null) await undelete(run, held, one)
  for (const one of topic.derived) {
    const { name } = one
    const chain = chainOf(topic, one)
    // A compacted topic takes no row without a key. Debezium's deletes lack the field from which a query above may compute keys.
    const isKeyed = chain?.some(({ query }) => query === 'keyed') === true
    const lacksKey = ({ key, value, fields }: Sent): boolean => key === null || (isKeyed && value !== null && fields === null)
    const mayFail = one.isCompacted && (!one.isWhole || topic.records.some(lacksKey))
    if (chain !== null && (await caughtUp(run, cluster, name)).failed !== 0 && !mayFail)
      throw new Violation('records of a derived topic have failed', JSON.stringify(await cluster.get(`/derived-topics/${name}/errors`)))
    if (chain === null && one.restored === undefined) await run.eventually(20_000, () => checkWarned(cluster, name))
    const rows = Map.groupBy(await rowsOf(cluster, name), ({ timestamp }) => timestamp)
    age(topic, run.nowMs)
    for (const record of topic.records) {
      const values = rows.get(record.timestamp)?.map(({ value }) => value) ?? []
      checkRows(run, held, one, record, values)
      if (values.length > 0 && !record.isDoubtful) await checkNamed(run, held, one, record)
    }
  }
}

function checkRows(run: Run, { topic }: Held, one: Derived, record: Sent, values: readonly (string | null)[]): void {
  const { timestamp, gone, isDoubtful, mayBeHidden, mayLeave, fields, value, key, person } = record
  const chain = one.isWhole ? chainOf(topic, one) : null
  const told = `${one.name}: ${JSON.stringify(record)}`
  const isFiltered = chain?.some(link => !passes(link, record)) ?? true
  const wanted = value === null ? null : JSON.stringify({ n: fields?.n ?? null })
  if (one.isWhole && values.length > 1) throw new Violation('a derived topic has a row twice', told)
  // A record that yields no row may become a tombstone.
  for (const row of values)
    if (!(row === null && isFiltered) && (row !== wanted || (isFiltered && chain !== null)))
      throw new Violation('a derived topic has a wrong row', `${row} in ${told}`)
  if (values.length > 0 || isFiltered || isDoubtful || gone !== null || mayBeHidden || mayLeave.length > 0) return
  const isReplaced = key === null || fields === null || topic.records.some(later => later.key === key && later.timestamp > timestamp)
  // A restored copy stands for a topic while that is deleted.
  const isErased = run.erasedRows.has(timestamp) || run.erasures.some(other => other.identity !== topic.identity && other.person === person)
  if (!isErased && !(isReplaced && chain!.some(link => link.isCompacted))) throw new Violation('a derived topic lacks a row', told)
}

/** A topic has a row of the record. So if that was erased above it, the last receipt for the record must name it. */
async function checkNamed(run: Run, { cluster, topic }: Held, one: Derived, record: Sent): Promise<void> {
  const covers = ({ records }: Request): boolean => records.has(record.timestamp)
  const fail = (): never => {
    throw new Violation(
      'a derived topic has the row of an erased record, and no receipt names it',
      `${one.name}: ${JSON.stringify(record)}`,
    )
  }
  for (const above of topic.derived)
    for (const request of treeOf(topic, above).includes(one) ? above.erasures.filter(covers) : []) {
      const receipt = await receiptOf(run, cluster, request)
      if (receipt !== null && !excuses(request, [receipt], one)) fail()
    }
  if (record.gone !== 'erased') return
  // A restore repeats erasures under receipts of its own, and may lack those of the originals.
  const { erasures } = await cluster.get<{ erasures: Receipt[] }>(`/topics/${topic.name}/erasures`)
  const receipts = erasures.filter(({ condition }) => condition === 'restore')
  for (const request of run.erasures.filter(erasure => one.roots.includes(erasure.identity) && covers(erasure)).toReversed()) {
    const receipt = await receiptOf(run, cluster, request)
    if (receipt === null) continue
    return excuses(request, [receipt, ...receipts.filter(({ requestedAt }) => requestedAt > request.atMs)], one) ? undefined : fail()
  }
  if (!excuses({ atMs: 0, followsLoss: true }, receipts, one)) fail()
}

function excuses({ atMs, followsLoss }: Pick<Request, 'atMs' | 'followsLoss'>, receipts: readonly Receipt[], one: Derived): boolean {
  const later = one.restored !== undefined && one.restored.atMs > atMs ? one.restored : null
  if (later?.misses === 'all' || (later?.misses === 'after a loss' && followsLoss)) return true
  return receipts.some(({ notReached, endedAt }) => {
    // A receipt cannot name a topic that is derived after it. It must name one that the row has come through.
    const names = [one.name, later?.from ?? [], endedAt !== null && endedAt <= one.createdMs ? one.ancestors : []].flat()
    const pattern = new RegExp(`^(Rows of|The rows in the derived topic) (${names.join('|')})\\b`)
    return notReached.some(text => pattern.test(text))
  })
}

/** Null if the cluster does not know the erasure. */
function receiptOf(run: Run, cluster: Cluster, { topic, id }: Request): Promise<Receipt | null> {
  return run.eventually(900_000, async () => {
    const { isDone, body } = await cluster.api<Receipt>('GET', `/topics/${topic}/erasures/${id}`)
    if (isDone && body.step !== 'done') throw new Violation('an erasure does not end', JSON.stringify(body))
    return isDone ? body : null
  })
}

function passes({ query }: Derived, { value, fields }: Sent): boolean {
  return query === 'copy' || (query === 'keyed' ? value !== null : fields !== null && fields.n % 2 === 0)
}

function caughtUp(run: Run, cluster: Cluster, name: string): Promise<Status> {
  return run.eventually(120_000, async () => {
    const status = await cluster.get<Status>(`/derived-topics/${name}`)
    if (status.state === 'paused' || (status.state === 'stopped' && /deleted/.test(status.problem!)))
      await cluster.api('POST', `/derived-topics/${name}/resume`, { skipLost: true })
    if (status.state !== 'running' || status.lag !== 0) throw new Violation('a derived topic does not catch up', JSON.stringify(status))
    return status
  })
}

async function checkWarned(cluster: Cluster, name: string): Promise<void> {
  const { body } = await cluster.api<object>('POST', '/sql', { sql: `SELECT count(*) FROM ${name}` })
  if (body.code !== 'INCOMPLETE' || !/may lack rows|rows may be missing/.test(body.error!))
    throw new Violation('SQL does not refuse a derived topic that gets no rows', `${name}: ${JSON.stringify(body)}`)
}
