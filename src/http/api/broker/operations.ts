/** Maps every route of the API contract to the function that serves it in a broker. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { obstacleTo } from '../../../../storage/journal/obstacles.ts'
import { within } from '../../../../storage/tasks/timeout.ts'
import { operationsOf } from '../../../api/access/authorized-operations.ts'
import { failure } from '../../../calls/calls.ts'
import { whyNotPublished } from '../../../topics/published-topics.ts'
import { ignoredRetention } from '../../../topics/topics.ts'
import { httpAuthOf } from '../../../config/http-access.ts'
import { packageVersion } from '../../../config/package-version.ts'
import { principalText } from '../../../security/principal.ts'
import { onCluster } from '../../../callers/caller.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { Output, RouteKey } from '../../../contract/routes.ts'
import { kafkaOperations } from '../kafka/api.ts'
import type { Operations } from '../../../calls/context.ts'
import { PAGE_BYTES, readPage } from '../kafka/page.ts'
import { backgroundWorkOf } from './background-work.ts'
import type { BrokerContext } from './context.ts'
import { deletedTopicOperations } from './deleted-topics.ts'
import { findingsOf } from './doctor.ts'
import { erasureOperations } from './erasures.ts'
import { groupLagOperations } from './group-lag.ts'
import { ratesOver } from './history.ts'
import { linkOperations } from './links.ts'
import { overviewOf } from './overview.ts'
import { findingOperations } from './record-finders.ts'
import { askAll, askBroker } from './reports.ts'
import { schemaOperations } from './schemas.ts'
import { sqlOperations } from './sql.ts'
import { tableOperations } from './tables.ts'
import { summarizeTopics } from './topic-summaries.ts'
import { declarationOperations } from './declarations.ts'
import { derivedOperations } from './derived.ts'
import { ownerWarnings } from '../../../doctor/query-owners.ts'
import { viewOperations } from '../views/operations.ts'

const PAGE_TURN_MS = 2000

export const brokerOperations: Operations<RouteKey, BrokerContext> = {
  ...kafkaOperations,
  ...deletedTopicOperations,
  ...erasureOperations,
  ...findingOperations,
  ...groupLagOperations,
  ...linkOperations,
  ...tableOperations,
  ...schemaOperations,
  ...sqlOperations,
  ...derivedOperations,
  ...viewOperations,
  ...declarationOperations,

  async 'GET /topics/:topic/records'(input, context) {
    const { parts, caller, hold, signal } = context
    const { pages } = parts.slots
    await hold.take(PAGE_BYTES)
    const hasEntered = await pages.enter(caller.holder, signal)
    const page = readPage(input, context)
    // Free the slot after `PAGE_TURN_MS` at the latest: a read that waits for a leader or a quota must not hold up the others.
    if (hasEntered) void within(context.clock, PAGE_TURN_MS, page).then(() => pages.leave(caller.holder))
    return await page
  },

  'POST /topic-summaries': summarizeTopics,
  'POST /topics': async (input, context) => withWarnings(await kafkaOperations['POST /topics'](input, context), context),
  'POST /attachments': async (input, context) => withWarnings(await kafkaOperations['POST /attachments'](input, context), context),

  async 'DELETE /topics/:topic/records'(input, context) {
    const { topics, journal } = context.parts.broker
    return await kafkaOperations['DELETE /topics/:topic/records'](input, context).catch((error: unknown) => {
      // A DeleteRecords response has no error message, so the reason is determined here.
      const topic = error instanceof ApiError && error.code === 'POLICY_VIOLATION' ? topics.byName(input.topic) : null
      const obstacle = topic && obstacleTo('deleteRecords', topic, journal.state)
      throw obstacle === null ? error : failure(KafkaError.POLICY_VIOLATION, `topic ${input.topic}`, obstacle.reason)
    })
  },

  async 'GET /users'(input, context) {
    const mayManage = (name: string): boolean => context.caller.may(onCluster('ALTER'), { type: 'User', name })
    const listed = await kafkaOperations['GET /users'](input, context)
    const [first, second] = context.parts.broker.users.all().values().filter(mayManage).take(2)
    return { ...listed, ...(first !== undefined && second === undefined && { lastAdministrator: first }) }
  },

  async 'DELETE /users/:user'(input, context) {
    await kafkaOperations['DELETE /users/:user'](input, context)
    return { warnings: await ownerWarnings(input.user, context) }
  },

  async 'GET /session'(_, { parts: { broker }, caller }) {
    const { exposures, hint } = caller.permission
    return {
      principal: principalText(caller.principal),
      authentication: caller.identity.isOAuth ? 'oauth' : httpAuthOf(broker.config),
      hasAuthorizer: caller.hasAcls,
      mayReadRecords: exposures.includes('records'),
      mayChange: exposures.includes('change'),
      hint,
      clusterOperations: operationsOf.cluster.filter(operation => caller.may(onCluster(operation))),
      mayCreateTopics: caller.may(onCluster('CREATE')) || caller.mayOnAnyTopic('CREATE'),
      brokerId: broker.node.id,
      version: packageVersion(),
      listeners: (exposures.length === 0 ? [] : broker.endpoints).map(
        ({ name, protocol, advertised, oneAddress: { host, port } = advertised }) => ({
          name,
          protocol,
          address: `${host.includes(':') ? `[${host}]` : host}:${port}`,
        }),
      ),
    }
  },

  async 'GET /overview'(_, context) {
    return await overviewOf(context.parts)
  },

  async 'GET /usage'(_, context) {
    return { brokers: (await askAll(context.parts, 'usage')).map(({ broker, report }) => ({ id: broker.brokerId, usage: report })) }
  },

  async 'GET /history'(_, context) {
    return { rates: ratesOver((await askAll(context.parts, 'history')).map(({ report }) => report ?? [])) }
  },

  async 'GET /settings'({ broker: wanted }, context) {
    const { parts } = context
    const brokerId = wanted ?? parts.broker.node.id
    const live = parts.broker.leaders.brokers().find(candidate => candidate.brokerId === brokerId)
    if (live === undefined) throw new ApiError(404, 'BROKER_ID_NOT_REGISTERED', `broker ${brokerId} is not registered in the cluster`)
    const settings = await askBroker(parts, live, 'settings')
    if (settings === null) throw new ApiError(503, 'BROKER_NOT_AVAILABLE', `broker ${brokerId} is not responding`, 'Try again.')
    return { brokerId, settings }
  },

  async 'GET /duties'(_, context) {
    const answers = await askAll(context.parts, 'duties')
    return {
      duties: answers.flatMap(({ broker: { brokerId }, report }) => (report ?? []).map(duty => ({ brokerId, ...duty }))),
      unanswered: answers.flatMap(({ broker, report }) => (report === null ? [broker.brokerId] : [])),
    }
  },

  'GET /background-work': (_, context) => backgroundWorkOf(context),

  async 'GET /doctor'(_, context) {
    return { findings: await findingsOf(context) }
  },
}

/** Adds the warnings about a new topic, for which the CreateTopics response has no field. */
function withWarnings(created: Output<'POST /topics'>, { parts: { broker } }: BrokerContext): Output<'POST /topics'> {
  const topic = broker.topics.byName(created.name)
  if (topic === null) return created
  const unpublished = whyNotPublished(broker.config)(topic)
  const warnings = [
    ...(unpublished === null ? [] : [`${topic.name} matches catalog.topics, but is not published: ${unpublished.reason}.`]),
    ...ignoredRetention(topic).map(
      name => `${name} has no effect: the contents of an attached table are controlled by its external writer.`,
    ),
  ]
  return warnings.length === 0 ? created : { ...created, warnings }
}
