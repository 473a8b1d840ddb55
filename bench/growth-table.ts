/** The table of a report that shows what ten times as many topics, partitions, connections, groups or files cost. */
import { growths } from './cases/growth.ts'
import type { Report } from './results.ts'
import { round } from './stats.ts'
import { Run } from './target-table.ts'

const figures = { cpuCores: 'cores', rssPeakMb: 'memory, MB', putsPerSecond: 'PUTs a second', p50Ms: 'p50, ms', p99Ms: 'p99, ms' }

/** Returns null if the run has none of these cases. */
export function renderGrowth(report: Report): string | null {
  const run = new Run(report, 'minio')
  const rows = growths.flatMap(({ name, usual }) => {
    const counts = [usual, 10 * usual]
    const valuesOf = (key: string): (number | undefined)[] => counts.map(count => run.get(`growth-${name}-${count}`, key))
    if (valuesOf('cpuCores').includes(undefined)) return []
    const cells = Object.keys(figures).map(key =>
      valuesOf(key)
        .map(value => round(value))
        .join(' → '),
    )
    return [`| ${counts.map(count => count.toLocaleString('en-US')).join(' → ')} ${name} | ${cells.join(' | ')} |`]
  })
  const titles = Object.values(figures)
  return rows.length === 0 ? null : [`| | ${titles.join(' | ')} |`, `|---|${'--:|'.repeat(titles.length)}`, ...rows].join('\n')
}
