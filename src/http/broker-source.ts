/** What the HTTP interface shows of a running broker: readiness, topics and their tables. */
import { isAbsolute } from '../../storage/attached/table-address.ts'
import type { ClusterMember } from '../../storage/cluster/member.ts'
import type { TableVersions } from '../../storage/delta/version-search.ts'
import { versionsOfTopic } from '../../storage/delta/version-search.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { flushLagOf } from '../../storage/shard/flush-lag.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import { bundleOf, noLeader } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { partitionsOf, shardCount, shardIdsOf } from '../../storage/journal/shards.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { WatchedStore } from '../../storage/objects/watched-store.ts'
import type { Clock } from '../../storage/env.ts'
import { hasPartition } from '../../storage/types.ts'
import type { Notice } from '../../storage/types.ts'
import { columnFlawsOf } from '../../storage/delta/column-flaws.ts'
import { noticesOf, noticesOfIncidents } from '../../storage/maintenance/notices.ts'
import { joinedMisses } from '../../storage/values/missed-fields.ts'
import type { MissedField } from '../../storage/values/missed-fields.ts'
import type { FlushTroubles } from '../metrics/flush-troubles.ts'
import type { TableAccess } from '../topics/table-access.ts'
import type { HttpSource, PartitionDetail, TableStatus, TopicDetail, TopicSummary } from './http-source.ts'

/**
 * The broker is not ready if the store is silent or refuses writes for longer than this, or if a write to the lane takes longer than
 * LANE_STUCK_MS.
 */
const STORE_SILENT_MS = 5000
const LANE_STUCK_MS = 15_000

export interface SourceParts {
  readonly store: WatchedStore
  readonly clock: Pick<Clock, 'monotonic' | 'now'>
  readonly troubles: FlushTroubles
  /** Changes while the broker starts and stops. */
  readonly state: { readonly notReady: string | null }
  readonly unserved: () => readonly string[]
  /** Filled in once the engine has started. */
  readonly started: { readonly engine?: StorageEngine; readonly member?: ClusterMember; readonly tables?: TableAccess }
}

const OFFSETS_UNREAD = 'the offsets of the attached table could not be read yet'
const HELD_COMMITS: Notice = {
  severity: 'info',
  text:
    'committed transactions are not in the table yet, because their producer, or that of a transaction before them, has one open in another shard; ' +
    'wait until that one ends or times out, or keep transactions short',
}

export function brokerSource({ store, clock, troubles, state, unserved, started }: SourceParts): HttpSource {
  const locationOf = (record: TopicRecord): string => {
    const address = isAttached(record) ? (record.configs['bayou.attach.table'] ?? '') : record.location
    return isAbsolute(address) ? address : `${store.url}/${address}`
  }
  const tableStatus = (shard: LedShard): TableStatus => {
    const { id, record, table, logs } = shard
    if (isAttached(record)) {
      const attached = started.tables?.attached.table(record.id) ?? null
      const version = attached === null || attached.map.table === null ? null : attached.map.tableVersion
      return {
        location: locationOf(record),
        version,
        flushIntervalMs: 0,
        unflushedRecords: 0,
        lagMs: 0,
        trouble: attached === null ? OFFSETS_UNREAD : attached.trouble,
        ...noticed([...noticesOfIncidents(attached?.map.incidents ?? [], clock.now()), ...(attached?.notices ?? [])]),
      }
    }
    const lag = flushLagOf(logs, clock.monotonic())
    const suspended = table.isLoaded ? table.suspended : null
    return {
      location: locationOf(record),
      version: table.isLoaded ? table.snapshot.version : null,
      flushIntervalMs: Math.round(started.engine?.flushIntervalMs(shard) ?? shard.config.flushIntervalMs),
      unflushedRecords: lag.records,
      lagMs: Math.round(lag.ms),
      trouble: troubles.of(id) ?? (suspended === null ? shard.appendedTrouble : `flushing is suspended: ${suspended}`),
      ...withoutColumn(troubles.missedBy(id)),
      ...flawed(columnFlawsOf(table)),
      ...noticed([
        ...noticesOfIncidents(table.incidents, clock.now()),
        ...noticesOf(table),
        ...(shard.hasHeldCommits ? [HELD_COMMITS] : []),
      ]),
    }
  }
  const leaderOf = (record: TopicRecord, partition: number): number | null => {
    const known = started.tables?.journal.state
    return known?.incarnations.get(known.leaders.get(bundleOf(record, partition))?.leader ?? noLeader)?.brokerId ?? null
  }
  const identityOf = (record: TopicRecord): Omit<TopicSummary, 'table'> => {
    const { name, id, internal, partitions } = record
    if (shardCount(record) === 1) return { name, id, internal, partitions }
    const ranges = shardIdsOf(record).map(shardId => partitionsOf(record, shardId))
    const shards = ranges.map(({ first, end }) => ({ firstPartition: first, lastPartition: end - 1, leader: leaderOf(record, first) }))
    return { name, id, internal, partitions, shards }
  }
  const summaryOf = (shards: readonly LedShard[]): TopicSummary => ({
    ...identityOf(shards[0]!.record),
    table: shards.map(tableStatus).reduce(joinedStatus),
  })
  const partitionDetail = (shard: LedShard, partition: number): PartitionDetail => {
    const log = shard.openPartition(partition)
    const end = started.tables?.attached.table(shard.topicId)?.map.endOf(partition) ?? 0
    return {
      partition,
      leaderEpoch: shard.leaderEpoch,
      logStartOffset: log?.logStartOffset ?? 0,
      flushedOffset: log?.flushedOffset ?? end,
      highWatermark: log?.highWatermark ?? end,
      lastStableOffset: log?.lastStableOffset ?? end,
      logEndOffset: log?.logEndOffset ?? end,
      unflushedRecords: log === null ? 0 : flushLagOf([log], clock.monotonic()).records,
    }
  }
  return {
    unserved,
    notReady() {
      const { engine } = started
      // An idle broker makes no requests, so it would not notice that its store is gone. This makes it poll the journal.
      started.member?.connected()
      const { silentMs } = store
      const silent = silentMs < STORE_SILENT_MS ? null : `the object store has not answered for ${Math.round(silentMs / 1000)} s`
      if (state.notReady === 'recovering' && silent !== null) return `recovering: ${silent}`
      if (state.notReady !== null) return state.notReady
      if (engine === undefined) return 'recovering'
      if (silent !== null) return silent
      const { refusal } = store
      if (refusal !== null && engine.env.clock.monotonic() - refusal.sinceMs > STORE_SILENT_MS)
        return `the object store is rejecting writes: ${refusal.error.message}`
      if (engine.oldestInflightMs > LANE_STUCK_MS) return 'writes to the object store are not completing'
      if (started.member?.isCutOff === true) return 'cut off from the object store: other brokers may have taken over'
      if (started.member?.isWithdrawn === true) return 'cut off from other brokers: it will rejoin when the network recovers'
      if (started.member?.isAwaited === true) return 'no other broker has reached this one at its advertised address yet'
      return null
    },
    topics: () => Array.from(Map.groupBy(started.engine?.shards() ?? [], ({ topicId }) => topicId).values(), summaryOf),
    elsewhere() {
      const { engine, tables } = started
      if (engine === undefined || tables === undefined) return []
      return [...tables.journal.state.topics.values()]
        .filter(record => servedShards(record, engine).length === 0)
        .map(record => ({ ...identityOf(record), leader: leaderOf(record, 0), table: { location: locationOf(record) } }))
    },
    async versions(name) {
      const { engine, tables } = started
      if (engine === undefined || tables === undefined) throw new StoreError('unavailable', 'the broker is recovering')
      const record = topicByName(tables.journal.state, name)
      if (record === null) return null
      const versions = isAttached(record) ? await tables.attached.versions(record) : await ownVersions(record, engine, tables)
      return { ...versions, partitions: record.partitions }
    },
    topic(name): TopicDetail | null {
      const shards = [...(started.engine?.shards() ?? [])].filter(candidate => candidate.name === name)
      if (shards.length === 0) return null
      const { record } = shards[0]!
      const partitions: PartitionDetail[] = []
      const elsewhere = []
      for (let partition = 0; partition < record.partitions; partition++) {
        const shard = shards.find(candidate => hasPartition(candidate.partitions, partition))
        if (shard === undefined) elsewhere.push({ partition, leader: leaderOf(record, partition) })
        else partitions.push(partitionDetail(shard, partition))
      }
      return { ...summaryOf(shards), partitions, ...(elsewhere.length > 0 && { elsewhere }) }
    },
  }
}

function servedShards(record: TopicRecord, engine: StorageEngine): LedShard[] {
  return shardIdsOf(record).flatMap(id => engine.shard(id) ?? [])
}

/** Combines the statuses that two shards report for their common table. */
export function joinedStatus(a: TableStatus, b: TableStatus): TableStatus {
  return {
    location: a.location,
    version: (a.version ?? -1) > (b.version ?? -1) ? a.version : b.version,
    flushIntervalMs: Math.max(a.flushIntervalMs, b.flushIntervalMs),
    unflushedRecords: a.unflushedRecords + b.unflushedRecords,
    lagMs: Math.max(a.lagMs, b.lagMs),
    trouble: a.trouble ?? b.trouble,
    ...withoutColumn(joinedMisses([a.fieldsWithoutColumn ?? [], b.fieldsWithoutColumn ?? []])),
    ...flawed(((a.version ?? -1) > (b.version ?? -1) ? a : b).columnFlaws ?? []),
    ...noticed([...(a.notices ?? []), ...(b.notices ?? [])]),
  }
}

function noticed(notices: readonly Notice[]): Pick<TableStatus, 'notices'> {
  return notices.length === 0 ? {} : { notices: [...new Map(notices.map(notice => [notice.text, notice])).values()] }
}

function flawed(columnFlaws: readonly string[]): Pick<TableStatus, 'columnFlaws'> {
  return columnFlaws.length === 0 ? {} : { columnFlaws }
}

function withoutColumn(fields: readonly MissedField[]): Pick<TableStatus, 'fieldsWithoutColumn'> {
  return fields.length === 0 ? {} : { fieldsWithoutColumn: fields }
}

/** The versions of the table that Bayou writes for a topic, whichever broker leads it. */
async function ownVersions(record: TopicRecord, engine: StorageEngine, tables: TableAccess): Promise<TableVersions> {
  const { clock } = engine.env
  await servedShards(record, engine)[0]?.ensureTable()
  const { location, version } = await (await tables.reader.open(record, { flush: false })).read()
  return await versionsOfTopic({ ...tables, clock, location, topicId: record.id, isSplit: shardCount(record) > 1 }, version)
}
