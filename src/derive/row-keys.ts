/**
 * The keys that have a row in a derived topic. Only these get a tombstone, so that a filter does not show the keys that it rejects. They
 * are read from the topic. Consumers keep a row after retention has deleted it, so the set is also saved from time to time.
 */
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { RecordCursor } from '../../protocol/records/record.ts'
import { notedStartOf } from '../../storage/current/losses.ts'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import { listReceipts } from '../../storage/erasure/documents.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { jsonOrUndefined } from '../../storage/json/json-or-undefined.ts'
import { rowKeysKey } from '../../storage/paths.ts'
import { StopError } from '../../storage/tasks/supervisor.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Broker } from '../api/common/services.ts'
import type { Asking } from '../calls/calls.ts'
import { placesIn } from './progress.ts'
import { boundsOf } from '../calls/partitions.ts'
import type { Evaluated } from '../sql/derive/evaluator.ts'
import { KeyHashes } from './key-hashes.ts'
import { SourceReader } from './source-reader.ts'

/** The first line of the saved set. Its tables follow. `ends` are the offsets up to which it has the records of each partition. */
interface Saved {
  readonly topicId: string
  readonly ends: readonly number[]
  /** The number of the topic's erasures, or -1 during one. An erased tombstone gives its key a row again. */
  readonly erasures: number
  readonly seed: number
  readonly counts: number[]
  readonly sizes: readonly number[]
}

const SAVE_MS = 60_000
/** A large set is saved less often. */
const SAVED_BYTES_PER_MS = 50

export class RowKeys {
  /** False if the topic has lost records that the saved set lacks. */
  isComplete = true
  readonly #broker: Broker
  readonly #asking: Asking
  readonly #topic: TopicRecord
  readonly #hashes: KeyHashes
  readonly #running: object
  #erasures = 0
  #savedEnds: readonly number[] = []
  #savedMs: number

  private constructor(broker: Broker, asking: Asking, topic: TopicRecord, hashes: KeyHashes, running: object) {
    this.#broker = broker
    this.#asking = asking
    this.#topic = topic
    this.#hashes = hashes
    this.#running = running
    this.#savedMs = asking.clock.monotonic()
  }

  /** The topic must have no open transaction. Throws ApiError, StoreError, DeltaError and StopError. */
  static async load(broker: Broker, tables: FreshTables, asking: Asking, topic: TopicRecord): Promise<RowKeys> {
    const [{ erasures: running }, { store }] = [broker.journal.state, broker.engine]
    const bounds = await boundsOf(asking, placesIn(topic))
    const hasRecords = bounds.some(({ end }) => end > 0)
    const stored = hasRecords ? await store.get(rowKeysKey(topic.location)) : null
    const saved = stored && (await decoded(stored, topic, new TimeSlice(asking.clock)))
    const hashes = saved?.hashes ?? new KeyHashes(Math.floor(broker.env.random() * 2 ** 31))
    const keys = new RowKeys(broker, asking, topic, hashes, running)
    keys.#erasures = running.values().some(({ topicId }) => topicId === topic.id) ? -1 : (await listReceipts(store, topic.id)).length
    if (saved?.erasures === keys.#erasures && keys.#erasures >= 0) keys.#savedEnds = saved.ends
    // The log starts may have been lost with the write-ahead log.
    const table = hasRecords && saved === null ? await (await tables.open(topic, { flush: false })).readIfExists() : null
    keys.isComplete = bounds.every(({ start }, at) => Math.max(start, table ? notedStartOf(table, topic, at) : 0) <= (saved?.ends[at] ?? 0))
    const positions = bounds.map(({ start, end }, at) => ({ offset: Math.min(end, Math.max(start, keys.#savedEnds[at] ?? 0)), failed: 0 }))
    const reader = new SourceReader(asking.kafka, topic.name, [{ topic, positions }])
    while (bounds.some(({ end }, at) => positions[at]!.offset < end)) {
      const { parts, problem } = await reader.fetch(true).catch((error: unknown) => {
        throw error instanceof StopError ? new Error('retention has overtaken the reading of its keys') : error
      })
      if (problem !== null) throw new Error(problem)
      for (const { partition, to, batches } of [...parts.values()].flat()) {
        await keys.#take(batches)
        positions[partition] = { offset: to, failed: 0 }
      }
    }
    return keys
  }

  /** Notes the keys of the next batches, and returns these without the needless tombstones. If they are not committed, load the set again. */
  async filtered(batches: Evaluated['batches']): Promise<Evaluated['batches']> {
    const [cursor, slice, needless] = [
      new RecordCursor(),
      new TimeSlice(this.#asking.clock),
      await this.#take(batches.map(([, batch]) => batch)),
    ]
    const result: [number, Uint8Array][] = []
    for (const [at, [partition, batch]] of batches.entries()) {
      const records = []
      if (needless[at]!.size > 0)
        for (cursor.reset(batch); cursor.next();) {
          if (!needless[at]!.has(cursor.offset))
            records.push({ timestamp: cursor.timestamp, key: cursor.key(), value: cursor.value(), headers: cursor.headers() })
        }
      if (needless[at]!.size === 0) result.push([partition, batch])
      else if (records.length > 0) result.push([partition, encodeBatch({ baseOffset: 0, records })])
      if (slice.isOver) await slice.next()
    }
    return result
  }

  /** Whether the set must be loaded again, since an erasure may have changed the topic. */
  get isStale(): boolean {
    return this.#broker.journal.state.erasures !== this.#running
  }

  get isDue(): boolean {
    return this.#asking.clock.monotonic() - this.#savedMs > Math.max(SAVE_MS, this.#hashes.bytes / SAVED_BYTES_PER_MS)
  }

  /** Saves the set if the topic has grown. All that was `filtered` must have been committed. */
  async save(): Promise<void> {
    const { seed, counts, tables } = this.#hashes
    const { id: topicId, name, location } = this.#topic
    const ends = (await boundsOf(this.#asking, placesIn(this.#topic))).map(({ end }) => end)
    this.#savedMs = this.#asking.clock.monotonic()
    if (ends.every((end, at) => end === (this.#savedEnds[at] ?? 0))) return
    const head = JSON.stringify({
      topicId,
      ends,
      erasures: this.#erasures,
      seed,
      counts,
      sizes: tables.map(({ byteLength }) => byteLength),
    })
    await this.#broker.engine.store
      .put(rowKeysKey(location), [Buffer.from(`${head}\n`), ...tables.map(({ buffer }) => new Uint8Array(buffer))])
      .then(
        () => (this.#savedEnds = ends),
        (err: unknown) => this.#broker.log.warn({ topic: name, err }, 'the keys of a derived topic could not be saved'),
      )
  }

  /** Returns for each batch the offsets of the tombstones whose keys had no row. */
  async #take(batches: readonly Uint8Array[]): Promise<Set<number>[]> {
    const [cursor, slice, needless] = [new RecordCursor(), new TimeSlice(this.#asking.clock), batches.map(() => new Set<number>())]
    for (const [at, batch] of batches.entries()) {
      for (cursor.reset(batch); cursor.next();) {
        const { bytes, keyStart, keyEnd, valueStart } = cursor
        if (keyStart >= 0 && !this.#hashes.set(bytes, keyStart, keyEnd, valueStart >= 0) && valueStart < 0) needless[at]!.add(cursor.offset)
      }
      if (slice.isOver) await slice.next()
    }
    if (this.#hashes.bytes <= this.#broker.config['sql.memory.bytes'] / 2) return needless
    throw new StopError(
      `the keys of its rows need more than half of sql.memory.bytes. Raise that, and run: bayou derive resume ${this.#topic.name}`,
    )
  }
}

/** Returns null for the set of another topic, or a damaged one. */
async function decoded(bytes: Uint8Array, { id }: TopicRecord, slice: TimeSlice): Promise<(Saved & { hashes: KeyHashes }) | null> {
  let at = bytes.indexOf(0x0a) + 1
  const saved = jsonOrUndefined(Buffer.from(bytes.subarray(0, at)).toString()) as Saved | null | undefined
  if (saved?.topicId !== id || saved.sizes.reduce((sum, size) => sum + size, at) !== bytes.length) return null
  const tables: Float64Array[] = []
  for (const size of saved.sizes) {
    tables.push(new Float64Array(new Uint8Array(bytes.subarray(at, (at += size))).buffer))
    if (slice.isOver) await slice.next()
  }
  return { ...saved, hashes: new KeyHashes(saved.seed, tables, saved.counts) }
}
