/** A cluster with its applications. No supervisor starts its brokers again. */
import assert from 'node:assert/strict'
import { ListOffsets } from '../../../protocol/messages/02-list-offsets.ts'
import { OffsetCommit } from '../../../protocol/messages/08-offset-commit.ts'
import { ConsumerGroupHeartbeat } from '../../../protocol/messages/68-consumer-group-heartbeat.ts'
import { record } from '../../current/support.ts'
import { Cluster } from '../../together/cluster.ts'
import { Kafka } from '../../together/kafka.ts'
import type { Flags, World } from '../../together/world.ts'
import type { FaultyWorld } from './world.ts'

export const WITHOUT_IDEMPOTENCE = { transactionalId: null, producerId: -1, producerEpoch: -1 }

export interface Consumer {
  /** Returns the next offset to commit. `end` is the last stable offset. */
  step: (offset: number, end: number) => number
  pauseMs: number
  isRunning: boolean
}

export class Site<In extends World = FaultyWorld> extends Cluster {
  readonly world: In
  /** The HTTP ports that Prometheus has discovered. */
  readonly targets = new Set<number>()

  constructor(world: In, name: string) {
    super(world, name, {})
    this.world = world
  }

  async start(nodeId: number, flags: Flags = {}): Promise<void> {
    const small = { '--offsets-topic-num-partitions': '1', '--transaction-state-log-num-partitions': '1' }
    await this.startWithDefaults(nodeId, { ...small, ...flags })
  }

  async startWithDefaults(nodeId: number, flags: Flags): Promise<void> {
    const broker = await this.world.start(this.store, nodeId, flags)
    this.brokers.set(nodeId, broker)
    this.targets.add(broker.httpPort)
  }

  /** The test's clients no longer turn to it, as behind a Service. */
  async stop(nodeId: number): Promise<void> {
    const broker = this.brokers.get(nodeId)!
    this.brokers.delete(nodeId)
    await broker.stop()
  }

  async kill(nodeId: number): Promise<void> {
    await this.brokers.get(nodeId)!.kill()
    this.brokers.delete(nodeId)
  }

  async call(method: string, path: string, body?: object): Promise<void> {
    const answer = await this.api(method, path, body)
    assert.ok(answer.isDone, `${method} ${path}: ${JSON.stringify(answer.body)}`)
  }

  /** The topic has one partition, and one record. */
  async create(name: string, configs = {}): Promise<void> {
    await this.call('POST', '/topics', { name, partitions: 1, configs })
    await this.write(name)
  }

  async write(topic: string, { value = { id: 1 }, count = 1, key = 'key', producer = WITHOUT_IDEMPOTENCE } = {}): Promise<void> {
    await this.kafka.produce(producer, { topic, partition: 0 }, Array(count).fill(record(key, value, this.world.clock.now())))
  }

  /** Repeats the work for as long as the world lasts. A rejection fails the test. */
  every(pauseMs: number, work: () => Promise<unknown>): void {
    void work().then(() => this.world.clock.schedule(pauseMs, () => this.every(pauseMs, work)))
  }

  /** Starts the only member of a group, which has the name of its topic. It keeps up until the result is changed. */
  consume(name: string): Consumer {
    const consumer: Consumer = { step: (_, end) => end, pauseMs: 30_000, isRunning: true }
    void this.#consume(name, consumer)
    return consumer
  }

  /** Links to a new cluster, which has a topic of the same name. Returns that cluster. */
  async link(name: string, settings = {}, configs = {}): Promise<Site<In>> {
    const source = new Site(this.world, name)
    await source.start(1)
    await source.create(name, configs)
    const bootstrap = `127.0.0.1:${source.anyBroker()!.kafkaPort}`
    await this.call('POST', '/links', { name, bootstrap, topics: name, schemaRegistry: '', ...settings })
    return source
  }

  async #consume(name: string, consumer: Consumer): Promise<void> {
    const { clock } = this.world
    const kafka = new Kafka(clock, () => this.anyBroker()?.kafkaPort)
    const [coordinator, leader] = [kafka.coordinatorOf(0, name), kafka.leaderOf({ topic: name, partition: 0 })]
    const member = { groupId: name, memberId: 'only' }
    const joining = { rebalanceTimeoutMs: 300_000, subscribedTopicNames: [name], topicPartitions: [] }
    const latest = { replicaId: -1, isolationLevel: 1, topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }
    for (let [offset, memberEpoch] = [0, 0]; consumer.isRunning; await clock.sleep(consumer.pauseMs)) {
      const beat = { ...member, memberEpoch, ...(memberEpoch === 0 && joining) }
      memberEpoch = (await kafka.call(coordinator, ConsumerGroupHeartbeat, 1, beat)).memberEpoch
      offset = consumer.step(offset, (await kafka.call(leader, ListOffsets, 5, latest)).topics[0]!.partitions[0]!.offset)
      const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: offset }] }]
      await kafka.call(coordinator, OffsetCommit, 9, { ...member, generationIdOrMemberEpoch: memberEpoch, topics })
    }
  }
}
