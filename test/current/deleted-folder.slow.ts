/** Users rebuild a current-state table by deleting its folder, and the upserts do not pause for that. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { transactionLogOf } from '../../src/backup/transaction-log.ts'
import { takeCut } from '../../storage/backup/cut.ts'
import { appIds } from '../../storage/current/table-format.ts'
import { TableLog } from '../../storage/current/table-log.ts'
import { encodeCommit, parseCommit } from '../../storage/delta/actions.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { patiently } from '../support/broker.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { change, client, clock, cluster, expectRows, kept, leader, post, produceAndUpsert, sql, upserted } from './maintained-tables.ts'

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

async function createWithRows(name: string, ids = [1, 2, 3]): Promise<void> {
  await cluster.createTopic(name, leader!, 1, kept)
  for (const id of ids) await addRow(name, id)
}

async function keysInBackup(): Promise<string[]> {
  const [{ store }, { env }] = [cluster, leader!.engine]
  const journal = await Journal.open(store, env, { isReadOnly: true })
  const cut = await takeCut({ store, env, journal, checkpoints: new InlineCheckpointEngine(), transactions: transactionLogOf(store) })
  return cut.objects.flat().map(({ key }) => key)
}

test('a table is built again if its folder is deleted while a commit is on its way', async () => {
  await createWithRows('flying')
  const before = new Set(await keysOf('flying'))
  leader!.store.rules = [{ prefix: 'current/flying/_delta_log/', operations: ['putIfAbsent'], delayMs: [1500, 1500] }]
  await client.produce('flying', 0, insert(4))
  await sql('FROM flying')
  await patiently('the file of the upsert', async () => (await keysOf('flying')).some(key => !before.has(key) && key.endsWith('.parquet')))
  await cluster.store.delete(await keysOf('flying'))
  await clock.sleep(2000)
  leader!.store.rules = []
  await client.produce('flying', 0, insert(5))
  await expectRows('flying', 'id', [[1], [2], [3], [4], [5]])
})

test('a table is built again if the deletion has missed the newest commit and its files', async () => {
  await createWithRows('missed')
  const newest = await addRow('missed', 4)
  const added = parseCommit((await cluster.store.get(newest))!, newest).adds.map(({ path }) => `current/missed/${path}`)
  await cluster.store.delete((await keysOf('missed')).filter(key => key !== newest && !added.includes(key)))
  assert.deepEqual(await sql('SELECT count(*) FROM current.missed'), { rows: [[4]], warnings: [] })
  const backedUp = await keysInBackup()
  assert.deepEqual(
    ['topics/missed/', 'current/missed/'].map(folder => backedUp.some(key => key.startsWith(folder))),
    [true, false],
  )
  await client.produce('missed', 0, insert(5))
  await expectRows('missed', 'id', [[1], [2], [3], [4], [5]])
})

test('a log that has lost all but its last commit is left alone beside older files, and continues when the others are back', async () => {
  await createWithRows('damaged', [1])
  const newest = await addRow('damaged', 2)
  const lost = (await keysOf('damaged')).filter(key => key.includes('_delta_log') && key !== newest)
  const bodies = await Promise.all(lost.map(key => cluster.store.get(key)))
  await cluster.store.delete(lost)
  const left = await keysOf('damaged')
  await client.produce('damaged', 0, insert(3))
  const { status, error } = await post('/sql', { sql: 'FROM current.damaged' })
  assert.deepEqual([status, error], [503, 'a table cannot be read: current/damaged: the log has lost its beginning'])
  await clock.sleep(3000)
  assert.deepEqual(await keysOf('damaged'), left)
  for (const [at, key] of lost.entries()) await cluster.store.putIfAbsent(key, [bodies[at]!])
  await expectRows('damaged', 'id', [[1], [2], [3]])
})

test('a last commit that is old is left alone, since the vacuum may have deleted the older files', async () => {
  await createWithRows('idle')
  const newest = await addRow('idle', 4)
  const commit = parseCommit((await cluster.store.get(newest))!, newest)
  const added = commit.adds.map(({ path }) => `current/idle/${path}`)
  await cluster.store.put(newest, [encodeCommit({ ...commit, commitInfo: { ...commit.commitInfo, timestamp: Date.now() - 600_000 } })])
  await cluster.store.delete((await keysOf('idle')).filter(key => key !== newest && !added.includes(key)))
  await client.produce('idle', 0, insert(5))
  assert.equal((await post('/sql', { sql: 'FROM current.idle' })).status, 503)
  await clock.sleep(3000)
  assert.deepEqual(await keysOf('idle'), [newest, ...added])
  await cluster.store.delete(await keysOf('idle'))
  await expectRows('idle', 'id', [[1], [2], [3], [4], [5]])
})

test('a log that begins with a checkpoint is not loaded anew at each read, even without the commit of that version', async () => {
  await createWithRows('cleaned')
  const [{ store }, { env }] = [cluster, leader!.engine]
  const parts = { store, env, checkpoints: new InlineCheckpointEngine(), location: 'current/cleaned' }
  const log = new TableLog({ ...parts, upkeep: { deletedFileRetentionMs: Infinity, onlySettled: false } })
  await log.read()
  await log.upkeep.checkpoint()
  const commits = (await keysOf('cleaned')).filter(key => /_delta_log.*json$/.test(key))
  await addRow('cleaned', 4)
  const { table } = log
  await log.read()
  await store.delete(commits)
  assert.notEqual(await log.read(), null)
  assert.ok(log.table === table)
})
