/**
 * Tells DuckDB the result of the fold (`storage/current/fold.ts`), which applies changes to the rows of a current-state table without
 * seeing their values. Each new row has the *rank* of its key among the sorted keys, its *moment* (the numbers that order changes), and the
 * *places* of its values (locators made of file and row number). A row *carries over* a column that it takes from another change.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Change } from '../../../../storage/current/change.ts'
import { asItIs } from '../../../../storage/current/fold.ts'
import type { Folded, Row } from '../../../../storage/current/fold.ts'
import type { DeltaField } from '../../../../storage/parquet/foreign/json-text.ts'
import { WIDTH } from '../../../../storage/current/debezium/moments.ts'
import { changedOf, flawsColumn, goneColumn, keyColumn, keysOf, momentColumns, namesOf, noteColumns } from '../../changes/columns.ts'
import { nullAs, placeColumn, rankColumn } from '../../changes/columns.ts'
import { identifier, typeText } from '../../sql-text.ts'
import { RowAppender } from './row-appender.ts'

/** Maximum number of deletes in the notes. `ForgottenDeletes` stands in for older ones. */
export const DELETES_MAX = 20_000

export class Plan {
  lines = 0
  /** The number of lines that are notes. */
  notes = 0
  /** Whether the values of the rows lie in the order of their keys. */
  isInOrder = true
  readonly #connection: DuckDBConnection
  readonly #id: string
  readonly #hasNotes: boolean
  readonly #rows: RowAppender
  readonly #carried: RowAppender
  /** The numbers of the columns that some row carries over. */
  readonly #columns = new Map<string, number>()
  #moves = 0
  #lastPlace = -1

  private constructor(connection: DuckDBConnection, id: string, hasNotes: boolean, [rows, carried]: readonly RowAppender[]) {
    this.#connection = connection
    this.#id = id
    this.#hasNotes = hasNotes
    this.#rows = rows!
    this.#carried = carried!
  }

  static async create(connection: DuckDBConnection, id: string, hasNotes: boolean): Promise<Plan> {
    const typed = (columns: readonly DeltaField[]) =>
      Object.fromEntries(columns.map(({ name, type }) => [name, typeText(type) === 'VARCHAR' ? 'VARCHAR' : 'DOUBLE'] as const))
    const columns = {
      [rankColumn]: 'INTEGER',
      place: 'DOUBLE',
      ...typed(momentColumns),
      flaws: 'VARCHAR',
      ...typed(hasNotes ? noteColumns : []),
    } as const
    return new Plan(connection, id, hasNotes, [
      await RowAppender.create(connection, `${id} plan`, columns),
      await RowAppender.create(connection, `${id} carried`, { line: 'INTEGER', number: 'INTEGER', place: 'DOUBLE' }),
    ])
  }

  /** Adds the result for the keys from the rank `first` on. */
  addFolded(first: number, { rows, deletes, waiting }: Folded): void {
    rows.forEach((own, key) => {
      if (own?.length === 0) this.#add(first + key, undefined, null)
      else if (own !== undefined) for (const row of own) this.#add(first + key, row.change, row)
    })
    if (!this.#hasNotes) return
    for (const { key, change, row } of deletes)
      if (row !== null && ++this.#moves <= DELETES_MAX) this.#add(first + key, change, row, 'moved')
      else this.#add(first + key, change, null, 'deleted')
    for (const { key, change } of waiting) this.addWaiting(first + key, change)
  }

  addWaiting(rank: number, change: Change): void {
    this.#add(rank, change, change.place < 0 ? null : asItIs(change), 'waiting')
  }

  /**
   * Adds a line to the plan. Without `change`, the key has no row any more. With a `state`, the line is a note: a delete or a waiting
   * change that is remembered between upserts.
   */
  #add(rank: number, change: Change | undefined, row: Row | null, state?: 'deleted' | 'moved' | 'waiting'): void {
    const rows = this.#rows
    rows.number(rank)
    rows.number(row?.change.place ?? -1)
    for (let at = 0; at < WIDTH; at++) rows.number(change?.moment[at] ?? 0)
    rows.text(row === null || row.flaws.length === 0 ? null : JSON.stringify(row.flaws))
    if (this.#hasNotes) {
      const mark =
        change?.origin === 'again' ? 'again' : change?.isInsert === true ? 'insert' : change?.isOfSnapshot === true ? 'snapshot' : null
      for (const text of [state, change?.kind, change?.link, mark]) rows.text(state === undefined ? null : (text ?? null))
      rows.number(change?.seenMs ?? 0)
    }
    for (const [column, from] of row?.carried ?? []) {
      if (!this.#columns.has(column)) this.#columns.set(column, this.#columns.size)
      this.#carried.number(this.lines)
      this.#carried.number(this.#columns.get(column)!)
      this.#carried.number(from.place)
    }
    this.lines++
    if (state !== undefined) this.notes++
    else if (row !== null) {
      this.isInOrder &&= row.change.place > this.#lastPlace
      this.#lastPlace = row.change.place
    }
  }

  /** Creates the table `changedOf(id)` from the plan. Each of `sources` selects a place and the columns. */
  async gather(columns: readonly DeltaField[], sources: readonly string[]): Promise<void> {
    this.#rows.close()
    this.#carried.close()
    const id = this.#id
    const [plan, carried, donors] = ['plan', 'carried', 'donors'].map(name => identifier(`${id} ${name}`))
    const pool = `(${[`SELECT 0::BIGINT AS ${placeColumn}, ${columns.map(nullAs).join(', ')} WHERE false`, ...sources].join(' UNION ALL ')})`
    const given = columns.filter(({ name }) => this.#columns.has(name))
    if (given.length > 0) {
      const isDonor = `${placeColumn} IN (SELECT place::BIGINT FROM ${carried})`
      await this.#connection.run(
        `CREATE OR REPLACE TABLE ${donors} AS SELECT ${placeColumn}, ${namesOf(given)} FROM ${pool} WHERE ${isDonor}`,
      )
    }
    const joins = given.map(({ name }) => {
      const number = this.#columns.get(name)!
      const values = `SELECT c.line, d.${identifier(name)} AS given FROM ${carried} c JOIN ${donors} d ON d.${placeColumn} = c.place::BIGINT`
      return `LEFT JOIN (${values} WHERE c.number = ${number}) c${number} ON c${number}.line = p.rowid`
    })
    const values = columns.map(({ name }) => {
      const [own, from] = [`v.${identifier(name)}`, `c${this.#columns.get(name)}`]
      return `${this.#columns.has(name) ? `CASE WHEN ${from}.line IS NULL THEN ${own} ELSE ${from}.given END` : own} AS ${identifier(name)}`
    })
    const list = [
      `p.${rankColumn}`,
      `p.place < 0 AS ${goneColumn}`,
      `k.${keyColumn.name}`,
      ...momentColumns.map(({ name, type }) => `nullif(p.${name}, 'NaN')::${typeText(type)} AS ${name}`),
      `p.flaws AS ${flawsColumn.name}`,
      ...(this.#hasNotes ? noteColumns.map(({ name }) => `p.${name}`) : []),
      ...values,
    ]
    // The hash table is built from the last side of a join. The values are far larger than the plan, and many of them may be superseded.
    const lines = `(${plan} p JOIN ${keysOf(id)} k ON k.${rankColumn} = p.${rankColumn})`
    const from = `${pool} v RIGHT JOIN ${lines} ON v.${placeColumn} = p.place::BIGINT`
    await this.#connection.run(`CREATE OR REPLACE TABLE ${changedOf(id)} AS SELECT ${list.join(', ')} FROM ${from} ${joins.join(' ')}`)
  }
}
