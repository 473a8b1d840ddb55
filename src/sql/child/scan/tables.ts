/**
 * Runs SQL statements in the child process over *mounted* tables, which DuckDB sees as views, and has the broker fetch only the parts of
 * their files that each statement needs (ADR 23). The views are pointed at those parts within a transaction that is then rolled back.
 */
import { mkdirSync } from 'node:fs'
import type { DuckDBConnection } from '@duckdb/node-api'
import { dataPath, printedMessage } from '../../calls.ts'
import type { Calls, EarlyStop, MountedFile, MountedTable, Selected } from '../../calls.ts'
import { identifier } from '../../sql-text.ts'
import { duckdb } from '../duckdb.ts'
import { columnsOf, mount, readsMessages, showParts, showStandIn, standInOf, unreadColumnOf } from '../mount.ts'
import { always, despiteNulls } from './conditions.ts'
import type { Condition } from './conditions.ts'
import { LocalFiles } from './local-files.ts'
import type { Supply } from './local-files.ts'
import type { Messages } from './messages.ts'
import { scansOf } from './plan.ts'
import type { Scan } from './plan.ts'
import { Selection } from './selection.ts'
import type { Chosen, Need } from './selection.ts'

type Statement = Parameters<Calls['select']>[0]

interface Mounted {
  readonly table: MountedTable & { readonly files: MountedFile[] }
  readonly local: LocalFiles
  /**
   * The rows that the user's last statement *covered*: those that can match its filters, up to where its LIMIT was met. Statements with the
   * scope `covered` read only these.
   */
  cover?: Pick<Need, 'condition' | 'within'>
}

interface Reading {
  readonly mounted: Mounted
  readonly selection: Selection
  chosen?: Chosen
}

export class Tables {
  readonly #connection: DuckDBConnection
  readonly #supply: Supply
  readonly #mounted: Mounted[] = []
  /** Loaded by the first statement that needs it. */
  #messages: Messages | undefined

  constructor(connection: DuckDBConnection, supply: Supply) {
    this.#connection = connection
    this.#supply = supply
    connection.registerScalarFunction(
      duckdb.DuckDBScalarFunction.create({
        name: printedMessage,
        parameterTypes: [duckdb.VARCHAR, duckdb.INTEGER, duckdb.INTEGER],
        returnType: duckdb.BLOB,
        mainFunction: (_, input, output) => this.#messages!.print(input, output),
      }),
    )
  }

  async mount(input: MountedTable): Promise<void> {
    const table = { ...input, files: [...input.files] }
    mkdirSync(table.id)
    await mount(this.#connection, table)
    this.#mounted.push({ table, local: new LocalFiles(table, this.#supply) })
  }

  addFiles(files: readonly MountedFile[]): void {
    this.#mounted.at(-1)!.table.files.push(...files)
  }

  /** `run` runs the statement, maybe several times. Returns its last result. */
  async select<T extends Selected>(statement: Statement, run: () => Promise<T>): Promise<T> {
    if (this.#mounted.length === 0) return await run()
    for (const whole = new Set<Mounted>(); ;) {
      try {
        return await this.#inTransaction(statement, run, whole)
      } catch (error) {
        // The run has read a column that was not fetched: there was no query plan to find the columns in, or DuckDB has kept a column that
        // the result does not depend on. Retry with all columns of that table.
        const lacking = this.#mounted.find(({ table }) => (error as Error).message.includes(unreadColumnOf(table)))
        if (lacking === undefined || whole.has(lacking)) throw error
        whole.add(lacking)
      }
    }
  }

  async earlyStopOf(sql: string): Promise<EarlyStop | null> {
    await this.#connection.run('BEGIN')
    try {
      const scans = await this.#scansOf({ sql, limit: 2 ** 40 })
      const stop = scans.length === 1 ? scans[0]!.stop : null
      return stop && { resultRows: stop.counted === 'result' && stop.order === undefined ? stop.rows : null }
    } finally {
      await this.#connection.run('ROLLBACK')
    }
  }

  /** Call it in a transaction, since it points the views at their stand-ins. */
  async #scansOf({ sql, limit }: Pick<Statement, 'sql' | 'limit'>): Promise<readonly Scan[]> {
    for (const { table } of this.#mounted) await showStandIn(this.#connection, table)
    const standIns = new Map(this.#mounted.map(({ table }) => [standInOf(table), columnsOf(table)]))
    return await scansOf(this.#connection, sql, limit, standIns)
  }

  /** Runs the statement in a transaction that is rolled back. Of the tables in `whole`, all columns are fetched. */
  async #inTransaction<T extends Selected>(statement: Statement, run: () => Promise<T>, whole: ReadonlySet<Mounted>): Promise<T> {
    const connection = this.#connection
    await connection.run('BEGIN')
    try {
      const scans = await this.#scansOf(statement)
      const readings = this.#mounted.map((mounted): Reading => {
        const need = needOf(mounted, scans, statement, whole.has(mounted))
        return { mounted, selection: new Selection(mounted.table, need, mounted.local, this.#supply) }
      })
      const result = await this.#inRounds(readings, run)
      if (statement.scope === 'query') for (const reading of readings) reading.mounted.cover = coverOf(reading)
      return result
    } finally {
      await connection.run('ROLLBACK')
    }
  }

  async #inRounds<T extends Selected>(readings: readonly Reading[], run: () => Promise<T>): Promise<T> {
    for (let growing = readings; ;) {
      for (const reading of growing) await this.#grow(reading)
      const result = await run()
      const isFull = (rows: number): boolean => result.cutAt !== null || result.rowCount >= rows
      growing = readings.filter(
        ({ chosen, selection: { need } }) => !chosen!.isAll && need.stop!.counted === 'result' && !isFull(need.stop!.rows),
      )
      if (growing.length === 0) return result
    }
  }

  async #grow(reading: Reading): Promise<void> {
    const { mounted, selection } = reading
    const { table, local } = mounted
    const { stop } = selection.need
    for (;;) {
      const chosen = (reading.chosen = await selection.next())
      await local.write(chosen.parts)
      if (readsMessages(selection.need)) {
        this.#messages ??= new (await import('./messages.ts')).Messages()
        this.#messages.show(
          table.id,
          chosen.parts.map(({ file }) => dataPath(table.id, file)),
        )
      }
      await showParts(this.#connection, { table, local, supply: this.#supply }, selection.need, chosen)
      if (chosen.isAll || stop!.counted === 'result') return
      const count = await this.#connection.runAndReadAll(`SELECT count(*) FROM ${identifier(table.id)}`)
      if (Number(count.value(0, 0)) >= stop!.rows) return
    }
  }
}

function needOf({ table, cover }: Mounted, scans: readonly Scan[], { scope }: Statement, hasAllColumns: boolean): Need {
  const all = columnsOf(table).map(field => [field])
  const own = scans.filter(scan => scan.table === standInOf(table))
  const paths = own.flatMap(scan => scan.paths)
  const condition: Condition = { kind: 'or', parts: own.map(scan => scan.condition) }
  const more = hasAllColumns ? all : readsMessages({ paths }) ? table.fields.map(field => [field]) : []
  const need = { paths: [...more, ...paths], condition, stop: own.length === 1 ? own[0]!.stop : null }
  if (scope !== 'covered' || cover === undefined) return need
  return { ...need, condition: { kind: 'and', parts: [condition, cover.condition] }, within: cover.within }
}

/**
 * Returns which rows the statement covered. A null may mean that a field of the message is missing from its column, so such a row is
 * covered if it would match with some value there.
 */
function coverOf({ mounted: { table }, selection: { need }, chosen }: Reading): NonNullable<Mounted['cover']> {
  const { isAll, parts, frontier } = chosen!
  const order = isAll ? undefined : need.stop?.order
  const before: Condition =
    order === undefined || frontier === null ? always : { kind: order.isDescending ? '>' : '<', path: order.path, value: frontier }
  const condition = despiteNulls({ kind: 'and', parts: [need.condition, before] }, ({ name }) => !table.fixedColumns.includes(name))
  return { condition, within: isAll || order !== undefined ? undefined : parts }
}
