/**
 * The configs of a topic: all that Kafka 4.4 and 3.9 know, with their types and defaults, the broker setting that is their synonym, and
 * what they do here. CreateTopics and the alter APIs validate against this table, DescribeConfigs prints it. Configs that nothing here acts
 * on are kept and shown all the same, because clients set them and compare them with what they have set.
 */
import { UNKNOWN_TOPIC_CONFIG } from '../../protocol/error-text.ts'
import { TABLE_RETENTION_AS_TOPIC } from '../../storage/retention-rule.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { firstDefaults } from '../../storage/journal/first-defaults.ts'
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
import { recordParts } from '../../storage/record-names.ts'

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

const DURABLE = 'every record is written to the object store before it is acknowledged.'
const FOLLOWERS = 'there are no follower replicas; the object store replicates the data.'
const INDEX_FILES = 'tables use statistics instead of index files.'
const TIERS = 'all records are already in the object store.'

export const FIELD_NAMES = 'bayou.value.field.names'

export const topicConfigs: readonly TopicConfigDefinition[] = [
  {
    name: 'cleanup.policy',
    type: 'list',
    setting: 'log.cleanup.policy',
    check: listOf(['compact', 'delete']),
    documentation:
      'Cleanup policy. `delete` removes old records by age and size. `compact` keeps the latest record for each key, and requires every record to have a key.',
  },
  {
    name: 'compression.gzip.level',
    type: 'int',
    default: '-1',
    check: gzipLevel,
    documentation: 'Compression level if compression.type is gzip, from 1 to 9. -1 uses the library default.',
  },
  withoutEffect('compression.lz4.level', 'int', '9', int(1, 17), 'lz4 compression uses a fixed level.'),
  {
    name: 'compression.type',
    type: 'string',
    setting: 'compression.type',
    check: oneOf(['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer']),
    documentation:
      'Compression codec for record batches. `producer` keeps the codec that the producer used. With any other value, the broker recompresses batches that use a different codec, which costs CPU time.',
  },
  {
    name: 'compression.zstd.level',
    type: 'int',
    default: '3',
    check: int(-131_072, 22),
    documentation: 'Compression level if compression.type is zstd.',
  },
  {
    name: 'delete.retention.ms',
    type: 'long',
    setting: 'log.cleaner.delete.retention.ms',
    check: long(0n),
    documentation: 'How long tombstones are retained after compaction has removed the records they delete, in milliseconds.',
  },
  {
    name: 'errors.deadletterqueue.group.enable',
    type: 'boolean',
    default: 'false',
    check: flag,
    documentation: 'Whether share groups may use this topic as a dead-letter queue.',
  },
  {
    name: 'file.delete.delay.ms',
    type: 'long',
    setting: 'log.segment.delete.delay.ms',
    check: long(0n),
    documentation:
      'How long a data file is retained for queries after its removal from the table, in milliseconds. Applies only if longer than table.deleted.file.retention.ms. If set on the topic and longer than topic.delete.delay.ms, it is also how long the topic is retained after deletion.',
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
    documentation: 'Age in milliseconds at which records in the table are compacted regardless of min.cleanable.dirty.ratio.',
  },
  {
    name: 'max.decompressed.message.bytes',
    type: 'int',
    setting: 'max.decompressed.message.bytes',
    check: int(1, 2_147_483_639),
    documentation:
      'Maximum decompressed size of one record in a compressed batch, in bytes. Records that are already stored are not affected.',
  },
  {
    name: 'max.message.bytes',
    type: 'int',
    setting: 'message.max.bytes',
    check: int(0),
    documentation: 'Maximum record batch size in bytes, as sent by the producer.',
  },
  {
    name: 'message.downconversion.enable',
    type: 'boolean',
    default: 'true',
    check: flag,
    documentation:
      'Whether to down-convert messages for consumers that need a format older than Kafka 0.11. If false, they get UNSUPPORTED_VERSION.',
    removedInKafka4: true,
  },
  {
    ...withoutEffect('message.format.version', 'string', '3.0-IV1', () => null, 'records always use the format of Kafka 0.11 and later.'),
    removedInKafka4: true,
  },
  {
    name: 'message.timestamp.after.max.ms',
    type: 'long',
    setting: 'log.message.timestamp.after.max.ms',
    check: long(0n),
    documentation: "How far a producer's timestamp may be ahead of the broker's clock, in milliseconds. Applies only to CreateTime.",
  },
  {
    name: 'message.timestamp.before.max.ms',
    type: 'long',
    setting: 'log.message.timestamp.before.max.ms',
    check: long(0n),
    documentation: "How far a producer's timestamp may be behind the broker's clock, in milliseconds. Applies only to CreateTime.",
  },
  {
    name: 'message.timestamp.difference.max.ms',
    type: 'long',
    default: '9223372036854775807',
    check: long(0n),
    documentation: 'Fallback for message.timestamp.before.max.ms and message.timestamp.after.max.ms if they are not set.',
    removedInKafka4: true,
  },
  {
    name: 'message.timestamp.type',
    type: 'string',
    setting: 'log.message.timestamp.type',
    check: oneOf(['CreateTime', 'LogAppendTime']),
    documentation: 'Whether record timestamps are set by the producer (CreateTime) or the broker (LogAppendTime).',
  },
  {
    name: 'min.cleanable.dirty.ratio',
    type: 'double',
    setting: 'log.cleaner.min.cleanable.ratio',
    check: ratio,
    documentation:
      "Fraction (0 to 1) of a partition's bytes in the table that must be new since the last compaction before it is compacted again.",
  },
  {
    name: 'min.compaction.lag.ms',
    type: 'long',
    setting: 'log.cleaner.min.compaction.lag.ms',
    check: long(0n),
    documentation:
      "Minimum time a record remains uncompacted, in milliseconds. The age of a data file's newest record applies to the whole file.",
  },
  {
    ...withoutEffect('min.insync.replicas', 'int', '1', int(1), `the object store replicates the data, and ${DURABLE}`),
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
    documentation: 'Maximum partition size in bytes before the oldest records are deleted. -1 means no limit.',
  },
  {
    name: 'retention.ms',
    type: 'long',
    setting: 'log.retention.ms',
    check: long(-1n),
    documentation: 'How long records are retained before deletion, in milliseconds. -1 means no time limit.',
  },
  {
    name: 'segment.bytes',
    type: 'int',
    setting: 'log.segment.bytes',
    check: int(1024 * 1024),
    documentation:
      "Target size of merged data files, in bytes. It is capped at 64 MiB, but a busy topic can get files of up to 240 MiB if this value is at least that large. Retention deletes whole files. In a compacted topic, up to this many bytes of the newest records are exempt from compaction, like Kafka's active segment.",
  },
  withoutEffect('segment.index.bytes', 'int', '10485760', int(4), INDEX_FILES),
  withoutEffect('segment.jitter.ms', 'long', '0', long(0n), 'data files are written on every flush.'),
  {
    name: 'segment.ms',
    type: 'long',
    setting: 'log.roll.ms',
    check: long(1n),
    documentation:
      "Data files are merged only if they expire within this many milliseconds of each other, or within a minute if that is longer, because retention deletes whole files. In a compacted topic, the newest records are exempt from compaction for at most this long, like Kafka's active segment.",
  },
  withoutEffect('unclean.leader.election.enable', 'boolean', 'false', flag, 'a leader always has every acknowledged record.'),
  {
    name: 'bayou.table.flush.interval.ms',
    type: 'int',
    setting: 'table.flush.interval.ms',
    check: int(10),
    documentation: "Maximum time until new records are flushed to the topic's Delta table, in milliseconds.",
  },
  {
    name: 'bayou.table.poll.interval.ms',
    type: 'int',
    setting: 'table.poll.interval.ms',
    check: int(-1),
    documentation:
      'Maximum interval between polls for rows appended by external writers while a consumer is waiting, in milliseconds. -1 disables polling.',
  },
  {
    name: 'bayou.table.flush.bytes',
    type: 'int',
    setting: 'table.flush.bytes',
    check: int(65_536),
    documentation: 'Bytes of unflushed records that trigger a flush to the Delta table before bayou.table.flush.interval.ms has elapsed.',
  },
  {
    name: 'bayou.value.format',
    type: 'string',
    setting: 'table.value.format',
    check: oneOf(['bytes', 'auto', 'json', 'schema']),
    isKeyword: true,
    documentation:
      'How message values are stored in the table. `auto`: JSON, Avro and Protobuf fields become typed columns, and existing rows are backfilled to match the latest schema. `json` (JSON objects) and `schema` (values with a registered schema): typed columns without backfill. Consumers always get the original bytes.',
  },
  {
    name: 'bayou.key.format',
    type: 'string',
    setting: 'table.key.format',
    check: oneOf(['bytes', 'auto', 'schema']),
    isKeyword: true,
    documentation:
      'How message keys are stored in the table. `auto`: the fields of JSON, Avro and Protobuf keys are also stored in the keyFields column. `schema`: the same, but only for new records whose key has a registered schema.',
  },
  {
    name: 'bayou.value.subject',
    type: 'string',
    default: '',
    check: subjectName,
    documentation:
      'Schema registry subject for message values. Values without a schema id are decoded with its latest version, and bayou.value.validate accepts its schema ids instead of those of TOPIC-value.',
  },
  {
    name: 'bayou.value.message',
    type: 'string',
    default: '',
    check: messageName,
    documentation: 'Protobuf message type for values without a schema id, such as shop.Order. Defaults to the first message in the schema.',
  },
  {
    name: 'bayou.value.validate',
    type: 'string',
    default: 'none',
    check: oneOf(['none', 'id', 'full', 'columns']),
    isKeyword: true,
    documentation:
      'Broker-side schema validation of produced values. `id`: a value must have a schema id from the subject TOPIC-value. `full`: it must also conform to that schema; with bayou.value.subject, values without an id are accepted if they conform to its latest version. `columns`: every field of a value must fit a column that the table has. Tombstones are always accepted.',
  },
  {
    name: 'bayou.value.json.types',
    type: 'string',
    default: 'basic',
    check: oneOf(['basic', 'full']),
    isKeyword: true,
    documentation:
      'Accepted and ignored. In all formats, new JSON columns store arrays as lists, and timestamps and dates with native types.',
  },
  {
    name: 'bayou.value.json.hints',
    type: 'string',
    default: '',
    check: jsonHints,
    documentation:
      'Type hints for JSON fields, as comma-separated PATH:TYPE pairs, such as **.price:decimal(10,2),ts_ms:epoch-millis,labels:map.',
  },
  {
    name: 'bayou.value.columns',
    type: 'string',
    default: 'evolving',
    check: oneOf(['evolving', 'fixed']),
    isKeyword: true,
    documentation:
      'Whether messages may add columns to the table and change their types. With `fixed`, they do not once the table has columns, and further fields are only in the stored message.',
  },
  {
    name: 'bayou.value.columns.max',
    type: 'int',
    setting: 'table.value.columns.max',
    check: int(1, 1000),
    documentation:
      'Maximum number of typed columns in the table, counting leaf fields. Additional fields get no column. With the `auto` format, fields from a schema or a CDC event get up to 4,096 columns regardless.',
  },
  {
    name: FIELD_NAMES,
    type: 'list',
    default: '',
    check: listOf(recordParts.map(part => part.toLowerCase())),
    isKeyword: true,
    documentation:
      "Names of the record's columns, such as `timestamp`, that fields of values get instead of `value_timestamp`. The record's column becomes `recordTimestamp`. Needs the `auto` format, and rewrites the table once. Removing a name changes nothing.",
  },
  {
    name: 'bayou.table.retype.bytes.max',
    type: 'long',
    default: String(100 * 2 ** 30),
    check: long(-1n),
    documentation:
      'Maximum bytes of data files that the `auto` format backfills (rewrites) after a format or schema change. -1 means no limit. Above the limit, older rows keep their existing columns, and SQL refuses queries that would lack values.',
  },
  {
    name: 'bayou.current.table',
    type: 'boolean',
    default: 'false',
    check: flag,
    documentation:
      'Whether to maintain a current-state table: a second Delta table with one row per key, in the folder current/. Topic retention does not apply to it, and SQL reads it as current.TOPIC. Requires the optional package @duckdb/node-api.',
  },
  {
    name: 'bayou.table.retention.ms',
    type: 'long',
    default: String(TABLE_RETENTION_AS_TOPIC),
    check: long(BigInt(TABLE_RETENTION_AS_TOPIC)),
    documentation:
      'Table retention: the age in milliseconds at which rows are deleted from the Delta table, once retention.ms, retention.bytes or DeleteRecords has hidden them from consumers. -1 keeps them forever, and -2 deletes them immediately.',
  },
  {
    name: 'bayou.rack',
    type: 'string',
    default: '',
    check: () => null,
    documentation: "Preferred rack for the topic's leader. A broker with this broker.rack leads the topic whenever one is available.",
  },
  {
    name: shardConfig,
    type: 'int',
    default: '0',
    check: int(0),
    documentation: `Number of consecutive partitions per shard. A topic has at most ${SHARDS_MAX} shards, each with its own leader, and all share one table. Can be changed under load. A value of at least the partition count prevents splitting. With 0, the topic is split automatically when it is too busy for one broker, and rejoined after a quiet period.`,
  },
  attachment(
    'bayou.attach.table',
    () => null,
    "Path or URL of an external Delta table to attach. Its rows become the topic's records, and the topic is read-only.",
  ),
  attachment(
    'bayou.attach.key',
    () => null,
    'Record key for an attached table: a column, a field path such as user.id, or a comma-separated list of these.',
  ),
  {
    ...attachment(
      'bayou.attach.value',
      attachValue,
      'Record value for an attached table: `json` (default) for all columns as a JSON object, or column:NAME for a single column.',
    ),
    isKeyword: true,
  },
  attachment(
    'bayou.attach.timestamp',
    () => null,
    'Column or field path of the attached table that holds the record timestamp. ISO 8601 strings are accepted too. Defaults to the time the row was written.',
  ),
  {
    ...attachment(
      'bayou.attach.from',
      attachFrom,
      'Where the topic starts in the attached table: `earliest` (default) for all rows, `latest` for new rows only, or version:NUMBER.',
    ),
    isKeyword: true,
  },
  {
    name: 'bayou.attach.accept.version',
    type: 'long',
    default: '-1',
    check: long(-1n),
    documentation:
      'An attached topic stops before a change of its table that it cannot follow exactly. It goes on if the change begins at or below this table version.',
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

/**
 * The configs for which the settings of this broker do not count: the topic's own, and those that it has inherited. A record that states no
 * value format is from an earlier release, and its table has bytes until its leader says otherwise.
 */
export function configsOf({ configs, inherited }: Pick<TopicRecord, 'configs' | 'inherited'>): TopicRecord['configs'] {
  return { 'bayou.value.format': firstDefaults['bayou.value.format']!, ...inherited, ...configs }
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
    documentation: `${documentation} Can be set only at topic creation.`,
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
