/** delta-rs, DuckDB and Spark as writers and readers of tables in a folder. Python and the JVM each run once, as child processes. */
import { spawn } from 'node:child_process'
import { openSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { deltaPython } from '../../bench/peers/delta-queue.ts'
import { mavenClassPath } from '../../bench/peers/maven-jars.ts'
import { runToEnd } from '../../bench/peers/processes.ts'
import type { Reader, StreamReader, Writer } from './cases.ts'
import type { Job, PlacedRow, Row } from './checker.ts'

/** A table, and the names of the columns with the id and the note of a row. */
export interface Table {
  readonly path: string
  readonly id: string
  readonly note: string
  readonly isBinary: boolean
}

export const icebergReaders = ['PyIceberg', 'DuckDB', 'Spark'] as const

/** A snapshot of a topic in the catalog of the broker with the HTTP port `http`. */
export interface IcebergSource {
  readonly http: string
  readonly topic: string
  readonly snapshotId: number
}

/** Runs while a job that has read the table waits to commit. */
export type Interlude = () => Promise<void>

/** The class with which Spark commits: see the folder spark/. */
export type LogStore = 'LinkingLogStore' | 'OverwritingLogStore'

/** Sends one command; the caller waits for its answer before the next. Rejects with what the program said. */
type Ask = (command: object, beforeCommit?: Interlude) => Promise<string[][]>

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url))

/** The tables are tiny, so generated code and parallel tasks would only cost time. */
const sparkSettings = {
  master: 'local[1]',
  'log.level': 'ERROR',
  'ui.enabled': false,
  'driver.host': '127.0.0.1',
  'sql.extensions': 'io.delta.sql.DeltaSparkSessionExtension',
  'sql.catalog.spark_catalog': 'org.apache.spark.sql.delta.catalog.DeltaCatalog',
  'sql.shuffle.partitions': 1,
  'sql.adaptive.enabled': false,
  'sql.codegen.wholeStage': false,
  'sql.codegen.cache.maxEntries': 5000,
  'sql.artifact.isolation.enabled': false,
  'sql.sources.parallelPartitionDiscovery.parallelism': 1,
  'databricks.delta.snapshotPartitions': 1,
  'databricks.delta.retentionDurationCheck.enabled': false,
  'databricks.delta.optimize.zorder.checkStatsCollection.enabled': false,
}
const openedPackages = ['java.lang', 'java.lang.invoke', 'java.net', 'java.nio', 'java.util', 'sun.nio.ch', 'sun.util.calendar']

export class Programs {
  readonly #folder: string
  readonly #logStore: LogStore
  /** The names of those that Spark knows. */
  readonly #catalogs = new Set<string>()
  #python: Promise<Ask> | undefined
  #spark: Promise<Ask> | undefined

  /** `folder` takes their logs and temporary files. It must be on the file system of the tables. The programs end with this process. */
  constructor(folder: string, logStore: LogStore = 'LinkingLogStore') {
    this.#logStore = logStore
    this.#folder = folder
  }

  /** Runs a job to its end. */
  async run(writer: Writer, table: Table, job: Job, beforeCommit?: Interlude): Promise<void> {
    const hold = beforeCommit !== undefined
    if (writer === 'Spark') await this.#askSpark({ ...sparkCommandOf(table, job), hold }, beforeCommit)
    else if (writer === 'DuckDB') await this.#askPython({ op: 'duckdb', table, job, hold }, beforeCommit)
    else await this.#askPython({ op: 'delta-rs', table, job, hold, ...clausesOf(table, job) }, beforeCommit)
  }

  /** Appends rows with their number as the key and 1,000 random bytes as the value, in one commit. */
  async appendMany(writer: Writer, table: Table, count: number): Promise<void> {
    // Encryption adds 28 bytes.
    const sql = `SELECT binary(string(id)) AS key, aes_encrypt(space(972), space(16)) AS value FROM range(${count})`
    await (writer === 'Spark' ? this.#askSpark({ sql, appendTo: table.path }) : this.#askPython({ op: 'many', table, writer, count }))
  }

  async setProperties(table: Table, properties: Readonly<Record<string, string>>): Promise<void> {
    await this.#askPython({ op: 'properties', table, properties })
  }

  /** The rows of a topic's own table at a version; null for the newest. */
  async read(reader: Reader, table: Table, version: number | null): Promise<PlacedRow[]> {
    const asOf = version === null ? '' : `VERSION AS OF ${version}`
    const rows = await (reader === 'Spark'
      ? this.sql(`SELECT string(${table.id}), string(${table.note}), partition, offset FROM ${nameOf(table)} ${asOf}`)
      : this.#askPython({ op: 'read', engine: reader === 'delta-rs' ? 'deltalake' : reader.toLowerCase(), table, version }))
    return rows.map(placedRowOf)
  }

  /** As `read`, through the Iceberg catalog. */
  async readIceberg(reader: (typeof icebergReaders)[number], table: Table, source: IcebergSource): Promise<PlacedRow[]> {
    if (reader !== 'Spark') return (await this.#askPython({ op: 'iceberg', reader, table, ...source })).map(placedRowOf)
    const name = `${await this.#sparkCatalog(source.http)}.topics.\`${source.topic}\` VERSION AS OF ${source.snapshotId}`
    return (await this.sql(`SELECT string(${table.id}), string(${table.note}), partition, offset FROM ${name}`)).map(placedRowOf)
  }

  /** The ids that a streaming reader takes for new, from `version` on. Without `skipChanges`, readStream fails if rows were removed. */
  async inserted(reader: StreamReader, table: Table, version: number, skipChanges: boolean): Promise<string[]> {
    const column = `string(${table.id})`
    if (reader === 'delta-rs change feed') return (await this.#askPython({ op: 'inserted', table, version })).flat()
    if (reader === "Pathway's rule") return (await this.#askPython({ op: 'pathway', table, version, skipChanges })).flat()
    const options = { startingVersion: version, skipChangeCommits: skipChanges }
    if (reader === 'Spark readStream') return (await this.#askSpark({ stream: table.path, options, column })).flat()
    return (await this.sql(`SELECT ${column} FROM table_changes_by_path('${table.path}', ${version}) WHERE _change_type = 'insert'`)).flat()
  }

  /** Runs a `spark.readStream…` expression from where the last call has stopped, and returns the values of the new rows. */
  async resume(code: string): Promise<string[]> {
    const [, calls, stream] = /^spark\.readStream\.format\("delta"\)((?:\.option\("\w+", "\w+"\))*)\.load\("(.+)"\)$/.exec(code) ?? []
    if (calls === undefined) throw new Error(`not a stream of a Delta table: ${code}`)
    const options = Object.fromEntries(Array.from(calls.matchAll(/"(\w+)", "(\w+)"/g), ([, name, value]) => [name, value]))
    const sink = { checkpointLocation: join(this.#folder, 'stream') }
    return (await this.#askSpark({ stream, options, sink, column: 'string(value)' })).flat()
  }

  /** Runs a statement with Spark. */
  sql(sql: string): Promise<string[][]> {
    return this.#askSpark({ sql })
  }

  async #sparkCatalog(http: string): Promise<string> {
    const name = `bayou_${new URL(http).port}`
    if (this.#catalogs.has(name)) return name
    const endpoint = process.env['AWS_ENDPOINT_URL']
    const settings = {
      '': 'org.apache.iceberg.spark.SparkCatalog',
      '.type': 'rest',
      '.uri': `${http}/iceberg`,
      '.cache-enabled': false,
      ...(endpoint !== undefined && { '.s3.endpoint': endpoint, '.s3.path-style-access': true }),
    }
    for (const [key, value] of Object.entries(settings)) await this.sql(`SET \`spark.sql.catalog.${name}${key}\`=${value}`)
    this.#catalogs.add(name)
    return name
  }

  async #askPython(command: object, beforeCommit?: Interlude): Promise<string[][]> {
    const ask = await (this.#python ??= this.#startPython())
    return await ask(command, beforeCommit)
  }

  async #askSpark(command: object, beforeCommit?: Interlude): Promise<string[][]> {
    const ask = await (this.#spark ??= this.#startSpark())
    return await ask(command, beforeCommit)
  }

  async #startPython(): Promise<Ask> {
    return this.#start('python', await deltaPython(), ['-B', here('jobs.py')])
  }

  async #startSpark(): Promise<Ask> {
    const jars = await mavenClassPath(here('spark/pom.xml'), 'spark', console.log)
    const sources = ['SparkJobs', this.#logStore].map(name => here(`spark/${name}.java`))
    await runToEnd('javac', ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-cp', jars, '-d', this.#folder, ...sources], {
      timeoutMs: 300_000,
    })
    return this.#start('spark', 'java', [
      ...'-Xmx1500m -Xmn400m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=256m -XX:MetaspaceSize=512m'.split(' '),
      `-Djava.io.tmpdir=${this.#folder}`,
      ...openedPackages.map(name => `--add-opens=java.base/${name}=ALL-UNNAMED`),
      ...Object.entries(sparkSettings).map(([name, value]) => `-Dspark.${name}=${value}`),
      `-Dspark.delta.logStore.file.impl=${this.#logStore}`,
      '-cp',
      `${this.#folder}:${jars}`,
      'SparkJobs',
    ])
  }

  #start(name: string, program: string, args: readonly string[], variables = {}): Ask {
    const log = join(this.#folder, `${name}.log`)
    const env = { ...process.env, ...variables, SPARK_LOCAL_IP: '127.0.0.1', AWS_EC2_METADATA_DISABLED: 'true' }
    const child = spawn(program, args, { cwd: this.#folder, env, stdio: ['pipe', 'pipe', openSync(log, 'a')] })
    process.once('exit', () => child.kill('SIGKILL'))
    const answers = createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
    const ask: Ask = async (command, beforeCommit) => {
      child.stdin!.write(`${JSON.stringify(command)}\n`)
      const line = await answers.next()
      if (line.done === true) throw new Error(`${name} has ended: see ${log}`)
      const { ok, error, isHeld } = JSON.parse(line.value) as { ok: string[][]; error?: string; isHeld?: true }
      if (error !== undefined) throw new Error(`${name}: ${error.slice(0, 1000)}`)
      if (isHeld !== true) return ok
      const [interlude] = await Promise.allSettled([beforeCommit?.()])
      const rows = await ask({})
      if (interlude.status === 'rejected') throw interlude.reason
      return rows
    }
    return ask
  }
}

/** The table in Spark's SQL. */
export function nameOf({ path }: Table): string {
  return `delta.\`${path}\``
}

function placedRowOf([id, note, partition, offset]: readonly string[]): PlacedRow {
  return { id: id!, note: note!, partition: Number(partition), offset: Number(offset) }
}

function literal({ isBinary }: Table, text: string): string {
  return isBinary ? `X'${Buffer.from(text).toString('hex')}'` : `'${text}'`
}

function clausesOf(table: Table, { rows }: Job): { readonly where: string; readonly note: string } {
  return { where: `${table.id} IN (${rows.map(({ id }) => literal(table, id)).join()})`, note: literal(table, rows[0]?.note ?? '') }
}

function sparkCommandOf(table: Table, job: Job): { readonly sql: string; readonly appendTo?: string } {
  const name = nameOf(table)
  const { id, note } = table
  const clauses = clausesOf(table, job)
  const more = Object.entries(job.more ?? {})
  const tuple = (row: Row, i: number): string =>
    `(${[literal(table, row.id), literal(table, row.note!), ...more.map(([, cells]) => cells[i] ?? 'NULL')].join()})`
  const values = `VALUES ${job.rows.map(tuple).join()}`
  const columns = [id, note, ...more.map(([column]) => column)].join()
  if (job.name === 'append' && job.column !== undefined) return { sql: `SELECT * FROM ${values} AS v(${columns})`, appendTo: table.path }
  const sql = {
    append: `INSERT INTO ${name} (${columns}) ${values}`,
    overwrite: `INSERT OVERWRITE ${name} (${id}, ${note}) ${values}`,
    OPTIMIZE: `OPTIMIZE ${name}`,
    'Z-ORDER': `OPTIMIZE ${name} ZORDER BY (${id})`,
    DELETE: `DELETE FROM ${name} WHERE ${clauses.where}`,
    UPDATE: `UPDATE ${name} SET ${note} = ${clauses.note} WHERE ${clauses.where}`,
    MERGE: `MERGE INTO ${name} t USING (SELECT * FROM ${values} AS v(a, b)) s ON t.${id} = a
      WHEN MATCHED THEN UPDATE SET ${note} = b WHEN NOT MATCHED THEN INSERT (${id}, ${note}) VALUES (a, b)`,
    RESTORE: `RESTORE TABLE ${name} TO VERSION AS OF ${job.version}`,
    VACUUM: `VACUUM ${name} RETAIN 0 HOURS`,
    'ADD COLUMN': `ALTER TABLE ${name} ADD COLUMNS (${job.column} BIGINT)`,
  }[job.name]
  return { sql }
}
