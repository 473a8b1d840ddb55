/**
 * A run in which another program deletes or damages objects of the lanes while no broker lives. Acknowledged records may be lost then. But every
 * start must work, no offset may ever have two records (P2), consumers must get to the end, and the tables must follow.
 */
import { laneCheckpointPrefix } from '../../storage/paths.ts'
import { readSegmentIndex } from '../../storage/lane/segment.ts'
import { Consumer, Producer } from './clients.ts'
import { startLast } from './finale.ts'
import { settingsOf } from './random-run.ts'
import { readBack } from './read-back.ts'
import type { BrokerSettings } from './sim-broker.ts'
import { World } from './world.ts'

export async function damagedRun(seed: number, onTrace?: (line: string) => void): Promise<World> {
  const world = new World(seed, onTrace)
  world.isDamaged = true
  await world.env.run(script(world), 3_600_000)
  return world
}

async function script(world: World): Promise<void> {
  const { env } = world
  const settings: BrokerSettings = { ...settingsOf(env, false), skew: null }
  await startLast(world, settings)
  const clients: { readonly done: Promise<void> }[] = []
  for (let i = 1 + env.below(2); i > 0; i--) {
    const topic = await world.createTopic(`topic${i}`, 1 + env.below(3), {})
    for (const ledger of topic.partitions) {
      clients.push(new Consumer(world, ledger, false))
      for (const idempotent of [true, env.oneIn(2)])
        clients.push(new Producer(world, ledger, { idempotent, batchesMax: 60, pauseMs: 5 + env.below(60) }))
    }
  }
  // Without checkpoints, only the tables say where partitions end, and they do not know of offsets that an earlier start has skipped.
  let mayLoseCheckpoints = env.oneIn(3)
  for (let lives = 1 + env.below(4); lives > 0; lives--) {
    await env.clock.sleep(50 + env.below(1000))
    for (const broker of world.brokers) broker.kill()
    await damage(world, mayLoseCheckpoints)
    mayLoseCheckpoints = false
    if ((await startLast(world, settings)) === null) return
  }
  await env.clock.sleep(env.below(500))
  world.draining = true
  let settled = false
  void Promise.all(clients.map(({ done }) => done)).then(() => (settled = true))
  if (!(await world.until('clients came to an end', 60_000, () => settled))) return
  const last = world.leader()!
  const logs = world.topics.flatMap(({ record, partitions }) => partitions.map(({ partition }) => last.partition(record.id, partition)!))
  // Until then, a batch whose segment is gone cannot be read. The flush sets it aside.
  if (!(await world.until('everything was flushed', 60_000, () => logs.every(log => log.flushedOffset === log.highWatermark)))) return
  await compare(world)
  last.kill()
  if ((await startLast(world, settings)) !== null) await compare(world)
}

/** Reads everything, which the ledger compares with what was acknowledged and seen before. */
async function compare(world: World): Promise<void> {
  for (const { partitions } of world.topics) for (const ledger of partitions) await readBack(world, world.leader()!, ledger)
}

/** Deletes or damages one object such that a start can find out about it. The last segments of a lane can be deleted without a trace. */
async function damage({ env, disk }: World, mayLoseCheckpoints: boolean): Promise<void> {
  const store = disk.memory
  const incarnation = Math.max(...disk.journal.incarnations.keys())
  const keys = (await store.list('lanes/', { limit: 1_000_000 })).map(({ key }) => key)
  if (mayLoseCheckpoints) {
    const checkpoints = keys.filter(key => key.startsWith(laneCheckpointPrefix(1, incarnation)))
    await store.delete(checkpoints)
    return
  }
  const segments = keys.filter(key => !key.includes('checkpoints') && key.startsWith(`lanes/1/${incarnation}/`))
  const key = segments[env.below(segments.length)]
  if (key === undefined) return
  const bytes = (await store.get(key))!
  const last = readable((await store.get(segments.at(-1)!))!)
  const isProvable = last?.kind === 'segment' && last.durableSeq > Number(key.slice(-20))
  if (isProvable && env.oneIn(2)) await store.delete([key])
  else if (env.oneIn(2)) await store.put(key, [bytes.subarray(0, env.below(bytes.length))])
  else {
    const changed = new Uint8Array(bytes)
    changed[env.below(bytes.length)]! ^= 1 << env.below(8)
    await store.put(key, [changed])
  }
}

function readable(bytes: Uint8Array): ReturnType<typeof readSegmentIndex> | null {
  try {
    return readSegmentIndex(bytes)
  } catch {
    return null
  }
}
