/**
 * Recognises kafkajs, which does not name its software (KIP-511), and sends ApiVersions only on its first connection. So it is recognised
 * by the versions of its requests. A few other old clients look the same. If they are shown one node, all their requests must be forwarded,
 * so the front forwards more versions than kafkajs itself uses.
 */
import { quirks } from '../../server/client-quirks.ts'
import type { ClientConnection, RequestContext } from '../../server/handler.ts'

/** The versions in which kafkajs asks about the cluster. */
const ASKS_IN: Readonly<Record<string, number>> = { ApiVersions: 2, Metadata: 6, FindCoordinator: 2 }

/** The last versions before KIP-511, of Apache Kafka 2.3. */
const FORWARDED_UP_TO: Readonly<Record<string, number>> = {
  Produce: 7,
  Fetch: 11,
  ListOffsets: 5,
  DeleteRecords: 1,
  OffsetForLeaderEpoch: 3,
  OffsetCommit: 7,
  OffsetFetch: 5,
  JoinGroup: 5,
  SyncGroup: 3,
  Heartbeat: 3,
  LeaveGroup: 3,
  DescribeGroups: 3,
  DeleteGroups: 1,
  InitProducerId: 1,
  AddPartitionsToTxn: 1,
  AddOffsetsToTxn: 1,
  EndTxn: 1,
  TxnOffsetCommit: 2,
}

export class KafkajsDetector {
  /** Connections that have asked about the cluster in a version that kafkajs does not use. */
  readonly #others = new WeakSet<ClientConnection>()
  readonly #producers = new WeakSet<ClientConnection>()

  /** To be called for each request about the cluster. Returns whether its client gets the view of one node. */
  asks(api: string, context: RequestContext): boolean {
    const version = ASKS_IN[api]
    if (version === undefined || context.connection === null) return false
    if (context.apiVersion !== version) this.#others.add(context.connection)
    return this.#isPossible(context)
  }

  /** To be called for each request that has a leader or a coordinator. Returns whether it may come from a client that has this view. */
  sends(api: string, context: RequestContext): boolean {
    if (context.apiVersion > (FORWARDED_UP_TO[api] ?? -1) || !this.#isPossible(context)) return false
    if (api === 'Produce' || api === 'InitProducerId') this.#producers.add(context.connection!)
    return true
  }

  /** Whether the connection belongs to a producer. Each producer, consumer and admin client of kafkajs has connections of its own. */
  isProducer({ connection }: RequestContext): boolean {
    return connection !== null && this.#producers.has(connection)
  }

  #isPossible(context: RequestContext): boolean {
    return quirks.needsOneNode(context) && context.connection !== null && !this.#others.has(context.connection)
  }
}
