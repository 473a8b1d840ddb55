/** One broker in virtual time, whose commits to its tables are counted. */
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { TestBroker, engineOptions } from '../engine/support.ts'

export const MINUTE = 60_000

export interface Scene {
  readonly env: SimEnv
  readonly broker: TestBroker
  readonly topic: string
  /** The times of the commits to all tables. */
  readonly commits: number[]
  /** Sends a batch at these intervals for some time; returns the time from one commit to the next, in whole seconds. */
  readonly trickle: (everyMs: number, forMs: number, text?: string) => Promise<number[]>
}

export async function scene(
  flushIntervalMs: number,
  { flushBytes = 1e9, partitions = 1, worthwhileRows = Infinity, hasLongFlushInterval = false } = {},
): Promise<Scene> {
  const env = new SimEnv(1)
  const commits: number[] = []
  const flush = { ...engineOptions.flush, intervalMinMs: 1000, worthwhileRows }
  const lane = { ...engineOptions.lane, segmentBytesMax: 1e7, bufferBytesMax: 1e8 }
  const broker = await env.run(
    TestBroker.start(env, new MemoryStore({ clock: env.clock }), {
      flushIntervalMs,
      hasLongFlushInterval,
      flushBytes,
      options: { cacheBytes: 1e8, flush, lane },
      gate: (operation, key) => {
        if (operation === 'putIfAbsent' && /_delta_log\/\d+\.json$/.test(key)) commits.push(env.nowMs)
      },
    }),
  )
  const topic = await env.run(broker.createTopic('t', partitions))
  await env.pass(1000)
  const trickle = async (everyMs: number, forMs: number, text = 'x'): Promise<number[]> => {
    commits.length = 0
    for (const endMs = env.nowMs + forMs; env.nowMs < endMs;) {
      await env.run(broker.produce(topic, [text]))
      await env.pass(everyMs)
    }
    return commits.slice(1).map((ms, i) => Math.round((ms - commits[i]!) / 1000))
  }
  return { env, broker, topic, commits, trickle }
}
