/**
 * Finds the groups whose committed offsets lie beyond the ends of their partitions, as in a lagging replica of the store that has the
 * commits but not yet the records.
 */
import { recordsOf } from '../../protocol/records/record.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { ProtocolError } from '../../protocol/wire/protocol-error.ts'
import { shardIdOf } from '../../storage/journal/shards.ts'
import { ParquetWorkerError } from '../../storage/parquet/threads/parquet-workers.ts'
import { OFFSETS_TOPIC } from '../topics/topic-names.ts'
import { decodeGroupRecord, recordKey } from '../groups/records.ts'
import type { GroupRecord } from '../groups/records.ts'
import { offsetsTableOf } from './data-files.ts'
import type { FileCheck } from './data-files.ts'
import type { Finding } from './finding.ts'
import { unflushedBatches } from './lanes.ts'
import type { LaneCheck, LaneEnds } from './lanes.ts'
import { recordsIn } from './lost-groups.ts'

type Commit = GroupRecord & { readonly kind: 'offset' }

const advice =
  "Restore the missing records from a backup. Otherwise reset the group's offsets with bayou groups reset before producers write again."

/**
 * Returns the last offset commit of each group and partition. Returns none if the table of `__consumer_offsets` is damaged, which its own
 * check reports. Throws StoreError.
 */
export async function readCommits(check: FileCheck & LaneCheck): Promise<Commit[]> {
  const topic = check.state.topics.values().find(({ name }) => name === OFFSETS_TOPIC)
  if (topic === undefined) return []
  const last = new Map<string, { readonly offset: number; readonly commit: Commit }>()
  const note = (records: ReturnType<typeof recordsOf>): void => {
    for (const { key, value, offset } of records) {
      const commit = key && commitOf(key, value)
      if (commit !== null && offset >= (last.get(recordKey(key!))?.offset ?? -1)) last.set(recordKey(key!), { offset, commit })
    }
  }
  for await (const batch of unflushedBatches(check, topic)) note(recordsOf(batch))
  // The table is read after the lanes, so that it has the records that were flushed and removed from the lanes meanwhile.
  const snapshot = await check.load(topic.location)
  try {
    for (let partition = 0; snapshot !== null && partition < topic.partitions; partition++)
      for await (const records of recordsIn(offsetsTableOf(check, topic, snapshot, new Set()), partition)) note(records)
  } catch (error) {
    if (error instanceof ParquetWorkerError && error.kind === 'format') return []
    throw error
  }
  return Array.from(last.values(), ({ commit }) => commit)
}

/** Returns a finding for each commit beyond the end of its partition. Attached topics have no write-ahead log, and are left out. */
export function groupsAhead({ journal, tableEnds }: LaneCheck, commits: readonly Commit[], ends: LaneEnds): Finding[] {
  const byName = new Map(journal.state.topics.values().map(topic => [topic.name, topic]))
  const findings: Finding[] = []
  for (const { group, topic: name, partition, value } of commits) {
    const topic = byName.get(name)
    if (value === null || topic === undefined || partition >= topic.partitions || ![ZERO_UUID, topic.id].includes(value.topicId)) continue
    const ofShard = ends.get(shardIdOf(topic, partition))
    const end = Math.max(ofShard?.get(partition) ?? 0, tableEnds.get(topic.id)?.[partition] ?? 0)
    if (ofShard === undefined || value.offset <= end) continue
    const message = `The group has committed offset ${value.offset} for partition ${partition} of ${name}, but the end offset is ${end}. Its consumers will skip records or have their offset reset.`
    findings.push({ id: 'group.ahead', severity: 'warning', subject: `group ${group}`, message, advice })
  }
  return findings.toSorted((a, b) => a.subject.localeCompare(b.subject))
}

/** Null for other records, such as the markers of transactions. */
function commitOf(key: Uint8Array, value: Uint8Array | null): Commit | null {
  try {
    const record = decodeGroupRecord(key, value)
    return record?.kind === 'offset' ? record : null
  } catch (error) {
    if (error instanceof ProtocolError) return null
    throw error
  }
}
