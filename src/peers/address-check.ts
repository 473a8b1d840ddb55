/**
 * Warns of brokers whose addresses are wrong. Heartbeats go through the store, so such a broker counts as healthy and keeps its topics, although
 * clients cannot reach it.
 */
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { peersOf } from '../../storage/cluster/context.ts'
import type { Clock } from '../../storage/env.ts'
import type { IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { Incarnation } from '../../storage/types.ts'
import { PeerError } from './peer-connection.ts'
import type { Peers } from './peers.ts'

export interface AddressCheckConfig {
  readonly journal: Pick<Journal, 'state' | 'watch'>
  readonly peers: Pick<Peers, 'send'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly incarnation: Incarnation
  readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void
  readonly signal: AbortSignal
}

/** Time for a new name to appear in DNS, and for brokers that died before this one started to be fenced. */
const DELAY_MS = 15_000
/** A timeout or a broken connection also happens under load, so it counts only if it repeats. */
const TRIES_MAX = 3
const METADATA_VERSION = 12

/** Checks each other broker some time after it has begun to serve. */
export function checkAddresses(deps: AddressCheckConfig): void {
  const { journal, clock, incarnation, signal } = deps
  let known = new Set<Incarnation>()
  const follow = (): void => {
    const serving = peersOf(journal.state, incarnation).filter(({ status }) => status === 'serving')
    for (const peer of serving) if (!known.has(peer.incarnation)) clock.schedule(DELAY_MS, () => void check(deps, peer, 1))
    known = new Set(serving.map(peer => peer.incarnation))
  }
  signal.addEventListener('abort', journal.watch(follow))
  follow()
}

async function check(deps: AddressCheckConfig, peer: IncarnationRecord, tries: number): Promise<void> {
  const { journal, peers, clock, incarnation, warn, signal } = deps
  const bothServe = (): boolean =>
    !signal.aborted && [incarnation, peer.incarnation].every(one => journal.state.incarnations.get(one)?.status === 'serving')
  if (!bothServe()) return
  const { brokerId, endpoints } = peer
  for (const { name } of journal.state.incarnations.get(incarnation)!.endpoints) {
    if (tries > 1 || endpoints.some(endpoint => endpoint.name === name)) continue
    const advice = 'Give all brokers the same listener names.'
    warn(`broker ${brokerId} has no listener ${name}, so clients of that listener cannot use its topics`, { endpoints, advice })
  }
  try {
    await peers.send(peer.incarnation, Metadata, METADATA_VERSION, { topics: [] })
  } catch (error) {
    if (!bothServe()) return
    const kind = error instanceof PeerError ? error.kind : 'absent'
    const fields = { endpoints, reason: String(error) }
    if (kind !== 'absent' && tries < TRIES_MAX) clock.schedule(DELAY_MS, () => void check(deps, peer, tries + 1))
    else if (kind === 'slow')
      warn(`broker ${brokerId} accepts connections but answers too slowly; check the load of both brokers and the network`, fields)
    else warn(`broker ${brokerId} does not answer at its advertised address; if it is running, check its setting advertise`, fields)
  }
}
