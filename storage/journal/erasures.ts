/**
 * The journal's record of running erasures (ADR 27). It holds the progress of each; what an erasure erases is in a separate object, its
 * order.
 */
import type { Incarnation, TopicId, Uuid } from '../types.ts'
import type { JsonFields } from './json-fields.ts'

/** The level from which brokers understand erasures, and clear their lanes for them. */
export const erasuresLevel = 5

/**
 * The steps, in order. `rows`: the rows are removed from the table. `history`: its earlier versions are deleted. `lanes`: brokers delete
 * what their lanes held until then.
 */
export const erasureSteps = ['rows', 'history', 'lanes'] as const
export type ErasureStep = (typeof erasureSteps)[number]

export interface ErasureProgress {
  readonly step: ErasureStep
  /** From `history` on: the first version of the table without the rows. */
  readonly tableVersion?: number
  /** The same for the current-state table. */
  readonly currentVersion?: number
  /** Set during the first step of an erasure that a restore has begun. Meanwhile the topic cannot be read. */
  readonly withholds?: true
  /** A human-readable reason why the step is blocked. */
  readonly waitsFor?: string
}

export interface RunningErasure extends ErasureProgress {
  readonly id: Uuid
  readonly topicId: TopicId
  /** The entry with which the step began, and the wall clock of its writer. */
  readonly stepVersion: number
  readonly stepMs: number
  /** In the step `lanes`: the incarnations whose lanes are not cleared yet. A retired incarnation counts as cleared. */
  readonly lanes: readonly Incarnation[]
}

export type ErasureChange =
  | { readonly type: 'erasure-begun'; readonly id: Uuid; readonly topicId: TopicId; readonly withholds?: true }
  /** Void unless the erasure is in the step that began with the entry `stepVersion`. The same holds for the next two. */
  | ({ readonly type: 'erasure-advanced'; readonly id: Uuid; readonly stepVersion: number } & ErasureProgress)
  | { readonly type: 'erasure-lane-cleared'; readonly id: Uuid; readonly stepVersion: number; readonly incarnation: Incarnation }
  | { readonly type: 'erasure-ended'; readonly id: Uuid; readonly stepVersion: number }

interface Moment {
  readonly version: number
  readonly atMs: number
  readonly incarnations: ReadonlyMap<Incarnation, unknown>
}

/** Whether a restore has brought back erased records of the topic that are not yet erased again. */
export function isWithheld({ erasures }: { readonly erasures: ReadonlyMap<Uuid, RunningErasure> }, topicId: TopicId): boolean {
  return erasures.size > 0 && erasures.values().some(erasure => erasure.withholds === true && erasure.topicId === topicId)
}

/** The erasure after a change: null if it has ended, and undefined if the change is void. */
export function erasureAfter(before: RunningErasure | undefined, change: ErasureChange, now: Moment): RunningErasure | null | undefined {
  const begins = { stepVersion: now.version, stepMs: now.atMs, lanes: [] }
  if (change.type === 'erasure-begun') {
    const { type: _, ...named } = change
    return before === undefined ? { ...named, step: 'rows', ...begins } : undefined
  }
  if (before?.stepVersion !== change.stepVersion) return undefined
  if (change.type === 'erasure-ended') return null
  if (change.type === 'erasure-lane-cleared') return { ...before, lanes: before.lanes.filter(one => one !== change.incarnation) }
  const { type: _, ...progress } = change
  const { topicId, stepMs, lanes } = before
  if (change.step === before.step) return { ...progress, topicId, stepMs, lanes }
  return { ...progress, topicId, ...begins, lanes: change.step === 'lanes' ? [...now.incarnations.keys()] : [] }
}

/** Returns null for a change of another kind. Throws StoreError. */
export function decodeErasureChange(type: string, fields: JsonFields): ErasureChange | null {
  const ofStep = () => ({ id: fields.string('id'), stepVersion: fields.count('stepVersion') })
  switch (type) {
    case 'erasure-begun':
      return { type, id: fields.string('id'), topicId: fields.topicId('topicId'), ...(fields.has('withholds') && { withholds: true }) }
    case 'erasure-advanced':
      return { type, ...ofStep(), ...decodeProgress(fields) }
    case 'erasure-lane-cleared':
      return { type, ...ofStep(), incarnation: fields.count('incarnation') }
    case 'erasure-ended':
      return { type, ...ofStep() }
    default:
      return null
  }
}

/** Throws StoreError. */
export function decodeErasure(fields: JsonFields): RunningErasure {
  return {
    id: fields.string('id'),
    topicId: fields.topicId('topicId'),
    stepVersion: fields.count('stepVersion'),
    stepMs: fields.count('stepMs'),
    lanes: fields.countList('lanes'),
    ...decodeProgress(fields),
  }
}

function decodeProgress(fields: JsonFields): ErasureProgress {
  return {
    step: fields.oneOf('step', erasureSteps),
    ...(fields.has('tableVersion') && { tableVersion: fields.count('tableVersion') }),
    ...(fields.has('currentVersion') && { currentVersion: fields.count('currentVersion') }),
    ...(fields.has('withholds') && { withholds: true }),
    ...(fields.has('waitsFor') && { waitsFor: fields.string('waitsFor') }),
  }
}
