/**
 * Takes a kafkajs consumer from one front to the next without a restart (ADR 16). It has one connection for its group and one for its fetches.
 * Its heartbeats go to the address at which it has joined, until a refused Fetch makes it join again.
 */
import { hash } from 'node:crypto'
import { KafkaError } from '../../../protocol/errors.ts'
import type { FetchRequest } from '../../../protocol/messages/01-fetch.ts'
import type { HeartbeatResponse } from '../../../protocol/messages/12-heartbeat.ts'
import type { SyncGroupResponse } from '../../../protocol/messages/14-sync-group.ts'
import { ProtocolError } from '../../../protocol/wire/protocol-error.ts'
import { decodeAssignment } from '../../groups/classic/consumer-protocol.ts'
import type { NamedPartitions } from '../../groups/classic/consumer-protocol.ts'
import { quirks } from '../../server/client-quirks.ts'
import type { Client } from '../client.ts'
import { refusedFetch } from '../fetch.ts'
import { nameOf } from '../one-node.ts'
import type { Call } from '../stream.ts'

export type Forwarder = (request: never, call: Call, client: Client) => Promise<unknown>

const KAFKAJS_FETCH_VERSION = 11
/** The default of kafkajs's `heartbeatInterval`. */
const HEARTBEAT_MS = 3000
const WAIT_MS_MIN = 20
/** A client is refused at most once per partition in `REFUSAL_GAP_MS`. At most `REFUSALS_MAX` refusals are remembered. */
const REFUSAL_GAP_MS = 5000
const REFUSALS_MAX = 10_000

interface Member {
  /** Null if it is not known. */
  assigned: NamedPartitions | null
  heartbeatDueMs: number
  /** The connection of its fetches. */
  fetcher: Client | null
}

export class Members {
  /** By the name of their client, then by the connection that they use for group requests. */
  readonly #members = new Map<string, Map<Client, Member>>()
  /** The member that fetches on each connection; null after a refusal. */
  readonly #fetching = new WeakMap<Client, Member | null>()
  /** When each client and partition was last refused, oldest first. */
  readonly #refusedMs = new Map<string, number>()

  /** Wraps the forwarder of Fetch, SyncGroup or Heartbeat to keep track of members. Other forwarders are returned unchanged. */
  around(api: string, forward: Forwarder): Forwarder {
    if (api === 'Fetch') return (request, call, client) => this.#fetch(request, call, client, forward)
    if (api !== 'SyncGroup' && api !== 'Heartbeat') return forward
    return async (request, call, client) => {
      const response = (await forward(request, call, client)) as SyncGroupResponse | HeartbeatResponse
      if ((response.errorCode ?? KafkaError.NONE) !== KafkaError.NONE || !isMeant(call, client) || client.signal.aborted) return response
      const member = this.#memberOn(client, call)
      if ('assignment' in response) member.assigned = partitionsOf(response.assignment)
      else member.heartbeatDueMs = call.broker.env.clock.monotonic() + HEARTBEAT_MS
      return response
    }
  }

  #memberOn(client: Client, call: Call): Member {
    const name = nameOf(call.context)
    const named = this.#members.get(name) ?? new Map<Client, Member>()
    if (!named.has(client)) {
      this.#members.set(name, named.set(client, { assigned: null, heartbeatDueMs: call.broker.env.clock.monotonic(), fetcher: null }))
      client.isMember = true
      client.signal.addEventListener('abort', () => named.delete(client) && named.size === 0 && this.#members.delete(name))
    }
    return named.get(client)!
  }

  #fetch(request: FetchRequest, call: Call, client: Client, forward: Forwarder): Promise<unknown> {
    // Clients other than kafkajs begin each connection with ApiVersions.
    if (call.context.apiVersion !== KAFKAJS_FETCH_VERSION || client.isFirst || !isMeant(call, client))
      return forward(request as never, call, client)
    const wasRefused = this.#fetching.has(client)
    const member = this.#fetching.get(client) ?? this.#pair(request, call, client)
    this.#fetching.set(client, member)
    if (member === null)
      return wasRefused || !this.#mayRefuse(request, call)
        ? forward(request as never, call, client)
        : Promise.resolve(refusedFetch(request))
    // kafkajs sends heartbeats only between fetches, and crashes if one is due when it loses its only node. So the fetch's wait is
    // shortened, and no heartbeat stays due for long.
    const dueInMs = Math.ceil(Math.abs(member.heartbeatDueMs - call.broker.env.clock.monotonic()))
    return forward({ ...request, maxWaitMs: Math.min(request.maxWaitMs, Math.max(WAIT_MS_MIN, dueInMs)) } as never, call, client)
  }

  /** Limits refusals, because a client other than kafkajs may open a new connection after each one, and must get through. */
  #mayRefuse({ topics: [first] }: FetchRequest, { broker, context }: Call): boolean {
    const nowMs = broker.env.clock.monotonic()
    for (const [key, atMs] of this.#refusedMs) {
      if (nowMs - atMs < REFUSAL_GAP_MS && this.#refusedMs.size < REFUSALS_MAX) break
      this.#refusedMs.delete(key)
    }
    const key = hash('sha256', `${nameOf(context)} ${first?.topic} ${first?.partitions[0]?.partition}`)
    if (this.#refusedMs.has(key)) return false
    this.#refusedMs.set(key, nowMs)
    return true
  }

  /** Finds the member whose fetches these are. Null if it has joined at another broker. */
  #pair({ topics: [first] }: FetchRequest, { context }: Call, client: Client): Member | null {
    const isFetched = ({ topic, partitions }: NamedPartitions[number]): boolean =>
      topic === first?.topic && partitions.includes(first.partitions[0]?.partition ?? -1)
    for (const member of this.#members.get(nameOf(context))?.values() ?? []) {
      if (member.fetcher?.signal.aborted === false || member.assigned?.some(isFetched) === false) continue
      member.fetcher = client
      return member
    }
    return null
  }
}

/**
 * Whether the client needs this tracking: it may be kafkajs, and does not use `one.address`, behind which heartbeats reach the next front
 * by themselves.
 */
function isMeant({ context }: Call, client: Client): boolean {
  return !client.hasOneAddress && quirks.rejoinsToMove(context)
}

function partitionsOf(assignment: Uint8Array): NamedPartitions | null {
  if (assignment.length === 0) return []
  try {
    return decodeAssignment(assignment).assignedPartitions
  } catch (error) {
    if (error instanceof ProtocolError) return null
    throw error
  }
}
