/** Fetches the committed records of the sources of a derived topic. */
import { KafkaError, isRetriable } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { NO_PRODUCER_ID, attributes, baseOffset, isControl, lastOffset, producerId, recordCount } from '../../protocol/records/batch.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { check, failure } from '../calls/calls.ts'
import type { KafkaCalls } from '../calls/calls.ts'
import { batchesOf } from '../calls/fetched-batches.ts'
import type { Position } from './progress.ts'
import type { FetchedPart } from '../sql/derive/evaluator.ts'
import { StopError } from '../../storage/tasks/supervisor.ts'

export interface ReadSource {
  readonly topic: TopicRecord
  /** By partition. The reader does not advance them. */
  readonly positions: Position[]
  /** Whether compaction may have removed a tombstone that is needed, and has not been read. */
  mayMiss?(partition: number): boolean
}

export interface ReadPart extends FetchedPart {
  /** The end of the partition. */
  readonly end: number
}

export interface Fetched<Source> {
  /** The parts of each source, sorted by partition. A part with only markers or aborted records has no batches. */
  readonly parts: ReadonlyMap<Source, ReadPart[]>
  /** Why a partition could not be read this time. */
  readonly problem: string | null
}

const STEP_BYTES = 4 * 1024 * 1024
const PARTITION_BYTES_MIN = 1024 * 1024
const WAIT_MS = 30_000

export class SourceReader<Source extends ReadSource> {
  readonly #kafka: KafkaCalls
  readonly #name: string
  /** The order of partitions in a fetch. Those that returned records move to the end, so that none starves (KIP-74). */
  readonly #order: Set<{ readonly source: Source; readonly partition: number; end: number }>
  /**
   * A prefetch of the records after those of the last call. It resolves to null after an error, which the next fetch meets again if it
   * matters.
   */
  #ahead: Promise<Fetched<Source> | null> | null = null

  /** `name` is the name of the derived topic. */
  constructor(kafka: KafkaCalls, name: string, sources: readonly Source[]) {
    this.#kafka = kafka
    this.#name = name
    this.#order = new Set(sources.flatMap(source => source.positions.map((_, partition) => ({ source, partition, end: 0 }))))
  }

  /** The total number of offsets between the positions and the ends of the partitions, as of the last fetch. */
  get lag(): number {
    return this.#order.values().reduce((sum, { source, partition, end }) => sum + Math.max(0, end - source.positions[partition]!.offset), 0)
  }

  /**
   * Fetches the next records, and waits for new ones only if `waits` is true. If the sources have more, prefetches them while the caller
   * evaluates. Throws ApiError and StopError.
   */
  async fetch(waits: boolean): Promise<Fetched<Source>> {
    const fetched = atPositions(await this.#ahead) ?? (await this.#fetch(waits, positionOf))
    const ends = new Map(Array.from(fetched.parts, ([source, parts]) => [source, new Map(parts.map(one => [one.partition, one.to]))]))
    const nextOf = (source: Source, partition: number): number => ends.get(source)?.get(partition) ?? positionOf(source, partition)
    const hasMore = ends.size > 0 && this.#order.values().some(({ source, partition, end }) => nextOf(source, partition) < end)
    this.#ahead = hasMore ? this.#fetch(false, nextOf).catch(() => null) : null
    return fetched
  }

  async #fetch(waits: boolean, offsetOf: (source: Source, partition: number) => number): Promise<Fetched<Source>> {
    // Copies the offsets, because the positions may advance during the request.
    const offsets = new Map(Array.from(this.#order, place => [place, offsetOf(place.source, place.partition)]))
    const places = new Map(Array.from(this.#order, place => [`${place.source.topic.id} ${place.partition}`, place]))
    const partitionMaxBytes = Math.max(PARTITION_BYTES_MIN, Math.floor(STEP_BYTES / places.size))
    const topics = Array.from(
      Map.groupBy(this.#order, ({ source }) => source),
      ([{ topic }, all]) => ({
        topicId: topic.id,
        partitions: all.map(place => ({ partition: place.partition, fetchOffset: offsets.get(place)!, partitionMaxBytes })),
      }),
    )
    const response = await this.#kafka.send(Fetch, 13, {
      maxWaitMs: waits ? WAIT_MS : 0,
      minBytes: 1,
      maxBytes: STEP_BYTES,
      isolationLevel: 1,
      topics,
    })
    check(response, 'its sources')
    const parts = new Map<Source, ReadPart[]>()
    let problem: string | null = null
    for (const { topicId, partitions } of response.responses) {
      for (const fetched of partitions) {
        const place = places.get(`${topicId} ${fetched.partitionIndex}`)!
        const { source, partition } = place
        const from = offsets.get(place)!
        if (fetched.errorCode === KafkaError.OFFSET_OUT_OF_RANGE) throw this.#lost(source.topic, partition, from, fetched.logStartOffset)
        if (isRetriable(fetched.errorCode)) problem = failure(fetched.errorCode, `topic ${source.topic.name}`).message
        else check(fetched, `topic ${source.topic.name}`)
        const wasBehind = from !== place.end
        place.end = Math.max(place.end, fetched.lastStableOffset)
        const all = [...batchesOf(fetched)]
        const to = all.length === 0 ? from : lastOffset(all.at(-1)!.bytes, 0) + 1
        if (to <= from) continue
        const hasGaps = (): boolean =>
          all.reduce((sum, { bytes }) => sum + offsetsIn(bytes), 0) < to - Math.min(from, baseOffset(all[0]!.bytes, 0))
        if (wasBehind && source.mayMiss?.(partition) === true && hasGaps())
          throw new StopError(
            `it has been behind for longer than delete.retention.ms of ${source.topic.name}, so compaction may have removed deletes that it has not read. ` +
              `Derive a new topic, or go on without them: bayou derive resume ${this.#name} --skip-lost`,
          )
        const batches = all.flatMap(({ bytes, isVisible }) => (isVisible ? [bytes] : []))
        parts.set(source, [...(parts.get(source) ?? []), { partition, from, to, end: place.end, batches }])
        this.#order.delete(place)
        this.#order.add(place)
      }
    }
    for (const ofSource of parts.values()) ofSource.sort((a, b) => a.partition - b.partition)
    for (const place of [...this.#order].filter(({ source }) => parts.has(source))) if (this.#order.delete(place)) this.#order.add(place)
    return { parts, problem }
  }

  #lost({ name }: TopicRecord, partition: number, from: number, start: number): StopError {
    if (start >= 0 && start <= from)
      return new StopError(`partition ${partition} of ${name} ends before the offset ${from}, so it has lost records. Derive a new topic`)
    return new StopError(
      `records of partition ${partition} of ${name} from the offset ${from} on were deleted before they were read. ` +
        `To go on without them: bayou derive resume ${this.#name} --skip-lost`,
    )
  }
}

/** The offsets for which a batch has a record or a marker. A control batch without a producer only fills a gap. */
function offsetsIn(batch: Uint8Array): number {
  return isControl(attributes(batch, 0)) && producerId(batch, 0) === NO_PRODUCER_ID ? 0 : recordCount(batch, 0)
}

function positionOf({ positions }: ReadSource, partition: number): number {
  return positions[partition]!.offset
}

/**
 * Keeps only the prefetched parts that begin at the current position. They do not if the caller stopped before the end of the last fetch.
 * Returns null if none is left.
 */
function atPositions<Source extends ReadSource>(fetched: Fetched<Source> | null): Fetched<Source> | null {
  const parts = new Map<Source, ReadPart[]>()
  for (const [source, all] of fetched?.parts ?? []) {
    const next = all.filter(({ partition, from }) => from === positionOf(source, partition))
    if (next.length > 0) parts.set(source, next)
  }
  return fetched === null || parts.size === 0 ? null : { ...fetched, parts }
}
