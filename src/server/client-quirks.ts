/**
 * The behaviours of client libraries that the broker works around for those libraries only, and how each is detected. Code asks for a quirk
 * and not for a library, so the uses of an entry are its workarounds. A path names the test of these workarounds.
 */
import type { RequestContext } from './handler.ts'

type Request = Pick<RequestContext, 'apiVersion' | 'clientSoftware'>

/** The newest version of Produce that kafkajs has. */
const KAFKAJS_PRODUCE_MAX = 7
/** The software names of librdkafka and of the clients that are built on it. */
export const LIBRDKAFKA = /rdkafka|^confluent-kafka/

/** kafkajs does not name its software (KIP-511). Old Java clients and sarama look the same, so workarounds must not harm them. */
const mayBeKafkajs = ({ clientSoftware }: Request): boolean => clientSoftware.name === ''
/** Only for Produce requests, whose version rules out some more clients. */
const mayBeKafkajsProduce = (request: Request): boolean => request.apiVersion <= KAFKAJS_PRODUCE_MAX && mayBeKafkajs(request)
const isLibrdkafka = ({ clientSoftware }: Request): boolean => LIBRDKAFKA.test(clientSoftware.name)
const isJava = ({ clientSoftware }: Request): boolean => clientSoftware.name === 'apache-kafka-java'

export const quirks = {
  /**
   * Does not follow moves of leaders safely, so it is shown one node. `KafkajsDetector` also checks the versions of the connection's other
   * requests. `test/front/view.test.ts`
   */
  needsOneNode: mayBeKafkajs,
  /** Keeps its metadata for minutes, unless a request is refused. `test/front/standbys.slow.ts` */
  keepsStaleMetadata: mayBeKafkajs,
  /** Takes the end of an old socket for the end of the socket that has replaced it. `test/front/view.test.ts` */
  confusesSockets: mayBeKafkajs,
  /** Sends heartbeats to the address at which it has joined, so it must join again to change its front. `test/front/members.test.ts` */
  rejoinsToMove: mayBeKafkajs,
  /** Fails a transaction if a connection closes during one of its steps. `test/front/parting.slow.ts` */
  failsTransactionOnClose: mayBeKafkajs,
  /** Does not retry some requests to coordinators, even after a retriable error. `test/cluster/coordinator-moves.test.ts` */
  skipsCoordinatorRetries: mayBeKafkajs,
  /** Retries each call on its own timer, and only five times, so it has no order to keep. */
  retriesOutOfOrder: mayBeKafkajs,

  /** Sends a request without topics if it has confused two nodes, and reports success. `test/cluster/kafkajs-losses.test.ts` */
  sendsEmptyProduce: mayBeKafkajsProduce,
  /** After a request without a response, uses its sequence numbers for other records. `test/cluster/kafkajs-losses.test.ts` */
  reusesSequences: mayBeKafkajsProduce,
  /** After any failed Produce, asks for metadata and repeats the call, even if that duplicates records. `test/front/produce.test.ts` */
  repeatsFailedProduce: mayBeKafkajsProduce,
  /** Fails its other calls if a connection closes during a Produce request. `test/front/parting.slow.ts` */
  forgetsNodeOnClose: mayBeKafkajsProduce,

  /** Repeats an OffsetFetch at a new coordinator only after UNSTABLE_OFFSET_COMMIT. `test/cluster/client-errors.test.ts` */
  abandonsOffsetFetch: isLibrdkafka,
  /** After AddOffsetsToTxn, waits without a limit for a group coordinator that has gone. `test/front/stale-coordinator.test.ts` */
  waitsForStaleCoordinator: isLibrdkafka,

  /** Follows the redirect of a fetch only to a broker that is listed among the partition's replicas. */
  readsOnlyFromReplicas: isJava,
} as const
