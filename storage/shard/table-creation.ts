/** Provides the table of a topic: reads it, creates it, or gets it from the first shard. A new topic has a table before its first record. */
import { mayLack } from '../delta/lost-log.ts'
import { storedTopic } from '../journal/soft-deleted-topics.ts'
import type { TableConfig } from '../delta/schema.ts'
import type { Clock } from '../env.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { ownLocation } from '../journal/locations.ts'
import { firstShardId, isFirstShard } from '../journal/shards.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaLogPrefix } from '../paths.ts'
import { retry } from '../tasks/retry.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { RepairedShard } from './repair/repaired-shard.ts'
import { haveOthersFlushed } from './shared-tables.ts'
import type { ShardServices } from './shard-services.ts'

interface CreatedShard extends RepairedShard {
  record: TopicRecord
  readonly tableConfig: TableConfig
  /** For the first shard: whether other shards may have written to the table. */
  readonly mayOthersHaveWritten: boolean
}

const CHECK_MS = 1000
/** Ranges of missing offsets that one log line names. */
const MISSING_NAMED_MAX = 100

/**
 * Reads the table, or has the first shard create it if there is none. If another writer's table is at its location, and no record of the
 * topic is in a table yet, the topic gets another location. Throws StoreError and DeltaError; may be called again.
 */
export async function provideTable(shard: CreatedShard, services: ShardServices): Promise<void> {
  if (services.host.isReadOnly) await shard.table.load()
  else if (isFirstShard(shard)) await create(shard, services)
  else await join(shard, services)
}

/**
 * Creates the table of a new topic, and tries again until that is done or the topic is closed. Only some tables are created at a time, even if
 * a thousand topics are created at once. Never rejects.
 */
export async function createQueued(shard: CreatedShard, { env, creations, warn }: ShardServices): Promise<void> {
  const { signal } = shard.scope
  const onRetry = (err: unknown): void =>
    warn('the table of a new topic could not be created yet and is tried again; its records are safe', { topic: shard.name, err })
  const options = { signal, when: () => true, onRetry, delayMs: 100, delayMaxMs: 30_000 }
  // The next leader creates a table that is missing.
  await retry(env, () => creations.run(() => shard.ensureTable(), signal), options).catch(() => undefined)
}

/** Returns false if the store fails: the creation then finds the log if there is one, and tries again until the store answers. */
export async function hasLog(store: ObjectStore, location: string): Promise<boolean> {
  return (await store.list(deltaLogPrefix(location), { limit: 1 }).catch(() => [])).length > 0
}

/**
 * Returns whether a location for a new topic is empty. If the store does not answer soon, returns true: the creation of the table then finds
 * out whether another one is there.
 */
export async function isVacant(store: ObjectStore, clock: Clock, location: string): Promise<boolean> {
  const listing = store.list(`${location}/`, { limit: 1 }).catch(() => [])
  const found = await withTimeout(clock, CHECK_MS, listing)
  return found === undefined || found.length === 0
}

/** Reads the table that the first shard provides. */
async function join(shard: CreatedShard, { journal, shardsOf }: ShardServices): Promise<void> {
  const isThere = async (): Promise<boolean> => {
    const { table } = shard
    return (await table.open(shard.topicId)).kind === 'exists' && table === shard.table
  }
  if (await isThere()) return
  await shardsOf(shard).call(firstShardId(shard.topicId), 'provideTable', null)
  await journal.poll()
  shard.record = storedTopic(journal.state, shard.topicId) ?? shard.record
  if (!(await isThere())) throw new StoreError('unavailable', `the table of ${shard.name} is not at ${shard.table.location}`)
}

async function create(shard: CreatedShard, { env, journal, shardsOf, warn }: ShardServices): Promise<void> {
  const { name, topicId: id } = shard
  while (!shard.scope.isClosed) {
    const outcome = await shard.table.create(shard.tableConfig, env.uuid())
    const { table } = shard
    const { location } = table
    if (outcome.kind === 'created' && (shard.hasFlushed || table.snapshot.fileCount > 0)) {
      const advice = 'See "Lost objects" in docs/DISASTER-RECOVERY.md.'
      const fields = { location, files: table.snapshot.fileCount, missing: missingOffsets(shard), mayLack, advice }
      table.report('the table of a topic was removed from the store and is made anew with what is left', fields)
    }
    if (outcome.kind !== 'occupied') return
    if (shard.hasFlushed || (shard.mayOthersHaveWritten && (await haveOthersFlushed(shardsOf(shard)))))
      throw new Error(`the table of the topic is gone: at ${location} is ${outcome.by}; move that away and restore the table`)
    await journal.append(({ topics }) =>
      topics.get(id)?.location === location ? [{ type: 'topic-moved', id, location: ownLocation(name, id) }] : [],
    )
    const moved = journal.state.topics.get(id)
    if (moved === undefined) break
    shard.record = moved
    const fields = { topic: name, folder: location, holds: outcome.by, location: moved.location }
    warn('another program uses the folder that is named after a topic; the table of the topic is elsewhere', fields)
  }
  throw new Error(`the topic ${name} was deleted or has another leader`)
}

/** Flushed offsets that no file of the table covers, as text, for the operator. Compaction and transactions leave gaps, too. */
function missingOffsets({ logs, table }: CreatedShard): string[] {
  const missing: string[] = []
  for (const log of logs) {
    let next = log.logStartOffset
    const note = (end: number): void => {
      if (end > next && missing.length < MISSING_NAMED_MAX) missing.push(`partition ${log.partition}: ${next} to ${end - 1}`)
    }
    for (const { first, last } of table.snapshot.filesFrom(log.partition, next)) {
      note(first)
      next = Math.max(next, last + 1)
    }
    note(log.flushedOffset)
  }
  return missing
}
