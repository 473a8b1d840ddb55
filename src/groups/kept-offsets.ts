/**
 * Keeps an offset beyond `offsets.retention.minutes` while its topic has the next record, or will get it, so that a group that has paused
 * skips nothing. Abandoned groups look the same, so the memory of all that are kept is limited.
 */
import type { TopicId } from '../../storage/types.ts'
import { expiredOf } from './expiry.ts'
import type { Expiry, IsKept } from './expiry.ts'
import { isFree } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import { offsetSize } from './offset-table.ts'
import type { GroupPartition } from './partition.ts'
import type { GroupCoordinatorOptions } from './ports.ts'
import type { CommittedOffset } from './records.ts'

/** The part of `group.state.bytes` that kept offsets and their groups may take. */
const KEPT_SHARE = 0.25
/** An offset whose record is deleted stays for so long, or for its retention time if that is shorter, so that the loss is reported. */
const LOST_MS = 86_400_000

export class KeptOffsets {
  readonly #options: GroupCoordinatorOptions
  /** Partitions that this broker no longer serves leave no entry. */
  readonly #bytes = new WeakMap<GroupPartition, number>()
  readonly #lostMs = new WeakMap<CommittedOffset, number>()

  constructor(options: GroupCoordinatorOptions) {
    this.#options = options
  }

  /** Asks the leaders about the logs, and returns a function that finds what has expired of a group in `statePartition`. */
  async expiryIn(statePartition: GroupPartition, loaded: Iterable<GroupPartition>): Promise<(entry: GroupEntry) => Expiry> {
    const { config, env, topics, logs, log } = this.#options
    const [retentionMs, nowMs] = [config['offsets.retention.minutes'] * 60_000, env.clock.now()]
    const expiry = (entry: GroupEntry, isKept: IsKept): Expiry =>
      expiredOf(entry, statePartition.pending, topics, retentionMs, nowMs, isKept)
    const topicIds = new Set<TopicId>()
    const candidates: { entry: GroupEntry; bytes: number; committedMs: number }[] = []
    for (const entry of statePartition.entries()) {
      const found = { entry, bytes: 0, committedMs: 0 }
      expiry(entry, (topicId, _, offset) => {
        topicIds.add(topicId)
        found.bytes += offsetSize(offset)
        found.committedMs = Math.max(found.committedMs, offset.commitTimestampMs)
        return true
      })
      if (found.bytes > 0) candidates.push(isFree(entry) ? { ...found, bytes: entry.size } : found)
    }
    let room = KEPT_SHARE * (config['group.state.bytes'] ?? Infinity)
    for (const other of loaded) if (other !== statePartition) room -= this.#bytes.get(other) ?? 0
    const dropped = new Set<GroupEntry>()
    let keptBytes = 0
    for (const { entry, bytes } of candidates.toSorted((a, b) => b.committedMs - a.committedMs)) {
      if (keptBytes + bytes <= room) keptBytes += bytes
      else dropped.add(entry)
    }
    this.#bytes.set(statePartition, keptBytes)
    if (dropped.size > 0) {
      const fields = { groups: [...dropped].slice(0, 10).map(({ group }) => group.id), count: dropped.size }
      const advice = 'Delete unused groups with bayou groups delete, or raise group.state.bytes.'
      log.warn({ ...fields, advice }, 'the offsets of idle groups take too much memory, so the oldest expire')
    }
    const bounds = await logs.boundsOf(topicIds)
    const isKept: IsKept = (topicId, partition, value) => {
      const known = bounds.of(topicId, partition)
      if (known === null) return true
      if (value.offset < 0 || value.offset > known.highWatermark) return false
      return value.offset >= known.logStartOffset || nowMs - this.#lostMs.getOrInsert(value, nowMs) < Math.min(LOST_MS, retentionMs)
    }
    return entry => expiry(entry, dropped.has(entry) ? () => false : isKept)
  }
}
