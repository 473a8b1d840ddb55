/** Several brokers on one store: take-over, planned moves, and what a second broker adds. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { shardConfig } from '../../storage/journal/shards.ts'
import { TopicClient } from '../../test/readers/support.ts'
import { batchOf } from '../../test/storage/partition/support.ts'
import { eventually } from '../../test/support/broker.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import { runLoad } from '../load.ts'
import type { LoadResult } from '../load.ts'
import { scratchFolder } from '../scratch.ts'
import type { Numbers } from '../stats.ts'
import { quantiles, spreads } from '../stats.ts'
import { memoryFolder } from '../stores.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone, p50, p99 } from './case.ts'
import { crashCase } from './crash.ts'
import { flushed, load, secondsOf } from './parts.ts'

const PROBE_MS = 100
const MOVES = 10
const SCALE_ROUNDS = 9

export const clusterCases: readonly Case[] = [crashCase, takeOverCase(10, 10), takeOverCase(200, 100), moveCase(), scaleCase()]

function takeOverCase(topics: number, partitions: number): Case {
  return {
    name: `cluster-take-over-${topics * partitions}`,
    theme: 'Several brokers',
    about: `kill -9 of a broker with unflushed records in ${topics} topics of ${partitions} partitions, until one of two others acknowledges a record of each topic`,
    subjects: bayouAlone,
    stores: ['minio'],
    columns: [p99, p50],
    async run(context) {
      const victim = await startNode(context, 0)
      await load(context, victim, 'create', { topic: 't', topics, partitions })
      const others = await Promise.all([1, 2].map(id => startNode(context, id, victim)))
      // The duration varies, so that the kill comes at any time between two heartbeats.
      await load(context, victim, 'spread', { topic: 't', topics, partitions, rate: 5000, seconds: 6 + 2 * Math.random() })
      const waiting = new Set(Array.from({ length: topics }, (_, i) => `t-${i}`))
      const killedAt = performance.now()
      await victim.kill()
      const ms: number[] = []
      await Promise.all(others.map(other => probe(other, waiting, () => ms.push(performance.now() - killedAt))))
      return { p50Ms: quantiles(ms).p50, p99Ms: quantiles(ms).p99 }
    },
  }
}

/** Sends a record to each waiting topic, as often as a client with Kafka's default back-off, until none waits. */
async function probe({ address }: Target, waiting: Set<string>, acknowledged: () => void): Promise<void> {
  const client = await RawClient.connect(address)
  const signal = AbortSignal.timeout(120_000)
  while (waiting.size > 0) {
    const topicData = Array.from(waiting, name => ({ name, partitionData: [{ index: 0, records: [batchOf(['probe'])] }] }))
    const { responses } = await client.send(Produce, 12, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData })
    for (const { name, partitionResponses } of responses)
      if (partitionResponses[0]!.errorCode === KafkaError.NONE && waiting.delete(name)) acknowledged()
    await sleep(PROBE_MS, null, { signal })
  }
  client.close()
}

function moveCase(): Case {
  return {
    name: 'cluster-move',
    theme: 'Several brokers',
    about: `${MOVES} moves of a topic with 5,000 records/s of 1 KiB: the longest time of each in which the producer gets no acknowledgement`,
    subjects: bayouAlone,
    stores: ['minio', 's3-standard'],
    columns: [p50, { ...p50, key: 'maxMs', title: 'worst' }, { ...p50, key: 'calmMs', title: 'worst between the moves' }],
    async run(context) {
      const first = await startNode(context, 0)
      const shape = { topic: 'm', partitions: 4 }
      await load(context, first, 'create', shape)
      await startNode(context, 1, first)
      const produce = (): Promise<LoadResult> => load(context, first, 'spread', { ...shape, size: 1024, rate: 5000, seconds: 6 })
      let calmMs = (await produce()).otherGapMs!
      const gaps: number[] = []
      for (let move = 1; move <= MOVES; move++) {
        const moved = sleep(1500).then(() => assign(first, shape, move % 2))
        const gap = produce()
        if ((await Promise.race([moved, gap])) !== undefined) throw new Error('the load has ended before the move')
        const { moveGapMs = 0, otherGapMs = 0 } = await gap
        if (moveGapMs === 0) throw new Error('the producer has not seen the move')
        gaps.push(moveGapMs)
        calmMs = Math.max(calmMs, otherGapMs)
      }
      return { p50Ms: quantiles(gaps).p50, maxMs: quantiles(gaps).max, calmMs }
    },
  }
}

/**
 * The speed of a virtual machine drifts, so short loads alternate between warm brokers, and only the rates of one round are compared: a
 * lone broker on each core in turn, a cluster of two, and two with a store each, which show what the machine allows. Each broker is loaded
 * once in a round, so that all are equally warm and rest equally long.
 */
function scaleCase(): Case {
  return {
    name: 'cluster-scale',
    theme: 'Several brokers',
    about:
      'unthrottled produce of 1 KiB, without merges, to a directory in memory that keeps only the size of large objects; each broker shares one core with its producer (needs taskset)',
    subjects: bayouAlone,
    stores: ['dir'],
    columns: [
      { key: 'ratio', title: 'two over one', unit: '×', better: 'higher' },
      { key: 'splitRatio', title: 'the same with one split topic', unit: '×', better: 'higher' },
      { key: 'controlRatio', title: 'the same with a store each', unit: '×', better: 'higher' },
      { key: 'one', title: 'one broker', unit: 'MB/s', better: 'higher' },
      { key: 'two', title: 'two brokers', unit: 'MB/s', better: 'higher' },
    ],
    async run(context) {
      const folder = await scratchFolder('sparse', memoryFolder)
      const start = (core: number, store: string): Promise<PinnedNode> => startPinned(context, core, join(folder.path, store))
      const cluster = [await start(0, 'shared'), await start(1, 'shared')]
      const apart = [await start(0, 'apart-0'), await start(1, 'apart-1')]
      const lone = [await start(0, 'lone-0'), await start(1, 'lone-1')] as const
      const split = await withSplitTopic([await start(0, 'split'), await start(1, 'split')])
      const all = [lone, cluster, split, apart]
      for (const nodes of all) await produceRate(context, nodes, 3)
      const rateOf = (...nodes: PinnedNode[]): Promise<number> => produceRate(context, nodes, secondsOf(context, 2, 2))
      const rounds: Numbers[] = []
      while (rounds.length < (context.quick ? 1 : SCALE_ROUNDS)) {
        const [first, two, shards, control, second] = [
          await rateOf(lone[0]),
          await rateOf(...cluster),
          await rateOf(...split),
          await rateOf(...apart),
          await rateOf(lone[1]),
        ]
        const one = (first + second) / 2
        rounds.push({ ratio: two / one, splitRatio: shards / one, controlRatio: control / one, one, two })
      }
      const [warning] = all.flat().flatMap(node => node.warnings!())
      if (warning !== undefined) throw new Error(`a broker has logged ${warning}`)
      for (const node of all.flat()) await node.kill()
      await folder.remove()
      return Object.fromEntries(Object.entries(spreads(rounds)).map(([name, { median }]) => [name, median]))
    },
  }
}

interface PinnedNode extends Target {
  readonly core: number
  /** What it leads, and its producer writes to. */
  readonly topic: string
  readonly partition: number
}

/** Starts a broker that runs on one core and leads a topic. Merges are off, because they would read files that the store has dropped. */
async function startPinned(context: CaseContext, core: number, url: string): Promise<PinnedNode> {
  const args = [...nodeArgs(core), '--table-compaction-enable', 'false']
  const node = await context.start({ args, url, preload: new URL('../sparse-store.ts', import.meta.url) })
  execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', String(core), String(node.pid)])
  await load(context, node, 'create', { topic: `s-${core}` })
  await assign(node, { topic: `s-${core}`, partitions: 1 }, core)
  return { ...node, core, topic: `s-${core}`, partition: 0 }
}

/** Creates one topic, of which each broker leads a shard. */
async function withSplitTopic(nodes: readonly PinnedNode[]): Promise<PinnedNode[]> {
  const topic = 'split'
  const client = await TopicClient.connect(nodes[0]!)
  await client.create(topic, nodes.length, { [shardConfig]: '1' })
  const { topics } = await client.raw.send(Metadata, 9, { topics: [{ name: topic }] })
  client.close()
  return nodes.map(node => ({
    ...node,
    topic,
    partition: topics[0]!.partitions.find(({ leaderId }) => leaderId === node.core)!.partitionIndex,
  }))
}

/**
 * Loads the brokers at the same time, and returns the MB/s that they acknowledge together. Producers wait for the flusher, so this is also
 * the rate of the tables. The wait for the last flush does not count: it is mostly idle time, which would pull every ratio towards 2.
 */
async function produceRate({ program }: CaseContext, nodes: readonly PinnedNode[], seconds: number): Promise<number> {
  const results = await Promise.all(
    nodes.map(({ address, core, topic, partition }) => {
      const flags = { brokers: address, topic, 'first-partition': partition, size: 1024, seconds, warmup: 0.5 }
      return runLoad(['taskset', '--cpu-list', String(core), program], 'produce', flags)
    }),
  )
  for (const node of nodes) await flushed(node)
  return results.reduce((sum, { megabytesPerSecond }) => sum + megabytesPerSecond!, 0)
}

/** Starts a broker, on the store of `peer` if there is one. */
function startNode(context: CaseContext, id: number, peer?: Target): Promise<Target> {
  return context.start({ args: nodeArgs(id), ...(peer && { url: peer.store }) })
}

/** Topics stay where the case puts them. */
export function nodeArgs(id: number): string[] {
  return ['--node-id', String(id), '--auto-leader-rebalance-enable', 'false']
}

/** Resolves when the broker leads the topic. */
export async function assign(
  { address }: Target,
  shape: { readonly topic: string; readonly partitions: number },
  id: number,
): Promise<void> {
  const client = await RawClient.connect(address)
  const partitions = Array.from({ length: shape.partitions }, (_, partitionIndex) => ({ partitionIndex, replicas: [id] }))
  await client.send(AlterPartitionReassignments, 0, { topics: [{ name: shape.topic, partitions }] })
  await eventually('the move', async () => {
    await sleep(500)
    const { topics } = await client.send(Metadata, 9, { topics: [{ name: shape.topic }] })
    return topics[0]!.partitions[0]!.leaderId === id
  })
  client.close()
}
