/** One run of the model: files, clients and brokers arrive in an order that the seed draws. */
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { Metadata } from '../../../protocol/messages/03-metadata.ts'
import type { Finding } from '../../../src/doctor/finding.ts'
import { seededRandom } from '../../simulation/sim-env.ts'
import { DAY_MS, DERIVED, TOPICS, broken, drawDeclared, valid } from './files.ts'
import type { Below, Declared, Version } from './files.ts'
import { READ_MS } from './site.ts'
import type { Pod, Site } from './site.ts'

const STEPS = 16

export class Play {
  /** What has happened, for the message of a failure. */
  readonly played: string[] = []
  readonly #site: Site
  readonly #below: Below
  /** The values in partition 0 of each topic. Their first letter is their key. */
  readonly #sent = new Map<string, string[]>()
  #newest: Version
  #rejoining: Promise<void> = Promise.resolve()
  /** Whether a client has asked for the derived topic's name at a broker that may not have known it. */
  #mayBeTaken = false

  constructor(site: Site, seed: number) {
    const random = seededRandom(seed)
    this.#site = site
    this.#below = count => Math.floor(random() * count)
    this.#newest = valid({ ...drawDeclared(this.#below), hasDerived: false })
  }

  async run(): Promise<void> {
    const { cluster, pods, clock } = this.#site
    this.#deliver(pods)
    for (const _ of pods) await cluster.add(() => this.#below(1000))
    for (let step = 0; step < STEPS; step++) {
      await this.#step()
      await clock.sleep([0, 300, 2000, READ_MS + 2000][this.#below(4)]!)
      for (const pod of pods) if (!pod.isAway) this.#checkAccess(pod)
    }
    await this.#settle()
    if (this.#newest.declared === null) {
      this.#change(valid(drawDeclared(this.#below)))
      await this.#settle()
    }
    await this.#checkRecords(this.#newest.declared!)
    assert.deepEqual(this.#site.bugs, [])
  }

  async #step(): Promise<void> {
    const below = this.#below
    const present = this.#site.pods.filter(({ isAway }) => !isAway)
    const pod = present[below(present.length)]!
    const name = TOPICS[below(TOPICS.length)]!
    const note = (text: string): number => this.played.push(text)
    const dice = below(12)
    if (dice < 2) this.#change(valid(drawDeclared(below)))
    else if (dice < 4) this.#change(broken(drawDeclared(below), below))
    else if (dice < 5) await this.#use(pod, name)
    else if (dice < 7) await this.#useDerived(pod)
    else if (dice < 9) await this.#produce(pod, name)
    else if (present.length < this.#site.pods.length) await this.#rejoining
    // A process does not start unless it can read all ACLs and users.
    else if (dice < 10 && pod.version.readers !== null) {
      note(`${pod.id} restarts`)
      await this.#site.restart(pod, below(2) === 0 ? 'kill' : 'stop')
    } else {
      note(`${pod.id} is paused, and joins again`)
      this.#rejoining = this.#site.rejoin(pod)
      this.#rejoining.catch(() => 'It is awaited later.')
    }
  }

  /** Half of the changes are late on one broker, which gets them with a later one or at the end. */
  #change(version: Version): void {
    const late = this.#site.pods[this.#below(6)]
    this.played.push(
      `${version.kind}${late === undefined ? '' : `, late on ${late.id}`}: ${JSON.stringify(version.declared ?? version.readers)}`,
    )
    this.#newest = version
    this.#deliver(this.#site.pods.filter(pod => pod !== late))
  }

  #deliver(pods: readonly Pod[]): void {
    for (const pod of pods) if (pod.history.at(-1)?.version !== this.#newest) pod.write(this.#newest)
  }

  /** Asks for a topic, as a consumer does when it subscribes. */
  async #use(pod: Pod, name: string): Promise<void> {
    const { kafka, brokers } = this.#site.cluster
    this.played.push(`a client asks ${pod.id} for ${name}`)
    const request = { topics: [{ name }], allowAutoTopicCreation: true }
    await kafka.call(async () => brokers.get(pod.id)?.kafkaPort, Metadata, 9, request, 'LEADER_NOT_AVAILABLE')
  }

  async #useDerived(pod: Pod): Promise<void> {
    // Most clients come with the release that declares the topic. One that comes before it takes the name for the rest of the run.
    if (this.#below(4) > 0) {
      this.#change(valid({ ...drawDeclared(this.#below), hasDerived: true }))
      await this.#site.clock.sleep(READ_MS)
    }
    this.#mayBeTaken ||= pod.mayHave('namesDerived').some(isNamed => isNamed !== true)
    await this.#use(pod, DERIVED)
    const topic = pod.running.services.topics.byName(DERIVED)
    assert.ok(this.#mayBeTaken || topic === null || topic.derivation !== undefined, `a client has taken the declared name ${DERIVED}`)
  }

  async #produce(pod: Pod, topic: string): Promise<void> {
    const { cluster, clock } = this.#site
    await this.#use(pod, topic)
    // A real producer would wait until the file is corrected.
    if (pod.running.services.topics.byName(topic) === null) return
    this.played.push('and produces')
    const sent = this.#sent.get(topic) ?? []
    const values = ['a', 'b', 'a'].map((key, i) => `${key}${sent.length + i}`)
    const records = values.map(value => ({
      key: Buffer.from(value[0]!),
      value: Buffer.from(value),
      timestamp: Math.floor(clock.now()),
      headers: [],
    }))
    await cluster.kafka.produce(await cluster.kafka.producer(null), { topic, partition: 0 }, records)
    this.#sent.set(topic, [...sent, ...values])
  }

  async #settle(): Promise<void> {
    const site = this.#site
    await this.#rejoining
    this.#deliver(site.pods)
    await site.clock.sleep(READ_MS)
    for (const pod of site.pods) this.#checkAccess(pod)
    await site.eventually(async () => {
      const { findings } = await site.cluster.get<{ findings: Finding[] }>('/doctor')
      const named = new Map(findings.flatMap(({ subject, message }) => (subject.startsWith('declared-') ? [[subject, message]] : [])))
      const { declared } = this.#newest
      if (declared === null) return assert.ok(named.has('declared-file declarations.file'), 'no finding names the broken file')
      for (const pod of site.pods) this.#checkEntries(pod, declared, named)
    })
  }

  /** Users and ACLs need no finding: they are always in force. */
  #checkAccess(pod: Pod): void {
    const { acls, users } = pod.running.services
    const readers = [...acls.all().values()].flat().map(({ principal }) => principal.slice('User:'.length))
    for (const [part, actual] of [
      ['readers', readers],
      ['users', users.all()],
    ] as const) {
      const allowed = pod.mayHave(part)
      assert.ok(
        allowed.some(one => isDeepStrictEqual(one, actual)),
        `broker ${pod.id} has the ${part} [${actual.join()}], and none of ${JSON.stringify(allowed)}`,
      )
    }
  }

  /** Each difference needs a cause that no broker can remove, and a finding that names it. Nothing else may have a finding. */
  #checkEntries(pod: Pod, declared: Declared, findings: ReadonlyMap<string, string>): void {
    const { topics, quotaStore } = pod.running.services
    const unexplained = new Set(findings.keys())
    const assertNamed = (subject: string, message: RegExp): void => {
      assert.match(findings.get(subject) ?? `no finding names ${subject}`, message)
      unexplained.delete(subject)
    }
    for (const { name, partitions, configs } of declared.topics) {
      const topic = topics.byName(name) ?? assert.fail(`broker ${pod.id} lacks ${name}`)
      assert.ok(topic.partitions >= partitions, `${name} lacks partitions`)
      if (topic.partitions > partitions) assertNamed(`declared-topic ${name}`, /partitions cannot be removed/)
      if (Object.entries(configs).every(([key, value]) => topic.configs[key] === value)) continue
      assert.ok(this.#sent.has(name), `${name} is empty, and has ${JSON.stringify(topic.configs)}`)
      assertNamed(`declared-topic ${name}`, /would delete/)
    }
    if (declared.hasDerived && topics.byName(DERIVED)?.derivation === undefined) {
      assert.ok(this.#mayBeTaken, `${DERIVED} is not derived, although no client has come first`)
      assertNamed(`declared-derived ${DERIVED}`, /already exists as a regular topic/)
    }
    assert.deepEqual(quotaStore.all().get('users/ann'), { consumer_byte_rate: declared.rate })
    assert.deepEqual(
      [...unexplained].map(subject => `${subject}: ${findings.get(subject)}`),
      [],
    )
  }

  /** Eight days are beyond the brokers' retention and the age at which compaction begins. */
  async #checkRecords({ topics }: Declared): Promise<void> {
    const site = this.#site
    await site.clock.sleep(10_000)
    await site.passDays(8)
    await site.clock.sleep(site.lagMs)
    for (const { name: topic, configs } of topics) {
      const [sent = [], policy] = [this.#sent.get(topic), configs['cleanup.policy']]
      if (policy.includes('delete') && configs['retention.ms'] === String(DAY_MS)) continue
      const kept = policy.includes('compact') ? sent.filter((value, i) => !sent.slice(i + 1).some(later => later[0] === value[0])) : sent
      const { records } = await site.cluster.kafka.consume({ topic, partition: 0 })
      const found = new Set(records.map(({ value }) => Buffer.from(value!).toString()))
      assert.deepEqual(
        kept.filter(value => !found.has(value)),
        [],
        `${topic} has lost records that its declaration keeps`,
      )
    }
  }
}
