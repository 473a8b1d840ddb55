/** `bayou doctor`: prints the findings of a cluster, or of a store alone. It fails if one is an error. */
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import { clientVariables } from '../config/client-variables.ts'
import { checkReachable } from '../doctor/addresses.ts'
import { ordered, sentence } from '../doctor/finding.ts'
import type { Finding } from '../doctor/finding.ts'
import { askOwnBroker, doctorSocketPath } from '../doctor/socket.ts'
import { connectionOf } from './client/connection-options.ts'
import { HTTP_PORT } from './client/target.ts'
import { exitCodes } from './exit-codes.ts'
import { usageError } from './failure.ts'
import type { Cli, CliHost } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { CommonOptions, Session } from './session.ts'
import { counted } from './terminal/units.ts'

interface DoctorOptions extends CommonOptions {
  readonly store?: string
  readonly contract?: boolean
  readonly verify?: boolean
  readonly repair?: boolean
  readonly strict?: boolean
}

const styles = { ok: 'green', info: 'cyan', warning: 'yellow', error: 'red' } as const
const LABEL_WIDTH = 9

export function doctor(command: Command, cli: Cli): void {
  command
    .option('--store <path|url>', 'check this object store and its tables instead of a running cluster; no broker is required')
    .option('--contract', 'with --store: also run the full object store compatibility test (about 1,300 writes)')
    .option(
      '--verify',
      'with --store: also read every object, and report which records or groups are affected by missing or damaged objects',
    )
    .option(
      '--repair',
      'with --verify: discard missing or damaged data files and schema registry entries (their contents are lost), and delete damaged snapshots and other metadata that can be rebuilt',
    )
    .option(...yesOption)
    .option('--strict', 'exit with code 1 on warnings as well as errors')
  onBroker(command, cli, (session, options: DoctorOptions) => run(session, options, cli.host))
}

async function run(session: Session, options: DoctorOptions, host: CliHost): Promise<number> {
  const { store, contract = false, verify = false, repair = false, strict } = options
  if (verify && store === undefined) throw usageError('--verify requires --store')
  if (repair && !verify) throw usageError('--repair requires --verify')
  if (contract && store === undefined) throw usageError('--contract requires --store')
  const { terminal, show, confirm } = session
  if (repair) await confirm('Permanently discard the records and schemas in all missing or damaged objects?')
  const findings =
    store === undefined ? ((await ofOwnBroker(options, host)) ?? (await ofCluster(session))) : await ofStore(session, store, options, host)
  const count = (wanted: Finding['severity']): number => findings.filter(({ severity }) => severity === wanted).length
  show({ findings }, () => {
    for (const { severity, subject, message, advice } of findings) {
      terminal.line({ text: severity.padEnd(LABEL_WIDTH), style: styles[severity] }, { text: `${subject}: `, style: 'bold' }, message)
      if (advice !== null) terminal.line(' '.repeat(LABEL_WIDTH), { text: advice, style: 'cyan' })
    }
    terminal.line()
    terminal.line(`${counted(count('error'), 'error')}, ${counted(count('warning'), 'warning')}.`)
  })
  return count('error') > 0 || (strict === true && count('warning') > 0) ? exitCodes.failed : exitCodes.ok
}

async function ofStore(
  { terminal }: Session,
  store: string,
  { contract, verify, repair }: DoctorOptions,
  { environment }: CliHost,
): Promise<Finding[]> {
  const [{ examineStore }, { realEnv }] = await Promise.all([import('../doctor/without-broker.ts'), import('../runtime/real-env.ts')])
  const files = repair === true ? 'repair' : verify === true ? 'verify' : undefined
  const options = { ...(await import('./store-options.ts')).storeOptionsIn(environment), withContract: contract === true, files } as const
  const { checkPlans } = await import('./doctor-plans.ts')
  return await examineStore(store, realEnv, text => terminal.progress(() => text), { ...options, checkPlans })
}

/** Asks the broker of this container through its socket. Returns null if there is none, or if the user has said how to connect. */
async function ofOwnBroker(options: DoctorOptions, { environment }: CliHost): Promise<Finding[] | null> {
  const given = connectionOf(options, environment)
  if (Object.keys(clientVariables).some(option => option in given)) return null
  const path = doctorSocketPath(Number(/:(\d+)$/.exec(environment['BAYOU_HTTP'] ?? '')?.[1] ?? HTTP_PORT))
  const examination = path === null ? null : await askOwnBroker(path)
  return examination && ordered([...examination.findings, ...(await checkReachable(examination.brokers))])
}

/** Runs the broker's checks and the reachability check. If one fails, the failure becomes a finding, and the other still runs. */
async function ofCluster({ api }: Session): Promise<Finding[]> {
  const parts = [
    async () => (await api.call('GET /doctor', {})).findings,
    async () => await checkReachable((await api.call('GET /brokers', {})).brokers),
  ]
  const findings: Finding[] = []
  for (const part of parts) findings.push(...(await part().catch(asFinding)))
  return ordered(findings)
}

function asFinding(error: unknown): Finding[] {
  if (!(error instanceof ApiError) || error.code === 'INVALID_INPUT') throw error
  const finding = { id: 'cluster.connection', subject: 'connection' }
  if (error.code !== 'NEEDS_HTTP') return [{ ...finding, severity: 'error', message: sentence(error.message), advice: error.hint ?? null }]
  const message = 'The store, security, tables and clients were not checked, because these checks require the HTTP port.'
  return [{ ...finding, severity: 'warning', message, advice: error.hint ?? null }]
}
