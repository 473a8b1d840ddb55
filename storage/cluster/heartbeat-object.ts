/** The object that a broker overwrites to show that it works, and that tells others of its traffic (docs/internals/FORMATS.md, "Heartbeats"). */
import { atOnce } from '../tasks/at-once.ts'
import type { BundleId } from '../journal/cluster-changes.ts'
import { jsonFields } from '../journal/json-fields.ts'
import type { JsonFields } from '../journal/json-fields.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { heartbeatKey, spareHeartbeatKeys } from '../paths.ts'
import type { Incarnation, LogVersion } from '../types.ts'

/** Bytes per second, in and out. */
export interface Traffic {
  readonly bundles: ReadonlyMap<BundleId, number>
  /** The sum over the bundles that are not listed. */
  readonly rest: number
  /** The traffic that saturates the broker, if it knows that (`saturation.ts`). */
  readonly capacity?: number | undefined
}

export function totalOf({ bundles, rest }: Traffic): number {
  return bundles.values().reduce((sum, rate) => sum + rate, rest)
}

const LISTED_MAX = 64
const BYTES_MAX = 64 * 1024
const READS_AT_ONCE = 16

/** What a broker reports while the pulses of some peers do not reach it (`cuts.ts`). */
export interface Hearing {
  readonly unheard: readonly Incarnation[]
  /** Whether a client has reached the broker since then. */
  readonly hasClients: boolean
}

/** What a broker reports about itself. */
export interface Report {
  readonly traffic: Traffic
  /** The peers with which it has lost a *lifeline*: an idle connection whose closing shows that the peer has ended. */
  readonly lost: readonly Incarnation[]
  /** If the broker cannot write its lane or read the journal: the bytes that wait for the lane. Otherwise null. */
  readonly stuck: number | null
  readonly hearing: Hearing | null
  /** All segments of its lane below this number are durable. */
  readonly durable: LogVersion
}

/** Lists only the busiest bundles. Throws StoreErrors. */
export async function writeHeartbeat(
  store: ObjectStore,
  key: string,
  count: number,
  { traffic, durable, lost, stuck, hearing }: Report,
): Promise<void> {
  const bundles = Array.from(traffic.bundles, ([id, rate]) => ({ id, rate: Math.round(rate) })).sort((a, b) => b.rate - a.rate)
  const rest = bundles.splice(LISTED_MAX).reduce((sum, { rate }) => sum + rate, traffic.rest)
  const text = JSON.stringify({
    v: 1,
    n: count,
    bundles,
    rest,
    capacity: traffic.capacity,
    ...(durable > 0 && { durable }),
    ...(lost.length > 0 && { lost }),
    ...(stuck !== null && { stuck }),
    ...hearing,
  })
  await store.put(key, [new TextEncoder().encode(text)])
}

/** The text of a heartbeat, or null if there is none. Any change of it is a sign of life, whatever its format. Throws StoreErrors. */
export async function readHeartbeat(store: ObjectStore, incarnation: Incarnation): Promise<string | null> {
  const bytes = await store.get(heartbeatKey(incarnation), BYTES_MAX)
  return bytes === null ? null : new TextDecoder().decode(bytes)
}

/**
 * Returns when the last spare heartbeat was written, by the store's clock. Returns null unless that was over an interval after the
 * heartbeat, since it may otherwise belong to the same renewal. Uses a listing, which needs no lock. Throws StoreErrors.
 */
export async function spareHeartbeatMs(store: ObjectStore, incarnation: Incarnation, intervalMs: number): Promise<number | null> {
  const spareKeys = spareHeartbeatKeys(incarnation)
  const listed = await store.list(heartbeatKey(incarnation), { limit: 1 + spareKeys.length })
  const writtenMs = (key: string): number => listed.find(object => object.key === key)?.modifiedMs ?? -Infinity
  const spareMs = Math.max(...spareKeys.map(writtenMs))
  return spareMs > writtenMs(heartbeatKey(incarnation)) + intervalMs ? spareMs : null
}

/** Adds the traffic of brokers to `reports`. Throws StoreErrors. */
export async function readPeerTraffic(
  store: ObjectStore,
  peers: readonly { readonly incarnation: Incarnation }[],
  reports: Map<Incarnation, Traffic>,
): Promise<void> {
  await atOnce(READS_AT_ONCE, peers, async ({ incarnation }) => {
    reports.set(incarnation, trafficOf(await readHeartbeat(store, incarnation)))
  })
}

export function lostIn(heartbeat: string | null): Report['lost'] {
  return decode(heartbeat, fields => fields.countList('lost')) ?? []
}

export function stuckIn(heartbeat: string | null): Report['stuck'] {
  return decode(heartbeat, fields => (fields.has('stuck') ? fields.count('stuck') : null))
}

export function hearingIn(heartbeat: string | null): Report['hearing'] {
  return decode(heartbeat, fields => ({ unheard: fields.countList('unheard'), hasClients: fields.boolean('hasClients') }))
}

/** Null if the lane was empty, or the heartbeat is of a release before 0.6.0. */
export function durableIn(heartbeat: string | null): LogVersion | null {
  return decode(heartbeat, fields => fields.count('durable'))
}

export function trafficOf(heartbeat: string | null): Traffic {
  const traffic = decode(heartbeat, fields => ({
    bundles: new Map(fields.list('bundles', item => [item.string('id') as BundleId, item.count('rate')] as const)),
    rest: fields.count('rest'),
    ...(fields.has('capacity') && { capacity: fields.count('capacity') }),
  }))
  return traffic ?? { bundles: new Map(), rest: 0 }
}

/** Null if the heartbeat or a field is missing or cannot be decoded. */
function decode<T>(heartbeat: string | null, read: (fields: JsonFields) => T): T | null {
  try {
    return read(jsonFields(JSON.parse(heartbeat ?? ''), 'heartbeat'))
  } catch {
    return null
  }
}
