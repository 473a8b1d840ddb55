/**
 * A move or a take-over under load, with one accident at the k-th await point of its source or its target, up to the end of settling and
 * retiring. The number of a run gives both: k is a third of it, and the remainder chooses between a kill, a pause and a cut from the store.
 */
import { bundlesOf, openHops } from '../../../storage/journal/cluster-state.ts'
import { shardConfig } from '../../../storage/journal/shards.ts'
import type { SimBroker } from '../sim-broker.ts'
import { calm, calmly } from '../systematic-run.ts'
import { accuse, cut, killAndDamage, move } from './accidents.ts'
import { clusterFinale } from './finale.ts'
import { plainTopic, transactionalTopic } from './load.ts'
import { startBrokers } from './random-run.ts'
import type { ClusterWorld } from './world.ts'

export const handOverModes = ['moveSource', 'moveTarget', 'takeOverSource', 'takeOverTarget'] as const
export type HandOverMode = (typeof handOverModes)[number]

const sessionTimeoutMs = 300

/** All runs must have the same seed: then they are equal up to the accident. `counts.accidents` is 0 if there was no k-th await point. */
export async function handOverScript(world: ClusterWorld, mode: HandOverMode, run: number): Promise<void> {
  const { env, disk } = world
  world.counts['accidents'] = 0
  world.rules = [calm]
  // A source that fails then leaves an offer behind.
  world.areOffersReliable = mode === 'moveSource'
  world.settings = { ...calmly, engine: { ...calmly.engine, journalPollMs: 40 }, skew: null, tableCheckpointEvery: 0, sessionTimeoutMs }
  await startBrokers(world, 1)
  const load = { partitions: 1, batchesMax: 15, pauseMs: 30 }
  const topics = await Promise.all([
    plainTopic(world, '__plain', load),
    transactionalTopic(world, 'parts', { ...load, partitions: 3, configs: { [shardConfig]: '2' } }),
  ])
  await startBrokers(world, 2)
  const [source, target] = world.brokers as [SimBroker, SimBroker]
  await source.journal!.poll()

  const victim = mode.endsWith('Source') ? source : target
  victim.process.pauseAfter(Math.floor(run / 3))
  const bundles = topics.flatMap(({ record }) => bundlesOf(record))
  // The source of a take-over is alive, which is the harder case.
  void (mode.startsWith('move') ? move(source, target, bundles) : accuse(target, source, [target]))
  const isOver = (): boolean =>
    world.leader(topics[0].partitions[0]) === target &&
    openHops(disk.journal).length === 0 &&
    (mode.startsWith('move') ? source.engine!.heldTransfers === 0 : !disk.journal.incarnations.has(source.engine!.incarnation))
  while (!victim.process.paused && !isOver() && env.nowMs < 10_000) await env.clock.sleep(2)
  if (victim.process.paused) {
    world.count('accidents')
    // What follows differs from run to run.
    for (let i = 0; i < run; i++) env.random()
    const ms = env.below(3 * sessionTimeoutMs)
    if (run % 3 === 0) await (env.oneIn(2) ? killAndDamage(world, victim) : victim.kill())
    if (run % 3 === 1) {
      cut(world, [victim], ms)
      victim.process.resume()
    }
    await env.clock.sleep(ms)
  }
  await clusterFinale(world, false)
}
