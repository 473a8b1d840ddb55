/** What happens to whole brokers. Half of the accidents hit a broker that coordinates. */
import { internalBundle } from '../../../storage/journal/cluster-changes.ts'
import type { BundleId } from '../../../storage/journal/cluster-changes.ts'
import { downRule } from '../../support/faulty-store.ts'
import type { Host } from './network.ts'
import type { WideWorld } from './world.ts'

/** About two session timeouts. */
const AWAY_MS_MAX = 20_000

const accidents: Readonly<Record<string, (world: WideWorld, host: Host) => unknown>> = {
  kills: (_, { broker }) => broker.kill(),
  async restarts(world, { broker, running }) {
    broker.kill()
    await world.join(running.nodeId).started
  },
  async pauses({ env }, { broker }) {
    broker.process.pause()
    await env.clock.sleep(env.below(AWAY_MS_MAX))
    broker.process.resume()
  },
  async 'cuts from the store'({ env, rules }, { broker }) {
    const ms = env.below(AWAY_MS_MAX)
    broker.door.rules = [downRule(env.nowMs, env.nowMs + ms), ...rules]
    await env.clock.sleep(ms)
  },
  async drains(_, { broker, running }) {
    await running.stop()
    broker.kill()
  },
  async 'moves of coordinators'(world, host) {
    const bundles = coordinatedBy(world, host).filter(() => !world.env.oneIn(3))
    await host.broker.engine!.bundles.move(bundles, world.pick(world.serving())!.engine!.incarnation)
  },
  'kills of a tenth'(world, { broker }) {
    const serving = world.serving()
    const first = serving.indexOf(broker)
    // Neighbours watch each other.
    for (const victim of serving.slice(first, first + Math.ceil(serving.length / 10))) victim.kill()
  },
}

/** Each kind happens `times` times, in a random order and up to `pauseMs` apart. New brokers take the place of those that end. */
export async function haveAccidents(world: WideWorld, brokers: number, times: number, pauseMs: number): Promise<void> {
  const { env } = world
  const names = Array.from({ length: times }, () => Object.keys(accidents)).flat()
  const hit = new Set<Host>()
  while (names.length > 0 && world.violations.length === 0) {
    await env.clock.sleep(env.below(pauseMs))
    const well = world.hosts.filter(host => host.broker.serving && !hit.has(host))
    const host = world.pick(env.oneIn(2) ? well : well.filter(one => coordinatedBy(world, one).length > 0))
    if (host !== null && well.length > 1) {
      const name = names.splice(env.below(names.length), 1)[0]!
      world.count(name)
      world.note(`${name}: ${host.broker.name}, node ${host.running.nodeId}`)
      hit.add(host)
      void Promise.resolve(accidents[name]!(world, host)).then(() => hit.delete(host))
    }
    fillUp(world, brokers)
  }
  await env.clock.sleep(AWAY_MS_MAX)
}

/** Starts brokers until so many processes live. */
export function fillUp(world: WideWorld, brokers: number): void {
  for (let living = world.brokers.filter(({ process, fenced }) => process.alive && !fenced).length; living < brokers; living++) world.join()
}

export function coordinatedBy({ disk }: WideWorld, { running }: Host): BundleId[] {
  return [...disk.journal.leaders].flatMap(([bundle, { leader }]) =>
    leader === running.incarnation && bundle.startsWith(internalBundle) ? bundle : [],
  )
}
