/** The targets for the key figures, in the report of a run: what the store costs, and the speed beside Apache Kafka. */
import { documentSets } from './json-documents.ts'
import { readTargets } from './read-targets.ts'
import type { Report } from './results.ts'
import { Run, besideKafka, checks, targetTable } from './target-table.ts'
import type { Target } from './target-table.ts'
import { writeTargets } from './write-targets.ts'

const targets: readonly Target[] = [
  {
    figure: 'objects in the store with a quiet topic of 4 partitions, at any time',
    target: '≤ 2,000',
    measured: run => checks({ label: '', value: run.get('cost-objects', 'objects'), unit: 'objects', most: 2000 }),
  },
  {
    figure: 'PUTs of a flush of 1,000 active partitions',
    target: '≤ 3',
    measured: run => checks({ label: '', value: run.get('cost-flush', 'putsPerFlush'), unit: 'PUTs', most: 3 }),
  },
  {
    figure: 'requests of 100 quiet topics and one of 1 MB/s on S3 Standard, profile `low-cost`',
    target: '≤ $100 a month',
    measured: run => checks({ label: '', value: run.get('cost-bill-low-cost', 'dollars'), unit: '$', most: 100 }),
  },
  {
    figure: 'a trickle of 0.2 MB/s on `s3-quick`, profile `balanced`: requests, and p50 from producer to consumer',
    target: '≤ $150 a month; ≤ 120 ms',
    stores: ['s3-quick'],
    measured: run =>
      checks(
        { label: '', value: run.get('trickle-balanced', 'dollars'), unit: '$', most: 150 },
        { label: 'p50', value: run.get('trickle-balanced', 'p50Ms'), unit: 'ms', most: 120 },
      ),
  },
  {
    figure: 'the same with `low-latency`: p99, and PUTs beside a run without second copies',
    target: '≤ 100 ms; ≤ 1.1 ×',
    stores: ['s3-quick'],
    measured: run => {
      const [puts, without] = ['low-latency', 'no-copies'].map(name => run.get(`trickle-${name}`, 'putsPerSecond'))
      return checks(
        { label: 'p99', value: run.get('trickle-low-latency', 'p99Ms'), unit: 'ms', most: 100 },
        { label: 'PUTs', value: puts && without && puts / without, unit: '×', most: 1.1 },
      )
    },
  },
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
  appended('the table of a topic', 'appended-own'),
  appended('an attached table', 'appended-attached'),
  {
    figure: 'bursts of 10,000 rows through an attached table, from delta-rs to a consumer',
    target: 'p99 ≤ 500 ms',
    measured: run =>
      checks(
        ...['10k', '70k'].map(rate => ({ label: `${rate}/s`, value: run.get(`appended-bursts-${rate}`, 'p99Ms'), unit: 'ms', most: 500 })),
      ),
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
    figure: 'flush of JSON with `auto` in one thread',
    target: '≥ 100 MB/s',
    measured: run =>
      checks(
        ...documentSets.map(label => ({
          label,
          value: run.get(`json-flush-${label}`, 'autoMegabytesPerSecond'),
          unit: 'MB/s',
          least: 100,
        })),
      ),
  },
  {
    figure: 'the same as Avro and as Protobuf',
    target: '≥ 1 × the records a second of JSON',
    measured: run =>
      checks(
        ...documentSets.flatMap(label => [
          { label, value: run.get(`schema-flush-${label}`, 'avroRatio'), unit: '×', least: 1 },
          { label: '', value: run.get(`schema-flush-${label}`, 'protobufRatio'), unit: '×', least: 1 },
        ]),
      ),
  },
  {
    figure: 'time of a DuckDB query of a JSON topic',
    target: '≤ 1.1 × an optimised table of delta-rs',
    measured: run => checks({ label: '', value: run.get('json-query', 'ratio'), unit: '×', most: 1.1 }),
  },
  {
    figure: 'share of authorization in the main thread, 1,000 ACLs, one record a request',
    target: '≤ 1 %',
    measured: run => checks({ label: '', value: run.get('security-acls', 'unbatchedPercent'), unit: '%', most: 1 }),
  },
  {
    figure: 'unthrottled produce during a flood of 1,000 hostile connections a second from the same two cores',
    target: '≥ 0.8 × the rate without it',
    measured: run => checks({ label: '', value: run.get('security-attack', 'ratioCalm'), unit: '×', least: 0.8 }),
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
  {
    figure: 'the busiest of five brokers with 10,000 groups',
    target: '≤ 30 % of the CPU time of the coordinators',
    measured: run => checks({ label: '', value: run.get('cluster-groups-10000', 'busiestCpuPercent'), unit: '%', most: 30 }),
  },
  {
    figure: 'kafkajs through a front',
    target: 'produce ≥ 0.8 ×, consume ≥ 0.7 × the rate at the leader',
    measured: run =>
      checks(
        { label: 'produce', value: run.get('front-kafkajs-produce', 'ratio'), unit: '×', least: 0.8 },
        { label: 'consume', value: run.get('front-kafkajs-consume', 'ratio'), unit: '×', least: 0.7 },
      ),
  },
  {
    figure: 'unthrottled produce and consume of 1 KiB through a front, with franz-go',
    target: '≥ 0.7 × the rate at the leader',
    measured: run =>
      checks(...['produce', 'consume', 'scan'].map(label => ({ label, value: run.get(`front-${label}`, 'ratio'), unit: '×', least: 0.7 }))),
  },
  {
    figure: 'what a front adds to p50, 1 KiB',
    target: '≤ 2 ms for each hop',
    measured: run =>
      checks(
        { label: 'produce', value: run.get('front-latency', 'addedMs'), unit: 'ms', most: 2 },
        { label: 'end to end', value: run.get('front-latency', 'addedEndToEndMs'), unit: 'ms', most: 4 },
      ),
  },
  {
    figure: 'a front with 1,000 connections to a leader that hangs',
    target: 'memory within its budget; p99 of another topic ≤ 1 s',
    measured: run =>
      checks(
        { label: '', value: run.get('front-hang', 'budgetShare'), unit: '× the budget', most: 1 },
        { label: 'p99', value: run.get('front-hang', 'p99Ms'), unit: 'ms', most: 1000 },
      ),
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

function appended(table: string, name: string): Target {
  return {
    figure: `rows that delta-rs appends to ${table}, from the end of its call to kafkajs`,
    target: 'p50 ≤ 150 ms, p99 ≤ 500 ms',
    measured: run =>
      checks(
        { label: 'p50', value: run.get(name, 'p50Ms'), unit: 'ms', most: 150 },
        { label: 'p99', value: run.get(name, 'p99Ms'), unit: 'ms', most: 500 },
      ),
  }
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
