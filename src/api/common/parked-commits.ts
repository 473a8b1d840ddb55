/** Commits that wait for the store are limited by their memory, like Produce requests, and not by their number (ADR 7). */
import type { OffsetCommitRequest } from '../../../protocol/messages/08-offset-commit.ts'
import { yieldThenRun } from '../../../storage/tasks/time-slices.ts'
import type { RequestContext } from '../../server/handler.ts'
import type { Broker } from './services.ts'

/** Estimated memory of an offset on its way to the log, besides the names in its record. */
const OFFSET_BYTES = 1024
/** One read of a socket can bring thousands of commits. After this many offsets, other clients get a turn (P8). */
const OFFSETS_PER_TURN = 256

/** The number of offsets in a connection's commits since it last yielded, keyed by its abort signal. */
const started = new WeakMap<AbortSignal, number>()

/**
 * Parks a commit, unless the lane is full or stalled. A commit that times out returns its share of the memory budget while its records
 * stay in the lane, so an outage would otherwise let in a whole budget of them after each timeout (P8).
 */
export function parkCommit({ groupId, topics }: OffsetCommitRequest, { engine, config, env }: Broker, context: RequestContext): void {
  const offsets = topics.reduce((sum, { partitions }) => sum + partitions.length, started.get(context.signal) ?? 0)
  started.set(context.signal, offsets < OFFSETS_PER_TURN ? offsets : 0)
  if (offsets >= OFFSETS_PER_TURN) yieldThenRun(env.clock, context.holdLater())
  if (engine.pendingBytes >= engine.pendingBytesMax || engine.oldestInflightMs > config['offsets.commit.timeout.ms'] / 2) return
  context.park(topics.reduce((bytes, { name, partitions }) => bytes + partitions.length * (OFFSET_BYTES + groupId.length + name.length), 0))
}
