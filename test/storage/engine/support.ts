/** A storage engine in a simulated environment, with control over every store call of each broker. */
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { addOf } from '../../../storage/delta/lost-log.ts'
import type { DeltaTable } from '../../../storage/delta/table.ts'
import type { Env } from '../../../storage/env.ts'
import { StorageEngine } from '../../../storage/engine/engine.ts'
import type { EngineDependencies, EngineOptions } from '../../../storage/engine/engine-dependencies.ts'
import type { ShardRequest } from '../../../storage/shard/shard-network.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { newLocation } from '../../../storage/journal/locations.ts'
import { shardConfig } from '../../../storage/journal/shards.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import { multipart } from '../../../storage/objects/multipart.ts'
import type {
  ListOptions,
  MultipartStep,
  ObjectMeta,
  ObjectStore,
  PutOutcome,
  StoreOperation,
} from '../../../storage/objects/object-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import type { CompactionConfig, RetentionConfig, SegmentConfig, ValuesConfig } from '../../../storage/partition/types.ts'
import { TableReads } from '../../../storage/partition/table-reads.ts'
import { deltaCommitKey, sharedFilePath } from '../../../storage/paths.ts'
import { config, batchOf } from '../partition/support.ts'
import { inlineRecordJobs } from '../../../storage/partition/record-jobs.ts'

export const engineOptions: EngineOptions = {
  nodeId: 1,
  lane: { lingerMs: 1, inflightMax: 2, segmentBytesMax: 10_000, bufferBytesMax: 100_000 },
  checkpointIntervalMs: 1_000_000,
  journalPollMs: 1_000_000,
  cacheBytes: 100_000,
  producerExpirationMs: 86_400_000,
  flushedKeptMs: 0,
  flush: { parquetCompression: 'none', topicsAtOnce: 2, retryMs: 100 },
  maintenance: { mergesFiles: false, parquetCompression: 'none', logRetentionMs: 86_400_000, deletedFileRetentionMs: 86_400_000 },
}

/** Called before each operation; what it throws is what the broker sees, and the operation waits for it. */
export type Gate = (operation: StoreOperation, key: string) => Promise<void> | void

export class TestBroker {
  readonly engine: StorageEngine
  readonly journal: Journal
  readonly fenced: string[]
  readonly warnings: string[]
  /** Fields of warnings, by message. */
  fields: ReadonlyMap<string, Readonly<Record<string, unknown>>> = new Map()
  /** Base offsets. */
  readonly quarantined: readonly number[]

  private constructor(engine: StorageEngine, journal: Journal, fenced: string[], warnings: string[], quarantined: readonly number[]) {
    this.engine = engine
    this.journal = journal
    this.fenced = fenced
    this.warnings = warnings
    this.quarantined = quarantined
  }

  static async start(
    env: Env,
    inner: ObjectStore,
    settings: {
      readonly gate?: Gate
      readonly options?: Partial<EngineOptions>
      readonly flushIntervalMs?: number
      readonly hasLongFlushInterval?: boolean
      readonly flushBytes?: number
      readonly maxMessageBytes?: number
      readonly pollIntervalMs?: number
      readonly timestampAfterMaxMs?: number
      readonly segment?: SegmentConfig
      readonly compaction?: CompactionConfig
      readonly retention?: RetentionConfig
      readonly tableRetentionMs?: number
      readonly hasCurrentTable?: true
      readonly isJson?: boolean
      readonly values?: ValuesConfig
      readonly parquet?: InlineParquet
      readonly isReadOnly?: boolean
      /** The broker takes the store for MinIO. */
      readonly locksKeys?: () => boolean
      readonly signal?: AbortSignal
      /** Takes the place of `StorageEngine.start`. */
      readonly start?: (deps: EngineDependencies) => Promise<StorageEngine>
    } = {},
  ): Promise<TestBroker> {
    const store = new GatedStore(inner, settings.gate ?? (() => undefined))
    const isReadOnly = settings.isReadOnly ?? false
    const journal = await Journal.open(store, env, { isReadOnly, locksKeys: settings.locksKeys })
    const parquet = settings.parquet ?? new InlineParquet()
    const fenced: string[] = []
    const warnings: string[] = []
    const fields = new Map<string, Readonly<Record<string, unknown>>>()
    const quarantined: number[] = []
    const warn = (message: string): void => void warnings.push(message)
    const deps: EngineDependencies = {
      env,
      store,
      locksKeys: settings.locksKeys,
      journal,
      workers: parquet,
      checkpoints: new InlineCheckpointEngine(),
      recordJobs: inlineRecordJobs,
      coldReads: tableOf => new TableReads({ store, parquet, tableOf, options: { cacheBytes: 10_000, compressionOf: () => 'none' } }),
      configOf: () => ({
        ...config,
        flushIntervalMs: settings.flushIntervalMs ?? 100,
        hasLongFlushInterval: settings.hasLongFlushInterval ?? false,
        flushBytes: settings.flushBytes ?? config.flushBytes,
        maxMessageBytes: settings.maxMessageBytes ?? config.maxMessageBytes,
        ...(settings.pollIntervalMs !== undefined && { pollIntervalMs: settings.pollIntervalMs }),
        timestampAfterMaxMs: settings.timestampAfterMaxMs ?? config.timestampAfterMaxMs,
        segment: settings.segment ?? config.segment,
        ...(settings.isJson === true && { values: { columnsMax: 200 } }),
        ...(settings.values && { values: settings.values }),
        ...(settings.retention && { retention: settings.retention }),
        ...(settings.tableRetentionMs !== undefined && { tableRetentionMs: settings.tableRetentionMs }),
        ...(settings.hasCurrentTable && { hasCurrentTable: true }),
        ...(settings.compaction && { compaction: settings.compaction }),
      }),
      options: { ...engineOptions, ...settings.options },
      observer: {
        lane: { segmentWritten: () => undefined, segmentRetried: () => undefined },
        flush: {
          flushed: () => undefined,
          trouble: (_topic, message) => warn(message),
          quarantined: (_topic, _partition, baseOffset) => quarantined.push(baseOffset),
        },
        maintenance: { done: () => undefined, failed: (_topic, job) => warn(job), warn: (_topic, message) => warn(message) },
        appended: { numbered: () => undefined, refused: (_topic, _path, cause) => warn(`refused: ${String(cause)}`) },
        info: () => undefined,
        warn: (message, details) => {
          warn(message)
          fields.set(message, details)
        },
      },
      onFenced: reason => fenced.push(reason),
    }
    const { start = () => StorageEngine.start(deps, { host: 'test' }, settings.signal) } = settings
    const engine = await (isReadOnly ? StorageEngine.startReadOnly(deps) : start(deps))
    const broker = new TestBroker(engine, journal, fenced, warnings, quarantined)
    broker.fields = fields
    return broker
  }

  async createTopic(name: string, partitions = 1): Promise<string> {
    const id = this.engine.env.uuid()
    await this.journal.append(state => [
      {
        type: 'topic-created',
        topic: { id, name, partitions, configs: {}, location: newLocation(state, name, id), createdMs: 0, internal: false },
      },
    ])
    this.engine.syncTopics()
    return id
  }

  /** A topic with `width` partitions in each shard. */
  async createSplitTopic(name: string, partitions: number, width: number): Promise<string> {
    const id = this.engine.env.uuid()
    const configs = { [shardConfig]: String(width) }
    await this.journal.append(state => [
      {
        type: 'topic-created',
        topic: { id, name, partitions, configs, location: newLocation(state, name, id), createdMs: 0, internal: false },
      },
    ])
    return id
  }

  async deleteTopic(id: string): Promise<void> {
    await this.journal.append(() => [{ type: 'topic-deleted', id }])
    this.engine.syncTopics()
  }

  log(topicId: string, partition = 0): StoredPartitionLog {
    const log = this.engine.partition(topicId, partition)
    if (log === null) throw new Error(`there is no partition ${partition} of ${topicId}`)
    return log
  }

  /** Waits as the first record of each topic does after a crash. For tests that append to the logs directly. */
  async endsChecked(): Promise<this> {
    await Promise.all(this.engine.storedShards().map(async shard => await shard.endCheck?.()))
    return this
  }

  /** Appends one batch per text; resolves to what became of the last one. */
  async produce(topicId: string, texts: readonly string[], partition = 0): Promise<string> {
    const log = this.log(topicId, partition)
    if (log.endCheck !== null) await log.endCheck()
    let lastOffset = -1
    for (const text of texts) {
      const outcome = log.append(batchOf([text]), { origin: 'client' })
      if (outcome.kind !== 'appended') return outcome.kind
      lastOffset = outcome.lastOffset
    }
    return await new Promise(resolve => log.whenDurable(lastOffset, resolve))
  }

  async flushed(topicId: string, partition = 0): Promise<void> {
    const log = this.log(topicId, partition)
    while (log.flushedOffset < log.highWatermark) await this.engine.env.clock.sleep(10)
  }
}

/** Lets a broker call the shards of others, as JSON. `carry` is called before a request and before its response, and may wait or throw. */
export function connectShards(
  { engine }: TestBroker,
  brokers: () => readonly TestBroker[],
  carry: (request: ShardRequest, isResponse: boolean) => Promise<void> | void = () => undefined,
): void {
  const copy = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T
  engine.shardNetwork.send = async (to, request) => {
    await carry(request, false)
    const target = brokers().find(broker => broker.engine.incarnation === to)
    if (target === undefined) throw new Error('the broker is gone')
    const response = await target.engine.shardNetwork.receive(copy(request))
    await carry(request, true)
    return copy(response)
  }
}

/** Writes the late commit of an earlier leader, which replaces the first file of partition 0 by one that is not in the store. */
export async function commitMergeWithoutFile(env: Env, store: ObjectStore, table: DeltaTable, version: number): Promise<void> {
  const [file] = table.snapshot.files(0)
  const adds = [{ ...addOf(file!, table.snapshot.fileSlices(file!)), path: sharedFilePath(env.uuid()), dataChange: false }]
  const merge = { commitInfo: { bayouCommitId: 'late' }, adds, removes: [removalOf(file!, false, 1)] }
  await store.put(deltaCommitKey(table.location, version), [encodeCommit(merge)])
}

/** Keys of everything under a prefix. */
export async function keysOf(store: ObjectStore, prefix: string): Promise<string[]> {
  return (await store.list(prefix)).map(({ key }) => key)
}

/** Something that one side waits for and the other one opens. */
export class Door {
  readonly #opened = Promise.withResolvers<void>()
  readonly #reached = Promise.withResolvers<void>()

  /** Resolves when somebody waits at it. */
  get reached(): Promise<void> {
    return this.#reached.promise
  }

  pass(): Promise<void> {
    this.#reached.resolve()
    return this.#opened.promise
  }

  open(): void {
    this.#opened.resolve()
  }
}

class GatedStore implements ObjectStore {
  readonly description = 'gated'
  readonly url = 'gated'
  readonly endpoint = null
  readonly #inner: ObjectStore
  readonly #gate: Gate

  constructor(inner: ObjectStore, gate: Gate) {
    this.#inner = inner
    this.#gate = gate
  }

  async get(key: string): Promise<Uint8Array | null> {
    await this.#gate('get', key)
    return this.#inner.get(key)
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    await this.#gate('getRange', key)
    return this.#inner.getRange(key, start, endExclusive)
  }

  async head(key: string): Promise<ObjectMeta | null> {
    await this.#gate('head', key)
    return this.#inner.head(key)
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    await this.#gate('putIfAbsent', key)
    return this.#inner.putIfAbsent(key, body, signal)
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    await this.#gate('put', key)
    return this.#inner.put(key, body)
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    await this.#gate('put', key)
    return multipart(this.#inner, key, step)
  }

  async list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    await this.#gate('list', prefix)
    return this.#inner.list(prefix, options)
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.#gate('delete', keys[0] ?? '')
    return this.#inner.delete(keys)
  }

  async close(): Promise<void> {}
}
