/** Explains to operators how the leaders are placed on the brokers, and why. */
import { SPREAD_FROM } from '../../../../storage/cluster/packing.ts'
import type { Packing } from '../../../../storage/cluster/packing.ts'
import type { Config } from '../../../config/settings.ts'
import { packsLeaders } from '../../../cost/saving.ts'
import type { Overview } from '../../../contract/cluster.ts'

const LIMITS = `${SPREAD_FROM.traffic / 2 ** 20} MiB/s or ${SPREAD_FROM.partitions} partitions`

function limitsAt(trafficMax: number): string {
  if (trafficMax === SPREAD_FROM.traffic) return LIMITS
  return `${(trafficMax / 2 ** 20).toFixed(2)} MiB/s (the rate that saturated a broker) or ${SPREAD_FROM.partitions} partitions`
}

export function placementOf(packing: Packing, config: Config): NonNullable<Overview['placement']> {
  if (!config['auto.leader.rebalance.enable']) return { mode: 'fixed', reason: 'auto.leader.rebalance.enable is false' }
  if (!packsLeaders(config)) return { mode: 'spread', reason: 'balanced by traffic and partitions' }
  switch (packing.kind) {
    case 'off':
      return {
        mode: 'spread',
        reason: `leaders cannot be packed onto one broker, because these brokers have different settings: ${packing.refusing.join(', ')}`,
      }
    case 'spread':
      return {
        mode: 'spread',
        reason: `the load is more than half of the limit for a single leader, which is ${limitsAt(packing.trafficMax)}`,
      }
    case 'gathering':
      return { mode: 'packing', reason: `leadership will move to broker ${packing.home.brokerId} if the load stays low` }
    case 'packed':
      return {
        mode: 'packed',
        reason: `broker ${packing.home.brokerId} leads all topics except pinned and split ones, to reduce object store writes; leaders are spread out again at ${LIMITS}, or if that broker is saturated`,
      }
  }
}
