/** The key figures of producers (bench/cases/produce.ts, apache.ts, latency.ts and security.ts). */
import type { StoreName } from './stores.ts'
import { besideKafka, checks } from './target-table.ts'
import type { Target } from './target-table.ts'

export const writeTargets: readonly Target[] = [
  produce('1 KiB', 'produce-1k', 0.6),
  produce('100 B', 'produce-100', 0.8),
  {
    figure: 'the same to sixteen partitions',
    target: '≥ 0.6 × and ≥ 0.8 × Kafka',
    measured: run =>
      checks(
        ...besideKafka(run, 'produce-1k-16p', 'megabytesPerSecond', { label: '1 KiB', unit: 'MB/s', least: 0.6 }),
        ...besideKafka(run, 'produce-100-16p', 'megabytesPerSecond', { label: '100 B', unit: 'MB/s', least: 0.8 }),
      ),
  },
  {
    figure: "Java's producer with its defaults, 100 B",
    target: '≥ 0.7 × Kafka',
    measured: run => checks(...besideKafka(run, 'apache-producer', 'megabytesPerSecond', { label: '', unit: 'MB/s', least: 0.7 })),
  },
  {
    figure: 'sustained into a table that is merged and trimmed, 1 KiB',
    target: '≥ 2 × Kafka with a sink that compacts',
    measured: run => checks(...besideKafka(run, 'sustained', 'megabytesPerSecond', { label: '', unit: 'MB/s', least: 2 })),
  },
  latency('franz-go', 'latency'),
  latency('kafkajs', 'latency-kafkajs'),
  {
    figure: 'unthrottled produce with TLS, 1 KiB',
    target: '≥ 0.85 × that without',
    measured: run =>
      checks(
        { label: '', value: run.get('produce-tls', 'megabytesPerSecond'), unit: 'MB/s' },
        { label: '', value: run.get('produce-tls', 'ratioPlaintext'), unit: '×', least: 0.85 },
      ),
  },
  {
    figure: 'peak memory with these producers',
    target: '≤ 500 MB',
    measured: run => {
      const peaks = ['produce-1k', 'produce-100', 'apache-producer', 'produce-tls'].flatMap(name => run.get(name, 'rssPeakMb') ?? [])
      return peaks.length === 0 ? null : checks({ label: '', value: Math.max(...peaks), unit: 'MB', most: 500 })
    },
  },
]

function produce(size: string, name: string, leastOnMinio: number): Target {
  const leastOn = (store: StoreName): number => (store === 'dir' ? 1.2 : leastOnMinio)
  return {
    figure: `unthrottled produce, ${size}`,
    target: `≥ ${leastOn('minio')} × Kafka; on a directory ≥ ${leastOn('dir')} ×`,
    measured: run =>
      checks(
        ...besideKafka(run, name, 'megabytesPerSecond', { label: '', unit: 'MB/s', least: leastOn(run.store) }),
        { label: 'CPU', value: run.get(name, 'cpuSecondsPerGb'), unit: 's/GB' },
        { label: 'store', value: run.get(name, 'storeSecondsPerGb'), unit: 's/GB' },
      ),
  }
}

function latency(client: string, name: string): Target {
  return {
    figure: `one record after the other, with ${client}`,
    target: 'p50 ≤ 1.4 × a raw PUT',
    measured: run =>
      checks(
        { label: '', value: run.get(name, 'p50Ms'), unit: 'ms' },
        { label: '', value: run.get(name, 'ratioP50'), unit: '×', most: 1.4 },
      ),
  }
}
