/** Flags for the settings of a broker, for the commands that need them. */
import { Option } from 'commander'
import type { Command, Help } from 'commander'
import { ConfigError, loadConfig } from '../config/load.ts'
import type { LoadedConfig } from '../config/load.ts'
import { packageVersion } from '../config/package-version.ts'
import { flagName, presets, sections, settingNames, settingOf } from '../config/settings.ts'
import type { SettingName } from '../config/settings.ts'
import { lastValue } from './arguments.ts'
import { exitCodes } from './exit-codes.ts'
import { errorText, usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { placeholderOf } from './placeholders.ts'

/** Options that are not broker settings. */
const ownOptions: ReadonlySet<string> = new Set(['--json', '--password', '--super', '--help-all'])

/** Adds a flag for each setting. `--help` lists only the settings in `shown`, with the descriptions given there. */
export function addFlags(command: Command, shown: Partial<Record<SettingName, string>>): Command {
  for (const name of settingNames) {
    const placeholder = placeholderOf(name)
    const option = new Option(`${flagName(name)} ${placeholder}`, shown[name]).hideHelp(shown[name] === undefined)
    // A later flag overrides an earlier one, such as that of the image's entry point. A second list looks like an addition, and is refused.
    command.addOption(placeholder === '<list>' ? option : option.argParser(lastValue))
  }
  // Unknown flags are passed to `loadConfig`, which reports them and suggests the nearest name.
  return command.version(packageVersion(), '-v, --version', 'print the version').allowUnknownOption().allowExcessArguments()
}

export function addHelpForAll(command: Command): Command {
  return command.option('--help-all', `list all ${settingNames.length} settings and their defaults`).on('option:help-all', () => {
    for (const { title, names } of sections)
      for (const name of names) {
        const option = command.options.find(({ long }) => long === flagName(name))!
        option.hideHelp(false).helpGroup(`${title}:`).description = fullDescriptionOf(name)
      }
    command.configureHelp({ ...command.configureHelp(), formatItem: stacked, minWidthToWrap: 20 }).help()
  })
}

function fullDescriptionOf(name: SettingName): string {
  const setting = settingOf(name)
  const fallback = setting.format(setting.default) || 'none'
  const variesByProfile = Object.values<Partial<Record<SettingName, number>>>(presets).some(
    preset => name in preset && preset[name] !== setting.default,
  )
  const allowed = setting.type === 'boolean' ? '' : `\nValid values: ${setting.allowed}`
  return `${setting.doc}${allowed}\n(default: ${fallback}${variesByProfile ? '; depends on --profile' : ''})`
}

/** Puts the description below the flag, because the longest flags leave no room beside them. */
function stacked(term: string, _termWidth: number, description: string, help: Help): string {
  const indent = ' '.repeat(6)
  return `  ${term}\n${help.boxWrap(description, (help.helpWidth ?? 80) - indent.length).replaceAll(/^/gm, indent)}`
}

export async function withConfig(command: Command, cli: Cli, run: (loaded: LoadedConfig) => number | Promise<number>): Promise<void> {
  const { host } = cli
  const otherFlags = command.options.flatMap(({ long }) => (long !== undefined && ownOptions.has(long) ? [long] : []))
  try {
    cli.exit(await run(loadConfig({ flags: givenFlags(command), otherFlags, environment: host.environment })))
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    const messages = error.problems.map(({ message }) => message)
    const json = command.opts<{ json?: boolean }>().json === true
    host.error((json ? [messages.join('; ')] : messages).map(message => errorText(usageError(message), json)).join(''))
    cli.exit(exitCodes.badSettings)
  }
}

/** Returns the flags of settings and those that commander does not know. */
function givenFlags(command: Command): Record<string, string | boolean> {
  const flags: Record<string, string | boolean> = {}
  for (const option of command.options) {
    const value: unknown = command.getOptionValue(option.attributeName())
    if (!ownOptions.has(option.long!) && (typeof value === 'string' || typeof value === 'boolean')) flags[option.long!] = value
  }
  const rest = command.args.slice(command.registeredArguments.length)
  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    const [flag, value] = splitOnce(argument, '=')
    flags[flag] = value ?? (argument.startsWith('-') && rest[0]?.startsWith('-') === false ? rest.shift()! : true)
  }
  return flags
}

function splitOnce(text: string, separator: string): [string, string?] {
  const at = text.indexOf(separator)
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + 1)]
}
