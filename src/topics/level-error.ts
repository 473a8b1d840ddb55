/** Refuses configs that the previous release would misread, as long as the cluster can still be rolled back to it. */
import { KafkaError } from '../../protocol/errors.ts'
import { columnsLevel } from '../../storage/journal/cluster-changes.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { HINTS, areOldHints } from '../../storage/values/json-forms/hints.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'
import { FIELD_NAMES } from './topic-configs.ts'

type Configs = Readonly<Record<string, string>>

export function levelError({ level }: Pick<JournalState, 'level'>, configs: Configs): TopicError | null {
  const needs = level >= columnsLevel ? null : needOf(configs)
  if (needs === null) return null
  return topicError(KafkaError.INVALID_CONFIG, `${needs} journal level ${columnsLevel}, but the cluster has level ${level}.`)
}

function needOf(configs: Configs): string | null {
  if ((configs[FIELD_NAMES] ?? '').trim() !== '') return `${FIELD_NAMES} needs`
  if (configs['bayou.value.columns'] === 'fixed') return 'bayou.value.columns=fixed needs'
  if (configs['bayou.value.validate'] === 'columns') return 'bayou.value.validate=columns needs'
  return areOldHints(configs[HINTS] ?? '') ? null : 'More than 100 type hints, or hints that release 0.11.0 does not know, need'
}
