/** The zones of brokers and clients, and the stand-in of each leader in the other zones (docs/CLUSTERS.md). A broker's zone is its rack. */
import { hash } from 'node:crypto'
import { isIP } from 'node:net'
import type { Journal } from '../../storage/journal/journal.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Incarnation } from '../../storage/types.ts'
import { canonicalAddress } from '../config/addresses.ts'
import type { Config } from '../config/settings.ts'
import { parseZoneSubnets } from '../config/zone-settings.ts'
import type { ZoneSubnets } from '../config/zone-settings.ts'
import type { Leaders, LiveBroker } from './leaders.ts'

/** The part of a request's context from which the client's zone is derived. `signal` identifies the connection. */
export interface ZonedClient {
  readonly clientId: string | null
  readonly clientHost: string
  readonly signal: AbortSignal
}

export interface ZonesConfig {
  readonly config: Pick<Config, 'broker.rack' | 'zone.routing' | 'zone.subnets' | 'profile'>
  readonly journal: Pick<Journal, 'state'>
  readonly leaders: Pick<Leaders, 'brokers'>
}

interface View {
  readonly state: JournalState
  readonly isSpread: boolean
  /** The brokers that can be stand-ins, by zone. */
  readonly candidates: ReadonlyMap<string | undefined, readonly LiveBroker[]>
  /** A cache of stand-ins, keyed by the leader's id and the zone. */
  readonly standIns: Map<string, LiveBroker>
}

/** Client libraries append suffixes to the configured client id, so the zone may be followed by a separator and more text. */
const ZONE_IN_ID = /(?:^|[^a-zA-Z0-9])zone=([^,;&\s]{1,255})/

/** Whether a broker with these settings takes part in routing by zone. */
export function routesByZone(config: ZonesConfig['config']): boolean {
  const mode = config['zone.routing']
  return config['broker.rack'] !== '' && (mode === 'auto' ? config.profile !== 'low-latency' : mode === 'on')
}

export class Zones {
  /** Null if this broker has no rack. */
  readonly own: string | null
  readonly #deps: ZonesConfig
  readonly #isEnabled: boolean
  readonly #subnets: readonly ZoneSubnets[]
  readonly #clients = new WeakMap<AbortSignal, { readonly clientId: string | null; readonly view: View; readonly zone: string | null }>()
  readonly #racks = new WeakMap<AbortSignal, string>()
  #cached: View | null = null

  constructor(deps: ZonesConfig) {
    this.#deps = deps
    this.own = deps.config['broker.rack'] || null
    this.#isEnabled = routesByZone(deps.config)
    this.#subnets = parseZoneSubnets(deps.config['zone.subnets'])!
  }

  /** Whether `zone.routing` is on, the brokers are in more than one zone, and all run a release that accepts forwarded requests. */
  get isRouting(): boolean {
    return this.#isEnabled && this.#view.isSpread
  }

  ofBroker(incarnation: Incarnation): string | null {
    return this.#deps.journal.state.incarnations.get(incarnation)?.rack ?? null
  }

  /** Whether a broker is known to be in another zone than this one. */
  isFar(incarnation: Incarnation): boolean {
    return this.#isOther(this.ofBroker(incarnation))
  }

  /** Returns the client's zone as any of its requests shows it: from the client id, or else from the client's address. */
  ofClient({ clientId, clientHost, signal }: ZonedClient): string | null {
    const view = this.#view
    const known = this.#clients.get(signal)
    if (known?.clientId === clientId && known.view === view) return known.zone
    const zone = this.#ofId(clientId) ?? this.#ofHost(clientHost)
    this.#clients.set(signal, { clientId, view, zone })
    return zone
  }

  /** Records the `client.rack` of a consumer, which only its Fetch requests carry. */
  sawRack({ signal }: ZonedClient, rack: string): void {
    this.#racks.set(signal, rack)
  }

  /** Whether a client is known to be in another zone than this broker. */
  isFarClient(client: ZonedClient): boolean {
    return this.#isOther(this.ofClient(client) ?? this.#racks.get(client.signal) ?? null)
  }

  /**
   * Returns the broker that serves the clients of `zone` for a leader. That is the leader itself if it is in that zone, or if the zone has
   * no broker that can stand in. All brokers choose the same one, by rendezvous hashing.
   */
  standIn(leader: LiveBroker, zone: string | null): LiveBroker {
    if (zone === null || !this.isRouting || leader.rack === undefined || leader.rack === zone) return leader
    const { candidates, standIns } = this.#view
    const inZone = candidates.get(zone)
    if (inZone === undefined) return leader
    const key = `${leader.brokerId} ${zone}`
    const weightOf = ({ brokerId }: LiveBroker): number => hash('sha256', `${leader.brokerId} ${brokerId}`, 'buffer').readUIntBE(0, 6)
    return standIns.getOrInsertComputed(key, () => inZone.toSorted((a, b) => weightOf(b) - weightOf(a))[0]!)
  }

  /** The brokers of a zone that forward for its clients. */
  candidatesIn(zone: string): readonly LiveBroker[] {
    return this.#view.candidates.get(zone) ?? []
  }

  /** Returns the stand-in for a leader in this broker's zone, or the leader itself if there is none. */
  standInHere(leader: Incarnation): Incarnation {
    const record = this.#deps.journal.state.incarnations.get(leader)
    return record === undefined ? leader : this.standIn(record, this.own).incarnation
  }

  #isOther(zone: string | null): boolean {
    return zone !== null && this.own !== null && zone !== this.own
  }

  /**
   * Reads the zone from a client id. Kafka Streams, for example, turns `zone=a` into `zone=a-StreamThread-1-consumer`, so the longest known
   * rack that matches up to a hyphen is used.
   */
  #ofId(clientId: string | null): string | null {
    const named = ZONE_IN_ID.exec(clientId ?? '')?.[1]
    if (named === undefined) return null
    const racks = this.#deps.leaders.brokers().flatMap(({ rack }) => (rack !== undefined && `${named}-`.startsWith(`${rack}-`) ? rack : []))
    return racks.toSorted((a, b) => b.length - a.length)[0] ?? named
  }

  #ofHost(clientHost: string): string | null {
    if (this.#subnets.length === 0) return null
    const address = canonicalAddress(clientHost.replace(/^\//, ''))
    const family = isIP(address) === 6 ? 'ipv6' : 'ipv4'
    return this.#subnets.find(({ subnets }) => subnets.check(address, family))?.zone ?? null
  }

  get #view(): View {
    const { journal, leaders } = this.#deps
    const { state } = journal
    if (this.#cached?.state !== state) {
      const brokers = leaders.brokers()
      const able = brokers.filter(
        ({ incarnation, standsIn }) => standsIn === true && state.incarnations.get(incarnation)?.status === 'serving',
      )
      const isSpread = brokers.some(({ rack }) => this.#isOther(rack ?? null))
      this.#cached = { state, isSpread, candidates: Map.groupBy(able, ({ rack }) => rack), standIns: new Map() }
    }
    return this.#cached
  }
}
