/** What all commands that talk to a broker share: their options, a client, a terminal, and the handling of failures. */
import type { Command } from 'commander'
import { mechanisms } from '../client/sasl.ts'
import { ApiError } from '../contract/api-error.ts'
import { withOwnImportsResolved } from '../runtime/own-imports.ts'
import { addAlias } from './arguments.ts'
import type { Client } from './client/client.ts'
import { targetOf } from './client/target.ts'
import type { TargetOptions } from './client/connection-options.ts'
import { exitCodeOf } from './failure.ts'
import type { Cli, CliHost } from './host.ts'
import { Terminal } from './terminal/terminal.ts'

export interface CommonOptions extends TargetOptions {
  readonly json?: boolean
  readonly yes?: boolean
}

export interface Session {
  readonly api: Client
  /** Returns a further client, for work beside that of `api`. The caller disposes of it. */
  readonly connect: () => Client
  readonly terminal: Terminal
  readonly json: boolean
  /** Prints the result as JSON, or else calls `print`. */
  readonly show: (result: unknown, print: () => void) => void
  /** Asks on a terminal, unless `--yes` was given. Throws if the answer is no. */
  readonly confirm: (question: string) => Promise<void>
}

export type SessionHost = Pick<CliHost, 'out' | 'error'> & Partial<Pick<CliHost, 'environment' | 'streams'>>

export const yesOption = ['-y, --yes', 'skip the confirmation prompt'] as const

export function addCommonOptions(command: Command): Command {
  command
    .option('--json', 'print the result as JSON')
    .optionsGroup('Connection options (or set BAYOU_BROKER, BAYOU_URL, BAYOU_TLS_CA, etc.):')
    .option('--context <name>', 'saved cluster to connect to (see bayou context)')
  return addConnectionOptions(command)
}

export function addConnectionOptions(command: Command): Command {
  command.option('--broker <host:port>', 'Kafka address of any broker (default: 127.0.0.1:9092)')
  return addAlias(command, '--bootstrap-server <host:port>', 'broker')
    .option('--url <url>', 'HTTP address of any broker (default: http://127.0.0.1:9644)')
    .option('--user <name>', 'username for SASL and HTTP authentication')
    .option('--password <password>', 'password for --user; prompted for on a terminal if omitted')
    .option('--mechanism <name>', `SASL mechanism: ${mechanisms.join(', ')} (default: negotiated)`)
    .option('--token <token>', 'bearer token for SASL OAUTHBEARER and HTTP authentication')
    .option('--tls', 'connect with TLS; implied by --tls-ca, --tls-cert and --tls-key')
    .option('--tls-ca <path>', "CA certificate that signed the broker's certificate (PEM)")
    .option('--tls-cert <path>', 'client certificate (PEM)')
    .option('--tls-key <path>', 'private key for the client certificate (PEM)')
}

/** Makes `work` the action of `command`. It receives a session, the parsed options and the first argument, and may return an exit code. */
export function onBroker(
  command: Command,
  cli: Cli,
  work: (session: Session, options: never, argument: never) => Promise<number | void>,
): void {
  addCommonOptions(command).action(async () => {
    const options = command.opts<CommonOptions>()
    cli.exit(await inSession(cli.host, options, session => work(session, options as never, command.processedArgs[0] as never)))
  })
}

export async function inSession(
  host: SessionHost,
  options: CommonOptions,
  work: (session: Session) => Promise<number | void>,
): Promise<number> {
  const { streams = process, environment = {} } = host
  const terminal = new Terminal(streams, environment)
  const json = options.json === true
  const run = async (): Promise<number | void> => {
    const { clientOf } = await withOwnImportsResolved(() => import('./client/client.ts'))
    const target = await targetOf(options, environment, user => askPassword(terminal, user))
    const connect = (): Client => clientOf(target)
    using api = connect()
    terminal.progress(() => 'Waiting for the broker')
    const show: Session['show'] = (result, print) => {
      terminal.progress(null)
      if (json) terminal.json(result)
      else print()
    }
    const confirm: Session['confirm'] = async question => {
      await terminal.confirm(question, options.yes)
      terminal.progress(() => 'Waiting for the broker')
    }
    const code = await work({ api, connect, terminal, json, show, confirm }).finally(() => terminal.progress(null))
    await terminal.flushed()
    if (terminal.outputFailure !== null)
      throw new ApiError(500, 'OUTPUT_FAILED', `cannot write the output: ${terminal.outputFailure.message}`)
    return code
  }
  return await exitCodeOf(run, json, text => host.error(text))
}

async function askPassword(terminal: Terminal, user: string): Promise<string | null> {
  return terminal.streams.stdin.isTTY === true ? await terminal.secret(`Password for ${user}: `) : null
}
