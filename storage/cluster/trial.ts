/**
 * Tests with trial requests whether this broker can use the store better than a stuck peer (ADR 14). If the store is slow for all brokers,
 * the trials fail too, so no broker is replaced.
 */
import type { Session } from '../journal/cluster-changes.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import { stepsBefore, writeTrial } from '../lane/trial-writes.ts'
import type { LaneId } from '../lane/types.ts'
import { within } from '../tasks/timeout.ts'
import type { MemberContext } from './context.ts'
import { readHeartbeat } from './heartbeat-object.ts'

export interface StuckPeer {
  readonly broker: IncarnationRecord
  readonly session: Session
  /** The bytes that the peer waits to write. Null if it is no longer stuck, or if this broker may no longer replace it. */
  readonly bytes: () => number | null
}

/** The usual size of a full segment. */
const BYTES_MAX = 8 * 1024 * 1024
/** After a failed trial the pause is one session timeout, and then doubles up to this many session timeouts. */
const PAUSE_SESSIONS_MAX = 8

/**
 * Resolves to true when trials have succeeded for a whole session timeout of the peer, and to false as soon as the peer is no longer stuck.
 */
export async function outperforms(context: MemberContext, { broker, session, bytes }: StuckPeer): Promise<boolean> {
  const { env, signal } = context
  let successes = 0
  let pauseMs = session.timeoutMs
  for (let size = bytes(); size !== null && !signal.aborted; size = bytes()) {
    if (successes * session.intervalMs >= session.timeoutMs) {
      if (await readsInTime(context, broker, session.timeoutMs)) return bytes() !== null
    } else {
      const attempt = successes === 0 ? trialInSteps : trial
      const [hasSucceeded] = await Promise.all([
        attempt(context, broker, Math.min(size, BYTES_MAX), session.intervalMs),
        env.clock.sleep(session.intervalMs, signal),
      ])
      successes++
      if (hasSucceeded) continue
    }
    successes = 0
    await env.clock.sleep(pauseMs, signal)
    pauseMs = Math.min(2 * pauseMs, PAUSE_SESSIONS_MAX * session.timeoutMs)
  }
  return false
}

/** While a MinIO host hangs, writes and polls that find nothing are fast, but the reads of a recovery are not. */
async function readsInTime({ env, store, locksKeys, signal }: MemberContext, peer: LaneId, ms: number): Promise<boolean> {
  return locksKeys?.() !== true || (await within(env.clock, ms, readHeartbeat(store, peer.incarnation), signal)) !== undefined
}

/** Runs smaller trials with half the time limit before the full one, because the peer may share the network. */
async function trialInSteps(context: MemberContext, peer: LaneId, bytes: number, ms: number): Promise<boolean> {
  for (const step of stepsBefore(bytes)) if (!(await trial(context, peer, step, ms / 2))) return false
  return await trial(context, peer, bytes, ms)
}

/** Makes a successor's requests within `ms`: a read of the journal, a small write to the peer's lane, and `bytes` to this broker's lane. */
async function trial(
  { env, store, journal, incarnation, signal }: MemberContext,
  peer: LaneId,
  bytes: number,
  ms: number,
): Promise<boolean> {
  const own = journal.state.incarnations.get(incarnation)!
  const over = new AbortController()
  const write = (lane: LaneId, size: number): Promise<boolean> => writeTrial(store, env, lane, size, over.signal)
  const requests = Promise.all([write(peer, 1), write(own, bytes), journal.poll().then(() => true)])
  const results = await within(env.clock, ms, requests, signal)
  over.abort()
  return results?.every(Boolean) === true
}
