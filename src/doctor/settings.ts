/** Checks whether the brokers agree on the settings that topics inherit from their leader, and whether an upgrade is finished. */
import { clusterLevel } from '../../storage/journal/cluster-changes.ts'
import { brokerBelow } from '../../storage/journal/levels.ts'
import type { ClusterState } from '../../storage/journal/cluster-state.ts'
import { disagreementsIn } from '../topics/inherited-settings.ts'
import type { Finding } from './finding.ts'

export function checkSettings(state: ClusterState): Finding[] {
  return disagreementsIn(state).map(({ setting, values }) => ({
    id: 'cluster.settings',
    severity: 'warning',
    subject: `setting ${setting}`,
    message: `The value differs between brokers: ${values}. Topics inherit this setting from their leader, so it can change with every leader change or failover.`,
    advice: 'Use the same value on all brokers, or set the corresponding config on each topic.',
  }))
}

export function checkLevel(state: ClusterState): Finding[] {
  if (state.level >= clusterLevel) return []
  const old = brokerBelow(state, clusterLevel)
  const message = `The journal has level ${state.level}, so a rollback is still possible, and tables lack the features of level ${clusterLevel}.`
  const when = old === undefined ? 'When you no longer need a rollback' : `Upgrade broker ${old.brokerId}. When all brokers are upgraded`
  return [{ id: 'cluster.level', severity: 'info', subject: 'cluster', message, advice: `${when}, run bayou cluster upgrade.` }]
}
