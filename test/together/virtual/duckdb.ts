/**
 * Stands in for the child processes of SQL and merges: their real `Database` runs in this process, because a start of Node would cost more than a
 * whole run. Its paths are relative, so the databases take turns, each in its own working directory.
 */
import childProcess from 'node:child_process'
import type { ForkOptions } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import type { DuckDBInstance } from '@duckdb/node-api'
import type { Ask, Call, ChildLimits, Reply, Supplied } from '../../../src/sql/calls.ts'
import { Database } from '../../../src/sql/child/database.ts'
import { duckdb } from '../../../src/sql/child/duckdb.ts'
import { SqlError } from '../../../src/sql/errors.ts'
import { Serial } from '../../../storage/tasks/serial.ts'
import type { SimEnv } from '../../simulation/sim-env.ts'
import { Machine } from './machine.ts'

const home = process.cwd()
const turns = new Serial()
const children = new Set<Child>()
/** By their options. */
const idle = new Map<string, DuckDBInstance[]>()
/** Of the child whose turn it is. */
let onOpened: (release: () => Promise<void>) => void

class Child extends EventEmitter {
  /** No process has such an id. */
  readonly pid = 2 ** 30
  connected = true
  #release = (): Promise<void> => Promise.resolve()
  readonly #machine = Machine.current!
  readonly #env: SimEnv
  readonly #folder: string
  readonly #limits: ChildLimits
  readonly #replies: Reply[] = []
  #database: Promise<Database> | undefined
  #supplying = Promise.withResolvers<boolean>()
  #endTurn = (): void => {}

  constructor(env: SimEnv, folder: string, limits: ChildLimits) {
    super()
    this.#env = env
    this.#folder = folder
    this.#limits = limits
    children.add(this)
  }

  /** The turn lasts until the database has answered or asks for bytes. Virtual time stands still meanwhile. */
  send(sent: Call | Supplied): void {
    const message = JSON.parse(JSON.stringify(sent)) as Call | Supplied
    const turn = turns.run(async () => {
      if (!this.connected) return
      // When days pass during a job, the next job takes its folder for one that was left behind.
      mkdirSync(this.#folder, { recursive: true })
      process.chdir(this.#folder)
      onOpened = release => (this.#release = release)
      await new Promise<void>(resolve => {
        this.#endTurn = resolve
        if ('isSupplied' in message) this.#supplying.resolve(message.isSupplied)
        else void this.#answer(message)
      })
      process.chdir(home)
    })
    void this.#env.external(turn)
    this.#machine.clock.schedule(2, () => {
      for (const reply of this.#replies.splice(0)) this.emit('message', reply)
    })
  }

  ref(): void {}

  unref(): void {}

  kill(): void {
    void this.#env.external(this.close())
    this.#machine.clock.schedule(1, () => this.emit('close', null, 'SIGKILL'))
  }

  close(): Promise<void> {
    this.connected = false
    return turns.run(async () => {
      if (children.delete(this)) await this.#release()
    })
  }

  async #reset(): Promise<void> {
    await this.#release()
    this.#release = () => Promise.resolve()
    this.#database = undefined
    for (const name of readdirSync('.')) rmSync(name, { recursive: true })
    this.#reply({ result: true })
    this.#endTurn()
  }

  async #answer(call: Call): Promise<void> {
    if (call.name === 'reset') return await this.#reset()
    try {
      this.#database ??= Database.open(
        this.#limits,
        async rows => this.#reply({ rows }),
        ask => this.#supply(ask),
      )
      this.#reply({ result: await (await this.#database).answer(call) })
    } catch (error) {
      const { kind, message, hint } = error instanceof SqlError ? error : new SqlError('failed', `the query has failed: ${String(error)}`)
      this.#reply({ error: { kind, message, hint } })
    }
    this.#endTurn()
  }

  async #supply(ask: Ask): Promise<void> {
    this.#supplying = Promise.withResolvers()
    this.#reply({ ask })
    this.#endTurn()
    if (!(await this.#supplying.promise)) throw new SqlError('invalid', 'the broker could not read a table')
  }

  #reply(reply: Reply): void {
    this.#replies.push(JSON.parse(JSON.stringify(reply)) as Reply)
  }
}

/** An instance costs more than a query. So each child gets an empty database in one that is idle, without the settings that would lock it. */
const create = duckdb.DuckDBInstance.create.bind(duckdb.DuckDBInstance)
duckdb.DuckDBInstance.create = async (path, options) => {
  const kind = JSON.stringify(options)
  if (!idle.has(kind)) idle.set(kind, [])
  const instance = idle.get(kind)!.pop() ?? (await create(path, options))
  const connection = await instance.connect()
  const run = connection.run.bind(connection)
  await run("ATTACH ':memory:' AS child; USE child")
  connection.run = (sql, ...rest) => run(sql.startsWith('SET allowed_') ? 'SELECT 1' : sql, ...rest)
  onOpened(async () => {
    // A child that is killed while it waits for bytes has an open transaction, which ends with its connection.
    connection.closeSync()
    const other = await instance.connect()
    await other.run('DETACH child')
    other.closeSync()
    idle.get(kind)!.push(instance)
  })
  return { connect: () => Promise.resolve(connection) } as DuckDBInstance
}

export function replaceChildren(env: SimEnv): void {
  childProcess.fork = ((_: URL, [limits]: string[], { cwd }: ForkOptions) =>
    new Child(env, cwd as string, JSON.parse(limits!) as ChildLimits)) as unknown as typeof childProcess.fork
  syncBuiltinESMExports()
}

export async function closeChildren(): Promise<void> {
  await Promise.all(Array.from(children, child => child.close()))
}
