/**
 * Chooses the id and address of the *one node*: the single broker that the clients of a front see.
 *
 * kafkajs uses its first connection for whichever node has that address. If the id of that node changes, calls in progress fail. So a
 * broker does not change its role for a connection unless it must, and is not listed under its own id while calls may go to it (ADR 16). A
 * consumer is told of no other node (ADR 16). Brokers that lead a topic are preferred (ADR 16).
 *
 * `Client.role` is what the client takes this broker for: the one node (`one`), another node (`other`), or the broker under its real id
 * (`real`). `Client.use` is `forwarding` once the client has sent a request to forward, and `beside` if it may know this broker by its real
 * id and has sent no such request since.
 */
import { hash } from 'node:crypto'
import { peersOf } from '../../storage/cluster/context.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import { nodeOf } from '../cluster/leaders.ts'
import type { BrokerNode } from '../cluster/leaders.ts'
import { PeerError } from '../peers/peer-connection.ts'
import { quirks } from '../server/client-quirks.ts'
import type { Endpoint, RequestContext } from '../server/handler.ts'
import type { Client } from './client.ts'
import { EndStream } from './envelope.ts'
import type { Leading } from './workarounds/leading.ts'
import type { Call } from './stream.ts'

/** The id of the one node. Automatic broker ids are above it, and fixed ones usually below. */
export const ONE_NODE_ID = 1000
/** A broker that has not refused a connection within this time counts as running. */
const PROBE_MS = 250
/** A leader is probed when a request has waited this long for it. */
const SUSPECT_MS = 2000
const WEIGHT_MAX = 2 ** 48
/** Whether a transaction is open after a request. */
const OPENS_TRANSACTION: Readonly<Record<string, boolean>> = {
  AddPartitionsToTxn: true,
  AddOffsetsToTxn: true,
  EndTxn: false,
  InitProducerId: false,
}

interface Candidate {
  readonly incarnation: Incarnation
  readonly node: BrokerNode
}

interface Asker {
  readonly endpoint: Endpoint
  readonly name: string
  readonly zone: string | null
  readonly leading: Leading
}

/**
 * How the broker that is asked ranks: first of all, or first or last of its equals in zone and leadership. With `last`, its zone does not
 * count either.
 */
type Bias = 'first' | 'last' | 'first of equals' | 'last of equals' | null

/**
 * Returns the node for a FindCoordinator response. That is a node that the client knows, unless it must ask for metadata, which an unknown
 * node makes it do. That holds for a group member that must leave this broker, and once for a transactional producer that may know no other
 * broker: it could not commit after a crash of this one (ADR 16).
 */
export function coordinatorFor(call: Call, client: Client): BrokerNode {
  if (client.role === null) noteUse('beside', call, client)
  if (client.role === 'real') return ownNode(call)
  const [first, ...others] = candidatesOf(call.broker, askerOf(call, client), biasOf(client, false))
  if (first === undefined || client.role !== 'one') return oneNode(first, call)
  if (first.incarnation !== call.broker.engine.incarnation) return client.isMember ? first.node : oneNode(first, call)
  if (!client.isTransactional || !client.isProducer || client.knowsOthers || !others.some(hasOwnId)) return oneNode(first, call)
  client.knowsOthers = true
  return first.node
}

/**
 * Returns the nodes for a Metadata response, the one node first. Crashed brokers are skipped, although the journal lists them as serving
 * until their silence is noticed.
 *
 * `leaderIds` are the leaders of the topics that the request names; null if it names none. If this broker cannot reach one of them, that
 * leader becomes the one node, because the client may reach it. Other serving brokers follow, as fallbacks for when the one node has gone,
 * unless the client may be a consumer.
 */
export async function nodesFor(call: Call, client: Client, leaderIds: ReadonlySet<number> | null): Promise<BrokerNode[]> {
  const { broker } = call
  const bias = biasOf(client, leaderIds !== null)
  const candidates = candidatesOf(broker, askerOf(call, client), bias)
  while (candidates.length > 1 && (await isAbsent(broker, candidates[0]!.incarnation))) candidates.shift()
  const first = candidates.find(({ incarnation, node }) => leaderIds?.has(node.nodeId) && isCutOff(broker, incarnation)) ?? candidates[0]
  const isHere = first === undefined || first.incarnation === broker.engine.incarnation
  if (isHere && client.role === 'real') return [ownNode(call)]
  // A transaction fails if no listed broker names its coordinator, so this one stays listed unless calls may go to it.
  const listsItself = client.isProducer ? client.role === 'real' : client.isTransactional && client.use === 'beside'
  // Only the node of a client's first connection can lose its id (ADR 16).
  const listsOthers = client.isProducer || (client.isTransactional && client.isFirst)
  const isListed = ({ incarnation }: Candidate): boolean =>
    leaderIds === null || (incarnation === broker.engine.incarnation ? listsItself : listsOthers)
  const others = candidates.filter(other => other !== first && hasOwnId(other) && isListed(other))
  client.knowsOthers = others.length > 0
  // An admin client also begins connections with Metadata, whose nodes it does not adopt.
  const mayBeAdmin = isHere && client.role === null && bias === 'first of equals'
  // kafkajs may know this broker under its own id, and then closes the connection at once; see `noteUse`.
  if (!client.hasOneAddress && (mayBeAdmin || (isHere && client.role === 'other'))) client.connection.staysHalfOpen = () => true
  if (!mayBeAdmin) client.role = isHere ? 'one' : 'other'
  if (!isHere && client.use === 'forwarding') client.connection.staysHalfOpen = () => true
  else if (!isHere) noteUse('beside', call, client)
  return [oneNode(first, call), ...others.map(({ node }) => node)]
}

function hasOwnId({ node }: Candidate): boolean {
  return node.nodeId !== ONE_NODE_ID
}

/**
 * Decides how this broker ranks as a candidate. A client that is told of one node falls back on its first connection, so on that connection
 * the one node should be another broker. kafkajs begins a later connection with Metadata if the connection is to its one node, or if it has
 * no other. A transaction may ask several brokers at once, whose answers must agree, so it gets no bias.
 */
function biasOf({ role, use, isFirst, isTransactional, leading, sinceMs }: Client, namesTopics: boolean): Bias {
  if (isTransactional && role !== 'real') return null
  if (role === 'one') {
    const reason = leading.reasonToMove(sinceMs)
    return reason === null ? 'first' : reason === 'standby' ? 'first of equals' : null
  }
  if (role !== null) return 'last'
  if (use !== null || !namesTopics) return null
  return isFirst ? 'last of equals' : 'first of equals'
}

/** Whether Metadata would name another broker. False for the clients of a zone, whose stand-in this broker may be. */
export function belongsElsewhere(call: Call, client: Client): boolean {
  const asker = askerOf(call, client)
  const [first] = candidatesOf(call.broker, asker, biasOf(client, true))
  return asker.zone === null && first !== undefined && first.incarnation !== call.broker.engine.incarnation
}

/**
 * Whether requests to a broker have failed for so long that it would have been fenced if the fault were its own. If so, the broker is
 * probed again, so that the result turns false when the fault ends.
 */
export function isCutOff(broker: Broker, to: Incarnation): boolean {
  const isLong = broker.peers.forwardingFailingMs(to) >= cutOffMs(broker, to)
  if (isLong) void isAbsent(broker, to)
  return isLong
}

/** Probes a broker that leaves `request` unanswered, and rejects with PeerError as soon as that shows it to be cut off. */
export function unlessCutOff<T>(broker: Broker, to: Incarnation, request: Promise<T>): Promise<T> {
  const timeoutMs = cutOffMs(broker, to) + PROBE_MS
  if (to === broker.engine.incarnation || timeoutMs === Infinity) return request
  return new Promise((resolve, reject) => {
    const failed = (): unknown => isCutOff(broker, to) && reject(new PeerError('the broker is cut off', 'slow'))
    const timer = broker.env.clock.schedule(SUSPECT_MS, () => void probe(broker, to, timeoutMs).catch(failed))
    void request.then(resolve, reject).finally(() => timer.cancel())
  })
}

function cutOffMs({ journal }: Broker, to: Incarnation): number {
  return 2 * (journal.state.incarnations.get(to)?.session?.timeoutMs ?? Infinity)
}

/** To be called for each request that the front forwards: the client takes this broker for the one node. */
export function noteForwarded(request: unknown, call: Call, client: Client): void {
  client.role ??= 'one'
  const { transactionalId } = request as { transactionalId?: unknown }
  client.isTransactional ||= typeof transactionalId === 'string' && quirks.failsTransactionOnClose(call.context)
  if (client.isTransactional) client.isInTransaction = OPENS_TRANSACTION[call.handler.api.name] ?? client.isInTransaction
  if (client.use !== 'forwarding') noteUse('forwarding', call, client)
}

/**
 * Records how the client uses this connection, and decides when the socket stays half-open. When the one node gets another address, kafkajs
 * closes its connections to the old and the new broker, and calls in progress at once reopen them with the same connection object. kafkajs
 * would mistake our FIN on the old socket for the end of the new one, and fail those calls. So that FIN is not sent.
 */
function noteUse(use: 'beside' | 'forwarding', call: Call, client: Client): void {
  const wasBeside = client.use === 'beside'
  client.use = use
  if (client.hasOneAddress || !quirks.confusesSockets(call.context)) return
  const [{ broker }, asker] = [call, askerOf(call, client)]
  const here = broker.engine.incarnation
  const chosen = (): Incarnation | undefined => candidatesOf(broker, asker, null)[0]?.incarnation
  const isServing = ({ incarnation }: Candidate): boolean => broker.journal.state.incarnations.get(incarnation)?.status === 'serving'
  const before = chosen()
  if (use === 'beside') {
    // On a client's first connection, another broker may be named although this one ranks first (see `biasOf`). This broker then becomes
    // the one node only when another one leaves, or other brokers lead.
    const others = client.isFirst && before === here ? candidatesOf(broker, asker, null) : null
    const brokers = (client.firstLeading ??= client.leading.brokers)
    const isChosen = (): boolean => chosen() === here && (others?.every(isServing) !== true || client.leading.brokers !== brokers)
    // During a drain the leaders change, so the broker that the client has asked may have chosen this one from an older state. kafkajs
    // does not repeat the search for a transaction's coordinator.
    const seesDrain = (): boolean => peersOf(broker.journal.state, here).some(({ status }) => status === 'draining')
    client.connection.staysHalfOpen = () => isChosen() || (client.isTransactional && seesDrain())
    return
  }
  if (wasBeside && client.isFirst) {
    // kafkajs closes a connection only when its requests are answered, so this call may have come just before the close.
    client.connection.staysHalfOpen = () => true
    return
  }
  // This broker may be the one node without ranking first. A transactional client also connects to the other listed brokers, whose next
  // answer then names another address for the one node.
  client.connection.staysHalfOpen = () => chosen() !== here && (chosen() !== before || (client.isTransactional && client.knowsOthers))
}

/**
 * Ranks the serving brokers: those of the client's zone first, then those that lead a topic, then by rendezvous hash. So all brokers
 * name the same one node, and few clients move when brokers come and go.
 */
function candidatesOf({ leaders, journal, engine }: Broker, { endpoint, name, zone, leading }: Asker, bias: Bias): Candidate[] {
  if (endpoint.oneAddress !== undefined) return []
  const weightOf = ({ incarnation, node: { host, port, rack } }: Candidate): number => {
    const own = incarnation === engine.incarnation ? bias : null
    if (own === 'first') return Infinity
    const tier = (zone !== null && rack === zone && own !== 'last' ? 2 : 0) + (leading.brokers.has(incarnation) ? 1 : 0)
    const ofTier = tier * (WEIGHT_MAX + 1)
    if (own !== null) return ofTier + (own === 'first of equals' ? WEIGHT_MAX : 0)
    return ofTier + hash('sha256', `${name} ${host}:${port}`, 'buffer').readUIntBE(0, 6)
  }
  const serving = leaders.brokers().flatMap(live => {
    const { incarnation } = live
    const node = nodeOf(live, endpoint.name)
    if (node === null || journal.state.incarnations.get(incarnation)?.status !== 'serving') return []
    return { incarnation, node, weight: weightOf({ incarnation, node }) }
  })
  return serving.sort((a, b) => b.weight - a.weight)
}

function askerOf({ broker: { zones }, context }: Call, { leading }: Client): Asker {
  return { endpoint: context.endpoint, name: nameOf(context), zone: zones.isRouting ? zones.ofClient(context) : null, leading }
}

/** What the connections of a client have in common. Several clients may have the same name. */
export function nameOf({ clientHost, clientId }: RequestContext): string {
  return `${clientHost} ${clientId}`
}

function oneNode(candidate: Candidate | undefined, { context: { endpoint } }: Call): BrokerNode {
  return { ...(candidate?.node ?? { ...(endpoint.oneAddress ?? endpoint.advertised), rack: null }), nodeId: ONE_NODE_ID }
}

function ownNode({ broker: { node, config }, context }: Call): BrokerNode {
  return { nodeId: node.id, ...context.endpoint.advertised, rack: config['broker.rack'] || null }
}

export async function isAbsent(broker: Broker, to: Incarnation): Promise<boolean> {
  if (to === broker.engine.incarnation) return false
  const isRefused = probe(broker, to).then(
    () => false,
    (error: unknown) => error instanceof PeerError && error.kind === 'absent',
  )
  return (await withTimeout(broker.env.clock, PROBE_MS, isRefused)) === true
}

/** Tests whether a broker answers. The request has no effect, because no stream has the id 0. */
function probe({ peers }: Broker, to: Incarnation, timeoutMs?: number): Promise<unknown> {
  return peers.sendOnForwardingConnection(to, EndStream, { stream: 0 }, timeoutMs)
}
