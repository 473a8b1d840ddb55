/** The help of every command is complete, and its examples parse. No command is run. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from 'commander'
import { examples } from '../../src/cli/examples.ts'
import type { Cli } from '../../src/cli/host.ts'
import { placeholderOf } from '../../src/cli/placeholders.ts'
import { programFor, runCli } from '../../src/cli/program.ts'
import { loadConfig } from '../../src/config/load.ts'
import { flagName, sections, settingNames } from '../../src/config/settings.ts'

const cli: Cli = { host: { out() {}, error() {} } as never, exit() {}, programFor: name => programFor(name, cli) }

const withDescendants = (command: Command): Command[] => [command, ...command.commands.flatMap(withDescendants)]
const pathOf = (command: Command): string[] => (command.parent === null ? [] : [...pathOf(command.parent), command.name()])

async function allCommands(): Promise<Command[]> {
  const names = (await cli.programFor(undefined)).commands.map(command => command.name())
  const loaded = await Promise.all(names.map(async name => (await cli.programFor(name)).commands.find(one => one.name() === name)!))
  return loaded.flatMap(withDescendants)
}

async function helpOf(args: readonly string[], columns?: number): Promise<string> {
  let help = ''
  const host = { environment: {}, out: (text: string) => void (help += text), streams: { stdout: { columns } } }
  assert.equal(await runCli(args, host as never), 0)
  return help
}

/** The arguments of `bayou` in a line for a shell, without pipes and redirections. */
function argumentsOf(line: string): string[] {
  const words = line.match(/'[^']*'|"[^"]*"|\S+/g)!
  const own = words.slice(words.indexOf('bayou') + 1)
  const end = own.findIndex(word => /^[<>|]$/.test(word))
  return own.slice(0, end < 0 ? undefined : end).map(word => word.replace(/^(['"])(.*)\1$/, '$2'))
}

/** Returns the command that the line would run. Throws if its arguments or settings are invalid. */
async function commandOf(line: string): Promise<string | undefined> {
  const args = argumentsOf(line)
  const program = await cli.programFor(args[0])
  let chosen: string | undefined
  for (const command of withDescendants(program).filter(({ commands }) => commands.length === 0)) {
    // Hooks are dropped, because one of them lowers the priority of the process.
    Object.assign(command, { _lifeCycleHooks: {} })
    command.allowUnknownOption(false).allowExcessArguments(false)
    command.action(() => {
      chosen = pathOf(command).join(' ')
      if (!command.options.some(({ long }) => long === '--node-id')) return
      const given = command.options.map(option => [option.long, command.getOptionValue(option.attributeName()) as unknown])
      const flags = Object.fromEntries(given.filter(([, value]) => typeof value === 'string')) as Record<string, string>
      loadConfig({ flags, environment: {} })
    })
  }
  await program.parseAsync(args, { from: 'user' })
  return chosen
}

test('the help of every command has an example, and fits 80 columns', async () => {
  for (const path of [[], ...(await allCommands()).map(pathOf)]) {
    const help = await helpOf([...path, '--help'])
    assert.match(help, new RegExp(String.raw`^Examples?:\s+.*${['bayou', ...path].join(' ')}\b`, 'm'))
    for (const line of help.split('\n')) assert.ok(line.length <= 80, line)
  }
})

test('every example parses, and runs the command that shows it', async () => {
  for (const [path, lines] of Object.entries(examples)) for (const line of lines) assert.equal(await commandOf(line), path, line)
  assert.equal(await commandOf(/^Example: (.*)/m.exec(await helpOf(['--help']))![1]!), 'topics list')
  for (const line of ['bayou topics list --al', 'bayou consume orders --from never', 'bayou serve --profile cheap', 'bayou groups reset a'])
    await assert.rejects(commandOf(line), line)
})

test('every argument and option has a description, a typed placeholder and one form of default', async () => {
  for (const command of await allCommands()) {
    const path = pathOf(command).join(' ')
    for (const argument of command.registeredArguments) assert.notEqual(argument.description, '', `${path} ${argument.name()}`)
    for (const { flags, description, hidden } of command.options) {
      assert.doesNotMatch(flags, /<value>/, path)
      if (!hidden) assert.notEqual(description, '', `${path} ${flags}`)
      assert.doesNotMatch(description, /(?<!\()default:/i, `${path} ${flags}`)
    }
  }
})

test('placeholders of settings follow from their names and declarations', () => {
  const expected = {
    http: '<host:port>',
    store: '<path|url>',
    config: '<path>',
    'num.partitions': '<number>',
    'topic.delete.delay.ms': '<ms>',
    'sql.scan.bytes.max': '<bytes>',
    'log.level': '<level>',
    listeners: '<list>',
    'http.tls': '[true|false]',
  } as const
  for (const [name, placeholder] of Object.entries(expected)) assert.equal(placeholderOf(name as keyof typeof expected), placeholder)
})

test('--help-all groups all settings by subject, and wraps at the width of the terminal', async () => {
  const help = await helpOf(['serve', '--help-all'], 200)
  for (const { title, names } of sections) assert.ok(help.includes(`\n${title}:\n  ${flagName(names[0]!)} `), title)
  for (const name of settingNames) assert.ok(help.includes(`\n  ${flagName(name)} ${placeholderOf(name)}\n`), name)
  assert.match(help, /--num-partitions <number>\n(?: {6}.*\n)+? {6}\(default: 1\)\n/)
  for (const columns of [60, 80, 200]) {
    const lines = (await helpOf(['serve', '--help-all'], columns)).split('\n')
    // A single word that is longer than a line cannot be wrapped.
    const widest = Math.max(...lines.filter(line => /^ {6}\S+ /.test(line)).map(({ length }) => length))
    assert.ok(widest <= columns && widest > columns - 10, `${widest} of ${columns}`)
  }
})
