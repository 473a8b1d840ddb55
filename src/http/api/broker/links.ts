/** Operations on links. Kafka has no API for them. */
import type { LinkRecord } from '../../../../storage/journal/links.ts'
import { withTimeout } from '../../../../storage/tasks/timeout.ts'
import { sourceAcls } from '../../../link/admin/acls.ts'
import { alterLink, createLink, deleteLink, restartMirrors } from '../../../link/admin/changes.ts'
import { checkLink } from '../../../link/admin/check.ts'
import { linkNamed } from '../../../link/admin/context.ts'
import type { AdminContext } from '../../../link/admin/context.ts'
import { promote } from '../../../link/admin/promotion.ts'
import { statusOf } from '../../../link/admin/status.ts'
import { onTopic } from '../../../callers/caller.ts'
import type { LinkStatus, linkRoutes } from '../../../contract/links.ts'
import type { Operations } from '../../../calls/context.ts'
import type { BrokerContext } from './context.ts'
import { askAll, askBroker } from './reports.ts'

/** Timeout of a probe. It is long because a broker may have to wait for several source addresses that do not answer. */
const PROBE_MS = 45_000

export const linkOperations: Operations<keyof typeof linkRoutes, BrokerContext> = {
  'GET /links': async (_, context) => ({ links: await linkStatuses(context) }),

  async 'POST /links'(input, context) {
    await createLink(await adminOf(context), input)
    return await statusNamed(input.name, context)
  },

  'GET /links/:link': ({ link }, context) => statusNamed(link, context),

  'POST /link-checks': async (input, context) => await checkLink(await adminOf(context), input),

  'GET /links/:link/acls': async ({ link }, context) => ({ acls: await sourceAcls(await adminOf(context), link) }),

  async 'PATCH /links/:link'(input, context) {
    await alterLink(await adminOf(context), input)
    return await statusNamed(input.link, context)
  },

  async 'POST /links/:link/restart'(input, context) {
    await restartMirrors(await adminOf(context), input)
    return {}
  },

  'POST /links/:link/promote': async ({ link, topics, force }, context) => ({
    topics: await promote(await adminOf(context), link, topics, force),
  }),

  'DELETE /links/:link': async (input, context) => ({ promoted: await deleteLink(await adminOf(context), input) }),
}

export async function linkStatuses(context: BrokerContext): Promise<LinkStatus[]> {
  const admin = await adminOf(context)
  const links = [...admin.journal.state.links.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  return await Promise.all(links.map(link => visibleStatus(admin, link, context)))
}

async function statusNamed(name: string, context: BrokerContext): Promise<LinkStatus> {
  const admin = await adminOf(context)
  return await visibleStatus(admin, linkNamed(admin.journal.state, name), context)
}

/** Returns the status of a link without the topics that the caller may not describe. */
async function visibleStatus(admin: AdminContext, link: LinkRecord, { caller }: BrokerContext): Promise<LinkStatus> {
  const status = await statusOf(admin, link)
  const mirrors = await caller.visible(status.mirrors, ({ name }) => onTopic('DESCRIBE', name))
  const visible = new Set(mirrors.map(({ name }) => name))
  const groups = status.copiedGroups.map(group => ({ ...group, topics: group.topics.filter(topic => visible.has(topic)) }))
  const named = new Set([...status.applications.flatMap(({ topics }) => topics), ...status.warnings.map(({ topic }) => topic)])
  const described = new Set(await caller.visible([...named], name => onTopic('DESCRIBE', name)))
  const shown = (names: readonly string[]): string[] => names.filter(name => described.has(name))
  const applications = status.applications.map(one => ({
    ...one,
    topics: shown(one.topics),
    missing: shown(one.missing),
    halted: shown(one.halted),
  }))
  return {
    ...status,
    mirrors,
    copiedGroups: groups.filter(({ topics }) => topics.length > 0),
    applications: applications.filter(({ topics }) => topics.length > 0),
    warnings: status.warnings.filter(({ topic }) => described.has(topic)),
  }
}

async function adminOf({ parts }: BrokerContext): Promise<AdminContext> {
  const { config, env, log, journal, engine, schemas, announcer, leaders } = parts.broker
  await leaders.refresh()
  return {
    config,
    env,
    log,
    journal,
    engine,
    schemas,
    announcer,
    reports: async link => (await askAll(parts, 'link', link)).flatMap(({ report }) => report ?? []),
    async sync(link, timeoutMs) {
      const { coordinator } = leaders
      if (coordinator === null) return null
      return (await withTimeout(env.clock, timeoutMs, askBroker(parts, coordinator.broker, 'linkSync', link, timeoutMs))) ?? null
    },
    async probe(settings) {
      const { name, bootstrap, commandConfig, clusterId } = settings
      const answers = await askAll(parts, 'linkProbe', JSON.stringify({ name, bootstrap, commandConfig, clusterId }), PROBE_MS)
      return answers.map(({ broker, report }) => ({ brokerId: broker.brokerId, probe: report }))
    },
  }
}
