/** Bayou's own parsers accept the commands and settings in the prose of the manual. No command is run. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { CommanderError } from 'commander'
import type { Command } from 'commander'
import type { Cli } from '../../src/cli/host.ts'
import { programFor } from '../../src/cli/program.ts'
import { resourceConfigsProblem } from '../../src/resource-configs/resource-config-definitions.ts'
import { topicConfigProblem } from '../../src/topics/topic-configs.ts'
import { clientVariables } from '../../src/config/client-variables.ts'
import { isSettingName } from '../../src/config/kafka-settings.ts'
import { loadConfig } from '../../src/config/load.ts'
import { defaultConfig, settingNames, variableName } from '../../src/config/settings.ts'
import { root } from '../support/source-scan.ts'
import { assertEach, commands, commandsIn, quotes, settings } from './prose.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const cli: Cli = { host: { out() {}, error() {} } as never, exit() {}, programFor: name => programFor(name, cli) }
const namesOnly = /^commander\.(missingArgument|missingMandatoryOptionValue|optionMissingArgument)$/
/** What some settings need beside them. */
function companionsOf(text: string): string {
  if (text === 'http.auth: bearer') return 'http.token: 0123456789abcdef0123456789abcdef'
  if (!text.startsWith('listener.name.external.')) return ''
  return 'listeners: EXTERNAL://127.0.0.1:9093\nlistener.security.protocol.map: EXTERNAL:PLAINTEXT'
}

const withDescendants = (command: Command): Command[] => [command, ...command.commands.flatMap(withDescendants)]

/** Throws unless `bayou` accepts the arguments. Prose may leave out values that a command needs. */
async function parse(args: readonly string[]): Promise<void> {
  const program = await cli.programFor(args[0])
  for (const command of withDescendants(program)) {
    command.action(() => {
      // Commands with the settings of a broker leave unknown flags and all values to the loader.
      const isSettings = command.options.some(({ long }) => long === '--node-id')
      const given = command.options.filter(option => typeof command.getOptionValue(option.attributeName()) === 'string')
      const flags = Object.fromEntries(given.map(option => [option.long!, command.getOptionValue(option.attributeName()) as string]))
      if (isSettings) loadConfig({ flags, environment: {}, readFile: () => '' })
    })
    command.allowUnknownOption(false).allowExcessArguments(false)
  }
  await program.parseAsync(args, { from: 'user' }).catch((error: unknown) => {
    if (!(error instanceof CommanderError && (error.exitCode === 0 || namesOnly.test(error.code)))) throw error
  })
}

/** Returns each way to name a command, such as ['topics', 'create'], with its flags. */
async function allCommands(): Promise<{ path: string[]; flags: (string | undefined)[] }[]> {
  const names = (await cli.programFor(undefined)).commands.map(command => command.name())
  const programs = await Promise.all(names.map(name => cli.programFor(name)))
  const pathOf = (command: Command): string[] => (command.parent === null ? [] : [...pathOf(command.parent), command.name()])
  return programs.flatMap(withDescendants).map(command => ({ path: pathOf(command), flags: command.options.map(({ long }) => long) }))
}

test('the command line parses the commands and flags of bayou', async () => {
  const all = await allCommands()
  await assertEach(
    commands.filter(({ program }) => program === 'bayou'),
    async ({ args }) => {
      if (!args[0]!.startsWith('-') || args[0] === '--help') return await parse(args)
      const paths = all.filter(({ flags }) => flags.includes(args[0])).map(({ path }) => path)
      assert.ok(paths.length > 0, 'no command has this flag; if it is that of another program, add it to flagOwners in prose.ts')
      await Promise.any(paths.map(path => parse([...path, ...args])))
    },
  )
})

test('wrong commands, flags and values are noticed', async () => {
  for (const line of ['topix', 'topics lost', 'doctor --strikt', 'serve --node-ld 1', 'serve --profile cheap', 'consume t --from never']) {
    await assert.rejects(parse(line.split(' ')), line)
  }
})

test('the broker accepts the settings, variables and configs', () =>
  assertEach(settings, ({ owner, name, value, text }) => {
    if (owner === 'topic') assert.equal(topicConfigProblem(new Map([[name, value]]), defaultConfig()), null)
    if (owner === 'group') assert.equal(resourceConfigsProblem('group', { [name]: value }, defaultConfig()), null)
    if (owner === 'broker') {
      loadConfig({ flags: { '--config': 'bayou.yaml' }, environment: {}, readFile: () => `${name}: ${value}\n${companionsOf(text)}` })
    }
    if (owner === 'environment') {
      const { origins } = loadConfig({ flags: {}, environment: { BAYOU_KAFKA_VARIABLES_ENABLE: 'true', [name]: value } })
      assert.ok(Object.values(origins).includes(name), 'it sets nothing')
    }
  }))

test('variables and chart values that are only named exist', async () => {
  const variables = [...settingNames.map(variableName), ...Object.values(clientVariables), 'BAYOU_PYTHON', 'BAYOU_TEST_DATA']
  await assertEach(
    quotes.filter(({ text }) => /^BAYOU_\w*[A-Z]$/.test(text)),
    ({ text }) => assert.ok(variables.includes(text), 'no such variable'),
  )
  type Schema = { properties?: Record<string, Schema> } | undefined
  const schema = JSON.parse(read('helm/bayou/values.schema.json')) as Schema
  await assertEach(
    quotes.filter(
      ({ page, text }) => page === 'docs/KUBERNETES.md' && /^\w+(\.\w+)+$/.test(text) && !/\.(yaml|json|properties|crt)$/.test(text),
    ),
    ({ text }) => assert.ok(isSettingName(text) || text.split('.').reduce((at, key) => at?.properties?.[key], schema), 'no such value'),
  )
})

test('kafkajs declares its options', () => {
  const types = read('node_modules/kafkajs/types/index.d.ts')
  return assertEach(
    settings.filter(({ owner }) => owner === 'kafkajs'),
    ({ name, value }) => assert.ok(types.includes(` ${name}?: ${typeof JSON.parse(value)}`), 'no such option'),
  )
})

test('scripts and files that commands name exist', () => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: object }
  return assertEach(quotes, ({ text }) => {
    for (const [, name] of text.matchAll(/npm run ([\w:-]+)/g)) assert.ok(Object.hasOwn(scripts, name!), `no script ${name}`)
    for (const [path] of text.matchAll(/(?<=^|\s)(?:test|scripts|bench(?!\/results)|examples|helm|\.ci)\/\S+/g)) {
      assert.ok(globSync(path, { cwd: root }).length > 0, `no file ${path}`)
    }
  })
})

test('everything with a flag is known as a command', () =>
  assertEach(quotes, quote => assert.ok(!/ --[a-z]/.test(quote.text) || commandsIn(quote).length > 0, 'add its program to prose.ts')))
