/** A release of the chart: its pods, volumes, Service and DNS names, as `helm template` renders them. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { errorName } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import { until } from '../failover/until.ts'
import { renderChart } from '../helm/rendered.ts'
import type { Rendered, SecretKey } from '../helm/rendered.ts'
import { writeVolume } from '../helm/volume.ts'
import { RawClient } from '../support/raw-client.ts'
import type { Host, Network } from './network.ts'
import { Pod } from './pod.ts'
import type { PodSpec } from './pod.ts'
import type { Store } from './store.ts'

/** The one for which `renderChart` renders. */
export const NAMESPACE = 'events'
const PARTITIONS = 3
const TOPIC_RESOURCE = 2
const SET = 0
const YEAR_MS = 365 * 86_400_000

type Files = Readonly<Record<string, string>>

export interface InstallOptions {
  /** ConfigMaps and Secrets that the values name. */
  readonly objects?: Readonly<Record<string, Files>>
  /** For reading the metrics, if the HTTP port needs authentication. */
  readonly headers?: Readonly<Record<string, string>>
}

/** The names that the search path of a pod resolves. */
const namesOf = (name: string): string[] => [
  `${name}.${NAMESPACE}.svc.cluster.local`,
  `${name}.${NAMESPACE}.svc`,
  `${name}.${NAMESPACE}`,
  name,
]

export class Brokers {
  readonly pods: Pod[] = []
  /** The name and port of the Service. */
  bootstrap!: string
  rendered!: Rendered
  #checkout!: string
  readonly #store: Store
  /** ConfigMaps and Secrets by their names. */
  readonly #objects = new Map<string, Files>()

  private constructor(store: Store) {
    this.#store = store
    this.#objects.set('minio-ca', { 'ca.crt': store.authority.cert }).set('minio-keys', store.keys)
  }

  /** Resolves when the brokers know each other. `values` are arguments of helm's `--set`, or whole flags. */
  static async install(
    network: Network,
    store: Store,
    checkout: string,
    values: readonly string[],
    { objects = {}, headers = {} }: InstallOptions = {},
  ): Promise<Brokers> {
    const brokers = new Brokers(store)
    for (const [name, files] of Object.entries(objects)) brokers.#objects.set(name, files)
    await brokers.upgrade(checkout, values)
    const { rendered, pods } = brokers
    const service = rendered.all('Service').find(({ spec }) => spec.clusterIP !== 'None')!
    const names = namesOf(service.metadata.name)
    const setEndpoints = network.addService(names)
    brokers.bootstrap = `${names[0]}:${service.spec.ports.find(({ name }) => name === 'kafka')!.port}`
    const followReadiness = (): void => setEndpoints(pods.filter(pod => pod.isReady).map(pod => pod.host))
    const { metadata, spec } = rendered.one('StatefulSet')
    for (let index = 0; index < spec.replicas; index++) {
      const name = `${metadata.name}-${index}`
      const host = await network.addHost(name, ...namesOf(`${name}.${spec.serviceName}`), ...namesOf(spec.serviceName))
      pods.push(new Pod(host, () => brokers.#specOf(index), followReadiness, headers))
    }
    // The order of joining decides who leads what, and so which clients a fault hits. Two runs can only be compared if it is the same.
    // The last pod gets the most coordinators, so scenes let it fail. That is pod 1, which the ids of most kafkajs clients choose.
    for (const pod of [...pods.slice(2), ...pods.slice(0, 2)]) await pod.start()
    await brokers.whole()
    return brokers
  }

  get hosts(): Host[] {
    return this.pods.map(({ host }) => host)
  }

  /** Renders the chart of a checkout. Volumes change at once, and all else when a pod starts again. */
  async upgrade(checkout: string, values: readonly string[]): Promise<void> {
    const { url, endpoint, region } = this.#store
    this.rendered = await renderChart(
      join(checkout, 'helm/bayou'),
      join(import.meta.dirname, 'values.yaml'),
      `store.url=${url},store.endpoint=${endpoint},store.region=${region}`,
      ...values,
    )
    this.#checkout = checkout
    for (const { metadata, data } of this.rendered.all('ConfigMap')) this.#objects.set(metadata.name, data)
    for (const { metadata, stringData } of this.rendered.all('Secret')) this.#objects.set(metadata.name, stringData)
    this.#mount()
  }

  secretOf({ name, key }: SecretKey): string | undefined {
    return this.#objects.get(name)?.[key]
  }

  /** Creates or replaces a ConfigMap or a Secret. */
  apply(name: string, files: Files): void {
    this.#objects.set(name, files)
    this.#mount()
  }

  /** Replaces the pods as a StatefulSet does. */
  async rollOut(): Promise<void> {
    for (const pod of this.pods.toReversed()) {
      await pod.stop()
      await pod.start()
    }
  }

  /** Resolves when each running broker is ready, and counts just those as live. */
  async whole(): Promise<void> {
    const running = this.pods.filter(pod => pod.isRunning)
    for (const pod of running) {
      const seesAll = async (): Promise<boolean> => pod.isReady && (await pod.metric('bayou_cluster_brokers')) === running.length
      await until(`${pod.host.name} is ready and sees all brokers`, seesAll)
    }
  }

  async createTopics(names: readonly string[]): Promise<void> {
    const topics = names.map(name => ({ name, numPartitions: PARTITIONS, replicationFactor: -1 }))
    const response = await this.#ask(client => client.send(CreateTopics, 5, { topics, timeoutMs: 60_000 }))
    for (const { name, errorCode, errorMessage } of response.topics) assert.equal(errorCode, 0, `${name}: ${errorMessage}`)
  }

  /** Writes an entry to the journal, by a change that no client notices. Returns false if the store has not answered in time. */
  async writeJournal(topic: string): Promise<boolean> {
    const configs = [{ name: 'retention.ms', configOperation: SET, value: String(YEAR_MS) }]
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }]
    const { responses } = await this.#ask(client => client.send(IncrementalAlterConfigs, 1, { resources }))
    const { errorCode, errorMessage } = responses[0]!
    if (errorName(errorCode) === 'REQUEST_TIMED_OUT') return false
    assert.equal(errorCode, 0, `${topic}: ${errorMessage}`)
    return true
  }

  /** The pods that lead any of the topics. The one with the most partitions is first. */
  async leadersOf(names: readonly string[]): Promise<Pod[]> {
    const { topics } = await this.#ask(client => client.send(Metadata, 9, { topics: names.map(name => ({ name })) }))
    const byLeader = Map.groupBy(
      topics.flatMap(({ partitions }) => partitions),
      ({ leaderId }) => leaderId,
    )
    return [...byLeader].sort(([, a], [, b]) => b.length - a.length).flatMap(([id]) => this.pods[id] ?? [])
  }

  async #ask<T>(request: (client: RawClient) => Promise<T>): Promise<T> {
    await until('a broker is ready', () => this.pods.some(pod => pod.isReady))
    const client = await RawClient.connect(this.pods.find(pod => pod.isReady)!.addressOf('kafka'), { answerMs: 90_000 })
    return request(client).finally(() => client.close())
  }

  #specOf(index: number): PodSpec {
    const { container } = this.rendered
    const variables = this.rendered.environmentOf(index)
    for (const { name, valueFrom: { secretKeyRef } = {} } of container.env ?? []) {
      const value = secretKeyRef && this.secretOf(secretKeyRef)
      if (value !== undefined) variables[name] = value
    }
    return { checkout: this.#checkout, container, variables }
  }

  /** All pods have the same files, so they share the sandbox's /etc. The folder of a host stands for its emptyDir. */
  #mount(): void {
    for (const { name, mountPath } of this.rendered.container.volumeMounts) {
      const { configMap, secret } = this.rendered.pod.spec.volumes.find(volume => volume.name === name)!
      const source = configMap?.name ?? secret?.secretName
      if (source === undefined) continue
      assert.ok(mountPath.startsWith('/etc/'), `${mountPath} is outside of the sandbox`)
      writeVolume(mountPath, this.#objects.get(source) ?? assert.fail(`no ConfigMap or Secret ${source}`))
    }
  }
}
