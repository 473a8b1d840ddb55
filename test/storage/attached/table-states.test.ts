/** Attached tables without a schema, with column mapping by id, and with files that cannot be read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { AttachedReads } from '../../../storage/attached/attached-reads.ts'
import type { AttachedTable } from '../../../storage/attached/attached-table.ts'
import { shapeOf } from '../../../storage/attached/source-schema.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { RowTable, consume, metadataOf } from './row-table.ts'
import { acceptStop, attachedTable, parquet, source, topic } from './support.ts'
import { ChunkCache } from '../../../storage/partition/chunk-cache.ts'

interface Scene {
  readonly store: MemoryStore
  readonly rows: RowTable
  readonly start: () => Promise<AttachedTable>
}

function simulated(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    const store = new MemoryStore({ clock: env.clock })
    const start = async () => {
      const table = attachedTable(store, env, { key: 'k' })
      await table.open()
      await table.poll()
      return table
    }
    return env.run(body({ store, rows: new RowTable(store), start }))
  })
}

const protocol = { minReaderVersion: 2, minWriterVersion: 5 }
const withoutSchema = { ...metadataOf('first'), schemaString: undefined as never }

simulated('the schema may come after version 0, and stays if a later commit has none', async ({ store, rows, start }) => {
  await rows.commit({ protocol, metadata: withoutSchema })
  const table = await start()
  await rows.create()
  await rows.append('a1')
  await rows.commit({ metadata: withoutSchema })
  await rows.append('b2')
  assert.deepEqual(await consume(store, table), ['0:a1', '1:b2'])
  assert.deepEqual(await consume(store, await start()), ['0:a1', '1:b2'])
})

simulated('rows of a table without a schema are trouble, not empty records', async ({ store, rows, start }) => {
  await rows.commit({ protocol, metadata: withoutSchema })
  await rows.append('a1')
  const table = await start()
  await assert.rejects(consume(store, table))
  assert.match(table.trouble ?? '', /schema of the table cannot be read/)
  await rows.create()
  assert.deepEqual([await consume(store, table), table.trouble], [['0:a1'], null])
})

for (const [mode, id] of [
  ['id', 7],
  ['name', undefined],
] as const) {
  simulated(`the offset log keeps the mode ${mode} of column mapping, and gets it if it lacks it`, async ({ store, rows, start }) => {
    const metadata = metadataOf('first')
    const schemaString = metadata.schemaString.replace('"metadata":{', '"metadata":{"delta.columnMapping.id":7,')
    await rows.commit({ protocol, metadata: { ...metadata, schemaString, configuration: { 'delta.columnMapping.mode': mode } } })
    await rows.append('a1')
    await start()
    const idOfKey = ({ map, config }: AttachedTable) => shapeOf(map.table!, config).fields[0]!.id
    assert.equal(idOfKey(await start()), id)

    const [entry, ...others] = await store.list(`${topic.location}/log/`)
    const text = Buffer.from((await store.get(entry!.key))!).toString()
    assert.deepEqual([text.includes(`"mapping":"${mode}",`), others], [true, []])
    await store.put(entry!.key, [Buffer.from(text.replace(`"mapping":"${mode}",`, '').replace(/,"crc":"\w+"/, ''))])
    const table = await start()
    assert.deepEqual([table.map.table!.mapping, idOfKey(table), table.end], [mode, id, 1])
  })
}

for (const [damage, reason] of [
  ['missing', /is gone/],
  ['damaged', /no Parquet file/],
] as const) {
  simulated(
    `a ${damage} file is trouble until it is back or leaves the table, and the rows before it are served`,
    async ({ store, rows, start }) => {
      await rows.create()
      for (const row of ['a0', 'b1', 'c2', 'd3', 'e4']) await rows.append(row)
      const bad = rows.files[3]!
      const key = `${source}/${bad.add.path}`
      const bytes = (await store.get(key))!
      const spoil = () => (damage === 'missing' ? store.delete([key]) : store.put(key, [new Uint8Array(bytes.length)]))
      await spoil()
      const table = await start()
      const reads = new AttachedReads({ store, parquet, cache: new ChunkCache(0) })
      const read = (from: number) => reads.read(table, { number: 0, count: 1 }, from, table.end, Infinity, [])
      const served: number[] = []
      while (served.length < 3)
        served.push(...(await read(served.length)).batches.flatMap(batch => recordsOf(batch).map(({ offset }) => offset)))
      assert.deepEqual(served, [0, 1, 2])

      await assert.rejects(read(3), reason)
      await Promise.all([read(0), read(4), table.tryPoll(1000)])
      assert.ok(table.trouble?.startsWith(`offset 3 cannot be read from ${bad.add.path.replace(/=.*\//, '=…/')}: `), String(table.trouble))
      await store.put(key, [bytes])
      await read(3)
      assert.equal(table.trouble, null)

      await spoil()
      await assert.rejects(read(3), reason)
      await rows.become(rows.files.filter(file => file !== bad))
      await acceptStop(table)
      await table.poll()
      assert.equal(table.trouble, null)
    },
  )
}

simulated('a missing file without statistics is trouble while the table has it, and is not skipped', async ({ store, rows, start }) => {
  await rows.create()
  await rows.append('a0')
  const table = await start()
  const file = await rows.file(['b1'])
  const lost = { ...file, add: { ...file.add, stats: '{}' } }
  await rows.become([...rows.files, lost])
  await store.delete([`${source}/${lost.add.path}`])
  await table.tryPoll(1000)
  assert.match(table.trouble ?? '', /is gone, but the table still has it/)
  await rows.become(rows.files.filter(other => other !== lost))
  await rows.append('c2')
  assert.deepEqual(await consume(store, table), ['0:a0', '1:c2'])
})
