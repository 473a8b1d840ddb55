/** How cost grows: the same traffic with a usual number of topics, partitions, connections, groups or files, and with ten times as many. */
import type { LoadFlags } from '../load.ts'
import type { Numbers } from '../stats.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone, cores, p99, putRate } from './case.ts'
import { startWithFiles } from './many-files.ts'
import { Meter, load, secondsOf, sleep } from './parts.ts'

const RATE = 2000
/** Longer than the first rebalance of a group. New topics still commit more often afterwards: their intervals take a minute to grow. */
const WARM_UP_SECONDS = 8
const topic = 'g'

interface Growth {
  readonly name: string
  readonly usual: number
  /** The flags of the producers. */
  readonly shape?: (count: number) => LoadFlags
  readonly start?: (context: CaseContext, count: number) => Promise<Target>
  /** Further load, which lasts at least `seconds`. */
  readonly beside?: (context: CaseContext, target: Target, count: number, seconds: number) => Promise<unknown>
}

export const growths: readonly Growth[] = [
  { name: 'topics', usual: 100, shape: topics => ({ topics }) },
  { name: 'partitions', usual: 100, shape: partitions => ({ partitions }) },
  { name: 'connections', usual: 100, shape: connections => ({ connections, partitions: 16 }) },
  {
    name: 'groups',
    usual: 50,
    async beside(context, target, connections, seconds) {
      await load(context, target, 'create', { topic: 'news' })
      await load(context, target, 'groups', { topic: 'news', connections, seconds })
    },
  },
  { name: 'files', usual: 1000, start: (context, files) => startWithFiles(context, topic, files, ['--table-flush-interval-ms', '1000']) },
]

export const growthCases: readonly Case[] = growths.flatMap(growth =>
  [growth.usual, 10 * growth.usual].map((count): Case => ({
    name: `growth-${growth.name}-${count}`,
    theme: 'Scale',
    about: `${RATE} records/s of 100 B with ${count} ${growth.name}, until acknowledged`,
    subjects: bayouAlone,
    stores: ['minio'],
    columns: [cores, p99, putRate],
    run: context => measure(context, growth, count),
  })),
)

async function measure(context: CaseContext, { shape, start, beside }: Growth, count: number): Promise<Numbers> {
  const target = await (start?.(context, count) ?? context.start())
  const flags = { topic, ...shape?.(count) }
  await load(context, target, 'create', flags)
  const steadySeconds = secondsOf(context, 10, 5)
  const seconds = WARM_UP_SECONDS + steadySeconds
  const steadyCost = async (): Promise<Numbers> => {
    await sleep(1000 * WARM_UP_SECONDS)
    const meter = await Meter.start(target)
    await sleep(1000 * steadySeconds)
    return await meter.stop()
  }
  const [{ latencyMs }, cost] = await Promise.all([
    load(context, target, 'spread', { ...flags, size: 100, rate: RATE, seconds, warmup: WARM_UP_SECONDS }),
    steadyCost(),
    beside?.(context, target, count, seconds),
  ])
  // An orderly stop would commit to every table first.
  await target.kill()
  return { p50Ms: latencyMs!.p50, p99Ms: latencyMs!.p99, ...cost }
}
