/** Iceberg metadata of snapshots: what is written, used again, refused and deleted, also by two brokers at once. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import type { DeltaType } from '../../storage/delta/schema.ts'
import { FileGrouper } from '../../storage/iceberg/file-groups.ts'
import type { TableMetadata } from '../../storage/iceberg/metadata.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { partitionedLayout } from '../../storage/old-formats/partitioned-tables.ts'
import { fieldIdOf } from '../../storage/parquet/format/field-ids.ts'
import { sharedLayout } from '../../storage/table-layout.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { realClock, seededRandom } from '../support/env.ts'
import { filesOf, readAvro, rowsOf } from './support.ts'
import { HOUR, Table } from './table.ts'

test('a new file costs three objects on any broker, and no change costs none', async () => {
  const table = new Table()
  table.add(4000)
  const first = await table.broker().load()
  const objects = await table.objects()
  assert.ok(objects.filter(key => key.endsWith('manifest.avro')).length > 2)
  table.commit({})
  assert.deepEqual(await table.broker().load(), first)
  assert.deepEqual(await table.objects(), objects)
  table.add()
  const files = await filesOf(table.store, await table.broker().load())
  assert.equal((await table.objects()).length, objects.length + 3)
  assert.deepEqual(
    files.map(file => [file.file_path, Number(file.lower_bounds.find(({ key }) => key === 2)!.value.readBigInt64LE())]),
    Array.from({ length: 4001 }, (_, n) => [`s3://bucket/topics/t/data/${n}.parquet`, n]),
  )
})

test('a field has the id of its data files, and a change of its type ends the earlier snapshots', async () => {
  const table = new Table()
  const load = async (columns: Record<string, DeltaType>): Promise<[number | undefined, number]> => {
    table.setColumns(columns)
    const { schemas, snapshots } = await table.broker().load()
    return [schemas.at(-1)!.fields.find(({ name }) => name === 'price')?.id, snapshots.length]
  }
  const tags = { type: 'array', elementType: 'decimal(10,2)', containsNull: true } as const
  // Files in stores have this number, so it must never change.
  const id = 10_000 + (crc32('0/price') % 2_000_000_011)
  assert.deepEqual(await load({ price: 'long' }), [id, 1])
  assert.deepEqual(await load({ tags, price: 'long' }), [id, 2])
  assert.deepEqual(await load({ tags, price: 'double' }), [id, 1])
  assert.deepEqual(await load({ tags }), [undefined, 1])
})

test('a name with dots gives way to the field of a struct with the same path', async () => {
  const table = new Table()
  const a = { type: 'struct', fields: [{ name: 'b', type: 'long', nullable: true, metadata: {} }] } as const
  table.setColumns({ 'a.b': 'long', 'a.c': 'long', a, a_b: 'long' })
  const fields = (await table.broker().load()).schemas[0]!.fields.slice(7)
  assert.deepEqual(
    fields.map(({ name }) => name),
    ['a_b_', 'a.c', 'a', 'a_b'],
  )
  assert.equal(fields[0]!.id, fieldIdOf(0, 'a.b'))
})

test('a file without statistics is counted and has no bounds', async () => {
  const table = new Table()
  table.add(1, { stats: '' })
  const [file] = await filesOf(table.store, await table.broker().load())
  assert.deepEqual([file!.record_count, file!.lower_bounds], [7, []])
})

test('the files of a partitioned table have their partition in the manifest', async () => {
  const table = new Table(partitionedLayout)
  for (const partition of ['3', null]) table.add(1, { partitionValues: { partition } })
  const files = await filesOf(table.store, await table.broker().load())
  assert.deepEqual(
    files.map(({ partition }) => partition.partition),
    [3, null],
  )
})

test('what readers would get wrong is refused with the reason', async () => {
  const damaged = { storageType: 'i', pathOrInlineDv: '00000', sizeInBytes: 4, cardinality: 1 }
  const cases: [(table: Table) => void, RegExp][] = [
    [table => table.add(1, { path: '../other/1.parquet' }), /outside of its folder/],
    [table => table.add(1, { path: 's3://other/1.parquet' }), /outside of its folder/],
    [table => table.add(1, { deletionVector: damaged }), /damaged deletion vector/],
    [table => table.setColumns({ x: 'long', X: 'long' }), /fields x and X would have the same id/],
    [table => table.setColumns({ v: 'variant' }), /column v has the type variant/],
    [table => table.commit({ metadata: { ...table.snapshot.metadata, partitionColumns: ['key'] } }), /partitioned by key/],
    [
      table => table.commit({ metadata: { ...table.snapshot.metadata, configuration: { 'delta.columnMapping.mode': 'name' } } }),
      /column mapping/,
    ],
    [table => table.commit({ protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: ['typeWidening'] } }), /typeWidening/],
  ]
  for (const [change, message] of cases) {
    const table = new Table()
    const broker = table.broker()
    change(table)
    await assert.rejects(broker.load(), { name: 'NotIcebergError', message })
    assert.deepEqual(await table.objects(), [])
    await broker.close()
  }
})

test('a manifest has a summary for each partition field, which excludes no partition', async () => {
  for (const [layout, bounds] of [
    [sharedLayout, []],
    [partitionedLayout, [[-(2 ** 31), 2 ** 31 - 1]]],
  ] as const) {
    const table = new Table(layout)
    table.add()
    const list = (await table.broker().load()).snapshots[0]!['manifest-list']
    const [manifest] = await readAvro<{ partitions: { lower_bound: Buffer; upper_bound: Buffer }[] }>(table.store, list)
    assert.deepEqual(
      manifest!.partitions.map(one => [one.lower_bound.readInt32LE(), one.upper_bound.readInt32LE()]),
      bounds,
    )
  }
})

test('a table that no longer changes stops listing the snapshots whose objects are deleted', async () => {
  const table = new Table()
  const broker = table.broker()
  await broker.load()
  table.add()
  assert.equal((await broker.load()).snapshots.length, 2)
  table.skippedMs += 2 * HOUR
  const metadata = await broker.load()
  await broker.close()
  assert.deepEqual(await Promise.all(metadata.snapshots.map(async one => (await filesOf(table.store, metadata, one)).length)), [1])
  assert.equal(metadata['snapshot-log'].length, 1)
})

test('groups that follow the changes of a table equal those that are made anew', async () => {
  const table = new Table()
  const random = seededRandom(2)
  const grouper = new FileGrouper()
  const groupsOf = (by: FileGrouper) => by.group([...table.snapshot.allFiles()], new TimeSlice(realClock))
  table.add(5000)
  for (let round = 0; round < 30; round++) {
    const before = await groupsOf(grouper)
    const { files } = before[Math.floor(random() * before.length)]!
    const file = files.at(random() < 0.5 ? -1 : Math.floor(random() * files.length))!
    if (round % 3 === 0) table.commit({ removes: [{ path: file.path, dataChange: true }] })
    else table.add(round % 5 === 0 ? 700 : 1, round % 3 === 1 ? {} : { modificationTime: file.modifiedMs })
    const groups = await groupsOf(grouper)
    const summary = (all: typeof groups) => all.map(({ hash, bytes }) => [hash, bytes])
    assert.deepEqual(summary(groups), summary(await groupsOf(new FileGrouper())))
    assert.ok(groups.some(group => before.includes(group)))
  }
})

test('groups do not depend on the order of the files, or on the version before', async () => {
  const table = new Table()
  const random = seededRandom(3)
  const grouper = new FileGrouper()
  table.add(3000)
  for (let round = 0; round < 20; round++) {
    const share = [1, 0.999, 0.5, 0][round % 4]!
    const files = [...table.snapshot.allFiles()].filter(() => random() < share)
    files.push(...files.splice(0, round % 3 === 0 ? random() * files.length : 0))
    const hashesOf = async (by: FileGrouper) => (await by.group(files, new TimeSlice(realClock))).map(({ hash }) => hash)
    assert.deepEqual(await hashesOf(grouper), await hashesOf(new FileGrouper()))
  }
})

test('the columns that a change data feed leaves in files are mapped once', async () => {
  const table = new Table()
  for (const [columns, id] of [
    [{}, 2147483447],
    [{ _change_type: 'string' }, fieldIdOf(0, '_change_type')],
  ] as const) {
    table.setColumns(columns)
    const properties = (await table.broker().load())['properties'] as Record<string, string>
    const mapping = JSON.parse(properties['schema.name-mapping.default']!) as { names: string[] }[]
    assert.deepEqual(
      mapping.filter(({ names }) => names[0]!.startsWith('_')),
      [
        { 'field-id': id, names: ['_change_type'] },
        { 'field-id': 2147483446, names: ['__is_cdc'] },
      ],
    )
  }
})

test('a deleted folder is written anew', async () => {
  const table = new Table()
  const broker = table.broker()
  table.add(3)
  await broker.load()
  await table.store.delete(await table.objects())
  assert.equal(await rowsOf(table.store, await broker.load()), 3)
})

test('brokers that race and fail serve whole tables, keep what recent readers need, and delete the rest', async () => {
  const table = new Table()
  const random = seededRandom(1)
  const put = table.store.put.bind(table.store)
  table.store.put = async (key, body) => {
    await put(key, body)
    if (random() < 0.05) throw new StoreError('unavailable', 'killed')
  }
  const brokers = [table.broker(), table.broker()]
  const served: { metadata: TableMetadata; atMs: number }[] = []
  table.add(1100)
  for (let round = 0; round < 40; round++) {
    table.skippedMs += HOUR / 6
    await Promise.all(
      brokers.map(async (broker, id) => {
        table.add()
        const rows = table.snapshot.fileCount
        const metadata = await broker.load().catch((error: Error) => assert.equal(error.message, 'killed'))
        if (metadata === undefined) return void (brokers[id] = table.broker())
        assert.ok(Number(metadata.snapshots.at(-1)!.summary['total-records']) >= rows)
        served.push({ metadata, atMs: table.clock.now() })
      }),
    )
  }
  await Promise.all(brokers.map(broker => broker.close()))
  const recent = served.filter(({ atMs }) => atMs > table.clock.now() - HOUR)
  assert.ok(recent.length >= 6)
  for (const { metadata } of recent)
    assert.equal(String(await rowsOf(table.store, metadata)), metadata.snapshots.at(-1)!.summary['total-records'])
  const { metadata } = served.at(-1)!
  assert.ok(metadata.snapshots.length > 1)
  for (const snapshot of metadata.snapshots) await filesOf(table.store, metadata, snapshot)
  // Eight rounds of two publications and a lost one, and the manifests of the oldest one, which a later one may have merged.
  const objects = await table.objects()
  const oldest = objects.filter(key => /\/v\d+/.test(key)).toSorted()[0]!
  const { snapshots } = JSON.parse(Buffer.from((await table.store.get(oldest))!).toString()) as TableMetadata
  assert.ok(objects.length <= 8 * 8 + (await readAvro(table.store, snapshots.at(-1)!['manifest-list'])).length)
})

test('loads that wait for the same table share one, which reads it after their calls', async () => {
  const table = new Table()
  const [began, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const versions: number[] = []
  const broker = table.broker(async version => {
    versions.push(version)
    began.resolve()
    await mayEnd.promise
  })
  const first = broker.load()
  await began.promise
  const later = [1, 2, 3].map(() => {
    table.add()
    return broker.load().finally(() => table.add())
  })
  mayEnd.resolve()
  assert.equal(await rowsOf(table.store, await first), 0)
  for (const load of later) assert.equal(await rowsOf(table.store, await load), 3)
  assert.deepEqual(versions, [0, 3])
})
