/**
 * The id and address of the one node that the clients of a front see.
 *
 * kafkajs uses its first connection for whichever node has that address. If the id of that node changes, calls in progress fail. So a broker
 * does not change its role for a connection unless it must, and is not listed under its own id while calls may go to it (ADR 92).
 */
import { hash } from 'node:crypto'
import { withTimeout } from '../../storage/timeout.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Broker } from '../api/services.ts'
import { nodeOf } from '../cluster/leaders.ts'
import type { BrokerNode } from '../cluster/leaders.ts'
import { PeerError } from '../peers/peer-connection.ts'
import type { Endpoint } from '../server/handler.ts'
import type { Client } from './client.ts'
import { EndStream } from './envelope.ts'
import type { Call } from './stream.ts'

/** Automatic ids are above it, and fixed ones usually below. */
export const ONE_NODE_ID = 1000
/** A broker that has not refused a connection within this time counts as running. */
const PROBE_MS = 250
/** The default of kafkajs's `metadataMaxAge`: after this time, its clients know of a new broker. */
const METADATA_AGE_MS = 300_000

interface Candidate {
  readonly incarnation: Incarnation
  readonly node: BrokerNode
}

interface Asker {
  readonly endpoint: Endpoint
  readonly name: string
  readonly zone: string | null
}

/** For FindCoordinator: a node that the client knows. */
export function coordinatorFor(call: Call, client: Client): BrokerNode {
  if (client.role === null) noteUse('beside', call, client)
  return client.role === 'real' ? ownNode(call) : oneNode(candidatesOf(call.broker, askerOf(call), client.role)[0], call)
}

/**
 * For Metadata. The one node comes first. Without `one.address` other serving brokers follow, as places to ask when that one has gone.
 * It is not at a broker that has crashed, which serves in the journal until it is found silent. `leaderIds` lead the topics that the request
 * names; null if it names none. If this broker cannot reach one of them, that is the one node, because the client may reach it.
 */
export async function nodesFor(call: Call, client: Client, leaderIds: ReadonlySet<number> | null): Promise<BrokerNode[]> {
  const { broker } = call
  const candidates = candidatesOf(broker, askerOf(call), client.role)
  while (candidates.length > 1 && (await isAbsent(broker, candidates[0]!.incarnation))) candidates.shift()
  const first = candidates.find(({ incarnation, node }) => leaderIds?.has(node.nodeId) && isCutOff(broker, incarnation)) ?? candidates[0]
  const isHere = first === undefined || first.incarnation === broker.engine.incarnation
  if (isHere && client.role === 'real') return [ownNode(call)]
  const isIdle = hasNoCalls(broker, client)
  // Of the brokers to which calls of the client may go, a connection only knows whether this one is it.
  const mayHaveCalls = ({ incarnation }: Candidate): boolean =>
    leaderIds !== null && !isIdle && client.role !== 'real' && (incarnation === broker.engine.incarnation) === client.isHome
  const others = candidates.filter(other => other !== first && other.node.nodeId !== ONE_NODE_ID && !mayHaveCalls(other))
  client.role = isHere ? 'one' : 'other'
  client.isHome ||= isHere && isIdle
  if (!isHere) noteUse('beside', call, client)
  return [oneNode(first, call), ...others.map(({ node }) => node)]
}

/**
 * kafkajs begins a connection with Metadata if it has no other one, and then it has no call in progress. The exception is a connection to
 * a new one node, while calls still wait for the former.
 */
function hasNoCalls({ env, engine, journal }: Broker, { role, use, isFirst }: Client): boolean {
  const startedMs = journal.state.incarnations.get(engine.incarnation)?.startedMs ?? Infinity
  return role === null && use === null && (isFirst || env.clock.now() - startedMs > METADATA_AGE_MS)
}

/**
 * Whether requests to a broker have failed for so long that it would have been fenced if the fault were its own. If so, it is asked again,
 * so that this ends with the fault.
 */
export function isCutOff(broker: Broker, to: Incarnation): boolean {
  const isLong = broker.peers.linkFailingMs(to) > 2 * (broker.journal.state.incarnations.get(to)?.session?.timeoutMs ?? Infinity)
  if (isLong) void isAbsent(broker, to)
  return isLong
}

/** To be called for each request that the front forwards: the client takes this broker for the one node. */
export function noteForwarded(call: Call, client: Client): void {
  client.role ??= 'one'
  client.isHome = true
  if (client.use !== 'forwarding') noteUse('forwarding', call, client)
}

/**
 * When the one node gets another address, kafkajs closes its connections to the old and the new broker, and calls in progress at once open the
 * next with the same object. It would take our end of the old socket for that of the new one, and fail those calls. So that end is not sent.
 */
function noteUse(use: 'beside' | 'forwarding', call: Call, client: Client): void {
  client.use = use
  if (client.hasOneAddress || call.context.clientSoftware.name !== '') return
  const [{ broker }, asker] = [call, askerOf(call)]
  const here = broker.engine.incarnation
  const chosen = (): Incarnation | undefined => candidatesOf(broker, asker, null)[0]?.incarnation
  if (use === 'beside') {
    client.connection.staysHalfOpen = () => chosen() === here
    return
  }
  const before = chosen()
  const isServing = (): boolean => broker.journal.state.incarnations.get(here)?.status === 'serving'
  client.connection.staysHalfOpen = () => isServing() && ![here, before].includes(chosen())
}

/** Those of the client's zone first, then by rendezvous hash: all brokers name the same one, and few clients move when brokers come and go. */
function candidatesOf({ leaders, journal, engine }: Broker, { endpoint, name, zone }: Asker, role: Client['role']): Candidate[] {
  if (endpoint.oneAddress !== undefined) return []
  const weightOf = ({ incarnation, node: { host, port, rack } }: Candidate): number => {
    if (incarnation === engine.incarnation && role !== null) return role === 'one' ? Infinity : -1
    const weight = hash('sha256', `${name} ${host}:${port}`, 'buffer').readUIntBE(0, 6)
    return zone !== null && rack === zone ? weight + 2 ** 48 : weight
  }
  const serving = leaders.brokers().flatMap(live => {
    const { incarnation } = live
    const node = nodeOf(live, endpoint.name)
    if (node === null || journal.state.incarnations.get(incarnation)?.status !== 'serving') return []
    return { incarnation, node, weight: weightOf({ incarnation, node }) }
  })
  return serving.sort((a, b) => b.weight - a.weight)
}

function askerOf({ broker: { zones }, context }: Call): Asker {
  const { endpoint, clientHost, clientId } = context
  return { endpoint, name: `${clientHost} ${clientId}`, zone: zones.isRouting ? zones.ofClient(context) : null }
}

function oneNode(candidate: Candidate | undefined, { context: { endpoint } }: Call): BrokerNode {
  return { ...(candidate?.node ?? { ...(endpoint.oneAddress ?? endpoint.advertised), rack: null }), nodeId: ONE_NODE_ID }
}

function ownNode({ broker: { node, config }, context }: Call): BrokerNode {
  return { nodeId: node.id, ...context.endpoint.advertised, rack: config['broker.rack'] || null }
}

export async function isAbsent({ engine, peers, env }: Broker, to: Incarnation): Promise<boolean> {
  if (to === engine.incarnation) return false
  // No stream has this id.
  const probe = peers.sendOnLink(to, EndStream, { stream: 0 }).then(
    () => false,
    (error: unknown) => error instanceof PeerError && error.kind === 'absent',
  )
  return (await withTimeout(env.clock, PROBE_MS, probe)) === true
}
