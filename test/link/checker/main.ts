/**
 * A whole move from two brokers of Apache Kafka to three of Bayou, over TLS and SASL. While the source gets transactions, compacts and
 * deletes, and producers are passed on, brokers of both sides are killed. Then groups of Java, librdkafka and kafkajs and a job with its own
 * offsets move in the middle, and back, and a topic is promoted under load.
 * LINK_KILLS is the number of kills on each side; LINK_KAFKA as in ../kafka.ts. Needs Maven, a JDK and BAYOU_PYTHON.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { runToEnd } from '../../../bench/peers/processes.ts'
import { freePort } from '../../../scripts/minio.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../../support/broker.ts'
import type { TestBroker } from '../../support/broker.ts'
import { createAuthority } from '../../support/certificates.ts'
import { RealKafka, kafkaClassPath } from '../real-kafka.ts'
import { Side, Target } from '../support.ts'
import type { Read } from '../support.ts'
import { draw } from '../../support/seeds.ts'

const kills = Number(process.env['LINK_KILLS'] ?? 2)
const kinds = ['java', 'librdkafka'] as const
const store = await freshStore()
const ports = [await freePort(), await freePort(), await freePort()]
const securePorts = [await freePort(), await freePort()]
const folder = await mkdtemp(join(tmpdir(), 'bayou-link-'))
const plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const httpPort = await freePort()
const brokers: TestBroker[] = []
const children: ChildProcess[] = []
let kafka: RealKafka
let source: Side
let target: Target
let classPath: string

async function startBayou(id: number): Promise<void> {
  const args = ['--node-id', `${id}`, '--group-initial-rebalance-delay-ms', '0', '--topic-defaults', 'expiring bayou.table.retention.ms=-1']
  brokers[id] = await startTestBroker({
    store,
    port: ports[id]!,
    args: [...args, '--link-config-dir', folder, ...(id === 0 ? ['--http', `127.0.0.1:${httpPort}`] : [])],
  })
}

/** Starts Client.java or client.py. `end` returns the lines that it has printed. */
function client(kind: (typeof kinds)[number], ...args: string[]) {
  const java = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', classPath, 'Client']
  const [command, ...first] =
    kind === 'java' ? ['java', ...java] : [process.env['BAYOU_PYTHON'] ?? 'python3', join(import.meta.dirname, 'client.py')]
  const child = spawn(command, [...first, ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
  children.push(child)
  const lines: string[] = []
  createInterface({ input: child.stdout }).on('line', line => lines.push(line))
  const closed = once(child, 'close')
  const end = async (): Promise<string[]> => {
    child.stdin.end('\n')
    assert.equal((await closed)[0], 0, `${kind} ${args.join(' ')}`)
    return lines
  }
  const progress = async (): Promise<void> => {
    const count = lines.length
    await eventually(`progress of ${kind} ${args.join(' ')}`, () => lines.length > count + 20, 120_000)
  }
  return { lines, end, progress }
}

/** As the command `consume` of the other clients. */
async function consumeWithKafkajs(side: Side, topic: string, count: number): Promise<string[]> {
  const consumer = side.kafka.consumer({ groupId: 'kafkajs', maxWaitTimeInMs: 100 })
  const lines: string[] = []
  const next = new Map<number, number>()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    async eachMessage({ partition, message: { offset, value } }) {
      if (lines.length === count) return
      lines.push(`${partition} ${offset} ${String(value)}`)
      next.set(partition, Number(offset) + 1)
    },
  })
  await eventually('the records of kafkajs', () => lines.length === count, 120_000)
  await consumer.commitOffsets(Array.from(next, ([partition, offset]) => ({ topic, partition, offset: `${offset}` })))
  await consumer.disconnect()
  return lines
}

/** Reads a part at the source, here, at the source again, and here. Returns the lines of all parts. */
async function wander(reader: (typeof kinds)[number] | 'kafkajs' | 'job', topic: string): Promise<string[]> {
  const lines: string[] = []
  for (const side of [source, target, source, target]) {
    if (side === source && lines.length > 0 && reader !== 'job') {
      const { partitions } = (await target.admin.fetchOffsets({ groupId: reader }))[0]!
      await source.admin.setOffsets({ groupId: reader, topic, partitions })
    }
    const next = Number(lines.at(-1)?.split(' ')[1] ?? -1) + 1
    if (reader === 'job') lines.push(...(await client('java', 'resume', side.address, topic, `${next}`, '20').end()))
    else if (reader === 'kafkajs') lines.push(...(await consumeWithKafkajs(side, topic, 40)))
    else lines.push(...(await client(reader, 'consume', side.address, topic, reader, '40').end()))
  }
  return lines
}

const both = (side: Side, topic: string): Promise<Read[][]> => Promise.all([0, 1].map(partition => side.read(topic, partition)))
const linesOf = (partitions: readonly Read[][]): string[] =>
  partitions.flatMap((records, i) => records.map(one => `${i} ${one.offset} ${one.value}`))

before(async () => {
  const authority = await createAuthority()
  const { key, cert } = await authority.issue([{ shortName: 'CN', value: 'kafka' }])
  const login = `security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=${plain} username="link" password="secret";`
  await writeFile(join(folder, 'client.properties'), `${login}\nssl.truststore.location=ca.pem`)
  await writeFile(join(folder, 'ca.pem'), authority.cert)
  const settings = {
    'broker.session.timeout.ms': 5000,
    'broker.heartbeat.interval.ms': 500,
    'zookeeper.session.timeout.ms': 6000,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': key.replaceAll(/\r?\n/g, ' '),
    'ssl.keystore.certificate.chain': cert.replaceAll(/\r?\n/g, ' '),
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${plain} user_link="secret";`,
  }
  ;[kafka] = await Promise.all([
    RealKafka.start(2, settings, id => [`SASL_SSL://127.0.0.1:${securePorts[id]}`]),
    startBayou(0).then(() => Promise.all([1, 2].map(startBayou))),
  ])
  classPath = `${await kafkaClassPath('4.4')}:${kafka.folder}`
  await runToEnd(
    'javac',
    ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-cp', classPath, '-d', kafka.folder, join(import.meta.dirname, 'Client.java')],
    { timeoutMs: 120_000 },
  )
  source = new Side(kafka.addresses.join(','))
  target = new Target(brokers.map(({ address }) => address).join(','), `http://127.0.0.1:${httpPort}`)
})

after(async () => {
  // A broker that stops by itself explains a failure better than its clients do. It may not have ended yet.
  for (const [id, { process: child, log }] of brokers.entries()) {
    if (child.exitCode !== null || log.some(({ level }) => level === 'fatal'))
      console.error(`broker ${id} has stopped by itself: ${JSON.stringify(log.slice(-20))}`)
  }
  for (const child of children) child.kill('SIGKILL')
  await Promise.all([source?.close(), target?.close()])
  await Promise.all([...brokers.map(broker => broker.kill()), kafka?.stop()])
  await Promise.all([removeStore(store), rm(folder, { recursive: true })])
})

test('a move with kills on both sides loses, doubles and reorders nothing', async t => {
  for (const topic of ['transacted', 'moved']) await source.create(topic, 2, {}, 2)
  await source.create('compacted', 1, { 'cleanup.policy': 'compact', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0.01' }, 2)
  await source.create('expiring', 1, {}, 2)
  let isWriting = true
  const writer = (async () => {
    for (let n = 0; isWriting; n++, await sleep(30)) {
      await source.send('compacted', ...[`${n % 5}`, `once/${n}`, `${n % 11}`].map(key => ({ key, value: `${n}` })))
      await source.send('expiring', `${n}`)
    }
  })()
  const transactions = client('librdkafka', 'transact', source.address, 'transacted')
  const direct = kinds.map(kind => client(kind, 'produce', source.address, 'moved', kind, '0'))
  await Promise.all([transactions, ...direct].map(one => one.progress()))
  const bootstrap = securePorts.map(port => `127.0.0.1:${port}`).join(',')
  await target.ok(`link create prod --bootstrap ${bootstrap} --command-config client.properties --topics .*`)

  // The producers move one after the other.
  const acknowledged: string[] = []
  const producers: ReturnType<typeof client>[] = []
  for (const [i, kind] of kinds.entries()) {
    acknowledged.push(...(await direct[i]!.end()))
    producers.push(client(kind, 'produce', target.address, 'moved', kind, `${direct[i]!.lines.length}`))
  }
  const progress = () => Promise.all([transactions, ...producers].map(one => one.progress()))
  for (let kill = 0; kill < kills; kill++) {
    await progress()
    await source.deleteBelow('expiring', (await target.bounds('expiring'))[0]![1])
    await Promise.all([kafka.kill((kill + 1) % 2), sleep(draw() * 1000).then(() => brokers[kill % 3]!.kill())])
    await Promise.all([kafka.startBroker((kill + 1) % 2), startBayou(kill % 3)])
    await eventually('the replicas', () => source.isInSync(), 120_000)
  }
  await progress()

  await eventually('records for the groups', () => transactions.lines.length > 60)
  const consumed = await Promise.all(([...kinds, 'kafkajs', 'job'] as const).map(reader => wander(reader, 'transacted')))
  isWriting = false
  await Promise.all([writer, transactions.end()])

  await Promise.all(producers.map(one => one.progress()))
  const beforePromotion = producers.map(({ lines }) => lines.length)
  await target.ok('link promote prod moved')
  const endsAtPromotion = await source.bounds('moved')
  await Promise.all(producers.map(one => one.progress()))
  for (const producer of producers) acknowledged.push(...(await producer.end()))
  const waits = producers.map(({ lines }, i) => Math.max(...lines.slice(beforePromotion[i]).map(line => Number(line.split(' ')[3]))))
  t.diagnostic(`${acknowledged.length} records; around the promotion, ${kinds.join(' and ')} waited at most ${waits.join(' and ')} ms`)

  const moved = await both(target, 'moved')
  assert.deepEqual(
    acknowledged.filter(line => line.startsWith('failed')),
    [],
  )
  // Neither client knows the offset of a batch that the source has recognised as a duplicate.
  const stored = new Map(linesOf(moved).map(line => [line.split(' ')[2], line]))
  assert.equal(moved.flat().length, acknowledged.length)
  for (const [partition, offset, value] of acknowledged.map(line => line.split(' ')))
    assert.ok(
      Number(offset) < 0 ? stored.has(value) : stored.get(value) === `${partition} ${offset} ${value}`,
      `${partition} ${offset} ${value}`,
    )
  for (const kind of kinds) {
    for (const [partition, records] of moved.entries()) {
      const numbers = records.flatMap(({ value }) => (value!.startsWith(kind) ? [Number(value!.split('/')[1])] : []))
      assert.deepEqual(
        numbers,
        numbers.map((_, i) => 2 * i + partition),
      )
    }
  }
  assert.deepEqual(await source.bounds('moved'), endsAtPromotion)
  for (const [i, records] of (await both(source, 'moved')).entries()) assert.deepEqual(moved[i]!.slice(0, records.length), records)

  const committed = await target.equals(source, 'transacted')
  assert.ok(committed.every(({ value }) => value!.startsWith('committed')))
  assert.deepEqual(
    await target.rows('transacted'),
    committed.map(({ offset }) => offset),
  )
  const all = linesOf(await both(source, 'transacted'))
  for (const lines of consumed) {
    for (const partition of ['0 ', '1 ']) {
      const [read, wanted] = [lines, all].map(some => some.filter(line => line.startsWith(partition)))
      assert.deepEqual(read, wanted!.slice(0, read!.length))
    }
  }

  await target.equals(source, 'expiring')
  const [[start, end] = assert.fail()] = await source.bounds('expiring')
  assert.ok(start > 0)
  assert.deepEqual(
    await target.rows('expiring'),
    Array.from({ length: end }, (_, i) => i),
  )

  // Each side compacts by itself.
  await target.caughtUp(source, 'compacted')
  const [here, there] = await Promise.all(
    [target, source].map(async side => new Map((await side.read('compacted')).map(one => [one.key, one]))),
  )
  assert.deepEqual(here, there)
  assert.deepEqual(
    (await target.status('prod')).mirrors.map(({ state }) => state),
    ['copying', 'copying', 'promoted', 'copying'],
  )
  assert.deepEqual(
    brokers.flatMap(({ log }) => log.filter(({ level }) => level === 'error')),
    [],
  )
})
