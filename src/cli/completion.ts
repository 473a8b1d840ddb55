/** `bayou completion`: a short script for each shell, which asks this command for the candidates. They include topics and groups. */
import { Argument, Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import { mechanisms } from '../client/sasl.ts'
import { withChoices } from './arguments.ts'
import { targetOf } from './client/target.ts'
import type { Cli } from './host.ts'

const ask = 'bayou completion bash --words'
const scripts = {
  bash: `# In ~/.bashrc: source <(bayou completion bash)
_bayou() {
  local word
  COMPREPLY=()
  while IFS= read -r word; do COMPREPLY+=("$word"); done < <(${ask} -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _bayou bayou
`,
  zsh: `#compdef bayou
# In ~/.zshrc, after compinit: source <(bayou completion zsh)
_bayou() {
  local -a found
  found=(\${(f)"$(${ask} -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (( $#found )); then compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _bayou ]]; then _bayou "$@"; else compdef _bayou bayou; fi
`,
  fish: `# In ~/.config/fish/config.fish: bayou completion fish | source
function __bayou_complete
  set -l words (commandline -opc)
  set -e words[1]
  set -l current (commandline -ct)
  set -l found (${ask} -- $words "$current" 2>/dev/null)
  if set -q found[1]
    printf '%s\\n' $found
  else
    __fish_complete_path "$current"
  end
end
complete -c bayou -f -a '(__bayou_complete)'
`,
}

const BROKER_MS = 2000
const positions = ['earliest', 'latest']
const knownValues: Readonly<Record<string, readonly string[]>> = {
  from: positions,
  until: ['latest'],
  to: positions,
  mechanism: mechanisms,
}

export function completion(command: Command, cli: Cli): void {
  command
    .addArgument(withChoices(new Argument('<shell>', 'bash, zsh or fish'), Object.keys(scripts)))
    .addOption(new Option('--words').hideHelp())
    .allowExcessArguments()
    .action(async (shell: keyof typeof scripts, { words }: { words?: boolean }) => {
      if (words !== true) return cli.host.out(scripts[shell])
      const typed = command.args.slice(1)
      const begun = typed.pop() ?? ''
      // Offer only words of safe characters: any client can choose a group id, and a shell would interpret special characters in it.
      const found = (await candidates(typed, begun, cli)).filter(word => word.startsWith(begun) && /^[\w.+@/-]+$/.test(word))
      cli.host.out(found.map(word => `${word}\n`).join(''))
    })
}

async function candidates(typed: readonly string[], begun: string, cli: Cli): Promise<readonly string[]> {
  let command = await cli.programFor(typed[0])
  let pending: Option | undefined
  let position = 0
  const values: Record<string, string> = {}
  for (const word of typed) {
    const sub = command.commands.find(one => one.name() === word || one.aliases().includes(word))
    if (pending !== undefined) {
      values[pending.attributeName()] = word
      pending = undefined
    } else if (word.startsWith('-')) pending = command.options.find(option => option.required && [option.long, option.short].includes(word))
    else if (sub === undefined) position++
    else command = sub
  }
  if (pending !== undefined) return knownValues[pending.name()] ?? (await namesOf(pending.name(), values, cli))
  if (begun.startsWith('-'))
    return [...command.options.flatMap(({ long }) => (long === undefined || long === '--words' ? [] : [long])), '--help']
  if (command.commands.length > 0) {
    const topics = command.name() === 'table' && position === 0 ? await namesOf('topic', values, cli) : []
    return [...command.commands.map(one => one.name()), ...topics]
  }
  const last = command.registeredArguments.at(-1)
  const argument = command.registeredArguments[position] ?? (last?.variadic === true ? last : undefined)
  if (argument === undefined || command.name() === 'create') return []
  return argument.argChoices ?? (await namesOf(argument.name(), values, cli))
}

/** Returns the names of topics or groups. Returns none if the broker does not answer soon, since a completion cannot show an error. */
async function namesOf(kind: string, options: Readonly<Record<string, string>>, { host }: Cli): Promise<readonly string[]> {
  if (!['topic', 'source', 'target', 'group'].includes(kind)) return []
  const { clientOf } = await import('./client/client.ts')
  const signal = AbortSignal.timeout(BROKER_MS)
  try {
    using api = clientOf(await targetOf({ broker: options['bootstrapServer'], ...options }, host.environment))
    signal.addEventListener('abort', () => api[Symbol.dispose]())
    if (kind === 'group') return (await api.call('GET /groups', {}, signal)).groups.map(({ id }) => id)
    return (await api.call('GET /topics', {}, signal)).topics.flatMap(({ name, isInternal }) => (isInternal ? [] : [name]))
  } catch (error) {
    if (error instanceof ApiError || signal.aborted) return []
    throw error
  }
}
