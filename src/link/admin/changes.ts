/** Creates, alters and deletes links, and restarts their mirrors. All functions throw ApiError. */
import { isCutOff, isMirror } from '../../../storage/journal/links.ts'
import type { LinkRecord } from '../../../storage/journal/links.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import { newProducerIdBase } from '../../../storage/link/producer-ids.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Checked } from '../../contract/routes.ts'
import { mirrorSet, topicsOfLink } from '../mirror-changes.ts'
import { invalidPattern } from '../patterns.ts'
import { registryOf, requireRegistry } from '../schemas/registry-check.ts'
import type { SourceSettings } from '../source/source.ts'
import { withApplications } from './applications.ts'
import { requireConfigDir } from './config-dir.ts'
import { change, linkNamed, topicsNamed, withSource } from './context.ts'
import type { AdminContext } from './context.ts'
import { endsAtSource, promote } from './promotion.ts'
import type { Promoted } from './promotion.ts'
import { storeToldEnds } from './told-ends.ts'

const LINKS_MAX = 32
/**
 * How long a request waits for the link's first sync round after a change. Then it is answered, and the round goes on in the background.
 */
const SYNC_WAIT_MS = 20_000

export async function createLink(context: AdminContext, input: Checked<'POST /links'>): Promise<void> {
  const { env, journal, log } = context
  const { name, bootstrap, commandConfig, maxBytesPerSecond, forward } = input
  const admit = (state: JournalState): void => {
    if (state.links.has(name))
      throw new ApiError(409, 'LINK_ALREADY_EXISTS', `the link ${name} already exists`, 'Use bayou link alter to change it.')
    if (state.links.size >= LINKS_MAX) throw new ApiError(403, 'POLICY_VIOLATION', `a cluster has at most ${LINKS_MAX} links`)
  }
  checkPatterns(input)
  admit(journal.state)
  const settings = { name, bootstrap, ...(commandConfig !== undefined && { commandConfig }) }
  const clusterId = await clusterAt(context, settings)
  const given = { topics: input.topics ?? '', groups: input.groups }
  const { topics, groups } = await withApplications(context, { ...settings, clusterId }, given, input.applications)
  const registry = registryOf(context, input)
  if (registry !== null) await requireRegistry(context, registry, name)
  const link: LinkRecord = {
    ...settings,
    clusterId,
    ...(registry !== null && { schemaRegistry: registry.schemaRegistry }),
    topics,
    groups,
    ...(maxBytesPerSecond !== undefined && { maxBytesPerSecond }),
    forward,
    paused: false,
    producerIdBase: newProducerIdBase(env.random()),
    promoted: [],
    createdMs: env.clock.now(),
  }
  await change(context, state => {
    admit(state)
    return [{ type: 'link-set', link }]
  })
  log.info({ link: name, bootstrap, topics, groups, forward }, 'link created')
  await context.sync(name, SYNC_WAIT_MS)
}

export async function alterLink(
  context: AdminContext,
  { link: name, applications, ...input }: Checked<'PATCH /links/:link'>,
): Promise<void> {
  const { commandConfig } = { ...linkNamed(context.journal.state, name), ...input }
  const registry = input.schemaRegistry
    ? registryOf(context, { schemaRegistry: input.schemaRegistry, commandConfig: commandConfig ?? undefined })
    : null
  if (registry !== null) await requireRegistry(context, registry, name)
  if (input.schemaRegistry !== undefined) input.schemaRegistry = registry?.schemaRegistry ?? null
  const altered = (state: JournalState): LinkRecord => {
    const given = Object.entries(input).filter(([, value]) => value !== undefined)
    const fields = Object.entries({ ...linkNamed(state, name), ...Object.fromEntries(given) })
    return Object.fromEntries(fields.filter(([, value]) => value !== null)) as unknown as LinkRecord
  }
  checkPatterns(input)
  if (input.bootstrap !== undefined || input.commandConfig !== undefined) await clusterAt(context, altered(context.journal.state))
  if (applications !== undefined) {
    const link = altered(context.journal.state)
    Object.assign(input, await withApplications(context, link, link, applications))
  }
  const before = linkNamed(context.journal.state, name)
  const cutsOff = !isCutOff(before) && isCutOff(altered(context.journal.state))
  // The change cuts the link off from its source, so the source's end offsets are stored in the journal. That is done twice: before the
  // change, for leaders that act on it at once, and after it, for ends learned in between.
  if (cutsOff) await storeToldEnds(context, before)
  await change(context, state => [{ type: 'link-set', link: altered(state) }])
  if (cutsOff) await storeToldEnds(context, before)
  context.log.info({ link: name, ...input }, 'link changed')
  if (input.paused !== true) await context.sync(name, SYNC_WAIT_MS)
}

export async function restartMirrors(
  context: AdminContext,
  { link: name, topics, skipLost }: Checked<'POST /links/:link/restart'>,
): Promise<void> {
  const { journal, log } = context
  const link = linkNamed(journal.state, name)
  const ends = skipLost ? await withSource(context, link, source => endsAtSource(source, topicsNamed(journal.state, name, topics))) : null
  await change(context, state =>
    topicsNamed(state, name, topics)
      .filter(({ mirror }) => mirror.state === 'stopped' || mirror.reason !== undefined)
      .map(topic => mirrorSet(topic, { state: 'copying', skipBelow: ends?.get(topic.id) ?? topic.mirror.skipBelow })),
  )
  log.info({ link: name, topics, skipLost }, 'mirrors restarted')
}

export async function deleteLink(context: AdminContext, { link: name, force }: Checked<'DELETE /links/:link'>): Promise<Promoted> {
  const promoted = force ? await promote(context, name, null, true) : []
  if (!force) await requireSchemas(context, name)
  await change(context, state => {
    const mirrors = topicsOfLink(state, linkNamed(state, name).name).filter(isMirror)
    if (mirrors.length === 0 || force) return [{ type: 'link-deleted', name }]
    const hint = 'Promote them, or use --force, which keeps them as ordinary topics with the records that they have.'
    throw new ApiError(409, 'LINK_HAS_MIRRORS', `the link ${name} has ${mirrors.length} mirrors, such as ${mirrors[0]!.name}`, hint)
  })
  context.log.info({ link: name }, 'link deleted')
  return promoted
}

/** Throws unless the link has copied all schemas. Once it is deleted, the schemas that promoted topics need can no longer be fetched. */
async function requireSchemas(context: AdminContext, name: string): Promise<void> {
  const { state } = context.journal
  if (linkNamed(state, name).schemaRegistry === undefined || topicsOfLink(state, name).some(isMirror)) return
  const { counts = null, problem = null } = (await context.sync(name, SYNC_WAIT_MS))?.schemas ?? {}
  if (counts === null || problem !== null)
    throw new ApiError(
      409,
      'LINK_LACKS_SCHEMAS',
      problem ?? `the link ${name} has not copied all schemas yet`,
      'Use --force to delete it anyway.',
    )
}

export function checkPatterns({
  topics = '',
  groups = '',
}: {
  readonly topics?: string | undefined
  readonly groups?: string | undefined
}): void {
  const invalid = invalidPattern(topics) ?? invalidPattern(groups)
  if (invalid !== undefined)
    throw new ApiError(
      400,
      'INVALID_INPUT',
      `${invalid} is not a valid regular expression`,
      'Use .* to match all names, or orders.* to match a prefix.',
    )
}

/**
 * Lets every broker connect with these settings, and returns the cluster id that they find. Throws ApiError if one fails or they disagree.
 */
export async function clusterAt(context: AdminContext, settings: SourceSettings): Promise<string> {
  requireConfigDir(context.config, settings.commandConfig)
  const ids = new Set<string>()
  for (const { brokerId, probe } of await context.probe(settings)) {
    if (probe === null)
      throw new ApiError(
        503,
        'BROKER_NOT_AVAILABLE',
        `broker ${brokerId} did not report in time whether it can reach the source`,
        'Try again.',
      )
    if ('problem' in probe) throw new ApiError(502, 'SOURCE_UNUSABLE', `broker ${brokerId} cannot use the source: ${probe.problem}`)
    ids.add(probe.clusterId)
  }
  if (ids.has(context.engine.clusterId)) throw new ApiError(400, 'SOURCE_UNUSABLE', `${settings.bootstrap} is this cluster itself`)
  if (ids.size !== 1) throw new ApiError(502, 'SOURCE_UNUSABLE', `the brokers find different clusters at ${settings.bootstrap}`)
  return [...ids][0]!
}
