/** The targets of the full run (`npm run bench -- report`). */
import type { Report } from './results.ts'
import { checks, targetTable } from './target-table.ts'
import type { Target } from './target-table.ts'

const burstNames = ['bursts-10k', 'bursts-30k', 'bursts-70k', 'bursts-150k', 'bursts-250k'] as const

const targets: readonly Target[] = [
  {
    figure: 'one-record produce (acks=all) on MinIO over a raw conditional PUT of its size',
    target: 'p50 ≤ 1.5 ×, p99 ≤ 2 ×',
    measured: run =>
      checks(
        { label: 'p50', value: run.get('latency', 'ratioP50'), unit: '×', most: 1.5 },
        { label: 'p99', value: run.get('latency', 'ratioP99'), unit: '×', most: 2 },
      ),
  },
  {
    figure: 'end to end, bursts of 10,000 × 18 B at 10k … 250k records/s, tables committing every 100 ms',
    target: 'p50 ≤ 20 ms, p99 ≤ 60 ms at every rate',
    measured: run =>
      checks(
        ...burstNames.flatMap(name => [
          { label: `${name.slice('bursts-'.length)} p50`, value: run.get(name, 'p50Ms'), unit: 'ms', most: 20 },
          { label: 'p99', value: run.get(name, 'p99Ms'), unit: 'ms', most: 60 },
        ]),
      ),
  },
  {
    figure: 'unthrottled produce, 1 KiB, one partition and sixteen',
    target: '≥ 0.5 × raw PUT bandwidth; ≥ 2 × Nisshi',
    measured: run =>
      checks(
        { label: 'one', value: run.get('produce-1k', 'ratioBandwidth'), unit: '× raw', least: 0.5 },
        { label: 'sixteen', value: run.get('produce-1k-16p', 'ratioBandwidth'), unit: '× raw', least: 0.5 },
        { label: '', value: run.ratio('produce-1k', 'megabytesPerSecond', 'nisshi'), unit: '× Nisshi', least: 2 },
      ),
  },
  {
    figure: 'unthrottled produce, 100 B',
    target: '≥ 900,000 records/s; ≥ 1.5 × Nisshi; ≥ 0.5 × Apache Kafka',
    measured: run =>
      checks(
        { label: '', value: run.get('produce-100', 'recordsPerSecond'), unit: 'records/s', least: 900_000 },
        { label: '', value: run.ratio('produce-100', 'recordsPerSecond', 'nisshi'), unit: '× Nisshi', least: 1.5 },
        { label: '', value: run.ratio('produce-100', 'recordsPerSecond', 'kafka'), unit: '× Apache Kafka', least: 0.5 },
      ),
  },
  {
    figure: 'the same with lz4 and zstd from the client, over uncompressed',
    target: '≥ 1 ×',
    measured: run => {
      const plain = run.get('produce-100', 'recordsPerSecond')
      const over = (name: string): number | undefined => {
        const rate = run.get(name, 'recordsPerSecond')
        return rate === undefined || plain === undefined ? undefined : rate / plain
      }
      return checks(
        { label: 'lz4', value: over('produce-100-lz4'), unit: '×', least: 1 },
        { label: 'zstd', value: over('produce-100-zstd'), unit: '×', least: 1 },
      )
    },
  },
  {
    figure: 'consume, hot, 1 KiB and 100 B',
    target: '≥ 0.7 × Apache Kafka; ≥ 4 × Nisshi at 1 KiB',
    measured: run =>
      checks(
        { label: '1 KiB', value: run.ratio('consume-hot-1k', 'scanMegabytesPerSecond', 'kafka'), unit: '× Apache Kafka', least: 0.7 },
        { label: '100 B', value: run.ratio('consume-hot-100', 'scanRecordsPerSecond', 'kafka'), unit: '× Apache Kafka', least: 0.7 },
        { label: '1 KiB', value: run.ratio('consume-hot-1k', 'scanMegabytesPerSecond', 'nisshi'), unit: '× Nisshi', least: 4 },
      ),
  },
  {
    figure: 'consume, cold from Parquet, 100 B, one consumer',
    target: '≥ 700,000 records/s',
    measured: run =>
      checks({
        label: '',
        value: run.get('consume-cold-10m', 'recordsPerSecond') ?? run.get('consume-cold-100', 'recordsPerSecond'),
        unit: 'records/s',
        least: 700_000,
      }),
  },
  {
    figure: 'CPU of the broker per GB produced (1 KiB)',
    target: 'main thread ≤ 3.5 s, all ≤ 8 s',
    measured: run =>
      checks(
        { label: 'main', value: run.get('produce-1k', 'mainSecondsPerGb'), unit: 's', most: 3.5 },
        { label: 'all', value: run.get('produce-1k', 'cpuSecondsPerGb'), unit: 's', most: 8 },
      ),
  },
  {
    figure: 'memory under unthrottled load',
    target: '≤ 500 MB',
    measured: run => checks({ label: '', value: run.get('produce-1k', 'rssPeakMb'), unit: 'MB', most: 500 }),
  },
  {
    figure: '1,000 partitions × 10 records/s; its CPU over that of one partition',
    target: 'p99 ≤ 100 ms; ≤ 2 ×',
    measured: run => {
      const [one, many] = [run.get('many-partitions-1', 'cpuCores'), run.get('many-partitions-1000', 'cpuCores')]
      return checks(
        { label: 'p99', value: run.get('many-partitions-1000', 'p99Ms'), unit: 'ms', most: 100 },
        { label: 'CPU', value: one === undefined || many === undefined ? undefined : many / one, unit: '×', most: 2 },
      )
    },
  },
  {
    figure: 'unbatched producers (16 connections, one record a request, one in flight each)',
    target: '≥ 6,000 requests/s on MinIO',
    measured: run => checks({ label: '', value: run.get('unbatched', 'requestsPerSecond'), unit: 'requests/s', least: 6000 }),
  },
  {
    figure: 'simulated S3 Standard (PUT 60/200 ms)',
    stores: ['s3-standard'],
    target: 'ack p50 ≤ 1.6 × PUT p50; ≤ 40 PUTs/s of the lane; end to end p99 ≤ 350 ms',
    measured: run =>
      checks(
        { label: 'ack', value: run.get('latency', 'ratioP50'), unit: '×', most: 1.6 },
        { label: '', value: run.get('smooth-10k', 'lanePutsPerSecond'), unit: 'PUTs/s', most: 40 },
        { label: 'smooth-10k p99', value: run.get('smooth-10k', 'p99Ms'), unit: 'ms', most: 350 },
        { label: 'bursts-10k p99', value: run.get('bursts-10k', 'p99Ms'), unit: 'ms', most: 350 },
      ),
  },
]

export function renderTargets(report: Report): string {
  return targetTable(report, targets, [
    { store: 'minio', title: 'measured' },
    { store: 'minio-memory', title: 'with MinIO in memory' },
  ])
}
