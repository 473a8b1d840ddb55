/** What happens in a healthy cluster. week.slow.ts plays it in virtual time, and main.ts with real processes. */
import assert from 'node:assert/strict'
import { gzipSync } from 'node:zlib'
import type { Finding } from '../../../src/doctor/finding.ts'
import type { TableCommit } from '../../../src/contract/tables.ts'
import { seededRandom } from '../../simulation/sim-env.ts'
import type { Flags, World } from '../../together/world.ts'
import type { Site } from '../faults/site.ts'

export const PARTITIONS = 2
export const DAY_MS = 86_400_000

export interface Message {
  readonly partition: number
  readonly key: string
  readonly value: string | Buffer | null
  readonly timestamp: number
}

export interface Habits {
  /** Where it begins without a commit. Default: at the start. */
  readonly fromEnd?: true
  readonly neverCommits?: true
}

export interface Reader {
  /** Whether it has been at the end of each partition. */
  readonly hasCaughtUp: boolean
  /** Leaves the group. */
  stop(): Promise<void>
}

export interface Clients {
  send(topic: string, messages: readonly Message[]): Promise<void>
  /** Sends in a new transaction, and returns the function that ends it. */
  transact(id: string, topic: string, messages: readonly Message[]): Promise<(isCommitted: boolean) => Promise<void>>
  read(group: string, topic: string, habits?: Habits): Promise<Reader>
}

export interface Pace {
  /** Between two writes to a topic. */
  readonly writeMs: number
  /** Between two visits to the doctor. */
  readonly doctorMs: number
  /** The same while a broker starts or stops. */
  readonly watchMs: number
  /** For how long a passing state lasts, such as a third broker. */
  readonly whileMs: number
}

/** Written in turns. `legacy` keeps its producer when its consumers move on. */
const topics = {
  orders: { 'bayou.value.format': 'json' },
  clicks: { 'retention.ms': `${2 * DAY_MS}` },
  prices: { 'cleanup.policy': 'compact', 'bayou.current.table': 'true' },
  legacy: {},
  scratch: {},
  'access-log': { 'bayou.value.format': 'auto' },
  readings: { 'bayou.value.format': 'auto' },
  archives: { 'bayou.value.format': 'auto' },
}
/** The values of the topics that do not have JSON. */
const plainValues: Record<string, (message: Message) => string | Buffer> = {
  'access-log': ({ key }) => `192.0.2.1 - - "GET /pages/${key} HTTP/1.1" 200 512`,
  readings: ({ key, timestamp }) => `${key},${timestamp},20.5`,
  archives: ({ value }) => gzipSync(value!),
}
/** The groups that run all the time, with their topics. */
const services = { billing: 'orders', analytics: 'clicks', ledger: 'payments', review: 'large', mailer: 'legacy', cleaner: 'scratch' }

export class Routine {
  readonly site: Site<World>
  readonly clients: Clients
  readonly pace: Pace
  /** Gets the warnings and errors of the doctor. */
  onFinding: (text: string) => void = assert.fail
  readonly services = new Map<string, { readonly topic: string; readonly reader: Reader }>()
  readonly written = new Set(Object.keys(topics))
  isNight = false
  /** The event that began last. */
  event = 'the start'
  readonly #flags: Flags
  #writing: Promise<unknown> = Promise.resolve()
  #count = 0

  constructor(site: Site<World>, clients: Clients, pace: Pace, flags: Flags) {
    this.site = site
    this.clients = clients
    this.pace = pace
    this.#flags = flags
  }

  async open(): Promise<void> {
    const { site, pace } = this
    for (const nodeId of [1, 2]) await this.startBroker(nodeId)
    for (const [name, configs] of Object.entries({ ...topics, payments: {}, countries: {} }))
      await site.call('POST', '/topics', { name, partitions: PARTITIONS, configs })
    await this.clients.send('countries', this.messages(10, 3 * DAY_MS))
    await this.#write()
    await site.call('POST', '/derived-topics', { name: 'large', sql: 'SELECT key, id, total FROM orders WHERE total >= 50' })
    for (const [group, topic] of Object.entries(services)) await this.deploy(group, topic)
    site.every(pace.writeMs, async () => this.isNight || (await (this.#writing = this.#write())))
    site.every(pace.doctorMs, () => this.askDoctor())
  }

  async play(event: string, act = events[event]!): Promise<void> {
    this.event = event
    await act(this)
    await this.askDoctor()
  }

  /** Resolves when no write is under way. */
  async settle(): Promise<void> {
    await this.#writing
  }

  async askDoctor(): Promise<void> {
    const { findings } = await this.site.get<{ findings: Finding[] }>('/doctor')
    for (const { severity, id, subject, message } of findings)
      if (severity === 'warning' || severity === 'error') this.onFinding(`after ${this.event}: ${id}, ${subject}: ${message}`)
  }

  /** Asks the doctor again and again until the change is done, as an operator may. */
  async watch(change: Promise<void>): Promise<void> {
    const done = change.then(() => true)
    while (!(await Promise.race([done, this.sleep(this.pace.watchMs)]))) await this.askDoctor()
    await this.askDoctor()
  }

  startBroker(nodeId: number): Promise<void> {
    return this.site.startWithDefaults(nodeId, this.#flags)
  }

  /** Stops the consumer of a service, if it has one, and starts a new one. */
  async deploy(group: string, topic: string): Promise<void> {
    if (this.services.has(group)) {
      await this.services.get(group)!.reader.stop()
      await this.askDoctor()
    }
    this.services.set(group, { topic, reader: await this.clients.read(group, topic) })
  }

  /** Runs a consumer of `orders` until it has read everything. */
  async runJob(group: string): Promise<void> {
    const reader = await this.clients.read(group, 'orders')
    await this.catchUp(group, reader)
    await reader.stop()
  }

  /** Resolves when the reader has been at the end of each partition. */
  async catchUp(group: string, reader: Reader): Promise<void> {
    for (let seconds = 0; !reader.hasCaughtUp; seconds++) {
      assert.ok(seconds < 1800, `${group} does not reach the end`)
      await this.sleep(1000)
    }
  }

  sleep(ms: number): Promise<void> {
    return this.site.world.clock.sleep(ms)
  }

  messages(count: number, ageMs = 0): Message[] {
    const timestamp = this.site.world.clock.now() - ageMs
    return Array.from({ length: count }, () => {
      const id = this.#count++
      return { partition: id % PARTITIONS, key: `key-${id % 14}`, value: JSON.stringify({ id, total: (id * 37) % 100 }), timestamp }
    })
  }

  async #write(): Promise<void> {
    const { clients } = this
    const sent = [...this.written].map(topic =>
      clients.send(
        topic,
        this.messages(4).map((message, i) => ({
          ...message,
          value: topic === 'prices' && i === 0 ? null : (plainValues[topic]?.(message) ?? message.value),
        })),
      ),
    )
    await Promise.all([...sent, clients.transact('checkout', 'payments', this.messages(2)).then(end => end(this.#count % 5 !== 0))])
  }
}

const events: Record<string, (routine: Routine) => Promise<unknown>> = {
  'a service moves to another topic': routine => routine.deploy('mailer', 'orders'),

  'a cache reads and never commits': routine => routine.clients.read('cache', 'prices', { neverCommits: true }),

  'a new group waits at the end of a quiet topic': routine => routine.clients.read('maps', 'countries', { fromEnd: true }),

  'someone tries a group once': routine => routine.runJob('trial'),

  async 'a producer sends 15 records a second, one at a time'(routine) {
    for (let ms = 0; ms < Math.min(65_000, 3 * routine.pace.whileMs); ms += 1000 / 15)
      await Promise.all([routine.clients.send('orders', routine.messages(1)), routine.sleep(1000 / 15)])
  },

  async "yesterday's records are imported"(routine) {
    for (let batch = 0; batch < 30; batch++) await routine.clients.send('orders', routine.messages(1000, DAY_MS))
  },

  async 'a service replays its topic from the start'(routine) {
    await routine.services.get('billing')!.reader.stop()
    routine.services.delete('billing')
    await routine.site.call('POST', '/groups/billing/reset', { topic: 'orders', to: 'earliest' })
    await routine.askDoctor()
    await routine.deploy('billing', 'orders')
  },

  async 'all services are deployed again'(routine) {
    await Promise.all(Array.from(routine.services, ([group, { topic }]) => routine.deploy(group, topic)))
  },

  async 'a transaction stays open for most of its minute'(routine) {
    const end = await routine.clients.transact('settlement', 'payments', routine.messages(2))
    await routine.sleep(Math.min(40_000, routine.pace.whileMs))
    await routine.askDoctor()
    await end(true)
  },

  async 'a topic is deleted, and its group is left behind'(routine) {
    await routine.services.get('cleaner')!.reader.stop()
    routine.services.delete('cleaner')
    routine.written.delete('scratch')
    await routine.settle()
    await routine.site.call('DELETE', '/topics/scratch')
  },

  async 'another program runs OPTIMIZE'({ site, pace }) {
    // It needs two files that no merge of the broker takes first.
    for (let tries = 1; ; tries++) {
      const { location } = await site.get<{ location: string }>('/topics/orders/table')
      const failure = await site.world.runJob({ op: 'optimize', table: location }).catch((error: Error) => error.message)
      const { commits } = await site.get<{ commits: TableCommit[] }>('/topics/orders/table/history')
      if (commits.some(({ isByBayou, operation }) => !isByBayou && operation === 'OPTIMIZE')) return
      assert.ok(tries < 20, `OPTIMIZE has made no commit: ${JSON.stringify(failure)}`)
      await site.world.clock.sleep(pace.writeMs)
    }
  },

  async 'the brokers restart one after the other'(routine) {
    for (const nodeId of [1, 2]) {
      await routine.watch(routine.site.stop(nodeId))
      await routine.watch(routine.startBroker(nodeId))
    }
  },

  async 'a third broker comes and goes'(routine) {
    await routine.watch(routine.startBroker(3))
    await routine.sleep(routine.pace.whileMs)
    const { httpPort } = routine.site.brokers.get(3)!
    await routine.watch(routine.site.stop(3))
    routine.site.targets.delete(httpPort)
  },
}

export function drawEvents(seed: number): string[] {
  const random = seededRandom(seed)
  const drawn = Object.keys(events).map(name => ({ name, place: random() }))
  return drawn.sort((a, b) => a.place - b.place).map(({ name }) => name)
}
