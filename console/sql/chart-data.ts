/** The columns of a result as the values of a chart. */
import { isNumberType, valueText } from '../../src/contract/sql-text.ts'
import type { SqlResult } from '../../src/contract/sql.ts'
import type { Line } from '../ui/chart.tsx'

export type Scale = 'time' | 'number' | 'category'

/** Positions of columns. */
export interface Axes {
  readonly x: number
  readonly y: number
  /** Each of its values has a line, or a bar of its own; -1 for none. */
  readonly split: number
}

const splitsTriedMax = 8

export function scaleOf(type: string): Scale {
  return isNumberType(type) ? 'number' : /^(DATE|TIMESTAMP[\w ]*)$/.test(type) ? 'time' : 'category'
}

/** Returns null if no column has numbers. */
export function firstAxes(result: SqlResult): Axes | null {
  const scales = result.columns.map(({ type }) => scaleOf(type))
  const y = scales.lastIndexOf('number')
  if (y === -1) return null
  const x = scales.includes('time') ? scales.indexOf('time') : Math.max(0, scales.indexOf('category'))
  const splits = [-1, ...scales.flatMap((scale, at) => (at !== x && scale === 'category' ? [at] : [])).slice(0, splitsTriedMax)]
  return { x, y, split: splits.find(split => !hasRepeats(result, { x, y, split })) ?? -1 }
}

/** Whether several rows have the same place in the chart. Rows that it leaves out do not count. */
export function hasRepeats({ columns, rows }: SqlResult, { x, split }: Axes): boolean {
  const scale = scaleOf(columns[x]!.type)
  const places = new Set<string>()
  return rows.some(row => {
    const at = scale === 'category' ? labelOf(row[x]) : positionOf(scale, row[x])
    return at !== null && places.size === places.add(JSON.stringify([at, row[split]])).size
  })
}

export function labelOf(value: unknown): string {
  return value === null ? 'NULL' : valueText(value).slice(0, 200)
}

/** Null for NULL, NaN and infinity. */
export function numberOf(value: unknown): number | null {
  return value !== null && Number.isFinite(Number(value)) ? Number(value) : null
}

/** The place on the x axis of a line chart. A time has Unix seconds, and counts as UTC without a zone. */
function positionOf(scale: Scale, value: unknown): number | null {
  if (scale !== 'time') return numberOf(value)
  const text = labelOf(value).replace(' ', 'T')
  return /^\d{4}-/.test(text) ? numberOf(Date.parse(/T[\d:.]+$/.test(text) ? `${text}Z` : text) / 1000) : null
}

const [hour, day] = [3600, 86_400]
/** Year, quarter, month, week and day in seconds, each with how much its length varies. */
const calendarSteps = [
  [365.25 * day, day],
  [91.3125 * day, 3 * day],
  [30.4375 * day, 3 * day],
  [7 * day, hour],
  [day, hour],
] as const

/** Returns the step of positions that rows were grouped by, such as a day. Null if they are irregular. `xs` are distinct and ascend. */
function stepOf(xs: readonly number[], scale: Scale): number | null {
  const distances = xs.slice(1).map((x, at) => x - xs[at]!)
  const least = distances.reduce((a, b) => Math.min(a, b), Infinity)
  const fits = (step: number, slack = 0): boolean =>
    distances.every(distance => Math.abs(distance - Math.max(1, Math.round(distance / step)) * step) <= slack)
  const own = Number.isInteger(least) ? [least] : []
  if (scale !== 'time') return own.find(step => fits(step)) ?? null
  return calendarSteps.find(([step, slack]) => fits(step, slack))?.[0] ?? [...own, hour, 60].find(step => fits(step)) ?? null
}

/**
 * Returns the points in the order of x, for `linesMax` series from the one at `first`. Rows with the same x in one line stay points of
 * their own. A line has a gap at each step for which it has no row.
 */
export function linesOf(
  { columns, rows }: SqlResult,
  { x, y, split }: Axes,
  linesMax: number,
  first = 0,
): { xs: number[]; lines: Line[]; all: number } {
  const scale = scaleOf(columns[x]!.type)
  const points = rows.flatMap(row => {
    const at = positionOf(scale, row[x])
    return at === null ? [] : [{ at, value: numberOf(row[y]), label: split === -1 ? columns[y]!.name : labelOf(row[split]) }]
  })
  const labels = [...new Set(points.map(({ label }) => label))]
  const lines = new Map(labels.slice(first, first + linesMax).map(label => [label, [] as (number | null)[]]))
  const positions = Map.groupBy(
    points.sort((a, b) => a.at - b.at),
    ({ at }) => at,
  )
  const step = stepOf([...positions.keys()], scale)
  const xs: number[] = []
  const add = (at: number): void => {
    if (step !== null && at !== xs.at(-1)) for (const values of lines.values()) values[xs.length] = null
    xs.push(at)
  }
  for (const [at, same] of positions) {
    if (step !== null && at - (xs.at(-1) ?? at) > 1.5 * step) add(xs.at(-1)! + step)
    const start = xs.length
    add(at)
    for (const [label, own] of Map.groupBy(same, point => point.label)) {
      const values = lines.get(label)
      if (values === undefined) continue
      while (xs.length < start + own.length) add(at)
      for (const [rank, { value }] of own.entries()) values[start + rank] = value
    }
  }
  return { xs, lines: Array.from(lines, ([label, values]) => ({ label, values: xs.map((_, at) => values[at]) })), all: labels.length }
}
