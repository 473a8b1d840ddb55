/** The state of one run: its clusters, its backups and erasures, and the work that goes on beside its operations. */
import { PassThrough } from 'node:stream'
import { runCli } from '../../src/cli/program.ts'
import { Serial } from '../../storage/tasks/serial.ts'
import { seededRandom } from '../simulation/sim-env.ts'
import { objectsWith } from '../erase/search.ts'
import { Cluster } from './cluster.ts'
import type { Answer } from './cluster.ts'
import type { Request, Topic } from './model.ts'
import type { Flags, World } from './world.ts'

/** A result that the model does not allow. Runs that fail in the same way have the same `kind`. */
export class Violation extends Error {
  readonly kind: string

  constructor(kind: string, details: string) {
    super(`${kind}: ${details}`)
    this.kind = kind
  }
}

/** A topic with the cluster that has it. */
export interface Held {
  readonly cluster: Cluster
  readonly topic: Topic
}

export interface Backup {
  readonly id: string
  readonly of: Cluster
  readonly atMs: number
  /** The model of its topics. */
  readonly topics: readonly Topic[]
}

export interface Erasure extends Request {
  readonly cluster: Cluster
  readonly identity: number
  readonly person: string
  /** Those that a condition may have missed, since they could have left before. */
  readonly unseen: ReadonlySet<number>
}

export interface Printout {
  readonly code: number
  readonly result: Printed | null
  readonly said: string
}

/** What a backup or the doctor prints. */
interface Printed {
  readonly id: string
  readonly findings: readonly { readonly severity: string }[]
}

/** The long-lived clusters on which many runs play. */
export interface Hosts {
  readonly main: Cluster
  readonly other: Cluster
  /** The names of a run have the numbers after this one. */
  readonly firstNumber: number
}

export function flagsOf({ keptMs }: World, flushMs: number): Flags {
  return {
    '--table-flush-interval-ms': `${flushMs}`,
    '--log-retention-check-interval-ms': '4000',
    '--log-cleaner-backoff-ms': '4000',
    '--topic-delete-delay-ms': `${keptMs}`,
    '--offsets-retention-minutes': '10000000',
    '--offsets-topic-num-partitions': '2',
    '--transaction-state-log-num-partitions': '2',
    '--auto-create-topics-enable': 'false',
  }
}

export class Run {
  readonly world: World
  readonly random: () => number
  /** Why operations were refused, and how often. */
  readonly refusals = new Map<string, number>()
  backups: Backup[] = []
  readonly erasures: Erasure[] = []
  /** The timestamps of the rows that were erased in any derived topic. */
  readonly erasedRows = new Set<number>()
  /** By person: how often it was erased. Its later records have another note. */
  readonly generations = new Map<string, number>()
  /** One write at a time, so that the records of a key have an order. */
  readonly writes = new Serial()
  readonly clusters: Cluster[] = []
  main: Cluster
  /** The person that is being erased, which writes nothing meanwhile. */
  silent: string | null = null
  /** Whether a producer writes beside each operation. */
  isBusy = false
  /** Records up to this timestamp were there at a check. */
  checkedUntil = 0
  /** Another program may have put rows into a table twice, which Bayou repairs within a minute. */
  hasOptimized = false
  /** The backup that runs beside the operations that change no model. */
  backingUp: Promise<unknown> = Promise.resolve()
  /** For `bayou backup create --keep`. */
  backupsKept = 'forever'
  /** The records that consumers have got in all checks. */
  checkedRecords = 0
  readonly #flags: Flags
  readonly #prefix: string
  readonly #beside = new Set<Promise<unknown>>()
  #other: Cluster | null = null
  #failure: Error | null = null
  #numbers: number
  #timestamp = 0

  constructor(world: World, seed: number, hosts?: Hosts) {
    this.world = world
    this.random = seededRandom(seed)
    this.#flags = flagsOf(world, seed % 2 === 0 ? 1000 : 8000)
    this.#numbers = hosts?.firstNumber ?? 0
    this.#prefix = hosts === undefined ? 'cluster' : `run-${hosts.firstNumber}`
    this.main = this.newCluster(hosts?.main)
    if (hosts !== undefined) this.#other = this.newCluster(hosts.other)
  }

  get nowMs(): number {
    return this.world.clock.now()
  }

  /** Those of the main cluster first. Without the deleted ones that may have been purged. */
  get topics(): Held[] {
    const isKnown = ({ deletion }: Topic): boolean =>
      deletion === null || this.nowMs - deletion.atMs < this.world.keptMs - 3 * this.world.lagMs
    return [this.main, this.#other].flatMap(cluster => cluster?.topics.filter(isKnown).map(topic => ({ cluster, topic })) ?? [])
  }

  nextNumber(): number {
    return ++this.#numbers
  }

  async nextTimestamp(): Promise<number> {
    while (this.nowMs <= this.#timestamp) await this.sleep(1)
    return (this.#timestamp = this.nowMs)
  }

  below(count: number): number {
    return Math.floor(this.random() * count)
  }

  sleep(ms: number): Promise<void> {
    return this.world.clock.sleep(ms)
  }

  newCluster(host?: Cluster): Cluster {
    this.clusters.push(new Cluster(this.world, `${this.#prefix}-${this.clusters.length + 1}`, this.#flags, host))
    return this.clusters.at(-1)!
  }

  addBroker(cluster: Cluster): Promise<number> {
    // Three starts in four come before the others have noticed the end.
    return cluster.add(() => (this.below(4) === 0 && cluster.size > 1 ? 15_000 : this.below(1000)))
  }

  /** The source of links, and the place for topics that are restored elsewhere. */
  async otherCluster(): Promise<Cluster> {
    if (this.#other === null) await this.addBroker((this.#other = this.newCluster()))
    return this.#other
  }

  /** Lets work go on during the next operations. `settle` waits for it. */
  beside(work: () => Promise<unknown>): Promise<unknown> {
    const done = work().catch((error: Error) => (this.#failure ??= error))
    this.#beside.add(done)
    return done.finally(() => this.#beside.delete(done))
  }

  async settle(): Promise<void> {
    while (this.#beside.size > 0) await Promise.all(this.#beside)
    if (this.#failure !== null) throw this.#failure
  }

  /** Returns whether a request has taken effect. `codes`: the refusals that follow from an earlier attempt that has. */
  isDone(what: string, { isDone, wasRepeated, body }: Answer, ...codes: string[]): boolean {
    if (isDone || (wasRepeated && codes.includes(body.code ?? ''))) return true
    this.refuse(what, body.error ?? JSON.stringify(body))
    return false
  }

  refuse(what: string, why: string): void {
    const key = `${what}: ${why
      .replaceAll(/\S*[\d/]\S*/g, '_')
      .replaceAll('\n', ' ')
      .slice(0, 140)}`
    this.refusals.set(key, (this.refusals.get(key) ?? 0) + 1)
  }

  /** Runs `bayou … --json` in this process. */
  async command(...args: string[]): Promise<Printout> {
    const [stdout, stderr] = [new PassThrough(), new PassThrough()]
    let [out, said] = ['', '']
    stdout.on('data', (text: Buffer) => (out += text.toString()))
    stderr.on('data', (text: Buffer) => (said += text.toString()))
    const notHere = (): never => {
      throw new Error('the world starts the brokers')
    }
    const code = await runCli([...args, '--json'], {
      environment: process.env,
      streams: { stdin: new PassThrough(), stdout, stderr },
      out: text => (out += text),
      error: text => (said += text),
      serve: notHere,
      drain: notHere,
      addUser: notHere,
    })
    return { code, said, result: JSON.parse(out || 'null') as Printed | null }
  }

  /** Returns the keys of the objects that have one of the texts. */
  async search(store: string, texts: readonly string[]): Promise<string[]> {
    return await objectsWith(await this.world.objectsOf(store), ...texts)
  }

  async verify(store: string): Promise<void> {
    const { result, said } = await this.command('doctor', '--store', store, '--verify')
    const error = result?.findings.find(({ severity }) => severity === 'error')
    if (result === null || error !== undefined) throw new Violation('the doctor finds an error', `${JSON.stringify(error)} ${said}`)
  }

  /** Repeats a check until it finds no violation. Throws the last one after `ms`, or the patience of the world. With 0 there is one attempt. */
  async eventually<T>(ms: number, check: () => Promise<T>): Promise<T> {
    const untilMs = this.world.clock.monotonic() + (ms && Math.max(ms, this.world.patienceMs))
    for (let pauseMs = 1000; ; pauseMs = Math.min(2 * pauseMs, 16_000)) {
      try {
        return await check()
      } catch (error) {
        if (!(error instanceof Violation) || this.world.clock.monotonic() >= untilMs) throw error
      }
      await this.sleep(pauseMs)
    }
  }
}
