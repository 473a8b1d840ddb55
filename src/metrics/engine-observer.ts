/** Turns what the storage engine reports into metrics and log lines. Repeated lines are rate-limited. */
import type { EngineObserver } from '../../storage/engine/engine-dependencies.ts'
import type { Env } from '../../storage/env.ts'
import { isUnread } from '../../storage/values/as-bytes-reasons.ts'
import type { AsBytesCounts, AsBytesReason } from '../../storage/values/as-bytes-reasons.ts'
import type { FlushTroubles } from './flush-troubles.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import type { Metrics } from './metrics.ts'

/** The reasons that text and bytes have too. They can all begin like the id of a schema, but few begin like JSON. */
function plainReasonsOf({ malformed = 0 }: AsBytesCounts, rows: number): string[] {
  return ['no-id', 'unknown-schema', ...(malformed * 4 < rows ? ['malformed'] : [])]
}

export function engineObserver(env: Env, log: Logger, metrics: Metrics, troubles: FlushTroubles): EngineObserver {
  const limiter = new RateLimiter(env.clock)
  const warn: EngineObserver['warn'] = (message, fields) => {
    const { topic } = fields
    const admitted = limiter.admit(`${message} ${typeof topic === 'string' ? topic : ''}`)
    if (admitted !== null) log.warn({ ...fields, suppressed: admitted.suppressed }, message)
  }
  return {
    lane: {
      segmentWritten: (bytes, batches, millis) => metrics.store.segmentWritten(bytes, batches, millis),
      segmentRetried: () => metrics.store.segmentRetried(),
    },
    flush: {
      flushed: ({ id, name: topic }, { rows, bytes, millis, version, asBytes = {}, missed = [], isPlain = false }) => {
        metrics.tables.flushed(rows, bytes, millis, asBytes)
        troubles.flushed(id)
        log.debug({ topic, rows, bytes, millis: Math.round(millis), version }, 'flushed')
        const plainReasons = isPlain ? plainReasonsOf(asBytes, rows) : []
        const misses = plainReasons.includes('malformed') ? missed.filter(({ reason }) => reason !== 'message') : missed
        // The names of fields can be personal data, so the log only counts them.
        const reasons = troubles.missed(id, misses).flatMap(({ reason }) => (reason === 'ids' ? [] : reason))
        if (reasons.length > 0)
          log.warn(
            { topic, fields: reasons.length, reasons: [...new Set(reasons)] },
            'fields of messages have no column; bayou table lists them',
          )
        if (plainReasons.some(reason => reason in asBytes) && troubles.isFirstPlain(id))
          log.info({ topic }, 'messages get no columns, because they are not JSON objects and have no id of a registered schema')
        const unread = Object.entries(asBytes).filter(([reason]) => isUnread(reason as AsBytesReason) && !plainReasons.includes(reason))
        // Messages that are not JSON were already reported by the warning about fields above.
        if (unread.length > 0 && !misses.some(({ reason }) => reason === 'message'))
          warn('messages could not be read with a schema; queries find them only in `value`', { topic, ...Object.fromEntries(unread) })
      },
      trouble: ({ id, name: topic }, message, cause, advice) => {
        metrics.tables.flushFailed()
        troubles.failed(id, message, cause)
        const admitted = limiter.admit(`flush ${topic} ${message}`)
        if (admitted !== null) log.warn({ topic, err: cause, suppressed: admitted.suppressed, advice }, message)
      },
      quarantined: (topic, partition, baseOffset, reason, key) => {
        metrics.tables.batchQuarantined()
        const where = key === null ? 'nothing is left of its bytes' : 'its bytes are kept under `key`'
        log.error(
          {
            topic,
            partition,
            baseOffset,
            reason,
            key,
            advice: 'Look for a program that changes objects below lanes/, or for a faulty producer.',
          },
          `a record batch is damaged and was left out of its table; ${where}`,
        )
      },
    },
    maintenance: {
      done: (topic, job, fields) => {
        metrics.tables.maintained(job, 'done')
        log.debug({ topic, ...fields }, `maintenance: ${job}`)
      },
      failed: (topic, job, cause) => {
        metrics.tables.maintained(job, 'failed')
        const admitted = limiter.admit(`${job} ${topic}`)
        if (admitted !== null)
          log.warn({ topic, err: cause, suppressed: admitted.suppressed }, `maintenance: ${job} failed and will be tried again`)
      },
      warn: (topic, message, fields) => warn(message, { topic, ...fields }),
    },
    appended: {
      numbered: (topic, rows, heldMs) => {
        metrics.tables.rowsAppended(rows, heldMs)
        log.debug({ topic, rows, heldMs: Math.round(heldMs) }, 'appended rows have become records')
      },
      refused: (topic, path, cause) => {
        metrics.tables.appendedFileRefused()
        const advice = 'Correct or delete the rows of this file.'
        warn('rows that another program wrote cannot become records and stay in the table as they are', { topic, path, err: cause, advice })
      },
    },
    batchesLost: () => metrics.tables.batchQuarantined(),
    info: (message, fields) => log.info(fields, message),
    warn,
  }
}
