/** The request with which a broker asks another one for a report of `reports.ts` (docs/internals/FORMATS.md, "Requests between brokers"). */
import { defineApi } from '../../../../protocol/schema/api.ts'
import { bytes, string, struct } from '../../../../protocol/schema/field.ts'
import type { Incarnation } from '../../../../storage/types.ts'
import type { Leaders } from '../../../cluster/leaders.ts'
import { unanswered } from '../../../peers/peer-connection.ts'
import type { Peers } from '../../../peers/peers.ts'
import type { StatusReport } from './status.ts'

/** A broker whose store is full is busy with retries, and without its answer no space is freed. */
const STATUS_TIMEOUT_MS = 5000

export const AskReport = defineApi({
  key: 1010,
  name: 'AskReport',
  versions: [0, 0],
  flexible: Infinity,
  request: struct({ name: string, argument: string }),
  /** The JSON is `null` if the broker has no report of this name. */
  response: struct({ json: bytes }),
})

/** Returns null if the broker does not answer, or has no such report. */
export async function askPeer(peers: Peers, to: Incarnation, name: string, argument: string, timeoutMs: number): Promise<unknown> {
  const response = await peers.send(to, AskReport, 0, { name, argument }, timeoutMs, name).catch(unanswered)
  return response === null ? null : JSON.parse(new TextDecoder().decode(response.json))
}

/** A store that is almost full refuses only large writes, so a broker without producers may not know of it. */
export async function isFullForPeers(leaders: Leaders, peers: Peers, own: Incarnation): Promise<boolean> {
  const others = leaders.brokers().filter(({ incarnation }) => incarnation !== own)
  const reports = await Promise.all(others.map(({ incarnation }) => askPeer(peers, incarnation, 'status', '', STATUS_TIMEOUT_MS)))
  return reports.some(report => (report as StatusReport | null)?.isStoreFull === true)
}
