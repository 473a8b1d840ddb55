/** The scenes, in the order in which they are played. A feature that stores something new needs one before its release. */
import { packageVersion } from '../../../src/config/package-version.ts'
import { isSince, lastRelease, releaseNamed } from '../releases.ts'
import type { Release } from '../releases.ts'
import type { Scene, World } from '../scene.ts'
import { currentState, inheritedFormat, keptColumns, mixedTables, repeatedFields } from './columns.ts'
import { erasures, links } from './copies.ts'
import { filter, jsonPlans, protobufPlans } from './derived.ts'
import { changedTopics, deletedTopics, groups, laneStore, records, shareGroups, streamsGroups } from './log.ts'
import { attachedTables, foreignCommits } from './other-programs.ts'
import { schemas } from './schemas.ts'
import { security } from './security.ts'
import { changedUnions, misplacedRows, narrowedUnions } from './unions.ts'
import { views } from './views.ts'

export const scenes: readonly Scene[] = [
  records,
  groups,
  shareGroups,
  streamsGroups,
  changedTopics,
  laneStore,
  security,
  attachedTables,
  foreignCommits,
  schemas,
  deletedTopics,
  currentState,
  mixedTables,
  inheritedFormat,
  repeatedFields,
  keptColumns,
  links,
  filter,
  jsonPlans,
  protobufPlans,
  narrowedUnions,
  misplacedRows,
  changedUnions,
  views,
  erasures,
]

/** The scenes that no release has played yet. round-trip.slow.ts plays them with the current code. */
export const newScenes = scenes.filter(({ since }) => since === packageVersion() && since !== lastRelease.name)

export function scenesOf(release: Release): Scene[] {
  return scenes
    .filter(scene => !newScenes.includes(scene))
    .filter(({ since, until = release.name }) => isSince(release, since) && isSince(releaseNamed(until), release.name))
}

/** Returns their notes by their names. */
export async function writeScenes(some: readonly Scene[], world: World): Promise<Record<string, unknown>> {
  const notes: Record<string, unknown> = {}
  const inTurn = async (line: readonly Scene[]): Promise<void> => {
    for (const scene of line) notes[scene.name] = await scene.write(world)
  }
  await Promise.all([inTurn(some.filter(({ isSlow }) => isSlow)), inTurn(some.filter(({ isSlow }) => !isSlow))])
  return notes
}
