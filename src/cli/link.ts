/** `bayou link`: mirrors topics of another cluster, and promotes them. */
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import type { LinkStatus } from '../contract/links.ts'
import type { Input, Output } from '../contract/routes.ts'
import { promotionWarnings, readinessText } from '../contract/link-texts.ts'
import { printAcls } from './acls.ts'
import { repeatable, wholeNumber } from './arguments.ts'
import { exitCodes } from './exit-codes.ts'
import { usageError } from './failure.ts'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import { bytesText, counted, secondsText, timeText } from './terminal/units.ts'

interface Settings {
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly schemaRegistry?: string
  readonly topics?: string
  readonly groups?: string
  readonly applications?: string[]
  readonly maxBytesPerSecond?: number
  readonly forward?: boolean
}

export function link(command: Command, cli: Cli): void {
  const sub = subcommandsOf(command, { link: 'link name', topic: 'mirror topic name' })
  onBroker(sub('list', 'list the cluster links').alias('ls'), cli, list)
  onBroker(withSettings(sub('check', 'inspect a source cluster, and report what a link would and would not copy')), cli, check)
  onBroker(
    withSettings(
      sub('create <link>', 'create a link that mirrors topics from another cluster, including their offsets and consumer groups'),
    ),
    cli,
    create,
  )
  onBroker(
    sub('status <link>', 'show the lag of each mirror topic, the copied groups, and any direct writes to the source cluster'),
    cli,
    status,
  )
  onBroker(
    withSettings(
      sub('alter <link>', "change a link's settings").option(
        '--forward',
        'forward produce requests for mirror topics to the source cluster',
      ),
    ),
    cli,
    alter,
  )
  onBroker(sub('pause <link>', 'pause mirroring; produce requests are still forwarded to the source cluster'), cli, (session, _, name) =>
    setPaused(session, name, true),
  )
  onBroker(sub('resume <link>', 'resume mirroring'), cli, (session, _, name) => setPaused(session, name, false))
  const copying = sub('copy-acls <link>', "copy the source cluster's ACLs for a link's topics and groups to this cluster")
  onBroker(copying.option('--preview', 'show the ACLs without creating them').option(...yesOption), cli, copyAcls)
  const restarting = sub('restart <link> <topic...>', 'restart stopped mirror topics')
    .option('--skip-lost', 'skip records that were deleted from the source cluster or cannot be copied')
    .option(...yesOption)
  onBroker(restarting, cli, (session, options, name) => restart(session, options, name, restarting.processedArgs[1] as string[]))
  const promoting = sub('promote <link> [topic...]', 'convert mirror topics into regular topics')
    .option('--all', "promote all of the link's mirror topics")
    .option(
      '--force',
      "promote even if the source cluster is unreachable, is ahead of the mirror or still has other producers, or if this splits an application's topics between the clusters",
    )
    .option(...yesOption)
  onBroker(promoting, cli, (session, options, name) => promote(session, options, name, promoting.processedArgs[1] as string[]))
  onBroker(
    sub('delete <link>', 'delete a link, but keep its topics')
      .option('--force', "force-promote the link's mirror topics first")
      .option(...yesOption),
    cli,
    remove,
  )
}

function withSettings(command: Command): Command {
  return command
    .option('--bootstrap <host:port>', 'comma-separated bootstrap servers of the source cluster')
    .option(
      '--command-config <filename>',
      "client.properties file with the TLS and SASL settings for the source cluster; it must be in every broker's link.config.dir",
      fileName,
    )
    .option(
      '--schema-registry <url>',
      "source schema registry to copy, or '' for none (default: schema.registry.url in the --command-config file)",
    )
    .option('--topics <patterns>', 'topics to mirror, as comma-separated regular expressions; prefix one with ! to exclude its matches')
    .option('--groups <patterns>', "consumer groups whose offsets are copied, in the same format as --topics, or '' for none (default: .*)")
    .option(
      '--applications <groups>',
      'comma-separated consumer groups to add to the link with all their topics, including Kafka Streams and Connect internal topics',
      repeatable(text => text.split(',').map(name => name.trim())),
    )
    .option('--max-bytes-per-second <bytes>', 'maximum total fetch rate across all brokers; 0 means no limit', wholeNumber)
    .option('--no-forward', 'reject produce requests for mirror topics, and never write to the source cluster')
}

function fileName(text: string): string {
  const name = text.replace(/^\.[\\/]/, '')
  if (/[\\/]/.test(name))
    throw new InvalidArgumentError(
      'Expected a file name without a directory. The brokers read this file, so put it in their link.config.dir.',
    )
  return name
}

async function list({ api, terminal, show }: Session): Promise<void> {
  const result = await api.call('GET /links', {})
  show(result, () =>
    terminal.table(
      ['LINK', 'SOURCE', 'STATE', 'MIRRORS', 'LAG', 'PROBLEMS'],
      result.links.map(one => {
        const mirrors = one.mirrors.filter(({ state }) => state !== 'promoted' && state !== 'skipped')
        const lag = mirrors.some(mirror => mirror.lag === null) ? null : mirrors.reduce((sum, mirror) => sum + mirror.lag!, 0)
        return [one.name, one.bootstrap, one.paused ? 'paused' : 'running', mirrors.length, lag, problemsOf(one).length]
      }),
    ),
  )
}

function newLinkOf({ terminal }: Session, settings: Settings): Input<'POST /link-checks'> {
  const { bootstrap, topics, applications, commandConfig, schemaRegistry, groups, maxBytesPerSecond, forward } = settings
  if (bootstrap === undefined || (topics ?? applications) === undefined)
    throw usageError('a link requires --bootstrap, and either --topics or --applications', "To mirror all topics, pass --topics '.*'.")
  terminal.progress(() => `Connecting to ${bootstrap}`)
  return {
    bootstrap,
    topics,
    applications,
    commandConfig,
    schemaRegistry,
    groups,
    maxBytesPerSecond: maxBytesPerSecond || undefined,
    forward,
  }
}

async function check(session: Session, settings: Settings): Promise<number> {
  const { api, terminal, show } = session
  const result = await api.call('POST /link-checks', newLinkOf(session, settings))
  const {
    clusterId,
    brokers,
    topics,
    groups,
    schemaRegistry,
    subjects,
    findings,
    bytes,
    copySeconds,
    storage: [store],
  } = result
  show(result, () => {
    terminal.fields({
      Source: `${clusterId}, with ${counted(brokers, 'broker')}`,
      Topics: topics.length,
      Groups: groups,
      Schemas:
        schemaRegistry === null
          ? 'not copied; --schema-registry names the registry'
          : `${subjects === null ? 'unknown' : counted(subjects, 'subject')} at ${schemaRegistry}`,
      Size: bytes === null ? "unknown without DESCRIBE on the source's cluster" : bytesText(bytes),
      Copy: copySeconds === null ? null : `about ${secondsText(copySeconds)}, if a broker copies 50 MB/s`,
      Storage:
        store === undefined ? null : `about $${store.monthlyDollars.toFixed(2)} a month on ${store.store}, and the requests of bayou cost`,
      'Not copied': 'users, quotas, transactional ids, delivery counts of share groups; ACLs only by bayou link copy-acls',
    })
    terminal.section(
      ['TOPIC', 'PARTITIONS', 'OFFSETS', 'SIZE'],
      topics.map(topic => [topic.name, topic.partitions, topic.offsets, topic.bytes === null ? null : bytesText(topic.bytes)]),
    )
    printApplications(terminal, result.applications)
    terminal.section(
      ['FINDING', 'TOPIC', 'MESSAGE'],
      findings.map(({ severity, topic, message }) => [severity, topic, message]),
    )
  })
  return findings.some(({ severity }) => severity === 'error') ? exitCodes.failed : exitCodes.ok
}

async function create(session: Session, settings: Settings, name: string): Promise<void> {
  print(session, await session.api.call('POST /links', { name, ...newLinkOf(session, settings) }))
}

async function copyAcls(
  { api, terminal, json, show, confirm }: Session,
  { preview = false }: { preview?: boolean },
  name: string,
): Promise<void> {
  const { acls } = await api.call('GET /links/:link/acls', { link: name })
  terminal.progress(null)
  if (!json) printAcls(terminal, acls)
  if (!preview && acls.length > 0)
    await confirm(`Create ${counted(acls.length, 'ACL')}? Wildcard and prefixed ACLs also apply to other topics in this cluster.`)
  // Denials come first, so that a failure in between allows nothing that the source forbids.
  const left = preview ? [] : acls.toSorted((a, b) => Number(b.permission === 'DENY') - Number(a.permission === 'DENY'))
  while (left.length > 0) await api.call('POST /acls', { acls: left.splice(0, 1000) })
  show({ acls }, () => terminal.line(preview ? 'Nothing was changed.' : `Copied ${counted(acls.length, 'ACL')}.`))
}

async function alter(session: Session, settings: Settings, name: string): Promise<void> {
  const { bootstrap, topics, applications, schemaRegistry, groups, forward } = settings
  const commandConfig = settings.commandConfig === '' ? null : settings.commandConfig
  const maxBytesPerSecond = settings.maxBytesPerSecond === 0 ? null : settings.maxBytesPerSecond
  const input = { bootstrap, topics, applications, commandConfig, schemaRegistry, groups, maxBytesPerSecond, forward }
  if (Object.values(input).every(value => value === undefined))
    throw usageError('nothing to change; pass at least one option, such as --topics')
  print(session, await session.api.call('PATCH /links/:link', { link: name, ...input }))
}

async function status(session: Session, _: object, name: string): Promise<number> {
  const found = await session.api.call('GET /links/:link', { link: name })
  print(session, found)
  return problemsOf(found).length > 0 ? exitCodes.failed : exitCodes.ok
}

async function setPaused({ api, terminal, show }: Session, name: string, paused: boolean): Promise<void> {
  const result = await api.call('PATCH /links/:link', { link: name, paused })
  show(result, () => terminal.line(`${paused ? 'Paused' : 'Resumed'} the link ${name}.`))
}

async function restart(
  { api, terminal, show, confirm }: Session,
  { skipLost }: { skipLost?: boolean },
  name: string,
  topics: string[],
): Promise<void> {
  if (skipLost === true) await confirm(`Restart ${topics.join(', ')} and skip the records that were deleted or cannot be copied?`)
  await api.call('POST /links/:link/restart', { link: name, topics, skipLost })
  show({ restarted: topics }, () => terminal.line(`Restarted ${topics.join(', ')}.`))
}

async function promote(
  session: Session,
  { all = false, force }: { all?: boolean; force?: boolean },
  name: string,
  named: string[],
): Promise<void> {
  const { api, terminal, show, confirm } = session
  if (all === named.length > 0) throw usageError('pass either the topics to promote or --all')
  const mirrors = (await api.call('GET /links/:link', { link: name })).mirrors.filter(
    mirror => mirror.state !== 'promoted' && mirror.state !== 'skipped' && (all || named.includes(mirror.name)),
  )
  const topics = all ? mirrors.map(mirror => mirror.name) : named
  for (const { name: topic, groupsAtSource } of mirrors)
    for (const group of groupsAtSource)
      terminal.warn(
        `${topic}: the group ${group} still has members on the source cluster; they will receive no new records after the promotion`,
      )
  if (topics.length > 0)
    await confirm(`Promote ${all ? counted(topics.length, 'topic') : topics.join(', ')}? Clients cannot go back to the source afterwards.`)
  const result = topics.length === 0 ? { topics: [] } : await api.call('POST /links/:link/promote', { link: name, topics, force })
  show(result, () => {
    if (result.topics.length === 0) terminal.line('Nothing is left to promote.')
    for (const topic of result.topics) terminal.line(promotedText(topic))
  })
}

function promotedText(topic: Output<'POST /links/:link/promote'>['topics'][number]): string {
  return [`Promoted ${topic.name}.`, ...promotionWarnings(topic)].join(' ')
}

async function remove({ api, terminal, show, confirm }: Session, { force }: { force?: boolean }, name: string): Promise<void> {
  await confirm(`Delete the link ${name}?`)
  const { promoted } = await api.call('DELETE /links/:link', { link: name, force })
  show({ deleted: [name], promoted }, () => {
    for (const topic of promoted) terminal.line(promotedText(topic))
    terminal.line(`Deleted the link ${name}. Its topics were kept.`)
  })
}

function problemsOf({ problem, mirrors }: LinkStatus): [subject: string, problem: string][] {
  const all: [string, string | null][] = [
    ['(link)', problem],
    ...mirrors.map((mirror): [string, string | null] => [mirror.name, mirror.problem]),
  ]
  return all.filter((one): one is [string, string] => one[1] !== null)
}

function schemasText({ schemaRegistry, copiedSchemas: copied }: LinkStatus): string | null {
  if (schemaRegistry === null) return null
  if (copied === null) return `not all copied yet from ${schemaRegistry}`
  return `${counted(copied.versions, 'version')} in ${counted(copied.subjects, 'subject')} at ${schemaRegistry}`
}

function printApplications(terminal: Session['terminal'], applications: LinkStatus['applications']): void {
  terminal.section(
    ['APPLICATION', 'KIND', 'STATE', 'TOPICS'],
    applications.map(one => [one.name, one.kind, readinessText(one), one.topics.join(',')]),
  )
}

function print({ terminal, show }: Session, found: LinkStatus): void {
  show(found, () => {
    terminal.fields({
      Link: found.name,
      Source: found.bootstrap,
      State: found.paused ? 'paused' : 'running',
      Topics: found.topics,
      Groups: found.groups || null,
      Schemas: schemasText(found),
      Producers: found.forward ? 'passed on to the source' : 'refused',
      Limit: found.maxBytesPerSecond === null ? null : `${bytesText(found.maxBytesPerSecond)}/s`,
    })
    terminal.section(
      ['TOPIC', 'STATE', 'PARTITIONS', 'LAG', 'LAST WRITE AT THE SOURCE'],
      found.mirrors.map(({ name, state, partitions, lag, lastWriteAt }) => [name, state, partitions || null, lag, timeText(lastWriteAt)]),
    )
    terminal.section(
      ['GROUP', 'AT THE SOURCE', 'TOPICS'],
      found.copiedGroups.map(({ name, sourceState, topics }) => [name, sourceState, topics.join(',')]),
    )
    printApplications(terminal, found.applications)
    for (const { message } of found.warnings) terminal.line(`\nOutside the link: ${message}`)
    // Each distinct problem is printed once, since all mirrors of an unreachable source have the same one.
    for (const [problem, [first, ...others]] of Map.groupBy(problemsOf(found), ([, text]) => text))
      terminal.warn(`${first![0]}${others.length > 0 ? ` and ${others.length} more` : ''}: ${problem}`)
    for (const warning of found.copiedSchemas?.warnings ?? []) terminal.warn(warning)
    if (found.mirrors.length === 0 && found.problem === null)
      terminal.note("No source topic matches the patterns, or the link's user does not have DESCRIBE permission on the topics.")
  })
}
