/** Settings for groups. Most are defaults of group configs, with the range in which a group may choose its own value. */
import { flag, integer, kafka, text } from './setting.ts'
import type { Setting } from './setting.ts'

const MiB = 1024 * 1024
const int32Max = 2_147_483_647

/** The group config whose default is `group.commit.durability`. */
export const COMMIT_DURABILITY = 'bayou.commit.durability'
export const commitDurabilities = ['durable', 'buffered'] as const
/** With `buffered`, a crash can undo the commits of this many milliseconds. */
export const BUFFERED_COMMITS_MS = 1000

type Ranged<Type extends string, Name extends string> = Record<`group.${Type}.${'' | 'min.' | 'max.'}${Name}`, Setting<number>>

export const shareSettings = {
  ...ranged(
    'share',
    'session.timeout.ms',
    [45_000, 45_000, 60_000],
    [1, int32Max],
    'Milliseconds without a heartbeat after which a member leaves its share group.',
  ),
  ...ranged(
    'share',
    'heartbeat.interval.ms',
    [5000, 5000, 15_000],
    [1, int32Max],
    'Milliseconds between two heartbeats of a member of a share group.',
  ),
  ...ranged(
    'share',
    'record.lock.duration.ms',
    [15_000, 30_000, 60_000],
    [1000, 3_600_000],
    'Milliseconds after which a record that was neither acknowledged nor renewed is delivered again.',
  ),
  ...ranged('share', 'delivery.count.limit', [2, 5, 10], [2, 25], 'How often a record is delivered before it is given up.'),
  ...ranged(
    'share',
    'partition.max.record.locks',
    [100, 2000, 4000],
    [100, 10_000],
    'Most records of one partition that were delivered to a share group and are not finished.',
  ),
  'group.share.max.size': kafka(integer(200, 1, 1000, 'Most members of one share group.')),
  'group.share.max.share.sessions': kafka(integer(2000, 1, int32Max, 'Most share consumers that fetch at a time.')),
  'errors.deadletterqueue.auto.create.topics.enable': kafka(
    flag(false, 'Whether the dead-letter topic of a share group is created if it does not exist.'),
  ),
  'errors.deadletterqueue.topic.name.prefix': kafka(
    text(
      'dlq.',
      /^[\w.-]*$/,
      'letters, digits, dots, underscores and hyphens',
      'How the names of dead-letter topics must begin. Empty: any name is allowed.',
    ),
  ),
  'share.coordinator.state.topic.num.partitions': kafka(
    integer(50, 1, 10_000, 'Partitions of __share_group_state. It has an effect only before the topic exists.'),
  ),
  'share.state.bytes': integer(
    128 * MiB,
    MiB,
    1024 * 1024 * MiB,
    'Memory in bytes for the delivery state of share groups, about 130 bytes for each record in flight. Above it delivery is slow.',
  ),
}

export const streamsSettings = {
  ...ranged(
    'streams',
    'session.timeout.ms',
    [45_000, 45_000, 60_000],
    [1, int32Max],
    'Milliseconds without a heartbeat after which a member leaves its streams group.',
  ),
  ...ranged(
    'streams',
    'heartbeat.interval.ms',
    [5000, 5000, 15_000],
    [1, int32Max],
    'Milliseconds between two heartbeats of a member of a streams group.',
  ),
  'group.streams.initial.rebalance.delay.ms': kafka(
    integer(3000, 0, int32Max, 'Milliseconds for which an empty streams group waits for more members before it assigns tasks.'),
  ),
  'group.streams.num.standby.replicas': kafka(integer(0, 0, 10, 'Copies of the state of each task that other instances keep.')),
  'group.streams.max.standby.replicas': kafka(
    integer(2, 0, 10, 'Highest streams.num.standby.replicas that a group can be configured to have.'),
  ),
  'group.streams.max.size': kafka(integer(500, 1, int32Max, 'Most members of one streams group. Each stream thread is a member.')),
}

/** The group configs that have the three settings of `ranged`, by the type of group. */
export const rangedGroupConfigs = [
  ['consumer', 'heartbeat.interval.ms'],
  ['consumer', 'session.timeout.ms'],
  ['share', 'delivery.count.limit'],
  ['share', 'heartbeat.interval.ms'],
  ['share', 'partition.max.record.locks'],
  ['share', 'record.lock.duration.ms'],
  ['share', 'session.timeout.ms'],
  ['streams', 'heartbeat.interval.ms'],
  ['streams', 'session.timeout.ms'],
].map(([type, name]) => ({
  name: `${type}.${name}`,
  setting: `group.${type}.${name}`,
  min: `group.${type}.min.${name}`,
  max: `group.${type}.max.${name}`,
}))

/** The types of groups whose heartbeats must be more frequent than their session timeout. */
export const heartbeatGroupTypes = ['consumer', 'share', 'streams'] as const

/** Returns the settings for the minimum, the default and the maximum of a group config. */
function ranged<Type extends string, Name extends string>(
  type: Type,
  name: Name,
  [min, usual, max]: readonly [number, number, number],
  allowed: readonly [number, number],
  doc: string,
): Ranged<Type, Name> {
  return {
    [`group.${type}.${name}`]: kafka(integer(usual, ...allowed, doc)),
    [`group.${type}.min.${name}`]: kafka(integer(min, ...allowed, `Lowest ${type}.${name} that a group can be configured to have.`)),
    [`group.${type}.max.${name}`]: kafka(integer(max, ...allowed, `Highest ${type}.${name} that a group can be configured to have.`)),
  } as Ranged<Type, Name>
}
