/** Raises the level of the journal. */
import { UpdateFeatures } from '../../../../protocol/messages/57-update-features.ts'
import { clusterLevel } from '../../../../storage/journal/cluster-changes.ts'
import { journalFeature } from '../../../api/common/features.ts'
import { TIMEOUT_MS, ask, check } from '../../../calls/calls.ts'
import type { Operations } from '../../../calls/context.ts'

export const upgradeOperations: Operations<'POST /cluster/upgrade'> = {
  async 'POST /cluster/upgrade'(_, context) {
    const featureUpdates = [{ feature: journalFeature, maxVersionLevel: clusterLevel }]
    check(await ask(context, UpdateFeatures, 0, { timeoutMs: TIMEOUT_MS, featureUpdates }), 'the cluster')
    return { level: clusterLevel }
  },
}
