/** Reports the progress of erasures from the journal alone, which contains neither their keys nor their conditions. */
import type { RunningErasure } from '../../../../storage/journal/erasures.ts'
import { storedTopic } from '../../../../storage/journal/soft-deleted-topics.ts'
import type { JournalState } from '../../../../storage/journal/state.ts'
import type { ErasureUnderWay } from '../../../contract/background.ts'

/**
 * An erasure's step `lanes`, which waits until its records have left the write-ahead logs, usually takes a minute or two. After this time
 * it is reported as held up.
 */
const LANES_USUAL_MS = 180_000

export function holdUpOf({ waitsFor, lanes, stepMs }: RunningErasure, { incarnations }: JournalState, nowMs: number): string | null {
  if (waitsFor !== undefined) return waitsFor
  const brokers = new Set(lanes.flatMap(incarnation => incarnations.get(incarnation)?.brokerId ?? []))
  if (brokers.size === 0 || nowMs - stepMs < LANES_USUAL_MS) return null
  return `the write-ahead logs of brokers ${[...brokers].join(', ')} contain records that cannot be flushed yet, because of an open transaction or a suspended table`
}

/** Returns the running erasures, the oldest first. */
export function erasuresUnderWay(state: JournalState, nowMs: number): ErasureUnderWay[] {
  return Array.from(state.erasures.values(), erasure => ({
    id: erasure.id,
    topic: (storedTopic(state, erasure.topicId) ?? state.deletedTopics.get(erasure.topicId))?.name ?? null,
    step: erasure.step,
    stepSeconds: Math.max(0, nowMs - erasure.stepMs) / 1000,
    waitsFor: holdUpOf(erasure, state, nowMs),
  }))
}
