/** The tables of docs/PERFORMANCE.md that have a row for each kind of JSON, and for each kind of message with a schema. */
import { kindTitles, kinds } from './json-kinds.ts'
import { repeatedRun } from './published-figures.ts'
import type { Report } from './results.ts'
import { schemaKindTitles, schemaKinds } from './schema-kinds.ts'
import { round } from './stats.ts'

const besideKafka = ['Kafka, MB/s', 'Bayou / Kafka']
const heads = [
  'Into the table, MB/s',
  ...besideKafka,
  'Replay, MB/s',
  ...besideKafka,
  'CPU s/GB: in',
  'merge',
  'replay',
  'Also as bytes, %',
]

/** Returns null if the run has no kind. */
export function renderKinds(report: Report): string | null {
  const run = repeatedRun(report, 'minio')
  const rows = kinds.flatMap(kind => {
    const name = `kinds-${kind}`
    const rates = ['megabytesPerSecond', 'replayMegabytesPerSecond'].flatMap(key => [
      run.get(name, key),
      run.get(name, key, 'kafka'),
      run.ratios(name, key, 'kafka')?.median,
    ])
    const costs = ['cpuSecondsPerGb', 'mergeSecondsPerGb', 'replaySecondsPerGb', 'asBytesPercent'].map(key => run.get(name, key))
    return rates[0] === undefined ? [] : [`| ${kindTitles[kind]} | ${[...rates, ...costs].map(round).join(' | ')} |`]
  })
  return rows.length === 0 ? null : [`| Messages | ${heads.join(' | ')} |`, `|---|${'--:|'.repeat(heads.length)}`, ...rows].join('\n')
}

/** Returns null if the run has no kind with a schema. */
export function renderSchemaKinds(report: Report): string | null {
  const run = repeatedRun(report, 'minio')
  const rows = schemaKinds.flatMap(kind => {
    const figures = ['inMicros', 'inRatio', 'replayMicros', 'replayRatio'].map(key => run.get(`schema-kinds-${kind}`, key))
    return figures[0] === undefined ? [] : [`| ${schemaKindTitles[kind]} | ${figures.map(round).join(' | ')} |`]
  })
  const head = [
    '| Messages | Into the table, CPU µs a message | Schema / JSON | Replay, CPU µs a message | Schema / JSON |',
    '|---|--:|--:|--:|--:|',
  ]
  return rows.length === 0 ? null : [...head, ...rows].join('\n')
}
