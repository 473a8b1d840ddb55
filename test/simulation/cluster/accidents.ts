/** What happens to the brokers of a cluster. Each accident begins at once and goes on beside the next ones. */
import type { BundleId } from '../../../storage/journal/cluster-changes.ts'
import { isLive } from '../../../storage/journal/cluster-state.ts'
import { downRule } from '../../support/faulty-store.ts'
import { laneCheckpointKey, heartbeatKey, laneSegmentKey } from '../../../storage/paths.ts'
import { newestTwo } from '../disk.ts'
import { describe } from '../sim-broker.ts'
import type { SimBroker } from '../sim-broker.ts'
import { joinShards, pinShards, splitShard } from './resharding.ts'
import type { ClusterWorld } from './world.ts'

/** `other` may be `broker` itself. */
type Accident = (world: ClusterWorld, broker: SimBroker, other: SimBroker) => unknown

export const accidents = {
  move: (world, broker, other) => move(broker, other, someBundles(world, broker)),
  moveBack: (world, broker, other) => relay(world, [broker, other, broker]),
  moveOn: (world, broker, other) => relay(world, [broker, other, world.leader()!, world.leader()!]),
  moveToDying: (world, broker, other) => {
    other.process.killAfter(world.env.below(60))
    return move(broker, other, someBundles(world, broker))
  },
  moveFromDying: (world, broker, other) => {
    broker.process.killAfter(world.env.below(80))
    return move(broker, other, someBundles(world, broker))
  },
  split: (world, broker, other) => splitShard(world, broker, other),
  splitAndDie: (world, broker, other) => {
    world.pick([broker, other])!.process.killAfter(world.env.below(150))
    return splitShard(world, broker, other)
  },
  joinShards: (world, broker) => joinShards(world, broker),
  pinShards: (world, broker) => pinShards(world, broker),
  kill: (world, broker) => broker.process.killAfter(world.env.below(30)),
  damage: (world, broker) => killAndDamage(world, broker),
  pause: async (world, broker) => {
    broker.process.pauseAfter(world.env.below(30))
    await world.env.clock.sleep(someTime(world))
    broker.process.disarm()
    broker.process.resume(world.env.oneIn(2))
  },
  cut: (world, broker) => cut(world, [broker], someTime(world)),
  cutAll: world => cut(world, world.serving(), someTime(world)),
  wrongVerdict: (_, broker, other) => accuse(other, broker),
  unnoticedVerdict: (world, broker, other) => accuseUnnoticed(world, other, broker, someTime(world)),
  mutualVerdict: (_, broker, other) => Promise.all([accuse(other, broker), accuse(broker, other)]),
  stop: (world, broker) => broker.perform(() => broker.close(20 + world.env.below(1000))),
  drain: (world, broker) => broker.perform(() => broker.drain(20 + world.env.below(2000))),
  restart: (world, broker) => {
    if (!world.env.oneIn(3)) broker.kill()
    const { process } = world.join(broker.settings.engine.nodeId)
    if (world.env.oneIn(4)) process.killAfter(world.env.below(150))
  },
  join: world => world.serving().length < 7 && world.join(world.env.oneIn(2) ? 'auto' : undefined),
} satisfies Record<string, Accident>

/** Lets any accident happen, mostly to a broker that leads something. */
export function anyAccident(world: ClusterWorld): void {
  const topic = world.env.oneIn(5) ? null : world.pick(world.topics)
  const broker = (topic === null ? null : world.leader(world.pick(topic.partitions)!)) ?? world.leader()
  if (broker === null) return
  const other = world.pick(world.serving().filter(candidate => candidate !== broker)) ?? broker
  const [name, accident] = world.pick<[string, Accident]>(Object.entries(accidents))!
  world.count(name)
  world.note(`accident ${name} ${broker.name} ${other.name}`)
  Promise.resolve(accident(world, broker, other)).catch((error: unknown) => world.fail(`${name} threw: ${describe(error)}`))
}

/** Never resolves if `from` dies meanwhile. */
export async function move(from: SimBroker, to: SimBroker, bundles: readonly BundleId[]): Promise<void> {
  await from.perform(() => from.engine!.bundles.move(bundles, to.engine!.incarnation))
}

/** The store does not answer these brokers for a while, for the keys that begin with `prefix`. */
export function cut({ env }: ClusterWorld, brokers: readonly SimBroker[], ms: number, prefix = ''): void {
  for (const { door } of brokers) door.rules = [{ ...downRule(env.nowMs, env.nowMs + ms), prefix }, ...door.rules]
}

/** For `ms`, requests of all brokers for some of the next segments of this one time out. A write may take effect all the same. */
export function lockSegments(world: ClusterWorld, { engine }: SimBroker, ms: number): void {
  const { env } = world
  const { brokerId, incarnation } = engine!.lane
  const timeouts = { failBefore: 0.6, loseReply: 0.1, landLate: 1, lateMs: [1, ms], delayMs: [2100, 2400], error: 'timeout' } as const
  const seqs = [1, 2, 3, 4].filter(n => n === 4 || env.oneIn(2)).map(n => engine!.committedSeq + n)
  const locks = seqs.map(seq => ({ ...timeouts, prefix: laneSegmentKey(brokerId, incarnation, seq), untilMs: env.nowMs + ms }))
  for (const holder of [world, ...world.brokers.map(({ door }) => door)]) holder.rules = [...locks, ...holder.rules]
}

/** For `ms`, writes of the broker's heartbeat time out. */
export function lockHeartbeat(world: ClusterWorld, { engine, door }: SimBroker, ms: number): void {
  const until = { operations: ['put'], untilMs: world.env.nowMs + ms } as const
  const spare = { ...until, prefix: `${heartbeatKey(engine!.incarnation)}.spare`, delayMs: [0.1, 5] } as const
  const lock = { ...until, prefix: heartbeatKey(engine!.incarnation), failBefore: 1, delayMs: [2100, 2400], error: 'timeout' } as const
  door.rules = [spare, lock, ...door.rules]
}

/**
 * Until `untilMs`, reads of all brokers find nothing: all reads or some, for all keys or one folder. Either the other requests fail, as behind a
 * proxy without a route, or they work, as with several hosts of MinIO.
 */
export function denyObjects(world: ClusterWorld, untilMs: number): void {
  const { env } = world
  const where = { prefix: world.pick(['', '', 'lanes/', 'lanes/', 'topics/'])!, untilMs, delayMs: [0.1, 5] } as const
  const denials = [
    { ...where, operations: ['get', 'getRange', 'head'], denyObject: env.oneIn(2) ? 1 : env.random() } as const,
    ...(env.oneIn(3) ? [{ ...where, failBefore: 1 }] : []),
  ]
  for (const holder of [world, ...world.brokers.map(({ door }) => door)]) holder.rules = [...denials, ...holder.rules]
}

/** One broker declares another one dead, whether it is or not. */
export async function accuse(accuser: SimBroker, accused: SimBroker, successors: readonly SimBroker[] = []): Promise<void> {
  const [by, incarnation] = [accuser.engine!.incarnation, accused.engine!.incarnation]
  const to = successors.map(({ engine }) => engine!.incarnation)
  await accuser.perform(() =>
    accuser.change(state =>
      isLive(state, by) && isLive(state, incarnation) ? [{ type: 'incarnation-fenced', incarnation, by, why: 'silent', to }] : [],
    ),
  )
}

/** The accuser takes over. For `ms`, the accused cannot reach the store, and no other broker the journal. */
export function accuseUnnoticed(world: ClusterWorld, accuser: SimBroker, accused: SimBroker, ms: number): Promise<void> {
  const unaware = world.serving().filter(broker => broker !== accuser)
  cut(world, unaware, ms, 'meta/journal/')
  cut(world, [accused], ms)
  return accuse(accuser, accused, [accuser])
}

/** The newest checkpoint of its lane becomes unreadable, unless it is the only one. */
export async function killAndDamage({ disk }: ClusterWorld, broker: SimBroker): Promise<void> {
  broker.kill()
  const { brokerId, incarnation } = broker.engine!.lane
  const [, newest] = newestTwo(disk.lanes.get(`${brokerId}/${incarnation}`)!)
  if (newest !== undefined) await disk.memory.put(laneCheckpointKey(brokerId, incarnation, newest), [Buffer.from('damaged')])
}

/** Moves bundles along a path, each time soon after they have arrived. */
async function relay(world: ClusterWorld, path: readonly SimBroker[]): Promise<void> {
  const { env } = world
  const bundles = someBundles(world, path[0]!)
  for (const [i, from] of path.slice(0, -1).entries()) {
    const hasArrived = (): boolean => bundles.some(bundle => from.engine!.bundles.statusOf(bundle) === 'serving')
    while (!hasArrived() && from.serving && !world.draining) await env.clock.sleep(1 + env.below(30))
    if (!world.draining) await move(from, path[i + 1]!, bundles)
  }
}

function someBundles({ env, disk }: ClusterWorld, { engine }: SimBroker): BundleId[] {
  const led = [...disk.journal.leaders.keys()].filter(bundle => engine!.bundles.statusOf(bundle) === 'serving')
  const surely = env.below(led.length)
  return led.filter((_, i) => i === surely || env.oneIn(2))
}

/** From a millisecond to ten session timeouts. */
function someTime({ env, settings }: ClusterWorld): number {
  return 1 + env.below(settings.sessionTimeoutMs! * (env.oneIn(4) ? 10 : 2))
}
