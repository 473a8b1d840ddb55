/**
 * Takes a consistent cut of a cluster by reading its store, in an order in which each effect is read before its cause
 * (docs/internals/adr/0026-backups.md). Brokers take no part.
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { strayCommit } from '../current/stray-commit.ts'
import { notesKeyOf } from '../current/table-format.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import type { Env } from '../env.ts'
import { bundleOfShard, bundlesOf } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { internalBundles, isSpread } from '../journal/internal-bundles.ts'
import type { Journal } from '../journal/journal.ts'
import { storedTopic, storedTopics } from '../journal/soft-deleted-topics.ts'
import { isAttached } from '../journal/locations.ts'
import { shardIdsOf } from '../journal/shards.ts'
import { topicByName, withLeaders } from '../journal/state.ts'
import type { JournalState } from '../journal/state.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { currentFolder, currentLocation, deltaCommitKey, digits20 } from '../paths.ts'
import type { TopicId } from '../types.ts'
import { CoordinatorsCut } from './coordinators-cut.ts'
import { MovedError, StaleCutError } from './errors.ts'
import { LaneReader } from './lanes.ts'
import type { PartitionTail } from './lanes.ts'
import { listAll } from './objects.ts'
import { readTable } from './tables.ts'
import type { SourceObject, TableVersion } from './tables.ts'
import { decisionOf, dropFlushed, endTransactions, missingOffsets, shorten, tableEndOf, tailBelow, transactionsOf } from './tails.ts'
import type { AbortedPart } from './tails.ts'

const TABLES_AT_ONCE = 64
/** Logs whose objects are copied as they are. */
const LOG_FOLDERS = ['meta/schemas/', 'meta/erasures/']
const CLOCKS_DIFFER =
  'the stores of the write-ahead log have different clocks, so this backup may have a transaction or an offset without an earlier transaction of another coordinator'

/** A record of the transaction coordinator. */
export interface TransactionState {
  readonly transactionalId: string
  readonly producerId: number
  readonly previousProducerId: number
  readonly state: string
  readonly updatedMs: number
}

/** Reads the records of the transaction coordinator, whose format this layer does not know. */
export interface TransactionLog {
  readonly topic: string
  inBatches(batches: PartitionTail['batches']): Promise<TransactionState[]>
  /** The last record of each of these producers that the table has. */
  inTable(table: TableVersion, producerIds: ReadonlySet<number>): Promise<TransactionState[]>
}

export interface CutSource {
  /** Must also give access to the lanes. */
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
  readonly checkpoints: CheckpointEngine
  readonly transactions: TransactionLog
}

export interface Cut {
  /** The cut has everything that was acknowledged before this time. */
  readonly atMs: number
  readonly state: JournalState
  readonly tails: readonly PartitionTail[]
  /** The objects to copy, in two groups: first the data files and the logs that are copied as they are, then the Delta logs. */
  readonly objects: readonly (readonly SourceObject[])[]
  /** The parts of the transactions that were open at the cut. */
  readonly aborted: readonly (AbortedPart & { readonly transactionalId: string | null })[]
  readonly warnings: readonly string[]
}

/** Throws StaleCutError and the errors of lanes and tables if the cluster has moved on too far meanwhile; BackupError, StoreError. */
export async function takeCut(source: CutSource): Promise<Cut> {
  const { store, env, journal } = source
  const transactionalIds = new Map<number, string>()
  const transactions = noting(source.transactions, transactionalIds)
  const current = async (): Promise<JournalState> => (await journal.poll(), withLeaders(journal.state))
  const tables = new Map<TopicId, TableVersion | null>()
  const read = (topics: readonly TopicRecord[]): Promise<void> =>
    atOnce(TABLES_AT_ONCE, topics, async ({ id, location }) => {
      tables.set(id, await readTable(store, env.clock, location, source.checkpoints, tables.get(id) ?? null))
    })
  const own = (at: JournalState): TopicRecord[] => [...storedTopics(at)].filter(topic => !isAttached(topic))
  // Reading all tables may take longer than lanes keep flushed batches. So it comes first, and is repeated only for busy topics.
  const early = await current()
  const derived = await readDerivedTables(source, early)
  await read(own(early))
  const first = await current()
  // A table must have everything that a lane checkpoint counts as flushed, and nothing beyond the ends of the lanes.
  const lanes = await LaneReader.open(store, env.clock, first, current)
  const isBehind = (topic: TopicRecord): boolean =>
    storedTopic(early, topic.id)?.location !== topic.location ||
    shardIdsOf(topic)
      .flatMap(id => lanes.shard(id, bundleOfShard(topic, id), first).partitions)
      .some(({ partition, nextOffset }) => nextOffset > tableEndOf(tables.get(topic.id)?.snapshot, topic.id, partition))
  await read(own(first).filter(isBehind))

  // The cut is where the coordinators' lanes end now. What their groups and decisions refer to is read after it.
  const atMs = env.clock.now()
  const internalTails = (at: JournalState, name?: string): PartitionTail[] => {
    for (const bundle of internalBundles(at.leaders)) lanes.assertFollows(bundle, at)
    return [...at.topics.values()]
      .filter(topic => topic.internal && topic.name === (name ?? topic.name))
      .flatMap(topic => shardIdsOf(topic).flatMap(id => lanes.shard(id, bundleOfShard(topic, id), at, false).partitions))
  }
  const readOn = async (): Promise<PartitionTail[]> => (await lanes.advance(), internalTails(await current()))
  const cut = new CoordinatorsCut(await readOn())
  const warnings = isSpread(first.leaders) && !(await cut.addCauses(env.clock, readOn)) ? [CLOCKS_DIFFER] : []
  const state = withLeaders(journal.state)
  const logTopic = topicByName(state, transactions.topic) ?? undefined
  const logAtCut = internalTails(state, transactions.topic).map(tail => tailBelow(tail, cut.endOf(tail)))
  const { late, movedOn } = await followCoordinators(lanes, transactions, logAtCut, async () =>
    internalTails(await current(), transactions.topic),
  )

  const last = await current()
  const topics = [...storedTopics(state)].filter(({ id }) => storedTopic(last, id) !== undefined)
  for (const bundle of new Set(topics.flatMap(bundlesOf))) lanes.assertFollows(bundle, last)
  if (topics.some(({ id, location }) => (storedTopic(first, id)?.location ?? location) !== storedTopic(last, id)!.location))
    throw new MovedError('the table of a topic has got another location')

  const copied = topics.filter(topic => topic !== logTopic)
  const shards = copied.flatMap(topic =>
    shardIdsOf(topic).map(id => {
      const { partitions, commits } = lanes.shard(id, bundleOfShard(topic, id), state)
      return { topic, commits, tails: partitions.filter(({ partition }) => partition < topic.partitions) }
    }),
  )
  const open = new Set(shards.flatMap(({ tails }) => tails.flatMap(tail => transactionsOf(tail).open.map(batch => batch.producerId))))
  const decided = await decidedAtCut(transactions, logTopic, logAtCut, tables, open)
  const aborted: AbortedPart[] = []
  for (const { topic, commits, tails } of shards) {
    // If the producer has moved on since the cut, an open transaction in a lane that was read later is its next one.
    const committedAt = (id: number): number | null => (movedOn.has(id) ? null : (decided.get(id) ?? null))
    for (const tail of tails) aborted.push(...endTransactions(tail, late, committedAt))
    if (topic.internal) for (const tail of tails) shorten(tail, cut.endOf(tail))
    const table = tables.get(topic.id) ?? null
    const tableEnd = (partition: number): number => tableEndOf(table?.snapshot, topic.id, partition)
    const short = tails.find(tail => missingOffsets(tail, tableEnd(tail.partition)) !== null)
    const isReplaced = commits.some(
      ({ version, commitId }) => version > (table?.checkpointVersion ?? -1) && table?.commitIds.has(commitId) !== true,
    )
    if (short !== undefined && isReplaced) throw new StaleCutError(`the table of ${topic.name} lacks a commit that a broker has to repeat`)
    if (short !== undefined)
      warnings.push(
        `the table of ${topic.name} ends at offset ${tableEnd(short.partition)} of partition ${short.partition}, and the write-ahead log begins at ${short.flushedOffset}`,
      )
    dropFlushed(tails, tableEnd)
  }

  const versions = copied.flatMap(({ id }) => [tables.get(id), derived.get(id)]).filter(table => table !== null && table !== undefined)
  const folders = [...LOG_FOLDERS, ...copied.filter(isAttached).map(({ location }) => `${location}/`)]
  const logs: SourceObject[][] = []
  await atOnce(TABLES_AT_ONCE, folders, async prefix => void logs.push(await listLog(store, prefix)))
  for (const key of logs.flatMap(gapsIn)) warnings.push(`${key} is missing in the store, and so in this backup`)
  const remains = <T>(map: ReadonlyMap<TopicId, T>): Map<TopicId, T> =>
    new Map([...map].filter(([id]) => storedTopic(last, id) !== undefined))
  return {
    atMs,
    state: { ...state, topics: remains(state.topics), softDeletedTopics: remains(state.softDeletedTopics) },
    tails: shards.flatMap(({ tails }) => tails),
    objects: [[...logs.flat(), ...versions.flatMap(({ files }) => files)], versions.flatMap(({ log }) => log)],
    aborted: aborted.map(part => ({ ...part, transactionalId: transactionalIds.get(part.producerId) ?? null })),
    warnings,
  }
}

/** A view of the log that notes the transactional id of each producer that is read. */
function noting(log: TransactionLog, ids: Map<number, string>): TransactionLog {
  const note = (states: TransactionState[]): TransactionState[] => {
    for (const { producerId, transactionalId } of states) ids.set(producerId, transactionalId)
    return states
  }
  return {
    topic: log.topic,
    inBatches: batches => log.inBatches(batches).then(note),
    inTable: (table, producerIds) => log.inTable(table, producerIds).then(note),
  }
}

/**
 * Reads all lanes, and then what the coordinators have written since the cut. `late`: their decisions to commit. `movedOn`: the producers
 * with any record since the cut. If a transaction was decided before the cut and completed after it, another round reads its markers.
 */
async function followCoordinators(
  lanes: LaneReader,
  transactions: TransactionLog,
  atCut: readonly PartitionTail[],
  logNow: () => Promise<readonly PartitionTail[]>,
): Promise<{ readonly late: Set<string>; readonly movedOn: Set<number> }> {
  const ends = new Map(atCut.map(({ partition, nextOffset }) => [partition, nextOffset]))
  const [late, movedOn, seen] = [new Set<string>(), new Set<number>(), new Set<string>()]
  for (let needsRound = true; needsRound;) {
    needsRound = false
    await lanes.advance()
    lanes.hold()
    await lanes.advance()
    for (const { partition, batches, nextOffset } of await logNow()) {
      const from = ends.get(partition) ?? 0
      ends.set(partition, nextOffset)
      for (const record of await transactions.inBatches(batches.filter(({ baseOffset }) => baseOffset >= from))) {
        if (record.state === 'PrepareCommit') late.add(decisionOf(record.producerId, record.updatedMs))
        if (record.state === 'CompleteCommit' && !seen.has(record.transactionalId)) needsRound = true
        seen.add(record.transactionalId)
        movedOn.add(record.producerId).add(record.previousProducerId)
      }
    }
  }
  return { late, movedOn }
}

/** Returns those of `producerIds` whose transaction was decided to commit but not completed at the cut, with the time of the decision. */
async function decidedAtCut(
  transactions: TransactionLog,
  topic: TopicRecord | undefined,
  tails: readonly PartitionTail[],
  tables: ReadonlyMap<TopicId, TableVersion | null>,
  producerIds: ReadonlySet<number>,
): Promise<Map<number, number>> {
  if (topic === undefined || producerIds.size === 0) return new Map()
  const table = tables.get(topic.id) ?? null
  const unflushed = tails.flatMap(({ partition, batches }) => {
    const end = tableEndOf(table?.snapshot, topic.id, partition)
    return batches.filter(({ lastOffset }) => lastOffset >= end)
  })
  const recent = await transactions.inBatches(unflushed)
  const known = new Set(recent.map(({ producerId }) => producerId))
  const unknown = new Set([...producerIds].filter(id => !known.has(id)))
  const older = table === null || unknown.size === 0 ? [] : await transactions.inTable(table, unknown)
  const newest = new Map([...older, ...recent].map(record => [record.transactionalId, record]))
  return new Map(
    newest.values().flatMap(({ state, producerId, updatedMs }) => (state === 'PrepareCommit' ? [[producerId, updatedMs] as const] : [])),
  )
}

/** The current-state tables, by topic. They are read before the tables that they follow. */
async function readDerivedTables({ store, env, checkpoints }: CutSource, state: JournalState): Promise<Map<TopicId, TableVersion>> {
  const tables = new Map<TopicId, TableVersion>()
  if ((await store.list(`${currentFolder}/`, { limit: 1 })).length === 0) return tables
  const own = [...storedTopics(state)].filter(topic => !topic.internal && !isAttached(topic))
  await atOnce(TABLES_AT_ONCE, own, async topic => {
    const location = currentLocation(topic.location)!
    const table = await readTable(store, env.clock, location, checkpoints).catch(async (error: unknown) => {
      if ((await strayCommit(store, env.clock, location, error)) === null) throw error
      return null
    })
    if (table === null) return
    const key = notesKeyOf(location, table.snapshot.txns)
    const body = key === null ? null : await provingAbsence(store).get(key)
    // The notes are an object beside the log, with recent deletes and changes that wait. If they are missing and the table has a newer
    // commit, it has newer notes and the cut is stale. A table that has lost its notes is copied without them.
    if (key !== null && body === null && (await store.head(deltaCommitKey(location, table.snapshot.version + 1))) !== null)
      throw new StaleCutError(`${key} is missing`)
    const notes = body === null ? [] : [{ key: key!, bytes: body.length, stamp: 0, body }]
    tables.set(topic.id, { ...table, files: [...notes, ...table.files] })
  })
  return tables
}

/** Lists twice: a listing is not atomic, and may have a log entry but miss the one before it. The second listing has that entry too. */
async function listLog(store: ObjectStore, prefix: string): Promise<SourceObject[]> {
  const folderOf = (key: string): string => key.slice(0, key.lastIndexOf('/'))
  const ends = new Map((await listAll(store, prefix)).map(({ key }) => [folderOf(key), key]))
  if (ends.size === 0) return []
  return (await listAll(store, prefix))
    .filter(({ key }) => !folderOf(key).endsWith('/log') || key <= (ends.get(folderOf(key)) ?? ''))
    .map(({ key, bytes, modifiedMs }) => ({ key, bytes, stamp: Math.floor(modifiedMs) }))
}

/** The first key of each gap between the entries of a log. */
function gapsIn(objects: readonly SourceObject[]): string[] {
  const entries = objects.flatMap(({ key }) => {
    const [, prefix, version] = /^(.*\/log\/)(\d{20})\.json$/.exec(key) ?? []
    return prefix === undefined ? [] : [{ key, next: `${prefix}${digits20(Number(version) + 1)}.json` }]
  })
  return entries.flatMap(({ next }, at) => ((entries[at + 1]?.key ?? next) === next ? [] : [next]))
}
