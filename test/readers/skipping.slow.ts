/** Readers that skip files and row groups by our statistics find the rows that they find without them. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { creation } from '../../storage/delta/schema.ts'
import { Snapshot } from '../../storage/delta/snapshot.ts'
import { stateOf } from '../../storage/delta/table-state.ts'
import { addOfFile } from '../../storage/flush/file-stats.ts'
import { IcebergTables } from '../../storage/iceberg/iceberg-tables.ts'
import { bodyBytes } from '../../storage/objects/keys.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { footerOf } from '../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import type { WrittenFile } from '../../storage/parquet/topic-file-writer.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { sharedLayout } from '../../storage/table-layout.ts'
import { edgeColumns, edgeFields, edgeFile } from '../storage/parquet/edge-values.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { seededRandom, testEnv } from '../support/env.ts'
import { firstSeed } from '../support/seeds.ts'

const [topicId, location] = ['AAAAAAAAAAAAAAAAAAAAAQ', 'topics/t']
const seed = firstSeed
const largeRows = 10_000
const filters = Number(process.env['BAYOU_FILTERS'] ?? 3 * edgeColumns.length)

test('generated filters find the same rows with and without skipping', { skip: noDeltaReaders }, async t => {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-skipping-'))
  t.after(() => rm(folder, { recursive: true }))
  const [env, parquet, random] = [testEnv(), new InlineParquet(), seededRandom(seed)]
  const store = await openStore(folder, env)
  const small = Array.from({ length: 10 }, (_, n) => edgeFile(random, n * 4, 1 + (n % 4)))
  const files = small.map(({ written }) => written)
  const inputs = files.splice(-2).map(file => Buffer.concat(file.parquet!))
  files.push(...(await parquet.mergeShared({ files: inputs, blockPartitions: Infinity, compression: 'zstd', fieldIds: true })))
  // These merges keep the row groups. Those of the last one are so large that it compresses their pages again.
  const kept = Array.from({ length: 4 }, (_, n) => edgeFile(random, 40 + n * 4, 4))
  const large = edgeFile(random, 100, largeRows, largeRows)
  const merge = async (sources: WrittenFile[], rowGroupRows: number): Promise<WrittenFile> => {
    const layout = { compression: 'zstd', fieldIds: true, partitionColumn: 0, rowGroupRows } as const
    return await parquet.mergeByOffset({ files: sources.map(file => Buffer.concat(file.parquet!)), ...layout })
  }
  const [first, ...later] = kept.map(({ written }) => written)
  const merged = [await merge([await merge(later, 4), first], 4), await merge([large.written], 2 * largeRows)]
  assert.equal(footerOf(Buffer.concat(merged[0].parquet!)).rowGroups.length, 8)
  files.push(...merged)
  const adds = []
  for (const file of files) {
    const path = sharedLayout.dataFilePath(0, file.minOffset, env.uuid())
    await store.put(`${location}/${path}`, file.parquet!)
    adds.push(addOfFile(path, {}, bodyBytes(file.parquet!), 1, file))
  }
  const commit = creation({ topicId, extraFields: edgeFields }, 'created', 1, adds)
  await store.put(deltaCommitKey(location, 0), [encodeCommit(commit)])
  const snapshot = new Snapshot()
  snapshot.apply(0, commit)
  const observer = { published: () => undefined, cleanUpFailed: () => assert.fail('no clean-up') }
  const tables = new IcebergTables({
    store,
    env,
    parquet,
    checkpoints: new InlineCheckpointEngine(),
    storeUrl: folder,
    retentionMs: 0,
    ...observer,
  })
  const { url } = await tables.load({ topicId, location, read: async () => stateOf({ location, snapshot }) })
  await tables.close()
  await store.close()

  const args = [fileURLToPath(new URL('skipping.py', import.meta.url)), join(folder, location), url, String(seed), String(filters)]
  const { stdout } = await promisify(execFile)(process.env['BAYOU_PYTHON']!, args)
  const { counts, ...found } = JSON.parse(stdout)
  assert.deepEqual(found, { differences: [], files: { 'delta-rs': 1, PyIceberg: 1 } })
  for (const [at, [path]] of edgeColumns.entries()) {
    const values = [...small, ...kept, large].flatMap(file => file.values[at])
    assert.equal(counts[path.join('.')], values.filter(value => value !== null).length, path.join('.'))
  }
})
