/** Replaces what a broker has outside of its `Env` and its store, sockets and threads, so that `startBroker` runs in virtual time. */
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { ThreadedCheckpointEngine } from '../../../storage/delta/checkpoint-engine.ts'
import { isLive } from '../../../storage/journal/cluster-state.ts'
import { ParquetWorkers } from '../../../storage/parquet/threads/parquet-workers.ts'
import { PeerError } from '../../../src/peers/peer-connection.ts'
import { Peers } from '../../../src/peers/peers.ts'
import { peerBroker } from '../../../src/security/principal.ts'
import { Listener } from '../../../src/server/listener.ts'
import type { SimEnv } from '../sim-env.ts'
import { StandInParquet } from '../stand-in-parquet.ts'
import { SimConnection } from './network.ts'
import type { AnyHost, Callable } from './network.ts'
import type { WideWorld } from './world.ts'

const PEER_TIMEOUT_MS = 10_000

/** The brokers of a world, which may have several clusters. */
export interface Network {
  readonly env: SimEnv
  readonly hosts: readonly AnyHost[]
  readonly breaksConnections: boolean
  /** Whether packets from one incarnation to another are dropped. */
  readonly areApart?: (from: number, to: number) => boolean
  at(port: number): AnyHost | null
  count(what: string): void
}

/** For the whole process, until the next call. */
export function replaceOutside(world: WideWorld): void {
  replaceThreads()
  replacePorts(world)
  replacePeers(world)
}

function replaceThreads(): void {
  const { constructor: _, ...jobs } = Object.getOwnPropertyDescriptors(StandInParquet.prototype)
  Object.defineProperties(ParquetWorkers.prototype, jobs)
  ParquetWorkers.prototype.warm = () => undefined
  ParquetWorkers.prototype.run = name => Promise.reject(new TypeError(`the job ${name} is not simulated`))
  const checkpoints = new InlineCheckpointEngine()
  ThreadedCheckpointEngine.prototype.run = job => checkpoints.run(job)
}

/** The only sockets that a listener sees are the knocks of `src/cluster/wake.ts`. */
export function replacePorts(world: Network): void {
  const accepting = new Map<number, (socket: net.Socket) => void>()
  Listener.bind = address =>
    Promise.resolve({
      address,
      serve: (accept: (socket: net.Socket) => void) => void accepting.set(address.port, accept),
      close: () => void accepting.delete(address.port),
    } as unknown as Listener)
  net.connect = (({ port }: { readonly port: number }) => {
    world.at(port)?.broker.process.step(() => accepting.get(port)?.(new net.Socket()))
    return new net.Socket().destroy()
  }) as unknown as typeof net.connect
  syncBuiltinESMExports()
}

export function replacePeers(world: Network): void {
  const connections = new Map<string, SimConnection>()

  async function send<In, Out>(
    peers: Peers,
    to: number,
    channel: string,
    [api, version, request, timeoutMs = PEER_TIMEOUT_MS]: [Callable<In, Out>, number, In, (number | undefined)?],
  ): Promise<Out> {
    world.count(`between brokers: ${api.name}`)
    const source = world.hosts.find(({ running }) => running.services.peers === peers)
    if (source === undefined) throw new PeerError('this broker does not serve yet', 'broken', false)
    const { incarnation, services } = source.running
    const target = world.hosts.find(
      ({ running, broker }) => running.incarnation === to && running.services.clusterId === services.clusterId && broker.process.alive,
    )
    const isGone = (): boolean => channel !== 'fenced' && !isLive(services.journal.state, to)
    if (
      target === undefined ||
      isGone() ||
      !source.broker.process.alive ||
      target.running.services.journal.state.incarnations.get(incarnation)?.status === 'silent'
    ) {
      await source.broker.process.clock.sleep(1)
      throw new PeerError('the connection was refused', 'absent', false)
    }
    if (world.areApart?.(incarnation, to) === true) {
      await source.broker.process.clock.sleep(timeoutMs)
      throw new PeerError(`no response within ${timeoutMs} ms`)
    }
    const key = `${services.clusterId} ${incarnation} ${to} ${channel}`
    if (connections.get(key)?.isOpen !== true) connections.set(key, new SimConnection(world.env, target, peerBroker))
    const connection = connections.get(key)!
    const unwatch = services.journal.watch(() => isGone() && connection.close())
    const pending = connection.send(api, version, request, timeoutMs)
    if (world.breaksConnections && world.env.oneIn(50)) connection.close()
    const response = await pending
    unwatch()
    await new Promise<void>(resolve => source.broker.process.step(resolve))
    if (response === null) throw new PeerError('the connection has ended')
    return response
  }

  Peers.prototype.send = function (to, api, version, request, timeoutMs, channel) {
    return send(this, to, `${api.key}/${channel}`, [api, version, request, timeoutMs])
  }
  Peers.prototype.sendOnForwardingConnection = function (to, api, request, timeoutMs) {
    return send(this, to, 'forwarding', [api, 0, request, timeoutMs])
  }
  // A crash is noticed as silence here. The mode `clusterCrashes` and the runs of `../slow/` have lifelines.
  Peers.prototype.openLifeline = () => Promise.resolve(null)
  Peers.prototype.sendToFenced = function (to, api, version, request) {
    return send(this, to.incarnation, 'fenced', [api, version, request])
  }
}
