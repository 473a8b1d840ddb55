/** Requests in a row: each one takes the same virtual time, so the time of a step counts them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../storage/delta/table.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { fenceLane } from '../../storage/lane/fence.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { probeStore } from '../../storage/objects/probe.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { flush, location, topicId } from './delta/support.ts'
import { TestBroker } from './engine/support.ts'

/** Far longer than the timers that slice work, and shorter than those of background tasks. */
const DELAY_MS = 40
/** The reply takes half as long as the request. */
const TRIP_MS = 1.5 * DELAY_MS

interface Scene {
  readonly env: SimEnv
  readonly quick: MemoryStore
  readonly slow: ObjectStore
  readonly inRow: (step: () => Promise<unknown>) => Promise<number>
}

function counted(name: string, run: (scene: Scene) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    const quick = new MemoryStore({ clock: env.clock })
    const inRow = async (step: () => Promise<unknown>): Promise<number> => {
      const startedMs = env.nowMs
      await step()
      return Math.round((env.nowMs - startedMs) / TRIP_MS)
    }
    return env.run(run({ env, quick, slow: new FaultyStore(quick, env, [{ delayMs: [DELAY_MS, DELAY_MS] }]), inRow }))
  })
}

counted('the probe', async ({ env, slow, inRow }) => {
  assert.equal(await inRow(() => probeStore(slow, env)), 6)
})

counted('a fence, and one that is there already', async ({ env, slow, inRow }) => {
  const lane = { brokerId: 1, incarnation: 1 }
  assert.equal(await inRow(() => fenceLane(slow, env, lane, 0, 2)), 4)
  assert.equal(await inRow(() => fenceLane(slow, env, lane, 0, 3)), 3)
})

counted('a journal with 400 entries', async ({ env, quick, slow, inRow }) => {
  const journal = await Journal.open(quick, env)
  await journal.append(() => [{ type: 'cluster-created', clusterId: env.uuid() }])
  for (let n = 1; n < 400; n++) await journal.append(() => [{ type: 'incarnation-started', brokerId: 1, host: {} }])
  assert.equal(await inRow(async () => assert.equal((await Journal.open(slow, env)).state.version, 400)), 10)
})

counted('a table that is 200 commits behind', async ({ env, quick, slow, inRow }) => {
  const options = { checkpoints: new InlineCheckpointEngine() }
  const [writer, reader] = [new DeltaTable(quick, env, location, options), new DeltaTable(slow, env, location, options)]
  await writer.create({ topicId }, 'created')
  await reader.load()
  for (let n = 0; n < 200; n++) await writer.commit(flush(0, n, n + 1, `f${n}`))
  assert.equal(await inRow(() => reader.poll()), 12)
  assert.equal(reader.snapshot.version, 200)
  assert.equal(reader.snapshot.fileCount, 200)
})

counted('a start and a stop with unflushed records in 100 topics', async ({ env, quick, slow, inRow }) => {
  const stuck = (operation: string): Promise<void> | undefined => (operation === 'put' ? new Promise(() => undefined) : undefined)
  const killed = await TestBroker.start(env, quick, { gate: stuck })
  const topics = await Promise.all(Array.from({ length: 100 }, (_, n) => killed.createTopic(`t${n}`)))
  await Promise.all(topics.map(topic => killed.produce(topic, ['a'])))
  let next!: TestBroker
  const start = await inRow(
    async () => (next = await TestBroker.start(env, slow, { flushIntervalMs: 600_000, options: { flushedKeptMs: 60_000 } })),
  )
  // Each read or write of the journal is followed by a check that it was not trimmed (ADR 13).
  assert.ok(start <= 18, `${start} in a row`)
  const logs = topics.map(topic => next.log(topic))
  const stop = await inRow(() => next.engine.close(60_000))
  assert.ok(stop <= 12, `${stop} in a row`)
  assert.ok(logs.every(log => log.flushedOffset === 1))
})
