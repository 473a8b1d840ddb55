/**
 * Offsets of open transactions (KIP-98, KIP-447) in the durable part of one partition of `__consumer_offsets`. They become visible when the
 * commit marker is durable, and are dropped with an abort marker.
 *
 * As in Kafka, the later record for a partition wins, whatever the order of the markers: an offset that is committed behind a pending one
 * overtakes it. So the result is the same as without the markers, which the table does not keep.
 */
import { offsetSize } from './offset-table.ts'
import type { CommittedOffset, OffsetPlace } from './records.ts'

export interface PendingOffset extends OffsetPlace {
  readonly group: string
  readonly value: CommittedOffset
  /** Log offset of its record, or of an earlier record that the same producer wrote together with it. */
  readonly recordOffset: number
  /** Whether a later record for the partition is visible already. Then this one never becomes visible, even if its transaction commits. */
  overtaken: boolean
}

interface Transaction {
  readonly firstOffset: number
  readonly offsets: Set<PendingOffset>
}

/** The pending offsets of one partition that a group reads, by the ids of their producers. */
type Place = Map<number, PendingOffset>

export class PendingOffsets {
  /** In the order of their first records. */
  readonly #transactions = new Map<number, Transaction>()
  readonly #groups = new Map<string, Map<string, Map<number, Place>>>()
  #bytes = 0

  /** The memory that the offsets take, estimated. */
  get bytes(): number {
    return this.#bytes
  }

  /** Log offset of the first record of the transactions that have offsets here; null if there are none. */
  get firstOffset(): number | null {
    for (const { firstOffset } of this.#transactions.values()) return firstOffset
    return null
  }

  /** Producers with pending offsets, and the log offset of the first one of each. */
  *producers(): Generator<{ readonly producerId: number; readonly firstOffset: number }> {
    for (const [producerId, { firstOffset }] of this.#transactions) yield { producerId, firstOffset }
  }

  has(group: string, topic: string, partition: number): boolean {
    return this.#groups.get(group)?.get(topic)?.has(partition) === true
  }

  hasGroup(group: string): boolean {
    return this.#groups.has(group)
  }

  groups(): Iterable<string> {
    return this.#groups.keys()
  }

  /** The partitions for which a group has pending offsets. */
  places(group: string): OffsetPlace[] {
    const places: OffsetPlace[] = []
    for (const [topic, partitions] of this.#groups.get(group) ?? []) {
      for (const partition of partitions.keys()) places.push({ topic, partition })
    }
    return places
  }

  /** Must be called in the order of the log. */
  add(producerId: number, offset: Omit<PendingOffset, 'overtaken'>): void {
    const transaction = this.#transactions.getOrInsertComputed(producerId, () => ({ firstOffset: offset.recordOffset, offsets: new Set() }))
    const place = this.#placeOf(offset)
    const earlier = place.get(producerId)
    if (earlier !== undefined) {
      transaction.offsets.delete(earlier)
      this.#bytes -= offsetSize(earlier.value)
    }
    this.#bytes += offsetSize(offset.value)
    const pending: PendingOffset = { ...offset, overtaken: false }
    place.set(producerId, pending)
    transaction.offsets.add(pending)
  }

  /** Ends a transaction, and passes the offsets that become visible to `take`. Returns the groups that had offsets in it. */
  end(producerId: number, committed: boolean, take: (offset: PendingOffset) => void): ReadonlySet<string> {
    const groups = new Set<string>()
    const transaction = this.#transactions.get(producerId)
    if (transaction === undefined) return groups
    this.#transactions.delete(producerId)
    for (const offset of transaction.offsets) {
      groups.add(offset.group)
      this.#remove(producerId, offset)
      if (!committed || offset.overtaken) continue
      this.overtake(offset.group, offset.topic, offset.partition, offset.recordOffset)
      take(offset)
    }
    return groups
  }

  /** Called when the offset whose record is at `recordOffset` has become visible. Pending offsets of the partition before it never will. */
  overtake(group: string, topic: string, partition: number, recordOffset: number): void {
    for (const pending of this.#groups.get(group)?.get(topic)?.get(partition)?.values() ?? []) {
      if (pending.recordOffset < recordOffset) pending.overtaken = true
    }
  }

  /** Drops the pending offsets of a partition whose offset was deleted. */
  delete(group: string, topic: string, partition: number): void {
    for (const [producerId, pending] of this.#groups.get(group)?.get(topic)?.get(partition) ?? []) {
      this.#remove(producerId, pending)
      this.#transactions.get(producerId)?.offsets.delete(pending)
    }
  }

  #placeOf({ group, topic, partition }: Omit<PendingOffset, 'overtaken'>): Place {
    const topics = this.#groups.getOrInsertComputed(group, () => new Map())
    const partitions = topics.getOrInsertComputed(topic, () => new Map())
    return partitions.getOrInsertComputed(partition, () => new Map())
  }

  #remove(producerId: number, { group, topic, partition, value }: PendingOffset): void {
    const topics = this.#groups.get(group)
    const partitions = topics?.get(topic)
    const place = partitions?.get(partition)
    if (topics === undefined || partitions === undefined || place === undefined) return
    if (place.delete(producerId)) this.#bytes -= offsetSize(value)
    if (place.size === 0) partitions.delete(partition)
    if (partitions.size === 0) topics.delete(topic)
    if (topics.size === 0) this.#groups.delete(group)
  }
}
