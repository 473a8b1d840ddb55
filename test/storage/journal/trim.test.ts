/** Old entries of the journal are deleted, and no process takes the gap, or a late write in it, for the journal. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { journalTrimDuty } from '../../../storage/engine/loops.ts'
import type { Env } from '../../../storage/env.ts'
import { trimLevel } from '../../../storage/journal/cluster-changes.ts'
import { journalRetentionMinMs, listBases } from '../../../storage/journal/floor.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { raisesTo } from '../../../storage/journal/levels.ts'
import { JournalTrimmer } from '../../../storage/journal/trimmer.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { MeteredStore } from '../../../storage/objects/metered-store.ts'
import type { ObjectStore, StoreOperation } from '../../../storage/objects/object-store.ts'
import { journalBasePrefix, journalKey, journalPrefix, journalSnapshotPrefix } from '../../../storage/paths.ts'
import { Scope } from '../../../storage/tasks/scope.ts'
import { realClock, testEnv } from '../../support/env.ts'

function allocate(journal: Journal) {
  return journal.append(({ nextProducerId: from }) => [{ type: 'producer-ids-allocated', from, to: from + 1, incarnation: 1 }])
}

/** A store with a broker that appends and trims. Entry 1 creates the cluster, and entry 2 raises it to `level`. */
async function clusterAt(level = trimLevel, snapshotEveryChanges = 7) {
  const store = new MemoryStore()
  let [nowMs, seed] = [0, 1n]
  /** The clocks that are named stand still. */
  const envOf = (...stopped: ('now' | 'monotonic')[]): Env => ({
    ...testEnv(seed++),
    clock: { ...realClock, now: () => nowMs, monotonic: () => nowMs, ...Object.fromEntries(stopped.map(name => [name, () => 0])) },
  })
  const journal = await Journal.open(store, envOf(), { snapshotEveryChanges })
  await journal.append(() => [{ type: 'cluster-created', clusterId: 'C' }])
  await journal.append(state => raisesTo(state, level))
  const trimmer = new JournalTrimmer(store, { entriesMin: 5 })
  const keys = async (prefix: string) => (await store.list(prefix)).map(({ key }) => key)
  /** Each round has ten entries, and lasts for the retention. */
  const pass = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      for (let i = 0; i < 10; i++) await allocate(journal)
      nowMs += journalRetentionMinMs
      await trimmer.trim(journal.state)
    }
  }
  return { store, journal, envOf, keys, pass, open: (door: ObjectStore = store, env = envOf()) => Journal.open(door, env) }
}

/** A door to the store at which the next such request, after `arm`, waits for a task before or after its effect. */
function interrupted(store: ObjectStore) {
  const door = new MeteredStore(store, realClock, () => undefined)
  const arm = (when: 'before' | 'after', operation: 'get' | 'list' | 'putIfAbsent', prefix: string, task: () => Promise<unknown>): void => {
    const real = door[operation].bind(door) as (key: string, ...rest: unknown[]) => Promise<unknown>
    const instead = async (key: string, ...rest: unknown[]): Promise<unknown> => {
      if (!key.startsWith(prefix)) return await real(key, ...rest)
      Object.assign(door, { [operation]: real })
      if (when === 'before') await task()
      const result = await real(key, ...rest)
      if (when === 'after') await task()
      return result
    }
    Object.assign(door, { [operation]: instead })
  }
  return { door, arm }
}

function lateEntry(): Uint8Array[] {
  return [Buffer.from(JSON.stringify({ v: 1, commitId: 'late', atMs: 0, changes: [] }))]
}

test('entries and bases level off, and the entries up to the raise of the level stay', async () => {
  const { store, journal, keys, pass, open } = await clusterAt()
  await pass(5)
  await store.putIfAbsent(journalKey(4), lateEntry())
  await pass(5)
  assert.deepEqual(await keys(journalPrefix), [1, 2, ...Array.from({ length: 11 }, (_, i) => 92 + i)].map(journalKey))
  assert.deepEqual(
    (await listBases(store)).map(({ version, floor }) => [version, floor]),
    [
      [92, 82],
      [102, 92],
    ],
  )
  assert.deepEqual((await open()).state, journal.state)
})

test('nothing is deleted below the level', async () => {
  const { keys, pass } = await clusterAt(trimLevel - 1)
  await pass(4)
  assert.equal((await keys(journalPrefix)).length, 42)
  assert.deepEqual(await keys(journalBasePrefix), [])
})

test('a trimmer deletes only what it has known for the retention, and restarts add no bases', async () => {
  const { store, journal, keys, pass } = await clusterAt()
  await pass(3)
  const bases = await keys(journalBasePrefix)
  for (let i = 0; i < 3; i++) {
    await allocate(journal)
    await new JournalTrimmer(store, { entriesMin: 1 }).trim(journal.state)
  }
  assert.deepEqual(await keys(journalBasePrefix), bases)
  assert.equal((await keys(journalPrefix))[2], journalKey(22))
})

test('another broker trims while the first coordinator is restarted within each retention, and only then', async () => {
  const { store, journal, keys, pass } = await clusterAt()
  const other = new JournalTrimmer(store, { entriesMin: 5 }, journal.state.version)
  const grow = async (): Promise<void> => {
    for (let i = 0; i < 10; i++) await allocate(journal)
  }
  for (let round = 0; round < 3; round++) {
    await pass(1)
    const bases = await keys(journalBasePrefix)
    await grow()
    await other.standIn(journal.state)
    assert.deepEqual(await keys(journalBasePrefix), bases)
  }
  for (let round = 0; round < 5; round++) {
    await grow()
    await new JournalTrimmer(store, { entriesMin: 5 }).trim(journal.state)
    await other.standIn(journal.state)
  }
  assert.deepEqual(await keys(journalPrefix), [1, 2, ...Array.from({ length: 11 }, (_, i) => 102 + i)].map(journalKey))
})

for (const stopped of [[], ['monotonic'], ['now']] as const) {
  test(`a poll does not take a trimmed entry for the end; stopped clocks: ${stopped.join() || 'none'}`, async () => {
    const { store, journal, envOf, pass, open } = await clusterAt()
    const idle = await open(store, envOf(...stopped))
    let notified = 0
    idle.watch(() => notified++)
    await pass(3)
    assert.equal(await idle.poll(), 30)
    assert.deepEqual([idle.state, notified], [journal.state, 1])
  })
}

test('a poll that is paused before its read is not misled either', async () => {
  const { store, journal, pass, open } = await clusterAt()
  const { door, arm } = interrupted(store)
  const paused = await open(door)
  arm('before', 'get', journalPrefix, () => pass(3))
  await paused.poll()
  assert.deepEqual(paused.state, journal.state)
})

test('a process from before the raise of the level reads on to it, and then passes the gap', async () => {
  const { journal, pass, open } = await clusterAt(trimLevel - 1)
  const idle = await open()
  await pass(1)
  await journal.append(state => raisesTo(state, trimLevel))
  await pass(3)
  await idle.poll()
  assert.deepEqual(idle.state, journal.state)
})

for (const count of [1, 40]) {
  test(`${count} late writes in the place of trimmed entries are never applied, whatever the clocks say`, async () => {
    const { store, journal, envOf, keys, pass, open } = await clusterAt()
    const frozen = await open(store, envOf('now', 'monotonic'))
    await pass(6)
    for (let i = 0; i < count; i++) await store.putIfAbsent(journalKey(3 + i), lateEntry())
    const seen: string[] = []
    frozen.watch(() => seen.push(frozen.state.commitId))
    await frozen.poll()
    assert.deepEqual(seen, [journal.state.commitId])
    await store.delete(await keys(journalSnapshotPrefix))
    assert.deepEqual((await open()).state, journal.state)
  })
}

test('an idle process appends at the end', async () => {
  const { pass, open } = await clusterAt()
  const idle = await open()
  await pass(3)
  const outcome = await allocate(idle)
  assert.equal(outcome.kind === 'appended' && outcome.version, 33)
})

for (const [when, allocated] of [
  ['before', 30],
  ['after', 31],
] as const) {
  test(`a write that is paused ${when} its effect has no certain outcome, whatever the clocks say, and is not repeated`, async () => {
    const { store, journal, envOf, pass, open } = await clusterAt()
    const { door, arm } = interrupted(store)
    const frozen = await open(door, envOf('now', 'monotonic'))
    arm(when, 'putIfAbsent', journalPrefix, () => pass(3))
    await assert.rejects(allocate(frozen), { kind: 'timeout', message: /trimmed while it was being written/ })
    await journal.poll()
    assert.deepEqual(frozen.state, journal.state)
    assert.equal(journal.state.nextProducerId, allocated)
    assert.equal((await allocate(frozen)).kind, 'appended')
  })
}

for (const [operation, prefix] of [
  ['list', journalSnapshotPrefix],
  ['get', journalSnapshotPrefix],
  ['get', journalPrefix],
  ['list', journalPrefix],
  ['get', journalBasePrefix],
] as const) {
  test(`a start survives trims before its ${operation} of ${prefix}`, async () => {
    const { store, journal, keys, pass, open } = await clusterAt()
    await pass(3)
    if (prefix === journalBasePrefix) await store.delete(await keys(journalSnapshotPrefix))
    const { door, arm } = interrupted(store)
    arm('before', operation, prefix, () => pass(3))
    assert.deepEqual((await open(door)).state, journal.state)
    assert.equal(journal.state.version, 62)
  })
}

test('one whole snapshot or base is enough, and without any the start is refused', async () => {
  const { store, journal, keys, pass, open } = await clusterAt()
  await pass(3)
  await journal.close()
  const [older, newer] = await keys(journalBasePrefix)
  for (const key of [...(await keys(journalSnapshotPrefix)), newer!]) {
    await store.put(key, [Buffer.from('damaged')])
    assert.deepEqual((await open()).state, journal.state)
  }
  await store.put(older!, [Buffer.from('damaged')])
  await assert.rejects(open(), { kind: 'invalid', message: /trimmed below entry 22.*restore meta\/ from a copy/ })
  await store.delete([older!, newer!])
  await assert.rejects(open(), { kind: 'invalid', message: /0003.json is missing/ })
  await store.delete([1, 2].map(journalKey))
  await assert.rejects(open(), { kind: 'invalid', message: /0001.json is missing/ })
})

test('a trim leaves a usable snapshot, so a start needs neither the bases nor the entries from before the raise', async () => {
  const { store, journal, keys, pass, open } = await clusterAt(trimLevel - 1, 60)
  await pass(5)
  await journal.append(state => raisesTo(state, trimLevel))
  await pass(4)
  let gets = 0
  const door = new MeteredStore(store, realClock, ({ operation }) => void (gets += Number(operation === 'get')))
  assert.deepEqual((await open(door)).state, journal.state)
  assert.equal(gets, 2 + 16, 'the snapshot, its entry, and one round of those after it')
  await store.delete(await keys(journalBasePrefix))
  assert.deepEqual((await open()).state, journal.state)
})

test('a poll without news is one GET, and one listing more after a long time', async () => {
  const { store, envOf, open } = await clusterAt()
  const env = envOf()
  const requests: StoreOperation[] = []
  const reader = await open(new MeteredStore(store, realClock, ({ operation }) => requests.push(operation)), env)
  requests.length = 0
  for (const nowMs of [1000, 299_000, 301_000, 302_000]) {
    env.clock.monotonic = () => nowMs
    await reader.poll()
  }
  assert.deepEqual(requests, ['get', 'get', 'get', 'list', 'get'])
})

test('a process that follows the journal lists nothing for the entries that it reads and writes', async () => {
  const { store, journal, pass, open } = await clusterAt()
  await pass(3)
  const requests: StoreOperation[] = []
  const follower = await open(new MeteredStore(store, realClock, ({ operation }) => requests.push(operation)))
  requests.length = 0
  await allocate(journal)
  assert.equal(await follower.poll(), 1)
  assert.equal((await allocate(follower)).kind, 'appended')
  assert.deepEqual(new Set(requests), new Set(['get', 'putIfAbsent']))
})

for (const isReplaced of [false, true]) {
  test(`a process with stopped clocks notices a trim, because its newest entry is ${isReplaced ? 'another' : 'gone'}`, async () => {
    const { store, journal, envOf, pass, open } = await clusterAt()
    await pass(1)
    const [reader, writer] = [await open(store, envOf('now', 'monotonic')), await open(store, envOf('now', 'monotonic'))]
    await pass(3)
    if (isReplaced) await store.putIfAbsent(journalKey(reader.state.version), lateEntry())
    await assert.rejects(allocate(writer), { message: /trimmed while it was being written/ })
    await reader.poll()
    assert.deepEqual([reader.state, writer.state], [journal.state, journal.state])
  })
}

test('the duty trims once per retention', async () => {
  const { store, journal, keys } = await clusterAt()
  let nowMs = 0
  const env = { ...testEnv(1n), clock: { ...realClock, monotonic: () => nowMs } }
  const options = { retentionMs: journalRetentionMinMs, entriesMin: 5 }
  const duty = journalTrimDuty({ env, store, journal }, options)
  const look = async (entries: number, afterMs = options.retentionMs) => {
    for (let i = 0; i < entries; i++) await allocate(journal)
    nowMs += afterMs
    return await duty.begin(new Scope(realClock))()
  }
  await look(20)
  await look(10)
  await look(10)
  const objects = (await keys(journalPrefix)).length
  await look(10)
  assert.equal((await keys(journalPrefix)).length, objects)
  assert.deepEqual(await look(10, 1000), { restMs: options.retentionMs - 1000 }, 'a new term waits for the retention')
  assert.equal((await keys(journalPrefix)).length, objects + 10)
})
