/** Transactions that end between the reads of a cut, each at the moment at which it is hardest (docs/internals/adr/0026-backups.md). */
import assert from 'node:assert/strict'
import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { transactionLogOf } from '../../src/backup/transaction-log.ts'
import { realEnv as env } from '../../src/runtime/real-env.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { takeCut } from '../../storage/backup/cut.ts'
import { readTable } from '../../storage/backup/tables.ts'
import { BackupTarget } from '../../storage/backup/target.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { output } from '../cli/support.ts'
import { eventually, patiently, startTestBroker } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { kafkaOf, offsetsOf, recordsOf, variablesOf } from './support.ts'

test('a transaction is in a backup if and only if it was decided at the cut', { timeout: 240_000 }, async t => {
  const work = mkdtempSync(join(tmpdir(), 'bayou-backups-'))
  const start = async (args: string) => {
    const broker = await startTestBroker({ store: join(work, 'store'), args: args.split(' ') })
    stack.defer(() => broker.kill())
    return broker
  }
  const stack = new AsyncDisposableStack()
  stack.defer(() => rmSync(work, { recursive: true }))
  t.after(() => stack.disposeAsync())
  const settings = '--table-flush-interval-ms 100 --broker-session-timeout-ms 120000 --auto-leader-rebalance-enable false'
  const coordinator = await start(`--node-id 1 ${settings}`)
  const other = await start(`--node-id 2 ${settings}`)
  await output(variablesOf(coordinator), 'topics create t --partitions 2 --config bayou.shard.partitions=1')

  const [store, plain] = await Promise.all([openStore(join(work, 'store'), env), openStore(join(work, 'store'), env)])
  const journal = await Journal.open(plain, env, { isReadOnly: true })
  const [checkpoints, transactions] = [new InlineCheckpointEngine(), transactionLogOf(plain)]
  const owner = { clusterId: journal.state.clusterId!, store: plain.url, wasAt: () => assert.fail() }
  const target = await BackupTarget.open(await openStore(join(work, 'target'), env), env, owner)
  /** Runs `step` before the lanes are read for the `nth` time: the first read is the cut. */
  const backUp = async (nth = 0, step = () => Promise.resolve()) => {
    const reads = new Map<string, number>()
    let stepped: Promise<void> | undefined
    store.list = async (prefix, options) => {
      if (/^lanes\/\d+\/\d+\/0$/.test(prefix) && reads.set(prefix, (reads.get(prefix) ?? 0) + 1).get(prefix) === nth)
        await (stepped ??= step())
      return await plain.list(prefix, options)
    }
    const options = { keepMs: null, isFull: false, onProgress: () => {}, warn: assert.fail }
    const { id } = await createBackup({ store, env, journal, checkpoints, transactions }, target, options)
    assert.equal(stepped !== undefined, nth > 0)
    return id
  }

  // kafkajs asks any listed broker for its coordinator, and the other one will be stopped.
  const { hostname, port } = new URL(`kafka://${coordinator.address}`)
  const producer = new Kafka({
    brokers: [coordinator.address],
    logLevel: logLevel.NOTHING,
    socketFactory: ({ onConnect }) => connect(Number(port), hostname, onConnect),
  }).producer({ transactionalId: 'p', createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  stack.defer(() => producer.disconnect())
  const write = async (number: number) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 't', messages: [0, 1].map(partition => ({ partition, value: `${number}` })) })
    await transaction.sendOffsets({ consumerGroupId: 'g', topics: [{ topic: 't', partitions: [{ partition: 0, offset: `${number}` }] }] })
    return transaction
  }
  await (await write(1)).commit()
  const decidedAfter = await backUp(2, async () => await (await write(2)).commit())

  const third = await write(3)
  other.process.kill('SIGSTOP')
  const committing = third.commit()
  await patiently('the decision is in its table', async () => {
    const table = await readTable(plain, env.clock, 'topics/__transaction_state', checkpoints)
    const states = table === null ? [] : await transactions.inTable(table, new Set(Array.from({ length: 2000 }, (_, id) => id)))
    return states.some(({ state }) => state === 'PrepareCommit')
  })
  const withoutMarker = await backUp()
  const completedAfter = await backUp(3, async () => {
    other.process.kill('SIGCONT')
    await committing
    await write(4)
  })

  for (const [id, last] of [
    [decidedAfter, 1],
    [withoutMarker, 3],
    [completedAfter, 3],
  ] as const) {
    await output({}, ['backup', 'restore', join(work, 'target'), '--store', join(work, id), '--id', id])
    assert.deepEqual(globSync(join(work, id, 'topics/__transaction_state/*')), [])
    const restored = await startEmbeddedBroker({ store: join(work, id), args: ['--sql-timeout-ms', '150000'] })
    stack.defer(async () => void (await restored.stop()))
    const numbers = Array.from({ length: last }, (_, i) => `${i + 1}`)
    assert.deepEqual(
      (await recordsOf(restored, 't')).map(({ value }) => value),
      [...numbers, ...numbers],
    )
    const admin = kafkaOf(restored.address).admin()
    const offsets = await offsetsOf(admin, 'g', 't')
    await admin.disconnect()
    assert.equal(offsets.find(({ partition }) => partition === 0)!.offset, `${last}`)
    const table = await output(variablesOf(restored), ['sql', 'SELECT count(*) AS n FROM t', '--json'])
    assert.match(JSON.stringify((JSON.parse(table) as { rows: unknown }).rows), new RegExp(`\\b${2 * last}\\b`))
    await restored.stop()
  }
})

test('between the checkpoints of the lanes and the cut, only new commits of busy tables are read', async t => {
  const work = mkdtempSync(join(tmpdir(), 'bayou-backups-'))
  const broker = await startEmbeddedBroker({
    store: join(work, 'store'),
    args: ['--table-flush-interval-ms=50', '--lane-checkpoint-interval-ms=100'],
  })
  t.after(async () => {
    await broker.stop()
    rmSync(work, { recursive: true })
  })
  const flush = async (topic: string, value: string, commits: number) => {
    await output(variablesOf(broker), `produce ${topic} -p 0`, { input: `${value}\n` })
    await eventually('a flush', () => globSync(join(work, 'store/topics', topic, '_delta_log/*.json')).length === commits)
  }
  // The commits create the table, add the record, and note that no backfill is due.
  for (const topic of ['idle', 'busy']) await flush(topic, 'one', 3)

  const [store, plain] = await Promise.all([openStore(broker.store, env), openStore(broker.store, env)])
  const newest = (pattern: string) => Math.max(...globSync(join(broker.store, 'lanes/*/*', pattern)).map(file => Number(basename(file))))
  const moveOn = async () => {
    await flush('busy', 'two', 4)
    const segment = newest('0*')
    await eventually('a checkpoint with the second record', () => newest('checkpoints/*') > segment)
  }
  let moved: Promise<unknown> | undefined
  const late: string[] = []
  store.list = async (prefix, options) => {
    if (prefix.endsWith('/checkpoints/')) await (moved ??= moveOn())
    return await plain.list(prefix, options)
  }
  store.get = (key, bytesMax) => {
    if (moved !== undefined && key.includes('_delta_log/0')) late.push(key)
    return plain.get(key, bytesMax)
  }
  const journal = await Journal.open(plain, env, { isReadOnly: true })
  const source = { store, env, journal, checkpoints: new InlineCheckpointEngine(), transactions: transactionLogOf(plain) }
  const { objects, warnings } = await takeCut(source)
  assert.deepEqual([late, warnings], [['topics/busy/_delta_log/00000000000000000003.json'], []])
  assert.equal(objects.flat().filter(({ key }) => key.startsWith('topics/busy/')).length, 6)
})
