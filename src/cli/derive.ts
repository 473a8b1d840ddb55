/** `bayou derive`: topics that get the rows of a query over other topics. */
import { Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import type { DerivedFailure, DerivedTopic, DerivedTrial } from '../contract/derived.ts'
import { acceptSqlComments, namedValues, wholeNumber, withChoices } from './arguments.ts'
import type { Pair } from './arguments.ts'
import { usageError } from './failure.ts'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import type { Cell, Terminal } from './terminal/terminal.ts'
import { counted } from './terminal/units.ts'

interface QueryOptions {
  readonly from?: 'earliest' | 'latest'
  readonly onError?: 'list' | 'stop'
  readonly skipFiltered?: boolean
  readonly asEvents?: boolean
  readonly force?: boolean
  readonly dryRun?: boolean
  readonly partitions?: number
  readonly config?: readonly Pair[]
}

interface Configured {
  readonly configs?: Readonly<Record<string, string>>
}

export function derive(command: Command, cli: Cli): void {
  acceptSqlComments(command)
  const verb = subcommandsOf(command, {})
  const named = (name: string, description: string): Command => verb(name, description).argument('<topic>', 'derived topic name')
  const withQuery = (one: Command): Command =>
    one
      .addOption(
        withChoices(new Option('--from <position>', 'where to start reading a new source topic: earliest or latest (default: earliest)'), [
          'earliest',
          'latest',
        ]),
      )
      .addOption(
        withChoices(
          new Option(
            '--on-error <action>',
            'how to handle a record that fails: stop halts the derived topic; list skips it and logs it in TOPIC.errors (default: stop; alter keeps the current choice)',
          ),
          ['list', 'stop'],
        ),
      )
      .option('--as-events', 'accept a query that drops deletes or truncates; the topic is then a log of events without a current state')
      .option('--no-as-events', 'refuse such a query (default; alter keeps the current choice)')
      .option('--skip-filtered', 'never write a tombstone for a source record that produces no row')
      .option('--no-skip-filtered', 'let a source record that produces no row delete its key, even if the source has events')
      .option('--dry-run', 'validate the query and show its columns and first rows without changing anything')

  onBroker(verb('list', 'list the derived topics with their state and lag'), cli, list)

  const create = withQuery(
    named('create', 'create a topic that continuously receives the results of a SQL query, exactly once').argument(
      '<query>',
      'SQL query over the source topics',
    ),
  )
    .option('-p, --partitions <number>', 'number of partitions (default: the highest partition count of the source topics)', wholeNumber)
    .option('-c, --config <name=value>', 'topic config (repeatable)', namedValues)
  onBroker(create, cli, async (session, options: QueryOptions, name: string) => {
    const { from, onError, asEvents, skipFiltered, partitions, config = [] } = options
    const definition = {
      sql: create.processedArgs[1] as string,
      from,
      asEvents,
      skipFiltered,
      partitions,
      configs: Object.fromEntries(config),
    }
    if (options.dryRun === true) return printTrial(session, await session.api.call('POST /derived-topic-trials', definition))
    const created = await session.api.call('POST /derived-topics', { name, ...definition, onError })
    session.show(created, () => {
      session.terminal.line(`Created ${name} with ${counted(created.partitions, 'partition')}. See: bayou derive status ${name}`)
      printConfigs(session.terminal, created)
    })
    for (const warning of created.warnings) session.terminal.warn(warning)
  })

  onBroker(named('status', "show a derived topic's query, state and lag"), cli, async (session, _: never, topic: string) =>
    printStatus(session, await session.api.call('GET /derived-topics/:topic', { topic })),
  )

  const errors = named('errors', 'show the most recent source records that failed and were skipped').option(
    '-n, --limit <number>',
    'maximum number of records to show (default: 20)',
    wholeNumber,
  )
  onBroker(errors, cli, async ({ api, terminal, show }, { limit }: { limit?: number }, topic: string) => {
    const found = await api.call('GET /derived-topics/:topic/errors', { topic, limit })
    const none = `No record has been skipped. For one that has stopped the topic, see: bayou derive status ${topic}`
    show(found, () => (found.failures.length === 0 ? terminal.line(none) : printFailures(terminal, found.failures)))
  })

  const alter = withQuery(
    named('alter', 'change the query or the error handling for subsequent records').argument(
      '[query]',
      'new SQL query (default: the present one, with the fields that its sources have now)',
    ),
  )
    .option('--force', 'set the query even if it breaks derived topics that read this one, and stop them')
    .option(...yesOption)
  onBroker(alter, cli, async (session, { from, onError, asEvents, skipFiltered, force, dryRun: isDry }: QueryOptions, topic: string) => {
    const given = alter.processedArgs[1] as string | undefined
    const keepsPlan = onError !== undefined && (isDry ?? asEvents ?? skipFiltered) === undefined
    const sql = given ?? (keepsPlan ? undefined : (await session.api.call('GET /derived-topics/:topic', { topic })).sql)
    if (sql === null) throw usageError(`you may not see the query of ${topic}`, 'Pass the query after the topic name.')
    const query = { sql: sql!, from, asEvents, skipFiltered }
    if (isDry === true) return printTrial(session, await tryAlter(session, topic, query))
    printStatus(session, await session.api.call('PATCH /derived-topics/:topic', { topic, ...query, onError, force }))
  })

  onBroker(named('pause', 'pause processing of source records'), cli, async (session, _: never, topic: string) =>
    printStatus(session, await session.api.call('POST /derived-topics/:topic/pause', { topic })),
  )

  const resume = named('resume', 'resume a paused or stopped derived topic')
    .option('--skip-failed', 'skip the record that has stopped the topic, and log it in TOPIC.errors')
    .option('--skip-lost', 'skip source records that were deleted before they were processed')
  onBroker(resume, cli, async (session, { skipFailed, skipLost }: { skipFailed?: boolean; skipLost?: boolean }, topic: string) =>
    printStatus(session, await session.api.call('POST /derived-topics/:topic/resume', { topic, skipFailed, skipLost })),
  )

  const detach = named('detach', 'remove the query, turning the derived topic into a regular topic').option(...yesOption)
  onBroker(detach, cli, async ({ api, terminal, show, confirm }, _: never, topic: string) => {
    await confirm(`Remove the query of ${topic}? This cannot be undone.`)
    show(await api.call('DELETE /derived-topics/:topic', { topic }), () => terminal.line(`${topic} is now a regular topic.`))
  })
}

async function list({ api, terminal, show }: Session): Promise<void> {
  const found = await api.call('GET /derived-topics', {})
  show(found, () =>
    terminal.table(
      ['TOPIC', 'STATE', 'SOURCES', 'LAG', 'FAILED'],
      found.topics.map(one => [one.name, stateOf(one), one.sources.map(({ name }) => name).join(', '), one.lag, one.failed]),
    ),
  )
}

/** Tries the query by itself, with a warning, if the caller may not check it against the topic. */
async function tryAlter({ api, terminal }: Session, alters: string, query: { sql: string }): Promise<DerivedTrial> {
  try {
    return await api.call('POST /derived-topic-trials', { ...query, alters })
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 403)) throw error
    terminal.warn(`The query could not be checked against ${alters} and the topics derived from it: ${error.message}`)
    return await api.call('POST /derived-topic-trials', query)
  }
}

function printTrial({ terminal, show }: Session, trial: DerivedTrial): void {
  show(trial, () => {
    terminal.table(
      ['COLUMN', 'TYPE'],
      trial.columns.map(({ name, type }) => [name, type]),
    )
    printConfigs(terminal, trial)
    terminal.section(
      ['KEY', 'VALUE'],
      trial.records.map(({ key, value }) => [key, value]),
    )
    if (trial.failures.length > 0) terminal.line()
    if (trial.failures.length > 0) printFailures(terminal, trial.failures)
    terminal.line()
    terminal.line(`Tested on the first ${counted(trial.read, 'record')}. Nothing was changed.`)
  })
  for (const warning of trial.warnings) terminal.warn(warning)
}

function printConfigs(terminal: Terminal, { configs = {} }: Configured): void {
  if (Object.keys(configs).length > 0) terminal.section(['CONFIG', 'VALUE'], Object.entries(configs))
}

function printStatus({ terminal, show }: Session, status: DerivedTopic & Configured): void {
  show(status, () => {
    const { name, problem, owner, onError, sql, sources } = status
    terminal.fields({
      Topic: name,
      State: stateOf(status),
      ...(problem !== null && { Problem: problem }),
      Owner: owner,
      'On error': onError,
    })
    terminal.section(
      ['SOURCE', 'LAG', 'FAILED'],
      sources.map(source => [source.name, source.lag, source.failed]),
    )
    printConfigs(terminal, status)
    if (sql !== null) for (const line of ['', ...sql.trim().split(/\r?\n/)]) terminal.line(line)
  })
  for (const warning of status.warnings) terminal.warn(warning)
}

function printFailures(terminal: Terminal, failures: readonly DerivedFailure[]): void {
  terminal.table(
    ['SOURCE', 'PARTITION', 'OFFSET', 'KIND', 'FIELD', 'DETAIL'],
    failures.map(one => [one.source, one.partition, one.offset, one.kind, one.field, one.detail?.replaceAll(/\s+/g, ' ') ?? null]),
  )
}

function stateOf({ state, problem }: DerivedTopic): Cell {
  if (state === 'running') return problem === null ? { text: state, style: 'green' } : { text: 'held up', style: 'yellow' }
  return { text: state, style: state === 'stopped' ? 'red' : 'yellow' }
}
