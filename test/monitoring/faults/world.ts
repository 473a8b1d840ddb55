/** Whole brokers in virtual time, with what faults need besides: a bucket with a clock, a firewall, lifelines and scheduled backups. */
import childProcess from 'node:child_process'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import tls from 'node:tls'
import { Gauge } from 'prom-client'
import { backUp } from '../../../src/backup/backups.ts'
import type { BackupJob } from '../../../src/backup/child.ts'
import type { BrokerParts, RunningBroker } from '../../../src/broker.ts'
import { Metrics } from '../../../src/metrics/metrics.ts'
import { Peers } from '../../../src/peers/peers.ts'
import type { PeerNetwork } from '../../../storage/cluster/context.ts'
import { ClusterMember } from '../../../storage/cluster/member.ts'
import { BucketStore } from '../../../storage/objects/bucket/bucket-store.ts'
import type { BucketService } from '../../../storage/objects/bucket/bucket-store.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { VirtualNetwork } from '../../simulation/cluster/lifelines.ts'
import { StoreBehindLine } from '../../simulation/slow/line.ts'
import type { Line } from '../../simulation/slow/line.ts'
import type { DeltaReader } from '../../support/delta-reader.ts'
import { Machine } from '../../together/virtual/machine.ts'
import { VirtualWorld } from '../../together/virtual/world.ts'

// oxlint-disable-next-line typescript/unbound-method
const [{ join }, { send }] = [ClusterMember.prototype, Peers.prototype]

export class FaultyWorld extends VirtualWorld {
  readonly lifelines = new VirtualNetwork(this.env.clock)
  line: Line | undefined
  storeClockAheadMs = 0
  readonly #rules: FaultRule[] = [{ delayMs: [10, 40] }]
  readonly #networks = new Map<Machine, PeerNetwork>()
  readonly #members = new Map<Machine, ClusterMember>()

  constructor(seed = 1, python: DeltaReader | null = null) {
    super(seed, python, process.env['TRACE'] === undefined ? undefined : line => process.stderr.write(`${line}\n`))
    const [networks, members] = [this.#networks, this.#members]
    Peers.prototype.openLifeline = (to, signal) => networks.get(Machine.current!)!.connect(to, signal)
    Peers.prototype.isRefusedBy = broker => networks.get(Machine.current!)!.refuses(broker)
    ClusterMember.prototype.join = function (...args) {
      members.set(Machine.current!, this)
      return join.apply(this, args)
    }
    const { fork } = childProcess
    childProcess.fork = ((program: URL, args: string[], options: object) =>
      program.pathname.endsWith('/backup/child.ts') ? backupChild(JSON.parse(args[0]!)) : fork(program, args, options)) as typeof fork
    syncBuiltinESMExports()
  }

  /** For the requests of all brokers to their stores. It precedes the earlier rules. */
  addRule(rule: FaultRule): void {
    this.#rules.unshift({ delayMs: [10, 40], ...rule })
  }

  /** Requests between brokers take their real path, and get a socket that never connects. Lifelines stay open. */
  dropNewConnections(): void {
    Peers.prototype.send = send
    tls.connect = () => new net.Socket() as tls.TLSSocket
    syncBuiltinESMExports()
  }

  protected override doorTo(store: ObjectStore): FaultyStore {
    return new FaultyStore(new StoreBehindLine(store, () => this.line), this.env, this.#rules)
  }

  protected override async startBroker(parts: BrokerParts): Promise<RunningBroker> {
    const { env } = parts
    const machine = Machine.current!
    let running: RunningBroker | undefined = undefined
    const host = { incarnation: () => running?.incarnation, member: () => this.#members.get(machine)!, step: machine.step.bind(machine) }
    this.#networks.set(machine, this.lifelines.add(host))
    machine.whenStopped(how => how === 'kill' && this.lifelines.remove(host))
    // The metrics of the real process would be those of the test.
    const metrics = new Metrics({ process: false })
    new Gauge({ name: 'process_start_time_seconds', help: 'Virtual', registers: [metrics.registry] }).set(env.clock.now() / 1000)
    const service = serviceOver((parts.store as RetryingStore).inner, () => this.clock.now() + this.storeClockAheadMs)
    const bucket = new BucketStore(service, '', { root: parts.store.url, endpoint: 'http://memory.invalid' }, env)
    return (running = await super.startBroker({ ...parts, metrics, store: new RetryingStore(bucket, env) }))
  }
}

/** The server of a bucket without rules or versions. Its responses tell its time. */
function serviceOver(store: ObjectStore, now: () => number): BucketService {
  const respond = (status: number, body?: unknown) => ({
    status: body === null ? 404 : status,
    body,
    header: (name: string) => ({ date: new Date(now()).toUTCString(), 'transfer-encoding': 'chunked' })[name],
  })
  return {
    async get(name, { headers }) {
      const [first, last] = headers?.range?.match(/\d+/g).map(Number) ?? []
      return first === undefined ? respond(200, await store.get(name)) : respond(206, await store.getRange(name, first, last + 1))
    },
    head: async name => respond(200, await store.head(name)),
    metaOf: ({ body }) => body,
    async put(name, { body, signal }, ifAbsent) {
      const outcome = await (ifAbsent ? store.putIfAbsent(name, body, signal) : store.put(name, body))
      if (outcome?.kind === 'unknown') throw outcome.cause
      return respond(outcome?.kind === 'exists' ? 412 : 200)
    },
    isTaken: ({ status }) => status === 412,
    errorOf: () => ({ kind: 'invalid' }),
    list: ({ prefix, ...options }) => store.list(prefix, options),
    delete: names => store.delete(names),
    close: () => undefined,
  } as unknown as BucketService
}

/** Makes the backup in this process, which has the stores. */
function backupChild({ places, store, keepMs }: BackupJob): EventEmitter {
  const child = new EventEmitter()
  const end = (reply: object): void => {
    child.emit('message', { requests: [], reply })
    child.emit('close')
  }
  backUp(places, store, { keepMs, isFull: false, onProgress: () => {}, warn: () => {} }).then(
    ({ backup }) => end(backup),
    (error: Error) => end({ error: error.message }),
  )
  return child
}
