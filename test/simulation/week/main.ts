/**
 * Prints the figures of a `Week`, one line for each period, and whether they are flat. Exits with 1 if they are not or a job has failed, and
 * with 2 if the run allows no verdict. docs/internals/TESTING.md has examples.
 */
import { parseArgs } from 'node:util'
import { periodsOf, shortcutsOf } from './periods.ts'
import type { Period } from './periods.ts'
import { verdictOf } from './verdict.ts'
import { DAY, HOUR, MINUTE, Week } from './week.ts'

const numbers = {
  hours: 2,
  lines: 4,
  'busy-minutes': Infinity,
  topics: 1,
  partitions: 16,
  'mb-per-second': 20,
  'flush-kib': 4096,
  'merged-mb-per-second': 100,
  'checkpoint-actions-per-second': 10_000,
  compression: 1,
  columns: 0,
  'history-hours': 0,
  'retention-hours': 168,
  'retention-check-minutes': 5,
  'flushes-per-commit': 1,
}
const options = Object.fromEntries(Object.keys(numbers).map(name => [name, { type: 'string' } as const]))
const given: Record<string, unknown> = parseArgs({ options: { ...options, 'no-upkeep': { type: 'boolean' } } }).values
const number = (name: keyof typeof numbers): number => Number(given[name] ?? numbers[name])
for (const name of Object.keys(numbers))
  if (!(Number(given[name] ?? 0) >= 0)) throw new RangeError(`--${name} must be a number, at least 0`)

const week = await Week.start({
  topics: number('topics'),
  partitions: number('partitions'),
  bytesPerSecond: number('mb-per-second') * 1e6,
  flushBytes: number('flush-kib') * 1024,
  mergedBytesPerSecond: number('merged-mb-per-second') * 1e6,
  checkpointActionsPerSecond: number('checkpoint-actions-per-second'),
  compression: number('compression'),
  columns: number('columns'),
  historyMs: number('history-hours') * HOUR,
  flushesPerCommit: number('flushes-per-commit'),
  hasUpkeep: given['no-upkeep'] !== true,
  retentionCheckMs: number('retention-check-minutes') * MINUTE,
  config: { retention: { ms: number('retention-hours') * HOUR, bytes: -1 } },
  onRequest: () => undefined,
})
const periodMs = (number('hours') * HOUR) / number('lines')
const plan = { periods: number('lines'), periodMs, busyMs: Math.min(periodMs, number('busy-minutes') * MINUTE) }
const columns: Record<string, (period: Period) => number | string> = {
  day: ({ endMs }) => (endMs / DAY).toFixed(2),
  files: ({ files }) => files,
  slices: ({ slices }) => slices,
  'live GB': ({ liveBytes }) => liveBytes / 1e9,
  'stored GB': ({ storedBytes }) => storedBytes / 1e9,
  'log MB': ({ logBytes }) => logBytes / 1e6,
  checkpoints: ({ checkpointed }) => checkpointed,
  writes: ({ writes }) => writes.toFixed(2),
  'backlog MB': ({ backlogBytes }) => backlogBytes / 1e6,
  'lag s': ({ lagMs }) => lagMs / 1000,
  'memory MB': ({ memoryBytes }) => memoryBytes / 1e6,
  'CPU s': () => process.cpuUsage().user / 1e6,
}
const print = (cells: readonly (string | number)[]): void =>
  console.log(cells.map(cell => (typeof cell === 'number' ? cell.toFixed(0) : cell).padStart(12)).join(''))

for (const line of shortcutsOf(week, plan)) console.log(line)
print(Object.keys(columns))
const periods: Period[] = []
for await (const period of periodsOf(week, plan)) {
  periods.push(period)
  print(Object.values(columns).map(cellOf => cellOf(period)))
}
const { kind, reasons } = verdictOf(week, plan, periods)
console.log([`Verdict: ${kind}`, ...reasons].join('\n  '))
process.exitCode = { flat: 0, 'not flat': 1, failed: 1, none: 2 }[kind]
