/**
 * Keeps a broker from joining a cluster in which an old release runs (ADR 30). The journal also names killed brokers as live, so only a
 * heartbeat proves that one runs. The others are found silent and fenced.
 */
import { isLive } from '../journal/cluster-state.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import { OldBrokerError, oldBrokers } from '../journal/levels.ts'
import type { MemberContext } from './context.ts'
import { Renewals } from './renewals.ts'

const CHECKS_PER_INTERVAL = 4

/**
 * Resolves when all old brokers have stopped or were fenced, when this one is fenced, or when the signal aborts. Throws OldBrokerError if
 * one of them renews its heartbeat and is not draining.
 */
export async function refuseOldPeers(context: MemberContext, signal: AbortSignal): Promise<void> {
  const { env, journal, incarnation, options, observer } = context
  const peers = (): IncarnationRecord[] =>
    isLive(journal.state, incarnation) ? oldBrokers(journal.state).filter(one => one.incarnation !== incarnation) : []
  const renewals = new Renewals(context, signal)
  for (const { brokerId } of peers())
    observer.info(`broker ${brokerId} is of an old release; the start goes on when it has stopped or is found silent`, {})
  while (!signal.aborted && peers().length > 0) {
    for (const peer of peers())
      if ((await renewals.hasRenewed(peer.incarnation)) && isLive(journal.state, peer.incarnation) && peer.status !== 'draining')
        throw new OldBrokerError(peer)
    await env.clock.sleep(options.session.intervalMs / CHECKS_PER_INTERVAL, signal)
  }
}
