/** Carries the calls of `storage/engine/shard-network.ts` between brokers. */
import { defineApi } from '../../protocol/schema/api.ts'
import { bytes, struct } from '../../protocol/schema/field.ts'
import type { ShardRequest, ShardResponse } from '../../storage/engine/shard-network.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Peers } from './peers.ts'

export const CallShard = defineApi({
  key: 1007,
  name: 'CallShard',
  versions: [0, 0],
  flexible: Infinity,
  request: struct({ json: bytes }),
  response: struct({ json: bytes }),
})

/** A call may wait for the data files of all shards. The calls to a dead broker end sooner, when it is fenced. */
const TIMEOUT_MS = 180_000

/** Each name has a connection of its own, because calls wait for calls of other names. Rejects with PeerError. */
export async function callShard(peers: Pick<Peers, 'send'>, to: Incarnation, request: ShardRequest): Promise<ShardResponse> {
  return decodeCall(await peers.send(to, CallShard, 0, encodeCall(request), TIMEOUT_MS, request.name)) as ShardResponse
}

/** Returns a request or response of `CallShard`. */
export function encodeCall(message: ShardRequest | ShardResponse): { json: Uint8Array } {
  return { json: Buffer.from(JSON.stringify(message)) }
}

/** Throws SyntaxError if the message is malformed. */
export function decodeCall({ json }: { readonly json: Uint8Array }): unknown {
  return JSON.parse(new TextDecoder().decode(json))
}
