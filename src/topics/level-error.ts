/** Refuses configs that the previous release would misread, as long as the cluster can still be rolled back to it. */
import { KafkaError } from '../../protocol/errors.ts'
import { columnsLevel } from '../../storage/journal/cluster-changes.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { HINTS, areOldHints } from '../../storage/values/json-forms/hints.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'
import { FIELD_NAMES } from './topic-configs.ts'

export function levelError({ level }: Pick<JournalState, 'level'>, configs: Readonly<Record<string, string>>): TopicError | null {
  const hasNames = (configs[FIELD_NAMES] ?? '').trim() !== ''
  if (level >= columnsLevel || (!hasNames && areOldHints(configs[HINTS] ?? ''))) return null
  const needs = hasNames ? `${FIELD_NAMES} needs` : 'More than 100 type hints, or hints that release 0.11.0 does not know, need'
  return topicError(KafkaError.INVALID_CONFIG, `${needs} journal level ${columnsLevel}, but the cluster has level ${level}.`)
}
