/** On MinIO a read locks its key, so a periodic poll lists the journal's next key instead. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { trimLevel } from '../../../storage/journal/cluster-changes.ts'
import { journalRetentionMinMs } from '../../../storage/journal/floor.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { raisesTo } from '../../../storage/journal/levels.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { journalKey } from '../../../storage/paths.ts'
import { SimulatedEnv } from '../../support/env.ts'

async function setUp(t, locksKeys = true) {
  const env = new SimulatedEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const writer = await env.run(Journal.open(store, env))
  const reader = await env.run(Journal.open(store, env, { locksKeys: () => locksKeys }))
  const append = () => env.run(writer.append(() => [{ type: 'incarnation-started', brokerId: 1, host: {} }]))
  await append()
  await env.run(reader.pollPeriodically(1000))
  const [get, list] = [t.mock.method(store, 'get'), t.mock.method(store, 'list')]
  const readsOfNext = () => get.mock.calls.filter(({ arguments: [key] }) => key === journalKey(writer.state.version + 1)).length
  return { env, writer, reader, append, get, list, readsOfNext, poll: () => env.run(reader.pollPeriodically(1000)) }
}

test('a periodic poll reads the next key only if it is listed', async t => {
  const s = await setUp(t)
  await s.env.run(s.env.clock.sleep(2000))
  await s.poll()
  assert.deepEqual([s.readsOfNext(), s.reader.polledMs], [0, s.env.clock.monotonic()])
  await s.append()
  await s.poll()
  assert.equal(s.reader.state.version, s.writer.state.version)
})

test('on other stores, a periodic poll is one read', async t => {
  const s = await setUp(t, false)
  await s.poll()
  assert.deepEqual([s.get.mock.callCount(), s.readsOfNext(), s.list.mock.callCount()], [1, 1, 0])
})

test('other polls find an entry that a listing misses, and so does a periodic poll before the entry can be trimmed', async t => {
  const s = await setUp(t)
  s.list.mock.mockImplementation(async () => [])
  await s.append()
  assert.equal(await s.env.run(s.reader.poll()), 1)
  await s.append()
  await s.env.run(s.env.clock.sleep(journalRetentionMinMs / 2))
  await s.poll()
  assert.equal(s.reader.state.version, s.writer.state.version)
})

test('a periodic poll fails if reads fail, although listings are answered', async t => {
  const s = await setUp(t)
  s.get.mock.mockImplementation(() => Promise.reject(new StoreError('timeout', 'no answer')))
  for (let i = 0; i < 3; i++) await assert.rejects(s.poll(), { kind: 'timeout' })
  assert.equal(s.list.mock.callCount(), 1)
})

test('an append does not trust a listing of the floor while reads fail', async t => {
  const s = await setUp(t)
  const allocate = () =>
    s.reader.append(({ nextProducerId: from }) => [{ type: 'producer-ids-allocated', from, to: from + 1, incarnation: 1 }])
  await s.env.run(s.reader.append(state => raisesTo(state, trimLevel)))
  for (let i = 0; i < 2; i++) await s.env.run(allocate())
  const endMs = s.env.clock.monotonic() + 20_000
  s.get.mock.mockImplementation(async () => {
    await s.env.clock.sleep(5000)
    if (s.env.clock.monotonic() < endMs) throw new StoreError('unavailable', 'status 503')
    return null
  })
  await s.env.run(allocate())
  assert.ok(s.env.clock.monotonic() >= endMs)
})

test('a listing that hangs delays only one poll, by a second', async t => {
  const s = await setUp(t)
  s.list.mock.mockImplementation(() => new Promise(() => undefined))
  const beganMs = s.env.clock.monotonic()
  for (let i = 0; i < 3; i++) await s.poll()
  assert.deepEqual([s.env.clock.monotonic() - beganMs, s.readsOfNext(), s.list.mock.callCount()], [1000, 3, 1])
})
