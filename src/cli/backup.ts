/** `bayou backup`: works directly on the stores, whether brokers run or not. */
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { BackupError } from '../../storage/backup/errors.ts'
import { lacksFiles, lossWarningOf } from '../../storage/backup/lost-files.ts'
import type { OnProgress, Progress } from '../../storage/backup/objects.ts'
import type { Manifest } from '../../storage/backup/target.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { backUp, chosen, expiryRuleOf, restore, unsweptText, withTarget } from '../backup/backups.ts'
import type { Places } from '../backup/backups.ts'
import { giveWay } from '../backup/priority.ts'
import { ApiError } from '../contract/api-error.ts'
import { durationOf } from '../config/durations.ts'
import { timeOf } from './arguments.ts'
import { attachedText, tellLeftOut } from './backup-left-out.ts'
import { exitCodes } from './exit-codes.ts'
import { exitCodeOf, usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { yesOption } from './session.ts'
import { storeOptionsIn } from './store-options.ts'
import { Terminal } from './terminal/terminal.ts'
import { bytesText, counted, timeText } from './terminal/units.ts'

const KEEP_MS = 30 * 86_400_000

interface Options {
  readonly json?: boolean
  readonly targetEndpoint?: string
  readonly targetRegion?: string
  readonly targetKmsKeyId?: string
  readonly store: string
  /** Milliseconds until the backup expires; Infinity to keep it forever. */
  readonly keep?: number
  readonly full?: boolean
  readonly id?: string
  readonly at?: number
  readonly before?: number
  readonly topic?: string
  readonly as?: string
  readonly keepRecords?: boolean
  readonly skipSchemas?: boolean
  readonly erasuresFrom?: string
  readonly allowIncompleteErasures?: boolean
  readonly yes?: boolean
}

interface Run {
  readonly places: Places
  readonly options: Options
  readonly terminal: Terminal
  readonly onProgress: OnProgress
  readonly warn: (message: string) => void
  readonly show: (result: unknown, print: () => void) => void
}

export function backup(command: Command, cli: Cli): void {
  const declare = (name: string, summary: string, work: (run: Run) => Promise<number | void>, own: (sub: Command) => Command): void => {
    const sub = command
      .command(name)
      .description(summary)
      .argument('<target>', 'backup location: a directory, or an s3://, gs:// or az:// URL')
    own(sub)
      .option(
        '--target-endpoint <url>',
        "S3 endpoint of an s3:// target (default: the store's endpoint); for other keys, set BACKUP_AWS_ACCESS_KEY_ID and BACKUP_AWS_SECRET_ACCESS_KEY",
      )
      .option('--target-region <name>', 'region of an s3:// target')
      .option(
        '--target-kms-key-id <id>',
        "KMS key id or ARN for an s3:// target (default: the store's key if the target accepts it, otherwise the target bucket's default)",
        kmsKey,
      )
      .option('--json', 'print the result as JSON')
      .action(async (address: string, options: Options) => cli.exit(await onStores(cli, address, options, work)))
  }
  declare('create', 'create a consistent, incremental backup, and delete expired backups', create, sub =>
    sub
      // If the host passes its own streams, the command runs in its caller's process, whose priority must not be lowered.
      .hook('preAction', () => (cli.host.streams === undefined ? giveWay() : undefined))
      .requiredOption('--store <path|url>', 'object store of the cluster to back up (required)')
      .option('--keep <duration>', 'how long to keep the backup, such as 12h, 90d or forever (default: 30d)', duration)
      .option('--full', 'compare every object with its backup copy, and repair damaged copies'),
  )
  declare('list', 'list the backups', list, sub => sub)
  declare('verify', 'read all backups and verify their checksums', verify, sub => sub.option('--id <id>', 'verify only this backup'))
  declare('expire', 'delete expired backups; the newest backup is always kept', expire, sub =>
    sub
      .option('--before <time>', 'also delete backups older than this timestamp or duration, such as 7d', time)
      .option('--id <id>', 'also delete this backup')
      .option(...yesOption),
  )
  declare('restore', 'restore a backup as a new cluster, or restore one topic into an existing cluster', restoreBackup, sub =>
    sub
      .requiredOption(
        '--store <path|url>',
        "object store to restore into: an empty store or, with --topic, the existing cluster's store (required)",
      )
      .option(
        '--at <time>',
        'restore the newest backup as of this timestamp or this long ago, such as 2h (default: the newest backup)',
        time,
      )
      .option('--id <id>', 'restore the backup with this id')
      .option('--erasures-from <path|url>', 'also repeat the erasures of this store, such as the original store at a new address')
      .option('--allow-incomplete-erasures', 'restore even if later erasures cannot all be repeated, as when the original store is lost')
      .option('--topic <name>', 'restore only this topic')
      .option('--as <name>', 'with --topic: restore the topic under this name')
      .option('--skip-schemas', "with --topic: do not copy the topic's schemas or compare them with the cluster's")
      .option('--keep-records', 'disable retention, so that brokers do not delete records that have expired since the backup'),
  )
}

async function create({ places, options, terminal, onProgress, warn, show }: Run): Promise<number> {
  const { store, keep = KEEP_MS, full = false } = options
  const { backup: made, expired } = await backUp(places, store, { keepMs: keep === Infinity ? null : keep, isFull: full, onProgress, warn })
  for (const warning of [...made.warnings, ...(made.attachedTables ?? []).map(attachedText)]) warn(warning)
  show({ ...described(made), expired }, () => {
    terminal.line(
      `Backup ${made.id} has ${counted(made.topics, 'topic')} in ${bytesText(made.bytes)}, of which ${bytesText(made.copiedBytes)} are new.`,
    )
    if (made.expiresMs !== null) terminal.line(`It expires at ${timeText(made.expiresMs)}.`)
    if (expired.length > 0) terminal.line(`Deleted ${counted(expired.length, 'expired backup')}.`)
  })
  return lacksFiles(made) ? exitCodes.failed : exitCodes.ok
}

async function list({ places, terminal, warn, show }: Run): Promise<void> {
  const { backups, damaged } = await withTarget(places, target => target.list())
  for (const { key, problem } of damaged) warn(`${key} ${problem}`)
  warnOfLostFiles(backups, warn)
  const rows = backups.map(one => [
    one.id,
    timeText(one.atMs),
    one.topics,
    bytesText(one.bytes),
    bytesText(one.copiedBytes),
    timeText(one.expiresMs) ?? 'never',
  ])
  show({ backups: backups.map(described) }, () => terminal.table(['BACKUP', 'TIME', 'TOPICS', 'SIZE', 'NEW', 'EXPIRES'], rows))
}

async function verify({ places, options: { id }, terminal, onProgress, warn, show }: Run): Promise<number> {
  const results = await withTarget(places, async target => {
    const { backups, damaged } = await target.list()
    const wanted = id === undefined && backups.length + damaged.length > 0 ? backups : [chosen(backups, { id })]
    warnOfLostFiles(wanted, warn)
    const verified = Array.from(await target.verify(wanted, onProgress), ([one, damage]) => ({ id: one.id, damage }))
    return [
      ...verified,
      ...(id === undefined ? damaged.map(({ id: name, key, problem }) => ({ id: name, damage: [{ key, problem }] })) : []),
    ]
  })
  show({ backups: results }, () => {
    for (const { id: name, damage } of results) {
      terminal.line(`${name} `, damage.length === 0 ? { text: 'is intact', style: 'green' } : { text: 'is damaged', style: 'red' })
      for (const { key, problem } of damage) terminal.line(`  ${key} ${problem}`)
    }
  })
  return results.some(({ damage }) => damage.length > 0) ? exitCodes.failed : exitCodes.ok
}

async function expire({ places, options: { before = 0, id, yes }, terminal, warn, show }: Run): Promise<void> {
  if (before > 0) await terminal.confirm(`Delete all backups from before ${timeText(before)}, except the newest one?`, yes)
  if (id !== undefined) await terminal.confirm(`Delete the backup ${id}?`, yes)
  const { expired, isSwept, damaged } = await withTarget(
    places,
    async target => {
      const hasExpired = await expiryRuleOf(target, warn)
      return await target.expire(one => hasExpired(one) || one.atMs < before || one.id === id, true)
    },
    { warn },
  )
  if (id !== undefined && !expired.includes(id))
    throw new BackupError(
      `cannot delete the backup ${id}: it does not exist, or it is the newest backup`,
      'Run bayou backup list to see the backups.',
    )
  if (damaged !== undefined) warn(unsweptText(damaged))
  else if (!isSwept) warn('a backup is in progress, so the files of the deleted backups are kept until backups are next expired')
  show({ expired, isSwept }, () => terminal.line(`Deleted ${counted(expired.length, 'backup')}.`))
}

async function restoreBackup({ places, options, terminal, onProgress, warn, show }: Run): Promise<void> {
  const { store, id, at, erasuresFrom, topic: from, as: name = from, keepRecords: keepsRecords = false } = options
  if (from === undefined && name !== undefined) throw usageError('--as requires --topic')
  if (from === undefined && options.skipSchemas === true) throw usageError('--skip-schemas requires --topic')
  if (id !== undefined && at !== undefined) throw usageError('--id and --at cannot be used together')
  const topic = from === undefined ? undefined : { from, name: name!, skipsSchemas: options.skipSchemas }
  const allowsIncompleteErasures = options.allowIncompleteErasures === true
  const request = { id, atMs: at, erasuresFrom, allowsIncompleteErasures, topic, keepsRecords, onProgress, warn }
  const { backup: used, clusterId, repeated, knownUntilMs, schemas, leftOut } = await restore(places, store, request)
  const erasures = repeated.map(one => ({ topic: one.topic, id: one.id, records: one.records, searches: (one.searches ?? []).length > 0 }))
  const lines = tellLeftOut(leftOut, name, warn)
  show(
    { backup: described(used), store, clusterId, topic: name ?? null, erasures, erasuresKnownUntilMs: knownUntilMs, schemas, leftOut },
    () => {
      const what = topic === undefined ? `The cluster ${clusterId} in ${store}` : `The topic ${topic.name}`
      terminal.line(`${what} is restored as of ${timeText(used.atMs)}, from backup ${used.id}.`)
      for (const [subject, versions] of Map.groupBy(schemas, one => one.subject))
        terminal.line(`Restored ${counted(versions.length, 'version')} of the subject ${subject}.`)
      for (const line of lines) terminal.line(line)
      for (const one of erasures)
        terminal.line(
          `The brokers will erase ${counted(one.records, 'record')} of ${one.topic} again${one.searches ? ", plus any that match the erasure's fingerprints" : ''}. To wait for this, run: ` +
            `bayou erase ${one.topic} --receipt ${one.id} --wait`,
        )
    },
  )
}

function warnOfLostFiles(backups: readonly Manifest[], warn: Run['warn']): void {
  for (const one of backups.filter(lacksFiles)) warn(`${one.id}: ${lossWarningOf(one)}`)
}

function described({ contents: _contents, lossWarning: _lossWarning, ...summary }: Manifest): object {
  return summary
}

async function onStores({ host }: Cli, address: string, options: Options, work: (run: Run) => Promise<number | void>): Promise<number> {
  const { streams = process, environment } = host
  const { json = false, targetEndpoint: endpoint, targetRegion: region } = options
  const terminal = new Terminal(streams, environment)
  let latest: Progress | null = null
  const onProgress: OnProgress = progress => {
    if (latest === null) terminal.progress(() => progressText(latest!))
    latest = progress
  }
  const show: Run['show'] = (result, print) => {
    terminal.progress(null)
    if (json) terminal.json(result)
    else print()
  }
  const run = async (): Promise<number | void> => {
    const target = { address, ...(endpoint !== undefined && { endpoint }), ...(region !== undefined && { region }) }
    try {
      return await work({
        places: { target, options: storeOptionsIn(environment), kmsKeyId: options.targetKmsKeyId },
        options,
        terminal,
        onProgress,
        warn: text => terminal.warn(text),
        show,
      })
    } catch (error) {
      if (error instanceof BackupError) throw new ApiError(409, 'BACKUP_FAILED', error.message, error.hint)
      throw error instanceof StoreError ? new ApiError(503, 'STORE_FAILED', `cannot access a store: ${error.message}`) : error
    } finally {
      terminal.progress(null)
      await terminal.flushed()
    }
  }
  return await exitCodeOf(run, json, text => host.error(text))
}

function progressText({ step, bytes, bytesTotal }: Progress): string {
  return bytesTotal === 0 ? step : `${step}: ${bytesText(bytes)} of ${bytesText(bytesTotal)}`
}

function duration(text: string): number {
  if (text.toLowerCase() === 'forever') return Infinity
  const ms = durationOf(text)
  if (ms === null) throw new InvalidArgumentError('Expected a duration such as 12h or 90d, or forever.')
  return ms
}

function kmsKey(text: string): string {
  if (!/^[!-~]{1,1000}$/.test(text)) throw new InvalidArgumentError('Expected a KMS key id or ARN.')
  return text
}

function time(text: string): number {
  const ms = timeOf(text)
  if (ms === null)
    throw new InvalidArgumentError('Expected a duration (15m, 2h, 7d) or a timestamp with a time zone (2026-12-01T00:00:00Z).')
  return ms
}
