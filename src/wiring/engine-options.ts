/** Converts the settings of a broker to the options of its storage engine. */
import { mergedBytesMax } from '../../storage/delta/file-weight.ts'
import { WINDOW_COMMITS_MAX } from '../../storage/delta/window-rule.ts'
import type { EngineOptions } from '../../storage/engine/engine-dependencies.ts'
import { isBucketAddress } from '../../storage/objects/bucket/address.ts'
import type { LaneBudget } from '../../storage/lane/types.ts'
import type { LaneRetentionOptions } from '../../storage/recovery/lane-retention.ts'
import { memoryScale } from '../config/container-memory.ts'
import type { Config } from '../config/settings.ts'
import { brokerLimit } from '../runtime/container-use.ts'

const GIB = 1024 ** 3
export const JOURNAL_POLL_MS = 2000
const AUTO_JOURNAL_RETENTION_MS = 600_000
const FLUSH_RETRY_MS = 2000
/** The first records of a topic are flushed after this time, whatever `table.flush.interval.ms` is, so that an early query finds them. */
const FLUSH_INTERVAL_MIN_MS = 1000
/** Where requests are free, so many rows are worth a flush. A topic with up to 83 rows a second has fewer in its interval of a minute. */
const WORTHWHILE_FLUSH_ROWS = 5000
/** Files that nothing refers to are spared for a week, so looking for them more often finds little. */
const TABLES_SWEPT_EVERY_MS = 7 * 86_400_000
/** The poll interval for tables that no other program has written to, under the profiles for stores that charge for requests. */
const UNTOUCHED_TABLE_POLL_MS = 30_000
const TOPICS_FLUSHED_AT_ONCE = 8
/**
 * The most idle time of the write-ahead log that is saved up. Later writes can spend it to follow each other faster than
 * `lane.interval.ms`.
 */
const LANE_SAVED_MS_MAX = 60_000

/** The settings of the broker as the storage engine needs them. `origins`: where each comes from. */
export function engineOptions(
  config: Config,
  budget?: LaneBudget,
  origins: Readonly<Partial<Record<keyof Config, string>>> = {},
): EngineOptions {
  const parquetCompression = config['table.parquet.compression']
  const retention = laneRetention(config)
  const scale = memoryScale(brokerLimit())
  const journalMs = config['journal.retention.ms']
  const isSet = (name: keyof Config): boolean => (origins[name] ?? 'default') !== 'default'
  const pollsRarely = config.profile !== 'low-latency' && !isSet('table.poll.interval.ms')
  const areRequestsFree = config.profile === 'low-latency' && config['cost.budget.dollars'] === 0
  return {
    nodeId: config['node.id'],
    lane: {
      lingerMs: config['lane.linger.ms'],
      intervalMs: config['lane.interval.ms'],
      savedMsMax: LANE_SAVED_MS_MAX,
      ...(budget !== undefined && { budget }),
      resendShare: isBucketAddress(laneStoreOf(config)) ? config['lane.resend.percent'] / 100 : 0,
      inflightMax: config['lane.inflight.max'],
      segmentBytesMax: config['lane.segment.bytes'],
      bufferBytesMax: config['lane.buffer.bytes'],
    },
    ...(retention.bytesMax > 0 ? { laneRetention: retention } : {}),
    checkpointIntervalMs: config['lane.checkpoint.interval.ms'],
    journalPollMs: JOURNAL_POLL_MS,
    journalTrim: { retentionMs: journalMs === 'auto' ? AUTO_JOURNAL_RETENTION_MS : journalMs },
    cacheBytes: config['cache.bytes'],
    memoryScale: scale,
    producerExpirationMs: config['producer.id.expiration.ms'],
    retentionCheckIntervalMs: config['log.retention.check.interval.ms'],
    cleanerBackoffMs: config['log.cleaner.backoff.ms'],
    tablePollsPerSecond: config['table.polls.per.second'],
    ...(pollsRarely && { untouchedTablePollMs: UNTOUCHED_TABLE_POLL_MS }),
    flush: {
      parquetCompression,
      threads: config['table.worker.threads'],
      topicsAtOnce: TOPICS_FLUSHED_AT_ONCE,
      retryMs: FLUSH_RETRY_MS,
      intervalMinMs: FLUSH_INTERVAL_MIN_MS,
      ...(areRequestsFree && { worthwhileRows: WORTHWHILE_FLUSH_ROWS }),
    },
    maintenance: {
      mergesFiles: config['table.compaction.enable'],
      mergedBytes: mergedBytesMax * scale,
      ...(config['log.cleaner.enable'] ? { keyBytesMax: config['log.cleaner.dedupe.buffer.size'] } : {}),
      // The other half of the threads is reserved for flushes and consumers.
      threads: Math.max(1, Math.floor(config['table.worker.threads'] / 2)),
      parquetCompression,
      logRetentionMs: config['table.log.retention.ms'],
      deletedFileRetentionMs: config['table.deleted.file.retention.ms'],
      // A store in memory has no other readers.
      window: config.store.startsWith('memory:')
        ? undefined
        : {
            ...(isSet('table.deleted.file.retention.ms') && { filesMs: config['table.deleted.file.retention.ms'] }),
            ...(isSet('table.log.retention.ms') && { logMs: config['table.log.retention.ms'] }),
            commitsMax: isBucketAddress(config.store) ? WINDOW_COMMITS_MAX.bucket : WINDOW_COMMITS_MAX.folder,
          },
      sweepEveryMs: TABLES_SWEPT_EVERY_MS,
    },
  }
}

/** A request to a remote store costs money and time, so it is only worth making if it returns enough bytes (`requestBytesMin`). */
function laneRetention(config: Config): LaneRetentionOptions {
  const bytes = config['lane.retention.bytes']
  const store = laneStoreOf(config)
  const isRemote = isBucketAddress(store)
  const isMemory = store.startsWith('memory:')
  return {
    bytesMax: bytes === 'auto' ? (isRemote ? 4 * GIB : isMemory ? 0 : GIB) : bytes,
    ageMaxMs: config['lane.retention.ms'],
    requestBytesMin: isRemote ? 64 * 1024 : 4 * 1024,
    cacheBytes: config['cold.cache.bytes'] / 2,
  }
}

function laneStoreOf(config: Config): string {
  return config['lane.store'] || config.store
}
