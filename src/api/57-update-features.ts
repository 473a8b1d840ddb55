// UpdateFeatures (57), v0–2 (KIP-584, KIP-778).
// The level of the journal can be raised. Each release fixes the levels of the other features (src/api/common/features.ts): a request for the
// current level succeeds, and every other one is refused with the reason. One refusal applies to all features of the request, in every version.
import { KafkaError } from '../../protocol/errors.ts'
import { UpdateFeatures } from '../../protocol/messages/57-update-features.ts'
import type { UpdateFeaturesRequest, UpdateFeaturesResponse } from '../../protocol/messages/57-update-features.ts'
import type { JournalProposal } from '../../storage/journal/journal.ts'
import { brokerBelow, raisesTo } from '../../storage/journal/levels.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { appendChange, givenUp } from '../metadata/change.ts'
import { auditedClient } from '../security/audit-log.ts'
import { featuresAt, journalFeature } from './common/features.ts'
import type { ApiHandler } from './common/services.ts'

type Update = UpdateFeaturesRequest['featureUpdates'][number]

const UPGRADE = 1
const UNSAFE_DOWNGRADE = 3
/** From this version on the response has no results for single features (KIP-1022). */
const NO_RESULTS_SINCE = 2

export const updateFeatures: ApiHandler<UpdateFeaturesRequest, UpdateFeaturesResponse> = {
  api: UpdateFeatures,
  versions: [0, 2],

  async handle({ featureUpdates, validateOnly, timeoutMs }, broker, context) {
    const { apiVersion } = context
    const level = validateOnly ? 0 : (featureUpdates.find(({ feature }) => feature === journalFeature)?.maxVersionLevel ?? 0)
    const propose = (state: JournalState): JournalProposal<string> => {
      const [reason] = featureUpdates.flatMap(update => refusalOf(update, apiVersion, state) ?? [])
      return reason === undefined ? raisesTo(state, level) : { kind: 'refused', reason }
    }
    const outcome = await appendChange(broker.journal, broker.env.clock, propose, timeoutMs)
    if (outcome.kind === 'refused') {
      const errorMessage = `The update failed for all features since the following feature had an error: ${outcome.reason}`
      return { errorCode: KafkaError.INVALID_UPDATE_VERSION, errorMessage, results: [] }
    }
    if (outcome.kind !== 'appended') return { errorCode: KafkaError.REQUEST_TIMED_OUT, errorMessage: givenUp(outcome), results: [] }
    if (outcome.changes.length > 0)
      broker.loggers.of('audit').info({ ...auditedClient(context), journalLevel: level }, 'journal level raised')
    const results = featureUpdates.map(({ feature }) => ({ feature, errorCode: KafkaError.NONE, errorMessage: null }))
    return { errorMessage: null, results: apiVersion < NO_RESULTS_SINCE ? results : [] }
  },

  onError: (_request, errorCode) => ({ errorCode, errorMessage: null, results: [] }),
}

function refusalOf({ feature, maxVersionLevel: level, upgradeType }: Update, apiVersion: number, state: JournalState): string | null {
  const refused = (reason: string): string => `Invalid update version ${level} for feature ${feature}. ${reason}`
  if (apiVersion > 0 && !(upgradeType >= UPGRADE && upgradeType <= UNSAFE_DOWNGRADE)) {
    return refused('The controller does not support the given upgrade type.')
  }
  if (level < 0) return refused('A feature version cannot be less than 0.')
  const known = featuresAt(state.level).find(({ name }) => name === feature)
  if (known === undefined) return refused('This broker does not support this feature.')
  if (level < known.min || level > known.max) return refused(`This broker only supports versions ${known.min} to ${known.max}.`)
  if (level === known.finalized) return null
  if (feature !== journalFeature) return refused(`The level is fixed at ${known.finalized} by this release.`)
  if (level < known.finalized) return refused(`The level is ${known.finalized}, and never falls.`)
  const old = brokerBelow(state, level)
  return old === undefined ? null : refused(`Broker ${old.brokerId} runs ${old.host['release']}. Upgrade or stop it first.`)
}
