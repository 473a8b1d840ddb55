/** The key figures of consumers that catch up (bench/cases/consume.ts). */
import { besideKafka, checks } from './target-table.ts'
import type { Target } from './target-table.ts'

export const readTargets: readonly Target[] = [
  readBack('1 KiB', 'read-back-1k', 0.7),
  readBack('100 B', 'read-back-100', 0.9),
  catchUp('reading 1 GB of 1 KiB from a broker at rest, with kcat', 'read-rested-1k', 0.9, 0.7),
  catchUp('catching up from the table, 1 KiB, reading batch headers only', 'catch-up-tables-1k', 0.3, 5),
  {
    figure: 'peak memory while producing and reading these gigabytes',
    target: '≤ 500 MB',
    measured: run => {
      const peaks = ['read-back-1k', 'read-back-100', 'read-rested-1k'].flatMap(name => run.get(name, 'rssPeakMb') ?? [])
      return peaks.length === 0 ? null : checks({ label: '', value: Math.max(...peaks), unit: 'MB', most: 500 })
    },
  },
]

function readBack(size: string, name: string, least: number): Target {
  return {
    figure: `reading 1 GB of ${size} right after producing it, with franz-go`,
    target: `≥ ${least} × Kafka`,
    measured: run => checks(...besideKafka(run, name, 'megabytesPerSecond', { label: '', unit: 'MB/s', least })),
  }
}

function catchUp(figure: string, name: string, least: number, cpuMost: number): Target {
  return {
    figure,
    target: `≥ ${least} × Kafka; CPU ≤ ${cpuMost} s/GB`,
    measured: run =>
      checks(
        ...besideKafka(run, name, 'megabytesPerSecond', { label: '', unit: 'MB/s', least }),
        {
          label: 'CPU',
          value: run.get(name, 'cpuSecondsPerGb'),
          unit: 's/GB',
          most: cpuMost,
        },
        { label: 'store', value: run.get(name, 'storeSecondsPerGb'), unit: 's/GB' },
      ),
  }
}
