/** The commands of `bayou`. Only the file of the one that runs is loaded. */
import { Command, CommanderError } from 'commander'
import { packageVersion } from '../config/package-version.ts'
import { ApiError } from '../contract/api-error.ts'
import { withOwnImportsResolved } from '../runtime/own-imports.ts'
import { refuseRepeats } from './arguments.ts'
import { exitCodes } from './exit-codes.ts'
import { errorText, usageError } from './failure.ts'
import { completeHelp, helpFormat } from './help.ts'
import type { Cli, CliHost } from './host.ts'

interface Entry {
  readonly summary: string
  /** The subcommand that runs if none is named. */
  readonly implied?: string
  /** Returns the function that declares the arguments, the options and the action. */
  load(): Promise<(command: Command, cli: Cli) => void>
}

const commands: Readonly<Record<string, Entry>> = {
  serve: { summary: 'run a broker until it receives SIGTERM or SIGINT', load: async () => (await import('./broker-commands.ts')).serve },
  topics: {
    summary: 'list, create, describe, alter and delete topics',
    implied: 'list',
    load: async () => (await import('./topics.ts')).topics,
  },
  produce: { summary: 'send files or lines of standard input to a topic', load: async () => (await import('./produce.ts')).produce },
  consume: { summary: "print a topic's records, one per line", load: async () => (await import('./consume.ts')).consume },
  copy: { summary: 'copy records to another topic, with their keys and headers', load: async () => (await import('./copy.ts')).copy },
  groups: {
    summary: 'show consumer groups and their lag, and reset offsets',
    implied: 'list',
    load: async () => (await import('./groups.ts')).groups,
  },
  transactions: {
    summary: 'list and abort open transactions',
    implied: 'list',
    load: async () => (await import('./transactions.ts')).transactions,
  },
  sql: { summary: 'query topics with SQL', load: async () => (await import('./sql/sql.ts')).sql },
  derive: {
    summary: 'manage derived topics (continuous SQL queries)',
    implied: 'list',
    load: async () => (await import('./derive.ts')).derive,
  },
  view: {
    summary: 'manage views (named SQL queries, optionally kept as tables)',
    implied: 'list',
    load: async () => (await import('./view.ts')).view,
  },
  apply: {
    summary: 'apply a file that declares topics, schemas, views, ACLs and more',
    load: async () => (await import('./apply.ts')).apply,
  },
  erase: { summary: 'permanently erase records from a topic and the object store', load: async () => (await import('./erase.ts')).erase },
  table: { summary: "inspect a topic's Delta table", load: async () => (await import('./table.ts')).table },
  attach: { summary: 'expose a Delta table written by another program as a topic', load: async () => (await import('./attach.ts')).attach },
  link: {
    summary: 'mirror topics from another Kafka cluster, and promote them',
    implied: 'list',
    load: async () => (await import('./link.ts')).link,
  },
  offsets: { summary: "print a table version's end offsets", load: async () => (await import('./offsets.ts')).offsets },
  schemas: {
    summary: 'list, show, compare, register and import schemas',
    implied: 'list',
    load: async () => (await import('./schemas/schemas.ts')).schemas,
  },
  cluster: {
    summary: 'show the brokers, their health and their settings',
    implied: 'describe',
    load: async () => (await import('./cluster.ts')).cluster,
  },
  context: {
    summary: 'save the addresses of clusters, and switch between them',
    implied: 'list',
    load: async () => (await import('./context.ts')).context,
  },
  doctor: {
    summary: 'diagnose the store, addresses, security, tables and clients',
    load: async () => (await import('./doctor.ts')).doctor,
  },
  backup: { summary: 'create, list, verify, expire and restore backups', load: async () => (await import('./backup.ts')).backup },
  cost: { summary: 'estimate the monthly object store cost, or size a cluster', load: async () => (await import('./cost.ts')).cost },
  users: { summary: 'manage users and their passwords', implied: 'list', load: async () => (await import('./users.ts')).users },
  acls: { summary: 'manage access control lists (ACLs)', implied: 'list', load: async () => (await import('./acls.ts')).acls },
  config: {
    summary: "print each broker setting's value, origin and description",
    load: async () => (await import('./broker-commands.ts')).printConfig,
  },
  drain: {
    summary: "move a broker's topics to other brokers before stopping it",
    load: async () => (await import('./broker-commands.ts')).drain,
  },
  completion: {
    summary: 'print the shell completion script for bash, zsh or fish',
    load: async () => (await import('./completion.ts')).completion,
  },
}

const epilogue = `
Example: bayou topics list --bootstrap-server localhost:9092

Environment variables:
  BAYOU_BROKER   Kafka address of the broker to connect to (host:port)
  BAYOU_URL      HTTP address of the broker to connect to (http://host:port)
  BAYOU_CONTEXT  saved cluster to connect to (see bayou context)

Exit codes:
  0  success, or a clean shutdown
  1  the command failed, or the broker could not start
  2  invalid arguments or settings
  3  another broker took over this broker's node id`

/** Parses `args` (without node and script), runs the command, and returns the exit code. */
export async function runCli(args: readonly string[], host: CliHost): Promise<number> {
  let exitCode: number = exitCodes.ok
  const cli: Cli = { host, exit: code => void (exitCode = code), programFor: name => programFor(name, cli) }
  const [name = '', next = '--'] = args
  const implied = next.startsWith('-') && !/^(-h|--help)$/.test(next) ? commands[name]?.implied : undefined
  const json = args.includes('--json')
  try {
    const program = await programFor(name === 'help' ? next : name, cli, json)
    await program.parseAsync(implied === undefined ? args : args.toSpliced(1, 0, implied), { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) {
      if (!json) throw error
      host.error(errorText(new ApiError(500, 'INTERNAL_ERROR', (error as Error).stack ?? String(error)), json))
      return exitCodes.failed
    }
    // Commander has printed the help or the version.
    if (error.exitCode === 0) return exitCodes.ok
    if (json) host.error(errorText(usageError(error.message.replace(/^error: /, ''), 'Run the command with --help for usage.'), json))
    return exitCodes.badSettings
  }
  return exitCode
}

/** With `isQuiet`, Commander throws its errors without printing them. */
export async function programFor(wanted: string | undefined, cli: Cli, isQuiet = false): Promise<Command> {
  const program = new Command('bayou')
    .description('A Kafka broker whose topics are Delta Lake tables on an object store.')
    .version(packageVersion(), '-v, --version', 'print the version')
    // `bayou offsets` has its own --version.
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: text => cli.host.out(text),
      writeErr: text => isQuiet || cli.host.error(text),
      getOutHelpWidth: () => (cli.host.streams ?? process).stdout.columns || 80,
    })
    .configureHelp(helpFormat)
    .showHelpAfterError('Run bayou --help for usage.')
    .addHelpText('after', epilogue)
  for (const [name, entry] of Object.entries(commands)) {
    const command = program.command(name).description(entry.summary)
    if (name !== wanted) continue
    const declare = await withOwnImportsResolved(() => entry.load())
    declare(command, cli)
    completeHelp(command)
    refuseRepeats(command)
  }
  return program
}
