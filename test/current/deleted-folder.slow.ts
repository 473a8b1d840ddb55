/** Users rebuild a current-state table by deleting its folder, and the upserts do not pause for that. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { transactionLogOf } from '../../src/backup/transaction-log.ts'
import { takeCut } from '../../storage/backup/cut.ts'
import { appIds } from '../../storage/current/table-format.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { patiently } from '../support/broker.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { change, client, cluster, expectRows, kept, leader, post, produceAndUpsert, sql, upserted } from './maintained-tables.ts'

const keysOf = async (name: string) => (await cluster.store.list(`current/${name}/`)).map(({ key }) => key)
const insert = (id: number) => [change('c', id, id, { n: id })]

/** Returns the key of the last commit for the row. An upsert that overtakes the end of the flush is followed by another. */
async function addRow(name: string, id: number): Promise<string> {
  await produceAndUpsert(name, insert(id))
  return await patiently('the last upsert', async () => {
    const snapshot = await upserted(name)
    return snapshot.txn(appIds.partition(0)) === id && deltaCommitKey(`current/${name}`, snapshot.version)
  })
}

async function createWithThreeRows(name: string): Promise<void> {
  await cluster.createTopic(name, leader!, 1, kept)
  for (const id of [1, 2, 3]) await addRow(name, id)
}

async function keysInBackup(): Promise<string[]> {
  const [{ store }, { env }] = [cluster, leader!.engine]
  const journal = await Journal.open(store, env, { isReadOnly: true })
  const cut = await takeCut({ store, env, journal, checkpoints: new InlineCheckpointEngine(), transactions: transactionLogOf(store) })
  return cut.objects.flat().map(({ key }) => key)
}

test('a table is built again if its folder is deleted while a commit is on its way', async () => {
  await createWithThreeRows('flying')
  const before = new Set(await keysOf('flying'))
  leader!.store.rules = [{ prefix: 'current/flying/_delta_log/', operations: ['putIfAbsent'], delayMs: [1500, 1500] }]
  await client.produce('flying', 0, insert(4))
  await sql('FROM flying')
  await patiently('the file of the upsert', async () => (await keysOf('flying')).some(key => !before.has(key) && key.endsWith('.parquet')))
  await cluster.store.delete(await keysOf('flying'))
  await leader!.engine.env.clock.sleep(2000)
  leader!.store.rules = []
  await client.produce('flying', 0, insert(5))
  await expectRows('flying', 'id', [[1], [2], [3], [4], [5]])
})

test('a table is built again if the deletion has missed the newest commit and its files', async () => {
  await createWithThreeRows('missed')
  const listed = await keysOf('missed')
  const newest = await addRow('missed', 4)
  await cluster.store.delete((await keysOf('missed')).filter(key => listed.includes(key) || (key.includes('_delta_log') && key !== newest)))
  assert.deepEqual(await sql('SELECT count(*) FROM current.missed'), { rows: [[4]], warnings: [] })
  const backedUp = await keysInBackup()
  assert.deepEqual(
    ['topics/missed/', 'current/missed/'].map(folder => backedUp.some(key => key.startsWith(folder))),
    [true, false],
  )
  await client.produce('missed', 0, insert(5))
  await expectRows('missed', 'id', [[1], [2], [3], [4], [5]])
})

test('a log that has lost only its first commit is left alone, and continues when that is back', async () => {
  await createWithThreeRows('damaged')
  const first = deltaCommitKey('current/damaged', 0)
  const bytes = (await cluster.store.get(first))!
  await cluster.store.delete([first])
  const left = await keysOf('damaged')
  await client.produce('damaged', 0, insert(4))
  const { status, error } = await post('/sql', { sql: 'FROM current.damaged' })
  assert.deepEqual([status, error], [503, 'a table cannot be read: current/damaged: the log has lost its beginning'])
  await leader!.engine.env.clock.sleep(3000)
  const now = await keysOf('damaged')
  assert.deepEqual(
    left.filter(key => !now.includes(key)),
    [],
  )
  await cluster.store.putIfAbsent(first, [bytes])
  await expectRows('damaged', 'id', [[1], [2], [3], [4]])
})
