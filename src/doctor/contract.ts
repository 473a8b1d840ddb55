/**
 * The behaviour that Bayou expects of every object store, as checks that throw. The tests run them on each adapter, and `bayou doctor
 * --contract` on a user's store. The probe at startup (storage/objects/probe.ts) is a quick subset.
 */
import assert from 'node:assert/strict'
import { atOnce } from '../../storage/tasks/at-once.ts'
import type { Clock } from '../../storage/env.ts'
import { compareKeys, joinBody } from '../../storage/objects/keys.ts'
import { listPages } from '../../storage/objects/list-pages.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { allEnded } from '../../storage/tasks/all-ended.ts'

export interface ContractScene {
  /** Each check uses a folder of its own, which is empty at first. */
  readonly store: ObjectStore
  /** The same objects, as another process would see them. */
  readonly other: ObjectStore
  readonly clock: Clock
}

/** Checks by name. A name says what the store does, and completes a sentence that begins with "it". */
export type Checks = Readonly<Record<string, (scene: ContractScene) => Promise<void>>>

const CREATE_TRIES = 20

export const contract: Checks = {
  async 'reads back written objects, in full and by range'({ store, other }) {
    await store.put('read/whole', [bytes('hello '), bytes(''), bytes('world')])
    assert.equal(text(await store.get('read/whole')), 'hello world')
    assert.equal(text(await store.getRange('read/whole', 0, 5)), 'hello')
    assert.equal(text(await store.getRange('read/whole', 6, 11)), 'world')
    assert.equal(text(await store.getRange('read/whole', 6, 1000)), 'world')
    assert.equal((await store.getRange('read/whole', 3, 3))?.byteLength, 0)
    assert.equal((await store.getRange('read/whole', 11, 20))?.byteLength, 0)
    assert.equal((await store.getRange('read/whole', 500, 501))?.byteLength, 0)
    assert.equal(text(await other.get('read/whole')), 'hello world')
  },

  async 'reports missing objects as not found'({ store }) {
    assert.equal(await store.get('absent/a'), null)
    assert.equal(await store.getRange('absent/a', 0, 10), null)
    assert.equal(await store.getRange('absent/a', 0, 0), null)
    assert.equal(await store.head('absent/a'), null)
    assert.deepEqual(await store.list('absent/'), [])
  },

  async 'stores empty objects'({ store, clock }) {
    assert.equal(await create(store, clock, 'empty/a', []), 'created')
    await store.put('empty/b', [bytes('')])
    assert.equal((await store.get('empty/a'))?.byteLength, 0)
    assert.equal((await store.getRange('empty/b', 0, 10))?.byteLength, 0)
    assert.equal((await store.head('empty/a'))?.bytes, 0)
    assert.equal(await create(store, clock, 'empty/a', [bytes('x')]), 'exists')
  },

  async 'accepts only the first conditional write of a key'({ store, other, clock }) {
    assert.equal(await create(store, clock, 'create/a', [bytes('one')]), 'created')
    assert.equal(await create(store, clock, 'create/a', [bytes('two')]), 'exists')
    assert.equal(await create(other, clock, 'create/a', [bytes('three')]), 'exists')
    assert.equal(text(await store.get('create/a')), 'one')
    await store.delete(['create/a'])
    assert.equal(await create(store, clock, 'create/a', [bytes('four')]), 'created')
    assert.equal(text(await store.get('create/a')), 'four')
  },

  async 'rejects a conditional write over an existing object'({ store, clock }) {
    await store.put('create/put', [bytes('one')])
    assert.equal(await create(store, clock, 'create/put', [bytes('two')]), 'exists')
  },

  async 'accepts exactly one of several concurrent conditional writes'({ store, other, clock }) {
    for (let round = 0; round < 5; round++) {
      const key = `race/${round}/deep/er`
      const tries = Array.from({ length: 16 }, (_, i) => create(i % 2 === 0 ? store : other, clock, key, [bytes(`writer ${i}`)], true))
      const outcomes = await allEnded(tries)
      const winners = outcomes.flatMap((outcome, i) => (outcome === 'created' ? [i] : []))
      assert.equal(winners.length, 1, JSON.stringify(outcomes))
      assert.equal(text(await store.get(key)), `writer ${winners[0]}`)
    }
  },

  async 'overwrites an object with an unconditional write'({ store, other }) {
    await store.put('replace/a', [bytes('a longer first version')])
    await store.put('replace/a', [bytes('second')])
    assert.equal(text(await other.get('replace/a')), 'second')
    assert.equal((await store.head('replace/a'))?.bytes, 6)
  },

  async 'writes many chunks and large bodies without changing them'({ store, clock }) {
    const chunks = Array.from({ length: 3000 }, (_, i) => bytes(`${i},`))
    await store.put('large/chunks', chunks)
    assert.equal(text(await store.get('large/chunks')), chunks.map((_, i) => `${i},`).join(''))
    const big = Buffer.alloc(3 * 1024 * 1024 + 17)
    for (let i = 0; i < big.length; i += 4096) big.writeUInt32LE(i, Math.min(i, big.length - 4))
    assert.equal(await create(store, clock, 'large/big', [big.subarray(0, 1_000_001), big.subarray(1_000_001)]), 'created')
    const back = await store.get('large/big')
    assert.ok(back !== null && big.equals(back))
    const part = await store.getRange('large/big', 999_999, 1_000_010)
    assert.ok(part !== null && big.subarray(999_999, 1_000_010).equals(part))
  },

  async 'reports object size and modification time'({ store }) {
    await store.put('head/a', [bytes('12345')])
    const meta = await store.head('head/a')
    assert.equal(meta?.key, 'head/a')
    assert.equal(meta?.bytes, 5)
    assert.ok(Number.isInteger(meta?.modifiedMs))
    // S3 reports the time in milliseconds in a listing, but in whole seconds in a header.
    const [listed] = await store.list('head/')
    assert.deepEqual({ ...listed, modifiedMs: 0 }, { ...meta, modifiedMs: 0 })
    assert.ok(Math.abs((listed?.modifiedMs ?? 0) - (meta?.modifiedMs ?? 0)) < 1000)
  },

  async 'lists in order, by prefix, after a key, up to a limit'({ store }) {
    const keys = ['10', '9', 'Z', '_a', 'a-b', 'a.c', 'a0', 'b/1', 'b/10', 'b/2', 'partition=3/x', 'sp ace'].map(name => `list/${name}`)
    for (const key of keys.toReversed()) await store.put(key, [bytes(key)])
    assert.deepEqual(keysOf(await store.list('list/')), keys)
    assert.deepEqual(keysOf(await store.list('list/a')), ['list/a-b', 'list/a.c', 'list/a0'])
    assert.deepEqual(keysOf(await store.list('list/b/1')), ['list/b/1', 'list/b/10'])
    assert.deepEqual(keysOf(await store.list('list/', { limit: 3 })), keys.slice(0, 3))
    for (const [i, after] of keys.entries()) assert.deepEqual(keysOf(await store.list('list/', { after })), keys.slice(i + 1))
    assert.deepEqual(keysOf(await store.list('list/', { after: 'list/b/0', limit: 2 })), ['list/b/1', 'list/b/10'])
  },

  async 'lists each object exactly once across pages, even in folders with similar names'({ store }) {
    const keys = ['a-b/1', 'a-b/2', 'a.c', 'a/0', 'a/b/c', 'a/b0', 'a0/1', 'ab'].map(name => `alike/${name}`)
    for (const key of keys) await store.put(key, [bytes(key)])
    for (const pageObjects of [1, 2, 3]) {
      const listed: string[] = []
      for await (const page of listPages(store, 'alike/', { pageObjects })) if (listed.push(...keysOf(page)) > keys.length) break
      assert.deepEqual(listed.sort(compareKeys), keys)
    }
  },

  async 'lists more than one page'({ store }) {
    const keys = Array.from({ length: 1010 }, (_, i) => `pages/${String(i).padStart(5, '0')}`)
    await atOnce(50, keys, key => store.put(key, [bytes('x')]))
    assert.deepEqual(keysOf(await store.list('pages/')), keys.slice(0, 1000))
    assert.deepEqual(keysOf(await store.list('pages/', { limit: 2000 })), keys)
    assert.deepEqual(keysOf(await store.list('pages/', { after: keys[999] as string })), keys.slice(1000))
    await store.delete(keys)
    assert.deepEqual(await store.list('pages/'), [])
  },

  async 'deletes existing objects and ignores missing ones'({ store, other, clock }) {
    await store.put('delete/a/b/c', [bytes('1')])
    await store.put('delete/d', [bytes('2')])
    await store.delete([])
    await store.delete(['delete/nothing', 'delete/a/b/c', 'delete/a/b/c'])
    assert.deepEqual(keysOf(await store.list('delete/')), ['delete/d'])
    assert.equal(await store.get('delete/a/b/c'), null)
    assert.equal(await create(store, clock, 'delete/a/b/c', [bytes('3')]), 'created')
    await store.delete(['delete/a/b/c', 'delete/d'])
    assert.deepEqual(await other.list('delete/'), [])
  },

  async 'handles concurrent creates and deletes in the same folder'({ store, other, clock }) {
    await allEnded(Array.from({ length: 6 }, (_, id) => churn(id % 2 === 0 ? store : other, clock, id)))
    assert.deepEqual(await store.list('churn/'), [])
  },

  async 'supports keys with characters that are special in URLs and shells'({ store, clock }) {
    const keys = ['odd/a b+c%20d&e=f?g#h', "odd/'quoted'(1)*!~@:,;$", 'odd/äöü/日本', 'odd/partition=1/-x.parquet', 'odd/<a>&amp;"b"']
    for (const key of keys) {
      assert.equal(await create(store, clock, key, [bytes(key)]), 'created')
      assert.equal(text(await store.get(key)), key)
      assert.equal(text(await store.getRange(key, 0, 3)), 'odd')
      assert.equal((await store.head(key))?.bytes, Buffer.byteLength(key))
    }
    assert.deepEqual(new Set(keysOf(await store.list('odd/'))), new Set(keys))
    await store.delete(keys)
    assert.deepEqual(await store.list('odd/'), [])
  },

  async 'returns buffers that the caller may modify'({ store }) {
    await store.put('own/a', [bytes('abc')])
    const first = await store.get('own/a')
    const range = (await store.getRange('own/a', 0, 2))!
    assert.notEqual(range.slice().buffer, range.buffer, 'readers use `slice` to keep bytes whose buffer is released')
    first?.fill(0)
    assert.equal(text(await store.get('own/a')), 'abc')
  },
}

/**
 * Checks the exact listing order. Servers backed by real folders list `a/x` before `a-b`, and fail it. Bayou does not rely on this order,
 * but the other adapters have it.
 */
export const exactOrder: Checks = {
  async 'lists all keys and folders in UTF-8 byte order'({ store }) {
    const names = ['a', 'a-b', 'a.c', 'a/0', 'a/b/c', 'a0', 'b/1', 'b/10', 'b/2', 'partition=3/x', 'sp ace', 'é', '\u{ffee}', '\u{1f600}']
    for (const name of names.toReversed()) {
      if (name !== 'a') await store.put(`bytes/${name}`, [bytes(name)])
    }
    const expected = names.filter(name => name !== 'a').map(name => `bytes/${name}`)
    assert.deepEqual(keysOf(await store.list('bytes/')), expected)
    assert.deepEqual(keysOf(await store.list('bytes/a')), ['bytes/a-b', 'bytes/a.c', 'bytes/a/0', 'bytes/a/b/c', 'bytes/a0'])
    assert.deepEqual(keysOf(await store.list('bytes/a/')), ['bytes/a/0', 'bytes/a/b/c'])
    assert.deepEqual(keysOf(await store.list('bytes/b/1')), ['bytes/b/1', 'bytes/b/10'])
    assert.deepEqual(keysOf(await store.list('bytes/', { limit: 3 })), expected.slice(0, 3))
    for (let i = 0; i < expected.length; i++) {
      assert.deepEqual(keysOf(await store.list('bytes/', { after: expected[i] as string })), expected.slice(i + 1))
    }
    assert.deepEqual(keysOf(await store.list('bytes/', { after: 'bytes/a/a', limit: 2 })), ['bytes/a/b/c', 'bytes/a0'])
    assert.deepEqual(keysOf(await store.list('bytes/', { after: 'bytes/zzzz\u{10ffff}' })).at(-1), expected.at(-1))
    assert.deepEqual(keysOf(await store.list('bytes/b/', { after: 'bytes/a' })), ['bytes/b/1', 'bytes/b/10', 'bytes/b/2'])
    assert.deepEqual(keysOf(await store.list('bytes/a/', { after: 'bytes/b' })), [])
  },
}

async function churn(store: ObjectStore, clock: Clock, id: number): Promise<void> {
  for (let i = 0; i < 10; i++) {
    const key = `churn/x/y/${id}-${i}`
    assert.equal(await create(store, clock, key, [bytes(key)]), 'created')
    assert.equal(text(await store.get(key)), key)
    await store.delete([key])
    assert.equal(await store.get(key), null)
  }
}

/**
 * Creates an object. Under contention the outcome may be unknown (409 from S3, 429 from R2 and GCS); then the write is repeated, and the
 * stored body shows which writer won. In a race, a throttled writer stops once the object exists, because a store may allow only one
 * attempt per key and second.
 */
async function create(
  store: ObjectStore,
  clock: Clock,
  key: string,
  body: readonly Uint8Array[],
  isRace = false,
): Promise<'created' | 'exists'> {
  for (let attempt = 0; ; attempt++) {
    const outcome = await store.putIfAbsent(key, body)
    if (outcome.kind === 'exists' && attempt > 0 && text(await store.get(key)) === text(joinBody(body))) return 'created'
    if (outcome.kind !== 'unknown') return outcome.kind
    const there = isRace && outcome.cause instanceof StoreError && outcome.cause.kind === 'throttled' ? await store.get(key) : null
    if (there !== null) return text(there) === text(joinBody(body)) ? 'created' : 'exists'
    if (attempt === CREATE_TRIES) throw new StoreError('unavailable', `the outcome of writing ${key} is unknown: ${String(outcome.cause)}`)
    await clock.sleep(50 * attempt)
  }
}

function bytes(value: string): Uint8Array {
  return Buffer.from(value)
}

function text(value: Uint8Array | null): string | null {
  return value === null ? null : Buffer.from(value).toString()
}

function keysOf(objects: readonly { readonly key: string }[]): string[] {
  return objects.map(object => object.key)
}
