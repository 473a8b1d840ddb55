/** The results tables of docs/PERFORMANCE.md and of README.md beside this file: one figure in each row, with its range. key-figures.ts has the targets for them. */
import { recipes } from './cases/bucket.ts'
import { interfacesCase } from './cases/interfaces.ts'
import type { Report } from './results.ts'
import type { Spread } from './stats.ts'
import type { StoreName } from './stores.ts'
import { figure } from './tables.ts'
import { Run } from './target-table.ts'

/** Where several cases are named, the row has the highest of their figures. */
type Row = readonly [figure: string, cases: string | readonly string[], key: string, store?: StoreName]

type Groups = Readonly<Record<string, readonly Row[]>>

/** A figure with fewer repeats is not published. */
const REPEATS_MIN = 3

const rate = 'megabytesPerSecond'
const onS3 = (name: string, ...rows: readonly (readonly [figure: string, key: string])[]): Row[] =>
  rows.map(([title, key]) => [title, name, key, 's3'])
const bucket: Groups = {
  'librdkafka sends 1,500 records a second to 24 partitions, ms': onS3(
    'bucket-clients',
    ['until acknowledged, p50', 'p50Ms'],
    ['until acknowledged, p99', 'p99Ms'],
    ['until kafkajs has consumed it, p50', 'consumedP50Ms'],
    ['the same with `partitionsConsumedConcurrently: 24`', 'concurrentP50Ms'],
  ),
  'The most that one kafkajs producer sends, records of 1 kB a second': onS3(
    'bucket-clients',
    ['one `send` after the other', 'kafkajsSerial'],
    ['1,000 calls of `send` at once', 'kafkajsParallel'],
    ['with `idempotent`, which sends one call after the other', 'kafkajsIdempotent'],
  ),
  'The most that one other producer sends to one partition, MB/s': onS3(
    'bucket-clients',
    ['Java', 'javaMegabytesPerSecond'],
    ['librdkafka', 'librdkafkaMegabytesPerSecond'],
  ),
  'Replay of JSON events from a typed table with kcat, MB/s': onS3(
    'bucket-replay',
    ['one partition', rate],
    ['fifty partitions', 'fiftyMegabytesPerSecond'],
  ),
}

const waiting: Groups = {
  'From the producer to a kafkajs consumer at 1,500 records a second, p50 in ms': onS3(
    'waiting-kafkajs',
    ['24 partitions, `buffered`', 'buffered24P50Ms'],
    ['100 partitions, `durable`', 'durable100P50Ms'],
    ['100 partitions, `buffered`', 'buffered100P50Ms'],
  ),
  "kafka-go's `ReadMessage` on a backlog, records a second": onS3('waiting-kafka-go', ['`buffered`', 'recordsPerSecond']),
}

const bills: Groups = Object.fromEntries(
  recipes.map(({ name, title }) => [
    title,
    onS3(name, ['with that load, $ a month', 'dollars'], ['without any record, $ a month', 'idleDollars']),
  ]),
)

const speeds: Groups = {
  'Producing, MB/s': [
    ['1 KiB', 'produce-1k', rate],
    ['100 B', 'produce-100', rate],
    ['1 KiB to sixteen partitions', 'produce-1k-16p', rate],
    ["100 B, Java's producer with its defaults", 'apache-producer', rate],
    ['1 KiB with TLS', 'produce-tls', rate],
    ['1 KiB, on a directory', 'produce-1k', rate, 'dir'],
    ['100 B, on a directory', 'produce-100', rate, 'dir'],
    ['1 KiB with TLS, on a directory', 'produce-tls', rate, 'dir'],
  ],
  'Reading 1 GB, MB/s': [
    ['1 KiB, right after producing it', 'read-back-1k', rate],
    ['100 B, right after producing it', 'read-back-100', rate],
    ['1 KiB from a broker at rest, with kcat', 'read-rested-1k', rate],
    ['1 KiB from the table, batch headers only', 'catch-up-tables-1k', rate],
  ],
  'Transactions a second': [['of one record, one after the other', 'transactions-1', 'transactionsPerSecond']],
  'Until acknowledged, p50 in ms': [
    ['one record after the other', 'latency', 'p50Ms'],
    ['the same with kafkajs', 'latency-kafkajs', 'p50Ms'],
    ['one record after the other, on a directory', 'latency', 'p50Ms', 'dir'],
    ['the same with kafkajs, on a directory', 'latency-kafkajs', 'p50Ms', 'dir'],
  ],
  'From producer to consumer, ms': [
    ...['70k', '250k'].flatMap(speed =>
      ['p50', 'p99'].map((p): Row => [`bursts of 10,000 records at ${speed} records/s, ${p}`, `bursts-${speed}`, `${p}Ms`]),
    ),
    ['1,000 partitions × 10 records/s, p99', 'many-partitions-1000', 'p99Ms'],
  ],
  'Peak memory, MB': [
    ['unthrottled producers', ['produce-1k', 'produce-100', 'apache-producer', 'produce-tls'], 'rssPeakMb'],
    ['producing and reading gigabytes', ['read-back-1k', 'read-back-100', 'read-rested-1k'], 'rssPeakMb'],
  ],
}

const details: Groups = {
  'Until acknowledged, over a raw PUT': [
    ['one record after the other', 'latency', 'ratioP50'],
    ['the same with kafkajs', 'latency-kafkajs', 'ratioP50'],
  ],
  'Time without an acknowledgement, ms': [
    ['a move of a busy topic, p50', 'cluster-move', 'p50Ms'],
    ['the same, worst of ten', 'cluster-move', 'maxMs'],
  ],
  'Interfaces; ratios are of CPU time unless the row says otherwise': interfacesCase.columns.map(({ key, title, unit }) => [
    `${title}, ${unit}`,
    'interfaces',
    key,
    'dir',
  ]),
}

/** A table of its own, because its cases take only a few minutes. */
const costs: Groups = {
  'A million JSON events with kcat and `auto`, MB/s': [
    ['until they are in the table; Kafka with a sink', 'events-table', 'sinkMegabytesPerSecond'],
    ['the same; Kafka without a table', 'events-table', rate],
    ['a replay, from the table', 'events-replay', rate],
  ],
  'CPU time of the broker for them, s/GB': [
    ['until they are in the table; Kafka without a table', 'events-table', 'cpuSecondsPerGb'],
    ['the same from a producer with zstd', 'events-zstd', 'cpuSecondsPerGb'],
    ['with zstd, over that without', 'events-zstd', 'ratioCpu'],
    ['a replay', 'events-replay', 'cpuSecondsPerGb'],
  ],
  'Records of 100 B in sixteen partitions, MB/s': [
    ['producing', 'produce-100-16p', rate],
    ['reading 1 GB right after producing it', 'read-back-100-16p', rate],
  ],
  'Wait after kill -9 of a broker, ms': [
    ['a producer of librdkafka, five brokers', 'cluster-crash', 'producerMs'],
    ['its group', 'cluster-crash', 'groupMs'],
    ['its transactions', 'cluster-crash', 'transactionsMs'],
    ['100 partitions, p99', 'cluster-take-over-100', 'p99Ms'],
    ['20,000 partitions, p99', 'cluster-take-over-20000', 'p99Ms'],
  ],
  'SQL over HTTP': [
    ['a small query after a pause, ms', 'sql-small', 'pausedMs'],
    ['one after the other, ms', 'sql-small', 'nextMs'],
    ['the first one, ms', 'sql-small', 'firstMs'],
    ['the sum of one column of a large table in a directory, over DuckDB alone', 'sql-column', 'ratio', 'dir'],
  ],
}

/** Leaves out the rows that the run has not measured three times. Returns null if none is left. */
export function renderPublishedFigures(report: Report): string | null {
  return render(report, speeds)
}

/** As `renderPublishedFigures`, for the second table. */
export function renderPublishedCosts(report: Report): string | null {
  return render(report, costs)
}

/** As `renderPublishedFigures`, for the table of single features. */
export function renderPublishedDetails(report: Report): string | null {
  return render(report, details)
}

/** As `renderPublishedFigures`, for the clients on S3. */
export function renderPublishedBucket(report: Report): string | null {
  return render(report, bucket, ['Bayou'])
}

/** As `renderPublishedFigures`, for the consumers that wait for their commits. */
export function renderPublishedWaiting(report: Report): string | null {
  return render(report, waiting)
}

/** As `renderPublishedFigures`, for the bills of a small cluster. */
export function renderPublishedBills(report: Report): string | null {
  return render(report, bills, ['Bayou'])
}

function render(report: Report, groups: Groups, heads = ['Bayou', 'Kafka', 'Bayou / Kafka']): string | null {
  const lines = Object.entries(groups).flatMap(([title, rows]) => {
    const measured = rows.flatMap(row => {
      const cells = cellsOf(report, row)
      return cells === null ? [] : [`| ${row[0]} | ${heads.map((_, column) => figure(cells[column])).join(' | ')} |`]
    })
    return measured.length === 0 ? [] : [`| **${title}** |${' |'.repeat(heads.length)}`, ...measured]
  })
  return lines.length === 0 ? null : [`| | ${heads.join(' | ')} |`, `|---|${'--:|'.repeat(heads.length)}`, ...lines].join('\n')
}

/** The results that may be published. */
export function repeatedRun(report: Report, store: StoreName): Run {
  return new Run({ ...report, results: report.results.filter(({ repeats }) => repeats.length >= REPEATS_MIN) }, store)
}

/** Returns Bayou's figure, then Kafka's and the ratio if there are such. */
function cellsOf(report: Report, [, cases, key, store = 'minio']: Row): readonly (Spread | undefined)[] | null {
  const run = repeatedRun(report, store)
  const [ours] = [cases]
    .flat()
    .flatMap(name => run.spread(name, key) ?? [])
    .toSorted((a, b) => b.median - a.median)
  if (ours === undefined) return null
  return typeof cases === 'string' && !key.startsWith('ratio')
    ? [ours, run.spread(cases, key, 'kafka'), run.ratios(cases, key, 'kafka')]
    : [ours]
}
