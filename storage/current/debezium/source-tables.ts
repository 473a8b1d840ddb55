/**
 * The tables of a database whose changes share a topic: partitions, shards, or one table under several names. A row is a key in a table
 * (docs/internals/adr/0025-current-state.md). A `Moment` says when and where a change was made, in the topic and
 * in the database's log. A *snapshot* here is Debezium's read of the existing rows of a table.
 */
import { connectors } from './connectors.ts'
import { IS_STREAMED, TIMESTAMP, compare, compareInTopic, revived, tableOf } from './moments.ts'
import type { Moment } from './moments.ts'
import type { TableName } from './origins.ts'
import { withReread } from './snapshots.ts'
import type { Rereads, Sample, SnapshotStart } from './snapshots.ts'
import { removes, truncatesOf } from './truncates.ts'
import type { Truncate } from './truncates.ts'

export interface SourceFacts {
  /** The truncates that later changes may need, newest last: per table and partition, the last truncate and the last repeated one. */
  readonly truncates: readonly Moment[]
  /** Absent if release 0.3.0 made all upserts. Changes that name no table belong to the entry with id 0. */
  readonly tables?: readonly SourceTable[] | undefined
  /** Whether there are more than `TABLES_MAX` tables. Keys and truncates of the unlisted tables are still told apart. */
  readonly hasMoreTables?: boolean | undefined
  /** The newest snapshot of any table. It applies to rows that name no table. */
  readonly snapshot?: SnapshotStart | undefined
  /** Whether `SourceTable.lacksKeys` holds for any table. */
  readonly lacksKeys?: boolean | undefined
}

export interface SourceTable extends TableName {
  readonly first: Moment
  /**
   * The moment of the table's last change. It advances only when it passes the `first` of another table, so that the facts change rarely.
   */
  readonly last: Moment
  /** Checksums of the schemas, or schema ids, that the table's keys have had; 0 stands for keys with neither. */
  readonly keySchemas: readonly number[]
  /** The newest snapshot. */
  readonly snapshot?: SnapshotStart | undefined
  readonly rereads?: Rereads | undefined
  /** Changes without a key have come since the last truncate or snapshot with keys. */
  readonly lacksKeys?: boolean | undefined
  readonly successor?: Successor | undefined
  /** Whether the table's keys contain its name, as added by `ByLogicalTableRouter`. A rename then changes all keys. */
  readonly isInKeys?: boolean | undefined
  /**
   * Only with `isInKeys`: the time of an update or delete that was the first message of its key, although the table began without a
   * snapshot.
   */
  readonly orphanMs?: number | undefined
  /** The time of the last tombstone that came without a delete, and has removed a row of this table and one of another. */
  readonly sharedTombstoneMs?: number | undefined
  /**
   * Checksums of one row of the newest snapshot, which reveal a table that was read twice. Only for connectors whose snapshots read a
   * partitioned table as well as its partitions.
   */
  readonly sample?: Sample | undefined
  /** Whether the table has had a change from the log since `sample`. */
  readonly isStreamed?: boolean | undefined
  /** The id of a table in which a snapshot has read the same row. */
  readonly sharesRowWith?: number | undefined
}

/** Another table whose first message for some key arrived while this table had a row with that key. */
export interface Successor {
  readonly id: number
  /** `change`: the message was an update or a delete, so the row must have existed. `read`: it was a row of another snapshot. */
  readonly by: 'change' | 'read'
  /** The timestamp of that message. */
  readonly timestampMs: number
}

export const TABLES_MAX = 1000

/** Restores the moments of tables parsed from JSON, which has null for NaN. */
export function revivedTables(tables: SourceFacts['tables']): SourceFacts['tables'] {
  return tables?.map(table => ({ ...table, first: revived(table.first), last: revived(table.last) }))
}

/** Whether all changes of `a` precede those of `b`. */
export function isBefore(a: SourceTable, b: SourceTable): boolean {
  return (a.name[0] === b.name[0] ? compare : compareInTopic)(a.last, b.first) <= 0
}

/** Whether the topic has had the changes of several tables. */
export function isRouted({ tables = [] }: Pick<SourceFacts, 'tables'>): boolean {
  return tables.filter(({ id }) => id !== 0).length > 1
}

export class SourceTables {
  readonly isRouted: boolean
  readonly #facts: SourceFacts
  readonly #tables: Map<number, SourceTable>
  /** Maps the id of a renamed table to the id of its next name. */
  readonly #renamed = new Map<number, number>()
  /** Keyed by `idOf`. */
  #truncates: ReadonlyMap<number, readonly Truncate[]> | undefined
  #byKeySchema: ReadonlyMap<number, readonly { readonly id: number }[]> | undefined

  constructor(facts: SourceFacts) {
    this.#facts = facts
    this.isRouted = isRouted(facts)
    this.#tables = new Map(facts.tables?.map(table => [table.id, table]))
    for (const table of this.#tables.values()) this.#noteRename(table)
    if (this.isRouted) this.#noteSpellings()
  }

  /** All tables, including what the `note…` methods have added. */
  get all(): SourceTable[] {
    return [...this.#tables.values()]
  }

  /** The number of renames. */
  get renames(): number {
    return this.#renamed.size
  }

  get(id: number): SourceTable | undefined {
    return this.#tables.get(id)
  }

  /** The id that a table has under its newest name. */
  idOf(id: number): number {
    let newest = id
    while (this.#renamed.has(newest)) newest = this.#renamed.get(newest)!
    return newest
  }

  /** The ids of all names of a table. */
  idsOf(id: number): number[] {
    return [this.idOf(id), ...this.#renamed.keys().filter(earlier => this.idOf(earlier) === this.idOf(id))]
  }

  /** Keyed by `idOf`. Truncates under id 0 remove the rows of all tables. */
  get truncates(): ReadonlyMap<number, readonly Truncate[]> {
    if (this.#truncates !== undefined) return this.#truncates
    const byTable = Map.groupBy(this.#facts.truncates, truncate => this.idOf(tableOf(truncate)))
    return (this.#truncates = new Map(Array.from(byTable, ([id, moments]) => [id, truncatesOf(moments)])))
  }

  /**
   * Whether a truncate removes `change`. A change that names no table matches any table. With `sent`, only truncates sent before it count.
   */
  isTruncated(change: Moment, sent?: Moment): boolean {
    const { truncates } = this
    if (truncates.size === 0) return false
    const id = this.idOf(tableOf(change))
    const lists = id === 0 ? [...truncates.values()] : [truncates.get(id), truncates.get(0)]
    return lists.some(list =>
      list?.some(truncate => removes(truncate, change) && (sent === undefined || compareInTopic(truncate.moment, sent) < 0)),
    )
  }

  /** Finds a tombstone's table by the schema of its key. Returns NaN if several tables are possible, and -1 if no known table matches. */
  tableOfTombstone(keySchema: number): number {
    if (!this.isRouted || this.#facts.hasMoreTables === true) return Number.NaN
    const pairs = (): { id: number; schema: number }[] =>
      this.all.flatMap(({ id, keySchemas }) => keySchemas.map(schema => ({ id, schema })))
    const found = (this.#byKeySchema ??= Map.groupBy(pairs(), ({ schema }) => schema)).get(keySchema) ?? []
    return found.length === 0 ? -1 : found.length === 1 ? found[0]!.id || Number.NaN : Number.NaN
  }

  /**
   * Notes that the table of `change` may be the successor of the table of `row`. `change` is the first change of its key in its table, and
   * is no insert. `row` has the same key in another table.
   */
  noteSuccessor(row: Moment, change: Moment): void {
    const [from, to] = [row, change].map(moment => this.#tables.get(tableOf(moment)))
    if (from === undefined || to === undefined) return
    const newest = [from, to].map(({ id }) => this.#tables.get(this.idOf(id))!) as [SourceTable, SourceTable]
    const by = change[IS_STREAMED] === 1 ? 'change' : 'read'
    const isRename = by === 'change' && isBefore(from, to)
    // Different keys can reveal the successive names of a table in any order.
    const [table, next] = !isRename ? [newest[0], to] : isBefore(...newest) ? newest : [newest[1], newest[0]]
    if (newest[0] === newest[1] || table.successor?.by === 'change') return
    const isInOneSnapshot = to.snapshot !== undefined && to.snapshot.position === from.snapshot?.position
    // A table that began with a snapshot has had its own rows. Compaction may have dropped their first messages.
    if (by === 'change' ? to.first[IS_STREAMED] === 0 : isInOneSnapshot || table.successor !== undefined || !isBefore(table, next)) return
    this.#tables.set(table.id, { ...table, successor: { id: next.id, by, timestampMs: change[TIMESTAMP]! } })
    this.#noteRename(this.#tables.get(table.id)!)
  }

  /** Notes that an update or delete was the first message of its key. */
  noteOrphan(id: number, orphanMs: number): void {
    const table = this.#tables.get(id)
    if (table?.isInKeys === true && table.first[IS_STREAMED] === 1 && table.orphanMs === undefined)
      this.#tables.set(id, { ...table, orphanMs })
  }

  noteSharedTombstone(id: number, timestampMs: number): void {
    const table = this.#tables.get(id)
    if (table !== undefined) this.#tables.set(id, { ...table, sharedTombstoneMs: Math.max(timestampMs, table.sharedTombstoneMs ?? 0) })
  }

  noteReread(id: number, reread: Rereads): void {
    const table = this.#tables.get(id)
    if (table !== undefined) this.#tables.set(id, { ...table, rereads: withReread(table.rereads, reread) })
  }

  /** Treats a name that only truncates have used as another spelling of a table whose name differs only in case. */
  #noteSpellings(): void {
    const tables = this.all.filter(({ connector }) => connectors.get(connector)?.mayIgnoreCase)
    for (const same of Map.groupBy(tables, ({ name }) => name.join('\0').toLowerCase()).values()) {
      const [filled, ...others] = same.filter(({ keySchemas }) => keySchemas.length > 0)
      for (const table of filled === undefined || others.length > 0 ? [] : same)
        if (table !== filled && this.idOf(filled!.id) !== table.id) this.#renamed.set(table.id, filled!.id)
    }
  }

  #noteRename(table: SourceTable): void {
    const next = table.successor?.by === 'change' ? this.#tables.get(table.successor.id) : undefined
    if (next === undefined || !isBefore(table, next) || this.idOf(next.id) === table.id) return
    this.#renamed.set(table.id, next.id)
    this.#truncates = undefined
  }
}
