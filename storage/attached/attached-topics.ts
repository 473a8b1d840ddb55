/**
 * The attached topics that a broker leads. Reads the offset log of each, which records the offsets assigned to the rows of its table, and
 * provides the logs of their partitions to consumers.
 */
import { atOnce } from '../tasks/at-once.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import type { TableVersions } from '../delta/version-search.ts'
import type { Env } from '../env.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { isAttached } from '../journal/locations.ts'
import { retry } from '../tasks/retry.ts'
import { Scope } from '../tasks/scope.ts'
import type { TableVersion, TopicId } from '../types.ts'
import { AttachedLog } from './attached-log.ts'
import { AttachedReads } from './attached-reads.ts'
import type { AttachedReadsDependencies } from './attached-reads.ts'
import { AttachedTable, versionBefore } from './attached-table.ts'
import { OffsetMap } from './offset-map.ts'
import { describeTable, shapeOf } from './source-schema.ts'
import type { AttachConfig } from './source-schema.ts'
import { SourceTable } from './source-table.ts'
import type { TablePlace } from './source-table.ts'
import { assertTimesInText } from './time-sample.ts'

export interface AttachedTopicsDependencies extends AttachedReadsDependencies {
  readonly env: Env
  readonly checkpoints: CheckpointEngine
  /** The leader epoch of a topic that this broker serves, else null. */
  readonly epochOf: (topicId: TopicId) => number | null
  readonly isReadOnly: boolean
  /** Longest interval between two polls of a table at whose end a consumer waits, in milliseconds. */
  readonly pollIntervalMs: number
  /** When another program has rewritten files of a table, at most this many rows are compared in one pass. */
  readonly matchRowsMax: number
  readonly attachmentOf: (topic: TopicRecord) => Attachment
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
}

export interface Attachment {
  readonly config: AttachConfig
  /** Opens the store of the table. Throws StoreError. */
  readonly open: () => Promise<TablePlace>
  /** As in `RowNumberingDependencies`. */
  readonly acceptedVersion?: () => number
}

const OPENED_AT_ONCE = 16
/**
 * How long to wait for the first poll, since a client usually reads a table right after attaching it. A slower poll continues afterwards.
 */
const FIRST_POLL_MS = 10_000
/** Limit for all tables together, however many have waiting consumers. */
const POLLS_PER_SECOND_MAX = 200
/** Tables without consumers are polled too, so that the files which other writers remove from them can still be read before a VACUUM. */
const IDLE_POLL_MS = 3_600_000

interface OpenTopic {
  readonly table: AttachedTable
  readonly epoch: number
  readonly logs: Map<number, AttachedLog>
}

export class AttachedTopics {
  readonly #deps: AttachedTopicsDependencies
  readonly #reads: AttachedReads
  /** Topics whose offsets were read. */
  readonly #topics = new Map<TopicId, OpenTopic>()
  readonly #opening = new Map<TopicId, Promise<void>>()
  readonly #scope: Scope

  constructor(deps: AttachedTopicsDependencies) {
    this.#deps = deps
    this.#scope = new Scope(deps.env.clock)
    this.#reads = new AttachedReads(deps)
  }

  /** Reads the offsets of all attached topics, before any consumer asks for the end of one. */
  async start(topics: Iterable<TopicRecord>): Promise<void> {
    await atOnce(OPENED_AT_ONCE, [...topics].filter(isAttached), topic => this.#open(topic))
    void this.#pollAtIdle()
  }

  /** Opens a topic that was just created, and assigns offsets to the existing rows of its table. */
  async created(topic: TopicRecord): Promise<void> {
    await this.#open(topic)
    await this.#topics.get(topic.id)?.table.tryPoll(FIRST_POLL_MS)
  }

  /** Resolves when the offsets of a topic are no longer being read. */
  async opened(topicId: TopicId): Promise<void> {
    await this.#opening.get(topicId)
  }

  /** Closes the topics that are not among the `existing` ones. */
  closeDeleted(existing: ReadonlyMap<TopicId, unknown>): void {
    for (const id of this.#topics.keys()) if (!existing.has(id)) this.#close(id, 'deleted')
  }

  /** Closes a topic that has moved away from this broker, and opens one that has moved to it. */
  leaderChanged(topic: TopicRecord): void {
    if (this.#topics.get(topic.id)?.epoch !== this.#deps.epochOf(topic.id)) this.#close(topic.id, 'notLeader')
    void this.#open(topic)
  }

  /**
   * Polls the table, and returns the versions whose rows have offsets. This also works for a topic that is not open on this broker, because
   * the offset log allows several writers.
   */
  async versions(topic: TopicRecord): Promise<TableVersions> {
    const open = this.table(topic.id)
    if (open !== null) return await open.versions()
    const table = this.#newTable(topic)
    try {
      await table.open()
      return await table.versions()
    } finally {
      table.close()
    }
  }

  table(topicId: TopicId): AttachedTable | null {
    return this.#topics.get(topicId)?.table ?? null
  }

  /** The log of a partition; null if there is no such partition here, or if the offsets of the topic could not be read yet. */
  partition(topic: TopicRecord, partition: number): AttachedLog | null {
    if (!Number.isInteger(partition) || partition < 0 || partition >= topic.partitions) return null
    const open = this.#topics.get(topic.id)
    if (open === undefined) {
      void this.#open(topic)
      return null
    }
    let log = open.logs.get(partition)
    if (log === undefined) {
      const place = { number: partition, count: topic.partitions }
      log = new AttachedLog(open.table, this.#reads, place, open.epoch, () => this.#pollIntervalMs())
      open.logs.set(partition, log)
    }
    return log
  }

  /**
   * Checks that a table can be attached, and returns its version. Throws DeltaError and StoreError, whose messages say what is wrong.
   */
  async examine({ config, open }: Attachment): Promise<TableVersion> {
    const { env, checkpoints, parquet } = this.#deps
    const place = await open()
    const source = new SourceTable(place, env, checkpoints)
    const { version, metadata, added } = await source.difference(new OffsetMap())
    const table = describeTable(metadata, config, null)
    if (table.schemaString !== '') await assertTimesInText(parquet, place, added, shapeOf(table, config))
    const before = versionBefore(config)
    if (before === Infinity || before === version) return version
    if (before > version)
      throw new DeltaError('invalid', `the table has no version ${config.fromVersion} yet; its newest one is ${version}`)
    const first = await source.difference(new OffsetMap(), before).catch((cause: unknown) => {
      if (!(cause instanceof DeltaError) || cause.kind !== 'truncated') throw cause
      const advice = 'attach it from a later version, or from earliest'
      throw new DeltaError('truncated', `the log of the table no longer has what version ${config.fromVersion} changed: ${advice}`, {
        cause,
      })
    })
    describeTable(first.metadata, config, null)
    return version
  }

  close(): void {
    this.#scope.cancel()
    for (const { table } of this.#topics.values()) table.close()
  }

  /** Never rejects: if the offsets cannot be read, the next request for the topic tries again. */
  #open(topic: TopicRecord): Promise<void> {
    let opening = this.#opening.get(topic.id)
    const epoch = this.#deps.epochOf(topic.id)
    if (epoch !== null && opening === undefined && !this.#topics.has(topic.id)) {
      opening = this.#load(topic, epoch).finally(() => this.#opening.delete(topic.id))
      this.#opening.set(topic.id, opening)
    }
    return opening ?? Promise.resolve()
  }

  #close(topicId: TopicId, reason: AttachedTable['closeReason']): void {
    this.#topics.get(topicId)?.table.close(reason)
    this.#topics.delete(topicId)
  }

  #newTable(topic: TopicRecord): AttachedTable {
    const { open, ...attachment } = this.#deps.attachmentOf(topic)
    return new AttachedTable({ ...this.#deps, ...attachment, openSource: open, partitions: topic.partitions }, topic)
  }

  async #load(topic: TopicRecord, epoch: number): Promise<void> {
    const { env, warn, epochOf } = this.#deps
    try {
      const table = this.#newTable(topic)
      await retry(env, () => table.open(), { signal: this.#scope.signal })
      if (epochOf(topic.id) !== epoch) return
      this.#topics.set(topic.id, { table, epoch, logs: new Map() })
      this.#reads.warm()
    } catch (error) {
      if (!this.#scope.isClosed)
        warn('the offsets of an attached topic cannot be read, so it is not served', {
          topic: topic.name,
          err: error,
          advice: 'Restore the object, or delete the topic and attach the table again.',
        })
    }
  }

  #pollIntervalMs(): number {
    return Math.max(this.#deps.pollIntervalMs, (this.#topics.size * 1000) / POLLS_PER_SECOND_MAX)
  }

  async #pollAtIdle(): Promise<void> {
    while (await this.#scope.sleep(IDLE_POLL_MS))
      for (const { table } of this.#topics.values()) if (!table.isClosed) await table.tryPoll(FIRST_POLL_MS)
  }
}
