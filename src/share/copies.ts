/**
 * The copies of delivery state that a leader has while another broker coordinates the share group (docs/internals/CLUSTER.md, "Share
 * groups"). A copy has the state of one group for one bundle. Its *claim* is its right, given by the coordinator, to replace that state.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Incarnation } from '../../storage/types.ts'
import { bundleOfGroup } from '../topics/coordinator-placement.ts'
import { StateSize } from '../internal-topics/state-size.ts'
import { Archiver } from './archiver.ts'
import { limitsOf } from './limits.ts'
import type { SharePartition } from './partition.ts'
import { CLAIMED_PARTITIONS_MAX, ClaimShareState, NO_START } from './peer-requests.ts'
import type { DeliveryOptions } from './ports.ts'
import type { Place, ShareSession } from './sessions.ts'
import { START_MS_MAX, StartOffsets } from './start-offsets.ts'
import { TopicCopy } from './topic-copy.ts'
import { bundleOfPlace } from './topic-leaders.ts'
import type { ShareCluster } from './topic-leaders.ts'

interface Wanted extends Place {
  readonly startOffset?: number
}

/** The work for one fetch, or for one reminder from the coordinator that this leader has dead letters to write. */
interface Preparation {
  readonly groupId: string
  readonly coordinator: Incarnation
  readonly isForDeadLetters: boolean
  /** The copies whose claims the coordinator has confirmed, by bundle. */
  readonly confirmed: Map<BundleId, TopicCopy>
  /** Partitions for which the group has no state. */
  readonly stateless: Place[]
  /** Whether the coordinator has no more memory for the group. */
  isFull: boolean
}

export class Copies {
  readonly #options: DeliveryOptions & ShareCluster
  /** By group id and bundle. */
  readonly #groups = new Map<string, Map<BundleId, TopicCopy>>()
  readonly #archiver: Archiver
  readonly #startOffsets: StartOffsets
  readonly #size: StateSize
  /** Groups with copies for which the coordinator has no more memory. */
  readonly #fullGroups = new Set<string>()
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

  /** The copies of a group by bundle. */
  of(groupId: string): ReadonlyMap<BundleId, TopicCopy> | undefined {
    return this.#groups.get(groupId)
  }

  /** Finds a share partition in the copies of one group. */
  partitionIn(copies: ReadonlyMap<BundleId, TopicCopy> | undefined, place: Place): SharePartition | undefined {
    const bundle = bundleOfPlace(this.#options, place)
    return bundle === null ? undefined : copies?.get(bundle)?.partitions.get(place.partition)
  }

  /** Whether there is memory for more records of a group in flight, here and at the coordinator. */
  admitsRecords(groupId: string): boolean {
    return !this.#fullGroups.has(groupId) && this.#size.admits(1)
  }

  /** Retires the copies of a bundle that has left. */
  retireBundle(bundle: BundleId): void {
    for (const copies of this.#groups.values()) copies.get(bundle)?.retire()
  }

  /** Retires all copies, and makes no new ones. */
  stop(): void {
    this.#isStopped = true
    this.#archiver.stop()
    for (const copy of this) copy.retire()
  }

  /**
   * Returns the share partitions of a session, keyed like the session's `places`, after giving a start offset to those without state. It
   * always asks the coordinator, which alone knows whether the copies are still valid.
   */
  async prepare({ groupId, places, signal }: ShareSession, coordinator: Incarnation): Promise<ReadonlyMap<string, SharePartition>> {
    const work: Preparation = { groupId, coordinator, isForDeadLetters: false, confirmed: new Map(), stateless: [], isFull: false }
    const outdated = await this.#claim(work, [...places.values()])
    await this.#claim(work, outdated)
    const starts: Wanted[] = []
    for await (const start of this.#startOffsets.of(groupId, work.isFull ? [] : work.stateless, signal)) starts.push(start)
    await this.#claim(work, starts)
    const partitions = new Map<string, SharePartition>()
    const timeSlice = new TimeSlice(this.#options.env.clock)
    for (const [key, place] of places) {
      if (timeSlice.isOver) await timeSlice.next()
      const found = this.partitionIn(work.confirmed, place)
      if (found !== undefined) partitions.set(key, found)
    }
    return partitions
  }

  /** Reads the states of these partitions into copies, which pass their waiting records to the archiver. */
  async resumeDeadLetters(groupId: string, places: readonly Place[], coordinator: Incarnation): Promise<void> {
    const work: Preparation = { groupId, coordinator, isForDeadLetters: true, confirmed: new Map(), stateless: [], isFull: false }
    await this.#claim(work, await this.#claim(work, places))
  }

  /**
   * Asks the coordinator to confirm the copies of these partitions and send missing states. Returns the partitions whose copies were stale.
   */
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
    const { groupId, coordinator, isForDeadLetters } = work
    if (this.#isStopped || leaders.of(bundleOfGroup(this.#options, groupId))?.broker.incarnation !== coordinator) return null
    const byBundle = Map.groupBy(wanted, place => bundleOfPlace(this.#options, place))
    const copies = [...byBundle.keys()].filter(bundle => bundle !== null).flatMap(bundle => this.#copyOf(work, bundle) ?? [])
    const bundles = copies.map(({ id: copyId, partitions: known, options: { bundle, leaderEpoch } }) => {
      const missing = byBundle.get(bundle)!.filter(({ partition }) => !known.has(partition))
      return { bundle, leaderEpoch, copyId, partitions: missing.map(place => ({ startOffset: NO_START, ...place })) }
    })
    const request = { journalVersion: journal.state.version, groupId, isForDeadLetters, bundles }
    // `peers` logs the failure. Whatever it is, the copies have to be released.
    const response = await peers.send(coordinator, ClaimShareState, 1, request).catch(() => null)
    const outdated: Wanted[] = []
    for (const [index, copy] of copies.entries()) {
      const { bundle } = copy.options
      const asked = byBundle.get(bundle)!
      const result = response?.bundles[index]
      if (result?.errorCode !== KafkaError.NONE) continue
      if (copy.accept(result.claim, result.states)) {
        work.confirmed.set(bundle, copy)
        for (const partition of result.stateless) work.stateless.push({ topicId: asked[0]!.topicId, partition })
      } else outdated.push(...asked)
    }
    for (const copy of copies) copy.release()
    if (response === null || [response, ...response.bundles].some(({ errorCode }) => errorCode !== KafkaError.NONE)) await leaders.refresh()
    if (response === null || response.bundles.length < copies.length) return null
    work.isFull = response.isFull
    if (response.isFull && this.#groups.has(groupId)) this.#fullGroups.add(groupId)
    else this.#fullGroups.delete(groupId)
    return outdated
  }

  /** Returns a copy that the caller has to release, or null if the bundle is not led here. */
  #copyOf({ groupId, coordinator }: Preparation, bundle: BundleId): TopicCopy | null {
    const { env, peers, observe, leaders } = this.#options
    const leaderEpoch = leaders.of(bundle)?.epoch
    if (leaderEpoch === undefined || leaders.isElsewhere(bundle)) return null
    const known = this.of(groupId)?.get(bundle)
    if (known?.options.leaderEpoch === leaderEpoch && known.options.coordinator === coordinator) return known.hold()
    known?.retire()
    const copies = this.#groups.get(groupId) ?? new Map<BundleId, TopicCopy>()
    const copy = new TopicCopy({
      env,
      peers,
      observe,
      groupId,
      bundle,
      leaderEpoch,
      coordinator,
      size: this.#size,
      limitsOf: id => limitsOf(this.#options, id),
      onArchiving: partition => this.#archiver.add(partition),
      onEnded: () => {
        copies.delete(bundle)
        if (copies.size > 0) return
        this.#groups.delete(groupId)
        this.#fullGroups.delete(groupId)
      },
    })
    this.#groups.set(groupId, copies.set(bundle, copy))
    return copy.hold()
  }
}
