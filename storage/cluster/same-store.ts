/**
 * Detects that a broker was started on a copy of a store. The copy's journal names the original's brokers as live, and clients would be
 * sent to them. An address does not distinguish a copy from the same store under another endpoint or mount, but a heartbeat does: only
 * brokers of this very store renew theirs in it. The others are found silent and fenced, in the copy's journal only.
 */
import { isLive, liveIncarnations } from '../journal/cluster-state.ts'
import type { MemberContext } from './context.ts'
import { Renewals } from './renewals.ts'

const CHECKS_PER_INTERVAL = 8

/**
 * Resolves when each earlier broker with a different `host.store` has renewed its heartbeat or is fenced, when this broker is fenced, or
 * when the signal aborts.
 */
export async function confirmSameStore(context: MemberContext, signal: AbortSignal): Promise<void> {
  const { env, journal, incarnation, options, observer } = context
  const own = journal.state.incarnations.get(incarnation)?.host['store']
  let doubted = liveIncarnations(journal.state).filter(one => one.incarnation < incarnation && (one.host['store'] ?? own) !== own)
  for (const { brokerId, host } of doubted)
    observer.info(
      `broker ${brokerId} has opened the store at another address; the start goes on when it shows a heartbeat or is found silent`,
      {
        store: host['store'],
      },
    )
  const renewals = new Renewals(context, signal)
  while (doubted.length > 0 && !signal.aborted && isLive(journal.state, incarnation)) {
    const renewed = await Promise.all(doubted.map(one => renewals.hasRenewed(one.incarnation)))
    doubted = doubted.filter((one, i) => !renewed[i] && isLive(journal.state, one.incarnation))
    if (doubted.length > 0) await env.clock.sleep(options.session.intervalMs / CHECKS_PER_INTERVAL, signal)
  }
}
