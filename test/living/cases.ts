/** What test/living/main.ts runs: each operation of each writer on each kind of table. docs/COMPATIBILITY.md is generated from these lists. */

export type Writer = 'delta-rs' | 'DuckDB' | 'Spark'
export type Reader = Writer | 'Polars'
export type StreamReader = "Pathway's rule" | 'Spark readStream' | 'Spark change feed' | 'delta-rs change feed'

/** In the order of the first round, in which each one finds something to do. `own` and `attached`: what consumers must see. */
export const operations = [
  { name: 'append', own: 'new records', attached: 'new records' },
  { name: 'OPTIMIZE', own: 'no change', attached: 'no change' },
  { name: 'DELETE', own: 'gaps', attached: 'gaps, and tombstones' },
  { name: 'UPDATE', own: 'new values at the old offsets', attached: 'new records; gaps at the old offsets' },
  { name: 'Z-ORDER', own: 'no change', attached: 'no change' },
  { name: 'ADD COLUMN', own: 'no change', attached: 'no change' },
  { name: 'MERGE', own: 'as UPDATE and append', attached: 'as UPDATE and append' },
  { name: 'overwrite', own: 'as DELETE and append', attached: 'as DELETE and append' },
  { name: 'RESTORE', own: 'rows return at their old offsets; later ones become gaps', attached: 'as DELETE and append' },
  { name: 'VACUUM', own: 'no change', attached: 'no change' },
  { name: 'append with a new column', own: 'new records', attached: 'new records' },
  { name: 'frequent appends', own: 'new records', attached: 'new records' },
] as const

export type Operation = (typeof operations)[number]['name']

export type AppendVariant = 'append with a new column' | 'frequent appends'

/** These run only with `--all-cases`. */
export function isAppendVariant(operation: Operation): operation is AppendVariant {
  return operation === 'append with a new column' || operation === 'frequent appends'
}

export interface TableKind {
  readonly name: 'json' | 'bytes' | 'attached' | 'vectors'
  readonly title: string
  readonly isAttached: boolean
  readonly writers: readonly Writer[]
  /** Programs that query the table. Bayou does not write to attached tables, so they need none. */
  readonly readers: readonly Reader[]
  readonly streams: readonly StreamReader[]
}

export const writers: readonly Writer[] = ['delta-rs', 'DuckDB', 'Spark']

export const kinds: readonly TableKind[] = [
  {
    name: 'json',
    title: 'topic of JSON messages',
    isAttached: false,
    writers,
    readers: [...writers, 'Polars'],
    streams: ['Spark readStream', "Pathway's rule"],
  },
  {
    name: 'bytes',
    title: 'split topic of bytes, with change data feed',
    isAttached: false,
    writers: ['delta-rs', 'Spark'],
    readers: ['delta-rs', 'DuckDB', 'Polars'],
    streams: ['delta-rs change feed', 'Spark change feed', "Pathway's rule"],
  },
  { name: 'attached', title: 'attached table', isAttached: true, writers, readers: [], streams: [] },
  {
    name: 'vectors',
    title: 'attached table with deletion vectors and column mapping',
    isAttached: true,
    writers: ['Spark'],
    readers: [],
    streams: [],
  },
]

export interface Case {
  readonly kind: TableKind
  readonly writer: Writer
  readonly operation: Operation
}

/** DuckDB can only append to Delta tables. */
export const cases: readonly Case[] = kinds.flatMap(kind =>
  kind.writers.flatMap(writer =>
    operations
      .filter(({ name }) => writer !== 'DuckDB' || name === 'append' || isAppendVariant(name))
      .map(({ name }) => ({ kind, writer, operation: name })),
  ),
)

/** DuckDB cannot change a schema. Its case passes if it says so, and topic and table get none of its rows. */
export function isRefused(writer: Writer, operation: Operation): boolean {
  return writer === 'DuckDB' && operation === 'append with a new column'
}

/** A VACUUM without retention leaves no older version to read. */
export function streamsOf({ streams }: TableKind, operation: Operation, allReaders = false): readonly StreamReader[] {
  return operation === 'VACUUM' ? [] : streams.filter(reader => allReaders || operation !== 'ADD COLUMN' || reader !== 'Spark readStream')
}
