/** `bayou context`: saves the connection options of clusters under names, and chooses the one that other commands use. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { TargetOptions } from './client/connection-options.ts'
import { contextNamed, readContexts, writeContexts } from './client/contexts.ts'
import type { Contexts, SavedContext } from './client/contexts.ts'
import { targetOf } from './client/target.ts'
import { exitCodeOf, usageError } from './failure.ts'
import { subcommandsOf } from './help.ts'
import type { Cli, CliHost } from './host.ts'
import { addConnectionOptions } from './session.ts'
import { Terminal } from './terminal/terminal.ts'

interface Call {
  readonly name: string
  readonly options: TargetOptions
  readonly terminal: Terminal
  readonly environment: CliHost['environment']
}

/** Returns the contexts to write, and what to say about that. */
type Change = (saved: Contexts, call: Call) => readonly [Contexts, string] | Promise<readonly [Contexts, string]>

export function context(command: Command, cli: Cli): void {
  const declare = subcommandsOf(command, { name: 'name of the context' })
  const sub = (usage: string, summary: string, change: Change | null): Command => {
    const declared = declare(usage, summary).option('--json', 'print the contexts as JSON')
    return declared.action(async () => cli.exit(await run(declared, cli.host, change)))
  }
  sub('list', 'list the contexts, without their secrets', null).alias('ls')
  addConnectionOptions(sub('save <name>', 'save a context, or replace it', save).aliases(['create', 'set']))
  sub('use <name>', 'make a context the current one', (saved, { name }) => [
    { ...saved, current: contextNamed(saved, name).name },
    `Commands now use the context ${name}.`,
  ])
  sub('unset', 'use no context', saved => [{ ...saved, current: null }, 'Commands now use no context.'])
  sub('delete <name>', 'delete a context', (saved, { name }) => {
    const deleted = contextNamed(saved, name)
    const contexts = saved.contexts.filter(one => one !== deleted)
    return [{ current: saved.current === name ? null : saved.current, contexts }, `Deleted the context ${name}.`]
  })
}

function run(command: Command, host: CliHost, change: Change | null): Promise<number> {
  const { environment } = host
  const { json, ...options } = command.opts<TargetOptions & { json?: boolean }>()
  const terminal = new Terminal(host.streams ?? process, environment)
  const work = async (): Promise<void> => {
    const before = readContexts(environment)
    const [after, said] = (await change?.(before, { name: command.args[0] ?? '', options, terminal, environment })) ?? [before, null]
    if (change !== null) writeContexts(environment, after)
    const shown = after.contexts.map(shownOf)
    if (json === true) terminal.json({ current: after.current, contexts: shown })
    else if (said !== null) terminal.line(said)
    else
      terminal.table(
        ['CURRENT', 'NAME', 'BROKER', 'URL', 'USER'],
        shown.map(({ name, broker, url, user }) => [name === after.current ? '*' : '', name, broker, url, user]),
      )
    const overriding = ['BAYOU_CONTEXT', 'BAYOU_BROKER', 'BAYOU_URL'].find(variable => environment[variable])
    if (after.current !== null && overriding !== undefined) terminal.warn(`${overriding} is set, and overrides the current context`)
    await terminal.flushed()
  }
  return exitCodeOf(work, json, text => host.error(text))
}

async function save(saved: Contexts, { name, options, terminal }: Call): Promise<[Contexts, string]> {
  const { broker, url, user, mechanism, token, tls, tlsCa, tlsCert, tlsKey } = options
  if (!/^\w[\w.@-]{0,99}$/.test(name)) throw usageError('the name of a context must be up to 100 letters, digits, ".", "_", "@" or "-"')
  if ((broker ?? url) === undefined) throw usageError('a context needs --broker, --url or both')
  // Refuses what a command would refuse later.
  await targetOf(options, {}, async () => '')
  const asks = user !== undefined && options.password === undefined && terminal.streams.stdin.isTTY === true
  const password = asks ? (await terminal.secret(`Password for ${user} (empty to be asked each time): `)) || undefined : options.password
  const files = { tlsCa: tlsCa && resolve(tlsCa), tlsCert: tlsCert && resolve(tlsCert), tlsKey: tlsKey && resolve(tlsKey) }
  const made: SavedContext = { name, broker, url, user, password, mechanism, token, tls, ...files }
  const contexts = [...saved.contexts.filter(one => one.name !== name), made].toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const advice = saved.current === name ? '' : ` Switch to it with: bayou context use ${name}`
  return [{ ...saved, contexts }, `Saved the context ${name}.${advice}`]
}

/** A URL may have a password in it. */
function shownOf({ name, broker, url, user }: SavedContext): { name: string } & Record<'broker' | 'url' | 'user', string | null> {
  return { name, broker: broker ?? null, url: url?.replace(/^(\w+:\/\/)?.*@/s, '$1') ?? null, user: user ?? null }
}
