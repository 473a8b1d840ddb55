/** The table of docs/PERFORMANCE.md that has a row for each kind of JSON. */
import { kindTitles, kinds } from './json-kinds.ts'
import { repeatedRun } from './published-figures.ts'
import type { Report } from './results.ts'
import { round } from './stats.ts'

const heads = ['Into the table, MB/s', 'Over Kafka', 'Replay, MB/s', 'Over Kafka', 'CPU s/GB: in', 'merge', 'replay', 'Also as bytes, %']

/** Returns null if the run has no kind. */
export function renderKinds(report: Report): string | null {
  const run = repeatedRun(report, 'minio')
  const rows = kinds.flatMap(kind => {
    const name = `kinds-${kind}`
    const rates = ['megabytesPerSecond', 'replayMegabytesPerSecond'].flatMap(key => [
      run.get(name, key),
      run.ratios(name, key, 'kafka')?.median,
    ])
    const costs = ['cpuSecondsPerGb', 'mergeSecondsPerGb', 'replaySecondsPerGb', 'asBytesPercent'].map(key => run.get(name, key))
    return rates[0] === undefined ? [] : [`| ${kindTitles[kind]} | ${[...rates, ...costs].map(round).join(' | ')} |`]
  })
  return rows.length === 0 ? null : [`| Messages | ${heads.join(' | ')} |`, `|---|${'--:|'.repeat(heads.length)}`, ...rows].join('\n')
}
