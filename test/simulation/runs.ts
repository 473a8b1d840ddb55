/** The kinds of runs by name, and the command that replays one. */
import { crashesScript, denialsScript, locksScript, longScript, reshardsScript, roundsScript, shortScript } from './cluster/random-run.ts'
import { handOverModes, handOverScript } from './cluster/systematic-run.ts'
import { ClusterWorld } from './cluster/world.ts'
import { damagedRun } from './damaged-run.ts'
import { maybeTrimming } from './journal-trim.ts'
import { withLanePlaces } from './lane-places.ts'
import { randomRun } from './random-run.ts'
import { systematicModes, systematicRun } from './systematic-run.ts'
import { World } from './world.ts'

const randomModes = [
  'random',
  'damaged',
  'cluster',
  'clusterShort',
  'clusterRounds',
  'clusterReshards',
  'clusterCrashes',
  'clusterLocks',
  'clusterDenials',
  'laneStores',
] as const
export const modes = [...randomModes, ...systematicModes, ...handOverModes] as const
export type Mode = (typeof modes)[number]

/** For the modes that are not random, `seed` says at which await point the accident happens. Never rejects: what a run throws is a violation too. */
export async function runOne(mode: Mode, seed: number, onTrace?: (line: string) => void): Promise<World> {
  try {
    if (mode === 'random') return await randomRun(seed, onTrace)
    if (mode === 'damaged') return await damagedRun(seed, onTrace)
    if (mode === 'cluster') return await play(maybeTrimming(new ClusterWorld(seed, onTrace), seed, 250), longScript)
    if (mode === 'clusterShort') return await play(maybeTrimming(new ClusterWorld(seed, onTrace, true), seed, 100), shortScript)
    if (mode === 'clusterRounds') return await play(new ClusterWorld(seed, onTrace, true), roundsScript)
    if (mode === 'clusterReshards') return await play(new ClusterWorld(seed, onTrace, true), reshardsScript)
    if (mode === 'clusterCrashes') return await play(new ClusterWorld(seed, onTrace, true), crashesScript)
    if (mode === 'clusterLocks') return await play(new ClusterWorld(seed, onTrace, true), locksScript)
    if (mode === 'clusterDenials') return await play(new ClusterWorld(seed, onTrace, true), denialsScript)
    if (mode === 'laneStores') return await play(withLanePlaces(new ClusterWorld(seed, onTrace, true)), shortScript)
    if (isOneOf(systematicModes, mode)) return await systematicRun(mode, seed, onTrace)
    return await play(new ClusterWorld(1, onTrace, true), world => handOverScript(world, mode, seed))
  } catch (error) {
    const world = new World(seed)
    world.violations.push(error instanceof Error ? (error.stack ?? error.message) : String(error))
    return world
  }
}

export function isSystematic(mode: Mode): boolean {
  return !isOneOf(randomModes, mode)
}

export function replayCommand(mode: Mode, seed: number): string {
  return `npx node test/simulation/replay.ts --mode ${mode} --seed ${seed}`
}

/** Runs a script of a cluster to its end. */
export async function play(world: ClusterWorld, script: (world: ClusterWorld) => Promise<void>): Promise<World> {
  await world.env.run(script(world), 600_000)
  return world
}

function isOneOf<Some extends Mode>(some: readonly Some[], mode: Mode): mode is Some {
  return some.includes(mode as Some)
}
