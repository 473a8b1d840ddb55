/**
 * Many equally busy topics on simulated S3, with the engine's default limits, then a crash under load and an orderly stop. The time is
 * virtual, so it counts the waits for the store and no processor time. Data files have no rows.
 *
 *     node test/simulation/busy-topics.ts TOPICS BATCH_BYTES MEGABYTES_PER_SECOND SECONDS
 */
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { baseOffset } from '../../protocol/records/batch.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { EncodeRequest } from '../../storage/parquet/parquet-codec.ts'
import { TestBroker, engineOptions } from '../storage/engine/support.ts'
import { S3Model } from '../support/s3-model.ts'
import { SimEnv } from './sim-env.ts'
import { SimulatedS3 } from './simulated-s3.ts'
import { StandInParquet } from './stand-in-parquet.ts'

const MiB = 1024 * 1024
const [topics = 120, batchBytes = 16_000, megabytes = 20, seconds = 60] = process.argv.slice(2).map(Number)
const env = new SimEnv(1)
const batchOf = (value: Uint8Array, offset = 0) =>
  encodeBatch({ baseOffset: offset, records: [{ timestamp: 1_700_000_000_000, key: null, value }] })
const zero = { sent: 0, flushes: 0, flushed: 0, laneReads: 0, waitMsMax: 0 }
let counts = { ...zero }

class CountingParquet extends StandInParquet {
  override async encode(request: EncodeRequest) {
    const bytes = request.batches.reduce((sum, { length }) => sum + length, 0)
    counts.flushes++
    counts.flushed += bytes
    return await super.encode({ ...request, batches: request.batches.map(batch => batchOf(new Uint8Array(), baseOffset(batch, 0))) })
  }
}

const store = new SimulatedS3(new MemoryStore({ clock: env.clock }), env.clock, new S3Model(), ({ kind, key }) => {
  if (kind === 'GET' && key.startsWith('lanes/')) counts.laneReads++
})
const settings = {
  parquet: new CountingParquet(),
  flushIntervalMs: 300_000,
  flushBytes: 64 * MiB,
  maxMessageBytes: 2 * MiB,
  options: {
    lane: { lingerMs: 100, inflightMax: 4, segmentBytesMax: 8 * MiB, bufferBytesMax: 64 * MiB },
    checkpointIntervalMs: 15_000,
    cacheBytes: 128 * MiB,
    flush: { ...engineOptions.flush, topicsAtOnce: 8, intervalMinMs: 1000 },
  },
}

async function load(broker: TestBroker, ids: readonly string[], forSeconds: number) {
  counts = { ...zero }
  const batch = batchOf(new Uint8Array(batchBytes))
  for (const endMs = env.nowMs + forSeconds * 1000; env.nowMs < endMs; await env.clock.sleep((10 * batchBytes) / megabytes / 1000)) {
    const waitMs = await timed(() => new Promise<void>(resolve => broker.engine.whenRoom(resolve)))
    counts.waitMsMax = Math.max(counts.waitMsMax, waitMs)
    for (let n = 0; n < 10; n++) broker.log(ids[counts.sent++ % topics]!).append(new Uint8Array(batch), { origin: 'client' })
  }
  return {
    megabytesPerSecond: Math.round((counts.sent * batchBytes) / forSeconds / 1e6),
    flushKilobytes: Math.round(counts.flushed / counts.flushes / 1000),
    flushesPerSecond: Math.round(counts.flushes / forSeconds),
    laneReadsPerSecond: Math.round(counts.laneReads / forSeconds),
    waitMsMax: counts.waitMsMax,
  }
}

async function timed(task: () => Promise<unknown>): Promise<number> {
  const startedMs = env.nowMs
  await task()
  return Math.round(env.nowMs - startedMs)
}

async function run(): Promise<void> {
  let broker = await TestBroker.start(env, store, settings)
  const ids = await Promise.all(Array.from({ length: topics }, (_, n) => broker.createTopic(`t${n}`)))
  // A trickle lets the flush intervals grow.
  for (let n = 0; n < 7; n++) await Promise.all([env.clock.sleep(1000 * 2 ** n), ...ids.map(id => broker.produce(id, ['x']))])
  await load(broker, ids, seconds / 2)
  console.log('steady', await load(broker, ids, seconds / 2))
  broker.engine.halt()
  console.log('recoveryMs', await timed(async () => (broker = await TestBroker.start(env, store, settings))))
  console.log('after the crash', await load(broker, ids, 3))
  console.log('stopMs', await timed(() => broker.engine.close(60_000)), broker.warnings)
}

await env.run(run())
