/** Topics with schemas in a storage engine: what their flushes mean for other topics, and the upkeep of their files. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { StorageEngine } from '../../../storage/engine/engine.ts'
import { mergeOf } from '../../../storage/maintenance/arrangement.ts'
import { noticesOf } from '../../../storage/maintenance/notices.ts'
import { rewrite } from '../../../storage/maintenance/rewriter/rewriter.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { rangeReaderOf, readFooter } from '../../../storage/parquet/byte-source.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { typedSchemaOf } from '../../../storage/parquet/format/typed-schema.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { ThreadedSchemaJobs } from '../../../storage/schemas/schema-jobs.ts'
import { SchemaLayouts } from '../../../storage/schemas/schema-layouts.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { foreign, location } from '../../storage/delta/support.ts'
import { TestBroker } from '../../storage/engine/support.ts'
import { withWrongChecksum } from '../../storage/parquet/wrong-checksum.ts'
import { append } from '../../storage/partition/support.ts'
import { inlineRegistry, record } from '../support.ts'
import { avroOf, framed, user, userSchema } from './support.ts'

// A simulation must not wait for threads.
const { jobs } = inlineRegistry(new MemoryStore(), new SimEnv(1))
mock.method(ThreadedSchemaJobs.prototype, 'run', jobs.run.bind(jobs))

class Scene {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })
  readonly registry = inlineRegistry(new MemoryStore(), this.env)
  readonly parquet = new InlineParquet()
  readonly asBytes: object[] = []
  broker!: TestBroker

  async start(sharesFiles = true): Promise<void> {
    this.broker = await TestBroker.start(this.env, this.store, {
      options: { cacheBytes: 0, sharesFiles },
      parquet: this.parquet,
      start: deps =>
        StorageEngine.start(
          {
            ...deps,
            schemas: this.registry,
            configOf: topic => ({ ...deps.configOf(topic), values: { format: 'schema', columnsMax: 200 } }),
            observer: {
              ...deps.observer,
              flush: { ...deps.observer.flush, flushed: (_, { asBytes }) => void this.asBytes.push(asBytes!) },
            },
          },
          { host: 'test' },
        ),
    })
  }

  async register(text: string): Promise<number> {
    return (await this.registry.register(this.env.uuid(), { type: 'AVRO', text, references: [] })).schema.id
  }

  send(topic: string, values: readonly (Uint8Array | null)[], partition = 0): void {
    const records = values.map(value => ({ timestamp: this.env.clock.now(), key: null, value }))
    append(this.broker.log(topic, partition), encodeBatch({ baseOffset: 0, records }))
  }
}

for (const [layout, sharesFiles, partitions] of [
  ['files that partitions share', true, 2],
  ['files of one partition', true, 1],
  ['a partitioned table', false, 1],
] as const) {
  test(`${layout}: older files get a field that is new in the values of a map, which delta-rs cannot supply`, () => {
    const scene = new Scene()
    const { env, store, parquet } = scene
    const schemaOf = (...names: string[]) => {
      const values = JSON.parse(record('Size', ...names.map(name => ({ name, type: 'long' }))))
      return record('Order', { name: 'sizes', type: { type: 'map', values } })
    }
    const run = async (): Promise<void> => {
      await scene.start(sharesFiles)
      const topic = await scene.broker.createTopic('orders', partitions)
      const sent: Buffer[] = []
      const flush = async (schema: string, value: object): Promise<void> => {
        sent.push(framed(await scene.register(schema), avroOf(schema, value)))
        for (let partition = 0; partition < partitions; partition++) scene.send(topic, [sent.at(-1)!], partition)
        await env.clock.sleep(5000)
      }
      const snapshot = () => scene.broker.engine.shard(topic)!.table.snapshot
      const paths = () => Array.from(snapshot().files(0), ({ path }) => path)
      await flush(userSchema, { id: 1, name: 'no map' })
      await flush(schemaOf('a'), { sizes: { s: { a: 1 }, m: { a: 2 } } })
      const before = paths()
      await flush(schemaOf('a', 'b'), { sizes: { l: { a: 3, b: 4 } } })

      const files = await Promise.all(paths().map(async path => (await store.get(`${location}/${path}`))!))
      const footers = await Promise.all(files.map(file => readFooter(rangeReaderOf(file))))
      const inMaps = footers.map(footer => typedSchemaOf(footer).leaves.flatMap(({ path }) => (path[0] === 'sizes' ? [path.at(-1)] : [])))
      assert.deepEqual(inMaps, [[], ['key', 'a', 'b'], ['key', 'a', 'b']])
      assert.equal(paths()[0], before[0], 'a file without the map stays')
      const { batches } = await parquet.decode({ file: files, fromOffset: 0, maxBytes: 1e6, ...(sharesFiles && { partitionColumn: 0 }) })
      assert.deepEqual(
        batches.flatMap(batch => recordsOf(batch)).map(({ value }) => Buffer.from(value!)),
        sent,
      )
      assert.deepEqual(scene.broker.warnings, [])

      await scene.broker.engine.close(1000)
      const checks = mock.method(parquet, 'lacksLeaves')
      await scene.start(sharesFiles)
      for (let i = 0; i < 17; i++) await flush(schemaOf('a'), { sizes: {} })
      assert.equal(checks.mock.callCount(), 0, 'no file is read again')
      await scene.broker.engine.close(1000)
    }
    return env.run(run())
  })
}

function withDamagedPage(file: Uint8Array): Uint8Array {
  const { end } = footerOf(file).rowGroups[0]!.chunks.find(({ column }) => column === 'sizes')!
  return file.with(end - 1, file[end - 1]! ^ 1)
}

for (const [part, damage] of [
  ['footer', withWrongChecksum],
  ['page', withDamagedPage],
] as const) {
  test(`a file with a damaged ${part} is named, holds up no other file, and gets the new field of a map once it is restored`, () => {
    const scene = new Scene()
    const { env, store } = scene
    const run = async (): Promise<void> => {
      await scene.start()
      const topic = await scene.broker.createTopic('orders', 1)
      const flush = async (size: Record<string, number>): Promise<void> => {
        const values = JSON.parse(record('Size', ...Object.keys(size).map(name => ({ name, type: 'long' }))))
        const schema = record('Order', { name: 'sizes', type: { type: 'map', values } })
        scene.send(topic, [framed(await scene.register(schema), avroOf(schema, { sizes: { s: size } }))])
        await env.clock.sleep(5000)
      }
      await flush({ a: 1 })
      await flush({ a: 4 })
      const { table, committedFiles } = scene.broker.engine.shard(topic)!
      mock.method(committedFiles, 'read', () => null)
      const [path, healthy] = table.snapshot.files(0).map(file => file.path) as [string, string]
      const key = `${location}/${path}`
      const intact = Uint8Array.from((await store.get(key))!)
      await store.put(key, [damage(intact)])
      await flush({ a: 2, b: 3 })
      await env.clock.sleep(300_000)
      assert.equal(table.snapshot.hasFile(healthy), false)
      assert.deepEqual(
        noticesOf(table).map(({ text }) => text.split(/ \(|,/)[0]),
        [`the data file ${key} is damaged`, `the damaged file ${path} may lack a new map field`],
      )

      await store.put(key, [intact])
      await env.clock.sleep(600_000)
      assert.deepEqual([table.snapshot.hasFile(path), noticesOf(table)], [false, []])
      await scene.broker.engine.close(1000)
    }
    return env.run(run())
  })
}

for (const isVacuumed of [false, true]) {
  test(`an OPTIMIZE that repeats rows of several schemas is repaired ${isVacuumed ? 'after' : 'without'} a VACUUM`, () => {
    const scene = new Scene()
    const { env, store, parquet } = scene
    const run = async (): Promise<void> => {
      await scene.start()
      const id = await scene.broker.createTopic('orders', 2)
      const sent: (Buffer | null)[] = []
      for (const item of [{ a: 'x' }, { a: 'y', b: 'z' }, { A: 'w' }]) {
        const items = JSON.parse(record('Item', ...Object.keys(item).map(name => ({ name, type: 'string' }))))
        const schema = record('Order', { name: 'items', type: { type: 'array', items } })
        sent.push(framed(await scene.register(schema), avroOf(schema, { items: [item, item] })), null)
        for (const partition of [0, 1]) scene.send(id, sent.slice(-2), partition)
        await env.clock.sleep(5000)
      }
      const topic = scene.broker.engine.shard(id)!
      const { table } = topic
      const bytesOf = (files: readonly { path: string }[]) =>
        Promise.all(files.map(async ({ path }) => (await store.get(`${location}/${path}`))!))
      const rows = () => Array.from(table.snapshot.allFiles()).reduce((sum, { records }) => sum + records!, 0)
      const files = table.snapshot.files(0).map(({ path }) => table.snapshot.file(path)!)
      const [merged] = await parquet.mergeShared({ files: await bytesOf(files), blockPartitions: Infinity, compression: 'none' })
      await rewrite(topic, mergeOf(files.slice(0, 2)), { env, store, parquet, options: { parquetCompression: 'none' } })

      const bytes = joinBody(merged!.parquet!)
      await store.put(`${location}/optimized.parquet`, [bytes])
      const stats = JSON.stringify({ numRecords: merged!.rows })
      const add = { path: 'optimized.parquet', partitionValues: {}, size: bytes.length, modificationTime: 1, dataChange: false, stats }
      const removes = files.map(({ path }) => ({ path, dataChange: false }))
      await foreign(store, table.snapshot.version + 1, { adds: [add], removes }, 'OPTIMIZE')
      if (isVacuumed) await store.delete(files.map(({ path }) => `${location}/${path}`))
      await table.poll()
      assert.equal(rows(), 20)

      await env.clock.sleep(130_000)
      assert.equal(rows(), 12)
      const file = await bytesOf(table.snapshot.files(1))
      const { batches } = await parquet.decode({ file, partitionColumn: 1, fromOffset: 0, maxBytes: 1e6 })
      assert.deepEqual(
        batches.flatMap(batch => recordsOf(batch)).map(({ value }) => value && Buffer.from(value)),
        sent,
      )
      await scene.broker.engine.close(1000)
    }
    return env.run(run())
  })
}

test('topics that wait for a silent registry do not delay the flushes of others', t => {
  const scene = new Scene()
  const { clock } = scene.env
  t.mock.method(SchemaLayouts.prototype, 'byRef', () => clock.sleep(10_000).then(() => ({ schema: 'registry', length: 0 })))
  const run = async (): Promise<void> => {
    await scene.start()
    for (let i = 0; i < 12; i++) scene.send(await scene.broker.createTopic(`waits-${i}`), [framed(1, user(1))])
    await clock.sleep(1000)
    scene.send(await scene.broker.createTopic('other'), [Buffer.from('plain')])
    await clock.sleep(2000)
    assert.deepEqual(scene.asBytes, [{ 'no-id': 1 }])
    await clock.sleep(10_000)
    assert.equal(scene.asBytes.length, 13)
    await scene.broker.engine.close(1000)
  }
  return scene.env.run(run())
})

test('the values of a file that has failed with its schemas are counted', t => {
  const scene = new Scene()
  const encode = scene.parquet.encode.bind(scene.parquet)
  t.mock.method(scene.parquet, 'encode', (request: Parameters<typeof encode>[0]) =>
    request.values === undefined ? encode(request) : Promise.reject(new Error('out of memory')),
  )
  const run = async (): Promise<void> => {
    await scene.start()
    scene.send(await scene.broker.createTopic('orders'), [framed(1, user(1)), null, framed(1, user(2))])
    await scene.env.clock.sleep(5000)
    assert.deepEqual(scene.asBytes, [{ failed: 2 }])
    await scene.broker.engine.close(1000)
  }
  return scene.env.run(run())
})
