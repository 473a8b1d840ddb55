/** Where tables may be attached from: local folders, links, other installations. */
import assert from 'node:assert/strict'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Attachments } from '../../src/topics/attachments.ts'
import { discoverTables } from '../../src/topics/table-discovery.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { openForeignStore, openStore } from '../../storage/objects/open-store.ts'
import { deltaCommitKey, journalKey } from '../../storage/paths.ts'
import { createTopic, fetchOne, recordsIn } from '../api/support.ts'
import { RowTable } from '../storage/attached/row-table.ts'
import { source } from '../storage/attached/support.ts'
import { eventually } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { testEnv } from '../support/env.ts'
import { RawClient } from '../support/raw-client.ts'

const env = testEnv()
const top = await mkdtemp(join(tmpdir(), 'bayou-places-'))
after(() => rm(top, { recursive: true }))
const disk = await openStore(top, env)

/** The folder `top` stands for the bucket `s3://b`. */
async function attachmentsOf(store: string, allow = '', tables = ''): Promise<Attachments> {
  const open = (address: string): Promise<ObjectStore> => openForeignStore(address.replace('s3://b', top), env)
  const config = { store, 'attach.allow': allow, 'attach.tables': tables }
  return new Attachments({ env, config, store: await open(store), openStore: open } as never)
}
const placesOf = async (store: string, allow = '', tables = '') => (await attachmentsOf(store, allow, tables)).placeOf

test('a table beside the store is attached only if a setting names it, but an existing topic goes on', async () => {
  const { placeOf, placeOfAttached } = await attachmentsOf('s3://b/own')
  for (const address of ['s3://b/hr/salaries', 's3://b/own-too/t']) {
    await assert.rejects(placeOf(address), { kind: 'denied', message: /attach\.allow/ })
    await placeOfAttached(address)
  }
  await assert.rejects(placeOfAttached('s3://c/hr/salaries'), { kind: 'denied' })
  for (const named of [await placesOf('s3://b/own', 's3://b/hr'), await placesOf('s3://b/own', '', 's3://b/hr/*')])
    await named('s3://b/hr/salaries')
})

test('a table in a local folder of attach.allow is attached and followed', async t => {
  const rows = new RowTable(await openStore(join(top, 'local'), env))
  await rows.create()
  await rows.append('a1')
  const broker = await startEmbeddedBroker({ store: 'memory:', args: ['--attach-allow', join(top, 'local')] })
  t.after(() => broker.stop())
  const client = await RawClient.connect(broker.address)
  t.after(() => client.close())
  const topic = await createTopic(client, { configs: { 'bayou.attach.table': join(top, 'local', source) } })
  const has = async (offset: number): Promise<boolean> =>
    recordsIn(await fetchOne(client, topic, offset)).some(one => one.offset === offset)
  await eventually('the first row', () => has(0))
  await rows.append('b2')
  await eventually('the second row', () => has(1))
})

test('the topics of another installation are read only if a setting names them', async () => {
  for (const root of ['own/', 'other/', 'own/nested/', 'a/b/']) await disk.put(root + journalKey(0), [])
  const byDefault = (await attachmentsOf('s3://b/own')).placeOfAttached
  const others = ['s3://b/other/topics/t', 's3://b//a/b/topics/t/', 'nested/topics/t', 's3://b/own/nested/topics/t']
  for (const address of others) {
    for (const placeOf of [byDefault, await placesOf('s3://b/own', '', 's3://b/*')])
      await assert.rejects(placeOf(address), { kind: 'denied', message: /another installation.*attach\.allow/ }, address)
  }
  for (const address of ['topics/t', 's3://b/lake/topics/t', 's3://b/other/lake/t'])
    assert.match((await byDefault(address)).location, /\/t$/)
  for (const allow of ['s3://b/other', 's3://b/other/topics/t', 's3://b']) await (await placesOf('s3://b/own', allow))(others[0]!)
  await (
    await placesOf('s3://b/own', '', 'nested/topics/*')
  )('nested/topics/t')
})

test('the folder of a table may be a link only if attach.allow names that folder', async () => {
  await disk.put('hidden/file', [Uint8Array.of(7)])
  await disk.put('lake/plain/file', [])
  const linked = join(top, 'lake/linked')
  await symlink('../hidden', linked)
  await symlink('../lake/plain', join(top, 'hidden/sub'))
  const read = async (allow: string, key: string): Promise<Uint8Array | null> => {
    const { store, location } = await (await placesOf('s3://b/own', allow))(linked)
    return await store.get(`${location}/${key}`)
  }
  await assert.rejects(read(join(top, 'lake'), 'file'), /symbolic link/)
  assert.deepEqual(await read(`${join(top, 'lake')},${linked}`, 'file'), Uint8Array.of(7))
  await assert.rejects(read(linked, 'sub/file'), /symbolic link/)
})

test('attach.tables finds every table, also in a store that lists folder by folder', async () => {
  const names = ['orders', 'orders-eu', 'orders.old', 'orders0', 'z']
  for (const order of [(key: string) => key, (key: string) => key.replaceAll('/', '\0')]) {
    const store = new MemoryStore()
    for (const name of names) {
      await store.put(deltaCommitKey(name, 0), [])
      for (let i = 0; i < 150; i++) for (const file of [`part-${i}`, `ü=${i}/part`]) await store.put(`${name}/${file}`, [])
    }
    const all = (await store.list('', { limit: 10_000 })).toSorted((a, b) => (order(a.key) < order(b.key) ? -1 : 1))
    store.list = async (prefix, options) =>
      all.filter(({ key }) => key.startsWith(prefix) && order(key) > order(options?.after ?? '')).slice(0, options?.limit)
    const created: string[] = []
    const stop = new AbortController()
    const deps = {
      folders: ['lake'],
      placeOf: async () => ({ store, location: '*' }),
      topics: { byName: () => null, create: async ({ name }: { name: string }) => (created.push(name), { kind: 'ok' }) },
      clock: { sleep: async () => stop.abort() },
      log: { warn: assert.fail },
    }
    await discoverTables(deps as never, stop.signal)
    assert.deepEqual(created.sort(), names)
  }
})
