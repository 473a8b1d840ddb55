/** Bounds on pauses and errors. They depend on the speed of the machine, so they fail a run only on request. */
import type { Result } from './play.ts'

export interface Target {
  readonly what: string
  /** The scene that it is compared with. */
  readonly baseline?: string
  /** Returns the measured value and its upper bound. */
  measure(result: Result, baseline: Result): readonly [number, number]
}

function pauseOf({ figures }: Result, kinds = /./): number {
  return Math.max(...Object.entries(figures).map(([kind, { pauseSeconds }]) => (kinds.test(kind) ? pauseSeconds : 0)))
}

/** Any silent broker can hold or fail these (ADR 16). */
const HELD_BY_SILENCE = 'kafkajs transactional'

function errorsOf({ figures }: Result, except?: string): number {
  return Object.entries(figures).reduce((sum, [kind, { errors }]) => sum + (kind === except ? 0 : errors), 0)
}

export const noErrors: Target = { what: 'errors', measure: result => [errorsOf(result), 0] }

export const noErrorsInSilence: Target = { what: 'errors, without kafkajs txn', measure: result => [errorsOf(result, HELD_BY_SILENCE), 0] }

export const pauseInSilence = (seconds: number): Target => ({
  what: 'pause, without kafkajs txn',
  measure: result => [pauseOf(result, new RegExp(`^(?!${HELD_BY_SILENCE})`)), seconds],
})

export const inOrder = (kind: string): Target => ({
  what: `reordered by ${kind}`,
  measure: ({ figures }) => [figures[kind]!.reordered, 0],
})

/** `kinds` is a part of their names. */
export const pauseAtMost = (seconds: number, kinds = ''): Target => ({
  what: `longest pause ${kinds}`,
  measure: result => [pauseOf(result, new RegExp(kinds)), seconds],
})

/** Groups have a target of their own, because one session timeout in the baseline would excuse any pause of the producers. */
export const pausesNear = (baseline: string): Target[] =>
  Object.entries({ producers: /(?<!group)$/, groups: /group$/ }).map(([name, kinds]) => ({
    what: `pause of ${name}, 1.5 × spread`,
    baseline,
    measure: (result, other) => [pauseOf(result, kinds), 1.5 * pauseOf(other, kinds)],
  }))

export const spreadsSoon: Target = { what: 'seconds until spread', measure: ({ measures }) => [measures.spreadSeconds ?? Infinity, 30] }
