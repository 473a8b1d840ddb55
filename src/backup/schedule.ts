/** Scheduled backups to `backup.target`. The first coordinator runs each in a child process, so that copying does not delay clients. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { extname } from 'node:path'
import { Gauge } from 'prom-client'
import { listBackupNotes } from '../../storage/backup/notes.ts'
import type { LaneStoreAddress } from '../../storage/journal/cluster-changes.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { fullAddress } from '../../storage/objects/open-store.ts'
import { isInFuture } from '../../storage/tasks/in-future.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import type { Broker } from '../api/common/services.ts'
import type { Config } from '../config/settings.ts'
import { storeOptions } from '../config/store-settings.ts'
import { keepWithinContainer } from '../runtime/container-room.ts'
import type { BackupJob, BackupMessage, BackupReply } from './child.ts'
import { assertApart } from './places.ts'
import type { Duty } from '../../storage/tasks/duties.ts'
import type { Scope } from '../../storage/tasks/scope.ts'

const program = new URL(`./child${extname(import.meta.url)}`, import.meta.url)
/** The wall clock may jump, so it is read this often. */
const CHECK_MS = 60_000
const RETRY_MS = 10_000

/** Throws BackupError if no backup could ever be made. */
export function assertTarget(config: Config): void {
  assertApart(targetOf(config), config.store)
}

export interface ScheduledBackups extends Duty {
  /**
   * Returns the last backup; null unless this broker is the first coordinator and has read the notes that backups leave in the store.
   * Without a complete backup, `atMs` is the time of the first attempt.
   */
  last(): Last | null
}

interface Last {
  readonly atMs: number
  readonly isBackup: boolean
  /** A later backup that lacks files. It does not count as complete, but the next one waits for the interval. */
  readonly partial?: { readonly atMs: number; readonly warning: string }
}

/**
 * Returns the duty that makes backups. A running backup continues if this broker stops being the first coordinator, so that moves cannot
 * keep a long backup from finishing. `stopping` aborts it.
 */
export function scheduledBackups(broker: Broker, store: ObjectStore, stopping: AbortSignal): ScheduledBackups {
  const { config, env, log } = broker
  const { clock } = env
  const intervalMs = config['backup.interval.ms']
  /** When the last complete backup began. Valid only during `term`, this broker's time as the first coordinator. */
  let last = null as (Last & { readonly term: Scope }) | null
  const registers = [broker.metrics.registry]
  const age: Gauge<'target'> = new Gauge({
    name: 'bayou_backup_age_seconds',
    help: 'Time since the last completed backup started, or since the first attempt if none has completed. Only the broker that runs backups reports it',
    labelNames: ['target'],
    registers,
    collect() {
      age.reset()
      if (last?.term.isClosed === false) age.set({ target: config['backup.target'] }, Math.max(0, clock.now() - last.atMs) / 1000)
    },
  })
  new Gauge({
    name: 'bayou_backup_interval_seconds',
    help: 'Configured interval between scheduled backups (backup.interval.ms), in seconds',
    registers,
  }).set(intervalMs / 1000)
  const dueMs = ({ atMs, isBackup, partial }: Last): number => (partial?.atMs ?? (isBackup ? atMs : -Infinity)) + intervalMs

  return {
    kind: 'backup',
    last: () => (last?.term.isClosed === false ? last : null),
    subject: config['backup.target'],
    retryMs: Math.min(RETRY_MS, intervalMs / 30),
    begin: term => async () => {
      if (last?.term !== term || isInFuture((last.partial ?? last).atMs, clock.now()))
        last = { ...(await lastBackup(store, config['backup.target'], clock.now())), term }
      if (clock.now() >= dueMs(last)) {
        const atMs = clock.now()
        const reply = await inChild(broker, stopping)
        if ('error' in reply) throw new Error(reply.error)
        for (const warning of reply.warnings) log.warn({ backup: reply.id, warning }, 'a backup has a warning')
        const { id: backup, bytes, copiedBytes, tablesLeftOut, lossWarning: warning } = reply
        if (warning === null) log.info({ backup, bytes, copiedBytes, tablesLeftOut }, 'a backup is complete')
        last = warning === null ? { atMs, isBackup: true, term } : { ...last, partial: { atMs, warning } }
      }
      return { restMs: Math.min(CHECK_MS, dueMs(last) - clock.now()) }
    },
    failed(err) {
      log.warn({ err }, 'a backup failed and will be tried again')
      return messageOf(err)
    },
  }
}

async function lastBackup(store: ObjectStore, target: string, nowMs: number): Promise<{ atMs: number; isBackup: boolean }> {
  const notes = (await listBackupNotes(store)).filter(
    note => fullAddress(note.target) === fullAddress(target) && !isInFuture(note.startedMs, nowMs),
  )
  const complete = notes.findLast(({ isComplete }) => isComplete)
  return { atMs: (complete ?? notes[0])?.startedMs ?? nowMs, isBackup: complete !== undefined }
}

function targetOf(config: Config): LaneStoreAddress {
  const { 'backup.target': address, 'backup.target.endpoint': endpoint, 'backup.target.region': region } = config
  return { address, ...(endpoint !== '' && { endpoint }), ...(region !== '' && { region }) }
}

async function inChild({ config, env, metrics }: Broker, signal: AbortSignal): Promise<BackupReply> {
  const job: BackupJob = {
    places: { target: targetOf(config), options: storeOptions(config), kmsKeyId: config['backup.target.kms.key.id'] || undefined },
    store: config.store,
    keepMs: config['backup.retention.ms'] < 0 ? null : config['backup.retention.ms'],
  }
  const child = fork(program, [JSON.stringify(job)], {
    env: env.variables,
    execArgv: [],
    signal,
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  })
  let reply = null as BackupReply | null
  let stderr = ''
  child.stderr?.on('data', (text: Buffer) => (stderr = (stderr + text.toString()).slice(-2000)))
  child.on('message', (message: BackupMessage) => {
    for (const request of message.requests) metrics.store.operation(request)
    reply = message.reply ?? reply
  })
  keepWithinContainer(child, reason => (reply ??= { error: `the backup ${reason}` }))
  await once(child, 'close')
  return reply ?? { error: `its process ended with ${child.exitCode ?? child.signalCode}: ${stderr}` }
}
