/** Compares our state machine with Kafka's rules (`kafka-rules.ts`) over random events: responses, records and state must be the same. */
import assert from 'node:assert/strict'
import { Buffer } from 'node:buffer'
import { test } from 'node:test'
import { KafkaError, errorName } from '../../../protocol/errors.ts'
import { admitCommit, heartbeat, step } from '../../../src/groups/classic/group.ts'
import { groupFromMetadata, newGroup } from '../../../src/groups/classic/membership.ts'
import type {
  Effect,
  Group,
  GroupEvent,
  GroupLimits,
  GroupMetadata,
  JoinReply,
  Now,
  PersistPurpose,
} from '../../../src/groups/classic/types.ts'
import { KafkaGroup } from './kafka-rules.ts'
import type { GroupRecord } from './kafka-rules.ts'
import { fc } from '../../support/fast-check.ts'

const { array, assert: check, boolean, constant, constantFrom, integer, oneof, property, record } = fc

const DELAY_MS = 3_000
const NEW_MEMBER_MS = 300_000
const MAX_SIZE = 2
const CLIENTS = 5

/** What a client does next. It knows the member id and the generation that it was told last, and sometimes gets them wrong. */
type Action =
  | {
      readonly kind: 'join'
      readonly client: number
      readonly protocols: readonly string[]
      readonly type: string
      readonly forgetful: boolean
    }
  | { readonly kind: 'sync' | 'heartbeat' | 'commit'; readonly client: number; readonly late: number }
  | { readonly kind: 'leave'; readonly client: number }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'written'; readonly ok: boolean }
  | { readonly kind: 'restart' }
  /** The join phase ends, everybody syncs, and what is written becomes durable. */
  | { readonly kind: 'settle' }

const client = integer({ min: 0, max: CLIENTS - 1 })
const late = constantFrom(0, 0, 0, 0, 1, -1)
const protocols = constantFrom(...Array.from({ length: 6 }, () => ['range']), ['range', 'sticky'], ['sticky', 'range'], ['sticky'], [])
const action = oneof(
  {
    weight: 8,
    arbitrary: record({
      kind: constant('join' as const),
      client,
      protocols,
      type: constantFrom(...Array.from({ length: 20 }, () => 'consumer'), 'connect', ''),
      forgetful: constantFrom(false, false, false, true),
    }),
  },
  { weight: 6, arbitrary: record({ kind: constant('sync' as const), client, late }) },
  { weight: 2, arbitrary: record({ kind: constantFrom('heartbeat' as const, 'commit' as const), client, late }) },
  { weight: 2, arbitrary: record({ kind: constant('leave' as const), client }) },
  {
    weight: 6,
    arbitrary: record({
      kind: constant('wait' as const),
      ms: constantFrom(1, 700, 700, DELAY_MS, DELAY_MS, 5_000, 5_000, 5_000, 11_000, 31_000, 61_000, NEW_MEMBER_MS),
    }),
  },
  { weight: 6, arbitrary: record({ kind: constant('written' as const), ok: constantFrom(true, true, true, false) }) },
  { weight: 1, arbitrary: constant({ kind: 'restart' as const }) },
  { weight: 6, arbitrary: constant({ kind: 'settle' as const }) },
)

test('a group does what the rules of Apache Kafka say, whatever happens in whatever order', async () => {
  const seen = new Set<string>()
  await check(
    property(array(action, { minLength: 20, maxLength: 60, size: 'max' }), boolean(), (actions, firstIsStatic) => {
      const walk = new Walk(firstIsStatic)
      for (const each of actions) {
        seen.add(`${each.kind} in ${walk.state}`)
        walk.do(each)
      }
    }),
    { numRuns: Number(process.env['RUNS'] ?? 1_000) },
  )
  const events = ['join', 'sync', 'heartbeat', 'commit', 'leave', 'wait', 'written', 'restart', 'settle']
  const states = ['Empty', 'PreparingRebalance', 'CompletingRebalance', 'Stable']
  const missing = events.flatMap(event => states.map(state => `${event} in ${state}`)).filter(pair => !seen.has(pair))
  assert.deepEqual(missing, [], 'the walks are too tame')
})

interface Client {
  readonly instanceId: string | null
  memberId: string
  generation: number
  protocol: string
}

class Walk {
  readonly answers = new Map<number, string>()
  readonly #limits: GroupLimits = { initialRebalanceDelayMs: DELAY_MS, maxSize: MAX_SIZE, newMemberJoinTimeoutMs: NEW_MEMBER_MS }
  readonly #clients: readonly Client[]
  readonly #writes: { readonly value: GroupMetadata; readonly purpose: PersistPurpose }[] = []
  #group: Group = newGroup('g', 0)
  #kafka: KafkaGroup
  #durable: { readonly ours: GroupMetadata; readonly theirs: GroupRecord } | null = null
  #nowMs = 0
  #requests = 0

  constructor(firstIsStatic: boolean) {
    this.#kafka = new KafkaGroup({ delayMs: DELAY_MS, maxSize: MAX_SIZE, newMemberMs: NEW_MEMBER_MS }, 0, null)
    // The last two are one and the same instance, which was started twice.
    this.#clients = Array.from({ length: CLIENTS }, (_, i) => ({
      instanceId: i >= CLIENTS - 2 ? 'twin' : i === 0 && firstIsStatic ? 'first' : null,
      memberId: '',
      generation: -1,
      protocol: 'range',
    }))
  }

  get state(): string {
    return this.#group.phase
  }

  do(what: Action): void {
    // Two deadlines in the same millisecond may be served in either order.
    this.#wait(1)
    switch (what.kind) {
      case 'join': {
        const asks = this.#clients[what.client]!
        const hadId = asks.memberId !== ''
        this.#join(what)
        // The answer was MEMBER_ID_REQUIRED: most clients come back at once.
        if (!hadId && asks.memberId !== '' && this.#requests % 8 !== 0) this.#join({ ...what, forgetful: false })
        break
      }
      case 'settle':
        this.#wait(DELAY_MS)
        for (const each of this.#clients) this.#sync(each, 0)
        while (this.#writes.length > 0) this.#written(true)
        break
      case 'sync':
        this.#sync(this.#clients[what.client]!, what.late)
        break
      case 'heartbeat':
      case 'commit': {
        const { memberId, instanceId, generation } = this.#clients[what.client]!
        const asks = what.kind === 'heartbeat' ? heartbeat : admitCommit
        const ours = errorName(asks(this.#group, memberId, instanceId, generation + what.late, this.#now()))
        assert.equal(ours, this.#kafka[what.kind](memberId, instanceId, generation + what.late), what.kind)
        break
      }
      case 'leave': {
        const { memberId, instanceId } = this.#clients[what.client]!
        this.#step({
          kind: 'leave',
          members: [{ memberId, instanceId, reason: null }],
          done: ([code]) => this.#answer(0, errorName(code ?? -1)),
        })
        this.#kafka.answers.set(0, this.#kafka.leave(memberId, instanceId))
        break
      }
      case 'wait':
        this.#wait(what.ms)
        break
      case 'written':
        this.#written(what.ok)
        break
      case 'restart':
        this.#restart()
    }
    this.#compare(what)
  }

  #join({ client: index, protocols: names, type, forgetful }: Action & { kind: 'join' }): void {
    const request = ++this.#requests
    const asks = this.#clients[index]!
    const newMemberId = `m${request}`
    const memberId = forgetful ? '' : asks.memberId
    const sessionMs = 10_007 + 101 * index
    const rebalanceMs = 30_011 + 103 * index
    this.#kafka.join({ request, memberId, newMemberId, instanceId: asks.instanceId, type, protocols: names, sessionMs, rebalanceMs })
    this.#step({
      kind: 'join',
      memberId,
      newMemberId,
      instanceId: asks.instanceId,
      clientId: 'client',
      clientHost: '/127.0.0.1',
      sessionTimeoutMs: sessionMs,
      rebalanceTimeoutMs: rebalanceMs,
      protocolType: type,
      protocols: names.map(name => ({ name, metadata: Buffer.from(name) })),
      requiresKnownMemberId: true,
      supportsSkippingAssignment: true,
      reason: null,
      ticket: reply => {
        this.#answer(request, textOf(reply))
        asks.memberId = reply.errorCode === KafkaError.UNKNOWN_MEMBER_ID ? '' : reply.memberId
        if (reply.errorCode !== KafkaError.NONE) return
        asks.generation = reply.generation
        asks.protocol = reply.protocol ?? ''
      },
    })
  }

  #sync({ memberId, instanceId, generation: known, protocol }: Client, off: number): void {
    const request = ++this.#requests
    const generation = known + off
    const ids = [...this.#group.members.keys()]
    // The leader forgets a member now and then.
    const assignments = new Map(ids.slice(request % 4 === 0 ? 1 : 0).map(id => [id, `${id} in ${generation}`]))
    this.#kafka.sync({ request, memberId, instanceId, generation, protocol, assignments })
    this.#step({
      kind: 'sync',
      memberId,
      instanceId,
      generation,
      protocolType: null,
      protocol,
      assignments: new Map(Array.from(assignments, ([id, text]) => [id, Buffer.from(text)])),
      ticket: ({ errorCode, assignment }) => {
        const error = errorName(errorCode)
        this.#answer(request, errorCode === KafkaError.NONE ? `${error} ${Buffer.from(assignment).toString()}` : error)
      },
    })
  }

  /** Our machine wakes when it asked for it, Kafka's timers run when they are due. */
  #wait(ms: number): void {
    const untilMs = this.#nowMs + ms
    while (this.#group.wakeAtMs <= untilMs) {
      this.#nowMs = Math.max(this.#nowMs, this.#group.wakeAtMs)
      this.#step({ kind: 'tick' })
    }
    this.#nowMs = untilMs
    this.#kafka.advance(untilMs)
  }

  /** The oldest write has become durable, or has failed. */
  #written(ok: boolean): void {
    const ours = this.#writes.shift()
    const theirs = this.#kafka.writes.shift()
    if (ours === undefined || theirs === undefined) return
    if (ok) this.#durable = { ours: ours.value, theirs: theirs.record }
    const errorCode = ok ? KafkaError.NONE : KafkaError.COORDINATOR_NOT_AVAILABLE
    theirs.done(errorName(errorCode))
    this.#step({ kind: 'persisted', purpose: ours.purpose, errorCode })
  }

  /** Another process goes on with what is durable. Requests that waited get no answer. */
  #restart(): void {
    const limits = { delayMs: DELAY_MS, maxSize: MAX_SIZE, newMemberMs: NEW_MEMBER_MS }
    this.#kafka = new KafkaGroup(limits, this.#nowMs, this.#durable?.theirs ?? null)
    this.#group = this.#durable === null ? newGroup('g', this.#nowMs) : groupFromMetadata('g', this.#durable.ours, this.#now())
    this.#writes.length = 0
    this.answers.clear()
    // The loader in partition.ts does the same.
    if (this.#group.members.size > MAX_SIZE) this.#step({ kind: 'rebalance', why: 'the group is over its limit' })
  }

  #step(event: GroupEvent): void {
    for (const effect of step(this.#group, event, this.#now(), this.#limits)) this.#perform(effect)
  }

  #perform(effect: Effect): void {
    if (effect.kind === 'joinReply') effect.ticket(effect.reply)
    else if (effect.kind === 'syncReply') effect.ticket(effect.reply)
    else if (effect.kind === 'leaveReply') effect.done(effect.errorCodes)
    else if (effect.kind === 'persist') this.#writes.push(effect)
  }

  #answer(request: number, text: string): void {
    assert.ok(request === 0 || !this.answers.has(request), `request ${request} is answered twice`)
    this.answers.set(request, text)
  }

  #now(): Now {
    return { monotonicMs: this.#nowMs, wallMs: this.#nowMs }
  }

  #compare(what: Action): void {
    const { phase, generation, protocol, leader, members, pendingMembers, pendingSyncs } = this.#group
    const kafka = this.#kafka
    const ours = {
      state: phase,
      generation,
      protocol,
      leader,
      members: Array.from(members.values(), ({ id, join, sync }) => `${id} ${join !== null} ${sync !== null}`),
      pending: [...pendingMembers.keys()],
      syncs: [...pendingSyncs].toSorted(),
      answers: [...this.answers].toSorted(([a], [b]) => a - b),
      writes: this.#writes.map(({ value }) => recordText(value)),
    }
    const theirs = {
      state: kafka.state,
      generation: kafka.generation,
      protocol: kafka.protocol,
      leader: kafka.leader,
      members: kafka.members.map(({ id, join, sync }) => `${id} ${join !== null} ${sync !== null}`),
      pending: [...kafka.pendingJoins],
      syncs: [...kafka.pendingSyncs].toSorted(),
      answers: [...kafka.answers].toSorted(([a], [b]) => a - b),
      writes: kafka.writes.map(({ record: { generation: of, leader: who, protocol: how, members: all } }) => {
        return `${of} ${who} ${how} ${all.map(({ id, assignment }) => `${id}=${assignment}`).join(',')}`
      }),
    }
    assert.deepEqual(ours, theirs, `after ${JSON.stringify(what)} at ${this.#nowMs}`)
  }
}

function textOf({ errorCode, memberId, generation, protocol, leader, members }: JoinReply): string {
  if (errorCode !== KafkaError.NONE) return `${errorName(errorCode)} ${memberId}`
  return `NONE ${memberId} ${generation} ${protocol} ${leader} [${members.map(member => member.memberId).join(',')}]`
}

function recordText({ generation, leader, protocol, members }: GroupMetadata): string {
  return `${generation} ${leader} ${protocol} ${members.map(({ memberId, assignment }) => `${memberId}=${Buffer.from(assignment).toString()}`).join(',')}`
}
