import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { ListOptions, ObjectMeta, PutOutcome } from '../../../storage/objects/object-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { probeStore } from '../../../storage/objects/probe.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { SimulatedEnv } from '../../support/env.ts'

class IgnoresConditions extends MemoryStore {
  override async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    await this.put(key, body)
    return { kind: 'created' }
  }
}

/** Looks first and writes then, as a gateway without locks does. */
class LooksFirst extends MemoryStore {
  override async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    if ((await this.head(key)) !== null) return { kind: 'exists' }
    await this.put(key, body)
    return { kind: 'created' }
  }
}

class ReadsOld extends MemoryStore {
  readonly #first = new Map<string, Uint8Array | null>()
  override async get(key: string): Promise<Uint8Array | null> {
    if (!this.#first.has(key)) this.#first.set(key, await super.get(key))
    return this.#first.get(key) ?? null
  }
}

class ListsLate extends MemoryStore {
  override async list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return (await super.list(prefix, options)).slice(1)
  }
}

/** Conditional writes are atomic except in one race. */
class FailsOnce extends MemoryStore {
  readonly #keys: string[] = []
  readonly #race: number
  constructor(race: number) {
    super()
    this.#race = race
  }
  override async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    if (!this.#keys.includes(key)) this.#keys.push(key)
    if (this.#keys[this.#race] !== key) return super.putIfAbsent(key, body)
    if ((await this.head(key)) !== null) return { kind: 'exists' }
    await this.put(key, body)
    return { kind: 'created' }
  }
}

/** One writer of the race with several winners gets an error, too. */
class FailsOnceAndRefuses extends FailsOnce {
  #writes = 0
  override async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    if (this.#writes++ === 0) throw new StoreError('denied', 'no')
    return super.putIfAbsent(key, body)
  }
}

function listing(list: (inner: MemoryStore['list'], prefix: string, options: ListOptions) => Promise<readonly ObjectMeta[]>): MemoryStore {
  const store = new MemoryStore()
  const inner = store.list.bind(store)
  store.list = (prefix: string, options?: ListOptions) => list(inner, prefix, options ?? {})
  return store
}

describe('probe', () => {
  const broken: readonly [string, MemoryStore, RegExp][] = [
    ['ignores conditions', new IgnoresConditions(), /several concurrent writers create the same key/],
    ['is not atomic', new LooksFirst(), /concurrent writers create the same key/],
    ['reads what is old', new ReadsOld(), /read after an overwrite/],
    ['lists late', new ListsLate(), /does not list/],
    ...[0, 1, 4, 7].map((race): [string, MemoryStore, RegExp] => [`fails only in race ${race}`, new FailsOnce(race), /several concurrent/]),
    ['fails in a race that also has an error', new FailsOnceAndRefuses(0), /several concurrent/],
    ['lists backwards', listing(async (list, ...args) => (await list(...args)).toReversed()), /order of their bytes/],
    [
      'lists in the order of a locale',
      listing(async (list, ...args) => (await list(...args)).toSorted((a, b) => a.key.localeCompare(b.key, 'en'))),
      /order of their bytes/,
    ],
    ['ignores StartAfter', listing((list, prefix) => list(prefix)), /StartAfter/],
    [
      'begins at StartAfter',
      listing(async (list, prefix, { after = '' }) => (await list(prefix)).filter(({ key }) => key >= after)),
      /StartAfter/,
    ],
    [
      'needs an existing key as StartAfter',
      listing(async (list, prefix, options) => {
        const isKnown = (await list(prefix)).some(({ key }) => key === options.after)
        return list(prefix, isKnown ? options : {})
      }),
      /StartAfter/,
    ],
    ['lists only folders', listing(async (list, prefix, options) => (prefix.endsWith('/') ? list(prefix, options) : [])), /inside a name/],
  ]
  for (const [what, store, message] of broken) {
    it(`refuses a store that ${what}, and cleans up`, async () => {
      const env = new SimulatedEnv(1)
      await assert.rejects(env.run(probeStore(store, env)), error => {
        assert.ok(error instanceof StoreError && error.kind === 'unsupported')
        assert.match(error.message, message)
        return true
      })
      assert.equal(store.size, 0)
    })
  }

  it('accepts a correct store and cleans up', async () => {
    const store = new MemoryStore()
    await probeStore(store, new SimulatedEnv(1))
    assert.equal(store.size, 0)
  })

  it('accepts a store that takes one write a second to a key', async () => {
    const env = new SimulatedEnv(1)
    const store = new MemoryStore()
    const put = store.put.bind(store)
    const writtenMs = new Map<string, number>()
    store.put = async (key, body) => {
      if (env.clock.monotonic() - (writtenMs.get(key) ?? -Infinity) < 1000) throw new StoreError('throttled', '429')
      writtenMs.set(key, env.clock.monotonic())
      await put(key, body)
    }
    await env.run(probeStore(store, env))
    assert.equal(store.size, 0)
  })

  it('sees the failed writes of a store that retries, and repeats a round that one of them has spoiled', async () => {
    const env = new SimulatedEnv(1)
    const store = new MemoryStore()
    const put = store.put.bind(store)
    const writes: (readonly Uint8Array[])[] = []
    store.put = async (key, body) => {
      if (writes.push(body) === 1) throw new StoreError('timeout', 'late')
      await put(key, body)
      if (writes.length === 3) await put(key, writes[0]!)
    }
    await env.run(probeStore(new RetryingStore(store, env), env))
    assert.equal(writes.length, 5)
  })

  it('accepts a store that counts every attempt for the one change a second to a key', async () => {
    for (let seed = 0; seed < 20; seed++) {
      const env = new SimulatedEnv(seed)
      const store = new MemoryStore()
      const triedMs = new Map<string, number>()
      const admit = (keys: readonly string[]): void => {
        const isEarly = keys.some(key => env.clock.monotonic() - (triedMs.get(key) ?? -Infinity) < 1000)
        for (const key of keys) triedMs.set(key, env.clock.monotonic())
        if (isEarly) throw new StoreError('throttled', '429')
      }
      const [put, create, remove] = [store.put.bind(store), store.putIfAbsent.bind(store), store.delete.bind(store)]
      store.put = async (key, body) => (admit([key]), await put(key, body))
      store.putIfAbsent = async (key, body) => (admit([key]), await create(key, body))
      store.delete = async keys => (admit(keys), await remove(keys))
      await env.run(probeStore(store, env))
      assert.equal(store.size, 0)
    }
  })

  it('reports a full store as full', async () => {
    const env = new SimulatedEnv(1)
    const store = new MemoryStore()
    store.putIfAbsent = async () => ({ kind: 'unknown', cause: new StoreError('full', '507') })
    await assert.rejects(env.run(probeStore(store, env)), { kind: 'full' })
  })

  it('a write that lands late is no broken promise of the store', async () => {
    for (let seed = 0; seed < 50; seed++) {
      const env = new SimulatedEnv(seed)
      const faults = { failBefore: 0.01, loseReply: 0.01, landLate: 0.02, lateMs: [1, 50], delayMs: [1, 20] } as const
      const store = new FaultyStore(new MemoryStore(), env, [faults])
      await env.run(probeStore(store, env)).catch((error: unknown) => {
        assert.ok(error instanceof StoreError && error.kind !== 'unsupported', String(error))
      })
    }
  })

  it('accepts a correct store that sometimes does not know', async () => {
    for (let seed = 0; seed < 20; seed++) {
      const env = new SimulatedEnv(seed)
      const inner = new MemoryStore()
      const store = new FaultyStore(inner, env, [{ operations: ['putIfAbsent'], loseReply: 0.3, delayMs: [1, 20] }])
      await env.run(probeStore(store, env))
      assert.equal(inner.size, 0)
    }
  })
})
