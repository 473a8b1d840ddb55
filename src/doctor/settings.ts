/** Checks whether the brokers agree on the settings that topics inherit from their leader. */
import type { ClusterState } from '../../storage/journal/cluster-state.ts'
import { disagreementsIn } from '../topics/inherited-settings.ts'
import type { Finding } from './finding.ts'

export function checkSettings(state: ClusterState): Finding[] {
  return disagreementsIn(state).map(({ setting, values }) => ({
    id: 'cluster.settings',
    severity: 'warning',
    subject: `setting ${setting}`,
    message: `The brokers disagree: it is ${values}. Topics inherit it from their leader, so it can change with each move or failover.`,
    advice: 'Give all brokers the same value, or set the config on the topics.',
  }))
}
