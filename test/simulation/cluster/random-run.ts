/** Runs of a cluster in which the seed decides everything: settings, faults of the store, load, and accidents. */
import { isLive, liveIncarnations } from '../../../storage/journal/cluster-state.ts'
import { shardConfig } from '../../../storage/journal/shards.ts'
import type { TopicLedger } from '../ledger.ts'
import { compacted, faults, settingsOf } from '../random-run.ts'
import type { BrokerSettings } from '../sim-broker.ts'
import { skewOf } from '../skewed-store.ts'
import { accidents, accuseUnnoticed, anyAccident, denyObjects, lockHeartbeat, lockSegments } from './accidents.ts'
import { clusterFinale } from './finale.ts'
import { VirtualNetwork, cuts } from './lifelines.ts'
import { plainTopic, transactionalTopic } from './load.ts'
import type { Load } from './load.ts'
import { joinShards, splitShard } from './resharding.ts'
import type { ClusterWorld } from './world.ts'

/** Three to seven brokers, topics of all kinds that come and go, and up to twelve accidents. */
export async function longScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  const base = settingsOf(env, false)
  const engine = { ...base.engine, journalPollMs: 100 + env.below(400), flushedKeptMs: env.oneIn(2) ? 0 : env.below(2000) }
  world.settings = {
    ...base,
    engine,
    sessionTimeoutMs: 600 + env.below(900),
    ...(env.oneIn(2) && (env.oneIn(2) ? { balanceIntervalMs: 500 } : { balanceIntervalMs: 100, packs: true })),
  }
  const weather = faults(env)
  world.rules = [{ ...weather, delayMs: [0.1, Math.min(weather.delayMs![1], 40)] }]
  await startBrokers(world, 3 + env.below(5))
  const load = (): Load => ({
    partitions: 1 + env.below(2),
    batchesMax: 10 + env.below(25),
    pauseMs: 40 + env.below(200),
    // With wrong clocks, nobody can say when records may go.
    configs: !base.clocksDiffer && env.oneIn(4) ? compacted(env) : {},
  })
  const maybeSplit = (whole: Load): Load => (env.oneIn(3) ? whole : split(world, whole, 2000))
  const plain = (name: string): Promise<TopicLedger> => plainTopic(world, name, maybeSplit(load()))
  const transactional = (name: string): Promise<TopicLedger> =>
    transactionalTopic(world, name, maybeSplit({ ...load(), partitions: 2 + env.below(2), configs: {} }))
  const comeAndGo = async (name: string): Promise<void> => {
    await env.clock.sleep(env.below(2000))
    const isInternal = name.startsWith('__')
    const topic = await (isInternal ? plainTopic(world, name, load()) : env.oneIn(3) ? transactional(name) : plain(name))
    if (!env.oneIn(3)) return
    await env.clock.sleep(env.below(1500))
    await world.deleteTopic(topic)
    if (env.oneIn(2)) await plainTopic(world, name, load())
  }
  const creations = [
    plain('plain'),
    plainTopic(world, '__first', load()),
    transactional('transactional'),
    comeAndGo(env.oneIn(3) ? '__second' : 'late'),
  ]
  world.clients.push({ done: Promise.all(creations) })
  await strike(world, 3 + env.below(10), 800)
  await clusterFinale(world, true)
}

/** Three brokers, two topics, few records, and two to four accidents in quick succession. */
export async function shortScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  world.settings = shortSettings(world)
  await startBrokers(world, 3)
  const load = { partitions: 1, batchesMax: 7, pauseMs: 250 }
  const second = world.pick([
    () => plainTopic(world, 'second', load),
    () => plainTopic(world, 'second', split(world, { ...load, batchesMax: 3 }, 200)),
    () => transactionalTopic(world, 'second', { ...load, partitions: 2 }),
    ...Array.from(
      { length: 3 },
      () => () => transactionalTopic(world, 'second', split(world, { ...load, pauseMs: 10 + env.below(80) }, 100)),
    ),
  ])!
  const [, topic] = await Promise.all([plainTopic(world, env.oneIn(2) ? '__first' : 'first', load), second()])
  if (env.oneIn(16)) world.clients.push({ done: env.clock.sleep(env.below(300)).then(() => world.deleteTopic(topic)) })
  beginFaults(world)
  await strike(world, 2 + env.below(3), 110)
  await clusterFinale(world, false)
}

/** One split topic with transactions and rounds in quick succession, of which some take only a batch or two. */
export async function roundsScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  const topic = { flushIntervalMs: 10 + env.below(60), flushBytes: env.oneIn(3) ? 100 : 10_000 }
  world.settings = { ...shortSettings(world), topic, sessionTimeoutMs: 600 }
  await startBrokers(world, 3)
  const load = split(world, { partitions: 2, batchesMax: 24, pauseMs: 5 + env.below(30) }, 200)
  const { partitions } = await transactionalTopic(world, 'split', load)
  beginFaults(world)
  if (env.oneIn(3)) {
    // The rounds go on with a leader that has been replaced.
    const [first, last] = [world.leader(partitions[0])!, world.leader(partitions.at(-1))!]
    const third = world.brokers.find(broker => broker !== first && broker !== last)!
    await Promise.all(world.brokers.map(({ journal }) => journal!.poll().catch(() => 0)))
    void accuseUnnoticed(world, third, last, 1000)
    await env.clock.sleep(700)
  }
  await strike(world, env.below(3), 300)
  await clusterFinale(world, false)
}

/** A transactional and a plain topic that are whole at first, and are split and joined again and again among other accidents. */
export async function reshardsScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  const topic = { flushIntervalMs: 10 + env.below(200), flushBytes: env.oneIn(2) ? 100 : 10_000 }
  world.settings = { ...shortSettings(world), topic, sessionTimeoutMs: 600 }
  await startBrokers(world, 3)
  const load = { partitions: 2 + env.below(3), batchesMax: 36, pauseMs: 5 + env.below(40) }
  const plain = env.oneIn(3) && plainTopic(world, 'plain', { ...load, batchesMax: 12, pauseMs: 200 })
  const [{ partitions }] = await Promise.all([transactionalTopic(world, 'transactional', load), plain])
  beginFaults(world)
  const reshard = async (): Promise<void> => {
    while (!world.draining) {
      await env.clock.sleep(env.below(250))
      const [broker, other] = [world.leader(world.pick(partitions)!), world.leader()]
      if (broker === null || other === null) continue
      await Promise.race([env.oneIn(2) ? splitShard(world, broker, other) : joinShards(world, broker), env.clock.sleep(400)])
    }
  }
  world.clients.push({ done: reshard() })
  await strike(world, env.below(4), 500)
  await env.clock.sleep(env.below(1000))
  await clusterFinale(world, false)
}

/**
 * Brokers with lifelines. Proxies and firewalls come between them, which must fence none. Then one crashes, which must be fenced long before its
 * session ends. Then all that happens among the other accidents.
 */
export async function crashesScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  const network = new VirtualNetwork(env.clock)
  const short = shortSettings(world)
  const engine = { ...short.engine, journalPollMs: 500, checkpointIntervalMs: 500 + env.below(1000) }
  world.settings = { ...short, engine, skew: null, sessionTimeoutMs: 6000, network }
  world.rules = [{ delayMs: [0.1, 1 + env.below(60)] }]
  const count = 2 + env.below(4)
  await startBrokers(world, count)
  const load = { partitions: 2, batchesMax: 16, pauseMs: 1500 }
  await Promise.all([plainTopic(world, 'plain', load), transactionalTopic(world, 'transactional', split(world, load, 200))])
  const isConnected = (): boolean => world.serving().every(({ member }) => member!.lifelineCount === world.serving().length - 1)
  const cutAny = (): boolean => {
    const victim = world.leader()
    const other = world.pick(world.serving().filter(broker => broker !== victim))
    if (victim === null || other === null) return false
    const [name, { cut, sparesBusy }] = world.pick(Object.entries(cuts))!
    world.count(name)
    // Between two brokers, all their connections are those of the victim.
    const pauseMs = env.below(sparesBusy && (count > 2 || !name.includes('between two')) ? 1500 : 200)
    victim.process.pause()
    env.setTimer(pauseMs, () => victim.process.resume())
    cut(network, victim.engine!.incarnation, other.engine!.incarnation)
    return true
  }

  // The heartbeats say a moment later that no peer is lost.
  const connect = (): Promise<unknown> => world.until('all have lifelines', 20_000, isConnected).then(() => env.clock.sleep(500))

  await connect()
  cutAny()
  await env.clock.sleep(1500 + env.below(1000))
  network.heal()
  await connect()
  if (liveIncarnations(world.disk.journal).length < count) world.fail('a live broker was fenced')

  world.stir(12)
  await env.clock.sleep(env.below(12))
  const victim = world.leader()!
  victim.kill()
  await world.until('the crashed broker is fenced', 1200, () => !isLive(world.disk.journal, victim.engine!.incarnation))

  beginFaults(world)
  if (env.oneIn(2)) cutAny()
  await strike(world, 1 + env.below(3), 1000)
  network.heal()
  await clusterFinale(world, false)
}

/** The store locks segments of a leader, and sometimes its heartbeat. The leader has an accident before, while or after it skips them. */
export async function locksScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  const short = shortSettings(world)
  const engine = { ...short.engine, journalPollMs: 1000, checkpointIntervalMs: 300 + env.below(1500) }
  // A proxy may hide that the store is MinIO.
  const isRecognized = !env.oneIn(4)
  world.settings = { ...short, engine, skew: null, sessionTimeoutMs: 12_000, locksKeys: () => isRecognized }
  await startBrokers(world, 3)
  const load = { partitions: 2, batchesMax: 30, pauseMs: 300 }
  const topics = await Promise.all([plainTopic(world, 'plain', load), transactionalTopic(world, 'transactional', split(world, load, 200))])
  beginFaults(world)
  const owner = world.leader(world.pick(topics)!.partitions[0]) ?? world.leader()!
  const endMs = env.nowMs + 9000 + env.below(9000)
  lockSegments(world, owner, endMs - env.nowMs)
  if (env.oneIn(3)) lockHeartbeat(world, owner, endMs - env.nowMs)
  // This prolongs the time in which the owner does not know whether its skip counts.
  const lateEntries = { prefix: 'meta/journal/', operations: ['putIfAbsent'], landLate: 1, lateMs: [1, 4000], untilMs: endMs } as const
  if (env.oneIn(2)) owner.door.rules = [lateEntries, ...owner.door.rules]
  for (const dueMs = endMs + 1000 - env.below(3000); env.nowMs < dueMs && !world.counts['skips in lanes'];) await env.clock.sleep(5)
  await env.clock.sleep(env.below(env.oneIn(2) ? 20 : 1500))
  const other = world.pick(world.serving().filter(broker => broker !== owner)) ?? owner
  const { restart, damage, wrongVerdict, move, stop } = accidents
  if (owner.serving) void world.pick([restart, damage, wrongVerdict, wrongVerdict, move, stop])!(world, owner, other)
  await strike(world, env.below(3), 1000)
  await clusterFinale(world, false)
}

/** Again and again, the store denies objects that it has. Flushes read their batches back from the lanes, and brokers have accidents. */
export async function denialsScript(world: ClusterWorld): Promise<void> {
  const { env } = world
  const short = shortSettings(world)
  const topic = { flushIntervalMs: 100 + env.below(300), flushBytes: 10_000 }
  world.settings = { ...short, topic, engine: { ...short.engine, cacheBytes: env.below(600) }, sessionTimeoutMs: 1500 }
  await startBrokers(world, 3)
  const load = { partitions: 2, batchesMax: 25, pauseMs: 200 }
  await Promise.all([plainTopic(world, 'plain', load), transactionalTopic(world, 'transactional', split(world, load, 200))])
  beginFaults(world)
  for (let rounds = 2 + env.below(3); rounds > 0; rounds--) {
    await env.clock.sleep(env.below(500))
    const endMs = env.nowMs + 200 + env.below(4000)
    denyObjects(world, endMs)
    await strike(world, env.below(3), 300)
    await env.clock.sleep(Math.max(0, endMs - env.nowMs))
  }
  world.count(
    'denied reads',
    world.brokers.reduce((sum, { door }) => sum + door.counts.denyObject, 0),
  )
  await clusterFinale(world, false)
}

function shortSettings({ env }: ClusterWorld): BrokerSettings {
  const base = settingsOf(env, false)
  return {
    ...base,
    engine: { ...base.engine, journalPollMs: 50 + env.below(80), checkpointIntervalMs: 40 + env.below(120), flushedKeptMs: 0 },
    topic: { flushIntervalMs: 40 + env.below(250), flushBytes: 10_000 },
    skew: env.oneIn(3) ? skewOf(env.below(5), 40) : null,
    rebuiltCodec: 'none',
    tableCheckpointEvery: 0,
    sessionTimeoutMs: 300,
  }
}

function beginFaults(world: ClusterWorld): void {
  const { env } = world
  world.rules = [{ ...faults(env), lateMs: [1, 120], delayMs: [0.1, 1 + env.below(6)] }]
  for (const { door } of world.brokers) door.rules = world.rules
}

/** Two or three shards. Sometimes the topic is whole at first, and gets its other shards within `withinMs`. */
function split({ env }: ClusterWorld, load: Load, withinMs: number): Load {
  const width = env.oneIn(3) ? 2 : 1
  const partitions = width + 1 + env.below(2)
  const atFirst = env.oneIn(4) ? 1 + env.below(partitions - 1) : partitions
  const growth = atFirst < partitions && { growth: { partitions: partitions - atFirst, withinMs } }
  return { ...load, partitions: atFirst, configs: { ...load.configs, [shardConfig]: String(width) }, ...growth }
}

export async function startBrokers(world: ClusterWorld, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, () => world.join().started))
}

async function strike(world: ClusterWorld, count: number, pauseMs: number): Promise<void> {
  const { env } = world
  for (let i = 0; i < count; i++) {
    await env.clock.sleep(env.below(env.oneIn(3) ? pauseMs / 8 : pauseMs))
    // A supervisor replaces processes that have ended.
    const living = world.brokers.filter(({ process, fenced }) => process.alive && !fenced)
    if (living.length < (env.oneIn(2) ? 3 : 2)) world.join(env.oneIn(2) ? world.pick(world.brokers)!.settings.engine.nodeId : undefined)
    world.stir(12)
    await env.clock.sleep(env.below(12))
    anyAccident(world)
  }
  await env.clock.sleep(env.below(env.oneIn(25) ? 10 * world.settings.sessionTimeoutMs! : 2 * pauseMs))
}
