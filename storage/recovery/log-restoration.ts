/** Fills the logs of topics that this process takes over: with the state of the lanes, and with what the tables say is flushed. */
import { atOnce } from '../tasks/at-once.ts'
import type { Env } from '../env.ts'
import { adoptFlushed, settledEnd } from '../flush/table-position.ts'
import { isLive } from '../journal/cluster-state.ts'
import type { Journal } from '../journal/journal.ts'
import { isAttached } from '../journal/locations.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import { retry } from '../tasks/retry.ts'
import { SliceQueue, TimeSlice } from '../tasks/time-slices.ts'
import type { Incarnation, ShardId } from '../types.ts'
import { LostOffsets } from './lost-offsets.ts'
import { areCommitsCovered, isTableAhead, isTableCovered } from './newest-commits.ts'
import type { RecoveredState } from './recovered-state.ts'
import { SupersededError } from './recovery.ts'
import type { LedShard } from '../shard/led-shard.ts'

/** Tables that are read at once: enough to use all connections for reads while others wait for their listing. */
const TABLES_AT_ONCE = 256
/** The clients of these topics wait, and their retries fill the turns of the event loop between two slices. */
const SLICE_MS = 25

type Warn = (message: string, fields: Readonly<Record<string, unknown>>) => void
type ShardsById = ReadonlyMap<ShardId, LedShard>

export interface LogRestorationDependencies {
  readonly env: Env
  readonly store: ObjectStore
  readonly journal: Journal
  readonly incarnation: Incarnation
  /** True if the lanes belong to other processes, which may go on writing. */
  readonly isReadOnly: boolean
  readonly warn: Warn
}

export interface Restoration {
  /** Whether offsets were skipped because records are lost. */
  readonly hasSkipped: boolean
  /** The shards that need an end check (`end-checks.ts`), each with the `completeBeforeMs` of its state. */
  readonly unchecked: ReadonlyMap<LedShard, number>
}

/**
 * The tables of all shards are read if one of them is `doubted`. Throws StoreErrors, and SupersededError if the tables have records of a
 * successor.
 */
export async function restoreLogs(
  deps: LogRestorationDependencies,
  shards: readonly LedShard[],
  states: readonly RecoveredState[],
  doubted: ReadonlySet<ShardId>,
): Promise<Restoration> {
  const { isReadOnly, warn } = deps
  const byId = new Map(shards.map(shard => [shard.id, shard]))
  const shardsOf = ({ shardIds }: RecoveredState): LedShard[] => Array.from(shardIds, id => byId.get(id)!)
  const losses = new Map<RecoveredState, LostOffsets>()
  for (const state of states) {
    if (state.lost.length > 0) losses.set(state, new LostOffsets(warn, state.lost, state.intactFrom))
    await replay(deps.env, byId, state, losses.get(state))
    for (const { topicId, step, tableVersion = Infinity } of deps.journal.state.erasures.values())
      for (const shard of step === 'lanes' ? shardsOf(state) : [])
        if (shard.topicId === topicId) shard.table.recent.forgetBefore(tableVersion)
    // Clients wait, so the tables are read later unless they may show a loss.
    for (const shard of shardsOf(state)) shard.isTableDeferred = state.isComplete && !isReadOnly
  }
  const unproven = states.filter(state => !losses.has(state) && (!state.isComplete || !state.isPlanned || isReadOnly))
  const readsAll = !isReadOnly && (mayBeCopy(deps) || shards.some(({ id }) => doubted.has(id)))
  const compared = new Set<LedShard>()
  const read = async (shard: LedShard): Promise<boolean> => {
    const sinceMs = (): number => (readsAll ? -Infinity : unproven.find(({ shardIds }) => shardIds.has(shard.id))!.completeBeforeMs)
    const isRead = await readUnlessCovered(deps, shard, sinceMs)
    compared.add(shard)
    return isRead
  }
  // If this process only reads, the owners of the lanes may have written more meanwhile.
  if (!(await adoptTables(unproven.flatMap(shardsOf), warn, readsAll, read)) && !isReadOnly) {
    await retry(deps.env, () => deps.journal.poll())
    if (!isLive(deps.journal.state, deps.incarnation)) throw new SupersededError(deps.incarnation)
    const reason = 'a table has more records than the lanes, from which objects were removed, or which come from an older copy'
    const lostOffsets = new LostOffsets(warn, [{ lane: null, seq: null, reason, quarantine: null }], Infinity)
    for (const state of unproven) losses.set(state, lostOffsets)
  }
  for (const [state, lostOffsets] of isReadOnly ? [] : losses) {
    await lostOffsets.skip(shardsOf(state))
    await adoptTables(shardsOf(state), warn)
  }
  for (const state of states) {
    for (const { shardId, partition, offset } of state.logStarts) {
      const log = logOf(byId, shardId, partition)
      if (losses.has(state)) log?.skipTo(offset)
      log?.moveLogStart(offset)
    }
  }
  const unchecked = new Map<LedShard, number>()
  for (const state of states.filter(one => one.followsCrash && !losses.has(one) && !isReadOnly))
    for (const shard of shardsOf(state)) if (!compared.has(shard) && assignsOffsets(shard)) unchecked.set(shard, state.completeBeforeMs)
  return { hasSkipped: losses.size > 0, unchecked }
}

/** A mirror gets the same records from its source again, at the same offsets. */
function assignsOffsets({ record, config }: LedShard): boolean {
  return !isAttached(record) && config.isMirror !== true
}

/** Like `shard.readTable`, but returns false and defers the table if its newest commits show that the logs lack nothing. */
async function readUnlessCovered(deps: LogRestorationDependencies, shard: LedShard, completeBeforeMs: () => number): Promise<boolean> {
  if (shard.isTableDeferred && (await isTableCovered(shard))) return false
  if (shard.isClosed) return false
  const read = shard.readTable()
  const version = await Promise.race([read, shard.largeLog])
  if (typeof version === 'boolean' || completeBeforeMs() === -Infinity) return await read
  const isCovered = async (): Promise<boolean> =>
    (!shard.isTableDeferred && (await isTableCovered(shard))) || (await areCommitsCovered(deps, shard, version, completeBeforeMs()))
  // If the commits cannot be read, the load decides, and reports its own failure.
  if (!(await isCovered().catch(() => false))) return await read
  shard.isTableDeferred = true
  return false
}

/**
 * Whether an ended incarnation had the store at another URL, so that this store may be a copy. In a copy, even an idle table may be ahead
 * of the lanes.
 */
function mayBeCopy({ journal, incarnation }: LogRestorationDependencies): boolean {
  const { state } = journal
  const urlOf = (of: Incarnation): string | undefined => state.incarnations.get(of)?.host['store']?.replace(/ at \S*$/, '')
  const own = urlOf(incarnation)
  return state.incarnations.keys().some(other => !isLive(state, other) && (urlOf(other) ?? own) !== own)
}

/** Works in slices, because this process may be serving other topics. */
async function replay({ clock }: Env, shards: ShardsById, state: RecoveredState, lostOffsets: LostOffsets | undefined): Promise<void> {
  const timeSlice = new TimeSlice(clock, SLICE_MS, new SliceQueue(clock))
  for (const partition of state.partitions) {
    logOf(shards, partition.shardId, partition.partition)?.restore(partition)
    if (timeSlice.isOver) await timeSlice.next()
  }
  const nowMs = clock.now()
  for (const [i, batch] of state.batches.entries()) {
    const log = logOf(shards, batch.row.shardId, batch.row.partition)
    if (log === null) continue
    lostOffsets?.beforeReplay(log, shards.get(log.shardId)!.name, batch, i)
    log.replay(batch.row, batch.ref, nowMs)
    if (timeSlice.isOver) await timeSlice.next()
  }
  for (const commit of state.commits) shards.get(commit.shardId)!.table.recent.adopt([commit])
}

/** Returns null if the topic was deleted during its recovery. */
function logOf(shards: ShardsById, shardId: ShardId, partition: number): StoredPartitionLog | null {
  const shard = shards.get(shardId)!
  return shard.isClosed ? null : shard.partition(partition)
}

/**
 * Reads the tables to learn what is flushed. Unless `readsAll`, only the tables of shards with unflushed batches are read. Tables for which
 * `read` returns false are left out. Returns false if a table has more records than the lanes. Never rejects.
 */
export async function adoptTables(
  shards: readonly LedShard[],
  warn: Warn,
  readsAll = false,
  read = (shard: LedShard): Promise<boolean> => shard.readTable(),
): Promise<boolean> {
  const wanted = shards.filter(shard => (readsAll ? !isAttached(shard.record) : shard.logs.some(log => log.unflushedBytes > 0)))
  let isComplete = true
  await atOnce(TABLES_AT_ONCE, wanted, async shard => {
    try {
      if (shard.isClosed || !(await read(shard)) || shard.isClosed) return
    } catch (error) {
      warn('the table of a topic could not be read at start; its records are served from the lanes', { topic: shard.name, err: error })
      return
    }
    // Open the log of every partition, because the table may have records of a partition that the lanes do not mention.
    for (let { first: partition } = shard.partitions; readsAll && partition < shard.partitions.end; partition++) shard.partition(partition)
    if (shard.table.isLoaded) for (const log of shard.logs) log.settle(settledEnd(shard, log))
    if (adoptFlushed(shard) !== null || isTableAhead(shard)) isComplete = false
  })
  return isComplete
}
