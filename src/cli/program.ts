/** The commands of `bayou`. Only the file of the one that runs is loaded. */
import { Command, CommanderError } from 'commander'
import { packageVersion } from '../config/package-version.ts'
import { withOwnImportsResolved } from '../runtime/own-imports.ts'
import { exitCodes } from './exit-codes.ts'
import type { Cli, CliHost } from './host.ts'

interface Entry {
  readonly summary: string
  /** The subcommand that runs if none is named. */
  readonly implied?: string
  /** Returns the function that declares the arguments, the options and the action. */
  load(): Promise<(command: Command, cli: Cli) => void>
}

const commands: Readonly<Record<string, Entry>> = {
  serve: { summary: 'run a broker until SIGTERM or SIGINT', load: async () => (await import('./broker-commands.ts')).serve },
  topics: {
    summary: 'list, create, describe, alter and delete topics',
    implied: 'list',
    load: async () => (await import('./topics.ts')).topics,
  },
  produce: { summary: 'send each line of the standard input as a record', load: async () => (await import('./produce.ts')).produce },
  consume: { summary: 'print the records of a topic, one in each line', load: async () => (await import('./consume.ts')).consume },
  groups: {
    summary: 'show groups with their lag, and reset their offsets',
    implied: 'list',
    load: async () => (await import('./groups.ts')).groups,
  },
  transactions: {
    summary: 'show open transactions, and abort one',
    implied: 'list',
    load: async () => (await import('./transactions.ts')).transactions,
  },
  sql: { summary: 'query topics by their names with SQL', load: async () => (await import('./sql/sql.ts')).sql },
  derive: {
    summary: 'make topics of the rows of a query, and follow them',
    implied: 'list',
    load: async () => (await import('./derive.ts')).derive,
  },
  apply: { summary: 'apply a file of topics, schemas, quotas and ACLs', load: async () => (await import('./apply.ts')).apply },
  erase: { summary: 'remove records from a topic and from all objects of the store', load: async () => (await import('./erase.ts')).erase },
  table: { summary: 'show the Delta table of a topic', load: async () => (await import('./table.ts')).table },
  attach: { summary: 'make a topic of a Delta table that another program writes', load: async () => (await import('./attach.ts')).attach },
  link: {
    summary: 'mirror topics of another cluster, and promote them',
    implied: 'list',
    load: async () => (await import('./link.ts')).link,
  },
  offsets: { summary: 'print where a topic ends at a version of its table', load: async () => (await import('./offsets.ts')).offsets },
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
  doctor: { summary: 'check store, addresses, security, tables and clients', load: async () => (await import('./doctor.ts')).doctor },
  backup: { summary: 'create, list, verify, expire and restore backups', load: async () => (await import('./backup.ts')).backup },
  cost: { summary: 'print what the object store costs in a month, or size a cluster', load: async () => (await import('./cost.ts')).cost },
  users: { summary: 'manage users and their passwords', implied: 'list', load: async () => (await import('./users.ts')).users },
  acls: { summary: 'manage what users may do', implied: 'list', load: async () => (await import('./acls.ts')).acls },
  config: {
    summary: 'print every setting with its value, origin and help',
    load: async () => (await import('./broker-commands.ts')).printConfig,
  },
  drain: {
    summary: 'move the topics of a broker to the others before its stop',
    load: async () => (await import('./broker-commands.ts')).drain,
  },
  completion: {
    summary: 'print the completion script for bash, zsh or fish',
    load: async () => (await import('./completion.ts')).completion,
  },
}

const epilogue = `
BAYOU_BROKER (host:port) and BAYOU_URL (http://host:port) name the broker.

Exit codes:
  0  done, or stopped in an orderly way
  1  could not start, or failed
  2  wrong arguments or settings
  3  another broker took over the node id`

/** Parses `args` (without node and script), runs the command, and returns the exit code. */
export async function runCli(args: readonly string[], host: CliHost): Promise<number> {
  let exitCode: number = exitCodes.ok
  const cli: Cli = { host, exit: code => void (exitCode = code), programFor: name => programFor(name, cli) }
  const [name = '', next = '--'] = args
  const implied = next.startsWith('-') && !/^(-h|--help)$/.test(next) ? commands[name]?.implied : undefined
  try {
    const program = await programFor(name === 'help' ? next : name, cli)
    await program.parseAsync(implied === undefined ? args : args.toSpliced(1, 0, implied), { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    // Commander has printed help, the version, or what is wrong with the arguments.
    return error.exitCode === 0 ? exitCodes.ok : exitCodes.badSettings
  }
  return exitCode
}

export async function programFor(wanted: string | undefined, cli: Cli): Promise<Command> {
  const program = new Command('bayou')
    .description('A Kafka broker whose topics are Delta Lake tables on an object store.')
    .version(packageVersion(), '-v, --version', 'print the version')
    // `bayou offsets` has its own --version.
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({ writeOut: text => cli.host.out(text), writeErr: text => cli.host.error(text) })
    .addHelpText('after', epilogue)
  for (const [name, entry] of Object.entries(commands)) {
    const command = program.command(name).description(entry.summary)
    if (name === wanted) (await withOwnImportsResolved(() => entry.load()))(command, cli)
  }
  return program
}
