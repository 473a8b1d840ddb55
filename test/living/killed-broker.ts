/** A broker that is killed and started again, and requests that outlast this. */
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { TopicClient } from '../readers/support.ts'
import { startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'

/** Runs a task on a connection of its own, and repeats it if a kill has interrupted it. */
export interface Connections {
  use<T>(task: (client: TopicClient, broker: TestBroker) => Promise<T>): Promise<T>
}

export class KilledBroker implements Connections {
  readonly store: string
  kills = 0
  readonly #log: string
  #current: Promise<TestBroker>

  constructor(folder: string) {
    this.store = join(folder, 'store')
    this.#log = join(folder, 'broker.log')
    this.#current = this.#start()
  }

  /** Sends SIGKILL, and resolves when the successor serves. */
  async restart(): Promise<void> {
    this.kills++
    this.#current = this.kill().then(() => this.#start())
    await this.#current
  }

  /** Ends the broker and saves its log. */
  async kill(): Promise<void> {
    const broker = await this.#current
    await broker.kill()
    appendFileSync(this.#log, broker.log.map(line => `${JSON.stringify(line)}\n`).join(''))
  }

  /** `task` is repeated only if the broker was killed meanwhile. */
  async use<T>(task: (client: TopicClient, broker: TestBroker) => Promise<T>): Promise<T> {
    for (;;) {
      const current = this.#current
      try {
        const broker = await current
        const client = await TopicClient.connect(broker)
        return await task(client, broker).finally(() => client.close())
      } catch (error) {
        if (current === this.#current) throw error
      }
    }
  }

  #start(): Promise<TestBroker> {
    // Every second broker has only the tables to read old records from.
    const lanes = this.kills % 2 === 1 ? ['--lane-retention-bytes', '0'] : []
    return startTestBroker({ store: this.store, args: ['--table-flush-interval-ms', '500', ...lanes], readyMs: 180_000 })
  }
}
