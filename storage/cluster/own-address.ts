/**
 * No two live brokers may advertise one address: clients would reach only one of them, and kafkajs would lose records. Only a heartbeat tells
 * a running owner from a dead one, because the address may lead to this process, or nowhere from here.
 */
import { addressOf } from '../journal/cluster-changes.ts'
import { isLive, liveIncarnations } from '../journal/cluster-state.ts'
import type { ClusterState, IncarnationRecord } from '../journal/cluster-state.ts'
import type { Incarnation } from '../types.ts'
import type { MemberContext } from './context.ts'
import { Renewals } from './renewals.ts'

const CHECKS_PER_INTERVAL = 4

interface Owner {
  readonly broker: IncarnationRecord
  readonly address: string
}

export class AddressTakenError extends Error {
  constructor({ broker, address }: Owner) {
    super(`broker ${broker.brokerId} is running and advertises ${address}, too`)
    this.name = 'AddressTakenError'
  }
}

/**
 * Resolves when the earlier brokers that share an address with this one have stopped or were fenced, when this one is fenced, or when the
 * signal aborts. Throws AddressTakenError if one of them renews its heartbeat and is not draining.
 */
export async function claimAddresses(context: MemberContext, signal: AbortSignal): Promise<void> {
  const { env, journal, incarnation, options, observer } = context
  const renewals = new Renewals(context, signal)
  for (const { broker, address } of ownersOf(journal.state, incarnation))
    observer.info(`broker ${broker.brokerId} has advertised ${address}; the start goes on when it has stopped or is found silent`, {})
  while (!signal.aborted && ownersOf(journal.state, incarnation).length > 0) {
    for (const owner of ownersOf(journal.state, incarnation)) {
      const other = owner.broker.incarnation
      const isRenewed = await renewals.hasRenewed(other)
      if (isRenewed && isLive(journal.state, other) && owner.broker.status !== 'draining') throw new AddressTakenError(owner)
    }
    await env.clock.sleep(options.session.intervalMs / CHECKS_PER_INTERVAL, signal)
  }
}

function ownersOf(state: ClusterState, own: Incarnation): Owner[] {
  if (!isLive(state, own)) return []
  const addresses = new Set(state.incarnations.get(own)!.endpoints.map(addressOf))
  return liveIncarnations(state).flatMap(broker => {
    const address = broker.endpoints.map(addressOf).find(one => addresses.has(one))
    return broker.incarnation < own && address !== undefined ? [{ broker, address }] : []
  })
}
