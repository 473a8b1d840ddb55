/** The course of a run: players with their rounds, accidents, the load, the applications, the changes of release and the samples, all at once. */
import { loadavg } from 'node:os'
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { StoreError } from '../../storage/objects/object-store.ts'
import { seededRandom } from '../simulation/sim-env.ts'
import { Cluster } from '../together/cluster.ts'
import { operations } from '../together/operations/all.ts'
import type { Draw } from '../together/operations/operation.ts'
import { SKIPPED, playLine } from '../together/play.ts'
import type { RealProcess } from '../together/real-world.ts'
import { flagsOf } from '../together/run.ts'
import { parse } from '../together/script.ts'
import type { Script } from '../together/script.ts'
import { Applications } from './applications.ts'
import { SPAN_MINUTES } from './levels.ts'
import { Load } from './load.ts'
import type { ChaosMachine } from './machine.ts'
import type { Report } from './report.ts'
import { checkNoTableLeft, numberIn, retire } from './retire.ts'
import { Round } from './round.ts'
import type { Stage } from './round.ts'
import { takeSample } from './sampler.ts'
import { SEQUEL, scriptOf } from './scripts.ts'
import { overdue } from './series.ts'
import { slowness } from './slowness.ts'
import { MAIN } from './world.ts'
import type { ChaosWorld } from './world.ts'

const NODE_IDS = [1, 2, 3]
/** A shorter run has one for each minute. */
const PLAYERS_MAX = 4
/** All rounds of the earlier release stay until the upgrade. */
const OLD_ROUNDS_MAX = 20
const VIOLATIONS_MAX = 10
const ACCIDENTS = ['kill', 'pause', 'loseReplies']
/** The mean time from the recovery after an accident to the next one, besides those of the scripts. */
const ACCIDENT_MS = 10_000
/** How long the earlier release runs at the start, and at the end. A short run gives it a share of its time. */
const OLD = { minutes: 4, share: 1 / 6 }
const STALL_MS = 5000
/** About how long an erasure takes. Only the first one of the load may begin later than this before the end. */
const ERASURE_MINUTES = 4
/** The shortest retentions and small caches, so that objects, state and memory reach their level early. */
const FLAGS = {
  '--cache-bytes': String(16 * 2 ** 20),
  '--cold-cache-bytes': String(16 * 2 ** 20),
  '--table-log-retention-ms': '600000',
  '--table-deleted-file-retention-ms': '600000',
  '--journal-retention-ms': '600000',
  '--lane-retention-ms': '60000',
  '--lane-checkpoint-interval-ms': '10000',
  '--producer-id-expiration-ms': '1200000',
  '--transactional-id-expiration-ms': '1200000',
  '--transaction-remove-expired-transaction-cleanup-interval-ms': '60000',
}

export interface Options {
  readonly minutes: number
  readonly seed: number
  readonly folder: string
}

export class Chaos implements Stage {
  readonly world: ChaosWorld
  readonly report: Report
  readonly main: Cluster
  readonly other: Cluster
  readonly verifiedMs = new Map<string, number>()
  readonly applications = new Applications()
  readonly load: Load
  /** Infinity until all brokers are of this source. */
  upgradedMinute: number
  readonly #options: Options
  readonly #random: () => number
  /** The rounds that wait for their check after the upgrade. */
  readonly #parked: Round[] = []
  #startMs = performance.now()
  #begun = 0
  #rollback: 'none' | 'due' | 'begun' | 'done'

  constructor(world: ChaosWorld, report: Report, options: Options) {
    this.world = world
    this.report = report
    this.#options = options
    this.#random = seededRandom(options.seed)
    this.upgradedMinute = world.oldProgram === null ? 0 : Infinity
    this.#rollback = world.oldProgram === null ? 'none' : 'due'
    if (this.isOld) for (const id of NODE_IDS) world.oldIds.add(id)
    const flags = { ...flagsOf(world, 8000), ...FLAGS, '--sql-scratch-dir': options.folder }
    this.main = new Cluster(world, MAIN, flags)
    this.other = new Cluster(world, 'source', flags)
    this.load = new Load(this.main)
  }

  get isOld(): boolean {
    return !this.#isUpgraded || this.#rollback === 'begun' || this.#rollback === 'done'
  }

  get summary(): string[] {
    const { acknowledged, erasureSeconds } = this.load
    return [
      `applications: ${this.applications.summary}`,
      `load: ${acknowledged} records; its erasures took ${erasureSeconds.join(', ') || '-'} s`,
      `after an accident, all served again within ${Math.ceil(this.world.recovery.longestMs / 1000)} s`,
    ]
  }

  get minute(): number {
    return (performance.now() - this.#startMs) / 60_000
  }

  get #isUpgraded(): boolean {
    return this.upgradedMinute !== Infinity
  }

  /** From then on no accident begins, so that the changes of release end soon. */
  get #isLate(): boolean {
    return this.minute >= this.#options.minutes || this.#isOver
  }

  /** The load goes on until the rollback has ended. */
  get #isOver(): boolean {
    const isRolledBack = this.#rollback === 'none' || this.#rollback === 'done'
    return (this.minute >= this.#options.minutes && isRolledBack) || this.report.violations.length >= VIOLATIONS_MAX
  }

  async run(): Promise<void> {
    // Three starts in four come before the others have noticed the end.
    const restartMs = (): number => (this.#random() < 0.25 && !this.#isLate ? 15_000 : 1000 * this.#random())
    await Promise.all([...NODE_IDS.map(() => this.main.add(restartMs)), this.other.add(restartMs)])
    await Promise.all([this.applications.start(this.main, this.#options.folder), this.load.create()])
    const round = new Round(this, 0, this.#options.seed)
    round.main.topics = [...this.applications.topics, ...this.load.topics]
    this.#startMs = performance.now()
    const players = Array.from({ length: Math.min(PLAYERS_MAX, Math.ceil(this.#options.minutes)) }, () => this.#playRounds())
    const producers = this.load.produce(this.world.recovery, () => this.#isOver).map(task => task.catch(this.#fail))
    const watchers = [this.#watchApplications(round), this.#watchBrokers(), this.#sample()]
    const course = [this.#changeReleases(), this.#causeAccidents(round), this.#erase(round), ...watchers, ...producers]
    await Promise.all([Promise.all(course).then(() => this.#checkClients(round)), ...players])
    this.verifiedMs.clear()
    await Promise.all([this.main, this.other].map(cluster => this.#checkStore(round, cluster)))
    this.report.collect(round)
    this.#takeProblems()
  }

  /** The last rounds are checked meanwhile. */
  async #checkClients(round: Round): Promise<void> {
    this.report.say('the last checks begin')
    this.world.endDays()
    while (this.world.recovery.hasAccident) await sleep(250)
    await Promise.all([this.applications.finish(round, this.main).catch(this.#fail), this.load.check(round).catch(this.#fail)])
    this.report.say('the applications and the load are checked')
  }

  async #checkStore(round: Round, cluster: Cluster): Promise<void> {
    await retire(round, cluster, name => numberIn(name) !== null, true).catch(this.#fail)
    await checkNoTableLeft(round, cluster).catch(this.#fail)
    await round.eventually(20_000, () => round.verify(cluster.store)).catch(this.#fail)
    this.report.say(`the store ${basename(cluster.store)} is checked`)
  }

  async #playRounds(): Promise<void> {
    while (!this.#isOver || !this.#isUpgraded || this.#parked.length > 0) {
      const parked = this.#isUpgraded ? this.#parked.pop() : undefined
      if (parked !== undefined) await this.#play(parked, SEQUEL)
      else if (this.#isOver || (!this.#isUpgraded && this.#begun >= OLD_ROUNDS_MAX)) await sleep(1000)
      else {
        const number = ++this.#begun
        await this.#play(new Round(this, number, this.#seedOf(number)), scriptOf(this.#seedOf(number), this.isOld))
      }
    }
  }

  /** When the time is over, a round goes straight to a check. */
  async #play(round: Round, script: Script): Promise<void> {
    const wasOld = !this.#isUpgraded
    try {
      const create = script.find(line => line.startsWith('create'))
      for (const line of script) {
        // After a purge of its last topic, the rest of the script would be skipped.
        const needsTopic = create !== undefined && round.topics.length === 0 && parse(line).name in operations
        for (const next of needsTopic ? [create, 'write a b c d', line] : [line]) if (!this.#isOver) await this.#playLine(round, next)
      }
      if (wasOld) {
        await round.settle()
        return void this.#parked.push(round)
      }
      if (round.played.at(-1) !== 'check') await this.#playLine(round, 'check')
    } catch (error) {
      await this.report.failRound(round, this.#seedOf(round.number), error, this.world)
      // The failure that it throws is reported above.
      await round.settle().catch(() => undefined)
    }
    await this.#retire(round).catch((error: unknown) => this.report.fail(error, `the end of round ${round.number}`))
    this.report.collect(round)
    this.report.rounds++
  }

  async #playLine(round: Round, drawn: string): Promise<void> {
    const { name, words } = parse(drawn)
    const hitsVeteran = ACCIDENTS.includes(name) && Number(words[0]) === this.world.veteran
    const line = hitsVeteran ? [name, this.#one(...NODE_IDS.filter(id => id !== this.world.veteran)), ...words.slice(1)].join(' ') : drawn
    round.prepare()
    if (round.number > 0) round.played.push(line)
    this.report.event(`round ${round.number}: ${line}`)
    if ((await playLine(round, line)) !== SKIPPED) this.report.count(name, this.isOld)
  }

  async #retire(round: Round): Promise<void> {
    for (const cluster of round.clusters) {
      // Every second round leaves its topics to the expiry of deleted topics.
      if (cluster.host !== null) await retire(round, cluster, name => round.owns(name), round.number % 2 === 0)
      await cluster.end()
      if (cluster.host === null) await this.world.removeStore(cluster.store)
    }
  }

  /** Each kind comes once before any comes again. After each, a topic of the applications or the load is moved, split or joined. */
  async #causeAccidents(round: Round): Promise<void> {
    const draw: Draw = { one: (...choices) => this.#one(...choices), persons: () => [] }
    const play = (line: string): Promise<void> => this.#playLine(round, line).catch((error: unknown) => this.report.fail(error, line))
    for (const kinds: string[] = []; !this.#isLate;) {
      if (kinds.length === 0) kinds.push('kill', 'kill', 'kill', ...ACCIDENTS, ...Object.keys(slowness))
      const [kind] = kinds.splice(Math.floor(this.#random() * kinds.length), 1) as [string]
      if (kind in slowness) await this.#slowDown(kind)
      else await play(`${kind} ${operations[kind]!.draw!(draw).with(1, 0).join(' ')}`).then(() => round.settle())
      while (!this.world.recovery.isWhole && !this.#isOver) await sleep(250)
      await this.#rest(ACCIDENT_MS * this.#random())
      const change = this.#one('move', 'move', 'shards')
      if (!this.#isLate) await play(`@${this.#one(...round.main.topics.keys())} ${change} ${operations[change]!.draw!(draw).join(' ')}`)
      await this.#rest(ACCIDENT_MS * this.#random())
    }
  }

  /** Spares the brokers of the earlier release, which did not outlast slowness. Ends with the time of the run. */
  async #slowDown(kind: string): Promise<void> {
    const { seconds, hits, hasBurst = false } = slowness[kind]!
    const all = NODE_IDS.flatMap(id => this.#processOf(id) ?? []).filter(({ isOld, nodeId }) => !isOld && !this.world.oldIds.has(nodeId))
    const others = all.filter(({ nodeId }) => nodeId !== this.world.veteran)
    if (others.length === 0) return
    const victims = this.#one(...hits) === 'all' ? all : [this.#one(...others)]
    const ms = Math.max(0, Math.min(1000 * this.#one(...seconds), (this.#options.minutes - this.minute) * 60_000))
    this.report.say(`${kind} for ${Math.round(ms / 1000)} s: broker ${victims.map(({ nodeId }) => nodeId).join(', ')}`)
    this.report.count(kind, this.isOld)
    const runs = victims.map(process => slowness[kind]!.run({ process, machine: process.machine as ChaosMachine }, ms))
    await Promise.all([this.world.recovery.during(Promise.all(runs)), hasBurst && this.load.burst().catch(this.#fail)])
  }

  /** One erasure of the load follows another. */
  async #erase(round: Round): Promise<void> {
    do {
      await this.#rest(20_000)
      await this.load.erase(round).catch(this.#fail)
    } while (!this.#isOver && this.minute < this.#options.minutes - ERASURE_MINUTES)
  }

  /** Everything else goes on meanwhile. Between the upgrade and the rollback, one broker is spared, so that its memory can be judged. */
  async #changeReleases(): Promise<void> {
    const { minutes } = this.#options
    const oldMinutes = this.isOld ? Math.min(OLD.minutes, OLD.share * minutes) : 0
    if (this.isOld) {
      await this.#rest(oldMinutes * 60_000)
      await this.#roll(false)
      this.upgradedMinute = this.minute
    }
    const lastMinute = minutes - oldMinutes
    await this.#rest(((lastMinute - this.minute) / 6) * 60_000)
    if (lastMinute - this.minute >= SPAN_MINUTES) {
      const veteran = (this.world.veteran = this.#one(...NODE_IDS))
      this.report.say(`broker ${veteran} is started again, and is not killed any more`)
      await this.#processOf(veteran)?.stop()
    }
    if (this.#rollback === 'none') return
    await this.#rest((lastMinute - this.minute) * 60_000)
    this.#rollback = 'begun'
    this.world.veteran = null
    await this.#roll(true)
    this.#rollback = 'done'
  }

  async #roll(toOld: boolean): Promise<void> {
    for (const id of NODE_IDS) {
      this.report.say(`broker ${id} is ${toOld ? 'rolled back' : 'upgraded'}`)
      this.world.oldIds[toOld ? 'add' : 'delete'](id)
      for (let broker; (broker = this.#processOf(id))?.isOld !== toOld; await sleep(200)) await broker?.stop()
      await this.#rest(this.#options.minutes * 300)
    }
    this.report.say(`the ${toOld ? 'rollback' : 'upgrade'} has ended`)
  }

  async #watchApplications(round: Round): Promise<void> {
    while (!this.#isOver) await this.applications.progress(round).catch(this.#fail)
  }

  async #watchBrokers(): Promise<void> {
    const { recovery } = this.world
    while (!this.#isOver) {
      const sinceMs = performance.now()
      await sleep(1000)
      // The lines to the store pass through this process.
      if (performance.now() - sinceMs > STALL_MS) {
        this.report.say('the run itself has stalled, which counts as an accident')
        await recovery.during(Promise.resolve())
      }
      this.#takeProblems()
      const late = this.isOld ? [] : recovery.takeLate()
      const when = `${recovery.limitMs / 1000} s after the last accident, at a load average of ${loadavg()[0]!.toFixed(1)}`
      if (late.length > 0) this.report.fail(`not serving ${when}: ${late.join(', ')}`)
    }
  }

  async #sample(): Promise<void> {
    for (let minute = 1; !this.#isOver; minute = Math.floor(this.minute) + 1) {
      await this.#rest((minute - this.minute) * 60_000)
      try {
        this.report.addSample(await takeSample(this.world, this.main.store, this.minute), this.load.acknowledged)
        for (const text of overdue(this.report.samples, this.upgradedMinute)) this.report.failOnce(text)
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        // A failed listing is no fault of a broker, and costs one sample.
        this.report.say(`no sample: ${error.message}`)
      }
    }
  }

  #takeProblems(): void {
    const bugs = this.world.bugs.splice(0)
    if (bugs.length > 0) this.report.fail(`${bugs.length} bugs of brokers, first: ${bugs[0]}`)
    const errors = this.applications.takeErrors()
    if (errors.length > 0) this.report.fail(`${errors.length} errors of applications, first: ${errors[0]}`)
  }

  /** Ends early when the time is over. */
  async #rest(ms: number): Promise<void> {
    for (const untilMs = performance.now() + ms; !this.#isOver && performance.now() < untilMs;) await sleep(250)
  }

  readonly #fail = (error: unknown): void => this.report.fail(error)

  #processOf(id: number): RealProcess | undefined {
    return this.main.brokers.get(id) as RealProcess | undefined
  }

  /** Neighbouring seeds draw different pairs of operations. */
  #seedOf(round: number): number {
    return this.#options.seed * 1000 + round
  }

  #one<T>(...choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)]!
  }
}
