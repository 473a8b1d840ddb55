/** `bayou view`: named queries, whose results may be kept as tables. */
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { durationOf, durationText } from '../config/durations.ts'
import type { ViewStatus } from '../contract/views.ts'
import { acceptSqlComments } from './arguments.ts'
import { usageError } from './failure.ts'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import type { Cell } from './terminal/terminal.ts'
import { counted, secondsText, timeText } from './terminal/units.ts'

const every = [
  '--every <duration>',
  'keep the result as a Delta table, and refresh it at this interval, such as 5s, 1m or 1h',
  interval,
] as const

export function view(command: Command, cli: Cli): void {
  acceptSqlComments(command)
  const verb = subcommandsOf(command, {})
  const named = (name: string, description: string): Command => verb(name, description).argument('<view>', 'view name')

  onBroker(verb('list', 'list the views with their state'), cli, async ({ api, terminal, show }) => {
    const found = await api.call('GET /views', {})
    const rows = found.views.map(one => [
      one.name,
      stateOf(one),
      everyText(one),
      one.table?.rows ?? null,
      timeText(one.table?.refreshedAt ?? null),
    ])
    show(found, () => terminal.table(['VIEW', 'STATE', 'EVERY', 'ROWS', 'REFRESHED'], rows))
  })

  const create = named('create', 'create a view, which SQL reads as views.NAME')
    .argument('<query>', 'SQL query over topics and other views')
    .option(...every)
  onBroker(create, cli, async (session, options: { every?: number }, name: string) => {
    const sql = create.processedArgs[1] as string
    printOutcome(session, 'Created', await session.api.call('POST /views', { name, sql, everyMs: options.every }))
  })

  onBroker(named('describe', "show a view's query, state and last result"), cli, async (session, _: never, name: string) =>
    printStatus(session, await session.api.call('GET /views/:view', { view: name })),
  )

  const alter = named('alter', "change a view's query or its interval")
    .argument('[query]', 'new SQL query; you become the owner')
    .option(...every)
    .option('--no-every', 'delete the table, and compute the view when it is read')
  onBroker(alter, cli, async (session, options: { every?: number | false }, name: string) => {
    const sql = alter.processedArgs[1] as string | undefined
    if (sql === undefined && options.every === undefined) throw usageError('nothing to change', 'Pass a query, --every or --no-every.')
    const everyMs = options.every === false ? null : options.every
    printOutcome(session, 'Changed', await session.api.call('PATCH /views/:view', { view: name, sql, everyMs }))
  })

  onBroker(named('refresh', "refresh a view's table now"), cli, async (session, _: never, name: string) =>
    printOutcome(session, 'Refreshed', await session.api.call('POST /views/:view/refresh', { view: name })),
  )

  const remove = named('delete', 'delete a view and its table').option(...yesOption)
  onBroker(remove, cli, async ({ api, terminal, show, confirm }, _: never, name: string) => {
    await confirm(`Delete the view ${name}? This cannot be undone.`)
    show(await api.call('DELETE /views/:view', { view: name }), () => terminal.line(`Deleted views.${name}.`))
  })
}

function interval(text: string): number {
  const ms = durationOf(text)
  if (ms === null) throw new InvalidArgumentError('Expected a duration such as 5s, 1m, 1h or 1d.')
  return ms
}

function printOutcome({ terminal, show }: Session, verb: string, status: ViewStatus): void {
  const { name, table, warnings } = status
  show(status, () =>
    terminal.line(`${verb} views.${name}${table === null ? '' : `, with ${counted(table.rows, 'row')} in ${table.location}`}.`),
  )
  for (const warning of warnings) terminal.warn(warning)
}

function printStatus({ terminal, show }: Session, status: ViewStatus): void {
  const { name, problem, owner, table, sql, warnings } = status
  show(status, () => {
    terminal.fields({
      View: name,
      State: stateOf(status),
      ...(problem !== null && { Problem: problem.replaceAll(/\s+/g, ' ') }),
      Owner: owner,
      Every: everyText(status),
      ...(table !== null && {
        Table: `${table.location}, version ${table.version}`,
        Rows: table.rows,
        Refreshed: `${timeText(table.refreshedAt)}, in ${secondsText(table.tookMs / 1000)}`,
      }),
    })
    if (table !== null)
      terminal.section(
        ['COLUMN', 'TYPE'],
        table.columns.map(column => [column.name, column.type]),
      )
    if (sql !== null) for (const line of ['', ...sql.trim().split(/\r?\n/)]) terminal.line(line)
  })
  for (const warning of warnings) terminal.warn(warning)
}

function everyText({ everyMs }: ViewStatus): string | null {
  return everyMs === null ? null : durationText(everyMs)
}

function stateOf({ state }: ViewStatus): Cell {
  return state === 'on-read'
    ? 'computed on read'
    : { text: state, style: ({ ok: 'green', pending: 'yellow', failing: 'red' } as const)[state] }
}
