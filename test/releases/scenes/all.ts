/** The scenes, in the order in which they are played. A feature that stores something new needs one before its release. */
import type { Scene } from '../scene.ts'
import { currentState, inheritedFormat, mixedTables, repeatedFields } from './columns.ts'
import { erasures, links } from './copies.ts'
import { filter, jsonPlans, protobufPlans } from './derived.ts'
import { changedTopics, deletedTopics, groups, laneStore, records, shareGroups, streamsGroups } from './log.ts'
import { attachedTables, foreignCommits } from './other-programs.ts'
import { schemas } from './schemas.ts'
import { security } from './security.ts'
import { changedUnions, misplacedRows, narrowedUnions } from './unions.ts'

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
  links,
  filter,
  jsonPlans,
  protobufPlans,
  narrowedUnions,
  misplacedRows,
  changedUnions,
  erasures,
]
