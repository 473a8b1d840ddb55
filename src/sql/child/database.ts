/** A DuckDB instance that can access only the scratch folder. Its settings are locked, except for those of the optimizer. */
import type { DuckDBConnection, DuckDBInstance } from '@duckdb/node-api'
import type { Call, ChildLimits, Selected } from '../calls.ts'
import { SqlError, pastLimit, pastMemory } from '../errors.ts'
import { literal } from '../sql-text.ts'
import { duckdb } from './duckdb.ts'
import { hintFor } from './hints.ts'
import { inspect } from './inspect.ts'
import { withParameters } from './parameters.ts'
import { definePickedMembers } from './picked-members.ts'
import { mentionsOf } from './plans/operands.ts'
import { syntaxOf } from './syntax.ts'
import { defineLastValues } from './last-values.ts'
import { disabledOptimizers } from './mount.ts'
import type { Supply } from './scan/local-files.ts'
import { planSettings } from './scan/plan.ts'
import { Tables } from './scan/tables.ts'
import { selectRows } from './select-rows.ts'

type SendRows = (rows: string) => Promise<void>

/** Memory of Node and DuckDB without any data. A third of the remaining memory is reserved for what `memory_limit` does not count. */
const IDLE_BYTES = 128 * 1024 * 1024
const ERROR_LENGTH_MAX = 4000
const DAY_MS = 86_400_000

export class Database {
  readonly #instance: DuckDBInstance
  readonly #connection: DuckDBConnection
  readonly #limits: ChildLimits
  readonly #sendRows: SendRows
  readonly #tables: Tables
  #hasTime = false

  private constructor(instance: DuckDBInstance, connection: DuckDBConnection, limits: ChildLimits, sendRows: SendRows, supply: Supply) {
    this.#instance = instance
    this.#connection = connection
    this.#limits = limits
    this.#sendRows = sendRows
    this.#tables = new Tables(connection, supply)
  }

  static async open(limits: ChildLimits, sendRows: SendRows, supply: Supply): Promise<Database> {
    const instance = await duckdb.DuckDBInstance.create(':memory:', {
      threads: '1',
      memory_limit: `${Math.floor(((limits.memoryBytes - IDLE_BYTES) * 2) / 3)}B`,
      temp_directory: 'spill',
      autoinstall_known_extensions: 'false',
      autoload_known_extensions: 'false',
      allow_community_extensions: 'false',
      allow_persistent_secrets: 'false',
      enable_external_file_cache: 'false',
      // DuckDB estimates files that are read with a schema at one row, and would build its hash tables from them. So the long-lived
      // process, which runs the upserts of current-state tables, keeps joins in their written order. Its statements name the small side
      // last.
      disabled_optimizers: limits.isLongLived === true ? `${disabledOptimizers},join_order,build_side_probe_side` : disabledOptimizers,
      // One thread keeps the order of rows anyway. Row groups can be limited by their bytes only if this guarantee is off.
      ...(limits.isLongLived === true && { preserve_insertion_order: 'false' }),
      // Freed memory goes back to the system, and is not kept for the next job.
      ...(limits.isLongLived === true && { allocator_flush_threshold: '16MiB', allocator_bulk_deallocation_flush_threshold: '16MiB' }),
    })
    const connection = await instance.connect()
    // This setting has no effect as an option of the instance, so it is set here.
    await connection.run(`SET max_temp_directory_size = '${limits.spillBytes}B'`)
    // DuckDB estimates files that are read with a schema at one row, and would choose a nested loop for ASOF joins.
    await connection.run('SET asof_loop_join_threshold = 0')
    defineLastValues(connection)
    definePickedMembers(connection)
    await connection.run(`SET allowed_configs = ['${[...planSettings, 'preserve_insertion_order'].join("', '")}']`)
    await connection.run(`SET allowed_directories = ['./']; SET enable_external_access = false; SET lock_configuration = true`)
    return new Database(instance, connection, limits, sendRows, supply)
  }

  close(): void {
    this.#connection.closeSync()
    this.#instance.closeSync()
  }

  /** Rejects with SqlError. */
  async answer({ name, input }: Exclude<Call, { name: 'reset' }>): Promise<unknown> {
    try {
      // Fix the time at the first call, not at startup: the instance may have waited for its job.
      if (!this.#hasTime) await fixTime(this.#connection)
      this.#hasTime = true
      if (name === 'inspect') return await inspect(this.#connection, input.sql)
      if (name === 'withParameters') return await withParameters(this.#connection, input.sql, input.parameters)
      if (name === 'isVolatile') return await (await import('./is-volatile.ts')).isVolatile(this.#connection, input.sql)
      if (name === 'mentions') return mentionsOf(await syntaxOf(this.#connection, input.sql), input.name)
      if (name === 'plan') return await this.#tables.plan(input)
      if (name === 'uses') return await this.#tables.uses(input)
      if (name === 'encodeRows') {
        const { encodeRows } = await import('./encode-rows.ts')
        return await this.#tables.select(input, () => encodeRows(this.#connection, input))
      }
      if (name === 'compareSchemas') return (await import('./schema-changes.ts')).schemaChangesOf(input)
      if (name === 'changes') return await (await import('./changes/answer.ts')).answerChanges(this.#connection, input)
      if (name === 'derive') return await (await import('./derive/answer.ts')).answerDerive(this.#connection, input)
      if (name === 'save') {
        const save = async (): Promise<Selected> => {
          await this.#connection.run(`COPY (${input.sql}) TO ${literal(input.path)} (FORMAT parquet)`)
          return { columns: [], rowCount: Infinity, cutAt: null }
        }
        await this.#tables.select({ sql: input.sql, limit: 2 ** 40, scope: 'all' }, save)
        return null
      }
      if (name === 'select' && input.fileBytes !== undefined) {
        const { writeTable } = await import('./write-table.ts')
        return await this.#tables.select(input, () => writeTable(this.#connection, input, this.#limits.spillBytes))
      }
      if (name === 'select') {
        const { batches, ...selected } = await this.#tables.select(input, () =>
          selectRows(this.#connection, input, this.#limits.spillBytes),
        )
        for (const batch of batches) await this.#sendRows(batch)
        return selected
      }
      if (name === 'addFiles') this.#tables.addFiles(input)
      else await (name === 'mount' ? this.#tables.mount(input) : this.#connection.run(input.sql))
      return null
    } catch (error) {
      throw error instanceof SqlError
        ? error
        : this.#explained(error as Error, name === 'inspect' || name === 'withParameters' ? input.sql : '')
    }
  }

  #explained(error: Error, sql: string): SqlError {
    const { memoryBytes, spillBytes } = this.#limits
    if (/Max expression depth limit|^Maximum call stack size/.test(error.message))
      return new SqlError('invalid', 'the statement is nested too deeply, or joins too many tables')
    const message = error.message
      .replace(/^Failed to [\w ]+: /, '')
      .replace(/\s*Stack Trace:.*/s, '')
      .replaceAll(`${process.cwd()}/`, '')
      .slice(0, ERROR_LENGTH_MAX)
    if ('syscall' in error)
      return new SqlError('failed', `the scratch folder cannot be used: ${message}`, 'Check sql.scratch.dir and its free space.')
    if (message.startsWith('Out of Memory Error'))
      return message.includes('max_temp_directory_size')
        ? pastLimit('spill', 'spills more than', 'sql.spill.bytes.max', spillBytes)
        : pastMemory(memoryBytes)
    if (/^(IO|INTERNAL|FATAL) Error/.test(message)) return new SqlError('failed', message)
    return new SqlError('invalid', message, hintFor(message, sql))
  }
}

/**
 * Freezes `now()` and its kin. The statements that prepare and check a query must see the same rows as the query, even with a filter such
 * as `timestamp < now()`.
 */
async function fixTime(connection: DuckDBConnection): Promise<void> {
  const ms = Date.now()
  const times = ['now', 'get_current_timestamp', 'transaction_timestamp'].map(name => [name, `make_timestamptz(${ms}000)`])
  const days = ['today', 'current_date'].map(name => [name, `make_date(${Math.floor(ms / DAY_MS)})`])
  await connection.run([...times, ...days].map(([name, value]) => `CREATE MACRO "${name}"() AS ${value}`).join(';'))
}
