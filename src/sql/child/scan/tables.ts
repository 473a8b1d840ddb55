/**
 * Runs SQL statements in the child process over *mounted* tables, which DuckDB sees as views, and has the broker fetch only the parts of
 * their files that each statement needs (ADR 23). The views are pointed at those parts within a transaction that is then rolled back.
 */
import { mkdirSync } from 'node:fs'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { DeltaField } from '../../../../storage/parquet/foreign/json-text.ts'
import { dataPath, printedMessage } from '../../calls.ts'
import type { Calls, MountedFile, MountedTable, Plan, Selected, Uses } from '../../calls.ts'
import { identifier, typeText } from '../../sql-text.ts'
import { duckdb } from '../duckdb.ts'
import { columnsOf, mount, readsMessages, showParts, showStandIn, standInOf, unreadColumnOf } from '../mount.ts'
import { planOver, showNulls } from '../plans/stand-ins.ts'
import { always, despiteNulls, typeAt, withPaths } from './conditions.ts'
import type { Condition, FieldPath } from './conditions.ts'
import { LocalFiles } from './local-files.ts'
import type { Supply } from './local-files.ts'
import type { Messages } from './messages.ts'
import { scansOf } from './plan.ts'
import type { Scan } from './plan.ts'
import { Selection } from './selection.ts'
import type { Chosen, Need } from './selection.ts'

type Statement = Parameters<Calls['select']>[0]
type View = Parameters<Calls['plan']>[0]['views'][number]

interface Mounted {
  readonly table: MountedTable & { readonly files: MountedFile[] }
  readonly local: LocalFiles
  /** What the user's statement needs of the table, by its plan over the plain columns. The checks in its views would hide that. */
  planned?: Pick<Need, 'condition' | 'stop'> | undefined
  /**
   * The rows that the user's last statement *covered*: those that can match its filters, up to where its LIMIT was met. Statements with the
   * scope `covered` read only these.
   */
  cover?: Pick<Need, 'condition' | 'within'> | undefined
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
        return await this.#rolledBack(() => this.#inTransaction(statement, run, whole))
      } catch (error) {
        // The run has read a column that was not fetched: there was no query plan to find the columns in, or DuckDB has kept a column that
        // the result does not depend on. Retry with all columns of that table.
        const lacking = this.#mounted.find(({ table }) => (error as Error).message.includes(unreadColumnOf(table)))
        if (lacking === undefined || whole.has(lacking)) throw error
        whole.add(lacking)
      }
    }
  }

  async plan(input: Parameters<Calls['plan']>[0]): Promise<Plan> {
    for (const mounted of this.#mounted) mounted.planned = mounted.cover = undefined
    const { plan, scans } = await this.#rolledBack(() => planOver(this.#connection, input))
    for (const mounted of scans === null ? [] : this.#mounted) {
      const own = input.views.flatMap(({ table, follows }, at) =>
        table === identifier(mounted.table.id) ? scans![at]!.map(scan => scanOfTable(scan, mounted.table, follows)) : [],
      )
      if (own.length === 0) continue
      mounted.cover = { condition: { kind: 'or', parts: own.map(({ condition }) => condition) } }
      mounted.planned = { ...mounted.cover, stop: own.length === 1 ? own[0]!.stop : null }
    }
    return plan
  }

  uses(input: Parameters<Calls['uses']>[0]): Promise<Uses | null> {
    return this.#rolledBack(async () => {
      await showNulls(this.#connection, input.views)
      return await (await import('../plans/variant-uses.ts')).usesOf(this.#connection, input)
    })
  }

  async #rolledBack<T>(work: () => Promise<T>): Promise<T> {
    await this.#connection.run('BEGIN')
    try {
      return await work()
    } finally {
      await this.#connection.run('ROLLBACK')
    }
  }

  /** Call it in a transaction, since it points the views at their stand-ins. */
  async #scansOf(statement: Statement): Promise<readonly Scan[]> {
    for (const { table } of this.#mounted) await showStandIn(this.#connection, table)
    const standIns = new Map(this.#mounted.map(({ table }) => [standInOf(table), columnsOf(table)]))
    return await scansOf(this.#connection, statement, standIns)
  }

  /** Of the tables in `whole`, all columns are fetched. */
  async #inTransaction<T extends Selected>(statement: Statement, run: () => Promise<T>, whole: ReadonlySet<Mounted>): Promise<T> {
    const scans = await this.#scansOf(statement)
    const readings = this.#mounted.map((mounted): Reading => {
      const need = needOf(mounted, scans, statement, whole.has(mounted))
      return { mounted, selection: new Selection(mounted.table, need, mounted.local, this.#supply) }
    })
    try {
      return await this.#inRounds(readings, run)
    } finally {
      for (const reading of readings) if (statement.scope === 'query' && reading.chosen) reading.mounted.cover = coverOf(reading)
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

/** Returns what a scan of a view needs of its table. A null in a column of the messages may stand for any value of its field. */
function scanOfTable({ condition, stop }: Scan, table: MountedTable, follows: View['follows']): Pick<Scan, 'condition' | 'stop'> {
  const isFixed = ({ name }: DeltaField): boolean => table.fixedColumns.includes(name)
  // The stand-in of a view has the internal names as the physical ones.
  const isOfFixed = ([first]: FieldPath): boolean => table.fixedColumns.includes(first!.physicalName)
  const pathOf = (path: FieldPath): FieldPath | null => {
    if (follows === 'nothing' || path[0]!.physicalName === 'value' || (follows === 'records' && !isOfFixed(path))) return null
    const own: DeltaField[] = []
    for (const { physicalName: name } of path) {
      const type = own.at(-1)?.type ?? { kind: 'struct', fields: table.fields }
      const field = type.kind === 'struct' ? type.fields.find(one => one.name === name) : undefined
      if (field === undefined) return null
      own.push(field)
    }
    return typeText(typeAt(own)) === typeText(typeAt(path)) ? own : null
  }
  const path = stop?.order && isOfFixed(stop.order.path) ? pathOf(stop.order.path) : null
  const mayStop = follows !== 'nothing' && stop?.counted === 'result' && (stop.order === undefined || path !== null)
  return {
    condition: despiteNulls(withPaths(condition, pathOf), column => !isFixed(column)),
    stop: mayStop ? { ...stop, order: stop.order && { ...stop.order, path: path! } } : null,
  }
}

function needOf({ table, planned, cover }: Mounted, scans: readonly Scan[], { scope }: Statement, hasAllColumns: boolean): Need {
  const all = columnsOf(table).map(field => [field])
  const own = scans.filter(scan => scan.table === standInOf(table))
  const paths = own.flatMap(scan => scan.paths)
  const condition: Condition = { kind: 'or', parts: own.map(scan => scan.condition) }
  const more = hasAllColumns ? all : readsMessages({ paths }) ? table.fields.map(field => [field]) : []
  const need = { paths: [...more, ...paths], condition, stop: own.length === 1 ? own[0]!.stop : null }
  if (scope === 'query' && planned !== undefined)
    return { ...need, condition: { kind: 'and', parts: [condition, planned.condition] }, stop: need.stop ?? planned.stop }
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
