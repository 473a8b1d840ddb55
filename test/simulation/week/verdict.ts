/** Decides whether the figures of a run are flat. Its first half is for settling, and its last quarter is compared with the third. */
import type { Period, Plan } from './periods.ts'
import type { Week } from './week.ts'

export interface Verdict {
  readonly kind: 'flat' | 'not flat' | 'failed' | 'none'
  readonly reasons: readonly string[]
}

/** A mean may grow by its `share` or by `noise`, whichever is more. Steady growth from zero is about 40 %. */
const limits: readonly { readonly figure: keyof Period; readonly share: number; readonly noise: number }[] = [
  { figure: 'backlogBytes', share: 0.1, noise: 0 },
  { figure: 'lagMs', share: 0.1, noise: 30_000 },
  { figure: 'files', share: 0.02, noise: 128 },
  { figure: 'storedBytes', share: 0.02, noise: 0 },
  { figure: 'memoryBytes', share: 0.03, noise: 5e6 },
]

export function verdictOf({ options, topics, problems }: Week, { periodMs, busyMs }: Plan, periods: readonly Period[]): Verdict {
  if (problems.length > 0) return { kind: 'failed', reasons: problems.slice(0, 5) }
  const retentionMs = topics[0]!.config.retention!.ms
  if (periodMs >= retentionMs || periods.length * periodMs < 4 * retentionMs)
    return { kind: 'none', reasons: ['the run must last four times the retention, in periods that are shorter than it'] }

  const settled = periods.slice(Math.floor(periods.length / 2))
  const count = Math.floor(settled.length / 2)
  const [earlier, later] = [settled.slice(0, count), settled.slice(-count)]
  const reasons = limits.flatMap(({ figure, share, noise }) => {
    const [from, to] = [meanOf(earlier, figure), meanOf(later, figure)]
    return to - from <= Math.max(share * from, noise) ? [] : `${figure} grows from ${from.toFixed(0)} to ${to.toFixed(0)}`
  })
  // A backlog also stops growing when retention deletes it.
  const retainedBytes = ((options.bytesPerSecond / options.compression) * (retentionMs / 1000) * busyMs) / periodMs
  if (meanOf(later, 'backlogBytes') > (2 / 3) * retainedBytes) reasons.push('most flushed files are not merged')
  return { kind: reasons.length === 0 ? 'flat' : 'not flat', reasons }
}

function meanOf(periods: readonly Period[], figure: keyof Period): number {
  return periods.reduce((sum, period) => sum + period[figure], 0) / periods.length
}
