/** What the help of all commands shares: the form of defaults, the descriptions of arguments, and the examples. */
import type { Command, HelpConfiguration } from 'commander'
import { examples } from './examples.ts'

/** Choices are not appended, because each description explains its own. */
export const helpFormat: HelpConfiguration = {
  optionDescription: ({ description, defaultValue, required }) =>
    required && defaultValue !== undefined ? `${description} (default: ${String(defaultValue)})` : description,
  argumentDescription: ({ description }) => description,
}

/** Returns a function that declares a subcommand of `parent`. `descriptions` has the help of the arguments in `usage`, by name. */
export function subcommandsOf(
  parent: Command,
  descriptions: Readonly<Record<string, string>>,
): (usage: string, summary: string) => Command {
  return (usage, summary) => {
    const command = parent.command(usage).description(summary)
    for (const argument of command.registeredArguments) argument.description = descriptions[argument.name()] ?? ''
    return command
  }
}

/** Adds the examples to the help of a command and its subcommands, and points to that help after a usage error. */
export function completeHelp(command: Command, path: string = command.name()): void {
  // A command with subcommands shows the first example of each.
  const lines = examples[path] ?? command.commands.flatMap(sub => examples[`${path} ${sub.name()}`]?.[0] ?? [])
  command.addHelpText('after', lines.length === 1 ? `\nExample: ${lines[0]}` : ['\nExamples:', ...lines].join('\n  '))
  command.showHelpAfterError(`Run bayou ${path} --help for usage.`)
  for (const sub of command.commands) completeHelp(sub, `${path} ${sub.name()}`)
}
