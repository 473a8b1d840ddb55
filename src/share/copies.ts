/** The copies of delivery state that a leader has while another broker coordinates (docs/CLUSTER.md, "Share groups"). */
import { KafkaError } from '../../protocol/errors.ts'
import { Turns } from '../../storage/turns.ts'
import type { Incarnation } from '../../storage/types.ts'
import { StateSize } from '../internal-topics/state-size.ts'
import { Archiver } from './archiver.ts'
import { limitsOf } from './limits.ts'
import type { SharePartition } from './partition.ts'
import { CLAIMED_PARTITIONS_MAX, ClaimShareState, NO_START } from './peer-requests.ts'
import type { DeliveryOptions } from './ports.ts'
import type { Place, ShareSession } from './sessions.ts'
import { START_MS_MAX, StartOffsets } from './start-offsets.ts'
import { TopicCopy } from './topic-copy.ts'
import { leaderOfTopic } from './topic-leaders.ts'
import type { ShareCluster } from './topic-leaders.ts'

interface Wanted extends Place {
  readonly startOffset?: number
}

/** The work for one fetch. */
interface Preparation {
  readonly groupId: string
  readonly coordinator: Incarnation
  /** The copies whose claims the coordinator has confirmed, by topic id. */
  readonly confirmed: Map<string, TopicCopy>
  /** Partitions for which the group has no state. */
  readonly stateless: Place[]
}

export class Copies {
  readonly #options: DeliveryOptions & ShareCluster
  /** By group id and topic id. */
  readonly #groups = new Map<string, Map<string, TopicCopy>>()
  readonly #archiver: Archiver
  readonly #startOffsets: StartOffsets
  readonly #size: StateSize
  #isCoordinatorFull = false
  #isStopped = false

  constructor(options: DeliveryOptions & ShareCluster) {
    this.#options = options
    this.#archiver = new Archiver(options)
    this.#startOffsets = new StartOffsets(options)
    this.#size = new StateSize(options.config['share.state.bytes'], () => {})
  }

  *[Symbol.iterator](): Generator<TopicCopy, void> {
    for (const copies of this.#groups.values()) yield* copies.values()
  }

  /** The copies of a group by topic id. */
  of(groupId: string): ReadonlyMap<string, TopicCopy> | undefined {
    return this.#groups.get(groupId)
  }

  /** Whether there is memory for more records in flight, here and at the coordinator. */
  admitsRecords(): boolean {
    return !this.#isCoordinatorFull && this.#size.admits(1)
  }

  /** Retires the copies of a topic that has left. */
  retireTopic(topicId: string): void {
    for (const copies of this.#groups.values()) copies.get(topicId)?.retire()
  }

  /** Retires all copies, and makes no new ones. */
  stop(): void {
    this.#isStopped = true
    this.#archiver.stop()
    for (const copy of this) copy.retire()
  }

  /** As `ShareCoordinator.prepare`. It always asks the coordinator, which alone knows whether the copies are still valid. */
  async prepare({ groupId, places, signal }: ShareSession, coordinator: Incarnation): Promise<ReadonlyMap<string, SharePartition>> {
    const work: Preparation = { groupId, coordinator, confirmed: new Map(), stateless: [] }
    const outdated = await this.#claim(work, [...places.values()])
    await this.#claim(work, outdated)
    const starts: Wanted[] = []
    for await (const start of this.#startOffsets.of(groupId, this.#isCoordinatorFull ? [] : work.stateless, signal)) starts.push(start)
    await this.#claim(work, starts)
    const partitions = new Map<string, SharePartition>()
    const turns = new Turns(this.#options.env.clock)
    for (const [key, { topicId, partition }] of places) {
      if (turns.isOver) await turns.next()
      const found = work.confirmed.get(topicId)?.partitions.get(partition)
      if (found !== undefined) partitions.set(key, found)
    }
    return partitions
  }

  /** Has the copies of these partitions confirmed and filled. Returns the partitions whose copies were out of date. */
  async #claim(work: Preparation, wanted: readonly Wanted[]): Promise<Wanted[]> {
    const { clock } = this.#options.env
    const untilMs = clock.monotonic() + START_MS_MAX
    const outdated: Wanted[] = []
    for (let first = 0; first < wanted.length && clock.monotonic() < untilMs; first += CLAIMED_PARTITIONS_MAX) {
      const some = await this.#request(work, wanted.slice(first, first + CLAIMED_PARTITIONS_MAX))
      if (some === null) return []
      outdated.push(...some)
    }
    return outdated
  }

  /** One request of `#claim`. Returns null if further ones are of no use. */
  async #request(work: Preparation, wanted: readonly Wanted[]): Promise<Wanted[] | null> {
    const { peers, journal, leaders } = this.#options
    const { groupId, coordinator } = work
    if (this.#isStopped || leaders.coordinator?.broker.incarnation !== coordinator) return null
    const byTopic = Map.groupBy(wanted, ({ topicId }) => topicId)
    const copies = [...byTopic.keys()].flatMap(topicId => this.#copyOf(work, topicId) ?? [])
    const topics = copies.map(({ id: copyId, partitions: known, options: { topicId, leaderEpoch } }) => {
      const missing = byTopic.get(topicId)!.filter(({ partition }) => !known.has(partition))
      return { topicId, leaderEpoch, copyId, partitions: missing.map(place => ({ startOffset: NO_START, ...place })) }
    })
    const request = { journalVersion: journal.state.version, groupId, topics }
    // `peers` logs the failure. Whatever it is, the copies have to be released.
    const response = await peers.send(coordinator, ClaimShareState, 0, request).catch(() => null)
    const outdated: Wanted[] = []
    for (const [index, copy] of copies.entries()) {
      const { topicId } = copy.options
      const result = response?.topics[index]
      if (result?.errorCode !== KafkaError.NONE) continue
      if (copy.accept(result.claim, result.states)) {
        work.confirmed.set(topicId, copy)
        for (const partition of result.stateless) work.stateless.push({ topicId, partition })
      } else outdated.push(...byTopic.get(topicId)!)
    }
    for (const copy of copies) copy.release()
    if (response === null || [response, ...response.topics].some(({ errorCode }) => errorCode !== KafkaError.NONE)) await leaders.refresh()
    if (response === null || response.topics.length < copies.length) return null
    this.#isCoordinatorFull = response.isFull
    return outdated
  }

  /** Returns a copy that the caller has to release, or null if the topic is not led here. */
  #copyOf({ groupId, coordinator }: Preparation, topicId: string): TopicCopy | null {
    const { env, peers, observe, isElsewhere } = this.#options
    const leaderEpoch = leaderOfTopic(this.#options, topicId)?.epoch
    if (leaderEpoch === undefined || isElsewhere(topicId)) return null
    const known = this.of(groupId)?.get(topicId)
    if (known?.options.leaderEpoch === leaderEpoch && known.options.coordinator === coordinator) return known.hold()
    known?.retire()
    const copies = this.#groups.get(groupId) ?? new Map<string, TopicCopy>()
    const copy = new TopicCopy({
      env,
      peers,
      observe,
      groupId,
      topicId,
      leaderEpoch,
      coordinator,
      size: this.#size,
      limitsOf: id => limitsOf(this.#options, id),
      onArchiving: partition => this.#archiver.add(partition),
      onEnded: () => {
        copies.delete(topicId)
        if (copies.size === 0) this.#groups.delete(groupId)
      },
    })
    this.#groups.set(groupId, copies.set(topicId, copy))
    return copy.hold()
  }
}
