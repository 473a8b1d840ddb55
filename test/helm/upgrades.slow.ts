/**
 * `helm install` and `helm upgrade` from the last release, against a real control plane, while a producer runs. No container may fail, the
 * rollout must end, and records and committed offsets must last. The autoscaler and declared topics are tested here, too.
 */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import kafkajs from 'kafkajs'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { folderOf, lastRelease } from '../releases/releases.ts'
import { eventually } from '../support/broker.ts'
import { freePorts } from '../support/daemon.ts'
import { RawClient } from '../support/raw-client.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { noKubernetes, startControlPlane } from './control-plane.ts'
import type { ControlPlane } from './control-plane.ts'
import { Kubelet } from './kubelet.ts'
import { serveMetricsApi } from './metrics-api.ts'
import { Rendered, chart, helm as helmPath, noHelm, run } from './rendered.ts'
import { isRolledOut, setFlags, until } from './rollout.ts'
import type { Values } from './rollout.ts'

const { Kafka, KafkaJSError, Partitioners, logLevel } = kafkajs

interface Upgrade {
  /** The tag of the image that is installed first. */
  readonly from: string
  readonly installed: Values
  readonly changed: Values & { readonly replicas: number }
  readonly reusesValues: boolean
  /** What the pods do in the upgrade. */
  readonly events: string
  readonly usesVolume?: boolean
}

const last = lastRelease.commit
const upgrades: readonly Upgrade[] = [
  {
    from: last,
    installed: { replicas: 2 },
    changed: { replicas: 3 },
    reusesValues: true,
    events: `start 2 now, stop 1 ${last}, start 1 now, stop 0 ${last}, start 0 now`,
  },
  { from: last, installed: {}, changed: { replicas: 1 }, reusesValues: false, usesVolume: true, events: `stop 0 ${last}, start 0 now` },
  { from: 'now', installed: {}, changed: { replicas: 2 }, reusesValues: true, events: 'start 1 now' },
]

const skip = noHelm || noKubernetes || unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')
const timeout = 600_000
/** Each has up to four brokers. All at once, they miss their heartbeats on two cores. */
const SCENES_AT_ONCE = 2

describe('helm upgrade', { skip, concurrency: SCENES_AT_ONCE }, () => {
  const images: Record<string, string> = { now: root, [last]: folderOf(lastRelease) }
  const work = mkdtempSync(join(tmpdir(), 'bayou-kubernetes-'))
  const network = `127.${randomInt(1, 255)}`
  let plane: ControlPlane
  let minio: RunningMinio
  before(async () => void ([plane, minio] = await Promise.all([startControlPlane(work), startMinio({ dir: join(work, 'minio') })])), {
    timeout,
  })
  after(async () => {
    await Promise.all([plane.stop(), minio.stop()])
    rmSync(work, { recursive: true })
  })

  for (const [index, upgrade] of upgrades.entries()) {
    const { from, changed, reusesValues, usesVolume } = upgrade
    const title = `from ${from} to replicas=${changed.replicas}${reusesValues ? ' with its values' : ''}${usesVolume ? ' on a volume' : ''}`
    test(title, { timeout }, async t => {
      const namespace = `case-${index}`
      await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
      const kubelet = new Kubelet({ plane, namespace, network: `${network}.${index}`, work, images })
      t.after(() => kubelet.stop())
      await Promise.race([kubelet.failed, installAndUpgrade(t, upgrade, namespace, kubelet)])
    })
  }

  test('the autoscaler doubles busy brokers, an upgrade keeps them, and idle ones are stopped', { timeout }, async t => {
    const namespace = 'autoscaled'
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
    const kubelet = new Kubelet({ plane, namespace, network: `${network}.${upgrades.length}`, work, images })
    t.after(() => kubelet.stop())
    await Promise.race([kubelet.failed, autoscale(t, namespace, kubelet)])
  })

  test('declared topics are created and changed in a cluster where clients may do neither', { timeout }, async t => {
    const namespace = 'declared'
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
    const kubelet = new Kubelet({ plane, namespace, network: `${network}.${upgrades.length + 1}`, work, images })
    t.after(() => kubelet.stop())
    await Promise.race([kubelet.failed, declare(t, namespace, kubelet)])
  })

  // No pod runs here. The count is read from the response or the manifest, because the autoscaler soon raises it again.
  test('turning the autoscaler on keeps the brokers, also through helm template', { timeout }, async () => {
    const namespace = 'templated'
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
    const fixed = { 'store.url': 's3://lake', replicas: 3 }
    const scaled = { ...fixed, 'autoscaling.enabled': true }
    const manifestOf = async (release: string, values: Values): Promise<string> => {
      const flags = ['--kube-version', '1.31', '--show-only', 'templates/statefulset.yaml', ...setFlags(values)]
      const path = join(work, `${release}.yaml`)
      writeFileSync(path, (await run(helmPath, ['template', release, chart, ...flags])).stdout)
      return path
    }
    const apply = async (release: string, values: Values, ...flags: readonly string[]): Promise<number> =>
      Number(
        await plane.kubectl('apply', ...flags, '-n', namespace, '-f', await manifestOf(release, values), '-o=jsonpath={.spec.replicas}'),
      )

    for (const [release, ...flags] of [['client-side'], ['server-side', '--server-side']] as const) {
      assert.equal(await apply(release, fixed, ...flags), 3)
      assert.equal(await apply(release, { ...scaled, 'autoscaling.keepReplicas': true }, ...flags), 3)
    }

    // The hand-over of KUBERNETES.md, after which no apply changes the number.
    await apply('handed-over', fixed)
    await plane.kubectl('apply', 'set-last-applied', '-n', namespace, '-f', await manifestOf('handed-over', scaled))
    assert.equal(await apply('handed-over', scaled), 3)
    await plane.kubectl('scale', '-n', namespace, 'statefulset/handed-over-bayou', '--replicas=5')
    assert.equal(await apply('handed-over', scaled), 5)

    // A revision without the field would start one broker, and a rollback to it would leave one.
    const { stdout } = await plane.helm('install', 'events', chart, '--namespace', namespace, '--output=json', ...setFlags(scaled))
    assert.equal(new Rendered((JSON.parse(stdout) as { manifest: string }).manifest).one('StatefulSet').spec.replicas, 3)

    await plane.kubectl('scale', '-n', namespace, 'statefulset/events-bayou', '--replicas=5')
    await plane.helm('upgrade', 'events', chart, '--namespace', namespace, '--reuse-values', '--set', 'replicas=6')
    assert.ok(Number(await plane.kubectl('get', '-n', namespace, 'statefulset/events-bayou', '-o=jsonpath={.spec.replicas}')) >= 5)
  })

  test('the flags that a refusal names set the number of brokers, also after another program has scaled them', { timeout }, async () => {
    const namespace = 'advised'
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
    const upgrade = (...flags: string[]) => plane.helm('upgrade', '--install', 'events', chart, '-n', namespace, '--reuse-values', ...flags)
    await upgrade(...setFlags({ 'store.url': 's3://lake', replicas: 2 }))
    await plane.kubectl('scale', '-n', namespace, 'statefulset/events-bayou', '--replicas=3')
    // No pod runs here, and only ready brokers keep the store from changing.
    const status = `/apis/apps/v1/namespaces/${namespace}/statefulsets/events-bayou`
    const pods = `/api/v1/namespaces/${namespace}/pods/events-bayou-0/status`
    await eventually('the pod', () =>
      plane.call('PATCH', pods, { status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } }).catch(() => null),
    )
    await eventually('a ready broker', async () => JSON.stringify(await plane.call('GET', status)).includes('"readyReplicas":1'))
    const refusal = await upgrade('--set', 'store.url=s3://other').then(String, String)
    const [flags] = /--set replicas=0,\S+( --force-conflicts)?/.exec(refusal) ?? assert.fail(refusal)
    await upgrade(...flags.split(' '))
    assert.equal(await plane.kubectl('get', '-n', namespace, 'statefulset/events-bayou', '-o=jsonpath={.spec.replicas}'), '0')
  })

  async function autoscale(t: TestContext, namespace: string, kubelet: Kubelet): Promise<void> {
    const [kafkaPort, httpPort] = await freePorts(2)
    // It stays until the end: Helm asks all APIs for their resources, also in the other tests.
    const metricsApi = await serveMetricsApi(plane, pod => `http://${kubelet.addressOf(Number(pod.split('-').at(-1)))}:${httpPort}/metrics`)
    metricsApi.unref()
    const helm = (command: string, values: Values, ...flags: readonly string[]): Promise<unknown> =>
      plane.helm(command, 'events', join(root, 'helm', 'bayou'), '--namespace', namespace, ...setFlags(values), ...flags)
    const ports = { 'listeners.kafka.port': kafkaPort!, 'listeners.http.port': httpPort! }
    await helm('install', {
      ...storeOf(namespace),
      ...ports,
      'image.tag': 'now',
      'autoscaling.enabled': true,
      'autoscaling.busyPercent': 20,
    })
    await until(t, async () => kubelet.events.length > 1 || (await isRolledOut(plane, namespace, 1)))

    const client = await RawClient.connect(`${kubelet.addressOf(0)}:${kafkaPort}`)
    const resources = [{ resourceType: 4, resourceName: '0', configurationKeys: null }]
    while (kubelet.events.length < 2 && !t.signal.aborted)
      await Promise.all(Array.from({ length: 20 }, () => client.send(DescribeConfigs, 1, { resources, includeSynonyms: true })))
    client.close()
    await until(t, () => isRolledOut(plane, namespace, 2))
    await helm('upgrade', { 'autoscaling.busyPercent': 60 }, '--reuse-values')
    await until(t, () => isRolledOut(plane, namespace, 2))
    assert.deepEqual(kubelet.events, ['start events-bayou-0 now', 'start events-bayou-1 now'])

    // The autoscaler has written the field, so this must not conflict with it.
    await helm('upgrade', { replicas: 3 }, '--reuse-values')
    await until(t, () => isRolledOut(plane, namespace, 3))

    // Only the quiet quarter of an hour is left out.
    await helm('upgrade', { replicas: 2 }, '--reuse-values')
    await until(t, () => isRolledOut(plane, namespace, 3))
    kubelet.events.length = 0
    await plane.call('PATCH', `/apis/autoscaling/v2/namespaces/${namespace}/horizontalpodautoscalers/events-bayou`, {
      spec: { behavior: { scaleDown: { stabilizationWindowSeconds: 0 } } },
    })
    await until(t, async () => kubelet.events.length > 0 && (await isRolledOut(plane, namespace, 2)))
    assert.deepEqual(kubelet.events, ['stop events-bayou-2 now'])
  }

  async function declare(t: TestContext, namespace: string, kubelet: Kubelet): Promise<void> {
    const [kafkaPort, httpPort] = await freePorts(2)
    const values = { ...storeOf(namespace), 'listeners.kafka.port': kafkaPort!, 'listeners.http.port': httpPort!, 'image.tag': 'now' }
    const rollOut = async (topics: readonly object[]): Promise<void> => {
      const path = join(work, 'declared.json')
      const acls = ['DESCRIBE', 'DESCRIBE_CONFIGS'].map(operation => `TOPIC:LITERAL:* ALLOW ${operation} * User:ANONYMOUS`)
      writeFileSync(path, JSON.stringify({ replicas: 2, authorization: { enabled: true, acls }, topics }))
      await plane.helm('upgrade', '--install', 'events', chart, '--namespace', namespace, '--values', path, ...setFlags(values))
      await until(t, () => isRolledOut(plane, namespace, 2))
    }
    /** Waits until each topic has this number of partitions and this retention. */
    const untilTopics = (expected: Readonly<Record<string, readonly [number, string]>>): Promise<void> =>
      until(t, async () => {
        const client = await RawClient.connect(`${kubelet.addressOf(0)}:${kafkaPort}`)
        const { topics } = await client.send(Metadata, 12, { topics: null })
        const resources = topics.map(({ name }) => ({ resourceType: 2, resourceName: name!, configurationKeys: ['retention.ms'] }))
        const { results } = await client.send(DescribeConfigs, 1, { resources, includeSynonyms: false }).finally(() => client.close())
        const found = topics.map(({ name, partitions }, i) => [name, [partitions.length, results[i]!.configs[0]?.value]])
        return isDeepStrictEqual(Object.fromEntries(found), expected)
      })

    const forever = '-1'
    const first = [
      { name: 'orders', partitions: 3, configs: { 'retention.ms': 864_000_000 }, allowDataLoss: true },
      { name: 'wide', partitions: 4 },
      { name: 'left', partitions: 1 },
    ]
    await rollOut(first)
    await untilTopics({ orders: [3, '864000000'], wide: [4, forever], left: [1, forever] })
    const untilDuty = (kind: string, state: string): Promise<void> =>
      until(t, async () => {
        const pages = [0, 1].map(async index => (await fetch(`http://${kubelet.addressOf(index)}:${httpPort}/metrics`)).text())
        return (await Promise.all(pages)).join('').includes(`\nbayou_duties{kind="${kind}",state="${state}"} 1\n`)
      })

    kubelet.stalePods.add('events-bayou-1')
    await rollOut([
      { name: 'orders', partitions: 6, configs: { 'retention.ms': -1 } },
      { name: 'wide', partitions: 2 },
    ])
    await untilDuty('declared-copies', 'waiting')
    await untilTopics({ orders: [3, '864000000'], wide: [4, forever], left: [1, forever] })
    kubelet.stalePods.clear()
    await untilTopics({ orders: [6, '-1'], wide: [4, forever], left: [1, forever] })
    await untilDuty('declared-topic', 'failing')

    await plane.helm('rollback', 'events', '--namespace', namespace)
    await untilTopics({ orders: [6, '864000000'], wide: [4, forever], left: [1, forever] })
    assert.equal(kubelet.events.length, 2, 'no pod was restarted')
  }

  function storeOf(namespace: string): Values {
    return {
      'store.url': `s3://${minio.bucket}/${namespace}`,
      'store.endpoint': minio.endpoint,
      'store.region': minio.env.AWS_REGION,
      'store.credentials.accessKeyId': minio.env.AWS_ACCESS_KEY_ID,
      'store.credentials.secretAccessKey': minio.env.AWS_SECRET_ACCESS_KEY,
    }
  }

  async function installAndUpgrade(t: TestContext, upgrade: Upgrade, namespace: string, kubelet: Kubelet): Promise<void> {
    const rollOut = async (command: string, tag: string, values: Values, ...flags: readonly string[]): Promise<void> => {
      const sets = setFlags({ ...values, 'image.tag': tag })
      await plane.helm(command, 'events', join(images[tag]!, 'helm', 'bayou'), '--namespace', namespace, ...sets, ...flags)
      await until(t, () => isRolledOut(plane, namespace, Number(values['replicas'] ?? 1)))
    }
    const [kafkaPort, httpPort] = await freePorts(2)
    const installed = {
      'listeners.kafka.port': kafkaPort!,
      'listeners.http.port': httpPort!,
      'config.group\\.initial\\.rebalance\\.delay\\.ms': 0,
      'config.offsets\\.topic\\.num\\.partitions': 1,
      ...(upgrade.usesVolume !== true && storeOf(namespace)),
      ...upgrade.installed,
    }
    await rollOut('install', upgrade.from, installed)

    const address = `${kubelet.addressOf(0)}:${kafkaPort}`
    const retry = { retries: 20, maxRetryTime: 1000 }
    const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, connectionTimeout: 10_000, retry })
    const [admin, consumer] = [kafka.admin(), kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })]
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await Promise.all([admin.connect(), producer.connect()])
    await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 1 }] })
    await producer.send({ topic: 'orders', messages: [{ value: 'consumed' }, { value: 'waiting' }] })
    // Pods that start in parallel join in any order, so any of them may be the coordinator.
    let tries = 0
    await until(t, async () => {
      const client = await RawClient.connect(`${kubelet.addressOf(tries++ % Number(upgrade.installed['replicas'] ?? 1))}:${kafkaPort}`)
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
      const response = await client.send(OffsetCommit, 8, { groupId: 'billing', topics }).finally(() => client.close())
      return response.topics[0]!.partitions[0]!.errorCode === 0
    })
    const acknowledged = new Map([['1', 'waiting']])
    let isOver = false
    const produce = async (): Promise<void> => {
      // Ends with a record that was sent after the rollout.
      for (let count = 0, isLast = false; !isLast; count++) {
        await sleep(500, null, { signal: t.signal })
        try {
          const wasOver = isOver
          const [result] = await producer.send({ topic: 'orders', messages: [{ value: String(count) }] })
          acknowledged.set(result!.baseOffset!, String(count))
          isLast = wasOver
        } catch (error) {
          // A single broker is away during its restart.
          if (!(error instanceof KafkaJSError)) throw error
        }
      }
    }

    kubelet.events.length = 0
    const { changed, reusesValues } = upgrade
    const upgrading = reusesValues
      ? rollOut('upgrade', 'now', changed, '--reset-then-reuse-values')
      : rollOut('upgrade', 'now', { ...installed, ...changed })
    await Promise.all([produce(), upgrading.then(() => (isOver = true))])
    assert.equal(kubelet.events.join(', ').replaceAll('events-bayou-', ''), upgrade.events)

    const metrics = async (): Promise<string> => (await fetch(`http://${kubelet.addressOf(0)}:${httpPort}/metrics`)).text()
    await until(t, async () => (await metrics()).includes(`\nbayou_cluster_brokers ${changed.replicas}\n`))
    const received = new Map<string, string>()
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void received.set(message.offset, String(message.value)) })
    await until(t, () => received.has([...acknowledged.keys()].at(-1)!))
    assert.ok(!received.has('0'), 'the group continues at its committed offset')
    for (const [offset, value] of acknowledged) assert.equal(received.get(offset), value)
    await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()])
  }
})
