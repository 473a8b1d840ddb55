import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LOG_APPEND_TIME, computeCrc, readBatchHeader } from '../../../protocol/records/batch.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { timestampMsMax } from '../../../storage/limits.ts'
import { HotCache } from '../../../storage/partition/hot-cache.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { StoredPartitionLog } from '../../../storage/partition/log.ts'
import type { PartitionHost } from '../../../storage/partition/log.ts'
import { testEnv } from '../../support/env.ts'
import { logConfig } from '../../support/log-config.ts'
import { inlineRecordJobs } from '../../../storage/partition/record-jobs.ts'
import { TestHost, append, openLog, read } from './support.ts'

const parquet = new InlineParquet()
const CRC_AT = 17
const BASE_TIMESTAMP_AT = 27
const MAX_TIMESTAMP_AT = 35

function logWithoutTimeLimits(): StoredPartitionLog {
  const unused = (): never => assert.fail('not used here')
  const host: PartitionHost = {
    isReadOnly: false,
    retainedLane: null,
    recordRefusal: () => null,
    env: testEnv(1n),
    cache: new HotCache(1024 * 1024),
    submit: () => undefined,
    batchDurable: unused,
    batchReleased: unused,
    callbackFailed: unused,
    readFailed: unused,
    tables: { isDue: () => false, poll: unused, awaited: () => undefined, refresh: () => null, served: unused },
    confirmLeadership: unused,
    readLane: unused,
    recordJobs: inlineRecordJobs,
    cold: { read: unused, offsetForTimestamp: unused, offsetOfMaxTimestamp: unused },
  }
  return new StoredPartitionLog(host, 'AAAAAAAAAAAAAAAAAAAAAQ', 0, 1, logConfig)
}

test('a timestamp is taken exactly where its microseconds are a safe integer; beyond that it is INVALID_TIMESTAMP', () => {
  assert.ok(Number.isSafeInteger(timestampMsMax * 1000))
  assert.ok(!Number.isSafeInteger((timestampMsMax + 1) * 1000))
  const kindOf = (...timestamps: number[]): string => {
    const records = timestamps.map(timestamp => ({ timestamp, key: null, value: Buffer.from('v') }))
    return logWithoutTimeLimits().append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' }).kind
  }
  for (const good of [timestampMsMax, -timestampMsMax, 0, -1, 1]) assert.equal(kindOf(good), 'appended', String(good))
  for (const bad of [timestampMsMax + 1, -timestampMsMax - 1]) {
    assert.equal(kindOf(bad), 'invalidTimestamp', String(bad))
    assert.equal(kindOf(1, bad, 2), 'invalidTimestamp', `${bad} between others`)
  }
})

test('on a LogAppendTime topic no timestamp of a producer is refused or kept', async () => {
  const value = Buffer.from('v')
  // Kafka's clients send what the program says: seconds, nanoseconds, the least and greatest integer.
  for (const compression of ['producer', 'zstd'] as const) {
    for (const timestamp of [0n, -1n, 1_700_000_000_000_000_000n, -(2n ** 63n), 2n ** 63n - 1n]) {
      const host = new TestHost()
      const log = openLog(host, { timestampType: 'LogAppendTime', compression, retention: { ms: 1000, bytes: -1 } })
      const batch = Buffer.from(
        encodeBatch({
          baseOffset: 0,
          records: [
            { timestamp: 0, key: null, value },
            { timestamp: 2 ** 60, key: null, value },
          ],
        }),
      )
      batch.writeBigInt64BE(timestamp, BASE_TIMESTAMP_AT)
      batch.writeBigInt64BE(timestamp, MAX_TIMESTAMP_AT)
      batch.writeUInt32BE(computeCrc(batch, 0), CRC_AT)
      const nowMs = host.env.clock.now()
      assert.partialDeepStrictEqual(append(log, batch), { kind: 'appended', logAppendTimeMs: nowMs }, String(timestamp))
      await host.settle()
      assert.equal(log.batches.maxTimestamp(0), nowMs)
      const outcome = await read(log, 0)
      assert.ok(outcome.kind === 'records')
      assert.equal(readBatchHeader(outcome.chunks[0]!, 0).timestampType, LOG_APPEND_TIME)
      assert.deepEqual(
        recordsOf(outcome.chunks[0]!).map(record => record.timestamp),
        [nowMs, nowMs],
      )
      const encoded = { partition: 0, batches: outcome.chunks, fromOffset: 0, endOffset: 2, compression: 'none' } as const
      const { unreadable, rows, minTimestampMicros, maxTimestampMicros } = await parquet.encode(encoded)
      assert.deepEqual([unreadable, rows, minTimestampMicros, maxTimestampMicros], [[], 2, nowMs * 1000, nowMs * 1000], 'in the table')
      assert.partialDeepStrictEqual(await log.offsetForTimestamp(nowMs), { offset: 0, timestampMs: nowMs })
      assert.equal(await log.offsetForTimestamp(nowMs + 1), null)
    }
  }
})

test('a flushed batch that was evicted before an earlier one is looked up in the table when its segment is gone', async () => {
  const host = new TestHost()
  const log = openLog(host)
  host.cold.batches = [10, 20].map(timestamp => encodeBatch({ baseOffset: 0, records: [{ timestamp, key: null, value: null }] }))
  for (const batch of host.cold.batches) append(log, batch)
  await host.settle()
  log.recent.evict(1)
  log.markFlushed(2)
  host.segments.clear()
  assert.partialDeepStrictEqual(await log.offsetForTimestamp(15), { offset: 1, timestampMs: 20 })
  assert.partialDeepStrictEqual(await log.offsetOfMaxTimestamp(), { offset: 1, timestampMs: 20 })
})
