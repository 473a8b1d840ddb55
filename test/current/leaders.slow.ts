/** Transactions over a split topic, while its leaders move and are replaced. Each version of its current-state table must be the state after one of them. */
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { DuckDBInstance } from '@duckdb/node-api'
import kafkajs from 'kafkajs'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { shardIdsOf } from '../../storage/journal/shards.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { seededRandom } from '../support/env.ts'

const [PARTITIONS, KEYS, ROUNDS] = [4, 24, Number(process.env['FUZZ_RUNS'] ?? 4)]
const topic = 'accounts'

test('each version has whole transactions, and the last has all, through moves, take-overs and lost replies', async t => {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-test-'))
  const flags = {
    '--table-flush-interval-ms': '100',
    '--broker-session-timeout-ms': '600000',
    '--transaction-state-log-num-partitions': '1',
  }
  const cluster = await TestCluster.start(3, { flags })
  const duckdb = await (await DuckDBInstance.create()).connect()
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 200 }
  // kafkajs does not repeat an EndTxn whose front was fenced, so its only front is the broker that stays.
  const { address } = cluster.brokers[0]!
  const socketFactory = ({ onConnect }: kafkajs.ISocketFactoryArgs) => connect(Number(address.split(':')[1]), '127.0.0.1', onConnect)
  const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING, retry, socketFactory })
  const producer = kafka.producer({ transactionalId: topic, createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  t.after(async () => {
    await producer.disconnect()
    await cluster.stop()
    duckdb.closeSync()
    await rm(folder, { recursive: true })
  })
  const configs = { 'bayou.value.format': 'auto', 'bayou.current.table': 'true', 'bayou.shard.partitions': '2' }
  const id = await cluster.createTopic(topic, cluster.brokers[1]!, PARTITIONS, configs)
  const [first, second] = shardIdsOf(cluster.brokers[0]!.services.topics.byId(id)!)
  await cluster.move(second!, cluster.brokers[2]!)
  await cluster.move(internalBundle, cluster.brokers[0]!)
  await producer.connect()

  const random = seededRandom(1)
  const model = new Map<number, number>()
  /** After each committed transaction. */
  const states: string[] = []
  let sent = 0
  const transact = async (): Promise<void> => {
    const [n, commits] = [++sent, random() < 0.8]
    const keys = Array.from({ length: PARTITIONS }, (_, partition) => partition + PARTITIONS * Math.floor((random() * KEYS) / PARTITIONS))
    const deleted = keys[n % (2 * PARTITIONS)]
    const transaction = await producer.transaction()
    for (const key of keys) {
      const value = key === deleted ? null : JSON.stringify({ id: key, n })
      await transaction.send({ topic, messages: [{ partition: key % PARTITIONS, key: `${key}`, value }] })
    }
    if (!commits) return await transaction.abort()
    await transaction.commit()
    for (const key of keys) model.set(key, n)
    model.delete(deleted ?? -1)
    states.push(JSON.stringify([...model].sort(([a], [b]) => a - b)))
  }

  const files = new Set<string>()
  /** By version, the number of its transactions. */
  const versions: number[] = []
  const readVersion = async (): Promise<boolean> => {
    const commit = await cluster.store.get(deltaCommitKey(`current/${topic}`, versions.length))
    if (commit === null) return false
    for (const line of Buffer.from(commit).toString().trim().split('\n')) {
      const { add, remove } = JSON.parse(line) as Record<string, { path: string } | undefined>
      if (remove !== undefined) files.delete(join(folder, basename(remove.path)))
      if (add === undefined) continue
      files.add(join(folder, basename(add.path)))
      await writeFile(join(folder, basename(add.path)), (await cluster.store.get(`current/${topic}/${add.path}`))!)
    }
    const paths = JSON.stringify([...files]).replaceAll('"', "'")
    const rows =
      files.size === 0 ? [] : (await duckdb.runAndReadAll(`SELECT id::INT, n::INT FROM read_parquet(${paths}) ORDER BY 1`)).getRows()
    const count = states.indexOf(JSON.stringify(rows)) + 1
    assert.ok(count > 0 || rows.length === 0, `version ${versions.length} is the state after no transaction: ${JSON.stringify(rows)}`)
    assert.ok(count >= (versions.at(-1) ?? 0), `version ${versions.length} goes back`)
    versions.push(count)
    return true
  }
  const untilNextVersion = (): Promise<unknown> => eventually('an upsert', () => transact().then(readVersion))

  for (let round = 0; round < ROUNDS; round++) {
    const leader = await cluster.leaderOf(first!)
    leader.store.rules = [{ prefix: 'current/', operations: ['putIfAbsent'], loseReply: 0.5 }]
    await untilNextVersion()
    // The leader leaves when it has stored a file of its next upsert, or the commit.
    const prefix = `current/${topic}/${round % 4 < 2 ? 'data' : '_delta_log'}/`
    const stored = (await cluster.store.list(prefix)).length
    const leaves = eventually('a write', async () => (await cluster.store.list(prefix)).length !== stored)
    let isWritten = false
    const writing = (async () => {
      while (!isWritten) await transact()
    })()
    await leaves.finally(() => (isWritten = true))
    if (round % 2 === 0) await cluster.move(first!, cluster.brokers[leader.nodeId === 1 ? 2 : 1]!)
    else {
      // A successor with the same id fences it, while it goes on with its upsert.
      await cluster.add(leader.nodeId)
      await leader.stop()
    }
    await writing
  }
  await eventually('the last transaction', () => readVersion().then(() => versions.at(-1) === states.length))
  assert.ok(new Set(versions).size > ROUNDS, `${versions.join()} are too few versions`)
})
