// WriteTxnMarkers (27), v0–2.
// Ends open transactions of a producer in partitions without asking the coordinator. Administrators use it for transactions that hang
// (KIP-664). Coordinators use DeliverMarkers instead. When the response is sent, the markers are durable. From v2 on, a marker names
// the transaction version by whose rules the transaction ends (KIP-1228).
import { WriteTxnMarkers } from '../../protocol/messages/27-write-txn-markers.ts'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '../../protocol/messages/27-write-txn-markers.ts'
import { internalBundles } from '../../storage/journal/internal-bundles.ts'
import { EPOCH_BUMP_VERSION } from '../transactions/transaction.ts'
import { answerGroupsInSlices, answerInSlices } from './common/in-slices.ts'
import type { ApiHandler } from './common/services.ts'

export const writeTxnMarkers: ApiHandler<WriteTxnMarkersRequest, WriteTxnMarkersResponse> = {
  api: WriteTxnMarkers,
  versions: [0, 2],

  async handle({ markers }, broker) {
    const { clock } = broker.env
    const oldestEpoch = Math.min(...internalBundles(broker.journal.state.leaders).map(bundle => broker.leaders.of(bundle)?.epoch ?? -1))
    const answers = await answerInSlices(
      markers,
      clock,
      async ({ producerId, producerEpoch, coordinatorEpoch, transactionResult, ...marker }) => {
        const bumpsEpoch = marker.transactionVersion >= EPOCH_BUMP_VERSION
        const ending = { producerId, producerEpoch, coordinatorEpoch, committed: transactionResult, bumpsEpoch }
        // A partition that is named several times gets one marker.
        const written = new Map<string, Promise<number>>()
        const errorCodes = await answerGroupsInSlices(
          marker.topics,
          ({ partitionIndexes }) => partitionIndexes,
          clock,
          (partitionIndex, { name }) => {
            const key = `${partitionIndex}/${name}`
            return written.getOrInsertComputed(key, () => broker.transactions.writeMarker(name, partitionIndex, ending, oldestEpoch))
          },
        )
        const topics = marker.topics.map(({ name, partitionIndexes }, i) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex, j) => ({ partitionIndex, errorCode: errorCodes[i]![j]! })),
        }))
        return { producerId, topics }
      },
    )
    return { markers: answers }
  },

  onError({ markers }, errorCode) {
    return {
      markers: markers.map(({ producerId, topics }) => ({
        producerId,
        topics: topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, errorCode })),
        })),
      })),
    }
  },
}
