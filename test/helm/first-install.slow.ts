/** The first days of a release, against a real control plane: MINIO.md, wrong values, and another store. */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import { Reader } from '../guides/reader.ts'
import { assertRestartSkipsNothing } from '../guides/restarted-consumer.ts'
import { startTlsProxy, useTrial } from '../guides/walks/minio.ts'
import { folderOf, lastRelease } from '../releases/releases.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { version } from '../package/support.ts'
import { definitionOf, noKubernetes, startControlPlane } from './control-plane.ts'
import type { ControlPlane } from './control-plane.ts'
import { Kubelet } from './kubelet.ts'
import { chart, helm as helmPath, noHelm, run } from './rendered.ts'
import { isRolledOut, setFlags, until } from './rollout.ts'
import type { Values } from './rollout.ts'

const skip = noHelm || noKubernetes || unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')

describe('a first install', { skip, concurrency: true, timeout: 600_000 }, () => {
  const work = mkdtempSync(join(tmpdir(), 'bayou-kubernetes-'))
  const network = `127.${randomInt(1, 255)}`
  const formerChart = (): string => join(folderOf(lastRelease), 'helm', 'bayou')
  let networks = 0
  let plane: ControlPlane
  before(async () => void (plane = await startControlPlane(work)))
  after(async () => {
    await plane.stop()
    rmSync(work, { recursive: true })
  })

  async function releaseIn(namespace: string) {
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace } })
    const get = (object: string, path: string) => plane.kubectl('get', '-n', namespace, object, `-o=jsonpath={${path}}`)
    return {
      helm: (command: string, values: Values, from = chart, ...flags: string[]) =>
        plane.helm(command, 'events', from, '--namespace', namespace, ...setFlags(values), ...flags),
      /** Stands in for the kubelet, and waits until the StatefulSet counts the pod. */
      setReady: async (t: TestContext, index: number, readyCount: number) => {
        await until(t, async () => (await get('pods', '.items[*].metadata.name')).includes(`events-bayou-${index}`))
        const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }
        await plane.call('PATCH', `/api/v1/namespaces/${namespace}/pods/events-bayou-${index}/status`, { status })
        await until(t, async () => (await get('statefulset/events-bayou', '.status.readyReplicas')) === String(readyCount))
      },
      get,
      policy: () => get('statefulset/events-bayou', '.spec.podManagementPolicy'),
      store: async () => /^store: "(.*)"/m.exec(await get('configmap/events-bayou', '.data.bayou\\.yaml'))![1],
    }
  }

  function withPods(t: TestContext, namespace: string, images: Record<string, string>, steps: (kubelet: Kubelet) => Promise<void>) {
    const kubelet = new Kubelet({ plane, namespace, network: `${network}.${networks++}`, work, images })
    t.after(() => kubelet.stop())
    return Promise.race([kubelet.failed, steps(kubelet)])
  }

  /** A reader of MINIO.md whose helm and kubectl use a new namespace. */
  async function readerIn(t: TestContext, namespace: string, variables = {}): Promise<Reader> {
    await releaseIn(namespace)
    const PATH = [dirname(helmPath), dirname(process.execPath), dirname(process.env['BAYOU_PYTHON']!), process.env['PATH']].join(':')
    const reader = await Reader.open('docs/MINIO.md', work, { ...variables, PATH, KUBECONFIG: 'kubeconfig' })
    t.after(() => reader.close())
    await reader.verbatim(`cp '${join(work, 'kubeconfig')}' .; kubectl config set-context --current --namespace ${namespace}`)
    return reader
  }

  test('MINIO.md: the trial adds MinIO, and clients outside use it', { skip: noDeltaReaders }, async t => {
    const reader = await readerIn(t, 'trial')
    await withPods(t, 'trial', { [version]: root }, async kubelet => {
      await reader.verbatim(reader.text('minio.enabled'), { prints: /for evaluation only[^]*Phase: +Succeeded/ })
      // In place of the port-forwards, clients go to the ports of the pod.
      const to = (text: string): string => text.replaceAll('127.0.0.1:9092', '127.0.0.1:9094').replaceAll('127.0.0.1', kubelet.addressOf(0))
      await reader.verbatim(to(reader.text('external.enabled')))
      await until(t, () => isRolledOut(plane, 'trial', 1))
      for (const [, service, port] of reader
        .text('port-forward')
        .replace('9092', '9094')
        .matchAll(/port-forward (\S+) (\d+)/g))
        await reader.verbatim(`kubectl get ${service} -o yaml`, { prints: new RegExp(` port: ${port}$`, 'm') })
      await reader.verbatim('kubectl get pvc/data-events-bayou-minio-0')
      assert.doesNotMatch(await reader.verbatim('helm get values events --all'), /bayou-secret|s3:/, 'a later upgrade can turn MinIO off')
      await useTrial(reader, to)
    })
  })

  test('MINIO.md: an existing MinIO with a private authority, behind a proxy', { skip: noDeltaReaders }, async t => {
    const minio = await startMinio({ dir: join(work, 'existing-minio') })
    const proxy = await startTlsProxy(minio.endpoint)
    t.after(proxy.stop)
    t.after(() => minio.stop())
    const reader = await readerIn(t, 'existing', { ...minio.env, AWS_ENDPOINT_URL: proxy.url })
    reader.write('ca.crt', proxy.ca)
    await withPods(t, 'existing', { [version]: root }, async kubelet => {
      await reader.verbatim(reader.local(reader.text('configmap minio-ca')))
      await until(t, () => isRolledOut(plane, 'existing', 1))
      await assertRestartSkipsNothing(`${kubelet.addressOf(0)}:9092`)
    })
  })

  test('corrected values heal it, helm test passes, and running brokers keep their store', async t => {
    const { helm, store } = await releaseIn('healed')
    const minio = await startMinio({ dir: join(work, 'minio') })
    t.after(() => minio.stop())
    const upgrade = (values: Values) => helm('upgrade', values, chart, '--reuse-values')
    await withPods(t, 'healed', { now: root }, async () => {
      await helm('install', {
        replicas: 2,
        'image.tag': 'mistyped',
        'store.url': 's3://mistyped/first',
        'store.endpoint': minio.endpoint,
        'store.credentials.accessKeyId': minio.env.AWS_ACCESS_KEY_ID,
        'store.credentials.secretAccessKey': minio.env.AWS_SECRET_ACCESS_KEY,
        // Too short for the whole drain.
        terminationGracePeriodSeconds: 45,
      })
      await until(t, async () => (await plane.kubectl('get', 'pods', '-n', 'healed', '-o=name')).includes('events-bayou-1'))
      await upgrade({ 'image.tag': 'now', 'store.url': 's3://bayou/first' })
      await until(t, () => isRolledOut(plane, 'healed', 2))
      assert.match((await plane.helm('test', 'events', '--namespace', 'healed')).stdout, /Phase: +Succeeded/)

      await assert.rejects(upgrade({ 'store.url': 's3://bayou/second' }), {
        stderr: /from s3:..bayou.first to s3:..bayou.second.*replicas=0/,
      })
      assert.equal(await store(), 's3://bayou/first')
      await upgrade({ replicas: 0, 'store.url': 's3://bayou/first/' })
      await until(t, async () => (await plane.kubectl('get', 'pods', '-n', 'healed', '-l=app.kubernetes.io/name=bayou', '-o=name')) === '')
      await upgrade({ 'store.url': 's3://bayou/second' })
      assert.equal(await store(), 's3://bayou/second')
    })
  })

  test('a change between a volume and a bucket is refused before it changes anything, and the advice works', async () => {
    const { helm, store } = await releaseIn('moved')
    const bucket = { 'store.url': 's3://lake/prod' }
    await helm('install', {})
    await assert.rejects(helm('upgrade', bucket), { stderr: /store from the volume.*kubectl -n moved delete statefulset events-bayou/ })
    assert.equal(await store(), '/var/lib/bayou/store')
    await plane.kubectl('-n', 'moved', 'delete', 'statefulset', 'events-bayou')
    await helm('upgrade', bucket)
    await assert.rejects(helm('upgrade', { replicas: 1 }), { stderr: /store to the volume/ })
    assert.equal(await store(), 's3://lake/prod')
  })

  test('ready brokers keep their endpoint, unless the new one is confirmed to be the same store', async t => {
    const { helm, setReady } = await releaseIn('endpoint')
    const at = (endpoint: string): Values => ({ 'store.url': 's3://lake', 'store.endpoint': endpoint })
    await helm('install', at('http://one.test'))
    await setReady(t, 0, 1)
    const upgrade = (values: Values) => helm('upgrade', values, chart, '--reset-then-reuse-values', '--dry-run=server')
    await assert.rejects(upgrade(at('')), { stderr: /endpoint of running brokers from http:..one.test to default.*sameStoreAt=default/ })
    const confirmed = { 'store.sameStoreAt': 'https://one.test' }
    const variable = { 'extraEnv[0].name': 'AWS_ENDPOINT_URL_S3', 'extraEnv[0].value': 'http://two.test' }
    await assert.rejects(upgrade({ ...variable, ...confirmed }), { stderr: /to http:..two.test/ })
    await upgrade(at('http://ONE.test:80/'))
    await upgrade({ ...at('https://one.test'), ...confirmed })
  })

  for (const [part, value, others] of [
    ['account', 'store.account', { 'store.url': 'az://lake' }],
    ['volume', 'persistence.existingClaim', {}],
  ] as const) {
    test(`ready brokers keep their ${part}`, async t => {
      const { helm, setReady } = await releaseIn(part)
      await helm('install', { ...others, [value]: 'one' })
      await setReady(t, 0, 1)
      await assert.rejects(helm('upgrade', { ...others, [value]: 'two' }), {
        stderr: new RegExp(`${part} of running brokers from one to two`),
      })
      await helm('upgrade', { ...others, [value]: 'one' })
    })
  }

  test('brokers with an external listener keep their authentication, unless a setting turns it off', async () => {
    const { helm } = await releaseIn('opened')
    const open = { 'store.url': 's3://lake', 'external.enabled': true, 'external.type': 'NodePort' }
    const secured = { ...open, 'listeners.kafka.protocol': 'SASL_PLAINTEXT' }
    await helm('install', secured)
    await assert.rejects(helm('upgrade', open), {
      stderr: /would turn off.*BAYOU_LISTENERS in extraEnv to PLAINTEXT:..0.0.0.0:9092,EXTERNAL/,
    })
    await helm('upgrade', { ...open, 'config.listener\\.security\\.protocol\\.map': 'PLAINTEXT:PLAINTEXT\\,EXTERNAL:SASL_PLAINTEXT' })
    await assert.rejects(helm('upgrade', open), { stderr: /would turn off/ })
    const listeners = 'PLAINTEXT://0.0.0.0:9092\\,EXTERNAL://0.0.0.0:9094'
    await helm('upgrade', { ...open, 'extraEnv[0].name': 'BAYOU_LISTENERS', 'extraEnv[0].value': listeners })
    await helm('upgrade', open)
  })

  test('no upgrade stops the only ready broker, and the advice works', async t => {
    const { helm, setReady, get } = await releaseIn('last')
    const upgrade = (values: Values) => helm('upgrade', values, chart, '--reuse-values')
    const images = () => get('pods', '.items[*].spec.containers[0].image')
    await helm('install', { 'store.url': 's3://lake', replicas: 2, 'image.tag': 'old' })
    await setReady(t, 1, 1)
    const refusal = { stderr: /no pod before events-bayou-1 is ready.*replicas=3/ }
    await assert.rejects(upgrade({ 'image.tag': 'new' }), refusal)
    await assert.rejects(upgrade({ replicas: 1 }), refusal)
    await upgrade({ 'topics[0].name': 'restarts-nothing' })
    await upgrade({ 'image.tag': 'new', replicas: 3 })
    await until(t, async () => (await get('statefulset/events-bayou', '.status.replicas')) === '3')
    assert.equal(await images(), 'bayou:old bayou:old bayou:new')
  })

  test('a release can move to tools that apply the output of helm template', async () => {
    const { helm, policy } = await releaseIn('applied')
    const apply = async (from: string, ...flags: string[]): Promise<void> => {
      const only = ['--namespace=applied', '--kube-version=1.34', '--show-only=templates/statefulset.yaml']
      writeFileSync(join(work, 'applied.yaml'), (await run(helmPath, ['template', 'events', from, ...only])).stdout)
      await plane.kubectl('apply', '-n', 'applied', '-f', join(work, 'applied.yaml'), ...flags)
    }
    await helm('install', {}, formerChart())
    await apply(chart)
    await apply(chart, '--server-side', '--force-conflicts')
    assert.equal(await policy(), 'Parallel')

    await plane.kubectl('-n', 'applied', 'delete', 'statefulset', 'events-bayou')
    await apply(formerChart())
    await apply(chart)
    assert.equal(await policy(), 'OrderedReady')
  })

  test('a ServiceMonitor that has always lacked credentials gets a warning, and one that would lose access is refused', async () => {
    await plane.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', definitionOf('ServiceMonitor'))
    await plane.kubectl('wait', '--for=condition=Established', 'crd/servicemonitors.monitoring.coreos.com')
    const { helm } = await releaseIn('scraped')
    const locked = { 'serviceMonitor.enabled': true, 'config.http\\.auth': 'basic' }
    await helm('install', { ...locked, 'serviceMonitor.addsCredentialsElsewhere': true })
    assert.match((await helm('upgrade', locked)).stdout, /Prometheus gets status 401/)
    await helm('upgrade', { 'serviceMonitor.enabled': true })
    await assert.rejects(helm('upgrade', locked), { stderr: /Prometheus gets status 401/ })
  })

  test('a release keeps its ordered pods, until its StatefulSet is made anew', async () => {
    const { helm, policy } = await releaseIn('earlier')
    await helm('install', { podManagementPolicy: 'OrderedReady' }, formerChart())
    await helm('upgrade', { replicas: 1 })
    assert.equal(await policy(), 'OrderedReady')
    await plane.kubectl('-n', 'earlier', 'delete', 'statefulset', 'events-bayou', '--cascade=orphan')
    await helm('upgrade', { podManagementPolicy: 'Parallel' })
    await helm('upgrade', { replicas: 1 })
    assert.equal(await policy(), 'Parallel')
  })
})
