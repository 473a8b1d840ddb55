/** What a process writes to the journal about itself: that it has started, serves, and has stopped. */
import { clusterLevel, leadersLevel, rollbackLevel } from '../journal/cluster-changes.ts'
import { isLive } from '../journal/cluster-state.ts'
import type { JournalChange } from '../journal/entries.ts'
import type { Journal, JournalAppendOutcome } from '../journal/journal.ts'
import { OldBrokerError, oldBrokers, raisesTo } from '../journal/levels.ts'
import type { JournalState } from '../journal/state.ts'
import type { LaneId } from '../lane/types.ts'
import type { Incarnation } from '../types.ts'
import type { EngineDependencies } from './engine-dependencies.ts'
import { SupersededError } from '../recovery/recovery.ts'

type Appended = Extract<JournalAppendOutcome<never>, { kind: 'appended' }>

const AUTO_IDS_FROM = 1000

/**
 * The node id of a process that starts with the next journal entry. For `auto`, the id is derived from the incarnation and replaces no
 * broker.
 */
export function nodeIdOf(wanted: number | 'auto', { version, incarnations }: JournalState): number {
  if (wanted !== 'auto') return wanted
  const taken = new Set(incarnations.values().map(({ brokerId }) => brokerId))
  let id = AUTO_IDS_FROM + version + 1
  while (taken.has(id)) id++
  return id
}

/**
 * Registers this process in the journal, and returns its id and new incarnation. Creates the cluster if necessary. Afterwards the journal
 * has at least `rollbackLevel`. Throws StoreErrors, OldBrokerError, and an Error if the signal aborts.
 */
export async function register(
  { env, journal, options, registration, onRegistered }: EngineDependencies,
  host: Readonly<Record<string, string>>,
  signal?: AbortSignal,
): Promise<LaneId> {
  const append = async (changes: (state: JournalState) => JournalChange[]): Promise<Appended> => {
    const outcome = await journal.append(changes, signal === undefined ? {} : { signal })
    if (outcome.kind !== 'appended') throw new Error(`the broker could not register in the journal: ${outcome.kind}`)
    return outcome
  }
  const raises = (state: JournalState): JournalChange[] => (oldBrokers(state).length === 0 ? raisesTo(state, rollbackLevel) : [])
  const { changes, version } = await append(state => [
    ...(state.clusterId === null ? [{ type: 'cluster-created' as const, clusterId: env.uuid() }] : []),
    // The raise from level 1 fences all brokers. A cluster that never had one is new.
    ...(state.level < leadersLevel ? raisesTo(state, state.incarnations.size === 0 ? clusterLevel : rollbackLevel) : raises(state)),
    { type: 'incarnation-started', brokerId: nodeIdOf(options.nodeId, state), host, level: clusterLevel, ...registration },
  ])
  const lane = { brokerId: changes.find(change => change.type === 'incarnation-started')!.brokerId, incarnation: version }
  await onRegistered?.(lane)
  // The old brokers that prevented the raise were replaced by this start, or found dead in `onRegistered`.
  while (journal.state.level < rollbackLevel) {
    const [old] = oldBrokers(journal.state)
    if (old !== undefined) throw new OldBrokerError(old)
    await append(raises)
  }
  return lane
}

/** Must succeed before the process acknowledges anything. Throws like `register`, and SupersededError. */
export async function announceServing(journal: Journal, incarnation: Incarnation, signal: AbortSignal): Promise<void> {
  const outcome = await journal.append(state => (isLive(state, incarnation) ? [{ type: 'incarnation-serving', incarnation }] : []), {
    signal,
  })
  if (!isLive(journal.state, incarnation)) throw new SupersededError(incarnation)
  if (outcome.kind !== 'appended') throw new Error(`the broker could not register in the journal: ${outcome.kind}`)
}

/** Lets other brokers, or the next one that starts, take over without a timeout. Throws StoreErrors. */
export async function announceStop(journal: Journal, incarnation: Incarnation, signal: AbortSignal): Promise<void> {
  const stopped: JournalChange = { type: 'incarnation-fenced', incarnation, by: incarnation, why: 'stopped', to: [] }
  await journal.append(state => (isLive(state, incarnation) ? [stopped] : []), { signal })
}

/** Why a process must end, for its operator; null if it may go on. A process that only reads ends when a later one has started. */
export function reasonToEnd(state: JournalState, brokerId: number, own: Incarnation, isReadOnly: boolean): string | null {
  if (!isReadOnly && isLive(state, own)) return null
  const later = [...state.incarnations.values()].find(other => other.incarnation > own && (isReadOnly || other.brokerId === brokerId))
  if (later !== undefined) {
    const { host = 'unknown', pid = 'unknown' } = later.host
    return `incarnation ${later.incarnation} (host ${host}, pid ${pid}) took over node.id ${later.brokerId}`
  }
  return isReadOnly ? null : 'the other brokers took over, because they saw no heartbeat'
}
