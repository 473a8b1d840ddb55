/** The registry's log: several writers, faults of the store, snapshots and damage. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FaultyStore } from '../support/faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { schemaLogKey, schemaSnapshotPrefix } from '../../storage/paths.ts'
import { configChange, modeChange, subjectDeletion, versionDeletion } from '../../storage/schemas/decisions.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { SimulatedEnv } from '../support/env.ts'
import { avroSubmission, inlineRegistry, record } from './support.ts'

const schemaOf = (n: number) => record('R', { name: `f${n}`, type: 'int', default: 0 })

test('three registries that register at once under lost replies and crashes never give one id to two schemas', async () => {
  const seen = { lostReplies: 0, crashes: 0, acknowledged: 0 }
  for (let seed = 1; seed <= 12; seed++) {
    const env = new SimulatedEnv(seed)
    const store = new MemoryStore()
    const pick = (count: number) => Math.floor(env.random() * count)
    const acknowledged: { subject: string; version: number; id: number; text: string }[] = []
    const life = async () => {
      const rules = [{ failBefore: 0.05, loseReply: 0.15, landLate: 0.05, delayMs: [1, 20], lateMs: [10, 500] }] as const
      const faulty = new FaultyStore(store, env, rules)
      const registry = inlineRegistry(faulty, env, { snapshotEvery: 7 })
      const client = async () => {
        for (let n = 0; n < 4; n++) {
          const [subject, text] = [`s${pick(3)}`, schemaOf(pick(25))]
          const { version, schema } = await registry.register(subject, avroSubmission(text))
          acknowledged.push({ subject, version, id: schema.id, text })
        }
      }
      const clients = Promise.all(
        [client(), client()].map(done => done.catch(error => assert.ok(error instanceof StoreError || error.kind === 'timeout', error))),
      )
      if (await Promise.race([clients.then(() => false), env.clock.sleep(100 + pick(1500)).then(() => true)])) seen.crashes++
      faulty.crash()
      seen.lostReplies += faulty.counts.loseReply
    }
    await env.run(Promise.all([0, 1, 2].map(() => life().then(life).then(life))))
    await env.run(env.clock.sleep(60_000))

    const state = await env.run(inlineRegistry(store, env).log.current())
    for (const { subject, version, id, text } of acknowledged) {
      const { schema } = state.existing(subject, version)
      assert.deepEqual([schema.id, schema.text], [id, text], `seed ${seed}`)
    }
    assert.equal(new Set([...state.schemas.values()].map(({ text }) => text)).size, state.schemas.size, 'a schema has two ids')
    for (const versions of state.subjects.values()) {
      assert.equal(new Set(versions.map(({ schema }) => schema.id)).size, versions.length, 'a schema is twice in a subject')
      assert.equal(versions.at(-1)!.version, versions.length)
    }
    // An entry that the fold had to ignore would be a second claim to an id or a version.
    assert.equal(state.versionCount, state.version)
    seen.acknowledged += acknowledged.length
  }
  assert.ok(seen.lostReplies > 100 && seen.crashes > 20 && seen.acknowledged > 200, JSON.stringify(seen))
})

test('of two schemas that are incompatible with each other, only one is registered', async () => {
  const env = new SimulatedEnv(1)
  const store = new FaultyStore(new MemoryStore(), env, [{ delayMs: [5, 5] }])
  const results = await env.run(
    Promise.allSettled(['"int"', '"string"'].map(text => inlineRegistry(store, env).register('s', avroSubmission(text)))),
  )
  assert.deepEqual(results.map(result => (result.status === 'fulfilled' ? 'ok' : String(result.reason.kind))).toSorted(), [
    'incompatible',
    'ok',
  ])
})

async function filled() {
  const env = new SimulatedEnv(1)
  const store = new MemoryStore()
  const registry = inlineRegistry(store, env, { snapshotEvery: 3 })
  const { log } = registry
  const fill = async () => {
    for (let n = 1; n <= 3; n++) await registry.register('a', avroSubmission(schemaOf(n)))
    await registry.register('b', { ...avroSubmission('"R"'), references: [{ name: 'R', subject: 'a', version: 1 }] })
    await registry.register('c', avroSubmission('"int"'))
    await log.write(state => versionDeletion(state, 'a', 2, false))
    await log.write(state => subjectDeletion(state, 'c', false))
    await log.write(state => subjectDeletion(state, 'c', true))
    await log.write(state => configChange(state, 'a', { level: 'FULL' }))
    await log.write(state => modeChange(state, 'b', 'READONLY', false))
    await log.write(state => configChange(state, null, { normalize: true }))
    await log.write(state => configChange(state, null, { level: 'NONE' }))
    await env.clock.sleep(1000)
  }
  await env.run(fill())
  return { env, store, registry, reopen: () => env.run(inlineRegistry(store, env).log.current()) }
}

test('a snapshot has the whole state, and a damaged one is passed over', async () => {
  const { store, registry, reopen } = await filled()
  const expected = registry.log.loaded!
  const snapshots = await store.list(schemaSnapshotPrefix)
  assert.equal(snapshots.length, 2)
  const sorted = (_: string, value: unknown) =>
    value?.constructor === Object ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => a.localeCompare(b))) : value
  await store.delete([schemaLogKey(1)])
  const newest = (await store.get(snapshots[1]!.key))!
  for (const bytes of [newest, newest.subarray(0, -20), Buffer.from('other')]) {
    await store.put(snapshots[1]!.key, [bytes])
    const state = await reopen()
    assert.deepEqual(
      [JSON.stringify(state.changes(), sorted), state.bytes, state.version, state.freeId()],
      [JSON.stringify(expected.changes(), sorted), expected.bytes, 12, 6],
    )
  }
})

test('a gap in the log, a damaged entry and one of a later release are named', async () => {
  const { store, reopen } = await filled()
  await store.delete((await store.list(schemaSnapshotPrefix)).map(({ key }) => key))
  await store.delete([schemaLogKey(4)])
  await assert.rejects(reopen(), /0004\.json is missing/)
  await store.put(schemaLogKey(4), [Buffer.from('{"v":1,"commitId":"x","change":{}}')])
  await assert.rejects(reopen(), /0004\.json is damaged/)
  await store.put(schemaLogKey(4), [Buffer.from('{"v":2}')])
  await assert.rejects(reopen(), /later release/)
})

test('the port resolves references, and answers for known ids without the store', async () => {
  const { env, store } = await filled()
  const faulty = new FaultyStore(store, env)
  const lookup = inlineRegistry(faulty, env)
  const latest = (await env.run(lookup.latest('b')))!
  assert.deepEqual(latest, { id: 4, guid: latest.guid, type: 'AVRO', text: '"R"', dependencies: [{ name: 'R', text: schemaOf(1) }] })
  assert.deepEqual(await env.run(Promise.all([lookup.byId(5), lookup.latest('c')])), [null, null])
  faulty.crash()
  assert.deepEqual(await env.run(Promise.all([lookup.byId(4), lookup.byGuid(latest.guid.toUpperCase())])), [latest, latest])
  await assert.rejects(env.run(lookup.byId(6)), error => error instanceof Refusal && error.kind === 'timeout')
})

test('a read-only registry finds what is registered, and adds nothing', async () => {
  const { env, store } = await filled()
  const registry = inlineRegistry(store, env, { isReadOnly: true })
  assert.equal((await env.run(registry.register('a', avroSubmission(schemaOf(3))))).schema.id, 3)
  await assert.rejects(env.run(registry.register('a', avroSubmission(schemaOf(9)))), { kind: 'read-only-store' })
  assert.equal(await store.head(schemaLogKey(13)), null)
})
