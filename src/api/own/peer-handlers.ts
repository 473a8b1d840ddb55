/** The handlers of requests that only brokers can send (ADR 29). For clients their keys are unknown, and ApiVersions does not list them. */
import type { RequestOf, ResponseOf } from '../../../protocol/schema/api.ts'
import type { ShardRequest } from '../../../storage/shard/shard-network.ts'
import { RefreshLinkedOffsets, StoreLinkedOffsets, storeLinkedOffsets } from '../../link/group-calls.ts'
import { NotifyFenced } from '../../peers/fence-notice.ts'
import { OfferMove, decodeEntries, offerOf } from '../../peers/offer-move.ts'
import { CallShard, decodeCall, encodeCall } from '../../peers/shard-calls.ts'
import type { RegisteredHandler } from '../../server/dispatch.ts'
import { claimState, storeState } from '../../share/claims.ts'
import { ClaimShareState, ResumeDeadLetters, StoreShareState } from '../../share/peer-requests.ts'
import { AdmitWrites, DeliverMarkers } from '../../transactions/peer-requests.ts'
import { admitWrites, sameForAll } from '../../transactions/remote-admission.ts'
import { receiveMarkers } from '../../transactions/remote-markers.ts'
import type { ApiHandler } from '../common/services.ts'

type HandlerOf<A> = ApiHandler<RequestOf<A>, ResponseOf<A>>

const admit: HandlerOf<typeof AdmitWrites> = {
  api: AdmitWrites,
  versions: [0, 1],
  handle: (request, broker) => admitWrites(broker, request),
  onError: sameForAll,
}

const markers: HandlerOf<typeof DeliverMarkers> = {
  api: DeliverMarkers,
  versions: [1, 1],
  handle: (request, broker) => receiveMarkers(broker, request),
}

const claim: HandlerOf<typeof ClaimShareState> = {
  api: ClaimShareState,
  versions: [0, 1],
  handle: (request, broker) => claimState(broker, request),
}

const store: HandlerOf<typeof StoreShareState> = {
  api: StoreShareState,
  versions: [0, 0],
  handle: async (request, broker) => ({ errorCode: await storeState(broker, request) }),
}

const resume: HandlerOf<typeof ResumeDeadLetters> = {
  api: ResumeDeadLetters,
  versions: [0, 0],
  async handle({ journalVersion, groupId, places }, { journal, leaders, shareLeader }) {
    if (journal.state.version < journalVersion) await leaders.refresh()
    await shareLeader.resumeDeadLetters(groupId, places)
    return {}
  },
}

const offer: HandlerOf<typeof OfferMove> = {
  api: OfferMove,
  versions: [0, 0],
  handle(request, { engine }) {
    engine.offers.receive(offerOf(request))
    return {}
  },
}

const fenced: HandlerOf<typeof NotifyFenced> = {
  api: NotifyFenced,
  versions: [0, 0],
  handle({ entries }, { engine, journal }) {
    // With these journal entries, this broker's last responses can name the new leaders, unless it has missed earlier entries.
    journal.adopt(decodeEntries(entries))
    engine.reportFenced()
    return {}
  },
}

const shard: HandlerOf<typeof CallShard> = {
  api: CallShard,
  versions: [0, 0],
  handle: async (request, { engine }) => encodeCall(await engine.shardNetwork.receive(decodeCall(request) as ShardRequest)),
  onError: (_request, errorCode) => encodeCall({ error: `its leader has failed with error code ${errorCode}` }),
}

const refreshLinked: HandlerOf<typeof RefreshLinkedOffsets> = {
  api: RefreshLinkedOffsets,
  versions: [0, 0],
  async handle({ groupId, topics }, { links }) {
    await links.copyOffsetsHere(groupId, topics)
    return {}
  },
}

const storeLinked: HandlerOf<typeof StoreLinkedOffsets> = {
  api: StoreLinkedOffsets,
  versions: [0, 0],
  handle: (request, broker) => storeLinkedOffsets(broker, request),
}

export const peerHandlers: readonly RegisteredHandler[] = [
  admit,
  markers,
  claim,
  store,
  resume,
  offer,
  fenced,
  shard,
  refreshLinked,
  storeLinked,
].map(handler => ({
  ...handler,
  isForBrokers: true,
}))
