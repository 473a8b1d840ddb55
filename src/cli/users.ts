/** `bayou users`: `list`, `create` and `delete` go through a broker; `add` writes to the store, so it works without a running broker. */
import { Option } from 'commander'
import type { Command } from 'commander'
import { aclsForEverything } from './super-user.ts'
import { usageError } from './failure.ts'
import { subcommandsOf } from './help.ts'
import { namesCluster } from './client/connection-options.ts'
import type { Cli } from './host.ts'
import { inSession, onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import { addFlags, withConfig } from './settings-flags.ts'

interface AddOptions {
  readonly password?: string
  readonly super?: boolean
  readonly json?: boolean
}

const superOption = ['--super', 'grant the user all permissions, using regular ACLs that you can change later'] as const
const passwordHelp = 'password to set for the user (default: the first line of standard input)'

export function users(command: Command, cli: Cli): void {
  const sub = subcommandsOf(command, { name: 'username' })
  onBroker(sub('list', 'list the users').alias('ls'), cli, list)
  onBroker(
    sub('create <name>', "create a user, or change a user's password")
      .option('--new-password <password>', passwordHelp)
      .option(...superOption),
    cli,
    create,
  )
  onBroker(sub('delete <name>', 'delete a user, but keep its ACLs').option(...yesOption), cli, remove)
  const add = sub('add <name>', 'create a user directly in the object store; works without a running broker, even before the first start')
    .option('--password <password>', passwordHelp)
    .option(...superOption)
    .addOption(new Option('--json').hideHelp())
  // The other settings of `serve` are valid too, so that the same file can be used.
  addFlags(add, {
    store: 'object store that the broker uses (default: ./bayou-data)',
    config: 'configuration file with broker settings',
  }).action((name: string, options: AddOptions) =>
    withConfig(add, cli, loaded => {
      const { password, json = false, super: isSuper = false } = options
      if (loaded.origins.store !== 'default' || !namesCluster(cli.host.environment))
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
  const password = options.newPassword ?? (await terminal.secret(`New password for ${user}: `))
  if (password === '') throw usageError('the password is empty', 'Enter a password at the prompt, or provide it on standard input.')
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
  const { warnings } = await api.call('DELETE /users/:user', { user })
  show({ deleted: [user] }, () => terminal.line(`Deleted the user ${user}.`))
  for (const warning of warnings) terminal.warn(warning)
}
