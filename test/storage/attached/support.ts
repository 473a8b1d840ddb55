/** Tables of another program in a store in memory, and the brokers that have attached them. */
import assert from 'node:assert/strict'
import { AttachedTable } from '../../../storage/attached/attached-table.ts'
import type { AttachedTableDependencies } from '../../../storage/attached/attached-table.ts'
import type { AttachedReadsDependencies } from '../../../storage/attached/attached-reads.ts'
import type { AttachConfig } from '../../../storage/attached/source-schema.ts'
import type { AddFile, Commit } from '../../../storage/delta/actions.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import type { Env } from '../../../storage/env.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { rangeReaderOf, readFooter } from '../../../storage/parquet/byte-source.ts'
import { absentKeys } from '../../../storage/parquet/foreign/deleted-keys.ts'
import { matchRows } from '../../../storage/parquet/foreign/match-rows.ts'
import { newestTime, rowsAsRecords } from '../../../storage/parquet/foreign/rows-as-records.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'

export const source = 'lake/clicks'
export const topic = { id: 'q83vEjRWeJCrze8SNFZ4kA', name: 'clicks', location: 'attached/clicks.q83vEjRWeJCrze8SNFZ4kA' }
const everything: AttachConfig = { key: null, value: null, timestamp: null, fromVersion: null }

/** Without dynamic imports, for which a simulated clock does not wait. */
export const parquet: AttachedReadsDependencies['parquet'] = {
  countRows: async ({ file }) => (await readFooter(rangeReaderOf(file))).rows,
  matchRows: request => matchRows(request.files.map(rangeReaderOf), request),
  absentKeys: request => absentKeys(request.files.map(rangeReaderOf), request),
  newestTime: request => newestTime(rangeReaderOf(request.file), request),
  rowsAsRecords: request => rowsAsRecords(request.files.map(rangeReaderOf), request),
}

export function attachedTable(
  store: ObjectStore,
  env: Env,
  config: Partial<AttachConfig> = {},
  more: Partial<AttachedTableDependencies> = {},
): AttachedTable {
  const deps = {
    env,
    store,
    parquet,
    matchRowsMax: 1000,
    checkpoints: new InlineCheckpointEngine(),
    openSource: async () => ({ store, location: source }),
    config: { ...everything, ...config },
    isReadOnly: false,
    warn: () => undefined,
    acceptedVersion: (): number => acceptedVersions.get(table) ?? -1,
    ...more,
  }
  const table: AttachedTable = new AttachedTable(deps, topic)
  return table
}

const acceptedVersions = new WeakMap<AttachedTable, number>()

/** Asserts that the topic has stopped before a change that it cannot compare, and follows its advice. */
export async function acceptStop(table: AttachedTable): Promise<void> {
  await assert.rejects(table.poll(), ({ message }: Error) => {
    acceptedVersions.set(table, Number(/has stopped.*bayou\.attach\.accept\.version=(\d+)$/.exec(message)![1]))
    return true
  })
}

export function fileOf(name: string, rows: number): AddFile {
  return {
    path: `${name}.parquet`,
    partitionValues: {},
    size: 100,
    modificationTime: 1,
    dataChange: true,
    stats: JSON.stringify({ numRecords: rows }),
  }
}

/** The program that owns the table. */
export class Writer {
  readonly #store: ObjectStore
  #version = 0

  constructor(store: ObjectStore) {
    this.#store = store
  }

  async create(): Promise<void> {
    const schemaString = JSON.stringify({ type: 'struct', fields: [{ name: 'id', type: 'long', nullable: true, metadata: {} }] })
    await this.commit({
      protocol: { minReaderVersion: 1, minWriterVersion: 2 },
      metadata: { id: 'a', format: { provider: 'parquet', options: {} }, schemaString, partitionColumns: [], configuration: {} },
    })
  }

  async commit(commit: Partial<Commit>, operation = 'WRITE'): Promise<void> {
    const body = encodeCommit({ commitInfo: { timestamp: 1, operation, engineInfo: 'somebody/1' }, ...commit })
    const { kind } = await this.#store.putIfAbsent(deltaCommitKey(source, this.#version++), [body])
    if (kind !== 'created') throw new Error(`version ${this.#version - 1}: ${kind}`)
  }
}
