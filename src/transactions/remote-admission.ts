/**
 * Both ends of AdmitWrites, a request between brokers that asks whether a producer may write to partitions in its transaction. Before the
 * first batch of a transaction in a partition, the leader sends this request to the transaction's coordinator, if that is another broker or
 * is not ready yet.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema/api.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { Offset } from '../../storage/types.ts'
import { bundleOfTransaction } from '../topics/coordinator-placement.ts'
import { unanswered } from '../peers/peer-connection.ts'
import type { TransactionCoordinator } from './coordinator.ts'
import { isTransient } from './markers.ts'
import { ANY_START, AdmitWrites, beforeRetry, catchUp } from './peer-requests.ts'
import type { ClusterAccess } from './peer-requests.ts'
import { EPOCH_BUMP_VERSION } from './transaction.ts'
import type { Producer } from './transaction.ts'

type Request = RequestOf<typeof AdmitWrites>
type Response = ResponseOf<typeof AdmitWrites>

export interface AdmissionAccess extends ClusterAccess {
  /** The present coordinator of this broker. */
  readonly transactions: Pick<TransactionCoordinator, 'addPartitions' | 'verify' | 'canAdmit' | 'hasOtherOpen'>
}

/** The batches of a request for partitions in which their producer has no transaction open. */
export interface FirstBatches extends Producer {
  readonly transactionalId: string
  /** Whether to add the partitions to the transaction if they are not part of it (KIP-890). */
  readonly adds: boolean
  /** Set if a front has forwarded the batches for one particular transaction: they are meant only for the one that began at this time. */
  readonly startMs?: number | null
  /** By the name of the topic, each log with the base sequence of its batch. */
  readonly topics: ReadonlyMap<string, ReadonlyMap<PartitionLog, number>>
}

/** Returns NONE if the producer may begin to write to the log in this turn of the event loop, else an error of the coordinator. */
export type Admissions = (log: PartitionLog, producer: Producer) => number

/** How long a leader tries to reach a coordinator before the producer is told to send its batches again. */
const ASK_MS_MAX = 5000
const ATTEMPT_MS = 5000
/** How long `putOff` remembers a batch: long enough for the requests that were queued behind it in the connection. */
const PUT_OFF_MS = 1000

/**
 * By log and producer id, the base sequence of a batch that has just been put off, that is, answered with an error that makes the producer
 * retry. A log accepts any first sequence of a producer that it does not know, so the next batch would otherwise overtake it.
 */
const putOff = new WeakMap<PartitionLog, Map<number, number>>()

/** Whether the batches need `askCoordinator`. If they were refused at once instead, the producer's next batches could overtake them. */
export function mustAsk({ transactions }: AdmissionAccess, first: FirstBatches): boolean {
  return !transactions.canAdmit(first.transactionalId) || overtakes(first)
}

/** Asks the coordinator, wherever it is, for about `timeoutMs` at most. */
export async function askCoordinator(
  cluster: AdmissionAccess,
  first: FirstBatches,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Admissions> {
  const batches = [...first.topics.values()].flatMap(logs => [...logs])
  const asked = new Map<PartitionLog, { readonly index: number; readonly endOffset: Offset }>(
    batches.map(([log], index) => [log, { index, endOffset: log.logEndOffset }]),
  )
  const response = overtakes(first) ? null : await untilDecided(cluster, first, Math.min(timeoutMs, ASK_MS_MAX), signal)
  if (response === null) notePutOff(cluster, first.producerId, batches)
  else for (const [log] of batches) putOff.get(log)?.delete(first.producerId)
  return (log, { producerId, producerEpoch }) => {
    if (producerId !== first.producerId) return KafkaError.INVALID_PRODUCER_ID_MAPPING
    const entry = asked.get(log)
    if (response === null || entry === undefined || producerEpoch !== first.producerEpoch) return KafkaError.COORDINATOR_NOT_AVAILABLE
    // The transaction has ended while the response was on its way. The batch would open one that never ends.
    if (log.lastMarkerOffset(producerId) >= entry.endOffset) return KafkaError.CONCURRENT_TRANSACTIONS
    return response.partitions[entry.index]!.errorCode
  }
}

/** Handles AdmitWrites. NONE means that a durable record has the partition in the transaction. */
export async function admitWrites(cluster: AdmissionAccess, request: Request): Promise<Response> {
  const { transactionalId, topics } = request
  // The journal is first read up to the sender's version. Otherwise the markers might go to an earlier topic of the same name.
  if (!(await catchUp(cluster, request.journalVersion))) return sameForAll(request, KafkaError.COORDINATOR_NOT_AVAILABLE)
  await cluster.leaders.whenSteady([bundleOfTransaction(cluster, transactionalId)], 'broker')
  const { transactions } = cluster
  if (request.startMs !== ANY_START) {
    if (!transactions.canAdmit(transactionalId)) return sameForAll(request, KafkaError.NOT_COORDINATOR)
    if (transactions.hasOtherOpen(transactionalId, request.startMs)) return sameForAll(request, KafkaError.INVALID_TXN_STATE)
  }
  if (request.adds) {
    const added = new Map(topics.map(({ name, partitions }) => [name, new Set(partitions)]))
    return sameForAll(request, await transactions.addPartitions(transactionalId, request, added, EPOCH_BUMP_VERSION))
  }
  const errorCodes = await Promise.all(
    topics.map(({ name, partitions }) => transactions.verify(transactionalId, request, name, partitions)),
  )
  return { partitions: errorCodes.flat().map(errorCode => ({ errorCode })) }
}

/** The response with one error code for all partitions. */
export function sameForAll({ topics }: Request, errorCode: number): Response {
  return { partitions: topics.flatMap(({ partitions }) => partitions.map(() => ({ errorCode }))) }
}

/** Null if no coordinator has decided in time. */
async function untilDecided(
  cluster: AdmissionAccess,
  first: FirstBatches,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Response | null> {
  const { clock } = cluster.env
  const untilMs = clock.monotonic() + timeoutMs
  const topics = Array.from(first.topics, ([name, logs]) => ({ name, partitions: Array.from(logs.keys(), log => log.partition) }))
  for (let attempt = 1; ; attempt++) {
    const response = await send(cluster, {
      ...first,
      startMs: first.startMs ?? ANY_START,
      topics,
      journalVersion: cluster.journal.state.version,
    })
    if (response?.partitions.every(({ errorCode }) => isFinal(errorCode)) === true) return response
    if (signal.aborted || clock.monotonic() >= untilMs) return null
    await beforeRetry(cluster, attempt)
  }
}

function isFinal(errorCode: number): boolean {
  return !isTransient(errorCode) && errorCode !== KafkaError.CONCURRENT_TRANSACTIONS
}

async function send(cluster: AdmissionAccess, request: Request): Promise<Response | null> {
  const to = cluster.leaders.of(bundleOfTransaction(cluster, request.transactionalId))?.broker.incarnation
  if (to === undefined) return null
  if (to === cluster.engine.incarnation) return admitWrites(cluster, request)
  return cluster.peers.send(to, AdmitWrites, 1, request, ATTEMPT_MS).catch(unanswered)
}

function overtakes({ topics, producerId }: FirstBatches): boolean {
  return topics.values().some(logs => logs.entries().some(([log, sequence]) => sequence > (putOff.get(log)?.get(producerId) ?? Infinity)))
}

function notePutOff({ env }: ClusterAccess, producerId: number, batches: readonly (readonly [PartitionLog, number])[]): void {
  const fresh = batches.filter(([log]) => putOff.get(log)?.has(producerId) !== true)
  if (fresh.length === 0) return
  for (const [log, sequence] of fresh) putOff.set(log, (putOff.get(log) ?? new Map<number, number>()).set(producerId, sequence))
  env.clock.schedule(PUT_OFF_MS, () => {
    for (const [log] of fresh) putOff.get(log)?.delete(producerId)
  })
}
