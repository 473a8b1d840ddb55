/** Checks whether the brokers agree on the settings that topics inherit from their leader. */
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
