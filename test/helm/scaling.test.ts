/**
 * Real brokers with the settings, variables and hooks of the rendered pods, in the order of events of Kubernetes: scale up, roll, scale down.
 * A producer and a consumer group run all the time. Needs helm, like `chart.test.ts`.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { RawClient } from '../support/raw-client.ts'
import { root } from '../support/source-scan.ts'
import { noHelm, render, run } from './rendered.ts'
import type { Rendered } from './rendered.ts'

interface Pod {
  readonly address: string
  preStop(): Promise<unknown>
  /** Sends SIGTERM, and returns the exit code. */
  terminate(): Promise<unknown>
}

/** Resolves when the readiness probe succeeds. Store and addresses are replaced by those of this machine. */
async function startPod(t: TestContext, rendered: Rendered, folder: string, index: number, address = '127.0.0.1:0'): Promise<Pod> {
  const { command, args, lifecycle, readinessProbe } = rendered.container
  const local = { BAYOU_STORE: join(folder, 'store'), BAYOU_LISTEN: address, BAYOU_ADVERTISE: address, BAYOU_HTTP: '127.0.0.1:0' }
  const declarations = join(folder, `declarations-${index}.yaml`)
  await writeFile(declarations, rendered.filesAt('/etc/bayou-declarations')['declarations.yaml']!)
  const options = { cwd: root, env: { ...process.env, ...rendered.environmentOf(index), ...local, BAYOU_DECLARATIONS_FILE: declarations } }
  const inCheckout = (words: readonly string[]): string[] =>
    words.slice(1).map(word => word.replace('dist/src/main.js', 'src/main.ts').replace('/etc/bayou', folder))
  const child = spawn(process.execPath, inCheckout([...command, ...args]), options)
  t.after(() => child.kill('SIGKILL'))
  const exited = once(child, 'exit').then(([code]) => code as unknown)
  const ready = await new Promise<Record<string, string>>((resolve, reject) => {
    createInterface({ input: child.stdout }).on('line', line => line.includes('"msg":"ready"') && resolve(JSON.parse(line) as never))
    void exited.then(code => reject(new Error(`pod ${index} ended with ${String(code)}`)))
  })
  assert.equal((await fetch(`http://${ready['http']}${readinessProbe!.httpGet.path}`)).status, 200)
  return {
    address: ready['kafka']!,
    preStop: () => run(process.execPath, inCheckout(lifecycle!.preStop.exec.command), options),
    terminate() {
      child.kill('SIGTERM')
      return exited
    },
  }
}

test('applications run on while the chart is scaled up, rolled and scaled down', { skip: noHelm, timeout: 240_000 }, async t => {
  const rendered = await render(null, 'store.url=s3://lake', 'replicas=3')
  const folder = await mkdtemp(join(tmpdir(), 'bayou-pods-'))
  await writeFile(join(folder, 'bayou.yaml'), rendered.settingsFile)
  const pods = [await startPod(t, rendered, folder, 0)]
  // As behind the Service, a client that bootstraps reaches the pods that run.
  const kafka = new Kafka({ brokers: () => pods.map(({ address }) => address), logLevel: logLevel.NOTHING, retry: { retries: 10 } })
  const [admin, consumer] = [kafka.admin(), kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 100 })]
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })
  await Promise.all([admin.connect(), producer.connect(), consumer.connect()])
  const topics = ['a', 'b', 'c', 'd', 'e', 'f']
  await admin.createTopics({ topics: topics.map(topic => ({ topic, numPartitions: 1 })) })
  // kafkajs is told of one node only.
  const leaders = async (): Promise<Set<number>> => {
    const client = await RawClient.connect(pods[0]!.address)
    const metadata = await client.send(Metadata, 12, { topics: topics.map(name => ({ name })) }).finally(() => client.close())
    return new Set(metadata.topics.map(({ partitions }) => partitions[0]!.leaderId))
  }
  const received = new Map(topics.map(topic => [topic, [] as number[]]))
  // Nothing awaits this, so the test fails at once.
  consumer.on('consumer.crash', ({ payload }) => void (payload.restart || Promise.reject(payload.error)))
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ topic, message }) => void (received.get(topic)![Number(message.offset)] = Number(message.value)),
  })
  const sent: number[] = []
  const over = new AbortController()
  const producing = (async () => {
    for (; !over.signal.aborted; sent.push(sent.length)) {
      await Promise.all(topics.map(topic => producer.send({ topic, messages: [{ value: String(sent.length) }] })))
      await sleep(50, null, { signal: t.signal })
    }
  })()
  const remove = async (index: number): Promise<void> => {
    await pods[index]!.preStop()
    while ((await leaders()).has(index)) await sleep(50, null, { signal: t.signal })
    assert.equal(await pods[index]!.terminate(), 0)
  }

  for (const index of [1, 2]) pods[index] = await startPod(t, rendered, folder, index)
  while ((await leaders()).size < 3) await sleep(200, null, { signal: t.signal })
  for (const index of [2, 1, 0]) {
    await remove(index)
    pods[index] = await startPod(t, rendered, folder, index, pods[index]!.address)
  }
  for (const index of [2, 1]) {
    await remove(index)
    pods.pop()
  }
  over.abort()
  await producing
  for (const values of received.values()) {
    while (values.at(-1) !== sent.at(-1)) await sleep(50, null, { signal: t.signal })
    assert.deepEqual(values, sent)
  }
  await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()])
  await pods[0]!.preStop()
  assert.equal(await pods[0]!.terminate(), 0)
  await rm(folder, { recursive: true })
})
