/** Durations as users write them on the command line and in declarations. */

const unitMs = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Returns the milliseconds of a duration such as `15m`, and null for any other text. */
export function durationOf(text: string): number | null {
  const [, count, unit] = /^(\d{1,9})([smhd])$/.exec(text) ?? []
  return unit === undefined ? null : Number(count) * unitMs[unit as keyof typeof unitMs]
}

/** Uses the largest unit that needs no fraction. */
export function durationText(ms: number): string {
  const [unit, size] = Object.entries(unitMs).findLast(([, one]) => ms % one === 0) ?? ['ms', 1]
  return `${ms / size}${unit}`
}
