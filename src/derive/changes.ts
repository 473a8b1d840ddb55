/** Changes the definition of a derived topic in the journal. */
import { withDerivation } from '../../storage/journal/derivations.ts'
import type { Derivation } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Broker } from '../api/common/services.ts'
import { appendChange, givenUp } from '../metadata/change.ts'
import { ApiError } from '../contract/api-error.ts'

/** Returns the new definition, null to make the topic an ordinary one, `current` to change nothing, or an ApiError to refuse. */
export type Change = (current: Derivation, state: JournalState) => Derivation | null | ApiError

/** Returns the definition of a topic, or why it has none. */
export function derivationIn(state: JournalState, topic: TopicRecord): Derivation | ApiError {
  const current = state.topics.get(topic.id)
  const obstacle = obstacleTo('alterDerivation', current ?? topic, state)
  if (obstacle === null && current !== undefined) return current.derivation!
  return new ApiError(404, 'NO_SUCH_DERIVED_TOPIC', `topic ${topic.name}: ${obstacle?.reason ?? 'it does not exist'}`, obstacle?.hint)
}

/** Returns the topic after the change. Throws ApiError. */
export async function changeDerivation(
  { journal, env, engine, announcer }: Broker,
  topic: TopicRecord,
  change: Change,
): Promise<TopicRecord> {
  const outcome = await appendChange(journal, env.clock, state => {
    const current = derivationIn(state, topic)
    if (current instanceof ApiError) return { kind: 'refused' as const, reason: current }
    const next = change(current, state)
    if (next instanceof ApiError || next === current) return { kind: 'refused' as const, reason: next instanceof ApiError ? next : null }
    return [{ type: 'derivation-set', id: topic.id, ...(next !== null && { derivation: { ...next, revision: current.revision + 1 } }) }]
  })
  if (outcome.kind === 'aborted' || outcome.kind === 'unknown') throw new ApiError(503, 'REQUEST_TIMED_OUT', givenUp(outcome))
  if (outcome.kind === 'refused' && outcome.reason !== null) throw outcome.reason
  engine.syncTopics()
  await announcer.announce([])
  return journal.state.topics.get(topic.id) ?? withDerivation(topic, undefined)
}

export function inState(derivation: Derivation, state: 'running' | 'paused'): Derivation {
  const { reason: _, failedRecord: _record, ...others } = derivation
  return { ...others, state }
}
