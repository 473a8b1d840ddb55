/**
 * A topic moves to a second broker and back, beginning at one await point of its first leader: a timer that fires, or a call of the store
 * that begins or is answered. Awaits between two of these run in one turn, in which no move can begin.
 *
 * Meanwhile there are an idempotent and a transactional producer, a reader of the table and one at the end, another program that appends and
 * deletes rows, and slow maintenance. All runs have one seed, so they are the same up to the move.
 */
import { attributes, isControl, iterateBatches, producerId } from '../../../protocol/records/batch.ts'
import type { BatchToEncode } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import type { LedShard } from '../../../storage/shard/led-shard.ts'
import { OtherProgram, location } from '../../storage/appended/other-program.ts'
import { append, batchOf } from '../../storage/partition/support.ts'
import { SimEnv } from '../sim-env.ts'
import { RETENTION_MS, startNode } from './brokers.ts'
import type { Node } from './brokers.ts'
import { Expected } from './expected.ts'
import type { Served, Written } from './expected.ts'
import { asClientRead, collectTerms, outsideOfTerms } from './terms.ts'

/**
 * `atOnce` and `later` say when the topic returns. They seal it at the await point itself, as a move does whose wait for a flush times out.
 * `afterFlush` waits for the flush, and returns at once.
 */
export const ways = ['atOnce', 'later', 'afterFlush'] as const
export type Way = (typeof ways)[number]

const PARTITIONS = [0, 1]
const AWAY_MS = 2500
const MINUTE = 60_000
/** The clients are busy at these times. The checks of retention, compaction and vacuum come at full minutes, and the table is quiet between. */
const BURSTS_MS = [0, MINUTE - 500, 12 * MINUTE - 500]

export class Scenario {
  readonly env = new SimEnv(1)
  readonly violations: string[] = []
  readonly terms = collectTerms()
  /** The jobs that were done. */
  readonly done = new Set<string>()
  readonly nodes: Node[] = []
  /** Await points of the first leader in the script. */
  steps = 0
  readonly #store = new MemoryStore({ clock: this.env.clock })
  readonly #other = new OtherProgram(this.env, this.#store)
  readonly #expected = new Expected()
  /** Deleted keys, with the version that the table had then. */
  readonly #deleted = new Map<string, number>()
  readonly #sequences = PARTITIONS.map(() => 0)
  #topic = ''
  /** How far the wall clocks of the brokers are behind. */
  #behindMs = 0
  #moves: Promise<void> | undefined

  /** Without a `step`, the topic stays. Never rejects. */
  static async run(way: Way, step = Infinity): Promise<Scenario> {
    const scenario = new Scenario()
    await scenario.env.run(scenario.#play(way, step), 30 * MINUTE).catch((error: unknown) => {
      scenario.violations.push(error instanceof Error ? (error.stack ?? error.message) : String(error))
    })
    scenario.violations.push(...scenario.terms.flatMap(({ violations }) => violations))
    return scenario
  }

  async #play(way: Way, step: number): Promise<void> {
    await this.#start()
    const { process } = this.nodes[0]!
    const before = process.steps
    process.whenStopped(() => {
      this.#moves = outsideOfTerms(() => this.#moveAndReturn(way))
      this.env.setTimer(0, () => process.resume())
    })
    process.pauseAfter(step - 1)
    for (const [burst, atMs] of BURSTS_MS.entries()) {
      await this.#pass(Math.max(0, atMs - this.env.nowMs))
      let isBusy = true
      const writers = Promise.all([this.#produce(burst), this.#transact(burst), this.#writeTable(burst)])
      await Promise.all([writers.then(() => (isBusy = false)), this.#keepReading(() => isBusy)])
      if (this.#moves !== undefined) break
    }
    await this.#pass(2000)
    process.disarm()
    this.steps = process.steps - before
    await this.#moves
    // Before maintenance replaces what an earlier term may have left in the caches.
    for (const partition of PARTITIONS) await this.#readAll(partition)
    await this.#pass(2 * MINUTE)
    await this.#checkEnd()
  }

  async #start(): Promise<void> {
    const store = this.#store
    const remove = store.delete.bind(store)
    store.delete = async keys => {
      const version = (await this.#other.versions()).length - 1
      for (const key of keys) if (!this.#deleted.has(key)) this.#deleted.set(key, version)
      await remove(keys)
    }
    for (const i of [0, 1]) {
      const unowned = (what: string): void => {
        if (this.nodes[i]!.broker.engine.bundles.statusOf(this.#topic) === 'elsewhere') this.violations.push(`${what} without the topic`)
      }
      const observer = { unowned, done: (job: string) => this.done.add(job), failed: (what: string) => this.violations.push(what) }
      const node = await startNode(this.env, store, 1 + i, observer, () => this.#behindMs)
      this.nodes.push(node)
      if (i > 0) continue
      this.#topic = await node.broker.createTopic('orders', PARTITIONS.length)
      await node.broker.engine.tableCreated(this.#topic, MINUTE)
    }
    await this.nodes[0]!.broker.journal.poll()
    await this.#produceExpired()
  }

  /** Gives each partition a record that the first retention check deletes. */
  async #produceExpired(): Promise<void> {
    this.#behindMs = 2 * RETENTION_MS
    for (const partition of PARTITIONS) {
      const id = `expired ${partition}`
      await this.#send({ id, key: id, partition, isExpired: true }, { producerId: 1, baseSequence: this.#sequences[partition]!++ })
    }
    while ((await this.#leader()).logs.some(log => log.flushedOffset === 0)) await this.#pass(10)
    this.#behindMs = 0
  }

  async #moveAndReturn(way: Way): Promise<void> {
    for (const [from, to] of [this.nodes, this.nodes.toReversed()] as [Node, Node][]) {
      if (way !== 'afterFlush') from.broker.engine.shard(this.#topic)!.flushNow = async () => undefined
      await from.broker.engine.bundles.move([this.#topic], to.broker.engine.incarnation)
      await to.broker.journal.poll()
      while (to.broker.engine.bundles.statusOf(this.#topic) !== 'serving') await this.#pass(5)
      if (way === 'later') await this.#pass(AWAY_MS)
    }
  }

  #pass(ms: number): Promise<void> {
    return this.env.clock.sleep(ms)
  }

  /** Also a leader whose topic is leaving. */
  async #leader(): Promise<LedShard> {
    for (;;) {
      const [topic] = this.nodes.flatMap(({ broker }) => broker.engine.shard(this.#topic) ?? [])
      if (topic !== undefined) return topic
      await this.#pass(10)
    }
  }

  // ---- writers ----------------------------------------------------------------------------------------------------------------

  /** Appends until it is acknowledged, and returns the offset. */
  async #insist(partition: number, write: (log: StoredPartitionLog) => { readonly kind: string; readonly lastOffset?: number }) {
    for (; ; await this.#pass(10)) {
      const log = (await this.#leader()).partition(partition)!
      const { kind, lastOffset } = write(log)
      if (kind === 'notLeader') continue
      if (lastOffset === undefined) throw new Error(`an append is refused: ${kind}`)
      if ((await new Promise(resolve => log.whenDurable(lastOffset, resolve))) === 'durable') return lastOffset
    }
  }

  async #send(record: Written, producer: Partial<BatchToEncode>): Promise<void> {
    this.#expected.add(record)
    const timestamp = this.env.clock.now() - this.#behindMs
    const records = [{ timestamp, key: Buffer.from(record.key), value: Buffer.from(record.id) }]
    const offset = await this.#insist(record.partition, log => append(log, batchOf([], { producerEpoch: 0, records, ...producer })))
    if ((record.offset ??= offset) !== offset) this.violations.push(`${record.id} was acknowledged at ${offset}, read at ${record.offset}`)
  }

  async #produce(burst: number): Promise<void> {
    for (let n = 0; n < 6; n++) {
      const [id, partition] = [`record ${burst}.${n}`, n % 2]
      const record = { id, partition, key: n < 4 ? id : 'repeated' }
      await this.#send(record, { producerId: 1, baseSequence: this.#sequences[partition]!++ })
      await this.#pass(180)
    }
  }

  async #transact(burst: number): Promise<void> {
    await this.#pass(400)
    for (const committed of [true, false]) {
      const producer = { producerId: 10 + 2 * burst + Number(committed), producerEpoch: 0 }
      for (const partition of PARTITIONS) {
        const id = `transaction ${producer.producerId}.${partition}`
        await this.#send({ id, key: id, partition, isAborted: !committed }, { ...producer, baseSequence: 0, transactional: true })
      }
      await this.#pass(100)
      for (const partition of PARTITIONS)
        await this.#insist(partition, log => log.appendMarker({ ...producer, coordinatorEpoch: 0, committed }))
    }
  }

  /** Appends a row, and then deletes a record that readers have got from the table. */
  async #writeTable(burst: number): Promise<void> {
    await this.#pass(600)
    const row = { id: `row ${burst}`, key: `row ${burst}`, partition: burst % 2 }
    this.#expected.add({ ...row })
    await this.#other.append([row])
    await this.#pass(700)
    const id = `record ${burst}.2`
    while (!(await this.#other.rows()).some(one => one.id === id)) await this.#pass(100)
    const record = this.#expected.written.get(id)!
    record.isDoomed = true
    while ((await (await this.#other.merge(id, null, []))()) === null);
    record.deletedAtMs = this.env.nowMs
    // A leader that loads the table from it sees no commit that deletes rows.
    await this.#other.checkpoint()
    await this.#pass(500)
  }

  // ---- readers ----------------------------------------------------------------------------------------------------------------

  async #keepReading(isBusy: () => boolean): Promise<void> {
    for (let pass = 0; isBusy(); pass++) {
      await this.#readAll(pass % 2)
      await this.#pass(250)
    }
  }

  /** Reads a partition from its start, at whichever broker leads it, and checks the records. Then asks for more, which polls the table. */
  async #readAll(partition: number): Promise<Served[]> {
    const startedMs = this.env.nowMs
    const served: Served[] = []
    let next = 0
    for (;;) {
      const topic = await this.#leader()
      const log = topic.partition(partition)!
      next = Math.max(next, log.logStartOffset)
      if (next >= log.lastStableOffset) {
        log.placeOf(next, 'readCommitted')
        break
      }
      const request = { fromOffset: next, maxBytes: 300, atLeastOne: true, isolation: 'readCommitted' } as const
      const outcome = await asClientRead(topic, () => log.read(request))
      for (const chunk of outcome.kind === 'records' ? outcome.chunks : []) {
        for (const { start, end } of iterateBatches(chunk)) {
          const isAborted = outcome.kind === 'records' && outcome.aborted?.some(one => one.producerId === producerId(chunk, start)) === true
          for (const { offset, value } of recordsOf(chunk.subarray(start, end))) {
            if (offset < request.fromOffset) continue
            next = offset + 1
            if (!isAborted && !isControl(attributes(chunk, start))) served.push({ id: Buffer.from(value!).toString(), offset })
          }
        }
      }
      if (next === request.fromOffset) await this.#pass(20)
    }
    this.violations.push(...this.#expected.check(partition, served, next, startedMs).map(wrong => `a reader: ${wrong}`))
    return served
  }

  async #checkEnd(): Promise<void> {
    const { violations } = this
    for (const partition of PARTITIONS) {
      // A poll finds what the other program has appended last.
      await this.#readAll(partition)
      await this.#pass(5000)
      const served = await this.#readAll(partition)
      const rows = (await this.#other.rows()).filter(row => row.partition === partition).map(({ id, offset }) => ({ id, offset: offset! }))
      rows.sort((a, b) => a.offset - b.offset)
      violations.push(...this.#expected.check(partition, rows, Infinity, Infinity).map(wrong => `the table: ${wrong}`))
      const { logStartOffset } = (await this.#leader()).partition(partition)!
      const [table, topic] = [rows.filter(({ offset }) => offset >= logStartOffset), served].map(some => JSON.stringify(some))
      if (table !== topic) violations.push(`the table has ${table}, and the topic ${topic}`)
    }
    for (const [version, { files }] of (await this.#other.versions()).entries())
      for (const { path } of files)
        if (version >= (this.#deleted.get(`${location}/${path}`) ?? Infinity)) violations.push(`${path} of version ${version} was deleted`)
    const open = this.terms.filter(({ isOver }) => !isOver).length
    if (open !== 1 || this.terms.length !== (this.#moves === undefined ? 1 : 3))
      violations.push(`${open} of ${this.terms.length} terms go on`)
  }
}
