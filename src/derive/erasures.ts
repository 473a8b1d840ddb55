/**
 * Propagates an erasure to the topics derived from its topic: each gets an erasure of its own, which is propagated in turn. Their ids are
 * computed from the first id, so any coordinator can repeat each step. An erasure has two objects in the store: its *order* says which
 * records to erase, and its *receipt* reports the outcome. The receipt names each descendant that is not proved clean (ADR 27).
 */
import { currentTableOf } from '../../storage/current/location.ts'
import { lossesOf, lossStampOf } from '../../storage/current/losses.ts'
import type { Loss } from '../../storage/current/losses.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import { readAncestry } from '../../storage/erasure/ancestry.ts'
import type { Ancestry } from '../../storage/erasure/ancestry.ts'
import { followingId, missedBy } from '../../storage/erasure/derived-erasures.ts'
import { readOrder, readReceipt, writeFound, writeOrder } from '../../storage/erasure/documents.ts'
import type { DerivedErasure, ErasureName, ErasureOrder, NamedTopic } from '../../storage/erasure/documents.ts'
import { beginning } from '../../storage/erasure/driver.ts'
import type { Followed } from '../../storage/erasure/driver.ts'
import { leaveFingerprints } from '../../storage/erasure/fingerprints.ts'
import { RUNS_MAX, flushAll } from '../../storage/erasure/selection.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { countOf, runsOf, union } from '../../storage/parquet/positions.ts'
import type { TopicId } from '../../storage/types.ts'
import type { ParquetCodec } from '../../storage/parquet/parquet-codec.ts'
import type { CallParts } from '../calls/call-context.ts'
import { connectAs } from './progress.ts'
import { isCompacted } from './rules.ts'
import { gapsIn, laterGaps, namedIn, notesOf, unsearchedBy } from './unreached.ts'
import { anonymous } from '../security/principal.ts'
import { hasItsKeys } from '../sql/derive/plan.ts'
import { SqlRunner } from '../sql/runner.ts'
import { tableOf } from '../sql/tables.ts'
import { erasedRows } from '../sql/derive/erased-rows.ts'
import type { ErasedRows, Wanted } from '../sql/derive/erased-rows.ts'
import { StepWriter } from './step-writer.ts'

interface Parts extends Pick<CallParts, 'broker' | 'dispatcher' | 'tables'> {
  readonly parquet: Pick<ParquetCodec, 'findRows' | 'listErased' | 'findHidden'>
}

const SEARCH_MS = 3_600_000
const TOMBSTONES = 'that are tombstones or delete events, and hide older rows of their key'

export class DerivedErasures {
  readonly #parts: Parts
  readonly #sql: SqlRunner
  /**
   * Which topics are derived from which. Cached per journal state, because each erasure calls `follow` every second. That is safe since a
   * purge and a restore store the notes from which this is read before they write their journal entry.
   */
  #ancestry: Ancestry | null = null

  constructor(parts: Parts) {
    this.#parts = parts
    const limits = { 'sql.queries.max': 1, 'sql.timeout.ms': SEARCH_MS, 'sql.scan.bytes.max': Infinity }
    this.#sql = new SqlRunner({ ...parts.broker, config: { ...parts.broker.config, ...limits } })
  }

  /**
   * Begins or checks the erasures in the derived topics. Call it once the erased records are no longer served. Returns null while a derived
   * topic still has their rows.
   */
  async follow(erasure: ErasureName, signal: AbortSignal): Promise<Followed | null> {
    const { journal, engine } = this.#parts.broker
    if (this.#ancestry?.state !== journal.state) this.#ancestry = await readAncestry(engine.store, journal.state)
    const ancestry = this.#ancestry
    const derived: DerivedErasure[] = []
    const unsearched = unsearchedBy(erasure.topicId, ancestry)
    const notReached = notesOf(unsearched)
    const named: NamedTopic[] = [...unsearched]
    let isDone = true
    for (const topic of ancestry.childrenOf(erasure.topicId)) {
      // An erasure holds at most `RUNS_MAX` runs of consecutive records, so several rounds may be needed.
      for (let round = 0; ; round++) {
        const name = { topicId: topic.id, id: followingId(erasure.id, topic, round) }
        const isRunning = journal.state.erasures.has(name.id)
        const receipt = isRunning ? null : await readReceipt(engine.store, name)
        if (receipt === null && !isRunning && obstacleTo('erase', topic, ancestry.state) !== null) break
        if (receipt === null) {
          if (!isRunning) await this.#begin(name, topic, await readOrder(engine.store, erasure), ancestry, signal)
          isDone = false
          break
        }
        derived.push({ topic: topic.name, id: name.id, records: receipt.records }, ...(receipt.derived ?? []))
        notReached.push(...receipt.notReached)
        const { isCut = false, positions, gaps = [], ...order } = await readOrder(engine.store, name)
        // The gaps in an order of 0.4.0 are all about its own topic.
        named.push(...(order.named ?? (gaps.length > 0 ? [order] : [])), ...(receipt.named ?? []))
        if (positions.size === 0 || (!isCut && [...runsOf(positions)].length < RUNS_MAX)) break
      }
    }
    if (!isDone) return null
    const later = laterGaps(named, ancestry)
    return { derived, notReached: [...notReached, ...notesOf(later)], named: namedIn([...named, ...later]) }
  }

  /**
   * Completes an order that names its records by their `origins` in source topics: searches the topic for those rows, and stores their
   * positions.
   */
  async findOrigins(pending: ErasureOrder, signal: AbortSignal): Promise<void> {
    const { origins, searches: _searches, ...order } = pending
    const { journal, engine } = this.#parts.broker
    const topic = storedTopic(journal.state, order.topicId)
    if (topic === undefined) throw new Error('the topic is purged')
    // A restored topic has no query, so nothing says that its keys are those of its sources.
    const { positions, revived, isCut, keepsTombstones } = await this.#search(
      topic,
      { sources: origins!, keys: null, earlier: undefined },
      false,
      signal,
    )
    const ancestry = await readAncestry(engine.store, journal.state)
    const gaps = [
      ...gapsIn([topic], 'whose records had left their source before they were erased', ancestry),
      ...(keepsTombstones ? gapsIn([topic], TOMBSTONES, ancestry) : []),
      ...(isCut ? gapsIn([topic], 'beyond those that one erasure takes', ancestry) : []),
    ]
    await writeFound(engine.store, { ...order, positions, revived, records: countOf(positions), gaps: notesOf(gaps) })
  }

  async #search(topic: TopicRecord, wanted: Wanted, flush: boolean, signal: AbortSignal): Promise<ErasedRows & { state: TableState }> {
    const { broker, tables, parquet } = this.#parts
    const { store, checkpoints } = tables
    const fresh = await tables.reader.open(topic, { flush, signal })
    const state = await fresh.read()
    const table = tableOf({ store, location: fresh.location, log: { checkpoints, clock: broker.env.clock } }, state)
    const hasCurrentTable = (await tables.reader.openCurrent(topic, true)?.readIfExists()) != null
    return {
      state,
      ...(await erasedRows(work => this.#sql.run(work, signal), table, { ...wanted, hasCurrentTable }, { store, parquet, signal })),
    }
  }

  async #begin(name: ErasureName, topic: TopicRecord, source: ErasureOrder, ancestry: Ancestry, signal: AbortSignal): Promise<void> {
    const { broker, tables, parquet } = this.#parts
    const { env, engine, journal, log } = broker
    const { store } = tables
    await this.#endSteps(topic, signal)
    const ends = await flushAll(engine.shardNetwork.of({ id: null, topicId: topic.id }), topic.partitions, env.clock, signal)
    const wanted = await this.#wantedOf(topic, source, ancestry)
    const { state, positions, revived, isCut, keepsTombstones, later } = await this.#search(topic, wanted, true, signal)
    const { requestedMs, requestedBy } = source
    const facts = {
      ...name,
      topic: topic.name,
      requestedMs,
      requestedBy,
      condition: 'source',
      records: countOf(positions),
      warnings: 0,
    } as const
    const searchedMs = Math.floor(env.clock.now())
    const fingerprints = await leaveFingerprints(name, { state, positions }, { store, env, parquet, signal })
    const losses = await this.#lossesOf(source, signal)
    const kept = [
      losses.length > 0 && `whose records had left ${source.topic} before, by ${losses.join(', or ')}`,
      wanted.sources.keys().some(id => id !== source.topicId) && `whose records a restore of ${source.topic} has not brought back`,
      keepsTombstones && TOMBSTONES,
    ].flatMap(which => (which === false ? [] : gapsIn([topic], which, ancestry)))
    const gaps = [
      ...notesOf(kept),
      ...(currentTableOf(topic) === null
        ? []
        : [`Rows of the current-state table of ${topic.name} that have outlived their records. Erase in ${topic.name} too.`]),
    ]
    // Mirrors and descendants erase by key only if the erasure covers all sources: in a union, the same key may also come from another one.
    const coversAll = wanted.sources.size === topic.derivedFrom!.length
    const keys = coversAll ? wanted.keys : null
    const below = ends.map((end, partition) => Math.min(end, later.get(partition) ?? end))
    const more = {
      earlier: coversAll || wanted.earlier === 'keep' ? source.earlier && wanted.earlier : undefined,
      revived,
      lossStamp: lossStampOf(state, topic),
      named: namedIn(kept),
      ...(keys !== null && { keys: { topicId: keys.topicId, id: keys.id, below } }),
      ...(isCut && { isCut }),
    }
    await writeOrder(store, { ...facts, clusterId: journal.state.clusterId!, ends, positions, searchedMs, fingerprints, gaps, ...more })
    await journal.append(now => (now.erasures.has(name.id) ? [] : beginning(name)), { signal })
    log.info({ topic: topic.name, id: name.id, principal: requestedBy, condition: 'source', records: facts.records }, 'erasure begun')
  }

  async #wantedOf(topic: TopicRecord, source: ErasureOrder, ancestry: Ancestry): Promise<Wanted> {
    const { topicId, id, clusterId, ends, condition, fingerprints } = source
    const origins = ancestry.sourcesFor(topic, topicId)
    // A repeated erasure finds no records in the source, so it also covers the earlier erasures that never reached this topic.
    const orders = [source, ...(await missedBy(this.#parts.broker.engine.store, topic, new Set([topicId, ...origins]), ancestry))]
    const erasedIn = (origin: TopicId) => orders.flatMap(order => ancestry.lineage.positionsIn({ clusterId, topicId: origin }, order) ?? [])
    const sources = new Map(origins.map(origin => [origin, union(erasedIn(origin))]))
    const keys = condition === 'key' && fingerprints === 'written' ? { topicId, id, below: ends } : source.keys
    if (!hasItsKeys(topic)) return { sources, keys: null, earlier: source.earlier === 'keep' ? 'keep' : undefined }
    const earlier = source.earlier ?? (isCompacted(topic, this.#parts.broker.config) ? 'erase' : undefined)
    return { sources, keys: keys === undefined ? null : { ...keys, source: topicId }, earlier }
  }

  /**
   * Aborts the derived topic's step (one round of fetch, evaluate and commit) that is in progress, which may have fetched the erased
   * records before they were removed. Opening a new writer fences that step, and the client that runs the query fetches again.
   */
  async #endSteps({ id }: TopicRecord, signal: AbortSignal): Promise<void> {
    const { env, config } = this.#parts.broker
    using kafka = connectAs(id, { owner: anonymous.name, host: '' }, this.#parts)
    await StepWriter.open({ kafka, clock: env.clock, signal }, id, config['transaction.max.timeout.ms'])
  }

  /**
   * Returns the ways in which the source had lost records before the erasure, which could find only the records that the source still had.
   */
  async #lossesOf({ topicId, positions }: ErasureOrder, signal: AbortSignal): Promise<(Loss | 'its deletion')[]> {
    const { broker, tables } = this.#parts
    const source = broker.topics.byId(topicId)
    if (source === null) return ['its deletion']
    const state = await (await tables.reader.open(source, { flush: false, signal })).readIfExists()
    const losses = state === null ? [] : lossesOf(state, source, positions)
    // A compaction pass that is still running has not been recorded yet, so any compacted source counts.
    return isCompacted(source, broker.config) ? [...new Set([...losses, 'compaction' as const])] : losses
  }
}
