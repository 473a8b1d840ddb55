/** Compares a scene with the same scene on the last release. The functions are pure. */
import type { Result } from './play.ts'

export type Figure = 'errors' | 'pauseSeconds'

/** A difference that a decision has accepted. */
export interface Accepted {
  readonly scenes: readonly string[]
  readonly kind: string
  readonly figures: readonly Figure[]
  readonly reason: string
}

export const accepted: readonly Accepted[] = []

export interface Difference {
  readonly text: string
  /** Absent for a regression. */
  readonly reason?: string
}

/** The most that is no worse than a figure of the last release. Clients find a change at their next retry or heartbeat. */
const bounds: Readonly<Record<Figure, (last: number) => number>> = {
  errors: last => last,
  pauseSeconds: last => last + Math.max(1, 0.15 * last),
}
const names: Readonly<Record<Figure, string>> = { errors: 'errors', pauseSeconds: 'pause' }

/**
 * Returns the figures in which the best run of the current code is worse than the worst run of the last release. So the noise of a scene is
 * the spread of its own runs, and further runs can only take differences away.
 */
export function differencesOf(scene: string, current: readonly Result[], last: readonly Result[], known = accepted): Difference[] {
  const [ours, theirs] = [current.filter(run => run.isAsPlanned), last.filter(run => run.isAsPlanned)]
  if (ours.length === 0 || theirs.length === 0) {
    return [{ text: `not compared, since no run of the ${ours.length === 0 ? 'current code' : 'last release'} went as planned` }]
  }
  const listed = (values: readonly number[]): string => values.map(value => Number(value.toFixed(1))).join(', ')
  return Object.keys(ours[0]!.figures).flatMap(kind =>
    (['errors', 'pauseSeconds'] as const).flatMap(figure => {
      const valuesOf = (runs: readonly Result[]): number[] => runs.map(({ figures }) => figures[kind]?.[figure] ?? 0)
      const [now, before] = [valuesOf(ours), valuesOf(theirs)]
      if (Math.min(...now) <= bounds[figure](Math.max(...before))) return []
      const text = `${names[figure]} of ${kind}: ${listed(now)} against ${listed(before)}`
      const entry = known.find(one => one.scenes.includes(scene) && one.kind === kind && one.figures.includes(figure))
      return entry === undefined ? { text } : { text, reason: entry.reason }
    }),
  )
}

export const isRegression = ({ reason }: Difference): boolean => reason === undefined
