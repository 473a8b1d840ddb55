/** Operations on derived topics. Kafka has no API for them. */
import type { Operations } from '../../../calls/context.ts'
import { withApiErrors } from '../../../calls/queries.ts'
import type { derivedRoutes } from '../../../contract/derived.ts'
import { alter, create, derivedNamed, detach, dryRun, list, pause, resume, statusOf } from '../../../derive/admin/commands.ts'
import { testFailedRecord } from '../../../derive/admin/failed-record.ts'
import { lastFailures } from '../../../derive/admin/failures.ts'
import type { BrokerContext } from './context.ts'

export const derivedOperations: Operations<keyof typeof derivedRoutes, BrokerContext> = {
  'GET /derived-topics': async ({ topic }, context) => ({ topics: await list(topic, context) }),

  'POST /derived-topics': (input, context) => withApiErrors(() => create(input, context)),

  'POST /derived-topic-trials': (input, context) => withApiErrors(() => dryRun(input, context)),

  'GET /derived-topics/:topic': async ({ topic }, context) => await statusOf(await derivedNamed(topic, context), context),

  'GET /derived-topics/:topic/errors': ({ topic, limit }, context) =>
    withApiErrors(async () => ({ failures: await lastFailures(await derivedNamed(topic, context), limit, context) })),

  'GET /derived-topics/:topic/failed-record': ({ topic }, context) =>
    withApiErrors(async () => await testFailedRecord(await derivedNamed(topic, context), context)),

  'PATCH /derived-topics/:topic': (input, context) => withApiErrors(() => alter(input, context)),

  'POST /derived-topics/:topic/pause': ({ topic }, context) => pause(topic, context),

  'POST /derived-topics/:topic/resume': resume,

  'DELETE /derived-topics/:topic': ({ topic }, context) => detach(topic, context).then(() => ({})),
}
