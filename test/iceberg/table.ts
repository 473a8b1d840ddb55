/** A Delta table in memory whose data files exist only in its log, and brokers that describe it for Iceberg. */
import assert from 'node:assert/strict'
import { encodeCommit } from '../../storage/delta/actions.ts'
import type { AddFile, Commit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { creation, topicFields } from '../../storage/delta/schema.ts'
import type { DeltaType } from '../../storage/delta/schema.ts'
import { Snapshot } from '../../storage/delta/snapshot.ts'
import { encodeStats } from '../../storage/delta/stats.ts'
import { stateOf } from '../../storage/delta/table-state.ts'
import { IcebergTables } from '../../storage/iceberg/iceberg-tables.ts'
import type { TableMetadata } from '../../storage/iceberg/metadata.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { sharedLayout } from '../../storage/table-layout.ts'
import { realClock, testEnv } from '../support/env.ts'

export const HOUR = 3_600_000
const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const location = 'topics/t'

export class Table {
  skippedMs = 0
  readonly clock = { ...realClock, now: () => Date.now() + this.skippedMs, monotonic: () => performance.now() + this.skippedMs }
  readonly store = new MemoryStore({ clock: this.clock })
  readonly snapshot = new Snapshot()
  /** Why its history has begun anew. */
  readonly ends: string[] = []
  #files = 0
  readonly #puts: Promise<unknown>[] = []

  constructor(layout = sharedLayout) {
    this.commit(creation({ topicId, layout }, 'created', 1))
  }

  broker(afterRead?: (version: number) => Promise<void>): { load(): Promise<TableMetadata>; close(): Promise<void> } {
    const tables = new IcebergTables({
      store: this.store,
      env: { ...testEnv(), clock: this.clock },
      checkpoints: new InlineCheckpointEngine(),
      parquet: { countRows: async () => 7 },
      storeUrl: 's3://bucket',
      retentionMs: HOUR,
      published: () => undefined,
      historyEnded: (_, reason) => this.ends.push(reason),
      cleanUpFailed: (_, error) => assert.fail(error as Error),
    })
    const read = async () => {
      const state = stateOf({ location, snapshot: this.snapshot })
      await Promise.all(this.#puts)
      await afterRead?.(state.version)
      return state
    }
    const source = { topicId, location, read }
    return { load: async () => (await tables.load(source)).metadata, close: () => tables.close() }
  }

  commit(commit: Partial<Commit>): void {
    const commitInfo = { timestamp: this.clock.now(), ...commit.commitInfo }
    const whole = { adds: [], removes: [], txns: [], sidecars: [], ...commit, commitInfo }
    this.snapshot.apply(this.snapshot.version + 1, whole)
    this.#puts.push(this.store.putIfAbsent(deltaCommitKey(location, this.snapshot.version), [encodeCommit(whole)]))
  }

  /** Files of one row each. */
  add(count = 1, fields: Partial<AddFile> = {}): void {
    const adds = Array.from({ length: count }, () => {
      const n = this.#files++
      const stats = encodeStats({ numRecords: 1, minOffset: n, maxOffset: n, partitions: { min: 0, max: 0 } })
      return { path: `data/${n}.parquet`, partitionValues: {}, size: 10, modificationTime: n, dataChange: true, stats, ...fields }
    })
    this.commit({ adds, commitInfo: { bayouCommitId: String(this.#files) } })
  }

  setColumns(columns: Record<string, DeltaType>): void {
    const fields = [...topicFields, ...Object.entries(columns).map(([name, type]) => ({ name, type, nullable: true, metadata: {} }))]
    this.commit({ metadata: { ...this.snapshot.metadata, schemaString: JSON.stringify({ type: 'struct', fields }) } })
  }

  async objects(): Promise<string[]> {
    return (await this.store.list(`${location}/_iceberg/`, { limit: 100_000 })).map(({ key }) => key)
  }
}
