/**
 * For each operation on a topic, the conditions of the topic that refuse it or make it wait (ADR 13). A metadata change checks them inside
 * its `journal.append`, and a request handler before it acts. The fold never checks them, because earlier releases must compute the same
 * state.
 */
import { isDerived } from './derivations.ts'
import type { TopicRecord } from './entries.ts'
import { isWithheld } from './erasures.ts'
import { isMirror } from './links.ts'
import { isAttached } from './locations.ts'
import { shardConfig } from './shards.ts'
import { emptyJournalState } from './state.ts'
import type { JournalState } from './state.ts'

type State = Pick<JournalState, 'softDeletedTopics' | 'deletedTopics' | 'erasures'>

const conditions = {
  internal: topic => topic.internal,
  attached: isAttached,
  mirror: isMirror,
  notMirror: topic => !isMirror(topic),
  promoting: topic => topic.mirror?.state === 'promoting',
  derived: topic => isDerived(topic),
  notDerived: topic => !isDerived(topic),
  /** Deleted, and can be undeleted. */
  softDeleted: ({ id }, { softDeletedTopics }) => softDeletedTopics.has(id),
  notSoftDeleted: ({ id }, { softDeletedTopics }) => !softDeletedTopics.has(id),
  /** Deleted for good. */
  purged: ({ id }, { deletedTopics }) => deletedTopics.has(id),
  erasing: ({ id }, { erasures }) => erasures.size > 0 && erasures.values().some(({ topicId }) => topicId === id),
  /** Restored with records that were erased after the backup and are not yet erased again. */
  restoring: ({ id }, state) => isWithheld(state, id),
} satisfies Record<string, (topic: TopicRecord, state: State) => boolean>

export type Condition = keyof typeof conditions

export interface Obstacle {
  readonly condition: Condition
  /** `waits`: the condition ends by itself, and the operation goes on then. */
  readonly kind: 'refused' | 'waits'
  /** For the user. */
  readonly reason: string
  /** What the user can do, unless the reason says it. */
  readonly hint?: string
}

/** `what` names the thing that the operation changes, such as a config. */
type Reason = string | ((topic: TopicRecord, what: string) => string)
type Rule = Pick<Obstacle, 'kind' | 'hint'> & { readonly reason: Reason }
/** The rules for one operation. The first condition that holds decides. A condition that is not listed does not block the operation. */
type Row = { readonly [C in Condition]?: Rule }

const refused = (reason: Reason, hint?: string): Rule => ({ kind: 'refused', reason, ...(hint !== undefined && { hint }) })
const waits = (reason: Reason): Rule => ({ kind: 'waits', reason })

export const NOT_SOFT_DELETED = 'No deleted topic with this id is kept.'

const gone: Row = { softDeleted: refused('it does not exist'), purged: refused('it does not exist') }
const withheld = waits(({ name }) => `${name} is restored, and not served until its erased records have left it again`)
const notSoftDeleted = refused(NOT_SOFT_DELETED)
const noMirror = refused(({ name }) => `${name} is no mirror any more.`)
const followsSource = refused(
  ({ name, mirror }, what) => `${name} is a mirror of the link ${mirror!.link}: change the ${what} at the source, or promote the topic.`,
)
const showsTable = refused(
  ({ name, configs }) => `${name} shows the rows of the table ${configs['bayou.attach.table']}: append rows there instead`,
)
const followsQuery = refused(({ name }) => `${name} is a derived topic, which only its query writes: produce to its sources`)
// The partition of a row is computed when it is read, so old records would move.
const keepsPartitions = refused('An attached topic keeps its partitions: attach the table as another topic.')
const unsplit: Row = {
  internal: refused(`An internal topic cannot have ${shardConfig}.`),
  attached: refused(`An attached topic cannot have ${shardConfig}.`),
}

const rules = {
  /** Reads by consumers, by queries, and for the upserts into a current-state table. */
  read: { restoring: withheld, ...gone },
  /** Mirrors are not listed: a mirror's link forwards the batch to its source, or refuses it. */
  produce: { ...gone, attached: showsTable, derived: followsQuery },
  transact: {
    ...gone,
    attached: showsTable,
    mirror: refused(({ name }) => `${name} is a mirror: it takes transactions after its promotion`),
  },
  takeDeadLetters: {
    ...gone,
    attached: refused('the topic is an attached table'),
    mirror: refused('the topic is a mirror'),
    derived: refused('the topic is derived'),
  },
  deleteRecords: {
    ...gone,
    internal: refused('the records of an internal topic cannot be deleted'),
    attached: refused('it is attached to the table of another program: delete the rows with that program'),
    mirror: refused('it is a mirror: delete the records at the source, or promote the topic'),
  },
  addPartitions: { ...gone, attached: keepsPartitions, mirror: followsSource },
  /** Altering the configs that a link copies. The other configs can always be altered. */
  alterKafkaConfigs: { ...gone, mirror: followsSource },
  /** A link copies the partitions or the configs of the source. */
  followSource: { ...gone, notMirror: noMirror },
  /** Setting `bayou.shard.partitions`, which fixes the number of partitions in a shard. */
  pinShards: { ...gone, ...unsplit },
  /** A split or a join. Internal topics follow their bundles. */
  reshard: {
    ...gone,
    ...unsplit,
    erasing: waits('an erasure'),
    promoting: waits('a promotion'),
  },
  erase: {
    softDeleted: refused('it does not exist', 'It is deleted, and its records are kept. Purge it, or undelete it and erase then.'),
    purged: refused('it does not exist'),
    internal: refused('the records of an internal topic cannot be erased'),
    attached: refused(
      'it is attached to the table of another program, which Bayou only reads',
      'Delete the rows with that program, and run VACUUM there.',
    ),
  },
  showCurrentState: {
    ...gone,
    attached: refused('it is attached, so its table has rows and no history of keys; query the table itself'),
  },
  showAsIceberg: {
    ...gone,
    internal: refused('it is an internal topic'),
    attached: refused('it is attached, and Bayou writes nothing into tables of other programs; read it as Delta'),
  },
  /** Handing out credentials for the files of the table. */
  vendCredentials: {
    ...gone,
    internal: refused('it is an internal topic'),
    attached: refused('it is attached to the table of another program', 'Ask the owner of that table for credentials.'),
    restoring: withheld,
  },
  /** Registering the table in Glue or Unity Catalog. */
  publish: {
    ...gone,
    internal: refused('it is an internal topic'),
    attached: refused('it is attached to the table of another program', 'Register that table with the program that writes it.'),
  },
  promote: {
    ...gone,
    notMirror: noMirror,
    promoting: refused(({ name }) => `the topic ${name} is being promoted`, 'Try again in half a minute.'),
  },
  /** Using the topic as a source in the query of a derived topic. */
  deriveFrom: { ...gone, internal: refused('it is an internal topic') },
  /** A new query, a pause, a resume or a detach. */
  alterDerivation: { ...gone, notDerived: refused('it is no derived topic', 'bayou derive create makes one.') },
  delete: gone,
  undelete: { notSoftDeleted },
  purge: { notSoftDeleted },
} satisfies Record<string, Row>

export type TopicOperation = keyof typeof rules

export const topicOperations = Object.keys(rules) as readonly TopicOperation[]

const rows = new Map(topicOperations.map(operation => [operation, Object.entries(rules[operation]) as [Condition, Rule][]]))

/** Returns null if nothing hinders the operation, and allocates nothing then. */
export function obstacleTo(operation: TopicOperation, topic: TopicRecord, state: State, what = 'topic'): Obstacle | null {
  for (const [condition, rule] of rows.get(operation)!) {
    if (conditions[condition](topic, state))
      return { ...rule, condition, reason: typeof rule.reason === 'string' ? rule.reason : rule.reason(topic, what) }
  }
  return null
}

/** Like `obstacleTo`, but checks only the topic's record. For a topic that exists and has no running erasure. */
export function obstacleInRecord(operation: TopicOperation, topic: TopicRecord): Obstacle | null {
  return obstacleTo(operation, topic, emptyJournalState)
}
