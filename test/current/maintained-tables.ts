/** Two brokers for the tests of a file, and what these ask of current-state tables. */
import assert from 'node:assert/strict'
import { after } from 'node:test'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { appIds, endsOf } from '../../storage/current/table-format.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { TopicClient } from '../readers/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { record } from './support.ts'

export const cluster = await TestCluster.start(2, {
  flags: { '--http': '127.0.0.1:0', '--sql-timeout-ms': '150000', '--log-cleaner-backoff-ms': '300', '--topic-delete-delay-ms': '3600000' },
})
export const [leader, other] = cluster.brokers
export const client = await TopicClient.connect(leader!)
after(async () => {
  client.close()
  await cluster.stop()
})

export const LEFT_OUT = '__debezium_unavailable_value'
export const kept = { 'bayou.value.format': 'auto', 'bayou.current.table': 'true' }
export const { clock } = leader!.engine.env

export async function post<Body>(path: string, body: object): Promise<Body & { status: number; error: string }> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`http://127.0.0.1:${other!.addresses.http!.port}/api/v1${path}`, init)
  return { ...((await response.json()) as Body & { error: string }), status: response.status }
}

/** Why SQL would refuse the statement is among the warnings. */
export async function sql(text: string): Promise<{ rows: unknown[][]; warnings: string[] }> {
  const answer = await post<{ rows: unknown[][]; warnings: string[] }>('/sql', { sql: text, allowIncomplete: true })
  assert.equal(answer.status, 200, JSON.stringify(answer))
  return { rows: answer.rows, warnings: answer.warnings }
}

export async function refusalOf(text: string): Promise<string> {
  const answer = await post('/sql', { sql: text })
  assert.equal(answer.status, 422, JSON.stringify(answer))
  return answer.error
}

/** Resolves with the table when it has all that is flushed. */
export async function upserted(name: string) {
  const load = async (folder: string) => (await loadTable(cluster.store, clock, `${folder}/${name}`, new InlineCheckpointEngine())).snapshot
  const ends = endsOf((await load('topics')).txns, topicByName(leader!.journal.state, name)!)
  for (const untilMs = Date.now() + 120_000; Date.now() < untilMs; await clock.sleep(100)) {
    const snapshot = await load('current').catch(() => null)
    if (snapshot?.txn(appIds.ends) === ends) return snapshot
  }
  throw new Error(`${name} was not upserted`)
}

/** Asks before and after the upsert. */
export async function expectRows(name: string, columns: string, rows: unknown[][]): Promise<void> {
  const ask = () => sql(`SELECT ${columns} FROM current.${name} ORDER BY ALL`)
  assert.deepEqual(await ask(), { rows, warnings: [] })
  await upserted(name)
  assert.deepEqual(await ask(), { rows, warnings: [] })
}

/** Asks before and after the upsert. */
export async function expectRefusal(name: string, flaw: RegExp): Promise<void> {
  const ask = () => refusalOf(`FROM current.${name}`)
  assert.match(await ask(), flaw)
  await upserted(name)
  assert.match(await ask(), flaw)
}

export async function produceAndUpsert(name: string, records: RecordToEncode[], partition = 0): Promise<void> {
  await client.produce(name, partition, records)
  await sql(`FROM ${name}`)
  await upserted(name)
}

export function change(op: string, lsn: number, id: number | null, row: object | null, header?: string): RecordToEncode {
  const value = { before: null, after: row && { id, ...row }, source: { connector: 'postgresql', lsn }, op }
  const headers = header === undefined ? [] : [{ key: `__debezium.${header}`, value: Buffer.from('{}') }]
  return { ...record(id === null ? null : `{"id":${id}}`, value), headers }
}
