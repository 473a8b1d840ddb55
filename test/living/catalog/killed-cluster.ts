/** Three brokers that are killed and started again on their ports. Each is a front, so a client may connect to any. */
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { TopicClient } from '../../readers/support.ts'
import { startTestBroker } from '../../support/broker.ts'
import type { TestBroker } from '../../support/broker.ts'
import { freePorts } from '../../support/daemon.ts'
import type { Connections } from '../killed-broker.ts'

export const nodeIds = [0, 1, 2]

export class KilledCluster implements Connections {
  readonly store: string
  kills = 0
  readonly #folder: string
  readonly #ports: readonly number[]
  readonly #brokers: Promise<TestBroker>[] = []
  /** Grows at each kill, and when the successor serves. */
  #changes = 0
  #turn = 0

  private constructor(store: string, folder: string, ports: readonly number[]) {
    this.store = store
    this.#folder = folder
    this.#ports = ports
  }

  /** `folder` takes the logs. */
  static async start(store: string, folder: string): Promise<KilledCluster> {
    const cluster = new KilledCluster(store, folder, await freePorts(2 * nodeIds.length))
    for (const id of nodeIds) await (cluster.#brokers[id] = cluster.#start(id))
    return cluster
  }

  /** Sends SIGKILL, and resolves when the successor serves. */
  async restart(id: number): Promise<void> {
    this.kills++
    this.#changes++
    await (this.#brokers[id] = this.#kill(id).then(() => this.#start(id)))
    this.#changes++
  }

  async stop(): Promise<void> {
    await Promise.all(nodeIds.map(id => this.#kill(id)))
  }

  /** Runs `task` with one broker, by default the next in turn. It is repeated only if a broker was down meanwhile. */
  async at<T>(task: (broker: TestBroker) => Promise<T>, id = this.#turn++ % nodeIds.length): Promise<T> {
    for (;;) {
      const changes = this.#changes
      try {
        return await task(await this.#brokers[id]!)
      } catch (error) {
        if (changes === this.#changes && changes % 2 === 0) throw error
        await sleep(200)
      }
    }
  }

  use<T>(task: (client: TopicClient, broker: TestBroker) => Promise<T>): Promise<T> {
    return this.at(async broker => {
      const client = await TopicClient.connect(broker)
      return await task(client, broker).finally(() => client.close())
    })
  }

  async #kill(id: number): Promise<void> {
    const broker = await this.#brokers[id]!
    await broker.kill()
    appendFileSync(join(this.#folder, `broker-${id}.log`), broker.log.map(line => `${JSON.stringify(line)}\n`).join(''))
  }

  #start(id: number): Promise<TestBroker> {
    const [port, http] = this.#ports.slice(2 * id)
    const args = ['--node-id', `${id}`, '--http', `127.0.0.1:${http}`, '--one-address', `127.0.0.1:${this.#ports[0]}`]
    return startTestBroker({ store: this.store, port: port!, args, readyMs: 180_000 })
  }
}
