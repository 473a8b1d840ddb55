/** What the log of a mirror makes of any answer of a source. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { isControl, iterateBatches, readBatchHeader } from '../../protocol/records/batch.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { withHiddenGap } from '../../src/fetch/gap-records.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { decodeSnapshot, encodeSnapshot } from '../../storage/journal/state.ts'
import { copyFetched } from '../../storage/link/copy.ts'
import { compareLast, lastRecordOf } from '../../storage/link/last-record.ts'
import { idAtSource, idHere, newProducerIdBase } from '../../storage/link/producer-ids.ts'
import { UnreadableError } from '../../storage/link/source-batches.ts'
import type { Fetched } from '../../storage/link/source-batches.ts'
import type { StoredPartitionLog } from '../../storage/partition/log.ts'
import { gapBatch, markerBatch } from '../../storage/partition/markers.ts'
import { inlineRecordJobs } from '../../storage/partition/record-jobs.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { Side } from './support.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

const producerIdBase = newProducerIdBase(0.5)
const link = { name: 'idle', clusterId: 'other', bootstrap: '127.0.0.1:1', topics: 'none', groups: '', forward: false, paused: true }
let cluster: TestCluster

before(async () => {
  cluster = await TestCluster.start(1)
  const change = { type: 'link-set', link: { ...link, producerIdBase, promoted: [], createdMs: 1 } } as const
  await cluster.brokers[0]!.journal.append(() => [change])
})
after(() => cluster.stop())

async function mirror(name: string, partitions: number): Promise<StoredPartitionLog[]> {
  const { services, engine } = cluster.brokers[0]!
  const spec = { name, partitions, replicationFactor: -1, configs: new Map([['bayou.table.flush.interval.ms', '3600000']]) }
  const outcome = await services.topics.create({ ...spec, mirror: { link: 'idle', state: 'copying', skipBelow: [] } })
  assert.equal(outcome.kind, 'ok')
  return Array.from({ length: partitions }, (_, i) => engine.partition(outcome.topic.id, i)!)
}

async function copy(log: StoredPartitionLog, batches: readonly Uint8Array[], aborted: Fetched['aborted'] = [], cut = 0): Promise<void> {
  const records = Buffer.concat(batches)
  const options = {
    producerIdBase,
    memory: null,
    recordJobs: inlineRecordJobs,
    timeSlice: new TimeSlice(realEnv.clock),
    skipBelow: 0,
    copied: () => {},
    skipped: assert.fail,
  }
  await copyFetched(log, { records: records.subarray(0, records.length - cut), aborted }, options)
}

const durable = (log: StoredPartitionLog) => new Promise(resolve => log.whenDurable(log.logEndOffset - 1, resolve))

function batchAt(baseOffset: number, offsets: readonly number[], more: object = {}, value = 'v'): Uint8Array {
  const headers = [{ key: 'h', value: null }]
  const records = offsets.map(offset => ({
    offset,
    timestamp: 1000 + (offset % 7),
    key: null,
    value: Buffer.from(`${value}${offset}`),
    headers,
  }))
  return encodeBatch({ baseOffset, leaderEpoch: 99, records, ...more })
}

function marker(offset: number, producerId: number, committed: boolean): Uint8Array {
  const bytes = Buffer.from(markerBatch({ producerId, producerEpoch: 0, coordinatorEpoch: 0, committed }, 1000).bytes)
  bytes.writeBigInt64BE(BigInt(offset))
  return bytes
}

/** Each step is a batch of which compaction may have removed records, after a gap. */
const steps = fc.array(
  fc.record({
    gap: fc.constantFrom(0, 0, 0, 1, 5, 2 ** 32),
    kept: fc.array(fc.boolean(), { minLength: 1, maxLength: 6 }),
    codec: fc.integer({ min: 0, max: 4 }),
    kind: fc.constantFrom('plain', 'committed', 'aborted'),
    cut: fc.boolean(),
  }),
  { minLength: 1, maxLength: 12 },
)

test('every committed record is at its offset: in memory, after a recovery, and in the table', async () => {
  const sources = await fc.sample(steps, { seed: firstSeed + 38, numRuns: 25 })
  const logs = await mirror('random', sources.length)
  const expected: { offsets: number[]; end: number }[] = []
  for (const [partition, source] of sources.entries()) {
    const offsets: number[] = []
    const batches: Uint8Array[] = []
    const aborted: { producerId: number; firstOffset: number }[] = []
    let end = 0
    for (const { gap, kept, codec, kind, cut } of source) {
      const base = end + gap
      const own = kept.flatMap((isKept, i) => (isKept ? [base + i] : []))
      const producer = kind === 'plain' ? {} : { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }
      batches.push(batchAt(base, own, { codec: own.length === 0 ? 0 : codec, lastOffsetDelta: kept.length - 1, ...producer }))
      end = base + kept.length
      if (kind === 'aborted') aborted.push({ producerId: 7, firstOffset: base })
      else offsets.push(...own)
      if (kind !== 'plain') batches.push(marker(end++, 7, kind === 'committed'))
      // The source repeats what the log has, and cuts its last batch off.
      if (cut) await copy(logs[partition]!, batches, aborted, 3)
    }
    await copy(logs[partition]!, batches, aborted)
    await durable(logs[partition]!)
    expected.push({ offsets, end })
  }
  const check = async (): Promise<void> => {
    const side = new Side(cluster.brokers[0]!.address)
    assert.deepEqual(
      await side.bounds('random'),
      expected.map(({ end }) => [0, end]),
    )
    for (const [partition, { offsets }] of expected.entries()) {
      const wanted = offsets.map(offset => ({
        offset,
        timestamp: 1000 + (offset % 7),
        timestampType: 0,
        key: null,
        value: `v${offset}`,
        headers: [['h', null]],
      }))
      assert.deepEqual(await side.read('random', partition), wanted)
    }
  }
  await check()
  const { engine } = await cluster.add(0)
  await check()
  const topic = engine.shard(logs[0]!.shardId)!
  await eventually('the flush', () => topic.flushNow().then(() => topic.logs.every(log => log.flushedOffset === log.highWatermark)))
  topic.rowsChanged()
  await check()
})

test('a fetch within a batch copies the rest of it', async () => {
  const [log] = await mirror('within', 1)
  await copy(log!, [batchAt(0, [0, 1])])
  await copy(log!, [batchAt(0, [0, 1, 2, 3], { codec: 1 })])
  await durable(log!)
  assert.deepEqual(await new Side(cluster.brokers[0]!.address).values('within'), ['v0', 'v1', 'v2', 'v3'])
})

test('damaged answers are refused, and nothing of them is appended', async () => {
  const [log] = await mirror('damaged', 1)
  const sound = [batchAt(0, [0, 1, 2]), batchAt(0, [0, 2], { codec: 1 }), marker(0, 1, true)]
  for (const batch of sound) {
    // From the magic on. The offset is not covered by any checksum.
    for (let at = 16; at < batch.length; at++) {
      const bytes = new Uint8Array(batch)
      bytes[at]! ^= 0x10
      await assert.rejects(copy(log!, [bytes]), UnreadableError)
    }
  }
  await assert.rejects(copy(log!, [batchAt(2 ** 50, [2 ** 50])]), /the offsets jump/)
  await assert.rejects(
    copy(log!, [encodeBatch({ baseOffset: 0, records: [{ timestamp: 2 ** 50, key: null, value: null }] })]),
    /cannot hold timestamps/,
  )
  assert.equal(log!.logEndOffset, 0)
  await assert.rejects(copy(log!, [batchAt(0, [0, 1]), batchAt(1, [1, 2])]), /out of order/)
  assert.equal(log!.logEndOffset, 2)
})

test('a batch that the store would refuse stops the copy before it reaches the lane', async t => {
  const [log] = await mirror('large', 1)
  t.mock.getter(log!, 'batchBytesMax', () => 1000)
  await assert.rejects(copy(log!, [batchAt(0, [0]), batchAt(1, [1], {}, 'x'.repeat(1000))]), /offset 1 .* takes no more than 1000/)
  assert.equal(log!.logEndOffset, 1)
})

test('only producers that were passed on keep their ids, and nothing else is appended', async () => {
  const [log] = await mirror('producers', 1)
  const of = (producerId: number) => ({ producerId, producerEpoch: 0, baseSequence: 0 })
  await copy(log!, [batchAt(0, [0], of(5)), batchAt(1, [1], of(idAtSource(6, producerIdBase)))])
  assert.deepEqual(
    log!.activeProducers().map(({ producerId }) => producerId),
    [6],
  )
  assert.equal(idHere(idAtSource(6, newProducerIdBase(0.25)), producerIdBase), -1)
  assert.ok(Number.isSafeInteger(idAtSource(2 ** 40 - 1, newProducerIdBase(1 - 2 ** -53))))
  assert.equal(log!.append(batchAt(0, [0]), { origin: 'broker' }).kind, 'readOnly')
  assert.equal(log!.appendMarker({ producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, committed: false }).kind, 'readOnly')
})

test('the last record tells another log from a compacted one', async () => {
  const [log] = await mirror('last', 1)
  await copy(log!, [batchAt(0, [0, 1]), marker(9, 1, true)])
  await durable(log!)
  const last = await lastRecordOf(log!, inlineRecordJobs)
  assert.ok(last !== null && last !== 'unavailable' && last.offset === 1)
  const differs = (records: Uint8Array) => compareLast({ records, aborted: [] }, last, [4, 10], inlineRecordJobs)
  const same = [batchAt(0, [0, 1], { codec: 4 }), batchAt(0, [0, 2]), batchAt(10, [10]), gapBatch(1, 4, () => 0)]
  assert.deepEqual(await Promise.all(same.map(differs)), ['same', 'gone', 'gone', 'gone'])
  assert.deepEqual(await Promise.all([batchAt(1, [1], {}, 'other'), marker(1, 3, true)].map(differs)), ['other', 'other'])
  assert.equal(await differs(batchAt(0, [0, 1]).subarray(0, 70)), null)

  // The source has lost only its marker. Offsets 2 and 3 may have been erased here.
  const followedBy = (batch: Uint8Array) => differs(Buffer.concat([batchAt(0, [0, 1]), batch]))
  const next = [batchAt(9, [9, 10]), batchAt(2, [2, 3]), marker(9, 1, true), batchAt(9, [10])]
  assert.deepEqual(await Promise.all(next.map(followedBy)), ['other', 'same', 'same', 'same'])
  await assert.rejects(differs(batchAt(0, [0, 1], { codec: 1 }).fill(0, 61)), UnreadableError)
})

test('after a promotion, a producer goes on although copies have lost its last batches', async () => {
  const { journal, engine } = cluster.brokers[0]!
  const [log] = await mirror('sequences', 1)
  const own = (producerId: number, baseSequence: number, producerEpoch = 0) => ({ producerId, producerEpoch, baseSequence })
  const copied = [1, 2, 3, 4].map(id => batchAt(id - 1, [id - 1], own(idAtSource(id, producerIdBase), 0)))
  await copy(log!, [...copied, batchAt(4, [4, 5, 6])])
  await durable(log!)
  const promoted = { link: 'idle', state: 'promoted', skipBelow: [], ends: [7] } as const
  await journal.append(() => [{ type: 'mirror-set', id: log!.shardId, mirror: promoted }])
  await eventually('the promotion', () => !log!.takesCopies)
  const { refusedBatches } = engine
  const send = (...args: Parameters<typeof own>) => log!.append(batchAt(0, [0], own(...args)), { origin: 'client', refusedBatches }).kind
  assert.deepEqual([send(1, 3), send(1, 3), send(1, 5), send(1, 4)], ['appended', 'duplicate', 'outOfOrderSequence', 'appended'])
  assert.equal(send(2, 2, 1), 'appended')
  assert.deepEqual([send(4, 5), send(4, 4)], ['outOfOrderSequence', 'appended'], 'only three offsets can hide its records')
  refusedBatches.refused(batchAt(0, [0], own(3, 2)))
  assert.deepEqual([send(3, 3), send(3, 2), send(3, 3)], ['notLeader', 'appended', 'appended'])
})

test('clients that show control records get no gap between batches', () => {
  const [first, gap, second] = [batchAt(0, [0]), gapBatch(1, 4, () => 0), batchAt(4, [4])]
  const bytes = Buffer.concat(withHiddenGap([Buffer.concat([first, gap]), second]))
  assert.deepEqual(
    Array.from(iterateBatches(bytes), ({ start }) => isControl(readBatchHeader(bytes, start).attributes)),
    [false, false],
  )
})

test('a snapshot of the journal has links and mirrors, and a deleted link leaves ordinary topics', async () => {
  const { journal, services } = cluster.brokers[0]!
  const [log] = await mirror('kept', 1)
  await services.topics.delete(log!.shardId, { keepMs: 60_000 })
  const { links, topics, softDeletedTopics } = decodeSnapshot(encodeSnapshot(journal.state))
  assert.deepEqual([links, topics, softDeletedTopics], [journal.state.links, journal.state.topics, journal.state.softDeletedTopics])
  await journal.append(() => [{ type: 'link-deleted', name: 'idle' }])
  await services.deletedTopics.undelete(log!.shardId, 'kept')
  assert.ok([...journal.state.topics.values()].every(topic => topic.mirror === undefined))
  assert.equal(log!.append(batchAt(0, [0], {}), { origin: 'broker' }).kind, 'appended')
})
