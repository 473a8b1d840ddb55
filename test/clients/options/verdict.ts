/** What is measured of a client, and which differences from Kafka are faults. */
import { isDeepStrictEqual } from 'node:util'
import type { Received } from './applications.ts'
import { checksumOf } from './cases.ts'
import type { Call, Case } from './cases.ts'
import type { Exchange } from './tap.ts'

const FACTOR = 4
/** Below these, a factor says nothing. */
const MS_MIN = 250
const REQUESTS_MIN = 5
/** Produce, OffsetCommit, JoinGroup, SyncGroup, InitProducerId, AddPartitionsToTxn, EndTxn and ConsumerGroupHeartbeat. */
const WRITES = new Set([0, 8, 11, 14, 22, 24, 26, 68])
/** A request that takes longer waits for more than a write. */
const WRITE_MS_MAX = 500
/** On a busy machine, a shorter wait cannot be told from a read. Java and librdkafka wait for 500 ms by default. */
const WAIT_MS_MIN: Readonly<Record<Case['scene'], number>> = { end: 500, memory: 500, table: 1000 }
/** A front ends the wait of a kafkajs consumer when its heartbeat is due (ADR 16). */
const HEARTBEAT_MS = 3000
/** Heartbeat, ConsumerGroupHeartbeat and OffsetCommit, which timers send. */
const PERIODIC = new Set([12, 68, 8])

export interface Measures {
  readonly ms: number
  /** The part of `ms` in which a write was in progress. */
  readonly writeMs: number
  /** Without those that only count time: periodic ones, and fetches that have waited in vain. */
  readonly requests: number
  /** Fetches that returned records only after their maximum wait, at the broker that had the most. */
  readonly waits: number
  /** Fetches that returned fewer than their minimum of bytes before their maximum wait. */
  readonly early: number
  /** How many maximum waits of a fetch can end within `ms`, one after the other. */
  readonly periods: number
  /** Writes that the broker did not finish within their timeout. */
  readonly timeouts: number
}

export interface Run {
  readonly producer: Measures
  readonly consumer: Measures
  readonly received: readonly Received[]
}

/** `others`: the requests of a client whose writes this one waits for. */
export function measure(
  scene: Case['scene'],
  own: readonly Exchange[],
  others: readonly Exchange[],
  fromMs: number,
  toMs: number,
): Measures {
  let [writeMs, coveredMs] = [0, fromMs]
  for (const { apiKey, sentMs, answeredMs } of [...own, ...others].toSorted((a, b) => a.sentMs - b.sentMs)) {
    if (!WRITES.has(apiKey) || answeredMs === undefined) continue
    const endMs = Math.min(answeredMs, sentMs + WRITE_MS_MAX, toMs)
    writeMs += Math.max(0, endMs - Math.max(sentMs, coveredMs))
    coveredMs = Math.max(coveredMs, endMs)
  }
  const within = own.filter(({ sentMs, answeredMs = sentMs }) => answeredMs >= fromMs && sentMs <= toMs)
  const hasExpired = ({ fetch, sentMs, answeredMs = Infinity }: Exchange): boolean =>
    fetch !== undefined && answeredMs - sentMs >= 0.9 * Math.min(fetch.maxWaitMs, HEARTBEAT_MS)
  const filled = within.filter(({ fetch }) => (fetch?.bytes ?? 0) > 0)
  const isShort = ({ fetch }: Exchange): boolean => fetch!.bytes < fetch!.minBytes
  const waited = Map.groupBy(
    filled.filter(one => isShort(one) && hasExpired(one) && one.fetch!.maxWaitMs >= WAIT_MS_MIN[scene]),
    ({ port }) => port,
  )
  return {
    ms: Math.round(toMs - fromMs),
    writeMs: Math.round(writeMs),
    requests: within.filter(one => !PERIODIC.has(one.apiKey) && !(hasExpired(one) && one.fetch!.bytes === 0)).length,
    waits: Math.max(0, ...waited.values().map(({ length }) => length)),
    timeouts: own.filter(({ hasTimedOut }) => hasTimedOut).length,
    early: filled.filter(one => isShort(one) && !hasExpired(one)).length,
    periods: Math.ceil((toMs - fromMs) / Math.min(filled[0]?.fetch!.maxWaitMs ?? Infinity, HEARTBEAT_MS)),
  }
}

/** Returns what is wrong with the records. No noise explains that, so it counts at once. */
export function wrongRecords({ scene, library, producer }: Case, calls: readonly Call[], kafka: Run, bayou: Run): string[] {
  const isIdempotent = producer['app.transactions'] ?? producer['idempotent'] ?? producer['enable.idempotence'] ?? library === 'java'
  // After a timeout, a producer without idempotence may store records twice and in another order. `slowness` then has the case repeated.
  const mayRepeat = (run: Run): boolean => isIdempotent === false && run.producer.timeouts > 0
  const inOrder = <T extends readonly [number, number, ...unknown[]]>(all: readonly T[]): T[] =>
    all.toSorted((a, b) => a[0] - b[0] || a[1] - b[1])
  const committed = ({ received }: Run): Received[] => inOrder(received.filter(([, , , , isAborted]) => !isAborted))
  const rows = inOrder(calls.flatMap(call => (call.isAborted ? [] : call.rows)))
  const sent = rows.map(([topic, partition, ...record]) => `${topic}/${partition}/${checksumOf(...record)}`)
  const faults = Object.entries({ kafka, bayou }).flatMap(([name, run]) => {
    const got = committed(run).map(([topic, partition, , checksum]) => `${topic}/${partition}/${checksum}`)
    const [ofSent, ofGot] = [new Set(sent), new Set(got)]
    const [lost, unknown] = [ofSent.difference(ofGot).size, ofGot.difference(ofSent).size]
    if (mayRepeat(run) ? lost + unknown === 0 : isDeepStrictEqual(got, sent)) return []
    return `${name} has not delivered the records as they were sent: ${lost} lost, ${unknown} unknown, ${got.length - ofGot.size} repeated`
  })
  if (mayRepeat(kafka) || mayRepeat(bayou)) return faults
  // Tables have no aborted records, so a consumer of uncommitted records gets those only from memory.
  const expected = scene === 'table' ? committed(kafka) : inOrder(kafka.received)
  return isDeepStrictEqual(inOrder(bayou.received), expected)
    ? faults
    : [...faults, 'the records or their offsets differ from those of Kafka']
}

/** Returns in what Bayou was worse. A busy machine can cause each of these once. */
export function slowness({ scene, brokers, library }: Case, kafka: Run, bayou: Run): string[] {
  const faults: string[] = []
  for (const role of ['producer', 'consumer'] as const) {
    const [theirs, ours] = [kafka[role], bayou[role]]
    if (ours.timeouts + theirs.timeouts > 0) faults.push(`${role}: timeouts`)
    if (ours.ms - ours.writeMs > FACTOR * Math.max(MS_MIN, theirs.ms)) faults.push(`${role}: time`)
    if (ours.requests > FACTOR * Math.max(REQUESTS_MIN * brokers, theirs.requests)) faults.push(`${role}: requests`)
  }
  // Batches from a table have other sizes, so the last read of a backlog may be short on only one side.
  if (scene !== 'end' && bayou.consumer.waits > kafka.consumer.waits + 1) faults.push('consumer: waits on a backlog')
  // kafkajs fetches through a front. Each leader waits by itself, so the wait of one may end soon after the front has answered for another.
  const excused = library === 'kafkajs' && brokers > 1 ? brokers * bayou.consumer.periods : 1
  if (scene === 'end' && bayou.consumer.early > kafka.consumer.early + excused) faults.push('consumer: does not wait at the end')
  return faults
}
