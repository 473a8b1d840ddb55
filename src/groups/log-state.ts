/** The state of one partition of `__consumer_offsets`, built from its records in the order of the log. */
import { NO_PRODUCER_ID } from '../../protocol/records/batch.ts'
import type { RecordCursor } from '../../protocol/records/record.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { PartitionSnapshots } from '../internal-topics/snapshots.ts'
import { OffsetTable } from './offset-table.ts'
import { PendingOffsets } from './pending-offsets.ts'
import type { LogVisitor, RecordLog } from './record-log.ts'
import { decodeGroupRecord, recordKey } from './records.ts'
import type { RecordBytes } from '../internal-topics/record-codec.ts'
import type { GroupRecord } from './records.ts'
import type { GroupMetadata } from './classic/types.ts'

/** Attempts to load the partition while a concurrent flush keeps removing transaction markers from what is read. */
const LOADS_MAX = 5

export class LogState implements LogVisitor {
  readonly offsets = new Map<string, OffsetTable>()
  /** Classic groups; null for one that was deleted. */
  readonly metadata = new Map<string, GroupMetadata | null>()
  /** The records of consumer groups by their keys. */
  readonly consumers = new Map<string, Map<string, RecordBytes>>()
  readonly pending = new PendingOffsets()
  /** Number of records that could not be read. They are skipped, so that one of them does not prevent all groups from being loaded. */
  damaged = 0

  record(cursor: RecordCursor, producerId: number = NO_PRODUCER_ID): void {
    try {
      this.#fold(cursor, producerId)
    } catch {
      this.damaged++
    }
  }

  transactionEnded(producerId: number, committed: boolean): void {
    this.pending.end(producerId, committed, ({ group, topic, partition, value }) => this.#tableOf(group).set(topic, partition, value))
  }

  #fold(cursor: RecordCursor, producerId: number): void {
    const key = cursor.key()
    if (key === null) return
    const value = cursor.value()
    const record = decodeGroupRecord(key, value)
    if (record === null) return
    if (record.kind === 'offset') return this.#foldOffset(record, producerId, cursor.offset)
    if (record.kind === 'group') {
      this.metadata.set(record.group, record.value)
      return
    }
    const records = this.consumers.getOrInsertComputed(record.group, () => new Map())
    if (value === null) records.delete(recordKey(key))
    else records.set(recordKey(key), { key: Uint8Array.from(key), value: Uint8Array.from(value) })
  }

  #foldOffset({ group, topic, partition, value }: GroupRecord & { kind: 'offset' }, producerId: number, recordOffset: number): void {
    if (value === null) {
      this.#tableOf(group).delete(topic, partition)
      this.pending.delete(group, topic, partition)
    } else if (producerId !== NO_PRODUCER_ID) {
      this.pending.add(producerId, { group, topic, partition, value, recordOffset })
    } else {
      this.#tableOf(group).set(topic, partition, value)
      this.pending.overtake(group, topic, partition, recordOffset)
    }
  }

  #tableOf(group: string): OffsetTable {
    return this.offsets.getOrInsertComputed(group, () => new OffsetTable())
  }
}

/**
 * Reads the state of the partition. The table keeps no markers: if the log is flushed while it is read, offsets of a transaction may be
 * found without its marker. Then the partition is read again. By then the table has the offsets if the transaction was committed.
 */
export async function readLogState(partitionLog: PartitionLog, records: RecordLog, snapshots: PartitionSnapshots): Promise<LogState> {
  for (let loads = 0; loads < LOADS_MAX; loads++) {
    const state = new LogState()
    await records.read(await snapshots.load(cursor => state.record(cursor)), state)
    const open = Array.from(state.pending.producers(), ({ producerId, firstOffset }) => {
      const begin = partitionLog.openTransaction(producerId)
      return begin !== null && begin <= firstOffset
    })
    if (open.every(Boolean)) return state
  }
  throw new Error(`offsets partition ${partitionLog.partition} has offsets of transactions that are not open`)
}
