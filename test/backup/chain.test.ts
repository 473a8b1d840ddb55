/** Expiry deletes exactly the objects that no backup needs, and reads few backups for that (docs/internals/adr/0026-backups.md). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chainPrefix } from '../../storage/backup/chain.ts'
import { Copier } from '../../storage/backup/copier.ts'
import { forgetBackups } from '../../storage/backup/create.ts'
import { listBackupNotes, writeBackupNote } from '../../storage/backup/notes.ts'
import { listAll, sizesOf } from '../../storage/backup/objects.ts'
import { BackupTarget, backupId, keysIn } from '../../storage/backup/target.ts'
import type { Env } from '../../storage/env.ts'
import { emptyJournalState } from '../../storage/journal/state.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { SimulatedEnv, seededRandom } from '../support/env.ts'

const HOUR_MS = 3_600_000
const options = { isFull: false, onProgress: () => {}, warn: assert.fail }

async function worldOf(env: Env, store = new MemoryStore()) {
  const source = new MemoryStore()
  const target = await BackupTarget.open(store, env, { clusterId: 'c', store: source.url, wasAt: async () => true })
  const cutOf = (files: number[]) => {
    const objects = files.map(file => ({ key: `topics/t/${file}`, bytes: 1, stamp: 0, body: Buffer.from('x') }))
    return { atMs: env.clock.now(), state: emptyJournalState, tails: [], objects: [objects], warnings: [], aborted: [] }
  }
  /** `cuts`: the files of each cut; the last one counts. `during` runs before the backup is complete. */
  const backUp = async (cuts: number[][], keepHours: number, during = async () => {}) => {
    await env.clock.sleep(HOUR_MS / 1000)
    const startedMs = env.clock.now()
    const id = backupId(startedMs, env)
    const expiresMs = keepHours === Infinity ? null : startedMs + (keepHours * HOUR_MS) / 1000
    await writeBackupNote(source, { id, target: store.url, startedMs, expiresMs, isComplete: true })
    await target.whileWriting(id, async () => {
      await target.redate(id)
      const copier = await Copier.open(source, target, options)
      for (const files of cuts.slice(0, -1)) await copier.copy(id, cutOf(files))
      const contents = await copier.copy(id, cutOf(cuts.at(-1)!))
      await during()
      const summary = { id, clusterId: 'c', startedMs, atMs: startedMs, expiresMs, topics: 1, bytes: 0, copiedBytes: 0, warnings: [] }
      await target.complete(summary, contents, copier.follows(contents))
    })
  }
  const expire = async () => {
    const { isSwept } = await target.expire(({ expiresMs }) => expiresMs !== null && expiresMs <= env.clock.now())
    assert.ok(isSwept)
    await forgetBackups(source, target, env.clock.now())
  }
  const keysUnder = async (prefix: string) => (await listAll(store, prefix)).map(({ key }) => key)
  const assertExact = async () => {
    const { backups } = await target.list()
    const needed = await Promise.all(backups.map(async one => [one.contents.at, ...keysIn(await target.contentsOf(one))]))
    assert.deepEqual(new Set([...(await keysUnder('objects/')), ...(await keysUnder('backups/'))]), new Set(needed.flat()))
    assert.equal((await keysUnder(chainPrefix)).length, backups.length)
  }
  /** Of a release without the chain. */
  const dropChain = async () => await store.delete(await keysUnder(chainPrefix))
  return { source, store, target, backUp, expire, assertExact, dropChain }
}

test('the target has exactly what its backups need, whatever they reuse and however they end', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const env = new SimulatedEnv(seed)
    const below = (limit: number) => Math.floor(env.random() * limit)
    const run = async () => {
      const { backUp, expire, assertExact, dropChain } = await worldOf(env)
      for (let round = 0; round < 25; round++) {
        // Mostly a window that moves on, and now and then a file that an old backup had.
        const files = () => [...new Set([0, round, round + 1, 100 + (round >> 2), ...(below(5) === 0 ? [below(round)] : [])])]
        const keepHours = [2, 5, 5, 9, Infinity][below(5)]!
        const kind = below(12)
        if (kind === 0)
          await assert.rejects(
            backUp([[round + 1, 200 + round]], 1, async () => assert.fail('killed')),
            /killed/,
          )
        if (kind === 1) await dropChain()
        if (kind === 2) await backUp([files()], keepHours, () => backUp([files()], 3))
        else await backUp(kind === 3 ? [[round + 3, 300 + round], files()] : [files()], keepHours)
        await expire()
        await assertExact()
      }
    }
    await env.run(run()).catch((cause: unknown) => Promise.reject(new Error(`seed ${seed}`, { cause })))
  }
})

test('a backup and its expiry take as many requests behind 60 backups as behind 5, also of a release without the chain', async () => {
  const requestsBehind = async (kept: number) => {
    const env = new SimulatedEnv(kept)
    const run = async () => {
      const { source, store, backUp, expire, assertExact, dropChain } = await worldOf(env)
      const next = async (round: number) => {
        await backUp([[-1, round, round + 1]], round === 0 ? Infinity : kept)
        await expire()
      }
      for (let round = 0; round < kept + 2; round++) await next(round)
      await dropChain()
      await next(kept + 2)
      let requests = 0
      for (const one of [source, store] as unknown as Record<string, (...args: unknown[]) => unknown>[]) {
        for (const name of ['get', 'getRange', 'head', 'list', 'put', 'delete']) {
          const plain = one[name]!.bind(one)
          one[name] = (...args) => (requests++, plain(...args))
        }
      }
      await next(kept + 3)
      const counted = requests
      await assertExact()
      assert.equal((await listBackupNotes(source)).length, kept + 1)
      return counted
    }
    return await env.run(run())
  }
  assert.equal(await requestsBehind(60), await requestsBehind(5))
})

test('sizes are found without a listing of the objects between them', async () => {
  const [store, random] = [new MemoryStore(), seededRandom(1)]
  const keys = Array.from({ length: 6000 }, (_, i) => `objects/${String(i).padStart(4, '0')}.parquet`)
  for (const [i, key] of keys.entries()) await store.put(key, [Buffer.alloc(i % 7)])
  const [list, pages] = [store.list.bind(store), [] as unknown[]]
  store.list = (...args) => (pages.push(args), list(...args))
  const found = await sizesOf(store, 'objects/', [keys[5999]!, keys[1]!, 'objects/0002.gone'])
  assert.deepEqual([...found.values(), pages.length], [1, 5999 % 7, 2])
  const many = [...keys.entries()].filter(() => random() < 0.3)
  const wanted = many.map(([, key]) => key)
  assert.deepEqual(await sizesOf(store, 'objects/', wanted), new Map(many.map(([i, key]) => [key, i % 7])))
})

for (const sharesClock of [false, true])
  test(`backups keep their order when a clock that was ahead is corrected, ${sharesClock ? 'also' : 'not'} that of the target`, async () => {
    const env = new SimulatedEnv(1)
    let aheadMs = 0
    const clock = { ...env.clock, now: () => env.clock.now() + aheadMs }
    const run = async (): Promise<void> => {
      const world = await worldOf(
        { clock, random: env.random, uuid: env.uuid },
        new MemoryStore({ clock: sharesClock ? clock : env.clock }),
      )
      for (const [file, hours] of [0, 9, 9, 0, 0].entries()) {
        aheadMs = hours * HOUR_MS
        await world.backUp([[file]], 100_000)
        await world.expire()
      }
      const { backups } = await world.target.list()
      const files = await Promise.all(backups.map(async one => (await world.target.contentsOf(one)).objects[0]!.key.at(-1)))
      assert.equal(files.join(''), '01234')
      assert.equal((await world.target.newest())!.backup.id, backups.at(-1)!.id)
      await world.assertExact()
      if (sharesClock) return
      // A clock that is behind changes no other backup.
      aheadMs = -9 * HOUR_MS
      await world.backUp([[5]], 100)
      assert.deepEqual((await world.target.list()).backups.slice(1), backups)
    }
    await env.run(run())
  })
