/** The course of a run: players with their rounds, accidents, the applications, the upgrade and the samples, all at once. */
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
import type { Report } from './report.ts'
import { checkNoTableLeft, numberIn, retire } from './retire.ts'
import { Round } from './round.ts'
import type { Stage } from './round.ts'
import { takeSample } from './sampler.ts'
import { SEQUEL, scriptOf } from './scripts.ts'
import { MAIN } from './world.ts'
import type { ChaosWorld } from './world.ts'

const NODE_IDS = [1, 2, 3]
const PLAYERS = 4
/** All rounds of the earlier release stay until the upgrade, so they are spread over the time before it. */
const OLD_ROUNDS_MAX = 20
const VIOLATIONS_MAX = 10
const ACCIDENTS = ['kill', 'pause', 'loseReplies']
/** The mean time between two accidents, besides those of the scripts. */
const ACCIDENT_MS = 40_000
/** Work such as an erasure begins anew after a take-over, so the last minutes of each period have none of these accidents. */
const [PERIOD_MINUTES, CALM_MINUTES] = [8, 3]
/** The shortest retentions, so that objects and state reach their level early. */
const FLAGS = {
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
  /** Infinity until all brokers are of this source. */
  upgradedMinute: number
  readonly #options: Options
  readonly #random: () => number
  /** The rounds that wait for their check after the upgrade. */
  readonly #parked: Round[] = []
  #startMs = performance.now()
  #begun = 0

  constructor(world: ChaosWorld, report: Report, options: Options) {
    this.world = world
    this.report = report
    this.#options = options
    this.#random = seededRandom(options.seed)
    this.upgradedMinute = world.oldProgram === null ? 0 : Infinity
    if (this.isOld) for (const id of NODE_IDS) world.oldIds.add(id)
    const flags = { ...flagsOf(world, 8000), ...FLAGS, '--sql-scratch-dir': options.folder }
    this.main = new Cluster(world, MAIN, flags)
    this.other = new Cluster(world, 'source', flags)
  }

  get isOld(): boolean {
    return this.upgradedMinute === Infinity
  }

  get minute(): number {
    return (performance.now() - this.#startMs) / 60_000
  }

  get #isOver(): boolean {
    return this.minute >= this.#options.minutes || this.report.violations.length >= VIOLATIONS_MAX
  }

  async run(): Promise<void> {
    // Three starts in four come before the others have noticed the end.
    const restartMs = (): number => (this.#random() < 0.25 ? 15_000 : 1000 * this.#random())
    await Promise.all([...NODE_IDS.map(() => this.main.add(restartMs)), this.other.add(restartMs)])
    await this.applications.start(this.main, this.#options.folder)
    const round = new Round(this, 0, this.#options.seed)
    round.main.topics = this.applications.topics
    this.#startMs = performance.now()
    const players = Array.from({ length: PLAYERS }, () => this.#playRounds())
    await Promise.all([this.#upgrade(), this.#causeAccidents(round), this.#watchApplications(round), this.#sample(), ...players])
    this.report.say('the last checks begin')
    this.verifiedMs.clear()
    for (const step of [
      () => this.applications.finish(round, this.main),
      ...[this.main, this.other].flatMap(cluster => [
        () => retire(round, cluster, name => numberIn(name) !== null, true),
        () => checkNoTableLeft(round, cluster),
        () => round.eventually(20_000, () => round.verify(cluster.store)),
      ]),
    ])
      await step().catch((error: unknown) => this.report.fail(error))
    this.report.collect(round)
    this.#takeProblems()
  }

  async #playRounds(): Promise<void> {
    const spacing = this.#options.minutes / 2 / OLD_ROUNDS_MAX
    while (!this.#isOver || this.isOld || this.#parked.length > 0) {
      const parked = this.isOld ? undefined : this.#parked.pop()
      if (parked !== undefined) await this.#play(parked, SEQUEL)
      else if (this.#isOver || (this.isOld && this.#begun >= Math.min(OLD_ROUNDS_MAX, PLAYERS + this.minute / spacing))) await sleep(1000)
      else {
        const number = ++this.#begun
        await this.#play(new Round(this, number, this.#seedOf(number)), scriptOf(this.#seedOf(number), this.isOld))
      }
    }
  }

  /** When the time is over, a round goes straight to a check. */
  async #play(round: Round, script: Script): Promise<void> {
    const wasOld = this.isOld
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

  /** Between two accidents, a topic of the applications is moved, split or joined. */
  async #causeAccidents(round: Round): Promise<void> {
    const draw: Draw = { one: (...choices) => this.#one(...choices), persons: () => [] }
    while (!this.#isOver) {
      const [accident, change] = [this.#one('kill', ...ACCIDENTS), this.#one('move', 'move', 'shards')]
      const lines = [
        `${accident} ${operations[accident]!.draw!(draw).with(1, 0).join(' ')}`,
        `@${this.#one(...round.main.topics.keys())} ${change} ${operations[change]!.draw!(draw).join(' ')}`,
      ]
      for (const line of lines) {
        await this.#rest(ACCIDENT_MS * this.#random())
        const leftMinutes = PERIOD_MINUTES - (this.minute % PERIOD_MINUTES)
        if (leftMinutes < CALM_MINUTES) await this.#rest(leftMinutes * 60_000)
        if (!this.#isOver) await this.#playLine(round, line).catch((error: unknown) => this.report.fail(error, line))
      }
    }
    await round.settle()
  }

  /** Rounds, accidents and applications go on meanwhile. A little later, one broker is spared for the rest of the run. */
  async #upgrade(): Promise<void> {
    const { minutes } = this.#options
    if (this.isOld) {
      await this.#rest((minutes / 2) * 60_000)
      for (const id of NODE_IDS) {
        this.report.say(`broker ${id} is upgraded`)
        this.world.oldIds.delete(id)
        for (let broker; (broker = this.#processOf(id))?.isOld !== false; await sleep(200)) await broker?.stop()
        await this.#rest(minutes * 500)
      }
      this.upgradedMinute = this.minute
      this.report.say('the upgrade has ended')
    }
    await this.#rest(((minutes - this.minute) / 6) * 60_000)
    if (minutes - this.minute < SPAN_MINUTES) return
    const veteran = (this.world.veteran = this.#one(...NODE_IDS))
    this.report.say(`broker ${veteran} is started again, and has no more accidents`)
    await this.#processOf(veteran)?.stop()
  }

  async #watchApplications(round: Round): Promise<void> {
    while (!this.#isOver) await this.applications.progress(round).catch((error: unknown) => this.report.fail(error))
  }

  async #sample(): Promise<void> {
    for (let minute = 1; !this.#isOver; minute = Math.floor(this.minute) + 1) {
      await this.#rest((minute - this.minute) * 60_000)
      this.#takeProblems()
      try {
        this.report.addSample(await takeSample(this.world, this.main.store, this.minute), this.applications.acknowledged)
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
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
