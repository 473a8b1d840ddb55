/** Names the consumers that are behind while they spend most of their time waiting for offset commits (ADR 7). */
import type { Clock } from '../../storage/env.ts'
import { CommitCycle, PERIOD_MS } from './commit-cycle.ts'
import type { CommittedTopic, Waiting } from './commit-cycle.ts'
import { ID_LENGTH_MAX, LOG_EVERY_MS, REPORTS_MAX, SHOWN_MS, namesOf } from './held-back.ts'
import type { Client, HeldBack } from './held-back.ts'

export interface WaitingConsumer extends HeldBack {
  readonly groupId: string
  /** The lag of the whole group. */
  readonly lagRecords: number
}

export interface PartitionLag {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly records: number
}

export interface WaitingConsumersDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly log: { warn(fields: object, message: string): void; error(fields: object, message: string): void }
  /** The client software name of Bayou's derived topics and commands, which are not reported. */
  readonly ownSoftware: string
  /** Resolves to null if a leader does not answer. */
  readonly lagOf: (groupId: string) => Promise<readonly PartitionLag[] | null>
  readonly isBuffered: (groupId: string) => boolean
}

interface Commit {
  readonly groupId: string
  readonly memberId: string
  readonly topics: readonly CommittedTopic[]
}

interface Report {
  readonly held: WaitingConsumer
  readonly atMs: number
  readonly loggedAtMs: number
}

/** A consumer is behind if the records that wait for it take at least this long, and as long as so many commits. */
const BEHIND_MS_MIN = 500
const BEHIND_COMMITS_MIN = 4
const CONSUMERS_MAX = 1000
const GROUPS_OF_CONNECTION_MAX = 16
const LAG_REUSE_MS = 10_000

export class WaitingConsumers {
  readonly #deps: WaitingConsumersDeps
  /** By connection and group. */
  readonly #cycles = new WeakMap<object, Map<string, CommitCycle>>()
  /** The recent measurements by group, which its members share; oldest first. */
  readonly #lags = new Map<string, { readonly atMs: number; readonly lags: Promise<readonly PartitionLag[] | null> }>()
  /** By group, host and client id; oldest first. */
  readonly #reports = new Map<string, Report>()

  constructor(deps: WaitingConsumersDeps) {
    this.#deps = deps
  }

  /** To be called when a commit has succeeded. `sentMs` is the monotonic time of its request. */
  committed(client: Client, commit: Commit, sentMs: number): void {
    const { clock, log, ownSoftware } = this.#deps
    if (client.clientSoftware.name === ownSoftware) return
    const cycle = this.#cycleOf(client, commit.groupId, sentMs)
    const waiting = cycle.add(commit.topics, sentMs, clock.monotonic())
    if (waiting === null) return
    this.#reportIfBehind(client, commit, cycle, waiting).catch((err: unknown) =>
      log.error({ err }, 'the lag of groups could not be measured'),
    )
  }

  /** The groups of this coordinator that are behind because they wait for commits, each with the member that was last found so. */
  byGroup(): Map<string, WaitingConsumer> {
    const current = this.#recent().filter(({ ageMs }) => ageMs < 2 * PERIOD_MS)
    return new Map(current.map(held => [held.groupId, held]))
  }

  /** Of the consumers that were held back in the last minutes, those with the largest lags. */
  heldBack(): (WaitingConsumer & { readonly ageMs: number })[] {
    const largestFirst = this.#recent().sort((a, b) => b.lagRecords - a.lagRecords)
    return largestFirst.slice(0, REPORTS_MAX)
  }

  #cycleOf({ clientSoftware }: Client, groupId: string, sentMs: number): CommitCycle {
    const cycles = this.#cycles.getOrInsertComputed(clientSoftware, () => new Map())
    let cycle = cycles.get(groupId)
    if (cycle === undefined) {
      if (cycles.size === GROUPS_OF_CONNECTION_MAX) cycles.clear()
      cycles.set(groupId, (cycle = new CommitCycle(sentMs)))
    }
    return cycle
  }

  #lagOf(groupId: string): Promise<readonly PartitionLag[] | null> {
    const nowMs = this.#deps.clock.monotonic()
    for (const [id, { atMs }] of this.#lags) {
      if (nowMs - atMs < LAG_REUSE_MS) break
      this.#lags.delete(id)
    }
    return this.#lags.getOrInsertComputed(groupId, () => ({ atMs: nowMs, lags: this.#deps.lagOf(groupId) })).lags
  }

  #recent(): (WaitingConsumer & { readonly ageMs: number })[] {
    const nowMs = this.#deps.clock.monotonic()
    this.#forget(nowMs)
    return Array.from(this.#reports.values(), ({ held, atMs }) => ({ ...held, ageMs: nowMs - atMs }))
  }

  #forget(nowMs: number): void {
    for (const [key, { atMs }] of this.#reports) if (nowMs - atMs > SHOWN_MS) this.#reports.delete(key)
  }

  async #reportIfBehind(client: Client, { groupId, memberId }: Commit, cycle: CommitCycle, waiting: Waiting): Promise<void> {
    const lags = await this.#lagOf(groupId)
    if (lags === null) return
    const own = lags.filter(({ topic, topicId, partition }) => cycle.has(topic, partition) || cycle.has(topicId, partition))
    // Each commit stands for at least one record.
    const recordsPerSecond = waiting.recordsPerSecond ?? waiting.commitsPerSecond
    const behindMs = (1000 * sumOf(own)) / recordsPerSecond
    if (behindMs < Math.max(BEHIND_MS_MIN, BEHIND_COMMITS_MIN * waiting.commitMs)) return
    const lagRecords = sumOf(lags)
    const sentences = [
      `The consumer spends ${Math.round(100 * waiting.part)} % of its time waiting for offset commits, ${Math.round(waiting.commitMs)} ms per commit.`,
      `Its group ${groupId.slice(0, ID_LENGTH_MAX)} is ${lagRecords} records behind.`,
    ]
    if (waiting.recordsPerSecond !== null) {
      const seconds = (behindMs / 1000).toFixed(1)
      sentences.push(
        `At ${Math.round(recordsPerSecond)} records per second, it needs at least ${seconds} s to process its share of that lag.`,
      )
    }
    const advice = `${clientRemedy(client, lags.length)} ${brokerRemedy(memberId !== '', this.#deps.isBuffered(groupId))}`
    const message = sentences.join(' ')
    this.#report({ ...namesOf(client), role: 'consumer', remedy: 'client', groupId, lagRecords, recordsPerSecond, message, advice })
  }

  #report(held: WaitingConsumer): void {
    const { groupId: group, clientId, host, lagRecords, message: reason, advice } = held
    const nowMs = this.#deps.clock.monotonic()
    const key = JSON.stringify([group, host, clientId])
    this.#forget(nowMs)
    const loggedAtMs = this.#reports.get(key)?.loggedAtMs ?? -Infinity
    if (!this.#reports.delete(key) && this.#reports.size >= CONSUMERS_MAX) return
    const isLogged = nowMs - loggedAtMs < LOG_EVERY_MS
    this.#reports.set(key, { held, atMs: nowMs, loggedAtMs: isLogged ? loggedAtMs : nowMs })
    if (isLogged) return
    const fields = { group, clientId, client: `/${host}`, lagRecords, recordsPerSecond: Math.round(held.recordsPerSecond), reason, advice }
    this.#deps.log.warn(fields, 'a consumer is held back, because it waits for its commits')
  }
}

function sumOf(lags: readonly PartitionLag[]): number {
  return lags.reduce((sum, { records }) => sum + records, 0)
}

/** kafkajs and kafka-go send no software name, so only their default client ids tell them apart. */
function clientRemedy({ clientSoftware, clientId }: Client, partitions: number): string {
  const kafkajs =
    partitions > 1
      ? `In kafkajs, commit once per batch, and pass consumer.run() the option partitionsConsumedConcurrently: ${partitions}.`
      : 'In kafkajs, commit once per batch, and raise maxBytesPerPartition.'
  const kafkaGo = 'In kafka-go, set CommitInterval in the ReaderConfig.'
  const other = 'commit less often, or commit asynchronously.'
  const name = clientSoftware.name || (clientId ?? '')
  if (name === 'apache-kafka-java') return 'In Java, commit once per poll and raise max.poll.records, or use commitAsync.'
  if (name.startsWith('kafkajs')) return kafkajs
  if (name.includes('segmentio/kafka-go')) return kafkaGo
  return clientSoftware.name === '' ? `${kafkajs} ${kafkaGo} In other clients, ${other}` : `Make the client ${other}`
}

function brokerRemedy(isMember: boolean, isBuffered: boolean): string {
  if (!isMember)
    return 'bayou.commit.durability=buffered helps only consumers that subscribe, and this one assigns its partitions manually.'
  if (isBuffered)
    return 'Its commits are already buffered, but a commit still waits if it is the first for a partition, if it moves the offset backwards, or if the object store is slow.'
  return 'Alternatively, set the group config bayou.commit.durability=buffered (for all groups: group.commit.durability). A broker crash can then lose the last second of commits.'
}
