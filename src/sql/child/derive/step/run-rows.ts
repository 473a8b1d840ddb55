/**
 * Runs the statement of a derived topic over a file that has one row for each source record, and finds the rows for which it raises an
 * error. The file has the records of one *step*: the portion of a source that is processed at a time.
 */
import type { DuckDBConnection, DuckDBDataChunk, DuckDBPreparedStatement, DuckDBResult } from '@duckdb/node-api'
import { rowName } from '../../../derive/plan.ts'
import type { Compiled } from '../../../derive/plan.ts'
import { SqlError } from '../../../errors.ts'
import { Rows } from './rows.ts'

export interface Run {
  readonly plan: Compiled
  /** Returns `statement`, one of the plan's statements, so that it reads its source from `relation`. */
  readonly over: (relation: string, statement: string) => string
  /** Reads the file that `$1` names. */
  readonly relation: string
  readonly file: string
  readonly count: number
  /** Rows that have failed already. */
  readonly skipped: readonly number[]
  /** Deadline on the `performance.now` clock. The search for errors ends then, and leaves the rest to the next step. */
  readonly untilMs: number
  /** The number of errors for which DuckDB's message is wanted. */
  readonly explained: number
}

const PREPARED_MAX = 200

/** LRU cache of prepared statements by their text, most recently used last. Parsing takes longer than most steps. */
const prepared = new WeakMap<DuckDBConnection, Map<string, DuckDBPreparedStatement>>()

export async function runRows(connection: DuckDBConnection, run: Run): Promise<Collected> {
  const { plan, count, skipped } = run
  const result = new Collected(count, plan.sets)
  const inRange = (from: number, to: number, left = skipped) => start(connection, run, plan.statement, from, to, left)
  if ((await result.add(() => inRange(0, count))) === null) return result
  const { failing, rejected } = await probed(connection, run)
  for (const [at, row] of failing.entries()) {
    const message = at < run.explained ? await new Collected(count, plan.sets).add(() => inRange(row, row + 1)) : null
    result.errors.set(row, message ?? '')
  }
  const left = [...skipped, ...failing, ...rejected]
  if (left.length === skipped.length || (await result.add(() => inRange(0, count, left))) !== null)
    await search(result, (from, to) => inRange(from, to, left), run.untilMs)
  return result
}

async function start(
  connection: DuckDBConnection,
  run: Run,
  statement: string,
  from: number,
  to: number,
  skipped: readonly number[],
): Promise<DuckDBResult> {
  const others = skipped.filter(row => row >= from && row < to)
  const rows = `${rowName} >= $2 AND ${rowName} < $3${others.length === 0 ? '' : ` AND ${rowName} NOT IN (${others.join(',')})`}`
  // The LIMIT keeps the filters of the query from being tried on the other rows.
  const sql = run.over(`FROM (${run.relation}) WHERE ${rows} LIMIT ${2 ** 31}`, statement)
  if (others.length > 0) return await connection.stream(sql, [run.file, from, to])
  const known = prepared.get(connection) ?? prepared.set(connection, new Map()).get(connection)!
  const ready = known.get(sql) ?? (await connection.prepare(sql))
  known.delete(sql)
  for (const [text, oldest] of known.entries().take(Math.max(0, known.size + 1 - PREPARED_MAX)))
    if (known.delete(text)) oldest.destroySync()
  known.set(sql, ready)
  ready.bind([run.file, from, to])
  return await ready.stream()
}

/**
 * Runs the plan's *probe*, a statement that lists rows for which an expression raises an error, though maybe not all. Those that another
 * condition of the query filters out are `rejected`, and do not count as failed. Returns no rows if the probe itself fails.
 */
async function probed(connection: DuckDBConnection, run: Run): Promise<{ readonly failing: number[]; readonly rejected: number[] }> {
  const [{ probe }, failing, rejected] = [run.plan, new Set<number>(), new Set<number>()]
  const take = (chunk: DuckDBDataChunk): boolean =>
    chunk.getRows().every(([row, isRejected]) => (isRejected === true ? rejected : failing).add(Number(row)))
  if (probe === null || (await errorOf(() => start(connection, run, probe, 0, run.count, run.skipped), take)) !== null)
    return { failing: [], rejected: [] }
  return { failing: [...failing].sort((a, b) => a - b), rejected: [...rejected] }
}

/** Finds the failing rows by running ranges from the first row on. A range doubles after a success and halves after an error. */
async function search(result: Collected, inRange: (from: number, to: number) => Promise<DuckDBResult>, untilMs: number): Promise<void> {
  const count = result.end
  for (let [from, size, failsBelow] = [0, 1, Infinity]; from < count && result.end === count;) {
    if (from > 0 && performance.now() > untilMs) return void (result.end = from)
    const to = Math.min(count, from + (failsBelow === Infinity ? size : Math.ceil((failsBelow - from) / 2)))
    const error = await result.add(inRange.bind(null, from, to))
    if (error !== null && to - from > 1) {
      failsBelow = to
      continue
    }
    if (error !== null) result.errors.set(from, error)
    ;[from, size] = [to, error === null ? size * 2 : Math.ceil(size / 4)]
    if (error !== null || from >= failsBelow) failsBelow = Infinity
  }
}

/** Passes the chunks of a statement to `take` while that returns true. Returns the message of an error that a record can cause. */
async function errorOf(begin: () => Promise<DuckDBResult>, take: (chunk: DuckDBDataChunk) => boolean): Promise<string | null> {
  let result: DuckDBResult | undefined
  try {
    result = await begin()
    for await (const chunk of result) if (!take(chunk)) break
    return null
  } catch (error) {
    const { message } = error as Error
    // DuckDB throws plain errors. Any other class is a fault of this program.
    if ((error as Error).name !== 'Error' || /^(Failed to [\w ]+: )?Out of Memory/.test(message)) throw error
    const [, kind] = /^(?:Failed to [\w ]+: )?(IO|INTERNAL|FATAL) Error/.exec(message) ?? []
    if (kind !== undefined) throw new SqlError('crashed', `DuckDB has failed with an error of the kind ${kind}`)
    return message.replace(/\s*LINE \d+:.*/s, '').slice(0, 1000)
  } finally {
    result?.closeSync()
  }
}

class Collected {
  /** The output rows, in order. Their records are numbered as in the file. */
  readonly rows: Rows
  /** DuckDB's messages, which may quote the record, or an empty text. Null if the rows of the record are too large together. */
  readonly errors = new Map<number, string | null>()
  /** The rows of the file before this number are done. It is at least 1. */
  end: number

  constructor(count: number, sets: Compiled['sets']) {
    this.end = count
    this.rows = new Rows(sets)
  }

  /** Adds the rows of a statement, or returns its error. */
  async add(begin: () => Promise<DuckDBResult>): Promise<string | null> {
    const { length } = this.rows
    const error = await errorOf(begin, chunk => this.#take(chunk))
    if (error !== null) this.rows.truncate(length)
    return error
  }

  /** Returns false if the step is full. */
  #take(chunk: DuckDBDataChunk): boolean {
    const beyond = this.rows.add(chunk)
    if (beyond === null) return true
    const isAlone = this.rows.length === 0
    if (isAlone) this.errors.set(beyond, null)
    this.end = isAlone ? beyond + 1 : beyond
    return false
  }
}
