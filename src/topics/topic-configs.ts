/**
 * The configs of a topic: all that Kafka 4.4 and 3.9 know, with their types and defaults, the broker setting that is their synonym, and
 * what they do here. CreateTopics and the alter APIs validate against this table, DescribeConfigs prints it. Configs that nothing here acts
 * on are kept and shown all the same, because clients set them and compare them with what they have set.
 */
import { UNKNOWN_TOPIC_CONFIG } from '../../protocol/error-text.ts'
import { TABLE_RETENTION_AS_TOPIC } from '../../storage/retention-rule.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { SHARDS_MAX, shardConfig } from '../../storage/journal/shards.ts'
import { settingOf } from '../config/settings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import {
  attachFrom,
  attachValue,
  emptyItemMessage,
  flag,
  gzipLevel,
  hasEmptyItem,
  int,
  listItems,
  listOf,
  long,
  jsonHints,
  messageName,
  oneOf,
  ratio,
  subjectName,
  throttledReplicas,
} from '../metadata/config-values.ts'
import type { ValueCheck } from '../metadata/config-values.ts'
import { configLengthProblem } from '../metadata/metadata-limits.ts'

/** As in DescribeConfigs: BOOLEAN 1, STRING 2, INT 3, SHORT 4, LONG 5, DOUBLE 6, LIST 7, CLASS 8, PASSWORD 9. */
export const configType = { boolean: 1, string: 2, int: 3, short: 4, long: 5, double: 6, list: 7 } as const

export interface TopicConfigDefinition {
  readonly name: string
  readonly type: keyof typeof configType
  /** The broker setting whose value counts if the topic has none. */
  readonly setting?: SettingName
  /** The default of a config that has no such setting. */
  readonly default?: string
  readonly check: ValueCheck
  /** The value is a keyword, up to a colon. It is taken in any letter case, unlike those of Kafka, and stored in lower case. */
  readonly isKeyword?: true
  readonly documentation: string
  /** The value is stored and shown, but has no effect. */
  readonly withoutEffect?: true
  /** Removed in Kafka 4, so it is shown only if it is set. */
  readonly removedInKafka4?: true
  /** Only for attached topics, so it is shown only if it is set. It cannot be altered. */
  readonly attaches?: true
}

const DURABLE = 'every record is on the object store before it is acknowledged, whatever the value.'
const FOLLOWERS = 'there are no followers; the object store replicates.'
const INDEX_FILES = 'tables have statistics instead of index files.'
const TIERS = 'all records are on the object store.'

export const topicConfigs: readonly TopicConfigDefinition[] = [
  {
    name: 'cleanup.policy',
    type: 'list',
    setting: 'log.cleanup.policy',
    check: listOf(['compact', 'delete']),
    documentation:
      'What happens to old records. delete: they are deleted by age and size. compact: the newest record of each key stays; every record needs a key.',
  },
  {
    name: 'compression.gzip.level',
    type: 'int',
    default: '-1',
    check: gzipLevel,
    documentation: 'Level of gzip where compression.type is gzip, from 1 to 9; -1 is the default of the library.',
  },
  withoutEffect('compression.lz4.level', 'int', '9', int(1, 17), 'batches are compressed with one level of lz4.'),
  {
    name: 'compression.type',
    type: 'string',
    setting: 'compression.type',
    check: oneOf(['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer']),
    documentation:
      'Codec of record batches. producer keeps what producers chose. With any other value the broker compresses batches that have another codec again, which costs processor time.',
  },
  {
    name: 'compression.zstd.level',
    type: 'int',
    default: '3',
    check: int(-131_072, 22),
    documentation: 'Level of zstd where compression.type is zstd.',
  },
  {
    name: 'delete.retention.ms',
    type: 'long',
    setting: 'log.cleaner.delete.retention.ms',
    check: long(0n),
    documentation: 'Milliseconds for which a compacted topic keeps tombstones after the records that they delete are gone.',
  },
  {
    name: 'errors.deadletterqueue.group.enable',
    type: 'boolean',
    default: 'false',
    check: flag,
    documentation: 'Whether share groups may use the topic for their dead letters.',
  },
  {
    name: 'file.delete.delay.ms',
    type: 'long',
    setting: 'log.segment.delete.delay.ms',
    check: long(0n),
    documentation:
      'Milliseconds for which a data file is kept after it has left the table, if longer than table.deleted.file.retention.ms: queries may still read it. If a topic sets it above topic.delete.delay.ms, it is also kept for so long after its deletion.',
  },
  withoutEffect('flush.messages', 'long', '9223372036854775807', long(1n), DURABLE),
  withoutEffect('flush.ms', 'long', '9223372036854775807', long(0n), DURABLE),
  withoutEffect('follower.replication.throttled.replicas', 'list', '', throttledReplicas, FOLLOWERS),
  withoutEffect('index.interval.bytes', 'int', '4096', int(0), INDEX_FILES),
  withoutEffect('leader.replication.throttled.replicas', 'list', '', throttledReplicas, FOLLOWERS),
  withoutEffect('local.retention.bytes', 'long', '-2', long(-2n), TIERS),
  withoutEffect('local.retention.ms', 'long', '-2', long(-2n), TIERS),
  {
    name: 'max.compaction.lag.ms',
    type: 'long',
    setting: 'log.cleaner.max.compaction.lag.ms',
    check: long(1n),
    documentation: 'Age in milliseconds at which records in the table are compacted, whatever min.cleanable.dirty.ratio is.',
  },
  {
    name: 'max.decompressed.message.bytes',
    type: 'int',
    setting: 'max.decompressed.message.bytes',
    check: int(1, 2_147_483_639),
    documentation:
      'Largest record that the topic accepts in a compressed batch, in bytes after decompression. Records that are already stored are not affected.',
  },
  {
    name: 'max.message.bytes',
    type: 'int',
    setting: 'message.max.bytes',
    check: int(0),
    documentation: 'Largest record batch that the topic accepts, in bytes as it is sent.',
  },
  {
    name: 'message.downconversion.enable',
    type: 'boolean',
    default: 'true',
    check: flag,
    documentation:
      'Whether consumers that need the message formats from before Kafka 0.11 are served. If not, they get UNSUPPORTED_VERSION.',
    removedInKafka4: true,
  },
  {
    ...withoutEffect('message.format.version', 'string', '3.0-IV1', () => null, 'records are kept in the format of Kafka 0.11 and later.'),
    removedInKafka4: true,
  },
  {
    name: 'message.timestamp.after.max.ms',
    type: 'long',
    setting: 'log.message.timestamp.after.max.ms',
    check: long(0n),
    documentation: "Milliseconds by which a producer's timestamp may be ahead of the broker's clock. Only with CreateTime.",
  },
  {
    name: 'message.timestamp.before.max.ms',
    type: 'long',
    setting: 'log.message.timestamp.before.max.ms',
    check: long(0n),
    documentation: "Milliseconds by which a producer's timestamp may be behind the broker's clock. Only with CreateTime.",
  },
  {
    name: 'message.timestamp.difference.max.ms',
    type: 'long',
    default: '9223372036854775807',
    check: long(0n),
    documentation: 'Stands for message.timestamp.before.max.ms and message.timestamp.after.max.ms where these are not set.',
    removedInKafka4: true,
  },
  {
    name: 'message.timestamp.type',
    type: 'string',
    setting: 'log.message.timestamp.type',
    check: oneOf(['CreateTime', 'LogAppendTime']),
    documentation: 'Whether records have the time of the producer (CreateTime) or of the broker (LogAppendTime).',
  },
  {
    name: 'min.cleanable.dirty.ratio',
    type: 'double',
    setting: 'log.cleaner.min.cleanable.ratio',
    check: ratio,
    documentation:
      'Share of the bytes of a partition in the table that must be new since the last compaction before it is compacted again, from 0 to 1.',
  },
  {
    name: 'min.compaction.lag.ms',
    type: 'long',
    setting: 'log.cleaner.min.compaction.lag.ms',
    check: long(0n),
    documentation: 'Age in milliseconds below which records are not compacted. The newest record of a data file counts for all of it.',
  },
  {
    ...withoutEffect('min.insync.replicas', 'int', '1', int(1), `the object store replicates, and ${DURABLE}`),
    setting: 'min.insync.replicas',
  },
  withoutEffect('preallocate', 'boolean', 'false', flag, 'there are no log files on a local disk.'),
  withoutEffect('remote.copy.lag.bytes', 'long', '-1', long(-1n), TIERS),
  withoutEffect('remote.copy.lag.ms', 'long', '0', long(-1n), TIERS),
  withoutEffect('remote.log.copy.disable', 'boolean', 'false', flag, TIERS),
  withoutEffect('remote.log.delete.on.disable', 'boolean', 'false', flag, TIERS),
  withoutEffect('remote.storage.enable', 'boolean', 'false', flag, TIERS),
  {
    name: 'retention.bytes',
    type: 'long',
    setting: 'log.retention.bytes',
    check: long(),
    documentation: 'Size of a partition in bytes above which its oldest records are deleted; -1 is no limit.',
  },
  {
    name: 'retention.ms',
    type: 'long',
    setting: 'log.retention.ms',
    check: long(-1n),
    documentation: 'Age in milliseconds at which records are deleted; -1 keeps them.',
  },
  {
    name: 'segment.bytes',
    type: 'int',
    setting: 'log.segment.bytes',
    check: int(1024 * 1024),
    documentation:
      'Size in bytes up to which data files are merged, at most 64 MiB, or 240 MiB for a busy topic if the value allows that: retention removes whole files. The newest records of a compacted topic are not compacted until there are so many bytes of them, like the active segment in Kafka.',
  },
  withoutEffect('segment.index.bytes', 'int', '10485760', int(4), INDEX_FILES),
  withoutEffect('segment.jitter.ms', 'long', '0', long(0n), 'data files are written with every flush.'),
  {
    name: 'segment.ms',
    type: 'long',
    setting: 'log.roll.ms',
    check: long(1n),
    documentation:
      'Data files are merged with files that expire at most so many milliseconds after them, or a minute if that is longer: retention removes whole files. The newest records of a compacted topic are not compacted for at most so long, like the active segment in Kafka.',
  },
  withoutEffect('unclean.leader.election.enable', 'boolean', 'false', flag, 'a leader always has every acknowledged record.'),
  {
    name: 'bayou.table.flush.interval.ms',
    type: 'int',
    setting: 'table.flush.interval.ms',
    check: int(10),
    documentation: 'Longest time in milliseconds until new records are in the Delta table of the topic.',
  },
  {
    name: 'bayou.table.poll.interval.ms',
    type: 'int',
    setting: 'table.poll.interval.ms',
    check: int(-1),
    documentation:
      'Longest time in milliseconds between two polls for rows that other programs append, while a consumer waits; -1: no polls.',
  },
  {
    name: 'bayou.table.flush.bytes',
    type: 'int',
    setting: 'table.flush.bytes',
    check: int(65_536),
    documentation: 'Bytes of new records that are committed to the Delta table before the interval is over.',
  },
  {
    name: 'bayou.value.format',
    type: 'string',
    setting: 'table.value.format',
    check: oneOf(['bytes', 'auto', 'json', 'schema']),
    isKeyword: true,
    documentation:
      'Format of message values. auto: the fields of JSON, Avro and Protobuf are typed columns of the table, in all rows as the newest schema reads them. json, schema: the same for JSON objects, or for values with a registered schema, but rows that are in the table keep their columns. Consumers always get the bytes that were produced.',
  },
  {
    name: 'bayou.key.format',
    type: 'string',
    setting: 'table.key.format',
    check: oneOf(['bytes', 'auto', 'schema']),
    isKeyword: true,
    documentation:
      'Format of message keys. auto: the fields of JSON, Avro and Protobuf keys are also in the column keyFields. schema: only those of new keys with a registered schema are.',
  },
  {
    name: 'bayou.value.subject',
    type: 'string',
    default: '',
    check: subjectName,
    documentation:
      'Subject of the schemas of values. Values without the id of a schema are read with its latest version, and bayou.value.validate accepts its ids instead of those of TOPIC-value.',
  },
  {
    name: 'bayou.value.message',
    type: 'string',
    default: '',
    check: messageName,
    documentation: 'Protobuf message of values without the id of a schema, such as shop.Order. Default: the first message of the schema.',
  },
  {
    name: 'bayou.value.validate',
    type: 'string',
    default: 'none',
    check: oneOf(['none', 'id', 'full']),
    isKeyword: true,
    documentation:
      'What producers may write. id: values with the id of a schema of the subject TOPIC-value. full: only those that also fit that schema; with bayou.value.subject also values without an id that fit its latest version. Tombstones always pass.',
  },
  {
    name: 'bayou.value.json.types',
    type: 'string',
    default: 'basic',
    check: oneOf(['basic', 'full']),
    isKeyword: true,
    documentation:
      'Types of new columns for JSON values. basic: arrays and times are text. full: arrays are lists, and times and dates have their types.',
  },
  {
    name: 'bayou.value.json.hints',
    type: 'string',
    default: '',
    check: jsonHints,
    documentation:
      'Types of fields of JSON values, as PATH:TYPE with commas between them, such as **.price:decimal(10,2),ts_ms:epoch-millis,labels:map. Hints imply bayou.value.json.types=full.',
  },
  {
    name: 'bayou.value.columns.max',
    type: 'int',
    setting: 'table.value.columns.max',
    check: int(1, 1000),
    documentation:
      'Most typed columns of the table, counted by their innermost fields. Further fields have no column of their own. With the format auto, the fields of a schema or of a change event get up to 4,096 columns regardless.',
  },
  {
    name: 'bayou.table.retype.bytes.max',
    type: 'long',
    default: String(100 * 2 ** 30),
    check: long(-1n),
    documentation:
      'Most bytes of data files that the format auto rewrites after a change of the format or of a schema; -1: no limit. If there are more, older rows keep their columns, and SQL warns of that.',
  },
  {
    name: 'bayou.current.table',
    type: 'boolean',
    default: 'false',
    check: flag,
    documentation:
      'Whether the leader keeps a second Delta table with one row for each key, in the folder current/. It outlives the retention of the topic, and is what current.TOPIC reads. It needs the optional package @duckdb/node-api.',
  },
  {
    name: 'bayou.table.retention.ms',
    type: 'long',
    default: String(TABLE_RETENTION_AS_TOPIC),
    check: long(BigInt(TABLE_RETENTION_AS_TOPIC)),
    documentation:
      'Age in milliseconds at which rows leave the Delta table once consumers no longer see them because of retention.ms, retention.bytes or DeleteRecords; -1 keeps them, -2 removes them at once.',
  },
  {
    name: 'bayou.rack',
    type: 'string',
    default: '',
    check: () => null,
    documentation: 'The topic is led by a broker with this broker.rack whenever one serves.',
  },
  {
    name: shardConfig,
    type: 'int',
    default: '0',
    check: int(0),
    documentation: `Divides the topic into at most ${SHARDS_MAX} shards of so many consecutive partitions, which have a leader each and share the table. It can be altered under load, and a value of at least the number of partitions keeps the topic whole. 0: the brokers split the topic when it is too busy for one of them, and join it when it has been quiet.`,
  },
  attachment(
    'bayou.attach.table',
    () => null,
    'Address of a Delta table that another program writes. Its rows are the records of the topic, which takes no other records.',
  ),
  attachment(
    'bayou.attach.key',
    () => null,
    'Key of the records of an attached table: a column, a path such as user.id, or several with commas.',
  ),
  {
    ...attachment(
      'bayou.attach.value',
      attachValue,
      'Value of the records of an attached table: json for all columns as a JSON object, which is the default, or column:NAME for one column.',
    ),
    isKeyword: true,
  },
  attachment(
    'bayou.attach.timestamp',
    () => null,
    'Column or path in the attached table with the time of the records, also as a string in ISO 8601. Default: when the row was written.',
  ),
  {
    ...attachment(
      'bayou.attach.from',
      attachFrom,
      'The first rows of the attached table that are records: earliest for all, which is the default, latest for new ones, or version:NUMBER.',
    ),
    isKeyword: true,
  },
]

const byName = new Map(topicConfigs.map(definition => [definition.name, definition]))

export function topicConfigDefinition(name: string): TopicConfigDefinition | undefined {
  return byName.get(name)
}

/** Whether Kafka lacks this config, or means something else by it. A mirror does not follow its source in these. */
export function isOwnConfig(name: string): boolean {
  return name.startsWith('bayou.') || name === 'file.delete.delay.ms'
}

/** Returns an error message if the configs of a topic are invalid, otherwise null. Messages are Kafka's if it has one for the case. */
export function topicConfigProblem(configs: ReadonlyMap<string, string | null>, config: Config): string | null {
  const tooLong = configLengthProblem(configs)
  if (tooLong !== null) return tooLong
  for (const [name, value] of configs) {
    const definition = byName.get(name)
    if (definition === undefined) return `${UNKNOWN_TOPIC_CONFIG}: ${name}`
    if (value === null) return `Null value not supported for topic configs: ${name}`
    // Lists of replicas may have empty items.
    if (name === 'cleanup.policy' && hasEmptyItem(value)) return emptyItemMessage(name)
    const problem = definition.check(spelled(definition, value))
    if (problem !== null) return `Invalid value ${value} for configuration ${name}: ${problem}`
  }
  const lagMs = (name: string): bigint => BigInt(configs.get(name) ?? defaultTopicConfig(byName.get(name)!, config))
  const [minMs, maxMs] = [lagMs('min.compaction.lag.ms'), lagMs('max.compaction.lag.ms')]
  return minMs > maxMs ? `conflict topic config setting min.compaction.lag.ms (${minMs}) > max.compaction.lag.ms (${maxMs})` : null
}

/** Valid configs as Kafka shows them: lists without blanks, flags and keywords in lower case. */
export function canonicalConfigs(configs: ReadonlyMap<string, string | null>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Array.from(configs, ([name, given]) => {
      const value = spelled(byName.get(name), given ?? '')
      const type = byName.get(name)?.type
      return [name, type === 'list' ? listItems(value).join(',') : type === 'boolean' ? value.toLowerCase() : value]
    }),
  )
}

/** Returns the names of configs without effect that have a value other than the default. */
export function configsWithoutEffect(own: Readonly<Record<string, string>>, config: Config): string[] {
  return Object.entries(own).flatMap(([name, value]) => {
    const definition = byName.get(name)
    return definition?.withoutEffect === true && value !== defaultTopicConfig(definition, config) ? [name] : []
  })
}

/** The configs for which the settings of this broker do not count: the topic's own, and the formats that it has inherited. */
export function configsOf({ configs, inherited }: Pick<TopicRecord, 'configs' | 'inherited'>): TopicRecord['configs'] {
  return inherited === undefined ? configs : { ...inherited, ...configs }
}

/** The value in force: the topic's own, else the broker's. */
export function effectiveTopicConfig(definition: TopicConfigDefinition, own: Readonly<Record<string, string>>, config: Config): string {
  return own[definition.name] ?? defaultTopicConfig(definition, config)
}

export function defaultTopicConfig(definition: TopicConfigDefinition, config: Config): string {
  return definition.setting !== undefined ? settingOf(definition.setting).format(config[definition.setting]) : (definition.default ?? '')
}

function spelled(definition: TopicConfigDefinition | undefined, given: string): string {
  return definition?.isKeyword === true ? given.trim().replace(/^[^:]*/, word => word.toLowerCase()) : given.trim()
}

function attachment(name: string, check: ValueCheck, documentation: string): TopicConfigDefinition {
  return {
    name,
    type: 'string',
    default: '',
    check,
    documentation: `${documentation} It is fixed when the topic is created.`,
    attaches: true,
  }
}

function withoutEffect(
  name: string,
  type: TopicConfigDefinition['type'],
  byDefault: string,
  check: ValueCheck,
  reason: string,
): TopicConfigDefinition {
  return { name, type, default: byDefault, check, documentation: `Has no effect: ${reason}`, withoutEffect: true }
}
