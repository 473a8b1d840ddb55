/** One pod of the chart's StatefulSet on a host of its own: its command, variables, readiness probe and preStop hook, and its faults. */
import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../failover/until.ts'
import type { Container } from '../helm/rendered.ts'
import type { Heal, Host } from './network.ts'
import { endOf, kill, limitCpu } from './processes.ts'
import { note } from './time.ts'

/** Kubernetes 1.31 keeps the pods of a silent node in their Services for this long (`node-monitor-grace-period`). */
const NODE_GRACE_MS = 40_000
/** As in the Dockerfile. */
const IMAGE_VARIABLES = { NODE_ENV: 'production', MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '4194304' }

export interface PodSpec {
  /** Stands for the image. */
  readonly checkout: string
  readonly container: Container
  readonly variables: Readonly<Record<string, string>>
}

export class Pod {
  readonly host: Host
  /** Ends of the broker or its hook that no scene has asked for. */
  readonly failures: string[] = []
  readonly #spec: () => PodSpec
  readonly #onReadiness: () => void
  readonly #headers: Readonly<Record<string, string>>
  /** Null from the moment at which the broker is expected to end. */
  #broker: ChildProcess | null = null
  #isReady = false

  constructor(host: Host, spec: () => PodSpec, onReadiness: () => void, headers: Readonly<Record<string, string>>) {
    this.#headers = headers
    this.host = host
    this.#spec = spec
    this.#onReadiness = onReadiness
  }

  get isReady(): boolean {
    return this.#isReady
  }

  get isRunning(): boolean {
    return this.#broker !== null
  }

  addressOf(port: string): string {
    return `${this.host.ip}:${this.#spec().container.ports.find(({ name }) => name === port)!.containerPort}`
  }

  /** Runs a command in the container. */
  exec(command: readonly string[], { isPiped = false } = {}): ChildProcess {
    const { checkout, variables } = this.#spec()
    const words = command.map(word => (word === 'dist/src/main.js' ? join(checkout, 'src/main.ts') : word))
    return this.host.run(words, { env: { ...IMAGE_VARIABLES, ...variables }, isPiped })
  }

  /** Resolves when the pod is ready. To save time, its first probes do not wait for their period. */
  async start(): Promise<void> {
    const { command, args } = this.#spec().container
    const broker = this.exec([...command, ...args])
    this.#broker = broker
    void endOf(broker).then(end => {
      if (this.#broker !== broker) return
      this.failures.push(`${this.host.name} ended by itself with ${end}`)
      this.#release('has ended')
      this.#setReady(false)
    })
    await until(`${this.host.name} is ready`, () => {
      if (this.#broker !== broker) throw new Error(this.failures.at(-1))
      return this.#probe()
    })
    this.#setReady(true)
    void this.#keepProbing(broker)
  }

  /** As when the pod is deleted. */
  async stop(): Promise<void> {
    const broker = this.#release('stops')
    this.#setReady(false)
    const hook = await endOf(this.exec(this.#spec().container.lifecycle!.preStop.exec.command))
    const end = await kill(broker, 'SIGTERM')
    if (hook !== 0 || end !== 0) this.failures.push(`${this.host.name} stopped with ${end}, and its preStop hook with ${hook}`)
  }

  async kill(): Promise<void> {
    await kill(this.#release('is killed'))
    this.#setReady(false)
  }

  /** Kills the broker as if with its kubelet, so the Service notices late. Cut the host from the network first. */
  async powerOff(): Promise<void> {
    await kill(this.#release('loses its machine'))
    setTimeout(() => this.#broker === null && this.#setReady(false), NODE_GRACE_MS)
  }

  /** The kernel still accepts connections. */
  freeze(): Heal {
    const broker = this.#broker!
    note(`${this.host.name} freezes`)
    broker.kill('SIGSTOP')
    return () => void broker.kill('SIGCONT')
  }

  limitCpu(cores: number): Heal {
    return limitCpu(this.#broker!, cores)
  }

  /** The sum of the series of a metric, from the broker itself. */
  async metric(name: string): Promise<number> {
    const text = await (await fetch(`http://${this.addressOf('http')}/metrics`, { headers: this.#headers })).text()
    return text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm')).reduce((sum, [, value]) => sum + Number(value), 0)
  }

  #release(what: string): ChildProcess {
    const broker = this.#broker
    if (broker === null) throw new Error(`${this.host.name} does not run: ${this.failures.join('; ')}`)
    note(`${this.host.name} ${what}`)
    this.#broker = null
    return broker
  }

  async #keepProbing(broker: ChildProcess): Promise<void> {
    const { periodSeconds, failureThreshold } = this.#spec().container['readinessProbe']!
    for (let failures = 0; ;) {
      const period = sleep(periodSeconds * 1000)
      failures = (await this.#probe()) ? 0 : failures + 1
      if (this.#broker !== broker) return
      this.#setReady(failures < failureThreshold)
      await period
    }
  }

  #probe(): Promise<boolean> {
    const { httpGet, timeoutSeconds } = this.#spec().container['readinessProbe']!
    const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(timeoutSeconds * 1000) }
    return fetch(`http://${this.addressOf(httpGet.port)}${httpGet.path}`, options).then(
      ({ ok }) => ok,
      () => false,
    )
  }

  #setReady(isReady: boolean): void {
    if (isReady === this.#isReady) return
    note(`${this.host.name} ${isReady ? 'joins' : 'leaves'} the Service`)
    this.#isReady = isReady
    this.#onReadiness()
  }
}
