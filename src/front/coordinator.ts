/** Forwards the requests of groups and transactions to their coordinator, and repeats them while it moves or loads. */
import { KafkaError } from '../../protocol/errors.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import type { OffsetCommitRequest } from '../../protocol/messages/08-offset-commit.ts'
import { DescribeTransactions } from '../../protocol/messages/65-describe-transactions.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { describeTransactions } from '../api/65-describe-transactions.ts'
import { bundlesNamed, coordinatedApis, isListing } from '../api/routing/coordinated.ts'
import type { Coordinated } from '../api/routing/coordinated.ts'
import { parkCommit } from '../api/common/parked-commits.ts'
import { repeatable } from '../api/common/repeated-request.ts'
import type { TransactionRequest } from '../api/common/repeated-request.ts'
import { bundleOfTransaction } from '../topics/coordinator-placement.ts'
import { unanswered } from '../peers/peer-connection.ts'
import { compileFirstError } from '../server/response-errors.ts'
import type { RegisteredHandler } from '../server/dispatch.ts'
import { askEach, listAtAll } from './all-coordinators.ts'
import type { Lease } from './budget.ts'
import type { Client } from './client.ts'
import { HOLD_MS, isWorthRepeating, leaderOf } from './leader-lookup.ts'
import type { Job } from './lines.ts'
import type { Call } from './stream.ts'

const AWAY: ReadonlySet<number> = new Set([
  KafkaError.NOT_COORDINATOR,
  KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
  KafkaError.COORDINATOR_NOT_AVAILABLE,
])
const AWAY_OR_BUSY: ReadonlySet<number> = new Set([...AWAY, KafkaError.CONCURRENT_TRANSACTIONS])
/** From this version of EndTxn and TxnOffsetCommit on, each transaction has an epoch of its own (KIP-890). */
const OWN_EPOCH_SINCE = 5
/** The highest version that kafkajs has of the requests that can be repeated. */
const KAFKAJS_VERSION_MAX = 1
/**
 * These requests get no time limit: a member waits for the rest of its group, whose timeouts the front does not know. The wait still ends
 * if the coordinator dies.
 */
const REBALANCING: ReadonlySet<string> = new Set(['JoinGroup', 'SyncGroup'])

/** Whether kafkajs hands every refusal of this request to its application. */
export function isNeverRepeatedByKafkajs({ api }: RegisteredHandler, apiVersion: number): boolean {
  return repeatable.has(api.key) && apiVersion <= KAFKAJS_VERSION_MAX
}

/** Returns the function that forwards the requests of this API. */
export function toCoordinator(handler: RegisteredHandler): (request: unknown, call: Call, client: Client) => Promise<unknown> {
  const api = coordinatedApis[handler.api.name]!
  const firstError = compileFirstError(handler.api.response)
  const waitMs = REBALANCING.has(handler.api.name) ? Infinity : HOLD_MS

  const deliver = (request: unknown, call: Call, client: Client, bundles = bundlesFor(api, request, call)): Promise<unknown> => {
    if (isListing(api)) return listAtAll(api, request, call, client)
    if (bundles().length === 1) return deliverWhole(request, call, client, bundles)
    return askEach(api, request, call, part => deliver(part, call, client))
  }

  const deliverWhole = async (request: unknown, call: Call, client: Client, bundles: () => readonly BundleId[]): Promise<unknown> => {
    const { broker, context } = call
    // The bundle may be split while the request waits.
    const bundle = (): BundleId => bundles()[0]!
    const isWhole = (): boolean => bundles().length === 1
    const { engine, leaders, env } = broker
    const untilMs = env.clock.monotonic() + Math.min(HOLD_MS, context.waitMsMax)
    const isCopyable = isNeverRepeatedByKafkajs(handler, context.apiVersion)
    const refusals = isCopyable ? AWAY_OR_BUSY : AWAY
    const needsStart = repeatable.has(handler.api.key) && context.apiVersion < OWN_EPOCH_SINCE
    let response: unknown = null
    let startMs: number | null = null
    let isFirst = true
    const send = async (): Promise<unknown> => {
      // A request that may arrive late must not end or change the next transaction, so it carries the start time of its own transaction.
      if (needsStart && startMs === null && (!isFirst || leaders.isElsewhere(bundle()))) {
        startMs = await startOf(request as TransactionRequest, call)
        if (startMs === null || client.signal.aborted) return null
      }
      return await client.stream.send(leaderOf(broker, bundle()), call, request, { waitMs, transactionStartMs: startMs })
    }
    const attempt = async (): Promise<boolean> => {
      response = await send().catch(unanswered)
      isFirst = false
      return response !== null && firstError(response, refusals) === 0
    }
    const mayGoOn = (): boolean =>
      !client.signal.aborted &&
      isWhole() &&
      env.clock.monotonic() < untilMs &&
      (isCopyable ? !engine.isFenced && !engine.isReadOnly : isWorthRepeating(broker, bundle()))
    const job: Job = { attempt, mayGoOn, divide: () => new Map([[bundle(), job]]), failsLater: false }
    const isDone = await client.lines.run(bundle(), job, broker.journal.state)
    if (!isWhole() && !isDone) return await deliver(request, call, client, bundles)
    // The other brokers no longer answer a fenced one.
    return isDone || (response !== null && !engine.isFenced) ? response : notCoordinator(request, call)
  }

  return (request, call, client) => {
    const bundles = bundlesFor(api, request, call)
    const to = leaderOf(call.broker, bundles()[0]!)
    const account = `requests for ${to}`
    const start = async (lease: Lease | null): Promise<unknown> => {
      if (lease === null) return notCoordinator(request, call)
      if (handler.api.key === OffsetCommit.key) parkCommit(request as OffsetCommitRequest, call.broker, call.context)
      return await deliver(request, call, client, bundles).finally(() => lease.release(account))
    }
    return client.admit(call.context, new Set(to === call.broker.engine.incarnation ? [] : [account]), start)
  }
}

/** Returns a function that returns the current bundles of a request, computed once for each state of the journal. */
function bundlesFor(api: Coordinated, request: unknown, { broker }: Call): () => readonly BundleId[] {
  let foundIn: JournalState | null = null
  let bundles: readonly BundleId[] = []
  return () => {
    if (foundIn !== broker.journal.state) [foundIn, bundles] = [broker.journal.state, bundlesNamed(broker, api, request)]
    return bundles
  }
}

export function notCoordinator(request: unknown, { handler, broker, context }: Call): unknown {
  return handler.onError!(request, KafkaError.NOT_COORDINATOR, context, broker)
}

/** The start time of the newest transaction of the id; null if the coordinator cannot tell yet. Rejects with PeerError. */
async function startOf({ transactionalId }: TransactionRequest, { broker, context }: Call): Promise<number | null> {
  const { leaders, peers } = broker
  const request = { transactionalIds: [transactionalId] }
  const bundle = bundleOfTransaction(broker, transactionalId)
  const response = leaders.isElsewhere(bundle)
    ? await peers.send(leaders.of(bundle)!.broker.incarnation, DescribeTransactions, 0, request)
    : await describeTransactions.handle(request, broker, context)
  const { errorCode = KafkaError.NONE, transactionStartTimeMs } = response!.transactionStates[0]!
  return AWAY_OR_BUSY.has(errorCode) ? null : transactionStartTimeMs
}
