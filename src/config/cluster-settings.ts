/** Settings that matter only if several brokers share a store. */
import { flag, integer, kafka, optionalAddress } from './setting.ts'
import { zoneSettings } from './zone-settings.ts'

/** Exported separately, because each listener can override this setting. */
export const oneAddressSetting = {
  'one.address': optionalAddress(
    'none',
    'none',
    'Address of a load balancer, Kubernetes Service or port-forward that reaches any broker. Clients see a single broker at this address, and brokers forward their requests to the leaders. Applies to every listener except inter.broker.listener.name, unless that is the only listener. To set it per listener, use listener.name.<name>.one.address.',
  ),
}

export const clusterSettings = {
  ...oneAddressSetting,
  'broker.heartbeat.interval.ms': kafka(
    integer(
      2000,
      10,
      600_000,
      'Interval between broker heartbeats, in milliseconds. Each is one write to the object store. A single-broker cluster writes none.',
    ),
  ),
  'broker.session.timeout.ms': kafka(
    integer(
      9000,
      30,
      3_600_000,
      "Failover timeout: other brokers take over this broker's topics within this many milliseconds of its last heartbeat. Must be at least three heartbeat intervals.",
    ),
  ),
  'auto.leader.rebalance.enable': kafka(
    flag(
      true,
      'Whether this broker moves topic leadership to brokers with less traffic or fewer partitions. See also leader.packing.enable.',
    ),
  ),
  'leader.packing.enable': flag(
    true,
    'Whether one broker leads all topics while the load is small, so that the cluster pays for one write-ahead log. A failure of that broker then pauses all clients. Applies only with cost.budget.dollars or lane.interval.ms, as in the profiles balanced and low-cost.',
  ),
  'leader.imbalance.check.interval.seconds': kafka(
    integer(30, 1, 86_400, 'Interval between leader balance checks, in seconds. A check also runs when a broker joins.'),
  ),
  ...zoneSettings,
}
