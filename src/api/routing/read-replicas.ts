/** Sends a consumer with `client.rack` to a broker of that zone, as its preferred read replica (KIP-392). That broker forwards its fetches. */
import { quirks } from '../../server/client-quirks.ts'
import { replicasOf } from '../../topics/replicas.ts'
import type { PartitionFetch } from '../../fetch/partition-fetch.ts'
import type { RequestContext } from '../../server/handler.ts'
import type { Broker } from '../common/services.ts'

/** Redirects `reads` to a broker in the zone `rack`. Their `begin` must have been called. Has no effect on forwarded fetches. */
export function preferReplicas(reads: readonly PartitionFetch[], rack: string, broker: Broker, context: RequestContext): void {
  const { zones, leaders, topics, engine } = broker
  if (rack === '' || rack === zones.own || context.connection === null || !zones.isRouting) return
  const brokers = leaders.brokers()
  const self = brokers.find(({ incarnation }) => incarnation === engine.incarnation)
  const standIn = self === undefined ? self : zones.standIn(self, rack)
  if (standIn === self) return
  const able = [standIn!, ...zones.candidatesIn(rack)].filter(({ endpoints }) =>
    endpoints.some(({ name }) => name === context.endpoint.name),
  )
  for (const read of reads) {
    const { log, fetchOffset } = read
    // Offsets out of range are not redirected: clients trust that error only if it comes from the leader.
    if (log === null || read.finished || fetchOffset < log.logStartOffset || fetchOffset > log.highWatermark) continue
    const topic = topics.byId(read.topicId) ?? topics.byName(read.topic)
    const replicas = quirks.readsOnlyFromReplicas(context) ? replicasOf(topic!, self!.brokerId, brokers)(read.partition) : null
    const preferred = able.find(({ brokerId }) => replicas?.includes(brokerId) ?? true)
    if (preferred !== undefined) read.redirect(preferred.brokerId)
  }
}
