/**
 * Whole brokers and commands in this process, under a seed and in virtual time. Parquet, DuckDB, the HTTP server and delta-rs are the real ones.
 * A store has the path of an empty folder, and its objects are in memory. A process can have one such world at a time, and no real one after it.
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pino from 'pino'
import { startBroker } from '../../../src/broker.ts'
import type { BrokerParts, RunningBroker } from '../../../src/broker.ts'
import { loadConfig } from '../../../src/config/load.ts'
import type { Logger } from '../../../src/logging/logging.ts'
import { Metrics } from '../../../src/metrics/metrics.ts'
import { realEnv } from '../../../src/runtime/real-env.ts'
import type { Clock, Env } from '../../../storage/env.ts'
import { DirectoryStore } from '../../../storage/objects/directory-store.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import type { AnyHost } from '../../simulation/wide/network.ts'
import type { Network } from '../../simulation/wide/outside.ts'
import type { DeltaReader } from '../../support/delta-reader.ts'
import { BUG } from '../world.ts'
import type { Flags, Job, Process, Row, World } from '../world.ts'
import { closeChildren, replaceChildren } from './duckdb.ts'
import { Machine } from './machine.ts'
import { runJob } from './other-program.ts'
import { replaceSockets } from './sockets.ts'
import { replaceThreads } from './threads.ts'

const USUAL: readonly FaultRule[] = [{ delayMs: [1, 15] }]
const LOSSY: readonly FaultRule[] = [{ delayMs: [1, 15], failBefore: 0.05, loseReply: 0.2 }]
const OPERATIONS = ['get', 'getRange', 'head', 'putIfAbsent', 'put', 'list', 'delete'] as const
/** For folders that are no store of the world, such as the temporary tables of views. */
const onDisk = Object.getOwnPropertyDescriptors(DirectoryStore.prototype)
const HTTP_PORTS_FROM = 10_000
const FAST_FOLDERS = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()

/** Scratch files and modules that are loaded on demand. */
function usesFiles(): boolean {
  return process.getActiveResourcesInfo().some(kind => kind.startsWith('FSReq') || kind === 'CloseReq')
}

export class VirtualWorld implements World, Network {
  readonly dayMs = 86_400_000
  readonly lagMs = 30_000
  readonly keptMs = 6 * this.dayMs
  readonly patienceMs = 0
  readonly breaksConnections = false
  readonly env: SimEnv
  readonly clock: Clock
  readonly hosts: AnyHost[] = []
  readonly bugs: string[] = []
  /** The warnings and errors in the logs of all brokers. */
  readonly warnings: string[] = []
  readonly #folder = mkdtempSync(join(FAST_FOLDERS, 'bayou-together-'))
  readonly #stores = new Map<string, MemoryStore>()
  readonly #servers: ReturnType<typeof replaceSockets>
  readonly #python: DeltaReader | null
  readonly #trace: ((line: string) => void) | undefined
  /** Days pass on the wall clocks alone, so that they cost no heartbeats. */
  #skippedMs = 0

  /** Without `python`, it runs no jobs. */
  constructor(seed: number, python: DeltaReader | null, trace?: (line: string) => void) {
    this.env = new SimEnv(seed, usesFiles)
    this.#python = python
    this.#trace = trace
    const ofCommands = this.#envOf(this.env)
    this.clock = ofCommands.clock
    Object.assign(realEnv, ofCommands)
    this.#servers = replaceSockets(this)
    replaceThreads(this.env)
    replaceChildren(this.env)
    const slow = (url: string): ObjectStore => new FaultyStore(this.#stores.get(url)!, ofCommands, USUAL)
    DirectoryStore.prototype.prepare = () => Promise.resolve()
    const stores = this.#stores
    for (const name of OPERATIONS)
      DirectoryStore.prototype[name] = function (this: DirectoryStore, ...args: unknown[]) {
        if (!stores.has(this.url)) return Reflect.apply(onDisk[name].value!, this, args) as never
        const store = slow(this.url)
        return Reflect.apply(store[name], store, args) as never
      }
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await this.env.run(work())
    } finally {
      for (const { server } of this.#servers.values()) server.close()
      await closeChildren()
      rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 })
    }
  }

  at(port: number): AnyHost | null {
    const host = this.hosts.findLast(({ running }) => running.addresses.endpoints[0]!.address.port === port)
    return host?.broker.process.alive === true ? host : null
  }

  count(): void {}

  newStore(name: string): string {
    const path = join(this.#folder, name)
    mkdirSync(path)
    this.#stores.set(path, new MemoryStore({ clock: this.clock }))
    return path
  }

  objectsOf(store: string): Promise<ObjectStore> {
    return Promise.resolve(this.#stores.get(store)!)
  }

  start(url: string, nodeId: number, flags: Flags): Promise<Process> {
    const machine = new Machine(this.env)
    const started = Promise.withResolvers<Process>()
    const ended = new Promise<null>(resolve => machine.whenStopped(how => how === 'kill' && resolve(null)))
    machine.step(() => void this.#start(machine, ended, url, nodeId, flags).then(started.resolve, started.reject))
    return started.promise
  }

  passDays(days: number): Promise<void> {
    this.#skippedMs += days * this.dayMs
    return Promise.resolve()
  }

  runJob(job: Job): Promise<Row[]> {
    const [url, store] = [...this.#stores].find(([path]) => job.table.startsWith(`${path}/`))!
    return runJob(
      { env: this.env, python: this.#python!, store, location: job.table.slice(url.length + 1), now: () => this.clock.now() },
      job,
    )
  }

  readIceberg(): Promise<null> {
    return Promise.resolve(null)
  }

  /** Returns the store as one broker reaches it. */
  protected doorTo(store: ObjectStore, _nodeId: number): FaultyStore {
    return new FaultyStore(store, this.env, USUAL)
  }

  protected startBroker(parts: BrokerParts): Promise<RunningBroker> {
    return startBroker(parts)
  }

  async #start(machine: Machine, ended: Promise<null>, url: string, nodeId: number, flags: Flags): Promise<Process> {
    const kafkaPort = 100 * (1 + [...this.#stores.keys()].indexOf(url)) + nodeId
    const httpPort = HTTP_PORTS_FROM + kafkaPort
    const own = { '--store': url, '--node-id': `${nodeId}`, '--listen': `127.0.0.1:${kafkaPort}`, '--http': `127.0.0.1:${httpPort}` }
    const { config, origins } = loadConfig({ flags: { ...flags, ...own, '--sql-scratch-dir': this.#folder }, environment: {} })
    const env = this.#envOf(machine)
    const door = Object.assign(this.doorTo(this.#stores.get(url)!, nodeId), { url })
    const store = new RetryingStore(machine.store(door), env)
    const running = await this.startBroker({ config, origins, env, store, log: this.#loggerOf(kafkaPort), metrics: new Metrics() })
    const host: AnyHost = { broker: { process: machine }, running, connections: new Set() }
    this.hosts.push(host)
    void ended.then(() => host.connections.forEach(connection => connection.close()))
    void running.fatal.then(() => machine.clock.schedule(100, () => machine.kill()))
    return {
      nodeId,
      kafkaPort,
      httpPort,
      ended,
      kill: async () => machine.kill(),
      async stop() {
        machine.step(() => void running.stop().then(() => machine.kill()))
        await ended
      },
      pause: async ms => {
        machine.pause()
        await this.clock.sleep(ms)
        machine.resume()
      },
      loseReplies: async ms => {
        door.rules = LOSSY
        await this.clock.sleep(ms)
        door.rules = USUAL
      },
    }
  }

  #envOf(env: Env): Env {
    return { clock: { ...env.clock, now: () => env.clock.now() + this.#skippedMs }, random: () => env.random(), uuid: () => env.uuid() }
  }

  #loggerOf(port: number): Logger {
    const write = (line: string): void => {
      this.#trace?.(`${(this.env.nowMs / 1000).toFixed(3)} broker ${port}: ${line.trimEnd()}`)
      if (/^\{"level":[456]0/.test(line)) this.warnings.push(line)
      if (BUG.test(line)) this.bugs.push(line)
    }
    const { err } = pino.stdSerializers
    const level = this.#trace === undefined ? 'warn' : 'debug'
    return pino({ level, base: null, timestamp: false, serializers: { err, cause: err, error: err } }, { write })
  }
}
