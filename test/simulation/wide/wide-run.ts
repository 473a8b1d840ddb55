/** One run of whole brokers: a load, accidents, the comparison with the ledgers, and a count of the requests at rest. */
import { CreateTopics } from '../../../protocol/messages/19-create-topics.ts'
import { shardConfig } from '../../../storage/journal/shards.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import { compareAll, unrest } from '../cluster/finale.ts'
import { TopicLedger } from '../ledger.ts'
import { describe } from '../sim-broker.ts'
import { coordinatedBy, fillUp, haveAccidents } from './accidents.ts'
import { Client } from './client.ts'
import { consume } from './groups.ts'
import { replaceOutside } from './outside.ts'
import { produce, transact } from './producers.ts'
import { WideWorld } from './world.ts'

export interface Size {
  readonly brokers: number
  /** The others join under load. */
  readonly brokersAtFirst: number
  readonly topics: number
  readonly partitionsPerTopic: number
  readonly groups: number
  /** Each is split, and has two producers. */
  readonly transactionalTopics: number
  /** The longest pause of a client. */
  readonly pauseMs: number
}

export interface WideResult {
  readonly violations: readonly string[]
  readonly counts: Readonly<Record<string, number>>
  /** Requests of a broker in a minute without clients, on average, by their kind. */
  readonly idle: Readonly<Record<string, number>>
}

const HEALTHY: readonly FaultRule[] = [{ delayMs: [5, 25] }]
const FAULTY: readonly FaultRule[] = [{ delayMs: [5, 25], failBefore: 0.005, loseReply: 0.005, landLate: 0.002 }]
const TOPICS_PER_REQUEST = 100
const REST_LIMIT_MS = 600_000
/** Tables are merged and get their checkpoints within five minutes of their last flush, and coordinators their snapshots within ten. */
const QUIET_MS = 660_000
const IDLE_MINUTES = 2

/** `onPhase` is told what begins. Only one run at a time. */
export async function wideRun(
  seed: number,
  size: Size,
  { onTrace, onPhase }: { readonly onTrace?: (line: string) => void; readonly onPhase?: (line: string) => void } = {},
): Promise<WideResult> {
  const world = new WideWorld(seed, onTrace, true)
  replaceOutside(world)
  let idle = {}
  const phases: Record<string, () => Promise<unknown>> = {
    start: () => start(world, size.brokersAtFirst),
    load: () => beginLoad(world, size).then(() => setRules(world, FAULTY)),
    accidents: () => haveAccidents(world, size.brokers, 2, 6000),
    rest: () => comeToRest(world, size.brokers),
    idle: async () => (idle = await idleRequests(world)),
    comparison: () => compare(world),
  }
  for (const [name, phase] of Object.entries(phases)) {
    if (world.violations.length > 0) break
    onPhase?.(`${name} at ${Math.round(world.env.nowMs / 1000)} s of virtual time`)
    await world.env.run(phase()).catch((error: unknown) => world.fail(describe(error)))
  }
  for (const broker of world.brokers) broker.kill()
  return { violations: world.violations, counts: world.counts, idle }
}

export async function start(world: WideWorld, brokers: number): Promise<void> {
  world.rules = HEALTHY
  fillUp(world, brokers)
  await world.until('the start of all brokers', 120_000, () => world.serving().length === brokers)
}

export async function beginLoad(world: WideWorld, size: Omit<Size, 'brokers' | 'brokersAtFirst'>): Promise<void> {
  const { env } = world
  const pause = (): Promise<void> => env.clock.sleep(env.random() * size.pauseMs)
  const add = (name: string, run: (client: Client, name: string) => Promise<void>): void => {
    const client = new Client(world)
    const done = pause()
      .then(() => run(client, name))
      .catch((error: unknown) => world.fail(`${name}: ${String(error)}`))
    world.clients.push({ done: done.finally(() => client.close()) })
  }
  const plain = await createTopics(world, 'plain', size.topics, size.partitionsPerTopic, [])
  const split = await createTopics(world, 'split', size.transactionalTopics, 4, [{ name: shardConfig, value: '2' }])
  for (const topic of plain) add(topic.record.name, client => produce(world, client, topic, pause))
  for (let i = 0; i < size.groups; i++)
    add(`group-${i}`, (client, name) => consume(world, client, name, world.pick(plain[i % plain.length]!.partitions)!, pause))
  for (const topic of split) {
    world.transactions.set(topic, [])
    for (const suffix of 'ab') add(`${topic.record.name}-${suffix}`, (client, name) => transact(world, client, name, topic, pause))
  }
  await env.clock.sleep(size.pauseMs)
}

export async function createTopics(
  world: WideWorld,
  prefix: string,
  count: number,
  numPartitions: number,
  configs: { name: string; value: string }[],
): Promise<TopicLedger[]> {
  const client = new Client(world)
  const all = Array.from({ length: count }, (_, i) => ({
    name: `${prefix}-${i}`,
    numPartitions,
    replicationFactor: -1,
    assignments: [],
    configs,
  }))
  for (let i = 0; i < count; i += TOPICS_PER_REQUEST)
    await client.call(client.anyBroker, CreateTopics, 7, { topics: all.slice(i, i + TOPICS_PER_REQUEST), timeoutMs: 10_000 })
  client.close()
  const { topics, topicIdsByName } = world.disk.journal
  const ledgers = all.map(({ name }) => new TopicLedger(topics.get(topicIdsByName.get(name)!)!, what => world.fail(what)))
  world.topics.push(...ledgers)
  return ledgers
}

function setRules(world: WideWorld, rules: readonly FaultRule[]): void {
  world.rules = rules
  world.breaksConnections = rules === FAULTY
  for (const { door } of world.brokers) door.rules = rules
}

export async function comeToRest(world: WideWorld, brokers: number): Promise<void> {
  const { env } = world
  setRules(world, HEALTHY)
  world.draining = true
  await Promise.all(world.clients.map(({ done }) => done))
  setRules(world, [])
  const untilMs = env.nowMs + REST_LIMIT_MS
  while (world.violations.length === 0) {
    fillUp(world, brokers)
    await env.clock.sleep(20_000)
    const why = unrest(world)
    if (why === null) return
    if (env.nowMs > untilMs) world.fail(`liveness: ${REST_LIMIT_MS} ms after the last fault, ${why.slice(0, 500)}`)
  }
}

async function idleRequests(world: WideWorld): Promise<Record<string, number>> {
  await world.env.clock.sleep(QUIET_MS)
  const before = { ...world.counts }
  await world.env.clock.sleep(IDLE_MINUTES * 60_000)
  const brokerMinutes = IDLE_MINUTES * world.serving().length
  const rates = Object.entries(world.counts).map(([what, count]) => [what, (count - (before[what] ?? 0)) / brokerMinutes] as const)
  return Object.fromEntries(rates.filter(([what, rate]) => rate > 0 && /^(store|between brokers):/.test(what)))
}

/** At last all coordinators are killed, so that their successors load the offsets from the store. */
async function compare(world: WideWorld): Promise<void> {
  await compareAll(world)
  const coordinators = world.hosts.filter(host => coordinatedBy(world, host).length > 0)
  world.count('coordinators at the end', coordinators.length)
  for (const { broker } of coordinators) broker.kill()
  fillUp(world, 1)
  await world.env.clock.sleep(20_000)
  await Promise.all(world.lastChecks.map(check => check()))
}
