/** Runs the operations of the API in a command, on top of a Kafka connection. Their code is loaded when it is needed. */
import type { KafkaCalls } from '../../calls/calls.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Route, Routes } from '../../contract/route.ts'
import type { Api, RouteKey } from '../../contract/routes.ts'
import { topicRoutes } from '../../contract/topics.ts'
import type { Decoding } from '../../display/record-decoder.ts'
import type { Context } from '../../calls/context.ts'
import { checkedInput } from '../../calls/input.ts'
import { topicOperations } from '../../http/api/kafka/topics.ts'
import { uncounted } from '../../callers/holdings.ts'
import { withOwnImportsResolved } from '../../runtime/own-imports.ts'
import { realEnv } from '../../runtime/real-env.ts'

type Operation = (input: never, context: Context) => unknown
type Operations = Readonly<Partial<Record<RouteKey, Operation>>>

/** To build the schemas of all routes takes a quarter of the time of a short command, so each subject is loaded by itself. */
const subjects: readonly (readonly [routes: () => Promise<Routes>, operations: () => Promise<Operations>])[] = [
  [async () => topicRoutes, async () => topicOperations],
  [
    async () => (await import('../../contract/records.ts')).recordRoutes,
    async () => (await import('../../http/api/kafka/records.ts')).recordOperations,
  ],
  [
    async () => (await import('../../contract/groups.ts')).groupRoutes,
    async () => (await import('../../http/api/kafka/groups.ts')).groupOperations,
  ],
  [
    async () => (await import('../../contract/transactions.ts')).transactionRoutes,
    async () => (await import('../../http/api/kafka/transactions.ts')).transactionOperations,
  ],
  [
    async () => (await import('../../contract/security.ts')).securityRoutes,
    async () => (await import('../../http/api/kafka/security.ts')).securityOperations,
  ],
  [
    async () => (await import('../../contract/cluster.ts')).clusterRoutes,
    async () => (await import('../../http/api/kafka/upgrade.ts')).upgradeOperations,
  ],
]

/** Undefined if the route needs the HTTP port. */
export async function operationOf(key: RouteKey): Promise<Operation | undefined> {
  if (key in topicOperations) return (topicOperations as Operations)[key]
  for (const [routes, operations] of subjects)
    if (key in (await withOwnImportsResolved(routes))) return (await withOwnImportsResolved(operations))[key]
  return undefined
}

/** Returns the input with its defaults. Rejects with ApiError. */
export async function inputOf(key: RouteKey, input: unknown): Promise<never> {
  let route: Route | undefined
  for (const [routes] of subjects) route ??= (await withOwnImportsResolved(routes))[key]
  route ??= (await withOwnImportsResolved(() => import('../../contract/routes.ts'))).routes[key]
  return await checkedInput(route, input, realEnv.clock)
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
    return await operation(await inputOf(key, input), contextOf(kafka, decoding, signal))
  }
  return {
    call: async (key, input, signal) => (await start(key, input, signal)) as never,
    async *stream(key, input, signal) {
      yield* (await start(key, input, signal)) as AsyncIterable<never>
    },
  }
}
