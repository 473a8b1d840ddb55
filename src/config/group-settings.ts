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
    'Share group session timeout, in milliseconds. A member that sends no heartbeat for this long is removed.',
  ),
  ...ranged(
    'share',
    'heartbeat.interval.ms',
    [5000, 5000, 15_000],
    [1, int32Max],
    'Heartbeat interval for share group members, in milliseconds.',
  ),
  ...ranged(
    'share',
    'record.lock.duration.ms',
    [15_000, 30_000, 60_000],
    [1000, 3_600_000],
    'Record lock duration, in milliseconds. A record is redelivered if it is neither acknowledged nor renewed within this time.',
  ),
  ...ranged('share', 'delivery.count.limit', [2, 5, 10], [2, 25], 'Maximum number of delivery attempts for a record in a share group.'),
  ...ranged(
    'share',
    'partition.max.record.locks',
    [100, 2000, 4000],
    [100, 10_000],
    'Maximum number of in-flight records (delivered but not completed) per partition and share group.',
  ),
  'group.share.max.size': kafka(integer(200, 1, 1000, 'Maximum number of members in a share group.')),
  'group.share.max.share.sessions': kafka(
    integer(2000, 1, int32Max, 'Maximum number of concurrent share sessions (fetching share consumers).'),
  ),
  'errors.deadletterqueue.auto.create.topics.enable': kafka(
    flag(false, "Whether to create a share group's dead-letter topic automatically if it does not exist."),
  ),
  'errors.deadletterqueue.topic.name.prefix': kafka(
    text(
      'dlq.',
      /^[\w.-]*$/,
      'letters, digits, dots, underscores and hyphens',
      'Required prefix for dead-letter topic names. If empty, any name is allowed.',
    ),
  ),
  'share.coordinator.state.topic.num.partitions': kafka(
    integer(50, 1, 10_000, 'Number of partitions of __share_group_state. Applies only when that topic is created.'),
  ),
  'share.state.bytes': integer(
    128 * MiB,
    MiB,
    1024 * 1024 * MiB,
    'Memory limit for share group delivery state, in bytes (about 130 per in-flight record). Above the limit, delivery slows down.',
  ),
}

export const streamsSettings = {
  ...ranged(
    'streams',
    'session.timeout.ms',
    [45_000, 45_000, 60_000],
    [1, int32Max],
    'Streams group session timeout, in milliseconds. A member that sends no heartbeat for this long is removed.',
  ),
  ...ranged(
    'streams',
    'heartbeat.interval.ms',
    [5000, 5000, 15_000],
    [1, int32Max],
    'Heartbeat interval for streams group members, in milliseconds.',
  ),
  'group.streams.initial.rebalance.delay.ms': kafka(
    integer(3000, 0, int32Max, 'How long an empty streams group waits for more members before it assigns tasks, in milliseconds.'),
  ),
  'group.streams.num.standby.replicas': kafka(integer(0, 0, 10, "Number of standby replicas of each task's state on other instances.")),
  'group.streams.max.standby.replicas': kafka(integer(2, 0, 10, 'Maximum value of the group config streams.num.standby.replicas.')),
  'group.streams.max.size': kafka(
    integer(500, 1, int32Max, 'Maximum number of members in a streams group. Each stream thread is a member.'),
  ),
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
    [`group.${type}.min.${name}`]: kafka(integer(min, ...allowed, `Minimum value of the group config ${type}.${name}.`)),
    [`group.${type}.max.${name}`]: kafka(integer(max, ...allowed, `Maximum value of the group config ${type}.${name}.`)),
  } as Ranged<Type, Name>
}
