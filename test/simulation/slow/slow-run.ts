/**
 * One run for the rule that slowness makes Bayou slow, and nothing else: nothing is lost, no process ends
 * unless it is killed, and soon after the trouble all topics take records and all processes are ready.
 */
import { isLive } from '../../../storage/journal/cluster-state.ts'
import { compareAll } from '../cluster/finale.ts'
import { describe } from '../sim-broker.ts'
import { produceOnce } from '../wide/producers.ts'
import { beginLoad, comeToRest, start } from '../wide/wide-run.ts'
import type { WideResult } from '../wide/wide-run.ts'
import { pipeline } from './pipelining.ts'
import { troubles } from './troubles.ts'
import { SlowWorld } from './world.ts'
import type { Machine } from './world.ts'

const RECOVERY_MS = 30_000
/** A member of a group may lose its place in such troubles, so only transactions commit offsets. */
const LOAD = { topics: 3, partitionsPerTopic: 1, groups: 0, transactionalTopics: 1, pauseMs: 6000 }

export interface SlowResult extends Omit<WideResult, 'idle'> {
  /** From the end of the trouble until all was well. */
  readonly recoveryMs: number
}

/** Only one run at a time. */
export async function slowRun(seed: number, onTrace?: (line: string) => void): Promise<SlowResult> {
  const world = new SlowWorld(seed, onTrace, true)
  world.replaceOutside()
  const brokers = 2 + world.env.below(3)
  let recoveryMs = NaN
  const phases = [
    () => start(world, brokers),
    () => beginLoad(world, LOAD),
    () => haveTroubles(world),
    async () => (recoveryMs = await recover(world)),
    () => comeToRest(world, 0),
    () => Promise.all([compareAll(world), ...world.lastChecks.map(check => check())]),
  ]
  for (const phase of phases)
    if (world.violations.length === 0) await world.env.run<unknown>(phase()).catch((error: unknown) => world.fail(describe(error)))
  for (const broker of world.brokers) broker.kill()
  return { violations: world.violations, counts: world.counts, recoveryMs }
}

/** Up to three kinds overlap. Consecutive seeds begin with different ones. Sometimes a broker dies meanwhile. */
async function haveTroubles(world: SlowWorld): Promise<void> {
  const { env } = world
  const machines = [...world.machines.values()]
  const all = Object.keys(troubles)
  const names = new Set([all[env.seed % all.length]!, ...Array.from({ length: env.below(3) }, () => world.pick(all)!)])
  const ms = env.oneIn(20) ? 300_000 : 15_000 + env.below(60_000)
  const have = async (name: string): Promise<void> => {
    await env.clock.sleep(env.below(10_000))
    const surely = world.pick(machines)
    const victims = env.oneIn(2) ? machines : machines.filter(machine => machine === surely || env.oneIn(3))
    world.count(name)
    world.note(`${name} for ${victims.map(({ broker }) => broker.name).join()}`)
    await troubles[name]!(world, victims, ms)
  }
  const die = async (machine: Machine): Promise<void> => {
    await env.clock.sleep(env.below(ms))
    machine.end = env.oneIn(2) ? 'crashed' : 'lost'
    world.count(`brokers ${machine.end}`)
    machine.broker.kill()
  }
  world.clients.push({ done: pipeline(world, world.topics[0]!.partitions[0]!, Math.min(ms, 40_000)) })
  await Promise.all([...Array.from(names, have), env.oneIn(3) && die(world.pick(machines)!)])
  world.note('the trouble has ended')
}

/** Returns the time that it took. */
async function recover(world: SlowWorld): Promise<number> {
  const { env } = world
  const endedMs = env.nowMs
  const waiting = new Set<string>()
  const expect = (what: string, done: Promise<unknown>): void => {
    waiting.add(what)
    void done.then(() => waiting.delete(what))
  }
  world.draining = true
  for (const topic of world.topics.filter(one => !world.transactions.has(one)))
    for (const ledger of topic.partitions) expect(`${ledger.name} takes no record`, produceOnce(world, ledger))
  expect('clients wait', Promise.all(world.clients.map(({ done }) => done)))
  while (world.violations.length === 0) {
    const problems = [...waiting]
    for (const [nodeId, { end }] of world.machines)
      if (end === null && !(await isReady(world, nodeId))) problems.push(`node ${nodeId} is not ready`)
    if (problems.length === 0) break
    if (env.nowMs - endedMs > RECOVERY_MS) world.fail(`liveness: ${RECOVERY_MS} ms after the trouble, ${problems.join(', ')}`)
    await env.clock.sleep(500)
  }
  return env.nowMs - endedMs
}

async function isReady(world: SlowWorld, nodeId: number): Promise<boolean> {
  const running = world.at(nodeId)?.running
  if (running === undefined || !isLive(world.disk.journal, running.incarnation)) return false
  const { values } = await running.services.metrics.registry.getSingleMetric('bayou_ready')!.get()
  return values[0]!.value === 1
}
