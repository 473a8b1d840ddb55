/** The routes that need nothing but Kafka, and the API on top of a Kafka connection. */
import type { Env } from '../../../../storage/env.ts'
import { inlineRecordJobs } from '../../../../storage/partition/record-jobs.ts'
import type { KafkaCalls } from '../../../calls/calls.ts'
import { uncounted } from '../../gate/holdings.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Api, RouteKey } from '../contract/routes.ts'
import type { Decoding } from '../display/record-decoder.ts'
import type { Context } from './calls.ts'
import { followRecords } from './follow.ts'
import { groupOperations } from './groups.ts'
import { checkedInput } from './input.ts'
import { readPage } from './page.ts'
import { produceRecords } from './produce.ts'
import { searchRecords } from './search.ts'
import { securityOperations } from './security.ts'
import { topicOperations } from './topics.ts'
import { transactionOperations } from './transactions.ts'

export const kafkaOperations = {
  ...topicOperations,
  ...groupOperations,
  ...transactionOperations,
  ...securityOperations,
  'GET /topics/:topic/records': readPage,
  'GET /topics/:topic/records/follow': followRecords,
  'GET /topics/:topic/records/search': searchRecords,
  'POST /topics/:topic/records': produceRecords,
}

/**
 * Returns the API on top of Kafka connections. `connect` is called for each operation. Its signal is aborted when the operation ends or the
 * caller aborts it.
 */
export function kafkaApi(connect: (signal: AbortSignal) => Promise<KafkaCalls>, env: Env, decoding: Decoding | null = null): Api {
  const start = async (key: RouteKey, input: unknown, signal: AbortSignal): Promise<unknown> => {
    if (!(key in kafkaOperations)) throw new ApiError(501, 'NEEDS_HTTP', `${key} is only available on a broker's HTTP port`)
    const checked = await checkedInput(key, input, env.clock)
    const context: Context = {
      kafka: await connect(signal),
      clock: env.clock,
      random: () => env.random(),
      recordJobs: inlineRecordJobs,
      decoding,
      isWriting: () => false,
      hold: uncounted,
      signal,
    }
    return await kafkaOperations[key as keyof typeof kafkaOperations](checked, context)
  }
  const either = ({ signal }: AbortController, other?: AbortSignal): AbortSignal =>
    other === undefined ? signal : AbortSignal.any([signal, other])
  return {
    async call(key, input, signal) {
      const ended = new AbortController()
      return (await start(key, input, either(ended, signal)).finally(() => ended.abort())) as never
    },
    async *stream(key, input, signal) {
      const ended = new AbortController()
      try {
        yield* (await start(key, input, either(ended, signal))) as AsyncIterable<never>
      } finally {
        ended.abort()
      }
    },
  }
}
