/** Lifelines and ports in virtual time, and what proxies and firewalls do to them. */
import type { Lifeline, LifelineEnd, PeerNetwork, PeerRoute, Pulse } from '../../../storage/cluster/context.ts'
import type { ClusterMember } from '../../../storage/cluster/member.ts'
import type { Clock } from '../../../storage/env.ts'

export interface Host {
  /** Undefined until it accepts connections. */
  readonly incarnation: () => number | undefined
  readonly member: () => ClusterMember
  /** Runs the task when the process runs. */
  readonly step: (task: () => void) => void
  /** The routes that its member has chosen, oldest first. */
  readonly routes?: PeerRoute[]
}

/** Which connections a fault meets, by the incarnations of the broker that opens them and of the one that accepts them. */
export type Route = (from: number, to: number) => boolean

interface Line {
  readonly from: Host
  readonly to: Host
  readonly ends: Map<Host, (end: LifelineEnd) => void>
  /** The pulse that has arrived and was not taken. */
  pulse: Pulse | null
  isForgotten: boolean
}

const DELAY_MS = 1
const CONNECT_MS = 3000
/** Until a broker sends something on a connection that is reset at the other end only. */
const UNAWARE_MS = 8000

export class VirtualNetwork {
  readonly #clock: Clock
  readonly #hosts = new Set<Host>()
  readonly #lines = new Set<Line>()
  #isRefused: Route = () => false
  #isDropped: Route = () => false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(from: Host): PeerNetwork {
    this.#hosts.add(from)
    const reached = (incarnation: number): Host | undefined =>
      this.#isRefused(from.incarnation() ?? -1, incarnation) ? undefined : [...this.#hosts].find(host => host.incarnation() === incarnation)
    return {
      route: (_, route) => void from.routes?.push(route),
      refuses: ({ incarnation }) => new Promise(resolve => this.#send(from, () => resolve(reached(incarnation) === undefined))),
      connect: ({ incarnation }) =>
        new Promise(resolve => {
          const fail = (): void => this.#send(from, () => resolve(null))
          const accept = (to: Host): void => {
            if (reached(incarnation) !== to || !this.#hosts.has(from) || from.incarnation() === undefined) return fail()
            const line = { from, to, ends: new Map(), pulse: null, isForgotten: false }
            if (this.#isSilent(line)) return fail()
            const [outgoing, incoming] = [this.#endOf(line, from), this.#endOf(line, to)]
            this.#lines.add(line)
            to.member().acceptLifeline(from.incarnation()!, incoming)
            this.#send(from, () => resolve(outgoing))
          }
          const to = reached(incarnation)
          if (this.#isDropped(from.incarnation() ?? -1, incarnation)) this.#send(from, () => resolve(null), CONNECT_MS)
          else if (to === undefined) fail()
          else this.#send(to, () => accept(to))
        }),
    }
  }

  /** The process has ended: its connections are closed, and its port refuses new ones. */
  remove(host: Host): void {
    this.#hosts.delete(host)
    for (const line of this.#lines) if (line.ends.has(host)) this.#end(line, 'closed')
  }

  /** Ends the connections of the route, and refuses new ones until the next call. The broker `unaware` notices it late. */
  cut(route: Route, end: LifelineEnd = 'closed', unaware?: number): void {
    this.#isRefused = route
    for (const line of this.#lines) if (route(line.from.incarnation()!, line.to.incarnation()!)) this.#end(line, end, unaware)
  }

  /** Drops the packets of the route's connections in silence, until the next call. */
  drop(route: Route): void {
    this.#isDropped = route
  }

  /** Drops the packets of the present connections for good, like a gateway that has lost its table. */
  forget(): void {
    for (const line of this.#lines) line.isForgotten = true
  }

  heal(): void {
    this.cut(() => false)
    this.drop(() => false)
  }

  #isSilent({ from, to, isForgotten }: Line): boolean {
    return isForgotten || this.#isDropped(from.incarnation()!, to.incarnation()!)
  }

  #endOf(line: Line, host: Host): Lifeline {
    const { promise: ended, resolve } = Promise.withResolvers<LifelineEnd>()
    line.ends.set(host, resolve)
    const close = (isLeaving: boolean): void => {
      resolve('broken')
      this.#end(line, isLeaving ? 'left' : 'closed')
    }
    const sendPulse = (pulse: Pulse): void => {
      if (this.#lines.has(line) && !this.#isSilent(line) && line.pulse !== 'hearing') line.pulse = pulse
    }
    const takePulse = (): Pulse | null => {
      const { pulse } = line
      line.pulse = null
      return pulse
    }
    return { ended, close, sendPulse, takePulse }
  }

  #end(line: Line, end: LifelineEnd, unaware?: number): void {
    if (!this.#lines.delete(line) || this.#isSilent(line)) return
    for (const [host, tell] of line.ends) this.#send(host, () => tell(end), host.incarnation() === unaware ? UNAWARE_MS : DELAY_MS)
  }

  #send(to: Host, task: () => void, ms = DELAY_MS): void {
    this.#clock.schedule(ms, () => to.step(task))
  }
}

/** What can come between live brokers. With `sparesBusy`, the victim is safe even if it stands still meanwhile. */
export const cuts: Readonly<
  Record<string, { sparesBusy: boolean; cut: (network: VirtualNetwork, victim: number, other: number) => void }>
> = {
  'the proxy of a broker ends': { sparesBusy: true, cut: (network, victim) => network.cut((_, to) => to === victim) },
  'all proxies end': { sparesBusy: true, cut: network => network.cut(() => true) },
  'a firewall resets the connections of a broker, which notices it late': {
    sparesBusy: true,
    cut: (network, victim) => network.cut((from, to) => (from === victim) !== (to === victim), 'broken', victim),
  },
  'the connections between two brokers are closed': {
    sparesBusy: true,
    cut: (network, victim, other) => network.cut((from, to) => (from === victim && to === other) || (from === other && to === victim)),
  },
  'all connections of a broker are closed': {
    sparesBusy: false,
    cut: (network, victim) => network.cut((from, to) => (from === victim) !== (to === victim)),
  },
}
