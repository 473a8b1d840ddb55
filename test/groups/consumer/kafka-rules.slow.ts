/**
 * Compares our coordinator with Kafka's rules (`kafka-rules.ts`) over random events: heartbeats with right and wrong epochs and partitions,
 * restarts of static members, changed subscriptions, removals by an administrator, new partitions and silence.
 * Responses, epochs and assignments must be the same after every event.
 *
 *     SEEDS=1 FUZZ_SEED=17 node --test test/groups/consumer/kafka-rules.slow.ts     replays one seed
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorName } from '../../../protocol/errors.ts'
import { ASSIGNORS } from '../../../src/groups/consumer/assignors.ts'
import type { HeartbeatReply, Partitions } from '../../../src/groups/consumer/types.ts'
import { ORDERS, USERS, World } from '../world.ts'
import { KafkaConsumerGroup } from './kafka-rules.ts'
import type { Answer, Beat, Member, Rules } from './kafka-rules.ts'
import { beat } from './support.ts'
import { seedRange } from '../../support/seeds.ts'

const SESSION_MS = 45_000
const REBALANCE_MS = 20_000
const STEPS = 80
const GROUP = 'g'
const ids = new Map([
  ['orders', ORDERS],
  ['users', USERS],
])
const names = new Map(Array.from(ids, ([name, id]) => [id, name]))

const seeds = seedRange(150)

test("a consumer group does what Apache Kafka's rules say, whatever happens in whatever order", async () => {
  const seen = new Set<string>()
  for (const seed of seeds) await new Walk(seed, seen).run()
  if (seeds.length === 1) return
  const errors = ['NONE', 'UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'FENCED_INSTANCE_ID', 'UNRELEASED_INSTANCE_ID']
  const states = ['Empty', 'Stable', 'Reconciling']
  const missing = [...errors, ...states, 'unrevoked', 'unreleased', 'expired'].filter(each => !seen.has(each))
  assert.deepEqual(missing, [], 'the walks are too tame')
})

interface Client {
  readonly instanceId: string | null
  id: string
  starts: number
  epoch: number
  told: ReadonlySet<string>
  owned: ReadonlySet<string>
}

class Walk {
  readonly #seed: number
  readonly #seen: Set<string>
  readonly #world = new World()
  readonly #kafka: KafkaConsumerGroup
  readonly #history: string[] = []
  // The last two are one instance that was started twice.
  readonly #clients: readonly Client[] = [null, null, 'solo', 'twin', 'twin'].map(instanceId => ({
    instanceId,
    id: '',
    starts: 0,
    epoch: 0,
    told: new Set(),
    owned: new Set(),
  }))
  #random: number

  constructor(seed: number, seen: Set<string>) {
    this.#seed = seed
    this.#seen = seen
    this.#random = seed
    this.#kafka = new KafkaConsumerGroup({
      sessionMs: SESSION_MS,
      rebalanceMs: REBALANCE_MS,
      topics: () => new Map(Array.from(this.#world.topics, ([name, { partitions }]) => [name, partitions])),
      assign: members => this.#assign(members),
    })
  }

  async run(): Promise<void> {
    for (let step = 0; step < STEPS; step++) {
      await this.#world.env.advance(1 + this.#below(5))
      await this.#step(this.#clients[this.#below(this.#clients.length)] as Client)
      const members = this.#kafka.members.size
      this.#kafka.expire(this.#nowMs)
      if (this.#kafka.members.size < members) this.#seen.add('expired')
      this.#seen.add(this.#kafka.state)
      for (const { state } of this.#kafka.members.values()) this.#seen.add(state)
      await this.#compareGroups()
    }
  }

  async #step(client: Client): Promise<void> {
    const dice = this.#below(100)
    if (dice < 4) {
      this.#history.push('time passes')
      await this.#world.env.advance([3_000, 12_000, REBALANCE_MS, SESSION_MS][this.#below(4)] as number)
    } else if (dice < 6 && this.#kafka.members.size > 0) {
      this.#history.push('a topic grows')
      this.#world.topics.set('users', { id: USERS, partitions: (this.#world.topics.get('users')?.partitions ?? 0) + 1 })
    } else if (client.id === '' || dice < 12) {
      await this.#join(client)
    } else if (dice < 17) {
      await this.#leave(client, client.instanceId !== null && this.#below(2) === 0 ? -2 : -1)
    } else if (dice < 20) {
      await this.#remove(client)
    } else if (dice < 26) {
      const epoch = Math.max(1, client.epoch + ([-1, 1, -2][this.#below(3)] as number))
      const owned = [null, client.owned, client.told, new Set<string>()][this.#below(4)] as ReadonlySet<string> | null
      await this.#beat(client, { epoch, owned, ...UNCHANGED })
    } else if (dice < 36) {
      await this.#beat(client, { epoch: client.epoch, owned: this.#below(2) === 0 ? client.owned : null, ...this.#subscription() })
    } else {
      // Usually it does what it was told. Otherwise it still has the partitions that it is to give up, or says nothing of them.
      if (dice > 55) client.owned = client.told
      await this.#beat(client, { epoch: client.epoch, owned: dice > 45 ? client.owned : null, ...UNCHANGED })
    }
  }

  async #join(client: Client): Promise<void> {
    if (client.id === '' || this.#below(2) === 0)
      client.id = `${client.instanceId ?? 'm'}${this.#clients.indexOf(client)}-${client.starts++}`
    client.owned = new Set()
    await this.#beat(client, { epoch: 0, owned: new Set(), ...this.#subscription() })
  }

  async #beat(client: Client, options: Omit<Beat, 'id' | 'instanceId'>): Promise<void> {
    const { id, instanceId } = client
    const { epoch, topics, regex, owned } = options
    const theirs = this.#kafka.beat({ id, instanceId, ...options }, this.#nowMs)
    const ours = await beat(this.#world, GROUP, id, {
      memberEpoch: epoch,
      instanceId,
      topicNames: topics,
      topicRegex: regex,
      assignor: epoch === 0 ? 'range' : null,
      owned: owned === null ? null : ownedBy(owned),
      rebalanceTimeoutMs: epoch === 0 ? REBALANCE_MS : -1,
    })
    const what = `${id} beats at ${epoch}, topics ${topics?.join() ?? '-'} ${regex ?? ''}, owns ${owned === null ? '-' : [...owned].join()}`
    this.#compare(what, ours, theirs)
    if (theirs.error === 'NONE') {
      client.epoch = theirs.epoch
      if (theirs.assignment !== null) client.told = theirs.assignment
    } else {
      Object.assign(client, { id: '', epoch: 0, told: new Set(), owned: new Set() })
    }
  }

  async #leave(client: Client, epoch: number): Promise<void> {
    const { id, instanceId } = client
    const theirs = this.#kafka.leave({ id, instanceId, epoch }, this.#nowMs)
    this.#compare(`${id} leaves with ${epoch}`, await beat(this.#world, GROUP, id, { memberEpoch: epoch, instanceId }), theirs)
    Object.assign(client, { id: '', epoch: 0, told: new Set(), owned: new Set() })
  }

  async #remove({ id, instanceId }: Client): Promise<void> {
    const named = instanceId !== null && this.#below(2) === 0 ? '' : id
    const theirs = this.#kafka.removeByName(named, instanceId, this.#nowMs)
    const { errorCodes } = await this.#world.groups.leave(GROUP, [{ memberId: named, instanceId, reason: null }])
    this.#history.push(`${named === '' ? instanceId : id} is removed: ${theirs}`)
    assert.deepEqual(errorCodes.map(errorName), [theirs], this.#story)
  }

  #subscription(): Pick<Beat, 'topics' | 'regex'> {
    const one = this.#below(7)
    if (one > 4) return { topics: [], regex: ['orders|users', 'u.*'][one - 5] as string }
    return { topics: [['orders'], ['orders', 'users'], ['users'], [], ['nothing']][one] as string[], regex: '' }
  }

  #compare(what: string, ours: HeartbeatReply, theirs: Answer): void {
    this.#seen.add(theirs.error)
    this.#history.push(`${what}: ${theirs.error} ${theirs.epoch} ${theirs.assignment === null ? '-' : textOf(theirs.assignment)}`)
    const assignment = ours.assignment === null ? null : textOf(placesOf(ours.assignment))
    const expected = theirs.assignment === null ? null : textOf(theirs.assignment)
    assert.deepEqual([errorName(ours.errorCode), ours.memberEpoch, assignment], [theirs.error, theirs.epoch, expected], this.#story)
  }

  async #compareGroups(): Promise<void> {
    const { state, epoch, assignmentEpoch, members } = await this.#world.groups.descriptions.describeConsumer(GROUP)
    const ours = members.map(({ memberId, epoch: memberEpoch, assigned }) => {
      const places = assigned.flatMap(({ topicName, partitions }) => partitions.map(partition => `${topicName}/${partition}`))
      return `${memberId} ${memberEpoch} ${textOf(new Set(places))}`
    })
    const theirs = Array.from(
      this.#kafka.members.values(),
      ({ id, epoch: memberEpoch, assigned, revoking }) => `${id} ${memberEpoch} ${textOf(new Set([...assigned, ...revoking]))}`,
    )
    if (this.#kafka.epoch === 0) return
    assert.deepEqual(
      [state, epoch, assignmentEpoch, ours.toSorted()],
      [this.#kafka.state, this.#kafka.epoch, this.#kafka.assignmentEpoch, theirs.toSorted()],
      this.#story,
    )
  }

  /** The assignor has tests of its own; here both sides use it. */
  #assign(members: Parameters<Rules['assign']>[0]): Map<string, ReadonlySet<string>> {
    const topicsOf = (topics: readonly string[]): Set<string> => new Set(topics.map(topic => ids.get(topic) as string))
    const targets = ASSIGNORS.get('range')!({
      members: members.map(({ member, topics }: { member: Member; topics: readonly string[] }) => ({
        id: member.id,
        instanceId: member.instanceId,
        topicIds: topicsOf(topics),
        current: new Map(),
      })),
      partitions: new Map(Array.from(this.#world.topics.values(), ({ id, partitions }) => [id, partitions])),
    })
    return new Map(Array.from(targets, ([id, target]) => [id, placesOf(target)]))
  }

  get #nowMs(): number {
    return this.#world.env.clock.monotonic()
  }

  get #story(): string {
    return `seed ${this.#seed}:\n${this.#history.slice(-12).join('\n')}`
  }

  #below(limit: number): number {
    this.#random = (Math.imul(this.#random, 1_103_515_245) + 12_345) & 0x7fffffff
    return Math.floor(this.#random / 65_536) % limit
  }
}

const UNCHANGED = { topics: null, regex: null }

function placesOf(partitions: Partitions): ReadonlySet<string> {
  return new Set(Array.from(partitions, ([id, numbers]) => numbers.map(partition => `${names.get(id)}/${partition}`)).flat())
}

function ownedBy(places: ReadonlySet<string>): { topicId: string; partitions: number[] }[] {
  const byTopic = Map.groupBy(places, place => place.split('/')[0]!)
  return Array.from(byTopic, ([topic, all]) => ({ topicId: ids.get(topic)!, partitions: all.map(place => Number(place.split('/')[1])) }))
}

function textOf(places: ReadonlySet<string>): string {
  return [...places].sort().join(' ')
}
