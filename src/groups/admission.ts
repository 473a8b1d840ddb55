/** Estimates by how many bytes a request would make the state of groups grow (P8), and tracks which owner they are charged to. */
import type { Counted, StateSize } from '../internal-topics/state-size.ts'
import type { Owner } from '../quotas/shares.ts'
import { memberSize } from './classic/membership.ts'
import type { JoinEvent } from './classic/types.ts'
import type { HeartbeatRequest } from './consumer/types.ts'
import { CONSUMER_STATE_FACTOR, GROUP_OVERHEAD } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import { offsetSize } from './offset-table.ts'
import type { OffsetCommit } from './records.ts'

/** Estimated bytes of the objects and maps of a member of the consumer protocol. */
const CONSUMER_OVERHEAD = 800

export function joinGrowth(event: JoinEvent, entry: GroupEntry | undefined): number {
  const known = entry?.group.members.get(event.memberId)
  return memberSize(event) - (known === undefined ? 0 : memberSize(known)) + (entry === undefined ? GROUP_OVERHEAD : 0)
}

export function heartbeatGrowth({ topicNames, topicRegex, instanceId, rackId, clientId, memberId }: HeartbeatRequest): number {
  if (topicNames === null && topicRegex === null) return 0
  let bytes = CONSUMER_OVERHEAD
  for (const text of [memberId, clientId, topicRegex, instanceId, rackId, ...(topicNames ?? [])]) bytes += text?.length ?? 0
  return CONSUMER_STATE_FACTOR * bytes
}

export function commitGrowth(commits: readonly OffsetCommit[], entry: GroupEntry | undefined): number {
  let bytes = entry === undefined ? GROUP_OVERHEAD : 0
  for (const { topic, partition, value } of commits) {
    const known = entry?.offsets.get(topic, partition)
    bytes += offsetSize(value) - (known === undefined ? 0 : offsetSize(known))
  }
  return bytes
}

/** Counts the offsets of open transactions. What a transaction has added counts for its owner until it ends. */
export class PendingSize {
  readonly #size: StateSize
  readonly #byProducer = new Map<number, Counted>()
  /** All pending offsets, minus what `#byProducer` has. */
  readonly #rest: Counted = { size: 0 }
  #bytes = 0

  constructor(size: StateSize) {
    this.#size = size
  }

  /** In this method and the following ones, `bytes` is the new total size of all pending offsets. */
  set(bytes: number): void {
    this.#size.count(this.#rest, this.#rest.size + bytes - this.#bytes)
    this.#bytes = bytes
    if (bytes === 0) for (const producerId of this.#byProducer.keys()) this.#forget(producerId)
  }

  added(producerId: number, owner: Owner, bytes: number): void {
    const known = this.#byProducer.getOrInsert(producerId, { size: 0 })
    this.#size.count(known, known.size + bytes - this.#bytes, owner)
    this.#bytes = bytes
  }

  ended(producerId: number, bytes: number): void {
    this.#forget(producerId)
    this.set(bytes)
  }

  #forget(producerId: number): void {
    const known = this.#byProducer.get(producerId)
    if (known === undefined) return
    this.#byProducer.delete(producerId)
    this.#size.count(this.#rest, this.#rest.size + known.size)
    this.#size.count(known, 0)
  }
}
