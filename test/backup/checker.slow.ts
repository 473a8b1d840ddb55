/**
 * Backups at random moments of three brokers, with transactions over several topics, kills of brokers and kills of backups. Each restore must
 * have all that was acknowledged before its backup began, each transaction whole or not at all, and no group ahead of its records.
 *
 * FUZZ_SEED chooses the moments and the victims, and FUZZ_RUNS the length.
 */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Partitioners } from 'kafkajs'
import { output } from '../cli/support.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { freePorts, startDaemon } from '../support/daemon.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { root } from '../support/source-scan.ts'
import { kafkaOf, offsetsOf, recordsOf } from './support.ts'
import { firstSeed } from '../support/seeds.ts'

const seed = firstSeed
const rounds = Number(process.env['FUZZ_RUNS'] ?? 5)
const topics = ['a', 'b', 'c', 'split']
const PARTITIONS = 2
const WRITERS = 4
const producerOptions = { createPartitioner: Partitioners.DefaultPartitioner }

let state = seed + 1
const random = (below: number) => Math.floor(((state = (state * 48_271) % 2_147_483_647) / 2_147_483_647) * below)

test(`every restore is a consistent cut (FUZZ_SEED=${seed})`, { timeout: 120_000 + rounds * 120_000 }, async t => {
  const work = await mkdtemp(join(tmpdir(), 'bayou-backups-'))
  const [store, target] = [join(work, 'store'), join(work, 'target')]
  const ports = await freePorts(3)
  const settings = '--table-flush-interval-ms 1500 --broker-session-timeout-ms 6000 --broker-heartbeat-interval-ms 1000'.split(' ')
  const start = (i: number) => startTestBroker({ store, port: ports[i]!, args: ['--node-id', `${i + 1}`, ...settings] })
  const brokers = [await start(0), ...(await Promise.all([start(1), start(2)]))]
  let isRunning = true
  t.after(async () => {
    isRunning = false
    await Promise.all(brokers.map(broker => broker.kill()))
    await rm(work, { recursive: true, force: true })
  })
  const kafka = kafkaOf(...ports.map(port => `127.0.0.1:${port}`))
  for (const topic of topics)
    await output(
      { BAYOU_BROKER: brokers[0]!.address },
      `topics create ${topic} --partitions ${PARTITIONS}${topic === 'split' ? ' --config bayou.shard.partitions=1' : ''}`,
    )

  const acknowledged: string[] = []
  const aborted = new Set<string>()
  /** By group, the last offset whose commit was acknowledged. */
  const committed = new Map<string, number>()
  /** Repeats a client's work until the end. A failure is what a kill causes; the next client fences the old one. */
  const repeat = async (
    client: () => { connect(): Promise<void>; disconnect(): Promise<void> },
    step: (client: never) => Promise<void>,
  ) => {
    const goesOn = () => isRunning
    while (goesOn()) {
      const one = client()
      const run = async () => {
        await one.connect()
        while (goesOn()) await step(one as never)
      }
      await run().catch(() => sleep(100))
      await one.disconnect()
    }
  }
  type Producer = ReturnType<typeof kafka.producer>
  const writers = Array.from({ length: WRITERS }, (_, writer) => {
    let number = 0
    const client = () =>
      kafka.producer({ ...producerOptions, transactionalId: `w${writer}`, maxInFlightRequests: 1, transactionTimeout: 20_000 })
    return repeat(client, async (producer: Producer) => {
      const value = `w${writer}-${++number}`
      const transaction = await producer.transaction()
      for (const topic of topics) await transaction.send({ topic, messages: [0, 1].map(partition => ({ partition, value })) })
      await transaction.sendOffsets({
        consumerGroupId: `w${writer}`,
        topics: [{ topic: 'a', partitions: [{ partition: 0, offset: `${number}` }] }],
      })
      if (number % 7 === 0) {
        aborted.add(value)
        return await transaction.abort()
      }
      await transaction.commit()
      acknowledged.push(value)
    })
  })
  // Plain records lie behind open transactions, where no flush takes them. A group follows them closely.
  let plain = 0
  const follower = repeat(
    () => kafka.producer(producerOptions),
    async (producer: Producer) => {
      const value = `plain-${++plain}`
      const [result] = await producer.send({ topic: 'b', messages: [{ partition: 0, value }] })
      acknowledged.push(value)
      const offset = Number(result!.baseOffset) + 1
      await output({ BAYOU_BROKER: brokers[plain % 3]!.address }, `groups reset follower --topic b --partition 0 --to ${offset} --yes`)
      committed.set('follower', offset)
    },
  )
  await eventually('all clients write', () => acknowledged.length > 30 && committed.size > 0)

  const backups: { id: string; acknowledged: string[]; committed: number }[] = []
  for (let round = 0; backups.length < rounds; round++) {
    await sleep(random(700))
    const fault = ['none', 'broker', 'none', 'dead broker', 'backup'][(round + seed) % 5]
    const victim = random(3)
    if (fault === 'dead broker') await brokers[victim]!.kill()
    const before = { acknowledged: [...acknowledged], committed: committed.get('follower')! }
    const backup = startDaemon([process.execPath, join(root, 'bin/bayou.js'), 'backup', 'create', target, '--store', store, '--json'])
    if (fault === 'broker' || fault === 'backup') await sleep(200 + random(1200))
    if (fault === 'broker') await brokers[victim]!.kill()
    const restart = fault === 'broker' ? start(victim) : null
    const code = await (fault === 'backup' ? backup.kill() : backup.exited)
    if (fault !== 'backup') assert.equal(code, 0, backup.output())
    if (code === 0) backups.push({ id: (JSON.parse(backup.output()) as { id: string }).id, ...before })
    if (fault?.endsWith('broker') === true) brokers[victim] = await (restart ?? start(victim))
    const goal = acknowledged.filter(value => value.startsWith('w')).length + WRITERS
    await eventually('transactions go on', () => acknowledged.filter(value => value.startsWith('w')).length > goal)
  }
  isRunning = false
  await Promise.all([...writers, follower])
  await Promise.all(brokers.map(broker => broker.kill()))
  await output({}, ['backup', 'verify', target])

  for (const backup of backups) {
    const copy = join(work, backup.id)
    await output({}, ['backup', 'restore', target, '--store', copy, '--id', backup.id])
    await using stack = new AsyncDisposableStack()
    const broker = stack.adopt(await startEmbeddedBroker({ store: copy }), async one => void (await one.stop()))
    const client = stack.adopt(kafkaOf(broker.address).admin(), one => one.disconnect())
    const counts = new Map<string, number>()
    for (const topic of topics) for (const { value } of await recordsOf(broker, topic)) counts.set(value, (counts.get(value) ?? 0) + 1)
    assert.deepEqual(
      backup.acknowledged.filter(value => !counts.has(value)),
      [],
      `${backup.id} lacks acknowledged records`,
    )
    const transactions = [...counts].filter(([value]) => value.startsWith('w'))
    const wrong = transactions.filter(([value, count]) => count !== topics.length * PARTITIONS || aborted.has(value))
    assert.deepEqual(wrong, [], `${backup.id} has torn or aborted transactions`)
    const offsetOf = async (groupId: string, topic: string) =>
      Number((await offsetsOf(client, groupId, topic)).find(({ partition }) => partition === 0)!.offset)
    for (let writer = 0; writer < WRITERS; writer++) {
      const numbers = transactions.flatMap(([value]) => (value.startsWith(`w${writer}-`) ? [Number(value.slice(3))] : []))
      assert.equal(await offsetOf(`w${writer}`, 'a'), Math.max(-1, ...numbers), `${backup.id}: the offsets of a transaction`)
    }
    const [offset, ends] = [await offsetOf('follower', 'b'), await client.fetchTopicOffsets('b')]
    assert.ok(
      offset >= backup.committed && offset <= Number(ends.find(({ partition }) => partition === 0)!.high),
      `${backup.id}: the group is at ${offset}`,
    )
    assert.deepEqual(
      broker.log.filter(({ level }) => level === 'error' || level === 'warn'),
      [],
    )
  }
  t.diagnostic(`${backups.length} restores, ${acknowledged.length} acknowledged records and transactions`)
})
