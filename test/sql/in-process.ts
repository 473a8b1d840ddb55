/** A job whose DuckDB is in this process, and Delta tables in memory for it. */
import { tmpdir } from 'node:os'
import type { TestContext } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { Database } from '../../src/sql/child/database.ts'
import { Job } from '../../src/sql/job.ts'
import { tableOf } from '../../src/sql/tables.ts'
import type { Table } from '../../src/sql/tables.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { stateOf } from '../../storage/delta/table-state.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { DeltaField, DeltaType } from '../../storage/parquet/foreign/json-text.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { deletionVectorKey } from '../../storage/delta/deletion-vector.ts'
import { deletionVectorFile, deletionVectorOf } from '../storage/delta/support.ts'
import { commitOf, tempFolder } from './support.ts'

export const field = (name: string, type: string | DeltaType, physicalName = name): DeltaField => ({
  name,
  physicalName,
  type: typeof type === 'string' ? { kind: 'primitive', name: type } : type,
})
export const struct = (...fields: DeltaField[]): DeltaType => ({ kind: 'struct', fields })

export async function jobInProcess(t: TestContext, scanBytesMax = Infinity): Promise<Job> {
  const folder = tempFolder()
  process.chdir(folder)
  t.after(() => process.chdir(tmpdir()))
  let selecting, failure
  const database = await Database.open(
    { memoryBytes: 2 ** 30, spillBytes: 0 },
    async rows => void selecting.rows.push(rows),
    ask => selecting.supply(ask).catch((error: unknown) => Promise.reject((failure = error))),
  )
  const call = (name, input, more) => {
    ;[selecting, failure] = [more, undefined]
    return database.answer(structuredClone({ name, input })).catch((error: unknown) => Promise.reject(failure ?? error))
  }
  return new Job({ folder, child: { call }, signal: new AbortController().signal, scanBytesMax })
}

export interface Add {
  readonly parquet: Uint8Array
  readonly path?: string
  readonly partitionValues?: Record<string, string | null>
  readonly stats?: string
  readonly deleted?: readonly number[]
}

/** The schema in its log is empty: only `fields` count. */
export async function tableWith(fields: readonly DeltaField[], adds: readonly Add[], partitionColumns: string[] = []): Promise<Table> {
  const [store, location] = [new MemoryStore(), 'lake/t']
  const metaData = {
    id: 't',
    format: { provider: 'parquet', options: {} },
    schemaString: '{"type":"struct","fields":[]}',
    partitionColumns,
    configuration: {},
  }
  const actions: object[] = [{ protocol: { minReaderVersion: 1, minWriterVersion: 2 } }, { metaData }]
  for (const [index, { parquet, deleted, ...more }] of adds.entries()) {
    const path = more.path ?? `${index}.parquet`
    await store.put(`${location}/${path}`, [parquet])
    const add = { path, size: parquet.length, partitionValues: {}, modificationTime: index, dataChange: true, ...more }
    actions.push({ add })
    if (deleted === undefined) continue
    const vector = deletionVectorOf([...deleted])
    const pathOrInlineDv = `${index}ab^-aqEH.-t@S}K{vb[*k^`
    add.deletionVector = { storageType: 'u', pathOrInlineDv, offset: 1, sizeInBytes: vector.length, cardinality: deleted.length }
    await store.put(deletionVectorKey(location, add.deletionVector)!, [deletionVectorFile(vector)])
  }
  await store.put(deltaCommitKey(location, 0), commitOf(...actions))
  const log = { checkpoints: new InlineCheckpointEngine(), clock: realEnv.clock }
  const { snapshot } = await loadTable(store, log.clock, location, log.checkpoints)
  return { ...tableOf({ store, location, log }, stateOf({ location, snapshot })), fields }
}
