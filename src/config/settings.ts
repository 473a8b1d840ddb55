/**
 * Every setting of the broker, declared once. Flags, environment variables, the file, `bayou config`, docs/CONFIG.md and the `Config` type
 * follow from these declarations. Each text names the unit of the value.
 */
import { journalRetentionMinMs } from '../../storage/journal/floor.ts'
import { address, flag, integer, integerOrAuto, kafka, long, oneOf, optionalAddress, ratio, someOf, text } from './setting.ts'
import type { Setting } from './setting.ts'
import { backupSettings } from './backup-settings.ts'
import { linkSettings } from './link-settings.ts'
import { catalogSettings } from './catalog-settings.ts'
import { clusterSettings } from './cluster-settings.ts'
import { connectionSettings } from './connection-settings.ts'
import { commitDurabilities, shareSettings, streamsSettings } from './group-settings.ts'
import { httpSettings } from './http-settings.ts'
import { sqlSettings } from './sql-settings.ts'
import { schemaSettings } from './schema-settings.ts'
import { authorizationSettings, listenerSettings, overrideSettings, saslSettings, tlsSettings } from './security-settings.ts'
import { bucketSettings, laneStoreSettings } from './store-settings.ts'

const KiB = 1024
const MiB = 1024 * KiB
const int32Max = 2_147_483_647
const long64Max = Number.MAX_SAFE_INTEGER
const second = 1000
const minute = 60 * second
const hour = 60 * minute
const day = 24 * hour

/** The values that `profile` sets. A setting that is given explicitly has precedence. */
export const presets = {
  'low-latency': {
    'cost.budget.dollars': 0,
    'lane.linger.ms': 2,
    'lane.inflight.max': 4,
    'lane.interval.ms': 0,
    'lane.resend.percent': 8,
    'lane.checkpoint.interval.ms': 3 * second,
    'table.flush.interval.ms': minute,
    'log.cleaner.backoff.ms': 15 * second,
    'broker.heartbeat.interval.ms': clusterSettings['broker.heartbeat.interval.ms'].default,
    'broker.session.timeout.ms': clusterSettings['broker.session.timeout.ms'].default,
  },
  balanced: {
    'cost.budget.dollars': 140,
    'lane.linger.ms': 10,
    'lane.inflight.max': 4,
    'lane.interval.ms': 0,
    'lane.resend.percent': 2,
    'lane.checkpoint.interval.ms': 15 * second,
    'table.flush.interval.ms': 5 * minute,
    'log.cleaner.backoff.ms': 5 * minute,
    'broker.heartbeat.interval.ms': clusterSettings['broker.heartbeat.interval.ms'].default,
    'broker.session.timeout.ms': clusterSettings['broker.session.timeout.ms'].default,
  },
  'low-cost': {
    'cost.budget.dollars': 0,
    'lane.linger.ms': 200,
    'lane.inflight.max': 4,
    'lane.interval.ms': 250,
    'lane.resend.percent': 1,
    'lane.checkpoint.interval.ms': 30 * second,
    'table.flush.interval.ms': 5 * minute,
    'log.cleaner.backoff.ms': 5 * minute,
    'broker.heartbeat.interval.ms': 10 * second,
    'broker.session.timeout.ms': 45 * second,
  },
} as const satisfies Record<string, Record<string, number>>

const usual = presets['low-latency']

const processSettings = {
  listen: address('127.0.0.1:9092', 'Address on which the broker serves the Kafka protocol.'),
  advertise: optionalAddress('listen', 'listen', 'Address that clients are told to connect to. Port 0 stands for the port in use.'),
  store: text(
    './bayou-data',
    /^(memory:|(s3|az):\/\/[a-z0-9][a-z0-9.-]+[a-z0-9](\/.*)?|gs:\/\/[a-z0-9][a-z0-9._-]+[a-z0-9](\/.*)?|file:\/\/\/.*|(?![a-zA-Z][a-zA-Z0-9+.-]+:).+)$/,
    'a path, file:///path, s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or memory:',
    'The object store that holds all data.',
  ),
  config: text('', /./, 'the path of a file', 'Path of a file with settings. Flags and environment variables have precedence over it.'),
  'kafka.variables.enable': flag(
    false,
    "Whether the variables of Apache Kafka's container image count, such as KAFKA_NODE_ID for node.id. Otherwise the log names them.",
  ),
  profile: oneOf(
    'low-latency',
    ['low-latency', 'balanced', 'low-cost'],
    'Preset for some of the settings below. The default is balanced on stores that charge for requests (AWS, GCS, Azure, R2, Tigris), and low-latency on all others.',
  ),
  'cost.budget.dollars': integer(
    usual['cost.budget.dollars'],
    0,
    1_000_000,
    'US dollars a month for the write requests of this broker, at least 10; 0 is no budget. The write-ahead log is written as often as the rest allows. Full segments are never held back.',
  ),
  'node.id': kafka<number | 'auto'>({
    ...integerOrAuto(
      0,
      int32Max,
      'Id of this broker. Brokers with different ids share the store; one that starts with the id of another replaces it. `auto` takes a new id above 1000 at each start.',
    ),
    default: 0,
    // DescribeConfigs reports the id that was chosen, never `auto`, so the type is `int`.
    type: 'int',
  }),
  processes: integer(
    1,
    1,
    64,
    'Brokers to run on this machine, to use more cores. They get the node ids and ports from the given ones on. Limits on memory apply to each.',
  ),
  'broker.rack': kafka(text('', /^.{0,255}$/, 'at most 255 characters', 'Rack or zone of this broker, which clients are told.')),
  'log.level': oneOf('info', ['fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent'], 'Least severe level that is logged.'),
  'log.format': oneOf('auto', ['auto', 'json', 'pretty'], 'Format of the log. auto is pretty on a terminal and JSON otherwise.'),
  'shutdown.timeout.ms': integer(25 * second, 0, hour, 'Milliseconds for an orderly stop, after which the process exits in any case.'),
}

const quotaSettings = {
  'quota.window.num': kafka(integer(11, 1, 3600, 'Windows over which the use of a client is measured for its quotas.')),
  'quota.window.size.seconds': kafka(integer(1, 1, 3600, 'Seconds of each of these windows.')),
  'controller.quota.window.num': kafka(
    integer(11, 1, 3600, 'Windows for the quota on changes of partitions. A client can use the quota of all of them at once.'),
  ),
  'controller.quota.window.size.seconds': kafka(integer(1, 1, 3600, 'Seconds of each of these windows.')),
}

const topicSettings = {
  'num.partitions': kafka(integer(4, 1, 100_000, 'Partitions of a topic that is created without a number of partitions (1 in Kafka).')),
  'default.replication.factor': kafka(
    integer(
      1,
      1,
      16,
      'Replication factor that clients are shown for a topic that is created without one. The object store replicates in any case.',
    ),
  ),
  'broker.partitions.max': integer(
    200_000,
    1,
    int32Max,
    'Most partitions of all topics together. Requests for more are refused, except for a quarter on top for authenticated users that have few. A partition in use takes about 1 KiB of memory besides its records.',
  ),
  'auto.create.topics.enable': kafka(flag(true, 'Whether a topic is created when a client asks for one that does not exist.')),
  'topic.defaults': text(
    '',
    /^/,
    'rules such as shop.* bayou.value.format=auto retention.ms=-1, separated by semicolons or line ends',
    'Configs that are written into new topics whose names fit a pattern, unless the client sets them. Later rules have precedence.',
  ),
  'topic.declarations': text(
    '',
    /^/,
    'up to 10,000 topics such as orders partitions=12 retention.ms=-1, separated by semicolons or line ends; a value may be in double quotes',
    'Topics that a broker creates when it starts. Those that exist get the declared configs and further partitions. No topic is deleted, and configs that would delete data need allow.data.loss=true.',
  ),
  'declarations.file': text(
    '',
    /^/,
    'the path of a YAML or JSON file',
    'Declares topics, schemas, derived topics, quotas and ACLs. It is read again when it changes. All brokers need the same content.',
  ),
  'delete.topic.enable': kafka(flag(true, 'Whether clients can delete topics.')),
  'topic.delete.delay.ms': integerOrAuto(
    0,
    Number.MAX_SAFE_INTEGER,
    'Milliseconds for which a deleted topic is kept, so that it can be undeleted; 0 removes it at once. `auto` is 24 hours, and 0 for a store in memory.',
  ),
  'min.insync.replicas': kafka(
    integer(1, 1, int32Max, 'Shown to clients, without effect: every record is on the object store before it is acknowledged.'),
  ),
  'message.max.bytes': kafka(integer(1_048_588, 0, int32Max, 'Largest record batch in bytes, as it is sent.')),
  'max.decompressed.message.bytes': kafka(
    integer(
      2_147_483_639,
      1,
      2_147_483_639,
      'Largest record of a compressed batch, in bytes after decompression. A whole batch may expand to 64 MiB.',
    ),
  ),
  'compression.type': kafka(
    oneOf(
      'producer',
      ['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'],
      'Codec of record batches. producer keeps the codec that each producer chose.',
    ),
  ),
  'log.cleanup.policy': kafka(
    oneOf(
      'delete',
      ['delete', 'compact', 'compact,delete', 'delete,compact'],
      'What happens to old records. delete removes them by age and size, compact keeps the newest record of each key.',
    ),
  ),
  'log.retention.ms': kafka(long(7 * day, -1, 'Age in milliseconds at which records are deleted; -1 keeps them.')),
  'log.retention.bytes': kafka(long(-1, -1, 'Size of a partition in bytes above which its oldest records are deleted; -1 is no limit.')),
  'log.retention.check.interval.ms': kafka(long(5 * minute, 1, 'Milliseconds between two searches for records to delete.')),
  'log.segment.bytes': kafka(integer(1024 * MiB, MiB, int32Max, 'Default of the topic config segment.bytes, in bytes.')),
  'log.roll.ms': kafka(long(7 * day, 1, 'Default of the topic config segment.ms, in milliseconds.')),
  'log.segment.delete.delay.ms': kafka(long(minute, 0, 'Default of the topic config file.delete.delay.ms, in milliseconds.')),
  'log.cleaner.enable': kafka(flag(true, 'Whether topics with the cleanup policy compact are compacted.')),
  'log.cleaner.backoff.ms': kafka(long(usual['log.cleaner.backoff.ms'], 1, 'Milliseconds between two searches for partitions to compact.')),
  'log.cleaner.dedupe.buffer.size': kafka(
    integer(
      128 * MiB,
      4 * KiB,
      4096 * MiB,
      'Memory in bytes for the keys of one pass over a partition, about 30 bytes for each key. It is in use only during compaction.',
    ),
  ),
  'log.cleaner.min.cleanable.ratio': kafka(
    ratio(0.5, 'Share of the bytes of a partition that must be new since its last compaction before it is compacted again.'),
  ),
  'log.cleaner.min.compaction.lag.ms': kafka(long(0, 0, 'Age in milliseconds below which records are not compacted.')),
  'log.cleaner.max.compaction.lag.ms': kafka(
    long(long64Max, 1, 'Age in milliseconds at which records are compacted, whatever log.cleaner.min.cleanable.ratio is.'),
  ),
  'log.cleaner.delete.retention.ms': kafka(
    long(day, 0, 'Milliseconds for which tombstones are kept after the records that they delete are gone.'),
  ),
  'log.message.timestamp.type': kafka(
    oneOf(
      'CreateTime',
      ['CreateTime', 'LogAppendTime'],
      'Whether records have the time of the producer (CreateTime) or of the broker (LogAppendTime).',
    ),
  ),
  'log.message.timestamp.before.max.ms': kafka(
    long(long64Max, 0, "Milliseconds by which a producer's timestamp may be behind the broker's clock."),
  ),
  'log.message.timestamp.after.max.ms': kafka(
    long(hour, 0, "Milliseconds by which a producer's timestamp may be ahead of the broker's clock."),
  ),
}

const clientSettings = {
  'fetch.max.bytes': kafka(
    integer(55 * MiB, 1024, int32Max, 'Most bytes in the response to one fetch request, whatever the client allows.'),
  ),
  'max.incremental.fetch.session.cache.slots': kafka(
    integer(1000, 0, int32Max, 'Most incremental fetch sessions that are kept (KIP-227).'),
  ),
  'producer.id.expiration.ms': kafka(
    integer(
      day,
      1,
      int32Max,
      'Milliseconds for which the sequence numbers of an idempotent producer are remembered after its last batch; less if there are more than 500,000 producers.',
    ),
  ),
  'group.initial.rebalance.delay.ms': kafka(
    integer(3 * second, 0, int32Max, 'Milliseconds for which the first rebalance of a group waits for more members.'),
  ),
  'group.min.session.timeout.ms': kafka(
    integer(6 * second, 1, int32Max, 'Shortest session timeout in milliseconds that a member of a classic group may ask for.'),
  ),
  'group.max.session.timeout.ms': kafka(
    integer(30 * minute, 1, int32Max, 'Longest session timeout in milliseconds that a member of a classic group may ask for.'),
  ),
  'group.max.size': kafka(integer(int32Max, 1, int32Max, 'Most members of one classic group.')),
  'group.state.bytes': integer(
    256 * MiB,
    MiB,
    1024 * 1024 * MiB,
    'Memory in bytes for groups and committed offsets, about 200 bytes for each offset. Above it new ones are refused; existing ones can be changed.',
  ),
  'group.consumer.session.timeout.ms': kafka(
    integer(45 * second, 1, int32Max, 'Milliseconds without a heartbeat after which a member leaves a group with the consumer protocol.'),
  ),
  'group.consumer.min.session.timeout.ms': kafka(
    integer(
      45 * second,
      1,
      int32Max,
      'Shortest session timeout in milliseconds that a group with the consumer protocol can be configured to have.',
    ),
  ),
  'group.consumer.max.session.timeout.ms': kafka(
    integer(
      minute,
      1,
      int32Max,
      'Longest session timeout in milliseconds that a group with the consumer protocol can be configured to have.',
    ),
  ),
  'group.consumer.heartbeat.interval.ms': kafka(
    integer(
      5 * second,
      1,
      int32Max,
      'Milliseconds between two heartbeats of a member of a group with the consumer protocol. Members learn of changes with their heartbeats.',
    ),
  ),
  'group.consumer.min.heartbeat.interval.ms': kafka(
    integer(
      5 * second,
      1,
      int32Max,
      'Shortest heartbeat interval in milliseconds that a group with the consumer protocol can be configured to have.',
    ),
  ),
  'group.consumer.max.heartbeat.interval.ms': kafka(
    integer(
      15 * second,
      1,
      int32Max,
      'Longest heartbeat interval in milliseconds that a group with the consumer protocol can be configured to have.',
    ),
  ),
  'group.consumer.max.size': kafka(integer(int32Max, 1, int32Max, 'Most members of one group with the consumer protocol.')),
  'group.consumer.assignors': kafka(
    someOf(
      ['uniform', 'range'],
      ['uniform', 'range'],
      'Assignors that members of the consumer protocol can choose. The first one is used if they choose none.',
    ),
  ),
  'group.consumer.migration.policy': kafka(
    oneOf(
      'bidirectional',
      ['bidirectional', 'upgrade', 'downgrade', 'disabled'],
      'Whether a group with members can change its protocol: to the consumer protocol when such a member joins a classic group (upgrade), and back when the last such member leaves (downgrade).',
    ),
  ),
  'offsets.topic.num.partitions': kafka(
    integer(50, 1, 10_000, 'Partitions of __consumer_offsets. It has an effect only before the topic exists.'),
  ),
  'offsets.retention.minutes': kafka(
    integer(7 * 24 * 60, 1, int32Max, 'Minutes for which committed offsets are kept after a group has lost its last member.'),
  ),
  'offset.metadata.max.bytes': kafka(integer(4096, 0, int32Max, 'Largest metadata text of a committed offset, in bytes.')),
  'offsets.retention.check.interval.ms': kafka(long(10 * minute, 1, 'Milliseconds between two searches for expired offsets.')),
  'group.commit.durability': oneOf(
    'durable',
    commitDurabilities,
    'When a commit of offsets is answered: once it is in the store (durable), or at once if it moves forward (buffered). With buffered, a crash of a broker can undo the last second of commits, so that their records are read again.',
  ),
  'offsets.commit.timeout.ms': kafka(
    integer(5 * second, 1, int32Max, 'Milliseconds for which a commit of offsets may wait for the object store.'),
  ),
  'offsets.load.buffer.size': kafka(
    integer(5 * MiB, 1, int32Max, 'Bytes that are read at a time when a partition of __consumer_offsets is loaded.'),
  ),
}

const transactionSettings = {
  'transaction.state.log.num.partitions': kafka(
    integer(50, 1, 10_000, 'Partitions of __transaction_state. It has an effect only before the topic exists.'),
  ),
  'transaction.max.timeout.ms': kafka(
    integer(15 * minute, 1, int32Max, 'Longest transaction timeout in milliseconds that a producer may ask for.'),
  ),
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': kafka(
    integer(
      10 * second,
      1,
      int32Max,
      'Milliseconds between two searches for transactions that are open for longer than their timeout. They are aborted.',
    ),
  ),
  'transactional.id.expiration.ms': kafka(
    integer(7 * day, 1, int32Max, 'Milliseconds after which an unused transactional id is forgotten.'),
  ),
  'transaction.state.bytes': integer(
    64 * MiB,
    MiB,
    1024 * 1024 * MiB,
    'Memory in bytes for transactional ids, about 1,000 bytes for each. Above it, ids that are not in use are forgotten before they expire.',
  ),
  'transaction.remove.expired.transaction.cleanup.interval.ms': kafka(
    integer(hour, 1, int32Max, 'Milliseconds between two searches for unused transactional ids.'),
  ),
  'transaction.partition.verification.enable': kafka(
    flag(true, 'Whether a transactional write is refused if its partition is not part of an open transaction.'),
  ),
}

const laneSettings = {
  'lane.linger.ms': integer(
    usual['lane.linger.ms'],
    0,
    minute,
    'Milliseconds for which a segment of the write-ahead log collects batches while another segment is being written. If none is being written, it waits only for producers that send again as soon as they are acknowledged: at most 5 ms, and not at all with 0.',
  ),
  'lane.inflight.max': integer(usual['lane.inflight.max'], 1, 64, 'Most segments of the write-ahead log that are written at a time.'),
  'lane.interval.ms': integer(
    usual['lane.interval.ms'],
    0,
    minute,
    'Least milliseconds between the starts of two writes to the write-ahead log, on average, unless a segment is full. After a pause, writes of up to a minute are made up for without waiting. Cloud stores charge for each write; with 250 they cost at most $52 a month on S3 Standard, and producers that never pause wait up to 250 ms longer.',
  ),
  'lane.resend.percent': integer(
    usual['lane.resend.percent'],
    0,
    50,
    'Most writes to the write-ahead log in a bucket, in percent, that are sent a second time because they are slow. One that takes a second comes first.',
  ),
  'lane.segment.bytes': integer(
    8 * MiB,
    64 * KiB,
    1024 * MiB,
    'Size in bytes at which a segment of the write-ahead log is closed and written.',
  ),
  'lane.buffer.bytes': integer(
    64 * MiB,
    MiB,
    16 * 1024 * MiB,
    'Bytes of accepted batches that are not yet on the object store. Above it producers wait.',
  ),
  'lane.checkpoint.interval.ms': integer(
    usual['lane.checkpoint.interval.ms'],
    100,
    hour,
    'Milliseconds between two checkpoints, from which a recovery starts. They are less frequent while much data waits to be flushed, so that they take at most a twentieth of the time.',
  ),
  'lane.retention.bytes': integerOrAuto(
    0,
    1024 * 1024 * MiB,
    'Bytes of the newest segments of the write-ahead log that are kept after their records are in the tables. Consumers that are behind read them much faster than tables. `auto` is 4 GiB in a bucket and 1 GiB in a directory; 0 keeps none.',
  ),
  'lane.retention.ms': long(hour, second, 'Milliseconds after which a segment of the write-ahead log is not kept for consumers any more.'),
  'journal.retention.ms': integerOrAuto(
    journalRetentionMinMs,
    7 * day,
    'Milliseconds for which entries of the journal, which has the metadata, are kept at least. Deleting them needs journal level 4, which release f4b097e cannot read. A number raises the cluster to that level at once. `auto` is ten minutes, and raises it when a broker has seen 1,000 new entries since its start.',
  ),
}

const tableSettings = {
  'table.flush.interval.ms': integer(
    usual['table.flush.interval.ms'],
    10,
    day,
    'Longest time in milliseconds until new records are in their table. They are there after a second if much is produced, or little after a pause; while only a little keeps coming, the time doubles from commit to commit up to this value.',
  ),
  'table.flush.bytes': integer(
    64 * MiB,
    64 * KiB,
    1024 * MiB,
    'Bytes of new records of a topic that are committed to its table before the interval is over.',
  ),
  'table.flush.on.read': flag(
    true,
    'Whether a topic is flushed when an SQL query or a client of the Iceberg catalog reads its table, so that the query sees all acknowledged records. If false, the table is served as it is.',
  ),
  'table.poll.interval.ms': integer(
    1000,
    -1,
    hour,
    'Longest time in milliseconds between two polls for rows that other programs append to the table of a topic, while a consumer waits at its end. Each poll is a GET. Unless it is set, the profiles balanced and low-cost poll a table every 30 seconds until another program has written it. -1: no polls; flushes and reads of the table still find the rows.',
  ),
  'table.polls.per.second': integer(
    10,
    1,
    1000,
    'Polls a second that all tables share to which no other program has committed for ten minutes. With 10 they cost at most $11 a month on S3 Standard.',
  ),
  'table.parquet.compression': oneOf('zstd', ['zstd', 'snappy', 'none'], 'Codec of the Parquet files.'),
  'table.value.format': oneOf(
    'bytes',
    ['bytes', 'auto', 'json', 'schema'],
    'Format of message values. bytes: the table has the bytes alone. auto: the fields of JSON, Avro and Protobuf are typed columns, in all rows as the newest schema reads them. json, schema: the same for JSON objects, or for values with a registered schema, but rows that are in the table keep their columns. Consumers always get the bytes that were produced. If it is not set, a topic keeps the format that it has.',
  ),
  'table.key.format': oneOf(
    'bytes',
    ['bytes', 'auto', 'schema'],
    'Format of message keys. auto: the fields of JSON, Avro and Protobuf keys are also in the column keyFields. schema: only those of new keys with a registered schema are. If it is not set, a topic keeps the format that it has.',
  ),
  'table.value.columns.max': integer(
    200,
    1,
    1000,
    'Most typed columns of a table, counted by their innermost fields. Further fields have no column of their own. With the format auto, the fields of a schema or of a change event get up to 4,096 columns regardless. If it is not set, a topic keeps the limit that it has.',
  ),
  'table.worker.threads': integer(1, 1, 64, 'Threads that write and read Parquet files.'),
  'table.kernels.enable': flag(
    true,
    'Whether fast WebAssembly code reads and prints typed columns. Without it, slower code gives the same bytes. If one of the brokers that a process embeds turns it off, it is off for all.',
  ),
  'table.compaction.enable': flag(true, 'Whether small files of a table are merged.'),
  'table.log.retention.ms': long(
    hour,
    10 * minute,
    'Milliseconds for which the commits of a Delta log are kept. Queries can read the versions of a table that are this old, as far as their files are still there. If it is not set, tables in `catalog.url` have a day, and what streaming readers need is kept for up to a week. The table property delta.logRetentionDuration has precedence.',
  ),
  'table.deleted.file.retention.ms': long(
    hour,
    10 * minute,
    'Milliseconds for which a data file is kept after a commit has removed it from its table, for example because it was merged. A query that takes longer may fail. If it is not set, tables in `catalog.url` have a day, and what streaming readers need is kept for up to a week. The table property delta.deletedFileRetentionDuration has precedence.',
  ),
}

const attachSettings = {
  'attach.allow': text(
    '',
    /^[^\n]*$/,
    'addresses of folders, separated by commas',
    'Folders or buckets with tables of other programs that clients may attach as topics. Empty: the bucket of the store, or its folder on a disk, except for the topics of another installation.',
  ),
  'attach.tables': text(
    '',
    /^([^\n,*]+\/\*(,[^\n,*]+\/\*)*)?$/,
    'addresses of folders followed by /*, separated by commas',
    'Every Delta table directly in these folders is attached as a topic with the name of the table. They are searched every minute, with up to one LIST for each table.',
  ),
  'attach.match.rows.max': integer(
    10_000_000,
    1,
    250_000_000,
    'Rows of a commit of an attached table that are compared in one pass, so that rows which were only moved keep their offsets. A commit gets at most four passes. Each of its rows takes up to 40 bytes of memory meanwhile.',
  ),
  'attach.poll.interval.ms': integer(
    250,
    10,
    hour,
    'Longest time in milliseconds between two looks for new rows in an attached table, while a consumer waits for them. Each look is a GET; with 250 they cost at most $4 a month for each table on S3 Standard.',
  ),
}

const storeSettings = {
  'cache.bytes': integer(128 * MiB, 0, 1024 * 1024 * MiB, 'Memory in bytes for the newest record batches.'),
  'cold.cache.bytes': integer(
    64 * MiB,
    0,
    1024 * 1024 * MiB,
    'Memory in bytes for records that were read back from the write-ahead log and from tables.',
  ),
  ...bucketSettings,
}

/** The settings under the headings of the reference, in its order. */
const bySection = {
  'The process': processSettings,
  'Several brokers': clusterSettings,
  HTTP: httpSettings,
  'Schema registry': schemaSettings,
  SQL: sqlSettings,
  Connections: connectionSettings,
  Listeners: listenerSettings,
  TLS: { ...tlsSettings, ...overrideSettings },
  Authentication: saslSettings,
  Authorization: authorizationSettings,
  Quotas: quotaSettings,
  Topics: topicSettings,
  'Producers, consumers and groups': clientSettings,
  'Share groups': shareSettings,
  'Streams groups': streamsSettings,
  Transactions: transactionSettings,
  'Lanes (the write-ahead log)': { ...laneSettings, ...laneStoreSettings },
  Tables: tableSettings,
  'Attached tables': attachSettings,
  Catalogs: catalogSettings,
  Backups: backupSettings,
  Links: linkSettings,
  'Caches and the object store': storeSettings,
}

type Intersection<Union> = (Union extends unknown ? (all: Union) => void : never) extends (all: infer All) => void ? All : never

// `Object.assign` is used because the type checker's time for an object literal with spreads doubles with each section.
export const settings = Object.assign({}, ...Object.values(bySection)) as Intersection<(typeof bySection)[keyof typeof bySection]>

export type SettingName = keyof typeof settings

/** All settings with their types: `config['num.partitions']` is a number. */
export type Config = {
  readonly [Name in SettingName]: (typeof settings)[Name] extends Setting<infer T> ? T : never
}

export const settingNames = Object.keys(settings) as readonly SettingName[]

export const sections: readonly { readonly title: string; readonly names: readonly SettingName[] }[] = Object.entries(bySection).map(
  ([title, declarations]) => ({ title, names: Object.keys(declarations) as SettingName[] }),
)

/** The declaration of a setting whose name is only known at run time. */
export function settingOf(name: SettingName): Setting<unknown> {
  return settings[name]
}

/** The defaults, with some of them replaced: for tests and for embedding. Relations are not checked. */
export function defaultConfig(overrides: Partial<Config> = {}): Config {
  const values = Object.fromEntries(settingNames.map(name => [name, settingOf(name).default]))
  return Object.freeze({ ...values, ...overrides }) as Config
}

/** `table.flush.interval.ms` as a flag: `--table-flush-interval-ms`. */
export function flagName(name: SettingName): string {
  return `--${name.replaceAll('.', '-')}`
}

/** `table.flush.interval.ms` as an environment variable: `BAYOU_TABLE_FLUSH_INTERVAL_MS`. */
export function variableName(name: SettingName): string {
  return `BAYOU_${name.replaceAll('.', '_').toUpperCase()}`
}
