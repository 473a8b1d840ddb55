/** Splits and joins of the shards of topics. Each is tried a few times, because it may have to wait for transactions. */
import type { Resharding } from '../../../storage/journal/cluster-changes.ts'
import { partitionsOf, shardConfig, shardIdsOf } from '../../../storage/journal/shards.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { ClusterWorld } from './world.ts'

const TRIES = 6

/** Divides a shard of `broker` in two or three, which go to it or to `other`. */
export async function splitShard(world: ClusterWorld, broker: SimBroker, other: SimBroker): Promise<void> {
  const shards = [...broker.engine!.shards()].filter(({ record, partitions }) => !record.internal && partitions.end - partitions.first > 1)
  const shard = world.pick(shards)
  if (shard === null) return
  const { first, end } = partitionsOf(shard.record, shard.id)
  const cut = (): number => first + 1 + world.env.below(end - first - 1)
  const starts = [...new Set([first, cut(), cut()])].sort((a, b) => a - b)
  const into = starts.map(start => ({ first: start, leader: world.pick([broker, other])!.engine!.incarnation }))
  await reshard(world, broker, { bundles: [shard.id], into }, 'shards split')
}

/** Moves two or three neighbouring shards to `broker`, which joins them. */
export async function joinShards(world: ClusterWorld, broker: SimBroker): Promise<void> {
  const topic = world.pick([...world.disk.journal.topics.values()].filter(one => !one.internal && shardIdsOf(one).length > 1))
  if (topic === null) return
  const from = world.env.below(shardIdsOf(topic).length - 1)
  const bundles = shardIdsOf(topic).slice(from, from + 2 + world.env.below(2))
  const { incarnation } = broker.engine!
  const others = world.serving().filter(one => one !== broker && bundles.some(id => one.engine!.bundles.statusOf(id) === 'serving'))
  for (const one of others) void one.perform(() => one.engine!.bundles.move(bundles, incarnation))
  const into = [{ first: partitionsOf(topic, bundles[0]!).first, leader: incarnation }]
  await reshard(world, broker, { bundles, into }, 'shards joined')
}

/** Alters the config of a topic, which the brokers then carry out. */
export async function pinShards(world: ClusterWorld, broker: SimBroker): Promise<void> {
  const topic = world.pick([...broker.journal!.state.topics.values()].filter(({ internal }) => !internal))
  if (topic === null) return
  const configs = { ...topic.configs, [shardConfig]: String(world.env.below(topic.partitions + 1)) }
  await broker.perform(() =>
    broker.change(state => (state.topics.has(topic.id) ? [{ type: 'topic-configs-set', id: topic.id, configs }] : [])),
  )
}

async function reshard(world: ClusterWorld, broker: SimBroker, resharding: Resharding, what: string): Promise<void> {
  for (let tries = 0; tries < TRIES && broker.serving && !world.draining; tries++) {
    let isDone = false
    await broker.perform(async () => void (isDone = await broker.engine!.bundles.reshard(resharding)))
    if (isDone) return world.count(what)
    await world.env.clock.sleep(world.env.below(120))
  }
}
