/** Which checkpoints of other writers are read, become the base of ours, and are left in place. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DateDay,
  Decimal,
  Field,
  Int64,
  Struct,
  Table,
  TimestampMicrosecond,
  Utf8,
  tableFromIPC,
  tableToIPC,
  vectorFromArray,
} from 'apache-arrow'
import { parseCommit } from '../../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { unpacked } from '../../../storage/delta/log-text.ts'
import { checkpointKey } from '../../../storage/delta/log-files.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { TableUpkeep } from '../../../storage/delta/upkeep.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { readTable, writeTable } from '../../../storage/parquet/parquet-library.ts'
import { deltaCommitKey, digits20 } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { classic, head, v2Top } from './checkpoint-forms.ts'
import { addOf, foreign, location } from './support.ts'

const engine = new InlineCheckpointEngine()
const log = `${location}/_delta_log`
const adds = Array.from({ length: 5 }, (_, n) => ({ ...addOf(0, n * 10, n * 10 + 9, `f${n}`), partitionValues: {} }))
const uuidKey = (format: string): string => `${log}/${digits20(1)}.checkpoint.80a083e8-7026-4e79-81be-64bd76c43a11.${format}`
const sidecars = ['a.parquet', 'b.parquet']
const day = 86_400_000

/** Version 1 has four files, which are also in two sidecars. Version 2 adds a fifth. */
class World {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })

  async create(): Promise<void> {
    await foreign(this.store, 0, head)
    await foreign(this.store, 1, { adds: adds.slice(0, 4) })
    await foreign(this.store, 2, { adds: adds.slice(4) })
    await this.put(`${log}/_sidecars/a.parquet`, classic({ adds: adds.slice(0, 2) }))
    await this.put(`${log}/_sidecars/b.parquet`, classic({ adds: adds.slice(2, 4) }))
  }

  put = (key: string, bytes: Uint8Array) => this.store.put(key, [bytes])
  dropCommits = () => this.store.delete([0, 1].map(version => deltaCommitKey(location, version)))
  names = async () => (await this.store.list(`${log}/0`)).map(({ key }) => key.slice(log.length + 20))

  async load(): Promise<{ table: DeltaTable; upkeep: TableUpkeep }> {
    const table = new DeltaTable(this.store, this.env, location, { checkpoints: engine })
    await table.load()
    return { table, upkeep: new TableUpkeep(this.store, this.env, table, engine) }
  }

  /** All five files are read, and are in the checkpoint that Bayou writes then. */
  async assertWhole(): Promise<void> {
    const { table, upkeep } = await this.load()
    assert.equal(table.snapshot.fileCount, 5)
    assert.equal((await upkeep.checkpoint()).kind, 'written')
    const { table: later } = await this.load()
    assert.deepEqual([later.checkpoint.version, later.snapshot.fileCount], [2, 5])
  }
}

function scenario(name: string, body: (world: World) => Promise<void>): void {
  test(name, () => {
    const world = new World()
    return world.env.run(
      world.create().then(() => body(world)),
      1000 * day,
    )
  })
}

for (const twin of [null, 'json', 'parquet'] as const) {
  scenario(`a v2 checkpoint under the classic name keeps its sidecars; twin: ${twin}`, async world => {
    await world.put(checkpointKey(location, 1), v2Top('parquet', 1, sidecars))
    if (twin !== null) await world.put(uuidKey(twin), v2Top(twin, 1, sidecars))
    await world.dropCommits()
    await world.assertWhole()
  })
}

scenario('a twin that appears after the load is read with its sidecars', async world => {
  await world.put(uuidKey('json'), v2Top('json', 1, sidecars))
  const { upkeep } = await world.load()
  await world.put(checkpointKey(location, 1), v2Top('parquet', 1, sidecars))
  await world.dropCommits()
  assert.equal((await upkeep.checkpoint()).kind, 'written')
  assert.equal((await world.load()).table.snapshot.fileCount, 5)
})

const flawed = {
  'lacks a sidecar': () => v2Top('parquet', 1, ['a.parquet', 'gone.parquet']),
  'is of another version': () => v2Top('parquet', 0, ['a.parquet']),
  'has a sidecar that names sidecars': () => v2Top('parquet', 1, ['a.parquet', 'nested.parquet']),
  'names a file outside of the sidecars': () => v2Top('parquet', 1, ['..%2Fa.parquet']),
}
for (const [flaw, bytes] of Object.entries(flawed)) {
  for (const instead of ['its twin', 'the commits']) {
    scenario(`a checkpoint that ${flaw} gives way to ${instead}`, async world => {
      await world.put(`${log}/_sidecars/nested.parquet`, v2Top('parquet', 1, ['b.parquet']))
      await world.put(checkpointKey(location, 1), bytes())
      if (instead === 'its twin') await world.put(uuidKey('json'), v2Top('json', 1, sidecars)).then(world.dropCommits)
      await world.assertWhole()
    })
  }
}

for (const format of ['json', 'parquet'] as const) {
  scenario(`a checkpoint in ${format} with unknown actions is read, but is no base`, async world => {
    await world.put(uuidKey(format), v2Top(format, 1, sidecars, [{ domainMetadata: { domain: 'x' } }]))
    await world.dropCommits()
    const { table, upkeep } = await world.load()
    assert.equal(table.snapshot.fileCount, 5)
    await assert.rejects(upkeep.checkpoint(), { kind: 'unsupported', message: /domainMetadata/ })
    assert.equal(await world.store.head(checkpointKey(location, 2)), null)
  })
}

scenario('a checkpoint without its sidecar is replaced if ours has the same version', async world => {
  await world.put(checkpointKey(location, 2), v2Top('parquet', 2, ['gone.parquet']))
  await world.assertWhole()
})

scenario('with checkpointProtection, commits go on and the protected log is deleted only as a whole', async world => {
  const protocol = { minReaderVersion: 1, minWriterVersion: 7, writerFeatures: ['checkpointProtection', 'inCommitTimestamp'] }
  const metadata = { ...head.metadata, configuration: { 'delta.requireCheckpointProtectionBeforeVersion': '4' } }
  await world.put(checkpointKey(location, 1), v2Top('parquet', 1, sidecars))
  await world.put(checkpointKey(location, 2), classic({ adds }))
  await foreign(world.store, 3, { protocol, metadata })
  const { table, upkeep } = await world.load()
  assert.equal((await upkeep.checkpoint()).kind, 'current')
  await world.env.clock.sleep(20 * day)
  const change = { commitId: 'c', operation: 'WRITE', adds: [], removes: [], txns: [{ appId: 'a', from: null, to: 1 }] } as const
  assert.deepEqual(await table.commit(change), { kind: 'committed', version: 4 })
  assert.equal((await upkeep.checkpoint()).kind, 'written')
  await world.env.clock.sleep(20 * day)
  assert.equal((await upkeep.cleanLog()).deleted, 0)
  await world.env.clock.sleep(20 * day)
  assert.equal((await upkeep.cleanLog()).deleted, 6)
  assert.deepEqual(await world.names(), ['4.checkpoint.parquet', '4.json'])
})

test('statistics as columns are passed on only as far as JSON states them exactly', async () => {
  const types = {
    big: new Int64(),
    at: new TimestampMicrosecond('UTC'),
    local: new TimestampMicrosecond(),
    on: new DateDay(),
    price: new Decimal(2, 9),
  }
  const values = new Struct(Object.entries(types).map(([name, type]) => new Field(name, type, true)))
  const stats = new Struct([new Field('maxValues', values, true)])
  const type = new Struct([
    new Field('path', new Utf8(), true),
    new Field('size', new Int64(), true),
    new Field('stats_parsed', stats, true),
  ])
  const maxValues = { big: 2n ** 53n + 1n, at: day + 5, local: day, on: new Date(day), price: Uint32Array.of(5, 0, 0, 0) }
  const ipc = tableToIPC(new Table({ add: vectorFromArray([{ path: 'x', size: 5n, stats_parsed: { maxValues } }], type) }), 'stream')
  const read = await engine.run({ kind: 'read', parquet: writeTable(ipc, 'none', 100) })
  assert.ok(read.kind === 'read')
  assert.equal(
    parseCommit(unpacked(read.pieces[0]!), 'test').adds[0]!.stats,
    '{"maxValues":{"at":"1970-01-02T00:00:00.005Z","on":"1970-01-02"}}',
  )
})

test('versions of transactions beyond 2^53 pass through checkpoints exactly', async () => {
  const versions = [1_797_529_755_001_000_001n, 2n ** 63n - 1n]
  const lines = Buffer.from(versions.map((version, i) => `{"txn":{"appId":"${i}","version":${version}}}`).join('\n'))
  let parquet = classic({})
  for (const commits of [[lines], []]) {
    const built = await engine.run({ kind: 'build', log: { parts: [{ format: 'parquet', bytes: parquet }], commits }, removedSinceMs: 0 })
    assert.ok(built.kind === 'built')
    parquet = built.parquet
  }
  const txns = [...tableFromIPC(readTable(parquet)).getChild('txn')!].filter(txn => txn !== null)
  assert.deepEqual(
    txns.map(txn => txn.version),
    versions,
  )
})
