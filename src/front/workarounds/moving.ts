/**
 * Sends kafkajs to another front when the leaders have been packed or spread (ADR 16). By itself it would ask for metadata only after five
 * minutes. Only requests for other leaders are refused, as Kafka refuses them, so clients that are mistaken for kafkajs take no harm.
 */
import type { ProduceRequest } from '../../../protocol/messages/00-produce.ts'
import type { FetchRequest } from '../../../protocol/messages/01-fetch.ts'
import { quirks } from '../../server/client-quirks.ts'
import type { Client } from '../client.ts'
import { bundleOfPartition, leaderOf } from '../leader-lookup.ts'
import { belongsElsewhere } from '../one-node.ts'
import type { Call } from '../stream.ts'

/** A client that has not left after this time cannot, and is served again. kafkajs has used at most three of its five retries by then. */
const REFUSAL_MS = 1000

/** Whether to refuse this request, so that the client asks for metadata. A connection gets one try for each change of the leading brokers. */
export function mustMove(request: unknown, call: Call, client: Client): boolean {
  const { broker, context } = call
  if (client.hasOneAddress || !quirks.keepsStaleMetadata(context)) return false
  const reason = client.leading.reasonToMove(client.sinceMs)
  if (reason === null) return false
  const [{ brokers }, nowMs] = [client.leading, broker.env.clock.monotonic()]
  if (client.move?.brokers === brokers && nowMs >= client.move.untilMs) return false
  // A member without partitions sends only heartbeats, and is no load.
  if (!(call.handler.api.name === 'Heartbeat' ? client.isMember && reason === 'standby' : isForOtherLeader(request, call))) return false
  if (client.move?.brokers !== brokers) client.move = { brokers, untilMs: belongsElsewhere(call, client) ? nowMs + REFUSAL_MS : nowMs }
  if (nowMs >= client.move.untilMs) return false
  // Calls in progress reopen the connection that kafkajs is about to close; see `noteUse`.
  client.connection.staysHalfOpen = () => true
  return true
}

function isForOtherLeader(request: unknown, { handler, broker }: Call): boolean {
  const isElsewhere = (topic: string | undefined, index: number): boolean =>
    leaderOf(broker, bundleOfPartition(broker, topic, undefined, index)) !== broker.engine.incarnation
  if (handler.api.name === 'Fetch')
    return (request as FetchRequest).topics.some(({ topic, partitions }) => partitions.some(one => isElsewhere(topic, one.partition)))
  if (handler.api.name !== 'Produce') return false
  const { acks, topicData } = request as ProduceRequest
  return acks !== 0 && topicData.some(({ name, partitionData }) => partitionData.some(({ index }) => isElsewhere(name, index)))
}
