/** Topics with their clients. */
import { CommittedReader } from '../checkers/transactions.ts'
import { Consumer, Deleter, Producer } from '../clients.ts'
import type { PartitionLedger, TopicLedger } from '../ledger.ts'
import { TransactionalProducer } from './transactions.ts'
import type { Transaction } from './transactions.ts'
import type { ClusterWorld } from './world.ts'

export interface Load {
  readonly partitions: number
  /** Of each producer. */
  readonly batchesMax: number
  readonly pauseMs: number
  readonly configs?: Readonly<Record<string, string>>
  /** So many partitions are added, at some time within `withinMs`. */
  readonly growth?: { readonly partitions: number; readonly withinMs: number }
}

/** A topic whose name begins with two underscores is internal. */
export async function plainTopic(world: ClusterWorld, name: string, load: Load): Promise<TopicLedger> {
  const { env, clients } = world
  const topic = await world.createTopic(name, load.partitions, load.configs ?? {})
  const addClients = (ledger: PartitionLedger): void => {
    clients.push(new Producer(world, ledger, { idempotent: true, ...load }), new Consumer(world, ledger, env.oneIn(3)))
    if (env.oneIn(4)) clients.push(new Producer(world, ledger, { idempotent: env.oneIn(2), ...load }))
    if (env.oneIn(5)) clients.push(new Deleter(world, ledger, load.pauseMs * 8))
  }
  topic.partitions.forEach(addClients)
  clients.push({ done: grow(world, topic, load).then(added => added.forEach(addClients)) })
  return topic
}

export async function transactionalTopic(world: ClusterWorld, name: string, load: Load): Promise<TopicLedger> {
  const topic = await world.createTopic(name, load.partitions, load.configs ?? {})
  const begun: Transaction[] = []
  world.transactions.set(topic, begun)
  const plan = { transactionsMax: Math.ceil(load.batchesMax / 3), pauseMs: load.pauseMs }
  for (let i = world.env.oneIn(2) ? 2 : 1; i > 0; i--) world.clients.push(new TransactionalProducer(world, topic, plan, begun))
  world.clients.push({ done: follow(world, world.pick(topic.partitions)!, begun) }, { done: grow(world, topic, load) })
  return topic
}

async function grow(world: ClusterWorld, topic: TopicLedger, { growth }: Load): Promise<PartitionLedger[]> {
  if (growth === undefined) return []
  await world.env.clock.sleep(world.env.below(growth.withinMs))
  return await world.addPartitions(topic, growth.partitions)
}

async function follow(world: ClusterWorld, ledger: PartitionLedger, begun: readonly Transaction[]): Promise<void> {
  const reader = new CommittedReader(world, ledger)
  world.lastChecks.push(async () => (ledger.topic.deleteRequested ? undefined : await reader.check(begun)))
  while (!world.draining && !ledger.topic.deleteRequested) {
    const broker = world.contact(ledger)
    if (broker !== null) await reader.poll(broker)
    await world.env.clock.sleep(5 + world.env.below(80))
  }
}
