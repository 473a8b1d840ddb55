/** Brokers as processes on MinIO, in real time, in which a day has 15 seconds. The environment is that of `.ci/on-minio.sh`. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { freePort } from '../../scripts/minio.ts'
import { exitCodes } from '../../src/cli/exit-codes.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { StoreLink } from '../failover/store-link.ts'
import type { DeltaReader } from '../support/delta-reader.ts'
import { Violation } from './run.ts'
import { BUG } from './world.ts'
import type { Flags, Job, Process, Row, World } from './world.ts'

const PROGRAM = join(import.meta.dirname, '../../bin/bayou.js')
/** Time for a busy machine. */
const LIMITS = { '--sql-timeout-ms': '300000', '--shutdown-timeout-ms': '300000' }
const STARTS_MAX = 5

export interface RealProcess extends Process {
  readonly store: string
  readonly pid: number
  readonly machine: Machine
  /** Whether it runs an earlier release. */
  readonly isOld: boolean
}

export interface Spawned {
  readonly child: ChildProcess
  readonly outputs: readonly Readable[]
}

/** What all starts of a broker share. */
export interface Machine {
  readonly kafkaPort: number
  readonly httpPort: number
  /** Runs Node with these arguments, and adds those for the Kafka port. */
  spawn(args: readonly string[]): Spawned
  /** Ends all connections to the store. */
  dropConnections(): void
}

export class RealWorld implements World {
  readonly clock = realEnv.clock
  readonly dayMs = 15_000
  readonly lagMs = 40_000
  readonly keptMs = 480_000
  readonly patienceMs = 480_000
  readonly bugs: string[] = []
  /** Those that are ready. */
  readonly processes = new Set<RealProcess>()
  readonly #prefix = `${process.env['BAYOU_TEST_S3']}/${realEnv.uuid()}`
  /** By store and node id. */
  readonly #machines = new Map<string, Machine>()
  readonly #stores = new Map<string, Promise<ObjectStore>>()
  readonly #python: DeltaReader
  readonly #trace: ((line: string) => void) | undefined

  constructor(_seed: number, python: DeltaReader, trace?: (line: string) => void) {
    if (process.env['BAYOU_TEST_S3'] === undefined) throw new Error('--real needs MinIO: run it with .ci/on-minio.sh')
    this.#python = python
    this.#trace = trace
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    return work()
  }

  newStore(name: string): string {
    return `${this.#prefix}/${name}`
  }

  objectsOf(store: string): Promise<ObjectStore> {
    if (!this.#stores.has(store)) this.#stores.set(store, openStore(store, realEnv))
    return this.#stores.get(store)!
  }

  /** On a busy machine, the others may fence a broker before it is ready. One of an earlier release then exits. */
  async start(store: string, nodeId: number, flags: Flags): Promise<RealProcess> {
    const key = `${store} ${nodeId}`
    if (!this.#machines.has(key)) this.#machines.set(key, await this.newMachine())
    for (let starts = 0; starts < STARTS_MAX; starts++) {
      const started = await this.#spawn(this.#machines.get(key)!, store, nodeId, flags)
      if (started !== null) return started
    }
    throw new Violation('a broker does not start', key)
  }

  passDays(days: number): Promise<void> {
    return this.clock.sleep(days * this.dayMs)
  }

  runJob(job: Job): Promise<Row[]> {
    return this.#python.ask({ ...job })
  }

  async readIceberg(httpPort: number | undefined, topic: string): Promise<Row[]> {
    if (httpPort === undefined) throw new Violation('the catalog does not answer', 'no broker is ready')
    return await this.#python
      .ask<Row[]>({ op: 'iceberg', catalog: `http://127.0.0.1:${httpPort}/iceberg`, topic })
      .catch((error: Error) => {
        const isAway = /: (ConnectionError|ChunkedEncodingError|ServiceUnavailableError): /.test(error.message)
        throw isAway ? new Violation('the catalog does not answer', error.message) : error
      })
  }

  protected async newMachine(): Promise<Machine> {
    const link = new StoreLink()
    const env = { ...process.env, AWS_ENDPOINT_URL: await link.listen(process.env['AWS_ENDPOINT_URL']!) }
    const [kafkaPort, httpPort] = [await freePort(), await freePort()]
    return {
      kafkaPort,
      httpPort,
      spawn(args) {
        const child = spawn(process.execPath, [...args, '--listen', `127.0.0.1:${kafkaPort}`], { env, stdio: ['ignore', 'pipe', 'pipe'] })
        return { child, outputs: [child.stdout, child.stderr] }
      },
      dropConnections() {
        link.set('resets')
        link.set('works')
      },
    }
  }

  /** Returns the bin/bayou.js of an earlier release for the next start of a broker, or null for this source. */
  protected oldProgramOf(_store: string, _nodeId: number): string | null {
    return null
  }

  protected log(store: string, nodeId: number, line: string): void {
    this.#trace?.(`broker ${nodeId} of ${store.slice(this.#prefix.length + 1)}: ${line}`)
  }

  /** Resolves with null if the process ends before it is ready. */
  async #spawn(machine: Machine, store: string, nodeId: number, flags: Flags): Promise<RealProcess | null> {
    const { kafkaPort, httpPort } = machine
    const old = this.oldProgramOf(store, nodeId)
    const own = { '--store': store, '--node-id': `${nodeId}`, '--http': `127.0.0.1:${httpPort}` }
    const args = Object.entries({ ...flags, ...LIMITS, ...own, '--log-format': 'json' }).flat()
    const { child, outputs } = machine.spawn([old ?? PROGRAM, 'serve', ...args])
    const endWithUs = (): void => void child.kill('SIGKILL')
    process.once('exit', endWithUs)
    const ready = Promise.withResolvers<boolean>()
    const blame = (text: string): unknown => old === null && this.bugs.push(`broker ${nodeId} of ${store}: ${text}`)
    for (const input of outputs)
      createInterface({ input }).on('line', line => {
        this.log(store, nodeId, line)
        if (line.includes('"msg":"ready"')) ready.resolve(true)
        if (BUG.test(line)) blame(line)
      })
    const sent = new Set<NodeJS.Signals>()
    const ended = once(child, 'exit').then(([code, signal]) => {
      process.removeListener('exit', endWithUs)
      const text = `process ${child.pid} has ended with ${code ?? signal}`
      this.log(store, nodeId, `${new Date().toISOString()} ${text}`)
      if (!sent.has(code === exitCodes.ok ? 'SIGTERM' : (signal as NodeJS.Signals))) blame(text)
      ready.resolve(false)
    })
    if (!(await ready.promise)) return null
    const end = (signal: NodeJS.Signals): Promise<void> => {
      sent.add(signal)
      child.kill(signal)
      return ended
    }
    let pauses = 0
    let stopping: Promise<void> | undefined
    const started: RealProcess = {
      nodeId,
      kafkaPort,
      httpPort,
      ended,
      store,
      pid: child.pid!,
      machine,
      isOld: old !== null,
      kill: () => end('SIGKILL'),
      // A second signal would end it at once, as a failure.
      stop: () => (stopping ??= end('SIGTERM')),
      pause: async ms => {
        if (pauses++ === 0) child.kill('SIGSTOP')
        await this.clock.sleep(ms)
        if (--pauses === 0) child.kill('SIGCONT')
      },
      loseReplies: async ms => {
        for (const untilMs = this.clock.monotonic() + ms; this.clock.monotonic() < untilMs; await this.clock.sleep(20))
          machine.dropConnections()
      },
    }
    this.processes.add(started)
    void ended.then(() => this.processes.delete(started))
    return started
  }
}
