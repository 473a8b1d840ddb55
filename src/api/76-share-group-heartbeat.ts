/**
 * ShareGroupHeartbeat (key 76, version 1): members of share groups join, leave, and get their assignment (KIP-932). Each member gets all
 * partitions of its topics (ADR 7).
 */
import { errorMessage } from '../../protocol/errors.ts'
import { ShareGroupHeartbeat } from '../../protocol/messages/76-share-group-heartbeat.ts'
import type { ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse } from '../../protocol/messages/76-share-group-heartbeat.ts'
import { ownerOf } from '../quotas/shares.ts'
import type { ApiHandler } from './common/services.ts'

export const shareGroupHeartbeat: ApiHandler<ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse> = {
  api: ShareGroupHeartbeat,
  versions: [1, 1],

  async handle(request, broker, { clientId, clientHost, principal }) {
    const reply = await broker.groups.share.heartbeat({ ...request, clientId: clientId ?? '', clientHost }, ownerOf(principal))
    return { memberEpoch: 0, heartbeatIntervalMs: 0, ...reply }
  },

  onError: (_request, errorCode) => ({ errorCode, errorMessage: errorMessage(errorCode), memberEpoch: 0, heartbeatIntervalMs: 0 }),
}
