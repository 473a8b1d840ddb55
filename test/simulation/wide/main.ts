/** `node test/simulation/wide/main.ts [--brokers N] [--seeds N] [--from SEED] [--trace]`. Without `--brokers`, the runs are small and busy. */
import { parseArgs } from 'node:util'
import { wideRun } from './wide-run.ts'
import { busy, problemsOf, wide } from './sizes.ts'

const { values } = parseArgs({
  options: {
    brokers: { type: 'string' },
    seeds: { type: 'string', default: '1' },
    from: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
  },
})
const isWide = values.brokers !== undefined
const onPhase = (line: string): void =>
  console.log(
    `${line}, after ${Math.round(process.cpuUsage().user / 1e6)} s of CPU time, with ${Math.round(process.memoryUsage.rss() / 1e6)} MB`,
  )
const listeners = { ...(values.trace && { onTrace: console.log }), ...(isWide && { onPhase }) }
for (let seed = Number(values.from); seed < Number(values.from) + Number(values.seeds); seed++) {
  const result = await wideRun(seed, isWide ? wide(Number(values.brokers)) : busy, listeners)
  const problems = problemsOf(result)
  if (isWide) onPhase('end')
  if (isWide) console.log(result.counts, '\nRequests of an idle broker in a minute:', result.idle)
  console.log(`seed ${seed}: ${problems.join('\n') || 'all promises hold'}`)
  if (problems.length > 0) process.exitCode = 1
}
