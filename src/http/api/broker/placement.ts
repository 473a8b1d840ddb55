/** Explains to operators how the leaders are placed on the brokers, and why. */
import { SPREAD_FROM } from '../../../../storage/cluster/packing.ts'
import type { Packing } from '../../../../storage/cluster/packing.ts'
import type { Config } from '../../../config/settings.ts'
import { packsLeaders } from '../../../cost/saving.ts'
import type { Overview } from '../contract/cluster.ts'

const LIMITS = `${SPREAD_FROM.traffic / 2 ** 20} MiB/s or ${SPREAD_FROM.partitions} partitions`

function limitsAt(trafficMax: number): string {
  if (trafficMax === SPREAD_FROM.traffic) return LIMITS
  return `${(trafficMax / 2 ** 20).toFixed(2)} MiB/s, which saturated a broker, or ${SPREAD_FROM.partitions} partitions`
}

export function placementOf(packing: Packing, config: Config): NonNullable<Overview['placement']> {
  if (!config['auto.leader.rebalance.enable']) return { mode: 'fixed', reason: 'auto.leader.rebalance.enable is false' }
  if (!packsLeaders(config)) return { mode: 'spread', reason: 'balanced by traffic and partitions' }
  switch (packing.kind) {
    case 'off':
      return { mode: 'spread', reason: `brokers with an earlier release or other settings do not pack: ${packing.refusing.join(', ')}` }
    case 'spread':
      return { mode: 'spread', reason: `the load is above half of ${limitsAt(packing.trafficMax)}` }
    case 'gathering':
      return { mode: 'packing', reason: `topics move to broker ${packing.home.brokerId} if the load stays small` }
    case 'packed':
      return {
        mode: 'packed',
        reason: `broker ${packing.home.brokerId} leads all but pinned and split topics, which saves writes; they spread from ${LIMITS} on, or if it is saturated`,
      }
  }
}
