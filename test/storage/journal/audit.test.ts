/** A process notices that the journal was deleted or replaced, writes it again where that is safe, and raises no false alarm. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JournalAudit } from '../../../storage/journal/audit.ts'
import { trimLevel } from '../../../storage/journal/cluster-changes.ts'
import { journalRetentionMinMs } from '../../../storage/journal/floor.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { raisesTo } from '../../../storage/journal/levels.ts'
import { JournalTrimmer } from '../../../storage/journal/trimmer.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { journalKey, quarantinePrefix } from '../../../storage/paths.ts'
import { SimulatedEnv } from '../../support/env.ts'

class World {
  readonly env: SimulatedEnv
  readonly store = new MemoryStore()
  hasLane = true

  constructor(seed: number) {
    this.env = new SimulatedEnv(seed)
  }

  async join(snapshotEveryChanges = 500, store: ObjectStore = this.store) {
    const { env } = this
    const journal = await Journal.open(store, env, { snapshotEveryChanges })
    await journal.append(state =>
      state.version > 0 ? [] : [{ type: 'cluster-created', clusterId: env.uuid() }, ...raisesTo(state, trimLevel)],
    )
    const audit = new JournalAudit({ store, env, journal, hasLane: async () => this.hasLane, signal: new AbortController().signal })
    const append = async (count = 1): Promise<void> => {
      for (let i = 0; i < count; i++)
        await journal.append(({ nextProducerId: from }) => [{ type: 'producer-ids-allocated', from, to: from + 1, incarnation: 1 }])
      await env.clock.sleep(1)
    }
    return { journal, append, check: async (isThorough = false) => (await audit.check(isThorough)).kind }
  }

  async keys(prefix = 'meta/'): Promise<string[]> {
    return (await this.store.list(prefix)).map(({ key }) => key)
  }

  async assertStartReads({ state }: Journal): Promise<void> {
    assert.deepEqual((await Journal.open(this.store, this.env)).state, state)
  }
}

function scene(name: string, play: (world: World) => Promise<void>, seeds = 1): void {
  void test(name, async () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const world = new World(seed)
      await world.env.run(play(world))
    }
  })
}

scene('two brokers at different entries write a deleted journal again, and go on', async world => {
  const [ahead, behind] = [await world.join(), await world.join()]
  await ahead.append(50)
  await behind.journal.poll()
  assert.deepEqual([await ahead.check(), await behind.check()], ['intact', 'intact'])
  await ahead.append(3)
  await world.store.delete(await world.keys())
  assert.deepEqual(await Promise.all([behind.check(), ahead.check()]), ['rewritten', 'rewritten'])
  await behind.append()
  assert.equal(behind.journal.state.version, 55)
  assert.deepEqual([await ahead.check(true), await behind.check(true)], ['intact', 'intact'])
  await world.assertStartReads(behind.journal)
})

scene('the oldest objects, which a rule deletes first, are missed within two checks', async world => {
  const broker = await world.join()
  await broker.append(50)
  for (const prefix of [journalKey(1), 'meta/snapshots/', journalKey(131)]) {
    await world.store.delete(await world.keys(prefix))
    await broker.append(40)
    assert.ok([await broker.check(), await broker.check()].includes('rewritten'), prefix)
    await world.assertStartReads(broker.journal)
  }
})

scene(
  'whichever objects are deleted, a thorough check leaves a journal that a start reads',
  async world => {
    const { env, store } = world
    const [broker, trimmer] = [await world.join(17), new JournalTrimmer(store, { entriesMin: 5 })]
    for (let round = 0; round < 5; round++) {
      await broker.append(Math.floor(env.random() * 30))
      await trimmer.trim(broker.journal.state)
      const share = env.random()
      await store.delete((await world.keys()).filter(() => env.random() < share))
      assert.match(await broker.check(true), /intact|rewritten/)
      await world.assertStartReads(broker.journal)
    }
  },
  20,
)

scene('a broker does not go on if another has taken the number of a deleted entry', async world => {
  const [first, second] = [await world.join(), await world.join()]
  await first.append()
  await world.store.delete([journalKey(2)])
  await second.append()
  assert.deepEqual([await first.check(), await second.check()], ['untrusted', 'intact'])
})

scene('a broker that is too far behind does not go on once another has written the later state', async world => {
  const [ahead, behind] = [await world.join(), await world.join()]
  assert.equal(await behind.check(), 'intact')
  await ahead.append(50)
  await world.store.delete(await world.keys())
  assert.deepEqual([await behind.check(), await ahead.check(), await behind.check()], ['rewritten', 'rewritten', 'untrusted'])
  await world.assertStartReads(ahead.journal)
})

scene('a store that was emptied stays empty, and a new cluster in it is left alone', async world => {
  const old = await world.join()
  await old.append(50)
  await world.store.delete(await world.keys())
  world.hasLane = false
  assert.equal(await old.check(), 'untrusted')
  assert.deepEqual(await world.keys(''), [])
  await world.join()
  world.hasLane = true
  assert.equal(await old.check(), 'untrusted')
  assert.deepEqual(await world.keys(''), [journalKey(1)])
})

scene('a broker that was away only saves its copy, which an operator can put back', async world => {
  const { env, store } = world
  const broker = await world.join()
  await broker.append(5)
  await env.clock.sleep(journalRetentionMinMs)
  await store.delete(await world.keys())
  assert.equal(await broker.check(), 'untrusted')
  assert.deepEqual(await world.keys(), [])
  for (const key of await world.keys(quarantinePrefix)) await store.put(key.slice(quarantinePrefix.length), [(await store.get(key))!])
  await world.assertStartReads(broker.journal)
})

scene('a damaged entry is reported, and a proxy that answers 404 to reads stops no broker', async world => {
  const broker = await world.join()
  await broker.append(5)
  await world.store.put(journalKey(6), [Buffer.from('damaged')])
  assert.equal(await broker.check(), 'unreadable')
  await world.env.clock.sleep(journalRetentionMinMs)
  Object.assign(world.store, { get: async () => null, getRange: async () => null, head: async () => null })
  await assert.rejects(broker.check(), { kind: 'unavailable' })
})

scene(
  'a slow and faulty store, trims and long pauses raise no alarm',
  async world => {
    const { env, store } = world
    const faults = { failBefore: 0.005, loseReply: 0.005, landLate: 0.1, delayMs: [0, 20_000], lateMs: [0, 3_600_000] } as const
    const [writer, trimmer] = [await world.join(7), new JournalTrimmer(store, { entriesMin: 3 })]
    const broker = await world.join(7, new FaultyStore(store, env, [faults]))
    const ended = new AbortController()
    const writing = (async () => {
      while (!ended.signal.aborted) {
        for (let i = 0; i < 5; i++) await writer.append().then(() => env.clock.sleep(journalRetentionMinMs / 5))
        await trimmer.trim(writer.journal.state)
      }
    })()
    const failed = (error: unknown): string => (error instanceof StoreError ? 'failed' : assert.fail(error as Error))
    const verdicts = new Set<string>()
    for (let round = 0; round < 25; round++) {
      if (env.random() < 0.3) await broker.append().catch(failed)
      verdicts.add(await broker.check(env.random() < 0.3).catch(failed))
      await env.clock.sleep(env.random() < 0.1 ? 4 * journalRetentionMinMs : 25_000)
    }
    ended.abort()
    await writing
    assert.deepEqual(
      [...verdicts].filter(kind => kind !== 'failed'),
      ['intact'],
    )
  },
  10,
)
