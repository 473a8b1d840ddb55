/** `bayou topics`: list, create, describe, alter, trim, delete and undelete. */
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import type { Output } from '../contract/routes.ts'
import { FULL_STORE_ADVICE, FULL_STORE_CURE } from '../metadata/change.ts'
import { namedValues, repeated, wholeNumber } from './arguments.ts'
import type { Pair } from './arguments.ts'
import { usageError } from './failure.ts'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import { counted, timeText } from './terminal/units.ts'

interface Options {
  readonly all?: boolean
  readonly partitions?: number
  readonly config?: readonly Pair[]
  readonly unset?: readonly string[]
  readonly partition?: number
  readonly before?: number
  readonly deleted?: boolean
  readonly purge?: boolean
  readonly as?: string
  readonly replaceEmpty?: boolean
  readonly id?: string
}

/** Configs that decide which records are deleted. */
const deleting = /retention\.(ms|bytes)$|^cleanup\.policy$/

export function topics(command: Command, cli: Cli): void {
  const config = ['-c, --config <name=value>', 'topic config, such as retention.ms=86400000 (repeatable)', namedValues] as const
  const sub = subcommandsOf(command, { topic: 'topic name' })
  onBroker(
    sub('list', 'list the topics')
      .alias('ls')
      .option('-a, --all', 'include internal topics')
      .option('--deleted', 'list deleted topics that can still be undeleted'),
    cli,
    list,
  )
  onBroker(
    sub('create <topic...>', 'create topics')
      .option('-p, --partitions <number>', "number of partitions (default: the broker's num.partitions)", wholeNumber)
      .option(...config),
    cli,
    create,
  )
  onBroker(
    sub('describe <topic>', "show a topic's partitions, offsets and configs").option(
      '-a, --all',
      'include configs that are not set on the topic',
    ),
    cli,
    describe,
  )
  onBroker(
    sub('alter <topic>', "change a topic's configs, or add partitions")
      .option('-p, --partitions <number>', 'new total number of partitions', wholeNumber)
      .option(...config)
      .option('--unset <name>', 'reset a topic config to its default (repeatable)', repeated)
      .option(...yesOption),
    cli,
    alter,
  )
  onBroker(
    sub('trim <topic>', 'delete the records before an offset')
      .requiredOption('--before <offset>', 'first offset to keep (required)', wholeNumber)
      .option('-p, --partition <number>', 'trim only this partition (default: all)', wholeNumber)
      .option(...yesOption),
    cli,
    trim,
  )
  const id = ['--id <id>', 'topic id, if several deleted topics have this name (default: the most recently deleted)'] as const
  onBroker(
    sub('delete <topic...>', 'delete topics and their records; by default they can be undeleted for 24 hours')
      .option('--purge', 'delete the topics immediately and permanently')
      .option(...yesOption),
    cli,
    remove,
  )
  onBroker(
    sub('undelete <topic>', 'restore a deleted topic with its table, configs and consumer group offsets')
      .option('--as <name>', 'restore the topic under this name')
      .option('--replace-empty', 'replace a topic of that name that has never had a record')
      .option(...id),
    cli,
    undelete,
  )
  onBroker(
    sub('purge <topic>', 'permanently remove a deleted topic')
      .option(...id)
      .option(...yesOption),
    cli,
    purge,
  )
}

async function list(session: Session, { all, deleted }: Options): Promise<void> {
  if (deleted === true) return await listDeleted(session)
  const { api, terminal, show } = session
  const shown = (await api.call('GET /topics', {})).topics.filter(({ isInternal }) => all === true || !isInternal)
  show({ topics: shown }, () => {
    terminal.table(
      ['NAME', 'PARTITIONS', 'LEADERS'],
      shown.map(({ name, partitions, leaders }) => [name, partitions, leaders.join(',') || null]),
    )
    if (shown.length === 0) terminal.note('There are no topics yet. Try: echo hello | bayou produce greetings')
  })
}

async function listDeleted({ api, terminal, show }: Session): Promise<void> {
  const kept = await api.call('GET /deleted-topics', {})
  show(kept, () =>
    terminal.table(
      ['NAME', 'ID', 'PARTITIONS', 'DELETED', 'KEPT UNTIL'],
      kept.topics.map(one => [one.name, one.id, one.partitions, timeText(one.deletedAt), timeText(one.keptUntil)]),
    ),
  )
}

async function create({ api, terminal, json, show }: Session, { partitions, config = [] }: Options, names: string[]): Promise<void> {
  const created = []
  for (const name of names) {
    const topic = await api.call('POST /topics', { name, partitions, configs: Object.fromEntries(config) })
    created.push(topic)
    for (const warning of topic.warnings ?? []) terminal.warn(warning)
    if (!json) terminal.line(`Created the topic ${name} with ${counted(topic.partitions, 'partition')}.`)
  }
  show({ topics: created }, () => undefined)
}

/** Returns the total number of records, or null if an end offset is unknown, as for a mirror whose source is unreachable. */
function recordsIn(details: readonly Output<'GET /topics/:topic'>[]): number | null {
  const isKnown = details.every(({ partitions }) => partitions.every(({ endOffset }) => endOffset !== null))
  return isKnown ? details.reduce((sum, { records }) => sum + records, 0) : null
}

async function describe({ api, terminal, show }: Session, { all }: Options, topic: string): Promise<void> {
  const detail = await api.call('GET /topics/:topic', { topic })
  const maySeeConfigs = detail.operations.includes('DESCRIBE_CONFIGS')
  const { configs } = maySeeConfigs ? await api.call('GET /topics/:topic/configs', { topic }) : { configs: [] }
  show({ ...detail, configs }, () => {
    terminal.fields({ Topic: topic, Id: detail.id, Partitions: detail.partitions.length, Records: recordsIn([detail]) ?? 'unknown' })
    terminal.section(
      ['PARTITION', 'LEADER', 'EPOCH', 'START', 'END'],
      detail.partitions.map(one => [
        String(one.partition),
        one.leader ?? { text: 'none', style: 'red' },
        one.leaderEpoch,
        one.startOffset,
        one.endOffset,
      ]),
    )
    const shown = configs.filter(
      ({ name, source }) => all === true || source === 'set' || name === 'retention.ms' || name === 'cleanup.policy',
    )
    terminal.section(
      ['CONFIG', 'VALUE', 'SOURCE'],
      shown.map(({ name, value, source }) => [name, value, { text: source, style: source === 'set' ? 'cyan' : 'dim' }]),
    )
  })
}

async function alter(
  { api, terminal, show, confirm }: Session,
  { partitions, config = [], unset = [] }: Options,
  topic: string,
): Promise<void> {
  const changes = [...config, ...unset.map(name => [name, null] as const)]
  if (changes.length === 0 && partitions === undefined)
    throw usageError('nothing to change', 'Pass --config name=value, --unset name or --partitions.')
  const configs = Object.fromEntries<string | null>(changes)
  // Validates the configs first, so that no partitions are added if the configs are invalid.
  if (changes.length > 0) await api.call('PATCH /topics/:topic/configs', { topic, configs, validateOnly: true })
  const risky = changes.find(([name, value]) => deleting.test(name) && value !== '-1')
  if (risky !== undefined) await confirm(`Changing ${risky[0]} may delete records from ${topic}. Continue?`)
  if (partitions !== undefined) await api.call('POST /topics/:topic/partitions', { topic, partitions })
  if (changes.length > 0) await api.call('PATCH /topics/:topic/configs', { topic, configs })
  show({ name: topic, partitions, configs }, () => terminal.line(`Changed the topic ${topic}.`))
}

async function trim({ api, terminal, show, confirm }: Session, { partition, before = 0 }: Options, topic: string): Promise<void> {
  await confirm(
    `Delete the records before offset ${before} in ${partition === undefined ? 'all partitions' : `partition ${partition}`} of ${topic}?`,
  )
  const result = await api.call('DELETE /topics/:topic/records', { topic, partition, before }).catch(async (error: unknown) => {
    if (!(error instanceof ApiError) || error.status !== 503) throw error
    // A DeleteRecords response has no error message, so only the HTTP port can tell the reason.
    const isFull = await api.overview().then(
      overview => (overview ? overview.health.isStoreFull === true : undefined),
      () => undefined,
    )
    if (isFull === false || (isFull === undefined && error.code !== 'REQUEST_TIMED_OUT')) throw error
    throw new ApiError(
      503,
      error.code,
      error.message,
      isFull ? FULL_STORE_ADVICE : `Try again, unless the object store is full. ${FULL_STORE_CURE}`,
    )
  })
  show(result, () =>
    terminal.table(
      ['PARTITION', 'START'],
      result.partitions.map(one => [String(one.partition), one.startOffset]),
    ),
  )
}

async function remove(
  { api, terminal, json, show, confirm }: Session,
  { purge: isForGood = false }: Options,
  given: string[],
): Promise<void> {
  const names = [...new Set(given)]
  // Look everything up first, so that the command fails before anything is deleted if a name is mistyped, or if --purge cannot reach the
  // HTTP port that it needs.
  const details = []
  for (const topic of names) details.push(await api.call('GET /topics/:topic', { topic }))
  if (isForGood) await api.call('GET /deleted-topics', {})
  const records = recordsIn(details)
  await confirm(
    `${isForGood ? 'Permanently delete' : 'Delete'} ${names.join(', ')} with ${records === null ? 'all records' : counted(records, 'record')}?`,
  )
  for (const { name: topic, id } of details) {
    if (isForGood) for (const warning of await deleteForGood(api, topic, id)) terminal.warn(warning)
    else await api.call('DELETE /topics/:topic', { topic })
    if (!json) terminal.line(`Deleted the topic ${topic}.`)
  }
  show({ deleted: names }, () => undefined)
}

/** Returns the warnings of the broker. */
async function deleteForGood(api: Session['api'], topic: string, id: string): Promise<readonly string[]> {
  try {
    await api.call('DELETE /topics/:topic', { topic })
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'REQUEST_TIMED_OUT') throw error
    // The store may be full.
    const forced = await api.call('DELETE /deleted-topics/:topic', { topic, id, force: true }).catch((later: unknown) => {
      throw later instanceof ApiError && later.status === 404 ? error : later
    })
    return forced.warnings ?? []
  }
  if (!(await api.call('GET /deleted-topics', {})).topics.some(kept => kept.id === id)) return []
  return (await api.call('DELETE /deleted-topics/:topic', { topic, id })).warnings ?? []
}

async function undelete({ api, terminal, show }: Session, { as, id, replaceEmpty }: Options, topic: string): Promise<void> {
  const result = await api.call('POST /deleted-topics/:topic/undelete', { topic, as, id, replaceEmpty })
  show(result, () => terminal.line(`Undeleted the topic ${topic}${result.name === topic ? '' : ` as ${result.name}`}.`))
  for (const warning of result.warnings) terminal.warn(warning)
}

async function purge({ api, terminal, show, confirm }: Session, { id }: Options, topic: string): Promise<void> {
  await confirm(`Permanently remove the deleted topic ${topic}?`)
  const { warnings = [] } = await api.call('DELETE /deleted-topics/:topic', { topic, id })
  for (const warning of warnings) terminal.warn(warning)
  show({ purged: topic }, () => terminal.line(`Purged the deleted topic ${topic}.`))
}
