/** An OPTIMIZE of another program joins all partitions and all ages in one file. Compaction by key, deletion and retention must still be right. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import type { RemoveFile } from '../../../storage/delta/actions.ts'
import { mergedBytesMax } from '../../../storage/delta/file-weight.ts'
import { addOf } from '../../../storage/delta/lost-log.ts'
import type { TableFile } from '../../../storage/delta/snapshot.ts'
import { mergeOf } from '../../../storage/maintenance/arrangement.ts'
import { rewrite } from '../../../storage/maintenance/rewriter/rewriter.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { deletionVectorFile, deletionVectorOf, foreign, location } from '../delta/support.ts'
import { TestBroker, engineOptions } from './support.ts'

type Settings = NonNullable<Parameters<typeof TestBroker.start>[2]>

const minute = 60_000
const partitions = [0, 1]
const parquet = new InlineParquet()

/** A topic with the same records in each of its partitions. */
class World {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })
  broker!: TestBroker
  id = ''

  async start(settings: Settings = {}): Promise<void> {
    const maintenance = { ...engineOptions.maintenance, keyBytesMax: 1 << 20 }
    const options = { cacheBytes: 0, cleanerBackoffMs: 10_000, retentionCheckIntervalMs: 10_000, maintenance }
    this.broker = await TestBroker.start(this.env, this.store, { ...settings, options })
    this.id = await this.broker.createTopic('orders', partitions.length)
  }

  get topic() {
    return this.broker.engine.shard(this.id)!
  }

  files(): TableFile[] {
    const { snapshot } = this.topic.table
    const paths = new Set(partitions.flatMap(partition => snapshot.files(partition).map(({ path }) => path)))
    return Array.from(paths, path => snapshot.file(path)!)
  }

  /** One flush for each key; a key with an exclamation mark is deleted. */
  async flush(...keys: readonly string[]): Promise<void> {
    const logs = partitions.map(partition => this.broker.log(this.id, partition))
    for (const key of keys) {
      const value = key.endsWith('!') ? null : Buffer.from(key)
      const records = [{ timestamp: Math.floor(this.env.clock.now()), key: Buffer.from(key.replace('!', '')), value }]
      for (const log of logs) log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' })
      while (logs.some(log => log.flushedOffset < log.logEndOffset)) await this.env.clock.sleep(10)
    }
  }

  /** Like delta-rs, it does not check whether the files are still in the table. */
  async optimize(files = this.files(), emptied: readonly RemoveFile[] = []): Promise<void> {
    const inputs = await Promise.all(files.map(file => this.#bytesOf(file)))
    const [merged] = await parquet.mergeShared({ files: inputs, blockPartitions: Infinity, compression: 'none' })
    const bytes = joinBody(merged!.parquet!)
    const version = this.topic.table.snapshot.version + 1
    const path = `part-${version}.parquet`
    await this.store.put(`${location}/${path}`, [bytes])
    const stats = JSON.stringify({ numRecords: merged!.rows })
    const add = {
      path,
      partitionValues: {},
      size: bytes.length,
      modificationTime: Math.floor(this.env.clock.now()),
      dataChange: false,
      stats,
    }
    await foreign(
      this.store,
      version,
      { adds: [add], removes: [...files.map(file => ({ path: file.path, dataChange: false })), ...emptied] },
      'OPTIMIZE',
    )
    await this.topic.table.poll()
  }

  /** Bayou merges a and b while an OPTIMIZE merges a, b and c. Returns the files of the three flushes. */
  async repeatRows(): Promise<TableFile[]> {
    await this.flush('a', 'b', 'c')
    const files = this.files()
    await this.merge(files.slice(0, 2))
    await this.optimize(files)
    assert.equal(await this.keys(), 'a a b b c')
    return files
  }

  async merge(files: readonly TableFile[]): Promise<void> {
    await rewrite(this.topic, mergeOf(files), { env: this.env, store: this.store, parquet, options: { parquetCompression: 'none' } })
  }

  /** The sorted keys that a query of the table finds. */
  async keys(partition = 0): Promise<string> {
    const keys: string[] = []
    for (const file of this.topic.table.snapshot.files(partition)) {
      const { batches } = await parquet.decode({
        file: await this.#bytesOf(file),
        partitionColumn: partition,
        fromOffset: 0,
        maxBytes: 1 << 20,
      })
      for (const batch of batches) for (const { key } of recordsOf(batch)) keys.push(Buffer.from(key!).toString())
    }
    return keys.sort().join(' ')
  }

  async #bytesOf({ path }: TableFile): Promise<Uint8Array> {
    return (await this.store.get(`${location}/${path}`))!
  }
}

function simulated(name: string, body: (world: World) => Promise<void>, todo: string | false = false): void {
  test(name, { todo }, () => {
    const world = new World()
    return world.env.run(body(world))
  })
}

simulated('a deleted key does not return if an OPTIMIZE takes the files that compaction by key is separating', async world => {
  let isArmed = false
  await world.start({
    compaction: { minDirtyRatio: 0, deleteRetentionMs: 0, minLagMs: 0, maxLagMs: Number.MAX_SAFE_INTEGER },
    segment: { bytes: 1, ms: 1 },
    gate: async (operation, key) => {
      if (!isArmed || operation !== 'put' || !key.endsWith('.parquet')) return
      isArmed = false
      await world.optimize()
      // A consumer makes the broker find the offsets of the new file.
      await world.broker.log(world.id).read({ fromOffset: 0, maxBytes: 1000, atLeastOne: true, isolation: 'readCommitted' })
    },
  })
  await world.flush('a', 'b', 'a!', 'b')
  isArmed = true
  await world.env.clock.sleep(minute)
  await world.flush('c')
  await world.env.clock.sleep(minute)
  assert.deepEqual([isArmed, await world.keys(0), await world.keys(1)], [false, 'b c', 'b c'])
  assert.deepEqual(world.broker.warnings, [])
})

simulated('DeleteRecords takes rows out of the file of an OPTIMIZE', async world => {
  await world.start()
  await world.flush('a', 'b', 'c')
  await world.optimize()
  await world.broker.engine.deleteRecords(world.id, 0, 2)
  await world.env.clock.sleep(minute)
  assert.deepEqual([await world.keys(0), await world.keys(1)], ['c', 'a b c'])
})

simulated('records expire although a regular OPTIMIZE joins them with new ones', async world => {
  await world.start({ retention: { ms: 2.5 * minute, bytes: -1 }, segment: { bytes: mergedBytesMax, ms: minute } })
  for (const key of 'abcdefgh') {
    await world.flush(key)
    await world.optimize()
    await world.env.clock.sleep(minute)
  }
  for (const partition of partitions) {
    assert.match(await world.keys(partition), /^(f )?g h$/)
    assert.ok(world.broker.log(world.id, partition).logStartOffset >= 5)
  }
  assert.deepEqual(world.broker.warnings, [])
})

simulated('repeated rows leave although a second OPTIMIZE has moved them', async world => {
  await world.start()
  await world.repeatRows()
  await world.optimize(world.files().filter(({ path }) => path.startsWith('part-')))
  await world.flush('d')
  await world.env.clock.sleep(minute)
  assert.equal(await world.keys(), 'a b c d')
})

simulated('repeated rows leave although a VACUUM has deleted the files that the OPTIMIZE replaced', async world => {
  await world.start()
  const replaced = await world.repeatRows()
  await world.store.delete(replaced.map(({ path }) => `${location}/${path}`))
  await world.flush('d')
  await world.env.clock.sleep(minute)
  assert.deepEqual([await world.keys(0), await world.keys(1)], ['a b c d', 'a b c d'])
  assert.deepEqual(world.broker.warnings, [])
})

simulated(
  'no row is lost if a VACUUM has listed the replaced files before the repair brings them back',
  async world => {
    const { env, store } = world
    await world.start()
    await world.flush('x', 'y')
    await world.optimize()
    await world.flush('a', 'b')
    const replaced = world.files()
    const own = replaced.filter(({ path }) => !path.startsWith('part-'))
    await world.merge(own)
    await world.optimize(replaced)
    const { table } = world.topic
    while (table.snapshot.repeating().length > 0) await env.clock.sleep(10)
    const { version } = table.snapshot
    await foreign(store, version + 1, {}, 'VACUUM START')
    await store.delete(replaced.map(({ path }) => `${location}/${path}`))
    await foreign(store, version + 2, {}, 'VACUUM END')
    await world.flush('c')
    await env.clock.sleep(minute)
    assert.deepEqual(await table.missingFiles(world.files().map(({ path }) => path)), [])
    assert.equal(await world.keys(), 'a b c x y')
  },
  'the repair does not check its files after a VACUUM; see docs/KNOWN-FAULTS.md',
)

/** A deletion vector hides a fourth flush. Then an OPTIMIZE takes all files, while Bayou merges a and b. It repeats the rows of `repeated`. */
async function optimizeWithVector(world: World, { repeated = 2, isVectorGone = false, isBack = false }) {
  await world.start()
  await world.flush('a', 'b', 'c', 'secret')
  const [a, b, c, secret] = world.files()
  const { table } = world.topic
  const vector = deletionVectorOf([0, 1])
  const vectorKey = `${location}/deletion_vector_00000000-0000-0000-0000-000000000000.bin`
  await world.store.put(vectorKey, [deletionVectorFile(vector)])
  const deletionVector = { storageType: 'u', pathOrInlineDv: '0'.repeat(20), offset: 1, sizeInBytes: vector.length, cardinality: 2 }
  const add = { ...addOf(secret, table.snapshot.fileSlices(secret)), deletionVector }
  await foreign(world.store, table.snapshot.version + 1, { adds: [add], removes: [{ path: add.path, dataChange: true }] }, 'DELETE')
  await table.poll()
  await world.merge([a, b])
  if (isVectorGone) await world.store.delete([vectorKey])
  await world.optimize([...[a, b].slice(0, repeated), c], [{ path: add.path, dataChange: false, deletionVector }])
  if (isBack) await foreign(world.store, table.snapshot.version + 1, { adds: [{ ...add, deletionVector: undefined }] }, 'RESTORE')
  await world.flush('d')
  await world.env.clock.sleep(1000)
  return { deletionVector, restored: table.snapshot.file(add.path) }
}

simulated('a file that the repair of an OPTIMIZE restores has its deletion vector and its offsets', async world => {
  const { deletionVector, restored } = await optimizeWithVector(world, {})
  assert.deepEqual([restored?.deletionVector, restored?.range.kind], [deletionVector, 'known'])
  // `keys` ignores deletion vectors.
  assert.equal(await world.keys(), 'a b c d secret')
  assert.deepEqual(world.broker.warnings, [])
})

simulated('a file that another program has brought back without its deletion vector stays so', async world => {
  const { restored } = await optimizeWithVector(world, { isVectorGone: true, isBack: true })
  assert.deepEqual([restored?.deletionVector, await world.keys(), world.broker.warnings], [null, 'a b c d secret', []])
})

simulated('a file whose deletion vector is gone is not restored, and the repeated rows are merged', async world => {
  const { restored } = await optimizeWithVector(world, { isVectorGone: true })
  assert.equal(restored, undefined)
  assert.deepEqual([await world.keys(), world.topic.table.incidents], ['a b c d', []])
})

simulated('repeated rows leave although a deletion vector hides as many rows', async world => {
  await optimizeWithVector(world, { repeated: 1 })
  assert.match(await world.keys(), /^a b c d/)
})
