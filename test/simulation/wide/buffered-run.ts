/**
 * Groups whose commits are buffered, through one change of the cluster after the other. After each, their consumers begin again at the
 * committed offset. No record may be skipped, a planned change may repeat none, and a crash may undo only a second of commits.
 */
import { Produce } from '../../../protocol/messages/00-produce.ts'
import { OffsetCommit } from '../../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../../protocol/messages/09-offset-fetch.ts'
import { DeleteRecords } from '../../../protocol/messages/21-delete-records.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { downRule } from '../../support/faulty-store.ts'
import type { PartitionLedger } from '../ledger.ts'
import { describe } from '../sim-broker.ts'
import { coordinatedBy, fillUp } from './accidents.ts'
import { Client } from './client.ts'
import type { Route } from './client.ts'
import { joinClassic, joinConsumer } from './groups.ts'
import type { Member } from './groups.ts'
import type { Host } from './network.ts'
import { replaceOutside } from './outside.ts'
import { createTopics, start } from './wide-run.ts'
import { WideWorld } from './world.ts'

const GROUPS = 6
const RECORDS = 2000
const MORE_CRASHES_MAX = 10
/** A second, and the difference in the delays of two responses. */
const UNDONE_MS_MAX = 1100
/** A commit is not repeated after these, since that would hide the loss of earlier ones. */
const UNANSWERED = ['no response', 'NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS']

class Consumer {
  readonly #world: WideWorld
  readonly #client: Client
  readonly #ledger: PartitionLedger
  readonly #groupId: string
  readonly #coordinator: Route
  #member: Member | null = null
  #logStart = 0
  #hasCommitted = false
  /** Where this round began, and its acknowledged commits. */
  #acknowledged = [{ offset: 0, atMs: 0 }]
  /** The last commit, which may have no answer. */
  #sent = 0

  constructor(world: WideWorld, ledger: PartitionLedger) {
    this.#world = world
    this.#client = new Client(world)
    this.#ledger = ledger
    this.#groupId = `readers of ${ledger.topic.record.name}`
    this.#coordinator = this.#client.coordinatorOf('group', this.#groupId)
  }

  async fillTopic(): Promise<void> {
    const records = Array.from({ length: RECORDS }, () => ({ timestamp: this.#world.env.clock.now(), key: null, value: null }))
    const partitionData = [{ index: 0, records: [encodeBatch({ baseOffset: 0, records })] }]
    const topicData = [{ name: this.#ledger.topic.record.name, partitionData }]
    await this.#client.call(this.#client.leaderOf(this.#ledger), Produce, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 10_000,
      topicData,
    })
  }

  /** Returns the generation. */
  async join(isClassic: boolean): Promise<number> {
    this.#member ??= await (isClassic ? joinClassic : joinConsumer)(this.#client, this.#coordinator, this.#groupId, this.#ledger)
    return await this.#member.heartbeat()
  }

  async leave(): Promise<void> {
    await this.#member!.leave()
    this.#member = null
  }

  /** Commits after each record, and sometimes goes back, until `isOver` or a failure. */
  async consume(generation: number, isOver: () => boolean): Promise<void> {
    const { env } = this.#world
    const ids = { groupId: this.#groupId, memberId: this.#member!.memberId, generationIdOrMemberEpoch: generation }
    while (!isOver()) {
      this.#sent = env.oneIn(40) ? Math.max(this.#logStart, this.#sent - 1 - env.below(20)) : this.#sent + 1
      const partitions = [{ partitionIndex: 0, committedOffset: this.#sent, committedMetadata: '' }]
      const topics = [{ name: this.#ledger.topic.record.name, partitions }]
      const response = await this.#client.call(this.#coordinator, OffsetCommit, 9, { ...ids, topics }, ...UNANSWERED)
      if (response?.topics[0]!.partitions[0]!.errorCode !== 0) return
      this.#hasCommitted = true
      this.#acknowledged.push({ offset: this.#sent, atMs: env.nowMs })
      await env.clock.sleep(env.below(60))
    }
  }

  /** Deletes the records that were committed, as Kafka Streams does in its repartition topics. */
  async deleteCommitted(): Promise<void> {
    const offset = (this.#logStart = Math.min(this.#sent, this.#acknowledged.at(-1)!.offset))
    const topics = [{ name: this.#ledger.topic.record.name, partitions: [{ partitionIndex: 0, offset }] }]
    await this.#client.call(this.#client.leaderOf(this.#ledger), DeleteRecords, 2, { topics, timeoutMs: 10_000 })
  }

  /** Goes to the committed offset, with `auto.offset.reset=latest`. Throws if that breaks a promise. */
  async resume(isPlanned: boolean): Promise<void> {
    const topics = [{ name: this.#ledger.topic.record.name, partitionIndexes: [0] }]
    const response = await this.#client.call(this.#coordinator, OffsetFetch, 5, { groupId: this.#groupId, topics })
    const { committedOffset } = response.topics[0]!.partitions[0]!
    // A change can come before the first commit has an answer.
    if (committedOffset === -1 && !this.#hasCommitted) return
    const position = committedOffset < this.#logStart ? RECORDS : committedOffset
    const last = this.#acknowledged.at(-1)!
    if (position !== last.offset && position !== this.#sent) {
      const what = `${this.#groupId} has committed ${last.offset}, and goes on at ${position}`
      if (position > last.offset) throw new Error(`records are skipped: ${what}`)
      if (isPlanned) throw new Error(`a planned change repeats records: ${what}`)
      const undone = this.#acknowledged.slice(this.#acknowledged.findLastIndex(({ offset }) => offset === position) + 1)
      if (last.atMs - undone[0]!.atMs > UNDONE_MS_MAX) throw new Error(`more than a second of commits is undone: ${what}`)
      this.#world.count('commits undone', undone.length)
    }
    this.#acknowledged = [{ offset: (this.#sent = position), atMs: 0 }]
  }
}

interface Scene {
  readonly world: WideWorld
  /** A coordinator. */
  readonly host: Host
  readonly consumers: readonly Consumer[]
  /** Resolves when all consumers have stopped committing. */
  readonly pause: () => Promise<unknown>
}

const planned: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  'a restart of the consumers': ({ pause }) => pause(),
  async 'a move'({ world, host, pause }) {
    const { bundles } = host.broker.engine!
    // A commit after the move would hide the loss of those before it.
    const unwatch = bundles.watch(() => void pause())
    await bundles.move(coordinatedBy(world, host), world.pick(world.serving())!.engine!.incarnation).finally(unwatch)
  },
  'a stop': ({ host }) => host.running.stop().then(() => host.broker.kill()),
  async 'a kill after the members have left'({ host, consumers, pause }) {
    await pause()
    await Promise.all(consumers.map(consumer => consumer.leave()))
    host.broker.kill()
  },
}

const crashes: typeof planned = {
  'a kill': async ({ host }) => host.broker.kill(),
  async 'a kill during an outage'({ world: { env }, host: { broker } }) {
    broker.door.rules = [downRule(env.nowMs, Infinity)]
    await env.clock.sleep(env.below(4000))
    broker.kill()
  },
}

/** Only one run at a time. */
export async function bufferedRun(seed: number, onTrace?: (line: string) => void): Promise<Pick<WideWorld, 'violations' | 'counts'>> {
  const world = new WideWorld(seed, onTrace, true)
  world.flags = { '--group-commit-durability': 'buffered', '--profile': seed % 2 === 0 ? 'balanced' : 'low-latency' }
  replaceOutside(world)
  await world.env.run(play(world, 1 + (seed % 3))).catch((error: unknown) => world.fail(describe(error)))
  for (const broker of world.brokers) broker.kill()
  return world
}

async function play(world: WideWorld, brokers: number): Promise<void> {
  const { env } = world
  await start(world, brokers)
  const consumers = (await createTopics(world, 'jobs', GROUPS, 1, [])).map(({ partitions }) => new Consumer(world, partitions[0]!))
  await Promise.all(consumers.map(consumer => consumer.fillTopic()))
  const join = (): Promise<number[]> => Promise.all(consumers.map((consumer, i) => consumer.join(i % 2 === 0)))
  const changes = [planned, crashes, planned, crashes].flatMap(kind => Object.entries(kind))
  let moreCrashes = 0
  while (changes.length > 0 && world.violations.length === 0) {
    const [name, change] = changes.splice(env.below(changes.length), 1)[0]!
    let isOver = false
    const consuming = Promise.all((await join()).map((generation, i) => consumers[i]!.consume(generation, () => isOver)))
    const pause = (): Promise<unknown> => ((isOver = true), consuming)
    await env.clock.sleep(500 + env.below(1000))
    const host = world.pick(world.hosts.filter(one => one.broker.serving && coordinatedBy(world, one).length > 0))!
    world.note(`${name}: ${host.broker.name}`)
    await change({ world, host, consumers, pause })
    await pause()
    fillUp(world, brokers)
    const resume = async (consumer: Consumer): Promise<void> => {
      if (env.oneIn(3)) await consumer.deleteCommitted()
      await consumer.resume(name in planned)
    }
    await Promise.all(consumers.map(resume))
    await world.until('the start of all brokers', 120_000, () => world.serving().length === brokers)
    // By chance, each crash may have met a broker without buffered commits.
    if (changes.length === 0 && !world.counts['commits undone'] && moreCrashes++ < MORE_CRASHES_MAX)
      changes.push(world.pick(Object.entries(crashes))!)
  }
}
