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

export const noErrors: Target = {
  what: 'errors',
  measure: ({ figures }) => [Object.values(figures).reduce((sum, { errors }) => sum + errors, 0), 0],
}

export const pauseAtMost = (seconds: number): Target => ({ what: 'longest pause', measure: result => [pauseOf(result), seconds] })

export const pauseNear = (baseline: string): Target => ({
  what: `pause, 1.5 × ${baseline}`,
  baseline,
  measure: (result, other) => [pauseOf(result), 1.5 * pauseOf(other)],
})

export const pauseNearStore: Target = {
  what: 'pause, plain S3 writer + 10 s',
  measure: result => [pauseOf(result), result.measures.storePauseSeconds! + 10],
}

export const spreadsSoon: Target = { what: 'seconds until spread', measure: ({ measures }) => [measures.spreadSeconds ?? Infinity, 30] }
