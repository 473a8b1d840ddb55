/** `bayou users`: `list`, `create` and `delete` go through a broker; `add` writes to the store, so it works without a running broker. */
import { Option } from 'commander'
import type { Command } from 'commander'
import { clientVariables } from '../config/client-variables.ts'
import { aclsForEverything } from './super-user.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { inSession, onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import { addFlags, withConfig } from './settings-flags.ts'

interface AddOptions {
  readonly password?: string
  readonly super?: boolean
  readonly json?: boolean
}

const superOption = ['--super', 'allow the user everything with ACLs, which can be changed like all others'] as const
const passwordHelp = 'Without it, the first line of the standard input is used'

export function users(command: Command, cli: Cli): void {
  const sub = (usage: string, summary: string): Command => command.command(usage).description(summary)
  onBroker(sub('list', 'list the users').alias('ls'), cli, list)
  onBroker(
    sub('create <name>', 'create a user, or change the password')
      .option('--new-password <password>', `the password of that user. ${passwordHelp}`)
      .option(...superOption),
    cli,
    create,
  )
  onBroker(sub('delete <name>', 'delete a user; its ACLs stay').option(...yesOption), cli, remove)
  const add = sub('add <name>', 'like create, but in a store, also before its first start')
    .option('--password <password>', `the password. ${passwordHelp}`)
    .option(...superOption)
    .addOption(new Option('--json').hideHelp())
  // The other settings of `serve` are valid too, so that the same file can be used.
  addFlags(add, { store: 'the store of the broker', config: 'a file with its settings' }).action((name: string, options: AddOptions) =>
    withConfig(add, cli, loaded => {
      const { password, json = false, super: isSuper = false } = options
      const namesBroker = [clientVariables.broker, clientVariables.url].some(variable => cli.host.environment[variable])
      if (!namesBroker || loaded.origins.store !== 'default')
        return cli.host.addUser(loaded, { name, password: password ?? null, isSuper, json })
      return inSession(cli.host, { json }, session => create(session, { newPassword: password, super: isSuper }, name))
    }),
  )
}

async function list({ api, terminal, show }: Session): Promise<void> {
  const result = await api.call('GET /users', {})
  show(result, () =>
    terminal.table(
      ['USER', 'MECHANISMS'],
      result.users.map(({ name, mechanisms }) => [name, mechanisms.join(',')]),
    ),
  )
}

async function create(
  { api, terminal, show }: Session,
  options: { newPassword?: string | undefined; super?: boolean },
  user: string,
): Promise<void> {
  const password = options.newPassword ?? (await terminal.secret(`New password of ${user}: `))
  if (password === '') throw usageError('the password is empty')
  await api.call('PUT /users/:user', { user, password })
  if (options.super === true) {
    const acls = aclsForEverything(user).map(({ type, name, pattern, ...entry }) => ({
      ...entry,
      resourceType: type,
      resourceName: name,
      patternType: pattern,
    }))
    await api.call('POST /acls', { acls })
  }
  show({ user }, () => terminal.line(`Set the password of ${user}.`))
}

async function remove({ api, terminal, show, confirm }: Session, _: object, user: string): Promise<void> {
  await confirm(`Delete the user ${user}?`)
  const { warnings = [] } = await api.call('DELETE /users/:user', { user })
  show({ deleted: [user] }, () => terminal.line(`Deleted the user ${user}.`))
  for (const warning of warnings) terminal.warn(warning)
}
