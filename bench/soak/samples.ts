/** What a soak notes in each interval, and the summary of these samples. */
import { readdir, stat } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { eventually } from '../../test/support/broker.ts'
import type { TestBroker } from '../../test/support/broker.ts'
import { cpuSecondsOf, residentMb } from '../process-usage.ts'
import { median, round, slope } from '../stats.ts'
import type { Numbers } from '../stats.ts'

export interface Sample {
  readonly minute: number
  /** Figures that must level off. */
  readonly levels: Numbers
  /** Sums since the start. */
  readonly totals: Numbers
}

export async function levelsOf(broker: TestBroker): Promise<Numbers> {
  const resident = await residentMb(broker.process.pid!)
  const from = broker.log.length
  broker.process.kill('SIGUSR2')
  const live = await eventually('the memory probe', () => broker.log.slice(from).find(({ msg }) => msg === 'live memory'), 120_000)
  const metrics = await (await fetch(`${broker.http}/metrics`, { signal: AbortSignal.timeout(120_000) })).text()
  return {
    'resident MB': resident,
    'live heap MB': Number(live['heapUsed']) / 1e6,
    'external MB': Number(live['external']) / 1e6,
    'file descriptors': (await readdir(`/proc/${broker.process.pid}/fd`).catch(() => [])).length,
    'lines of metrics': metrics.split('\n').length,
    ...(await contentOf(broker.store)),
  }
}

export async function cpuOf(broker: TestBroker): Promise<Numbers> {
  return {
    'CPU seconds of the broker': await cpuSecondsOf(broker.process.pid!),
    'CPU seconds of the load': await cpuSecondsOf(process.pid),
  }
}

/** Objects and kilobytes by kind of key, and the folders of a directory store. */
async function contentOf(store: string): Promise<Numbers> {
  const sums: Numbers = {}
  const add = (name: string, value: number): void => void (sums[name] = (sums[name] ?? 0) + value)
  const visit = async (folder: string): Promise<void> => {
    add('folders', 1)
    for (const entry of await readdir(folder, { withFileTypes: true }).catch(unlessDeleted([]))) {
      const path = join(folder, entry.name)
      if (entry.isDirectory()) await visit(path)
      else {
        const { size } = await stat(path).catch(unlessDeleted({ size: 0 }))
        for (const kind of ['all', kindOf(relative(store, path))]) {
          add(`objects: ${kind}`, 1)
          add(`kB: ${kind}`, size / 1000)
        }
      }
    }
  }
  await visit(store)
  return sums
}

function unlessDeleted<T>(instead: T): (error: NodeJS.ErrnoException) => T {
  return error => {
    if (error.code !== 'ENOENT') throw error
    return instead
  }
}

function kindOf(key: string): string {
  const [first = '', second = '', third = '', fourth = ''] = key.split('/')
  if (first === 'meta') return `meta/${second}`
  if (first === 'lanes') return /^\d+$/.test(fourth) ? 'lanes/segments' : `lanes/${fourth}`
  if (first === 'topics') return `topics/${/^(__|[a-z]+)/.exec(second)?.[0]}*/${third}`
  return first
}

/** A table with the median of each level in each quarter of the run, and its growth per hour in the last two quarters. */
export function summaryOf(samples: readonly Sample[]): string {
  const quarters = [0, 1, 2, 3].map(i => samples.slice(Math.round((i * samples.length) / 4), Math.round(((i + 1) * samples.length) / 4)))
  const names = [...new Set(samples.flatMap(({ levels }) => Object.keys(levels)))]
  const rows = names
    .toSorted((a, b) => Number(a.includes(':')) - Number(b.includes(':')) || (a.includes(':') ? a.localeCompare(b) : 0))
    .map(name => {
      const medians = quarters.map(some => median(some.map(({ levels }) => levels[name] ?? 0)))
      const slopes = quarters.slice(2).map(some => slope(some.map(({ minute, levels }) => [minute / 60, levels[name] ?? 0])))
      return `| ${[name, ...[...medians, ...slopes].map(round)].join(' | ')} |`
    })
  const last = samples.at(-1)
  return [
    '| median | 1st quarter | 2nd | 3rd | 4th | growth per hour, 3rd | 4th |',
    '|---|---:|---:|---:|---:|---:|---:|',
    ...rows,
    '',
    ...Object.entries({ minutes: last?.minute, ...last?.totals }).map(([name, value]) => `${name}: ${round(value)}`),
  ].join('\n')
}
