/** Prints the figures of a `Week`, one line for each period. docs/internals/TESTING.md has examples. With `--expose-gc`, the memory is exact. */
import { parseArgs } from 'node:util'
import { HOUR, MINUTE, Week } from './week.ts'

const numbers = {
  hours: 2,
  lines: 4,
  topics: 1,
  partitions: 16,
  'mb-per-second': 20,
  'merged-mb-per-second': 100,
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

const week = await Week.start({
  topics: number('topics'),
  partitions: number('partitions'),
  bytesPerSecond: number('mb-per-second') * 1e6,
  mergedBytesPerSecond: number('merged-mb-per-second') * 1e6,
  compression: number('compression'),
  columns: number('columns'),
  historyMs: number('history-hours') * HOUR,
  flushesPerCommit: number('flushes-per-commit'),
  hasUpkeep: given['no-upkeep'] !== true,
  retentionCheckMs: number('retention-check-minutes') * MINUTE,
  config: { retention: { ms: number('retention-hours') * HOUR, bytes: -1 } },
})
const print = (cells: readonly (string | number)[]): void =>
  console.log(cells.map(cell => (typeof cell === 'number' ? cell.toFixed(0) : cell).padStart(11)).join(''))
print(['hours', 'files', 'slices', 'live GB', 'stored GB', 'writes', 'lag s', 'memory MB', 'CPU s'])
for (let line = 1; line <= number('lines') && week.problems.length === 0; line++) {
  const hours = number('hours') / number('lines')
  const { files, slices, liveBytes, storedBytes, writes, lagMs } = await week.pass(hours * HOUR)
  globalThis.gc?.()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  const used = [(heapUsed + arrayBuffers) / 1e6, process.cpuUsage().user / 1e6]
  print([(line * hours).toFixed(1), files, slices, liveBytes / 1e9, storedBytes / 1e9, writes.toFixed(2), lagMs / 1000, ...used])
}
for (const problem of week.problems.slice(0, 5)) console.error(problem)
process.exitCode = week.problems.length === 0 ? 0 : 1
