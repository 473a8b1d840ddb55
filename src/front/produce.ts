/**
 * Forwards Produce: one request for each bundle. Each waits in the client's *line* for that bundle, a queue that keeps the order of
 * requests while they are repeated. Batches pass unchanged. The front retries a refused request and hides the refusal, because kafkajs
 * would repeat the whole call.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import { hasProducerIds, refuseLaterRequests } from '../produce/order.ts'
import { PeerError } from '../peers/peer-connection.ts'
import { quirks } from '../server/client-quirks.ts'
import type { Lease } from './budget.ts'
import type { Client } from './client.ts'
import { HOLD_MS, bundleOfPartition, isWorthRepeating, leaderOf } from './leader-lookup.ts'
import type { Job } from './lines.ts'
import { isCutOff, unlessCutOff } from './one-node.ts'
import { Gathered, scatter, shapes } from './partitions.ts'
import type { Call } from './stream.ts'

type Topics = ProduceRequest['topicData']

/** Errors after which the front retries. A leader returns NOT_ENOUGH_REPLICAS if, for example, it could not ask the coordinator. */
const REFUSALS: ReadonlySet<number> = new Set([KafkaError.NOT_LEADER_OR_FOLLOWER, KafkaError.NOT_ENOUGH_REPLICAS])
/**
 * The same for a request sent while earlier ones are in flight. Its sequence gap may be an earlier batch that the front retries. The client
 * would see that batch succeed, and mistake the gap for lost data.
 */
const REFUSALS_BEHIND: ReadonlySet<number> = new Set([...REFUSALS, KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER])

export function forwardProduce(request: ProduceRequest, call: Call, client: Client): Promise<ProduceResponse | null> {
  const { broker, context } = call
  const hasAcks = request.acks !== 0
  client.usesNoAcks ||= !hasAcks
  const byBundle = scatter(shapes.Produce, request.topicData, (name, id, index) => bundleOfPartition(broker, name, id, index))
  if (byBundle.size === 0) byBundle.set(null, [])
  if (canLeave(request, call, client) && byBundle.keys().some(bundle => isCutOff(broker, leaderOf(broker, bundle))))
    return Promise.resolve(call.handler.onError!(request, KafkaError.NOT_LEADER_OR_FOLLOWER, context, broker) as ProduceResponse)
  // The server already counts a request's memory until its response. So if this broker leads, only acks=0 needs an account in the front's
  // memory budget.
  const accountOf = (bundle: BundleId | null): string | null => {
    const leader = leaderOf(broker, bundle)
    return hasAcks && leader === broker.engine.incarnation ? null : `batches for ${leader}`
  }
  const accounts = Map.groupBy(byBundle, ([bundle]) => accountOf(bundle))
  const production = new Production(request, call, client)
  const start = async (lease: Lease | null): Promise<ProduceResponse | null> => {
    const done = production.run(accounts, lease)
    if (hasAcks) {
      context.park()
      return await done
    }
    const detached = client.during(done, true).then(
      response => {
        // As in Kafka, a failed request with acks=0 closes the connection.
        if (hasError(response)) client.connection.end('a request with acks=0 has failed')
      },
      (error: unknown) => {
        broker.log.error({ err: error, client: context.clientHost }, 'a request with acks=0 could not be forwarded')
        client.connection.end('internal error')
      },
    )
    if (!client.budget.covers(context.requestBytes)) await detached
    return null
  }
  return client.admit(context, new Set(accounts.keys().filter(account => account !== null)), start)
}

/** Whether the client can bypass this front: after a refusal kafkajs asks for metadata, which sends it to the leader that is cut off. */
function canLeave({ acks }: ProduceRequest, { context }: Call, client: Client): boolean {
  return acks !== 0 && !client.hasOneAddress && quirks.repeatsFailedProduce(context)
}

/** One request on its way to its leaders. */
class Production {
  readonly #request: ProduceRequest
  readonly #call: Call
  readonly #client: Client
  readonly #hasAcks: boolean
  readonly #canLeave: boolean
  readonly #memory: BatchMemory | null
  readonly #untilMs: number
  /** The journal state whose bundles were used to divide the request. */
  readonly #dividedIn: JournalState
  readonly #gathered = new Gathered(shapes.Produce)

  constructor(request: ProduceRequest, call: Call, client: Client) {
    this.#hasAcks = request.acks !== 0
    this.#canLeave = canLeave(request, call, client)
    // The front needs a response in any case, to repeat what was refused.
    this.#request = this.#hasAcks ? request : { ...request, acks: 1, timeoutMs: Math.max(request.timeoutMs, HOLD_MS) }
    this.#call = call
    this.#client = client
    this.#memory = call.context.memory
    this.#dividedIn = call.broker.journal.state
    this.#untilMs = call.broker.env.clock.monotonic() + Math.min(HOLD_MS, this.#request.timeoutMs)
  }

  /**
   * `accounts` has the topics of the request by account of the memory budget, and by bundle. `lease` is the space granted in these
   * accounts; without one, all topics are refused.
   */
  async run(accounts: ReadonlyMap<string | null, [BundleId | null, Topics][]>, lease: Lease | null): Promise<ProduceResponse> {
    this.#memory?.hold()
    const outcomes = await Promise.allSettled(
      Array.from(accounts, async ([account, parts]) => {
        const sent = await Promise.allSettled(
          parts.map(async ([bundle, topics]) => (lease === null ? this.#giveUp(topics, false) : this.#deliver(bundle, topics))),
        )
        if (account !== null) lease?.release(account)
        throwIfRejected(sent)
      }),
    )
    this.#memory?.release()
    throwIfRejected(outcomes)
    return this.#gathered.response() as ProduceResponse
  }

  async #deliver(bundle: BundleId | null, topics: Topics): Promise<void> {
    const job = this.#jobOf(bundle, topics, false)
    if (bundle !== null) await this.#client.lines.run(bundle, job, this.#dividedIn)
    else if (!(await job.attempt(false, () => true))) job.givenUp()
  }

  /** `wasInDoubt`: an earlier attempt may have taken effect. */
  #jobOf(bundle: BundleId | null, all: Topics, wasInDoubt: boolean): Required<Job> {
    const { broker, context } = this.#call
    const { stream, signal } = this.#client
    let topics = all
    let isInDoubt = wasInDoubt
    const attempt = async (isBehind: boolean, mayFollow: () => boolean): Promise<boolean> => {
      const request = { ...this.#request, topicData: topics }
      try {
        const options = { waitMs: request.timeoutMs, memory: this.#memory, mayFollow }
        const leader = leaderOf(broker, bundle)
        const sent = stream.send<ProduceResponse>(leader, this.#call, request, options)
        const response = await (this.#canLeave ? unlessCutOff(broker, leader, sent) : sent)
        if (hasError(response, isTimeout)) refuseLaterRequests(request, context)
        topics = this.#gathered.add(topics, response, bundle === null ? null : isBehind ? REFUSALS_BEHIND : REFUSALS)
      } catch (error) {
        if (!(error instanceof PeerError)) throw error
        isInDoubt ||= error.wasSent
      }
      return topics.length === 0
    }
    // Without producer ids a repetition may double records. kafkajs would repeat them anyway; other clients decide for themselves.
    const mayGoOn = (): boolean =>
      (!isInDoubt || quirks.repeatsFailedProduce(context) || hasProducerIds(topics)) &&
      !(this.#hasAcks && signal.aborted) &&
      broker.env.clock.monotonic() < this.#untilMs &&
      !(this.#canLeave && isCutOff(broker, leaderOf(broker, bundle))) &&
      isWorthRepeating(broker, bundle)
    const divide = (): Map<BundleId, Job> => {
      // The partitions of a deleted topic stay in their line.
      const parts = scatter(shapes.Produce, topics, (name, id, index) => bundleOfPartition(broker, name, id, index) ?? bundle!)
      return new Map(Array.from(parts, ([to, part]) => [to, this.#jobOf(to, part, isInDoubt)]))
    }
    return { attempt, mayGoOn, divide, givenUp: () => this.#giveUp(topics, isInDoubt), failsLater: true }
  }

  /**
   * Answers these partitions with an error and closes the connection, because later requests must not succeed after this one has failed.
   */
  #giveUp(topicData: Topics, isInDoubt: boolean): void {
    const { handler, broker, context } = this.#call
    const errorCode = isInDoubt ? KafkaError.REQUEST_TIMED_OUT : KafkaError.NOT_LEADER_OR_FOLLOWER
    this.#gathered.add(topicData, handler.onError!({ ...this.#request, topicData }, errorCode, context, broker), null)
    this.#client.connection.end('a request could not be forwarded')
  }
}

function hasError({ responses }: ProduceResponse, matches = (errorCode: number): boolean => errorCode !== KafkaError.NONE): boolean {
  return responses.some(({ partitionResponses }) => partitionResponses.some(({ errorCode }) => matches(errorCode ?? KafkaError.NONE)))
}

function isTimeout(errorCode: number): boolean {
  return errorCode === KafkaError.REQUEST_TIMED_OUT
}

function throwIfRejected(outcomes: readonly PromiseSettledResult<unknown>[]): void {
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
}
