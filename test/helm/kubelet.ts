/**
 * Runs the pods of one namespace as a kubelet would, with processes in place of containers: command, variables, volumes, readiness probe,
 * preStop hook and SIGTERM. The tag of an image names a checkout; with an unknown tag the pod stays pending. Each index of a pod has a
 * loopback address of its own, which replaces 0.0.0.0 and its name in the headless Service. Other Services lead to the index 0.
 * The image of MinIO is the MinIO of this machine. Changes of ConfigMaps and Secrets reach the volumes of running pods.
 */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { findMinio } from '../../scripts/minio.ts'
import { startDaemon } from '../support/daemon.ts'
import type { Daemon } from '../support/daemon.ts'
import type { ControlPlane } from './control-plane.ts'
import type { Container } from './rendered.ts'
import { writeVolume } from './volume.ts'

interface Pod {
  readonly metadata: {
    readonly name: string
    readonly uid: string
    readonly labels: Readonly<Record<string, string>>
    readonly deletionTimestamp?: string
  }
  readonly spec: {
    readonly containers: readonly [Container]
    readonly initContainers?: readonly Container[]
    readonly restartPolicy: string
    readonly volumes?: readonly {
      readonly name: string
      readonly configMap?: { readonly name: string }
      readonly secret?: { readonly secretName: string }
      readonly persistentVolumeClaim?: { readonly claimName: string }
    }[]
  }
}

export interface KubeletOptions {
  readonly plane: ControlPlane
  readonly namespace: string
  /** The first three numbers of the addresses of pods, such as 127.5.1. */
  readonly network: string
  readonly work: string
  /** Checkouts by the tag of the image. */
  readonly images: Readonly<Record<string, string>>
}

const POLL_MS = 500
const POLLS_PER_VOLUME_UPDATE = 4

export class Kubelet {
  /** `start POD TAG` and `stop POD TAG`, in their order. */
  readonly events: string[] = []
  /** Rejects when a container or a hook fails, or a container ends by itself. */
  readonly failed: Promise<never>
  /** The names of pods whose volumes are not updated for now, as on a slow node. */
  readonly stalePods = new Set<string>()
  readonly #options: KubeletOptions
  readonly #path: string
  readonly #failure = Promise.withResolvers<never>()
  /** The pods that were started, by their uid, and whether they are being deleted. */
  readonly #isDeleted = new Map<string, boolean>()
  readonly #processes: Daemon[] = []
  #isStopped = false

  constructor(options: KubeletOptions) {
    this.#options = options
    this.#path = `/api/v1/namespaces/${options.namespace}`
    this.failed = this.#failure.promise
    this.#watch().catch(this.#failure.reject)
  }

  addressOf(index: number): string {
    return `${this.#options.network}.${index + 1}`
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#processes.map(running => running.kill()))
  }

  async #watch(): Promise<void> {
    while (!this.#isStopped) {
      const { items } = await this.#options.plane.call<{ items: Pod[] }>('GET', `${this.#path}/pods`)
      for (const pod of items) {
        const { uid, deletionTimestamp } = pod.metadata
        const isNew = !this.#isDeleted.has(uid)
        this.#isDeleted.set(uid, deletionTimestamp !== undefined)
        if (isNew) this.#run(pod).catch(this.#failure.reject)
      }
      await sleep(POLL_MS)
    }
  }

  async #run(pod: Pod): Promise<void> {
    const { plane, images } = this.#options
    const { name, uid } = pod.metadata
    const { image, command, args, lifecycle, readinessProbe, ports } = pod.spec.containers[0]
    const tag = image.split(':')[1]!
    const isMinio = image.includes('minio:')
    if (!isMinio && !(tag in images)) return
    const path = `${this.#path}/pods/${name}`
    // A pod without a node would be deleted without its grace period.
    await plane.call('POST', `${path}/binding`, { metadata: { name }, target: { kind: 'Node', name: 'node' } })
    const { localized, updateVolumes } = this.#volumesOf(pod)
    assert.deepEqual(await updateVolumes(), [], `${name} mounts objects that do not exist`)
    const variables = Object.entries(await this.#variablesOf(pod)).map(([variable, value]) => [variable, localized(value)] as const)
    const execute = ([program, ...words]: readonly string[]): Daemon => {
      assert.ok(!this.#isStopped)
      const inCheckout = words.map(word => localized(word).replace('dist/src/main.js', () => join(images[tag]!, 'src', 'main.ts')))
      const started = startDaemon([program!, ...inCheckout], {
        ...Object.fromEntries(variables),
        HOME: this.#options.work,
        PATH: `${dirname(isMinio ? findMinio()! : process.execPath)}:/usr/bin:/bin`,
        NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(this.#options.work, 'compiled'),
      })
      this.#processes.push(started)
      return started
    }

    for (const init of pod.spec.initContainers ?? []) {
      const started = execute([...init.command, ...init.args])
      assert.equal(await started.exited, 0, `an init container of ${name}: ${started.output()}`)
    }
    if (pod.spec.restartPolicy === 'Never') {
      const code = await execute([...command, ...args]).exited
      return void (await plane.call('PATCH', `${path}/status`, { status: { phase: code === 0 ? 'Succeeded' : 'Failed' } }))
    }

    this.events.push(`start ${name} ${tag}`)
    const container = execute([...command, ...args])
    void container.exited.then(code => {
      if (this.#isDeleted.get(uid) === false) this.#failure.reject(new Error(`${name} (${tag}) ended with ${code}:\n${container.output()}`))
    })
    const { httpGet } = readinessProbe!
    const probe = localized(`http://0.0.0.0:${ports.find(port => port.name === httpGet.port)!.containerPort}${httpGet.path}`)
    let polls = 0
    for (let wasReady: boolean | null = null; this.#isDeleted.get(uid) === false; await sleep(POLL_MS)) {
      if (this.#isStopped) return
      if (++polls % POLLS_PER_VOLUME_UPDATE === 0 && !this.stalePods.has(name)) await updateVolumes()
      const isReady = (await fetch(probe).catch(() => null))?.ok === true
      const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date().toISOString() }]
      if (isReady !== wasReady) await plane.call('PATCH', `${path}/status`, { status: { phase: 'Running', conditions } })
      wasReady = isReady
    }

    if (lifecycle !== undefined) {
      const hook = execute(lifecycle.preStop.exec.command)
      assert.equal(await hook.exited, 0, `the preStop hook of ${name}: ${hook.output()}`)
    }
    assert.equal(await container.kill('SIGTERM'), 0, `${name}: ${container.output()}`)
    this.events.push(`stop ${name} ${tag}`)
    await plane.call('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } })
  }

  /**
   * `localized` replaces the pod's paths and addresses in a text by those of this machine. `updateVolumes` writes the volumes, and returns
   * the names of missing ConfigMaps and Secrets, whose volumes keep their files.
   */
  #volumesOf({ metadata, spec }: Pod): { localized: (text: string) => string; updateVolumes: () => Promise<string[]> } {
    const { plane, work, namespace } = this.#options
    const mounts = (spec.containers[0].volumeMounts ?? []).map(({ name, mountPath }) => {
      const { configMap, secret, persistentVolumeClaim } = spec.volumes!.find(volume => volume.name === name)!
      return { mountPath, configMap, secret, folder: join(work, namespace, persistentVolumeClaim?.claimName ?? `${metadata.uid}-${name}`) }
    })
    const podName = new RegExp(`[\\w-]+-(\\d+)\\.[\\w-]+-headless\\.${namespace}\\.svc\\.cluster\\.local`, 'g')
    const localized = (text: string): string =>
      mounts
        // The folders of this machine may be below it.
        .filter(({ mountPath }) => mountPath !== '/tmp')
        .reduce((result, { mountPath, folder }) => result.replaceAll(new RegExp(`${mountPath}(?![\\w-])`, 'g'), folder), text)
        .replaceAll('0.0.0.0', this.addressOf(Number(metadata.labels['apps.kubernetes.io/pod-index'])))
        .replaceAll(podName, (_, index: string) => this.addressOf(Number(index)))
        .replaceAll(/[\w.-]+\.svc\.cluster\.local/g, this.addressOf(0))
    const updateVolumes = async (): Promise<string[]> => {
      const missing: string[] = []
      for (const { configMap, secret, folder } of mounts) {
        mkdirSync(folder, { recursive: true })
        const name = configMap?.name ?? secret?.secretName
        if (name === undefined) continue
        const path = `${this.#path}/${secret === undefined ? 'configmaps' : 'secrets'}?fieldSelector=metadata.name=${name}`
        const [found] = (await plane.call<{ items: { data: Record<string, string> }[] }>('GET', path)).items
        const decoded = (content: string): string | Buffer => (secret === undefined ? localized(content) : Buffer.from(content, 'base64'))
        if (found === undefined) missing.push(name)
        else writeVolume(folder, Object.fromEntries(Object.entries(found.data).map(([file, content]) => [file, decoded(content)])))
      }
      return missing
    }
    return { localized, updateVolumes }
  }

  async #variablesOf({ metadata, spec }: Pod): Promise<Record<string, string>> {
    const fields = new Map([
      ['metadata.name', metadata.name],
      ['metadata.namespace', this.#options.namespace],
      ['status.hostIP', '127.0.0.1'],
      ...Object.entries(metadata.labels).map(([label, value]) => [`metadata.labels['${label}']`, value] as const),
    ])
    const variables: Record<string, string> = {}
    for (const { name, value = '', valueFrom: { fieldRef, secretKeyRef } = {} } of spec.containers[0].env ?? []) {
      if (secretKeyRef !== undefined) {
        const secret = await this.#options.plane.call<{ data: Record<string, string> }>('GET', `${this.#path}/secrets/${secretKeyRef.name}`)
        const encoded = secret.data[secretKeyRef.key]
        if (encoded === undefined) assert.ok(secretKeyRef.optional, `the Secret lacks ${secretKeyRef.key}`)
        else variables[name] = atob(encoded)
      } else if (fieldRef !== undefined) variables[name] = fields.get(fieldRef.fieldPath) ?? ''
      else variables[name] = value.replaceAll(/\$\((\w+)\)/g, (text, other: string) => variables[other] ?? text)
    }
    return variables
  }
}
