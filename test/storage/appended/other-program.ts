/** Another writer of a topic's table, with real Parquet files and the conflict rules of delta-rs 1.6.6. */
import { Binary, Int32, Int64, Table, tableFromIPC, tableToIPC, vectorFromArray } from 'apache-arrow'
import type { AddFile, Commit } from '../../../storage/delta/actions.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { isOwnCommit } from '../../../storage/delta/foreign-files.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { readCommit } from '../../../storage/delta/load.ts'
import { checkpointKey } from '../../../storage/delta/log-files.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { readTable, writeTable } from '../../../storage/parquet/parquet-library.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import type { SimEnv } from '../../simulation/sim-env.ts'

/** `id` is the value of the row. */
export interface Row {
  readonly id: string
  /** An UPDATE changes it. */
  readonly key?: string | null
  readonly partition?: number | null
  readonly offset?: number | null
}

export interface TableVersion {
  readonly commit: Commit
  readonly files: readonly AddFile[]
}

/** A job that has read the table and written its files. Resolves to its version, or to null after a conflict. */
export type Job = () => Promise<number | null>

export const location = 'topics/orders'

export class OtherProgram {
  readonly #env: SimEnv
  readonly #store: ObjectStore
  readonly #versions: TableVersion[] = []
  /** What a VACUUM has deleted, for the checker of old versions. */
  readonly #vacuumed = new Map<string, Uint8Array>()
  readonly #rows = new Map<string, Row[]>()

  constructor(env: SimEnv, store: ObjectStore) {
    this.#env = env
    this.#store = store
  }

  /** Reads each commit once, so it must not be called while one can still be replaced. */
  async versions(): Promise<TableVersion[]> {
    const versions = this.#versions
    for (;;) {
      const commit = await readCommit(this.#store, location, versions.length)
      if (commit === null) return [...versions]
      const named = [...commit.removes, ...commit.adds]
      versions.push({ commit, files: [...without(versions.at(-1)?.files ?? [], named), ...commit.adds] })
    }
  }

  /** The rows of some files; by default those of the table. */
  async rows(files?: readonly AddFile[]): Promise<Row[]> {
    const rows: Row[] = []
    for (const { path, partitionValues } of files ?? (await this.versions()).at(-1)!.files) {
      if (!this.#rows.has(path)) {
        const bytes = (await this.#store.get(`${location}/${path}`)) ?? this.#vacuumed.get(path)!
        this.#rows.set(path, decode(bytes, partitionValues['partition']))
      }
      rows.push(...this.#rows.get(path)!)
    }
    return rows
  }

  /** One line for each version, with the files that leave and the rows that come. */
  async history(): Promise<string[]> {
    const lines: string[] = []
    const nameOf = ({ path }: { readonly path: string }): string => path.slice(0, 9)
    for (const { commit } of await this.versions()) {
      const { operation, operationParameters } = commit.commitInfo!
      const words = [`v${lines.length}`, isOwnCommit(commit) ? 'our' : 'their', operation, operationParameters?.['version']]
      words.push(...commit.removes.map(remove => `-${nameOf(remove)}`))
      for (const add of commit.adds) {
        const rows = (await this.rows([add])).map(({ id, partition, offset }) => `${id.slice(0, 20)}@${partition}/${offset}`)
        words.push(`+${nameOf(add)}(${rows.join()})`)
      }
      lines.push(words.join(' '))
    }
    return lines
  }

  async write(rows: readonly Row[], dataChange = true): Promise<AddFile> {
    const offsets = rows.flatMap(({ offset }) => offset ?? [])
    const table = new Table({
      partition: vectorFromArray(
        rows.map(({ partition }) => partition ?? null),
        new Int32(),
      ),
      offset: vectorFromArray(
        rows.map(({ offset }) => (typeof offset === 'number' ? BigInt(offset) : null)),
        new Int64(),
      ),
      key: vectorFromArray(
        rows.map(({ key }) => (typeof key === 'string' ? Buffer.from(key) : null)),
        new Binary(),
      ),
      value: vectorFromArray(
        rows.map(({ id }) => Buffer.from(id)),
        new Binary(),
      ),
    })
    const bytes = writeTable(tableToIPC(table, 'stream'), 'snappy', 5)
    const path = `part-${this.#env.uuid()}.parquet`
    await this.#store.put(`${location}/${path}`, [bytes])
    const bounds = offsets.length === 0 ? {} : { minValues: { offset: Math.min(...offsets) }, maxValues: { offset: Math.max(...offsets) } }
    const stats = JSON.stringify({ numRecords: rows.length, ...bounds, nullCount: { offset: rows.length - offsets.length } })
    return { path, partitionValues: {}, size: bytes.length, modificationTime: Math.floor(this.#env.clock.now()), dataChange, stats }
  }

  async append(rows: readonly Row[], overrides: Partial<AddFile> = {}): Promise<number> {
    const job = await this.#job('WRITE', async () => ({ adds: [{ ...(await this.write(rows)), ...overrides }], removed: [] }))
    return (await job())!
  }

  optimize(): Promise<Job> {
    return this.#job('OPTIMIZE', async files => ({
      adds: files.length === 0 ? [] : [await this.write(await this.rows(files.toReversed()), false)],
      removed: files,
    }))
  }

  overwrite(rows: readonly Row[]): Promise<Job> {
    return this.#job('WRITE', async files => ({ adds: [await this.write(rows)], removed: files }))
  }

  deleteAll(): Promise<Job> {
    return this.#job('DELETE', async files => ({ adds: [], removed: files }))
  }

  /** DELETE, UPDATE or MERGE: gives a row another key, or deletes it (null), and inserts others into the same file. */
  merge(target: string, key: string | null, inserted: readonly Row[]): Promise<Job> {
    return this.#job('MERGE', async files => {
      const removed: AddFile[] = []
      for (const file of files) if ((await this.rows([file])).some(({ id }) => id === target)) removed.push(file)
      const changed = (await this.rows(removed)).flatMap(row => (row.id !== target ? [row] : key === null ? [] : [{ ...row, key }]))
      const rows = [...changed, ...inserted]
      return { adds: rows.length === 0 ? [] : [await this.write(rows)], removed }
    })
  }

  /** Without retention: deletes all data files that the table did not have when the job began. */
  async vacuum(): Promise<Job> {
    const { files } = (await this.versions()).at(-1)!
    const end = await this.#job('VACUUM END', async () => ({ adds: [], removed: [] }))
    return async () => {
      const stored = (await this.#store.list(`${location}/`, { limit: 100_000 })).map(({ key }) => key.slice(location.length + 1))
      for (const path of stored.filter(one => !one.startsWith('_') && !files.some(file => file.path === one))) {
        this.#vacuumed.set(path, (await this.#store.get(`${location}/${path}`))!)
        await this.#store.delete([`${location}/${path}`])
      }
      return await end()
    }
  }

  async addColumn(name: string): Promise<Job> {
    const old = (await this.versions()).findLast(({ commit }) => commit.metadata !== undefined)!.commit.metadata!
    const { fields } = JSON.parse(old.schemaString) as { fields: unknown[] }
    const schemaString = JSON.stringify({ type: 'struct', fields: [...fields, { name, type: 'long', nullable: true, metadata: {} }] })
    return await this.#job('ADD COLUMN', async () => ({ adds: [], removed: [], metadata: { ...old, schemaString } }))
  }

  async checkpoint(): Promise<void> {
    const commits = (await this.versions()).map(({ commit }) => encodeCommit(commit))
    const built = await this.#env.external(
      new InlineCheckpointEngine().run({ kind: 'build', log: { parts: [], commits }, removedSinceMs: 0 }),
    )
    if (built.kind === 'built') await this.#store.put(checkpointKey(location, commits.length - 1), [built.parquet])
  }

  async restore(version: number): Promise<Job> {
    const old = (await this.versions())[version]!.files
    const plan = async (files: readonly AddFile[]) => ({
      adds: without(old, files).map(add => ({ ...add, dataChange: true })),
      removed: without(files, old),
    })
    return await this.#job('RESTORE', plan, { version: String(version) })
  }

  async #job(
    operation: string,
    plan: (files: readonly AddFile[]) => Promise<Partial<Commit> & { readonly removed: readonly AddFile[] }>,
    operationParameters = {},
  ): Promise<Job> {
    const versions = await this.versions()
    const { removed, ...actions } = await plan(versions.at(-1)!.files)
    const removes = removed.map(({ path }) => ({ path, dataChange: operation !== 'OPTIMIZE' }))
    return async () => {
      const commitInfo = { operation, operationParameters, timestamp: Math.floor(this.#env.clock.now()) }
      for (let version = versions.length; ; version++) {
        const outcome = await this.#store.putIfAbsent(deltaCommitKey(location, version), [
          encodeCommit({ commitInfo, ...actions, removes }),
        ])
        if (outcome.kind === 'created') return version
        const winner = (await readCommit(this.#store, location, version))!
        // Only jobs with a predicate notice that rows were moved.
        const taken = winner.removes.filter(({ dataChange }) => dataChange || operation === 'MERGE')
        if (operation === 'RESTORE' || without(removed, taken).length < removed.length) return null
      }
    }
  }
}

function without(files: readonly AddFile[], others: readonly { readonly path: string }[]): AddFile[] {
  return files.filter(file => !others.some(({ path }) => path === file.path))
}

function decode(file: Uint8Array, partitionValue: string | null | undefined): Row[] {
  type Stored = { value: Uint8Array; key: Uint8Array | null; partition: number | null; offset: bigint | null }
  return (tableFromIPC(readTable(file)).toArray() as Stored[]).map(({ value, key, partition, offset }) => ({
    id: Buffer.from(value).toString(),
    key: key === null ? null : Buffer.from(key).toString(),
    partition: typeof partitionValue === 'string' ? Number(partitionValue) : partition,
    offset: offset === null ? null : Number(offset),
  }))
}
