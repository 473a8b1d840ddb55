/** One cluster of a run: its brokers, which are started again when they end, its two clients, and the model of its topics. */
import { request } from 'node:http'
import net from 'node:net'
import { GIVE_UP_MS, Kafka } from './kafka.ts'
import type { Topic } from './model.ts'
import type { Flags, Process, World } from './world.ts'

export interface Answer<Body = unknown> {
  readonly isDone: boolean
  readonly status: number
  readonly body: Body & { readonly code?: string; readonly error?: string }
  /** An earlier attempt got no final answer, and may have taken effect. */
  readonly wasRepeated: boolean
}

export class Cluster {
  readonly store: string
  readonly backups: string
  readonly kafka: Kafka
  /** Those that are ready, by node id. */
  readonly brokers: Map<number, Process>
  /** The ids of schemas, by subject and version. */
  readonly schemaIds = new Map<string, number>()
  /** The families of which it has had more than one topic. */
  readonly copied = new Set<number>()
  /** The oldest first. */
  topics: Topic[] = []
  /** Their derived topics outlive them. */
  readonly purged: Topic[] = []
  /** The cluster whose stores and brokers it shares with other runs. It neither starts nor ends these. */
  readonly host: Cluster | null
  readonly #world: World
  readonly #flags: Flags
  readonly #supervising: Promise<void>[] = []
  #turn = 0
  #hasEnded = false

  constructor(world: World, name: string, flags: Flags, host: Cluster | null = null) {
    this.host = host
    this.#world = world
    this.#flags = flags
    this.brokers = host?.brokers ?? new Map<number, Process>()
    this.store = host?.store ?? world.newStore(name)
    this.backups = host?.backups ?? world.newStore(`${name}-backups`)
    this.kafka = new Kafka(world.clock, () => this.anyBroker()?.kafkaPort)
  }

  get size(): number {
    return this.host?.size ?? this.#supervising.length
  }

  /** Starts one more broker, and resolves with its node id when it is ready. `restartMs` returns for how long it stays away after an end. */
  add(restartMs: () => number): Promise<number> {
    const nodeId = this.size + 1
    const { promise, resolve, reject } = Promise.withResolvers<number>()
    const supervise = async (): Promise<void> => {
      while (!this.#hasEnded) {
        const process = await this.#world.start(this.store, nodeId, this.#flags)
        this.brokers.set(nodeId, process)
        resolve(nodeId)
        if (this.#hasEnded) await process.kill()
        await process.ended
        this.brokers.delete(nodeId)
        if (!this.#hasEnded) await this.#world.clock.sleep(restartMs())
      }
    }
    this.#supervising.push(supervise())
    this.#supervising.at(-1)!.catch(reject)
    return promise
  }

  /** Kills all brokers for good. */
  async end(): Promise<void> {
    this.#hasEnded = true
    this.kafka.close()
    if (this.host !== null) return
    await Promise.all(Array.from(this.brokers.values(), broker => broker.kill()))
    await Promise.all(this.#supervising)
  }

  anyBroker(): Process | undefined {
    return [...this.brokers.values()][this.#turn++ % this.brokers.size]
  }

  /** Repeats a request of the API until it has a final answer. */
  api<Body>(method: string, path: string, body?: object): Promise<Answer<Body>> {
    return this.http(method, `/api/v1${path}`, body)
  }

  /** As `api`, for a request that must not be refused. */
  async get<Body>(path: string): Promise<Body> {
    const { isDone, body } = await this.api<Body>('GET', path)
    if (!isDone) throw new Error(`GET ${path} is refused: ${JSON.stringify(body)}`)
    return body
  }

  async http<Body>(method: string, path: string, body?: object): Promise<Answer<Body>> {
    const { clock } = this.#world
    const untilMs = clock.monotonic() + GIVE_UP_MS
    for (let attempt = 0; ; attempt++) {
      const { status, text } = await send(this.anyBroker()?.httpPort, method, path, body)
      if (status < 500) return { isDone: status < 300, status, body: JSON.parse(text) as Answer<Body>['body'], wasRepeated: attempt > 0 }
      // The registry answers with 500 when it cannot reach the store.
      if ((status === 500 && path.startsWith('/api')) || clock.monotonic() > untilMs)
        throw new Error(`${method} ${path} gets ${status} ${text}`)
      await clock.sleep(Math.min(100 * 2 ** attempt, 3000))
    }
  }
}

/** A broker that cannot be reached counts as one that is not ready. */
export function send(port: number | undefined, method: string, path: string, body?: object): Promise<{ status: number; text: string }> {
  return new Promise(resolve => {
    const failed = (error: Error): void => resolve({ status: 503, text: error.message })
    if (port === undefined) return failed(new Error('no broker is ready'))
    const address = { host: '127.0.0.1', port }
    const headers = { 'content-type': 'application/json' }
    const sent = request({ ...address, method, path, headers, createConnection: () => net.connect(address) }, response => {
      const status = response.statusCode!
      response.toArray().then(chunks => resolve({ status, text: Buffer.concat(chunks as Buffer[]).toString() }), failed)
    })
    sent.on('error', failed).end(body && JSON.stringify(body))
  })
}
