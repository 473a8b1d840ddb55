/** The targets for the key figures, in the report of a run: what the store costs, and the speed beside Apache Kafka. */
import { readTargets } from './read-targets.ts'
import type { Report } from './results.ts'
import { Run, besideKafka, checks, targetTable } from './target-table.ts'
import type { Target } from './target-table.ts'
import { writeTargets } from './write-targets.ts'

const targets: readonly Target[] = [
  {
    figure: '1,000 partitions × 10 records/s, from producer to consumer',
    target: 'p99 ≤ 80 ms',
    measured: run => checks({ label: '', value: run.get('many-partitions-1000', 'p99Ms'), unit: 'ms', most: 80 }),
  },
  ...readTargets,
  ...writeTargets,
  bursts('70k'),
  bursts('250k'),
  {
    figure: 'transactions of one record, one after the other',
    target: '≥ 1 × Kafka',
    measured: run => checks(...besideKafka(run, 'transactions-1', 'transactionsPerSecond', { label: '', unit: 'a second', least: 1 })),
  },
  {
    figure: 'a million JSON events with `auto`, until they are in the table',
    target: '≥ 1.5 × Kafka with a sink; ≥ 0.6 × Kafka without a table',
    measured: run =>
      checks(
        ...besideKafka(run, 'events-table', 'sinkMegabytesPerSecond', { label: 'sink', unit: 'MB/s', least: 1.5 }),
        ...besideKafka(run, 'events-table', 'megabytesPerSecond', { label: 'no table', unit: 'MB/s', least: 0.6 }),
      ),
  },
  {
    figure: 'a replay of them from the table, with kcat',
    target: '≥ 0.6 × Kafka',
    measured: run => checks(...besideKafka(run, 'events-replay', 'megabytesPerSecond', { label: '', unit: 'MB/s', least: 0.6 })),
  },
  {
    figure: 'CPU time of the broker for them',
    target: 'into the table ≤ 7 s/GB, with zstd ≤ 1.25 × that; a replay ≤ 4.4 s/GB',
    measured: run =>
      checks(
        { label: 'table', value: run.get('events-table', 'cpuSecondsPerGb'), unit: 's/GB', most: 7 },
        { label: 'zstd', value: run.get('events-zstd', 'ratioCpu'), unit: '×', most: 1.25 },
        { label: 'replay', value: run.get('events-replay', 'cpuSecondsPerGb'), unit: 's/GB', most: 4.4 },
      ),
  },
  {
    figure: 'from kill -9 of a broker to the first record that another one acknowledges, p99 of its topics',
    target: '≤ session timeout (9 s) + 2 s',
    measured: run =>
      checks(
        ...[100, 20_000].map(count => ({
          label: `${count} partitions`,
          value: run.get(`cluster-take-over-${count}`, 'p99Ms'),
          unit: 'ms',
          most: 11_000,
        })),
      ),
  },
  {
    figure: 'the wait of librdkafka after kill -9 of a leader among five brokers',
    target: 'a producer ≤ 1.5 s; groups and transactions ≤ 3 s',
    measured: run =>
      checks(
        { label: 'producer', value: run.get('cluster-crash', 'producerMs'), unit: 'ms', most: 1500 },
        { label: 'group', value: run.get('cluster-crash', 'groupMs'), unit: 'ms', most: 3000 },
        { label: 'transactions', value: run.get('cluster-crash', 'transactionsMs'), unit: 'ms', most: 3000 },
      ),
  },
  {
    figure: 'a small query over HTTP, after the first',
    target: '≤ 100 ms',
    measured: run => checks({ label: '', value: run.get('sql-small', 'pausedMs'), unit: 'ms', most: 100 }),
  },
  {
    figure: 'the sum of one column of a large table',
    target: '≤ 2 × DuckDB alone',
    measured: run => checks({ label: '', value: run.get('sql-column', 'ratio'), unit: '×', most: 2 }),
  },
  {
    figure: 'time without an acknowledgement during a move of a busy topic',
    target: '≤ 200 ms',
    measured: run =>
      checks(
        { label: 'p50', value: run.get('cluster-move', 'p50Ms'), unit: 'ms', most: 200 },
        { label: 'worst of ten', value: run.get('cluster-move', 'maxMs'), unit: 'ms', most: 200 },
      ),
  },
  {
    figure: 'unthrottled produce to two brokers, each on one core, with a store that drops large objects',
    target: '≥ 1.8 × one',
    measured: run => checks({ label: '', value: run.get('cluster-scale', 'ratio'), unit: '×', least: 1.8 }),
  },
]

/** Leaves out the stores and the targets that the run has not measured. */
export function renderKeyFigures(report: Report): string {
  const columns = (
    [
      { store: 'minio', title: 'on MinIO' },
      { store: 'dir', title: 'on a directory' },
    ] as const
  ).filter(({ store }) => report.results.some(result => result.store === store))
  const present = targets.filter(({ measured, stores = columns.map(({ store }) => store) }) =>
    stores.some(store => measured(new Run(report, store)) !== null),
  )
  return targetTable(report, present, columns)
}

function bursts(rate: string): Target {
  return {
    figure: `bursts of 10,000 records at ${rate} records/s, from producer to consumer`,
    target: 'p50 ≤ 1.3 × Kafka; p99 ≤ 1.5 ×, and in no turn above 3 ×',
    measured: run =>
      checks(
        ...besideKafka(run, `bursts-${rate}`, 'p50Ms', { label: 'p50', unit: 'ms', most: 1.3 }),
        ...besideKafka(run, `bursts-${rate}`, 'p99Ms', { label: 'p99', unit: 'ms', most: 1.5 }),
        { label: 'worst', value: run.ratios(`bursts-${rate}`, 'p99Ms', 'kafka')?.max, unit: '×', most: 3 },
      ),
  }
}
