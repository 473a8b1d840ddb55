/** The job that backfills files: what starts it, what it leaves, and what it survives. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { readCommit } from '../../storage/delta/load.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { withValueFields } from '../../storage/delta/value-columns.ts'
import { removalOf } from '../../storage/maintenance/rewriting.ts'
import { joinBody } from '../../storage/objects/keys.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { RowColumns } from '../../storage/parquet/row-columns.ts'
import { TopicFileWriter } from '../../storage/parquet/topic-file-writer.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { TypedColumns } from '../../storage/values/typed-columns.ts'
import { avroOf, framed } from '../schemas/columns/support.ts'
import { deletionVectorFile, deletionVectorOf, foreign, location } from '../storage/delta/support.ts'
import { keysOf } from '../storage/engine/support.ts'
import { rowGroupsOf } from '../storage/values/support.ts'
import { Scene, auto } from './scene.ts'

const minute = 60_000
const field = (name: string, type: unknown, more = {}) => ({ name, type, ...more })
/** As for a large or split table, whose swap comes after the flush that needs it. */
const flushesDoNotWait = (scene: Scene) => mock.method(scene.topic, 'swapFor', async () => {})

for (const sharesFiles of [true, false]) {
  test(`${sharesFiles ? 'a' : 'a partitioned'} table gets columns for its history, and loses them on the way back to bytes`, () =>
    Scene.run(
      {},
      async scene => {
        const order = await scene.schema([field('n', 'long')])
        await scene.flush('{"n":1,"tags":["a"]}', 'no JSON', null)
        await scene.flush(order({ n: 2 }))
        await scene.configure({ values: auto })
        assert.deepEqual(await scene.column('n'), [1n, null, null, 2n])
        assert.deepEqual(await scene.column('valueSchema.name'), [null, null, null, 'Order'])
        assert.deepEqual(scene.progress, { stale: [], changing: [], files: 0, rows: 0, bytes: 0 })
        await scene.assertValid()

        await scene.configure({})
        assert.deepEqual([scene.types, typingOf(scene.snapshot.metadata), scene.progress], [{}, null, null])
        assert.deepEqual(scene.broker.warnings, [])
      },
      scene => (scene.sharesFiles = sharesFiles),
    ))
}

test('the metric shows the work from the first file on, and 0 at the end', () =>
  Scene.run({}, async scene => {
    await scene.flush('{"n":1}')
    const bytes = [...scene.snapshot.allFiles()][0]!.objectBytes
    const shown: number[] = []
    scene.gate = (operation, key) => void (operation === 'put' && key.endsWith('.parquet') && shown.push(scene.topic.untypedBytes))
    await scene.configure({ values: auto })
    assert.deepEqual([shown, scene.topic.untypedBytes], [[bytes], 0])
  }))

const asText = ['tags', 'at'].map(path => ({ path, type: 'string' as const }))

test('text columns of the format json become lists and times, and a hint changes the column itself', () =>
  Scene.run({ values: { format: 'json', columnsMax: 200, jsonHints: asText } }, async scene => {
    await scene.flush('{"tags":["a"],"at":"2026-03-01T10:00:00Z","ms":1000}')
    assert.deepEqual(scene.types, { tags: 'string', at: 'string', ms: 'long' })
    await scene.configure({ values: auto })
    assert.deepEqual(scene.types, { 'tags.(list).element': 'string', at: 'timestamp', ms: 'long' })
    await scene.configure({ values: { ...auto, jsonHints: [{ path: 'ms', type: 'timestamp', encoding: 'millis' }] } })
    assert.deepEqual(scene.types, { 'tags.(list).element': 'string', at: 'timestamp', ms: 'timestamp' })
  }))

test('JSON columns widen', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"price":10}')
    await scene.flush('{"price":1.5}')
    assert.deepEqual([scene.types, await scene.column('price'), scene.progress!.files], [{ price: 'double' }, [10, 1.5], 0])
  }))

test('a new field without a default rewrites nothing, and one with a default needs no swap', () =>
  Scene.run({ values: auto }, async scene => {
    const fields = [field('n', 'int')]
    await scene.flush((await scene.schema(fields))({ n: 1 }))
    const backfill = mock.method(scene.parquet, 'backfill')
    fields.splice(0, 1, field('n', 'long'), field('note', ['null', 'string'], { default: null }))
    await scene.flush((await scene.schema(fields))({ n: 2, note: 'x' }))
    assert.equal(backfill.mock.callCount(), 0)
    fields.push(field('currency', 'string', { default: 'EUR' }))
    await scene.flush((await scene.schema(fields))({ n: 3, note: null, currency: 'CHF' }))
    assert.deepEqual(await scene.column('currency'), ['EUR', 'EUR', 'CHF'])
    assert.equal(typingOf(scene.snapshot.metadata)!.epoch, 0)
  }))

test('a renamed field has one column, also for producers that still write the old name', () =>
  Scene.run({ values: auto }, async scene => {
    const old = await scene.schema([field('amt', 'float')])
    await scene.flush(old({ amt: 1.5 }))
    await scene.flush((await scene.schema([field('amount', 'double', { aliases: ['amt'] })]))({ amount: 100 }))
    await scene.flush(old({ amt: 2 }))
    assert.deepEqual([scene.types, await scene.column('amount')], [{ amount: 'double' }, [1.5, 100, 2]])
  }))

test('a field whose type changes without a promotion gets the name, and its old values a column beside it', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush((await scene.schema([field('id', 'long')], 'a'))({ id: 1 }))
    await scene.schema([field('other', 'long', { default: 0 })], 'a')
    await scene.flush((await scene.schema([field('id', 'string', { default: '' })], 'a'))({ id: 'x' }))
    assert.deepEqual(scene.types, { id: 'string', id_long: 'long' })
    assert.deepEqual(
      [await scene.column('id'), await scene.column('id_long')],
      [
        [null, 'x'],
        [1n, null],
      ],
    )
  }))

test('rows whose schema is registered after their flush get their columns', () =>
  Scene.run({ values: auto }, async scene => {
    const fields = [field('n', 'long')]
    await scene.flush(framed(1, avroOf(JSON.stringify({ type: 'record', name: 'Order', fields }), { n: 7 })))
    assert.deepEqual(scene.types, {})
    await scene.schema(fields)
    await scene.env.clock.sleep(3 * minute)
    assert.deepEqual(await scene.column('n'), [7n])
  }))

test('more files than the budget stay as they are until it is raised', () =>
  Scene.run({}, async scene => {
    await scene.flush('{"n":1}')
    await scene.configure({ values: auto, backfillBytesMax: 10 })
    await scene.flush('{"n":2}')
    assert.deepEqual([await scene.column('n'), scene.progress!.rows], [[null, 2n], 1])
    assert.match(scene.progress!.problem!, /bayou.table.retype.bytes.max/)
    assert.deepEqual(scene.broker.warnings, ['older rows are not typed again'])
    await scene.configure({ values: auto })
    assert.deepEqual([await scene.column('n'), scene.progress!.problem], [[1n, 2n], undefined])
  }))

test('a swap wins against flushes that are faster than it, and these rows get their columns afterwards', () =>
  Scene.run({ values: auto }, async scene => {
    flushesDoNotWait(scene)
    scene.gate = (operation, key) => (operation === 'head' && key.includes('/data/') ? scene.env.clock.sleep(150) : undefined)
    await scene.flush('{"n":1}')
    for (let i = 0; i < 100; i++) {
      scene.send('{"n":0.5}')
      await scene.env.clock.sleep(100)
    }
    assert.deepEqual(scene.types, { n: 'double' })
    await scene.env.clock.sleep(3 * minute)
    assert.deepEqual(await scene.column('n'), [1, ...Array<number>(100).fill(0.5)])
    // The rows of those flushes lack their columns when the swap is made.
    const commits = await Promise.all(Array.from({ length: scene.snapshot.version }, (_, i) => readCommit(scene.store, location, i + 1)))
    const swapped = commits.map(commit => commit!.metadata && typingOf(commit!.metadata)).find(typing => typing?.epoch === 1)
    assert.equal(swapped!.isComplete, false)
    const closing = commits.filter(commit => commit!.metadata && typingOf(commit!.metadata)?.swap?.closingUntilMs)
    assert.match(closing[0]!.metadata!.configuration['bayou.column.flaws']!, /^"n" may be missing values until the backfill has finished/)
  }))

test('the next leader goes on with the files that are staged', () =>
  Scene.run({ values: auto }, async scene => {
    flushesDoNotWait(scene)
    for (let i = 0; i < 270; i++) await scene.flush(`{"n":${i}}`)
    const backfill = mock.method(scene.parquet, 'backfill')
    scene.gate = () => {
      if (backfill.mock.callCount() > 260) throw new StoreError('denied', 'the broker is dead')
    }
    await scene.flush('{"n":0.5}')
    assert.deepEqual([scene.types, scene.progress!.changing], [{ n: 'long' }, ['n']])
    assert.ok(scene.progress!.files < 50, 'the table shows the progress')
    await scene.broker.engine.close(0).catch(() => undefined)
    scene.gate = () => undefined
    backfill.mock.resetCalls()
    await scene.start()
    await scene.env.clock.sleep(2 * minute)
    assert.deepEqual([scene.types, backfill.mock.callCount()], [{ n: 'double' }, 271 - 256])
    assert.deepEqual(await keysOf(scene.store, `${location}/_bayou_staged/`), [])
  }))

test('a staged file that a VACUUM has deleted is staged again', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"n":1}')
    scene.gate = async (operation, key) => {
      if (operation !== 'head' || !key.includes('/data/') || scene.snapshot.fileByKey(key.slice(location.length + 1)) !== undefined) return
      scene.gate = () => undefined
      await scene.store.delete([key])
    }
    await scene.flush('{"n":0.5}')
    assert.deepEqual(await scene.column('n'), [1, 0.5])
  }))

test('staged files that were found before a VACUUM are looked for again', () =>
  Scene.run({ values: auto }, async scene => {
    flushesDoNotWait(scene)
    await scene.flush('{"n":1}')
    // As for a large table, whose successors are not in memory any more.
    mock.method(scene.topic.committedFiles, 'settle', async () => {})
    scene.gate = async (operation, key) => {
      const path = key.slice(location.length + 1)
      if (operation !== 'head' || !key.includes('/data/') || scene.snapshot.fileByKey(path) !== undefined) return
      scene.gate = () => undefined
      // The swap has to wait for this file.
      await scene.flush('{"n":2}')
      scene.gate = async next => {
        if (next !== 'put') return
        scene.gate = () => undefined
        await scene.store.delete([key])
        await foreign(scene.store, scene.snapshot.version + 1, {}, 'VACUUM END')
      }
    }
    await scene.flush('{"n":0.5}')
    await scene.env.clock.sleep(minute)
    assert.deepEqual(await scene.column('n'), [1, 0.5, 2])
  }))

test('a swap that another writer has overwritten is made again', () =>
  Scene.run({ values: auto }, async scene => {
    flushesDoNotWait(scene)
    await scene.flush('{"n":1}')
    await scene.flush('{"n":0.5}')
    const { version } = scene.snapshot
    assert.equal((await readCommit(scene.store, location, version))!.removes.length, 2)
    await scene.store.delete([deltaCommitKey(location, version)])
    await foreign(scene.store, version, {}, 'VACUUM END')
    await scene.env.clock.sleep(3 * minute)
    await scene.topic.table.load()
    assert.deepEqual([scene.types, await scene.column('n')], [{ n: 'double' }, [1, 0.5]])
  }))

test('what another program has updated, deleted and added stays so', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"n":1,"mail":"a@b"}', '{"n":2,"mail":"c@d"}')
    const { metadata, version } = scene.snapshot
    const [file] = scene.snapshot.files(0)
    // UPDATE SET mail = NULL, score = 9 WHERE n = 1, and DELETE WHERE n = 2.
    const typed = new TypedColumns()
    const writer = new TopicFileWriter(new RowColumns(), { compression: 'none', partitionColumn: 0 }, typed)
    typed.leaf('long', ['n']).setWords(0, 1, 0)
    typed.leaf('string', ['mail'])
    typed.leaf('long', ['score']).setWords(0, 9, 0)
    typed.setTemplate(0, typed.templateId(Buffer.from('{"n":?,"mail":?}')))
    writer.columns.start(0, 1, 0)
    writer.columns.key(new Uint8Array(), 0, -1)
    writer.columns.value(new Uint8Array(), 0, -1)
    writer.columns.end()
    const bytes = joinBody(writer.finish().parquet!)
    await scene.store.put(`${location}/updated.parquet`, [bytes])
    const add = { path: 'updated.parquet', partitionValues: {}, size: bytes.length, modificationTime: 1, dataChange: true }
    const changed = {
      metadata: withValueFields(metadata, [{ name: 'score', type: 'long' }])!,
      adds: [add],
      removes: [removalOf(file!, true, 1)],
    }
    await foreign(scene.store, version + 1, changed, 'UPDATE')
    scene.sent.splice(0, 2, Buffer.from('{"n":1,"mail":null}'))

    await scene.flush('{"n":0.5}')
    await scene.env.clock.sleep(2 * minute)
    assert.deepEqual(scene.types, { n: 'double', mail: 'string', score: 'long' })
    assert.deepEqual(
      [await scene.column('n'), await scene.column('mail'), await scene.column('score')],
      [
        [1, 0.5],
        [null, null],
        [9n, null],
      ],
    )
    await scene.configure({})
    assert.deepEqual([scene.types['score'], await scene.column('score')], ['long', [9n, null]])
  }))

test('a merge of typed and untyped files does not hide the untyped rows', () =>
  Scene.run(
    {},
    async scene => {
      for (const n of [1, 2, 3]) await scene.flush(`{"n":${n}}`)
      await scene.configure({ values: auto, backfillBytesMax: 10 })
      for (const n of [4, 5, 6]) await scene.flush(`{"n":${n}}`)
      await scene.env.clock.sleep(4 * minute)
      assert.deepEqual([scene.snapshot.fileCount, scene.progress!.rows], [1, 6])
      await scene.configure({ values: auto })
      assert.deepEqual(await scene.column('n'), [1n, 2n, 3n, 4n, 5n, 6n])
    },
    scene => (scene.merges = true),
  ))

test('the types of Kafka Connect in a JSON Schema count, and each version has its own unit', () =>
  Scene.run({ values: auto }, async scene => {
    for (const [title, seen, scale, price] of [
      ['Timestamp', 1_800_000_000_000, 2, 'B88='],
      ['MicroTimestamp', 1_800_000_000_000_000, 4, 'Awzc'],
    ]) {
      const properties = {
        seen: { oneOf: [{ type: 'null' }, { type: 'integer', title: `io.debezium.time.${title}`, 'connect.type': 'int64' }] },
        price: {
          type: 'string',
          title: 'org.apache.kafka.connect.data.Decimal',
          'connect.type': 'bytes',
          'connect.parameters': { scale: `${scale}` },
        },
        either: { oneOf: [{ type: 'string' }, { type: 'boolean' }] },
      }
      const text = JSON.stringify({ type: 'object', properties })
      const { schema } = await scene.registry.register(`orders-${title}`, { type: 'JSON', text, references: [] })
      await scene.flush(framed(schema.id, JSON.stringify({ seen, price, either: true })))
    }
    assert.deepEqual(scene.types, { seen: 'timestamp', price: 'decimal(38,4)', either: 'boolean' })
    for (const name of ['seen', 'price']) assert.equal(new Set(await scene.column(name)).size, 1, name)
  }))

test('dates and times in one field are times', () =>
  Scene.run({ values: auto }, async scene => {
    await scene.flush('{"at":"2026-03-01"}')
    await scene.flush('{"at":"2026-03-01T00:00:00Z"}')
    assert.deepEqual([scene.types, new Set(await scene.column('at')).size], [{ at: 'timestamp' }, 1])
  }))

test('a file whose result is large becomes several, also in the middle of a partition', () =>
  Scene.run({}, async scene => {
    const { parquet } = scene
    const backfill = parquet.backfill.bind(parquet)
    mock.method(parquet, 'backfill', (request: Parameters<typeof backfill>[0]) => backfill({ ...request, bytesMax: 1, rowGroupRows: 3 }))
    await scene.flush(...Array.from({ length: 10 }, (_, n) => `{"n":${n}}`))
    await scene.configure({ values: auto })
    assert.deepEqual([scene.snapshot.fileCount, await scene.column('n')], [4, Array.from({ length: 10 }, (_, n) => BigInt(n))])
    await scene.flush('{"n":0.5}')
    assert.deepEqual(await scene.column('n'), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 0.5])
  }))

test('rows that a deletion vector names stay deleted', () =>
  Scene.run({}, async scene => {
    await scene.flush('{"n":1}', '{"n":2}', '{"n":3}')
    const { version } = scene.snapshot
    const add = (await readCommit(scene.store, location, version))!.adds[0]!
    const vector = deletionVectorOf([1])
    await scene.store.put(`${location}/deletion_vector_00000000-0000-0000-0000-000000000000.bin`, [deletionVectorFile(vector)])
    const deletionVector = {
      storageType: 'u',
      pathOrInlineDv: '0'.repeat(20),
      offset: 1,
      sizeInBytes: vector.length,
      cardinality: 1,
    } as const
    await foreign(
      scene.store,
      version + 1,
      { adds: [{ ...add, deletionVector }], removes: [removalOf(scene.snapshot.files(0)[0]!, true, 1)] },
      'DELETE',
    )
    scene.sent.splice(1, 1)
    await scene.topic.table.poll()
    await scene.configure({ values: auto })
    assert.deepEqual([await scene.column('n'), scene.snapshot.files(0)[0]!.deletionVector], [[1n, 3n], null])
  }))

test('older elements of lists and maps get the defaults of new fields', () =>
  Scene.run({ values: auto }, async scene => {
    const fieldsWith = (...more: object[]) => [
      field('items', { type: 'array', items: { type: 'record', name: 'Item', fields: [field('n', 'long'), ...more] } }),
      field('byName', { type: 'map', values: 'Item' }),
    ]
    await scene.flush((await scene.schema(fieldsWith()))({ items: [{ n: 1 }, { n: 2 }], byName: { a: { n: 3 } } }))
    const newer = await scene.schema(fieldsWith(field('tags', { type: 'array', items: 'long' }, { default: [7, 8] })))
    await scene.flush(newer({ items: [], byName: {} }))
    const [{ leaves }] = rowGroupsOf((await scene.files())[0]!) as [ReturnType<typeof rowGroupsOf>[0]]
    const tags = leaves.filter(({ path }) => path.includes('tags')).map(({ levels, words }) => Array.from(levels, (_, i) => words[2 * i]))
    assert.deepEqual(tags, [
      [7, 8, 7, 8],
      [7, 8],
    ])
  }))
