/** A topic whose table has as many files as a case needs. They exist only in its log. */
import { realEnv } from '../../src/runtime/real-env.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../../test/support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { encodeStats } from '../../storage/delta/stats.ts'
import { withValueFields } from '../../storage/delta/value-columns.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { ColumnStats } from '../../storage/parquet/format/column-stats.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { TopicClient } from '../../test/readers/support.ts'
import type { Target } from '../target.ts'
import type { CaseContext } from './case.ts'
import { load } from './parts.ts'

const FILES_IN_COMMIT = 1000
/** A merge would look for the files. */
const unmerged = ['--table-compaction-enable', 'false']

/** `files` is a multiple of a thousand. Each has statistics of so many typed `columns`. */
export async function startWithFiles(
  context: CaseContext,
  topic: string,
  files: number,
  args: readonly string[] = [],
  columns = 0,
): Promise<Target> {
  const first = await context.start({ args: unmerged })
  await load(context, first, 'create', { topic })
  const writer = await TopicClient.connect(first)
  for (let sent = 0; sent < files; sent += FILES_IN_COMMIT) await send(writer, topic, FILES_IN_COMMIT)
  writer.close()
  await first.stop()
  const store = await context.store.open(first.store)
  await splitFiles(store, topic, files, columns)
  await store.close()
  return await context.start({ args: [...unmerged, ...args], url: first.store })
}

export async function send(client: TopicClient, topic: string, length: number): Promise<void> {
  await client.produce(
    topic,
    0,
    Array.from({ length }, () => ({ timestamp: Date.now(), key: null, value: Buffer.from('x') })),
  )
}

/** Replaces the files of the table by one for each record, in commits like those of a broker. */
async function splitFiles(store: ObjectStore, topic: string, files: number, columns: number): Promise<void> {
  const location = `topics/${topic}`
  const { snapshot } = await loadTable(store, realEnv.clock, location, new InlineCheckpointEngine())
  const now = Date.now()
  const fields = Array.from({ length: columns }, (_, n) => ({ name: `column${n}`, type: n % 2 === 0 ? 'long' : 'string' }) as const)
  const metadata = columns === 0 ? null : withValueFields(snapshot.metadata, fields)
  const removes = Array.from(snapshot.allFiles(), ({ path }) => ({ path, dataChange: false, deletionTimestamp: now }))
  for (let first = 0, version = snapshot.version + 1; first < files; first += FILES_IN_COMMIT, version++) {
    const adds = Array.from({ length: FILES_IN_COMMIT }, (_, at) => {
      const offset = first + at
      const times = { minTimestampMs: now, maxTimestampMs: now }
      const stats = encodeStats({
        numRecords: 1,
        minOffset: offset,
        maxOffset: offset,
        partitions: { min: 0, max: 0 },
        ...times,
        columns: statsOf(fields, offset),
      })
      const path = `data/${realEnv.uuid()}.parquet`
      return { path, partitionValues: {}, size: 1000, modificationTime: now - files + offset, dataChange: false, stats }
    })
    const commitInfo = { operation: 'OPTIMIZE', bayouCommitId: realEnv.uuid() }
    await store.put(deltaCommitKey(location, version), [
      encodeCommit({ commitInfo, adds, ...(first === 0 && { removes, ...(metadata && { metadata }) }) }),
    ])
  }
}

function statsOf(fields: readonly { readonly name: string; readonly type: 'long' | 'string' }[], file: number): ColumnStats[] {
  return fields.map(({ name, type }) => {
    const [min, max] = [BigInt(file) * 1000n, BigInt(file) * 1000n + 999n]
    return { path: [name], type, nulls: 0, bounds: type === 'long' ? { min, max } : { min: `customer-${min}`, max: `customer-${max}` } }
  })
}
