/**
 * Finds the peers that run and reach the store, but have no working connection with this broker (docs/internals/CLUSTER.md, "Cuts").
 *
 * Each second a broker sends a *pulse* on its lifelines. A peer whose pulses stop is *unheard*, and the heartbeat says so. A dead, paused or
 * starved peer is unheard too, but only the network makes two brokers say it of each other. Time is counted in this broker's own pulses,
 * so its own pauses do not count.
 */
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import { Alarm } from '../tasks/alarm.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation } from '../types.ts'
import type { MemberContext, PeerRoute } from './context.ts'
import { hearingIn, readHeartbeat } from './heartbeat-object.ts'
import type { Hearing } from './heartbeat-object.ts'
import { listeningPeers } from './lifelines.ts'
import type { Lifelines } from './lifelines.ts'

export interface CutsConfig extends MemberContext {
  readonly lifelines: Lifelines
  /** Writes this broker's heartbeat. */
  readonly renew: () => Promise<boolean>
  /** The time since a client last sent a request to this broker's own port. */
  readonly clientsIdleMs: () => number
  readonly onPulse: () => void
}

export const PULSE_MS = 1000
const UNHEARD_PULSES = 3
/** The time for new lifelines to open. They do if a gateway has only forgotten the old connections. */
const RECONNECT_PULSES = 4
/** The time for the network to learn of a new broker. */
const STRANGER_PULSES = 10
/** When a peer has been unheard for so long, heartbeats are read only at every `SLOW_READ_PULSES`, and a stranger's not at all. */
const URGENT_PULSES = 60
const SLOW_READ_PULSES = 5

/** What this broker knows of its connection with one peer. */
export class Contact {
  peer: IncarnationRecord
  route: PeerRoute = 'direct'
  /** This broker's pulses since the last one of the peer. */
  quiet = 0
  /** This broker's pulses since the peer last confirmed that it hears them. */
  missed = 0
  /** When the route last changed. */
  routed = { atMs: -Infinity, missed: 0 }
  /** The peer's heartbeat, and the time of the last read that found it changed. Null while all peers are heard. */
  read: { readonly heartbeat: string | null; readonly hearing: Hearing | null; readonly renewedMs: number } | null = null
  readonly reading = new SingleFlight()

  constructor(peer: IncarnationRecord) {
    this.peer = peer
  }

  get isHeard(): boolean {
    return this.missed < UNHEARD_PULSES
  }
}

export class Cuts {
  readonly #deps: CutsConfig
  readonly #alarm: Alarm
  #contacts = new Map<Incarnation, Contact>()
  #hearing: Hearing | null = null
  #isResting = true

  constructor(deps: CutsConfig) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.env.clock, deps.signal)
  }

  /** For this broker's heartbeat. Null if no peer is unheard. */
  get hearing(): Hearing | null {
    return this.#hearing
  }

  /** The peers that this broker reaches only through the store. */
  get peers(): IncarnationRecord[] {
    return [...this.#contacts.values()].flatMap(({ peer, route }) => (route === 'store' ? [peer] : []))
  }

  /** Undefined if the peer is starting, or is not live. */
  contactWith(peer: Incarnation): Readonly<Contact> | undefined {
    return this.#contacts.get(peer)
  }

  /** To be called when the journal has new entries. */
  sync(): void {
    const { journal, incarnation } = this.#deps
    if (journal.state.incarnations.get(incarnation)?.status === 'starting') return
    const before = this.#contacts
    const peers = listeningPeers(journal.state, incarnation)
    this.#contacts = new Map(peers.map(peer => [peer.incarnation, before.get(peer.incarnation) ?? new Contact(peer)]))
    for (const peer of peers) this.#contacts.get(peer.incarnation)!.peer = peer
    if (this.#isResting) this.#alarm.ring()
  }

  /** Runs until the signal aborts. It never waits for the store, and makes no request while all peers are heard. */
  async run(): Promise<void> {
    const { journal, incarnation, network, onPulse, signal } = this.#deps
    while (!signal.aborted && network !== undefined) {
      const contacts = [...this.#contacts.values()]
      for (const contact of contacts) this.#pulse(contact)
      const unheard = contacts.filter(contact => this.#isUnheard(contact))
      for (const contact of unheard) this.#reroute(contact)
      this.#report(unheard)
      if (contacts.every(({ isHeard }) => isHeard)) for (const contact of contacts) contact.read = null
      for (const contact of this.#dueReads(contacts)) void contact.reading.run(() => this.#read(contact))
      onPulse()
      // A broker that has withdrawn counts the pulses until its return, also without peers.
      const { state } = journal
      this.#isResting = listeningPeers(state, incarnation).length === 0 && state.incarnations.get(incarnation)?.status !== 'draining'
      await this.#alarm.wait(this.#isResting ? Infinity : PULSE_MS)
    }
  }

  /** A pulse says whether the peer's pulses arrive, so both brokers notice a fault of one direction. */
  #pulse(contact: Contact): void {
    const { lifelines, observer } = this.#deps
    const { incarnation, brokerId } = contact.peer
    const pulse = lifelines.takePulse(incarnation)
    contact.quiet = pulse === null ? contact.quiet + 1 : 0
    contact.missed = pulse === 'hearing' ? 0 : contact.missed + 1
    lifelines.sendPulse(incarnation, contact.quiet < UNHEARD_PULSES ? 'hearing' : 'deaf')
    // Only a heartbeat that changes during the silence shows that the peer runs.
    if (contact.missed === UNHEARD_PULSES || (pulse === 'deaf' && contact.route === 'direct')) contact.read = null
    if (!contact.isHeard || contact.route === 'direct') return
    if (contact.route === 'store') observer.info(`broker ${brokerId} is reached over the network again`, { incarnation })
    contact.read = null
    this.#setRoute(contact, 'direct')
  }

  /**
   * Brokers that were never connected may only have wrong addresses, at which clients still reach them. They count only if they are
   * *strangers*, with no lifeline in either direction, and one of them is connected with a third broker.
   */
  #isUnheard(contact: Contact): boolean {
    const { lifelines } = this.#deps
    const { incarnation } = contact.peer
    if (contact.isHeard) return false
    if (lifelines.wasIntact(incarnation) || contact.route !== 'direct') return true
    if (!lifelines.isStranger(incarnation) || contact.missed < STRANGER_PULSES) return false
    return lifelines.intactCount > 0 || this.#isMutual(contact)
  }

  #isMutual({ read }: Contact): boolean {
    return read?.hearing?.unheard.includes(this.#deps.incarnation) === true
  }

  #reroute(contact: Contact): void {
    const { lifelines, observer } = this.#deps
    const { incarnation, brokerId, endpoints } = contact.peer
    // Each step needs a sign of life that was written after the one before it.
    if (!this.#isMutual(contact) || contact.read!.renewedMs <= contact.routed.atMs + 2 * PULSE_MS) return
    if (contact.route === 'direct') {
      lifelines.reopen(incarnation)
      this.#setRoute(contact, 'reconnecting')
    } else if (contact.route === 'reconnecting' && contact.missed - contact.routed.missed >= RECONNECT_PULSES) {
      observer.warn(`broker ${brokerId} runs, but the network between it and this broker is cut; requests go through the store`, {
        endpoints,
        advice: 'Check the firewalls and routes between them, in both directions.',
      })
      this.#setRoute(contact, 'store')
    }
  }

  #setRoute(contact: Contact, route: PeerRoute): void {
    contact.route = route
    contact.routed = { atMs: this.#deps.env.clock.monotonic(), missed: contact.missed }
    this.#deps.network!.route(contact.peer, route)
  }

  #report(unheard: readonly Contact[]): void {
    const { clientsIdleMs, renew } = this.#deps
    const before = this.#hearing
    const unheardMs = (Math.min(...unheard.map(({ missed }) => missed)) - 1) * PULSE_MS
    this.#hearing =
      unheard.length === 0
        ? null
        : { unheard: unheard.map(({ peer }) => peer.incarnation), hasClients: before?.hasClients === true || clientsIdleMs() < unheardMs }
    // The peer waits for a new heartbeat before each change of the route.
    const isAwaited = unheard.some(contact => contact.route !== 'store' && contact.missed < URGENT_PULSES && this.#isMutual(contact))
    if (isAwaited || JSON.stringify(before) !== JSON.stringify(this.#hearing)) void renew()
  }

  /** A cut is confirmed by the peer's heartbeat. While both sides of it serve, all heartbeats are needed to choose one that withdraws. */
  #dueReads(contacts: readonly Contact[]): readonly Contact[] {
    const { journal, incarnation, lifelines } = this.#deps
    const due = contacts.filter(({ peer, isHeard, missed, route }) => {
      if (isHeard) return false
      if (route !== 'direct' || lifelines.wasIntact(peer.incarnation)) return missed < URGENT_PULSES || missed % SLOW_READ_PULSES === 0
      return lifelines.isStranger(peer.incarnation) && missed >= STRANGER_PULSES && missed < URGENT_PULSES
    })
    const serves = journal.state.incarnations.get(incarnation)?.status === 'serving'
    if (serves && due.some(({ peer, route }) => route !== 'direct' && peer.status === 'serving')) return contacts
    return due.filter(({ route }) => route !== 'store')
  }

  async #read(contact: Contact): Promise<void> {
    const { env, store, options, signal } = this.#deps
    const heartbeat = await within(env.clock, options.session.timeoutMs, readHeartbeat(store, contact.peer.incarnation), signal)
    if (heartbeat === undefined || heartbeat === contact.read?.heartbeat) return
    contact.read = { heartbeat, hearing: hearingIn(heartbeat), renewedMs: contact.read === null ? -Infinity : env.clock.monotonic() }
  }
}
