/** Runs a `Week` in periods of equal length. To make a month cheap, each may begin with a skip, whose merged files are synthesised. */
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { HOUR, MINUTE } from './week.ts'
import type { Figures, Week } from './week.ts'

export interface Plan {
  readonly periods: number
  readonly periodMs: number
  /** The end of each period, which is simulated. The rest is skipped. */
  readonly busyMs: number
}

export interface Period extends Figures {
  readonly endMs: number
  /** The number of tables that have written a checkpoint in this period. */
  readonly checkpointed: number
  /** Of the commits and checkpoints in the store. */
  readonly logBytes: number
  /** Heap and buffers after a collection of garbage, with the keys of the store but without its contents. */
  readonly memoryBytes: number
}

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

/** Ends early if the week has problems. */
export async function* periodsOf(week: Week, plan: Plan): AsyncGenerator<Period> {
  const { periods, periodMs, busyMs } = plan
  for (let n = 1; n <= periods && week.problems.length === 0; n++) {
    const versions = week.topics.map(({ table }) => table.checkpoint.version)
    week.env.skippedMs += periodMs - busyMs
    if (forcesCheckpoints(week, plan)) week.scope.schedule(busyMs / 2, () => checkpointAll(week))
    const figures = await week.pass(busyMs)
    const checkpointed = week.topics.filter(({ table }, at) => table.checkpoint.version > versions[at]!).length
    yield { ...figures, endMs: n * periodMs, checkpointed, ...(await sizesOf(week)) }
  }
}

/** Sentences that say how the run differs from that of a broker. */
export function shortcutsOf(week: Week, plan: Plan): string[] {
  const { mergedBytesPerSecond, checkpointActionsPerSecond, historyMs, flushesPerCommit, hasUpkeep } = week.options
  const { periodMs, busyMs } = plan
  return [
    `Files have no rows. Merges are assumed to pass ${mergedBytesPerSecond / 1e6} MB/s, and checkpoints ${checkpointActionsPerSecond} actions a second.`,
    historyMs > 0 && `The tables begin with ${historyMs / HOUR} hours of synthesised files.`,
    busyMs < periodMs &&
      `SAMPLED: only ${busyMs / MINUTE} minutes of every ${periodMs / HOUR} hours are simulated (${((100 * busyMs) / periodMs).toFixed(1)} %). ` +
        'The rest is skipped: its merged files are synthesised, and maintenance gets no time in it.',
    flushesPerCommit > 1 && `${flushesPerCommit} flushes share a commit.`,
    forcesCheckpoints(week, plan) && 'Each table is told to write a checkpoint in each period.',
    !hasUpkeep && 'There are no checkpoints and no vacuum.',
  ].filter(line => line !== false)
}

/** With both skips and shared commits, a table has too few commits for a checkpoint to become due. */
function forcesCheckpoints({ options }: Week, { periodMs, busyMs }: Plan): boolean {
  return options.hasUpkeep && options.flushesPerCommit > 1 && busyMs < periodMs
}

function checkpointAll({ topics, problems }: Week): void {
  for (const { name, maintenance } of topics)
    maintenance.urgentStep(() => maintenance.upkeep.checkpoint()).catch((error: Error) => problems.push(`${name}: ${error.stack}`))
}

async function sizesOf({ objects }: Week): Promise<Pick<Period, 'logBytes' | 'memoryBytes'>> {
  let [logBytes, objectBytes] = [0, 0]
  for (let page = await objects.list(''); page.length > 0; page = await objects.list('', { after: page.at(-1)!.key })) {
    for (const { key, bytes } of page) {
      objectBytes += bytes
      if (key.includes('/_delta_log/')) logBytes += bytes
    }
  }
  // Buffers are freed in the background, and the second collection waits for that.
  collectGarbage()
  await setImmediate()
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return { logBytes, memoryBytes: heapUsed + arrayBuffers - objectBytes }
}
