/** The kinds of slowness. Each begins at once, hits the `victims`, and resolves when it has ended, after `ms`. */
import type { FaultRule } from '../../support/faulty-store.ts'
import type { SimEnv } from '../sim-env.ts'
import { produceOnce } from '../wide/producers.ts'
import { Line } from './line.ts'
import type { Machine, SlowWorld } from './world.ts'

type Trouble = (world: SlowWorld, victims: readonly Machine[], ms: number) => Promise<void>

const WRITES = ['put', 'putIfAbsent', 'delete'] as const
const PREFIXES = ['', 'lanes/', 'lanes/', 'lanes/1/', 'meta/', 'meta/journal/', 'meta/brokers/', 'topics/']
const BURST_PRODUCERS = 8

export const troubles: Readonly<Record<string, Trouble>> = {
  async 'narrow line'(world, victims, ms) {
    const { env } = world
    const bytesPerSecond = between(env, 3000, 50_000)
    const shared = env.oneIn(2) ? new Line(env, bytesPerSecond) : null
    for (const machine of victims) machine.line = shared ?? new Line(env, bytesPerSecond)
    const burstBytes = bytesPerSecond * between(env, 5, 60)
    world.note(`${Math.round(bytesPerSecond)} bytes a second${shared === null ? '' : ', shared'}, and a burst of ${Math.round(burstBytes)}`)
    const partitions = world.topics.filter(topic => !world.transactions.has(topic)).flatMap(topic => topic.partitions)
    for (let i = 0; i < BURST_PRODUCERS; i++)
      world.clients.push({ done: produceOnce(world, world.pick(partitions)!, Math.round(burstBytes / BURST_PRODUCERS)) })
    await env.clock.sleep(ms)
    for (const machine of victims) {
      machine.line!.widen()
      machine.line = undefined
    }
  },

  throttling: (world, victims, ms) =>
    withRule(world, victims, ms, { delayMs: [5, 25], failBefore: world.env.oneIn(2) ? 1 : between(world.env, 0.3, 1), error: 'throttled' }),

  'slow requests'(world, victims, ms) {
    const { env } = world
    const delayMs = between(env, 500, 8000)
    const timeouts = env.oneIn(3) && ({ loseReply: 0.1, landLate: 0.1, error: 'timeout' } as const)
    return withRule(world, victims, ms, { delayMs: [env.oneIn(2) ? delayMs : 0, delayMs], ...timeouts })
  },

  async 'starved CPU'(world, victims, ms) {
    const stepMs = between(world.env, 5, 200)
    world.note(`each step takes ${Math.round(stepMs)} ms`)
    for (const machine of victims) machine.set({ stepMs })
    await world.env.clock.sleep(ms)
    for (const machine of victims) machine.set({ stepMs: 0 })
  },

  async 'stalled main thread'({ env }, victims, ms) {
    const untilMs = env.nowMs + ms
    const stallMs = between(env, 2000, 60_000)
    const wait = (most: number): Promise<void> => env.clock.sleep(Math.min(env.random() * most, untilMs - env.nowMs))
    const stall = async (machine: Machine): Promise<void> => {
      while (untilMs - env.nowMs > 1) {
        machine.set({ isStalled: true })
        await wait(stallMs)
        machine.set({ isStalled: false })
        await wait(10_000)
      }
    }
    await Promise.all(victims.map(stall))
  },

  /** The victims reach no other broker, or none reaches them, or both. */
  async 'brokers apart'(world, victims, ms) {
    const isVictim = (incarnation: number): boolean =>
      victims.includes(world.machines.get(world.disk.journal.incarnations.get(incarnation)?.brokerId ?? -1)!)
    const [out, inward] = world.pick([
      [true, true],
      [true, true],
      [true, false],
      [false, true],
    ])!
    world.areApart = (from, to) => from !== to && ((out && isVictim(from)) || (inward && isVictim(to)))
    world.lifelines.cut(world.areApart, world.env.oneIn(2) ? 'broken' : 'closed')
    await world.env.clock.sleep(ms)
    world.areApart = () => false
    world.lifelines.heal()
  },
}

/** The rule holds for some keys, and for all requests or for writes. */
async function withRule(world: SlowWorld, victims: readonly Machine[], ms: number, effect: FaultRule): Promise<void> {
  const { env } = world
  const rule = { ...effect, prefix: world.pick(PREFIXES)!, ...(env.oneIn(2) && { operations: WRITES }), untilMs: env.nowMs + ms }
  world.note(JSON.stringify(rule))
  for (const machine of victims) machine.addRule(rule)
  await env.clock.sleep(ms)
}

/** Each order of magnitude is as likely. */
function between(env: SimEnv, least: number, most: number): number {
  return least * (most / least) ** env.random()
}
