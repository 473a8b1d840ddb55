/** Runs the operations of the API in a command, on top of a Kafka connection. Their code is loaded when it is needed. */
import type { KafkaCalls } from '../../calls/calls.ts'
import { ApiError } from '../../http/api/contract/api-error.ts'
import { routesBySubject } from '../../http/api/contract/routes.ts'
import type { Api, RouteKey } from '../../http/api/contract/routes.ts'
import type { Decoding } from '../../http/api/display/record-decoder.ts'
import type { Context } from '../../http/api/kafka/calls.ts'
import { checkedInput } from '../../http/api/kafka/input.ts'
import { topicOperations } from '../../http/api/kafka/topics.ts'
import { uncounted } from '../../http/gate/holdings.ts'
import { withOwnImportsResolved } from '../../runtime/own-imports.ts'
import { realEnv } from '../../runtime/real-env.ts'

type Operation = (input: never, context: Context) => unknown
type Operations = Readonly<Partial<Record<RouteKey, Operation>>>

const subjects: readonly (readonly [routes: object, load: () => Promise<Operations>])[] = [
  [topicOperations, async () => topicOperations],
  [routesBySubject.records, async () => (await import('../../http/api/kafka/records.ts')).recordOperations],
  [routesBySubject.groups, async () => (await import('../../http/api/kafka/groups.ts')).groupOperations],
  [routesBySubject.transactions, async () => (await import('../../http/api/kafka/transactions.ts')).transactionOperations],
  [routesBySubject.security, async () => (await import('../../http/api/kafka/security.ts')).securityOperations],
]

/** Undefined if the route needs the HTTP port. */
export async function operationOf(key: RouteKey): Promise<Operation | undefined> {
  const load = subjects.find(([routes]) => key in routes)?.[1]
  return load && (await withOwnImportsResolved(load))[key]
}

export function contextOf(kafka: KafkaCalls, decoding: Decoding | null, signal: AbortSignal): Context {
  return {
    kafka,
    clock: realEnv.clock,
    random: () => realEnv.random(),
    recordJobs: {
      run: async (name, ...given) => (await import('../../../storage/partition/record-jobs.ts')).inlineRecordJobs.run(name, ...given),
    },
    decoding,
    isWriting: () => false,
    isAlone: true,
    hold: uncounted,
    signal,
  }
}

export function kafkaApi(kafka: KafkaCalls, decoding: Decoding | null = null): Api {
  const start = async (key: RouteKey, input: unknown, signal = new AbortController().signal): Promise<unknown> => {
    const operation = await operationOf(key)
    if (operation === undefined) throw new ApiError(501, 'NEEDS_HTTP', `${key} is only available on a broker's HTTP port`)
    return await operation(await checkedInput(key, input, realEnv.clock), contextOf(kafka, decoding, signal))
  }
  return {
    call: async (key, input, signal) => (await start(key, input, signal)) as never,
    async *stream(key, input, signal) {
      yield* (await start(key, input, signal)) as AsyncIterable<never>
    },
  }
}
