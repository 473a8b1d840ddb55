/** The contract of object stores as tests. The test file of each adapter runs them. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, before, describe, it } from 'node:test'
import { contract, exactOrder } from '../../../src/doctor/contract.ts'
import { partBytes } from '../../../storage/limits.ts'
import { multipart } from '../../../storage/objects/multipart.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { realClock } from '../../support/env.ts'

export interface OpenedStore {
  readonly store: ObjectStore
  /** A second door to the same objects, as another process would have. */
  readonly other: ObjectStore
  close(): Promise<void>
}

export function describeObjectStore(
  name: string,
  open: () => Promise<OpenedStore>,
  { hasOwnOrder = false, hasMultipart = true } = {},
): void {
  describe(`object store contract: ${name}`, () => {
    let opened: OpenedStore
    let store: ObjectStore
    before(async () => {
      opened = await open()
      store = opened.store
    })
    after(async () => {
      await opened?.close()
    })

    for (const [what, check] of Object.entries({ ...contract, ...(!hasOwnOrder && exactOrder) }))
      it(what, () => check({ store, other: opened.other, clock: realClock }))

    it('joins the parts of an upload in their order, and aborts only an upload that has not ended', { skip: !hasMultipart }, async () => {
      const [key, content] = ['parts/a b.parquet', randomBytes(partBytes + 10)]
      // A bucket with Object Lock asks for checksums at the first write.
      await store.put('parts/note', [bytes('x')])
      const aborted = await multipart(store, key, { kind: 'begin' })
      await multipart(store, key, { kind: 'part', id: aborted, index: 0, body: [bytes('lost')] })
      await multipart(opened.other, key, { kind: 'abort', id: aborted })
      const id = await multipart(store, key, { kind: 'begin' })
      const second = await multipart(store, key, { kind: 'part', id, index: 1, body: [content.subarray(partBytes)] })
      const first = await multipart(store, key, { kind: 'part', id, index: 0, body: [content.subarray(0, partBytes)] })
      assert.deepEqual(keysOf(await store.list('parts/')), ['parts/note'])
      await multipart(store, key, { kind: 'complete', id, tags: [first, second] })
      await multipart(store, key, { kind: 'abort', id })
      assert.ok(content.equals((await opened.other.get(key))!))
    })

    it('refuses keys that are none', async () => {
      for (const key of ['', '/', '/a', 'a/', 'a//b', '.', '..', '../a', 'a/../b', 'a/./b', 'a\0b', 'x'.repeat(1025), '.tmp/a']) {
        await assert.rejects(store.get(key), invalid, `get ${key}`)
        await assert.rejects(store.putIfAbsent(key, [bytes('x')]), invalid, `putIfAbsent ${key}`)
        await assert.rejects(store.put(key, [bytes('x')]), invalid, `put ${key}`)
        await assert.rejects(store.head(key), invalid, `head ${key}`)
        await assert.rejects(store.delete([key]), invalid, `delete ${key}`)
      }
      await assert.rejects(store.list('../'), StoreError)
      await assert.rejects(store.getRange('a', 5, 4), StoreError)
      await assert.rejects(store.getRange('a', -1, 4), StoreError)
    })
  })
}

function invalid(error: unknown): boolean {
  return error instanceof StoreError && error.kind === 'invalid' && !error.retriable
}

export function bytes(value: string): Uint8Array {
  return Buffer.from(value)
}

export function text(value: Uint8Array | null): string | null {
  return value === null ? null : Buffer.from(value).toString()
}

export function keysOf(objects: readonly { readonly key: string }[]): string[] {
  return objects.map(object => object.key)
}
