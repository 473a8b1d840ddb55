/** Reports the background work of this broker from its memory. The cost of a report does not grow with the number of topics. */
import { internalBundle } from '../../../../storage/journal/cluster-changes.ts'
import type { MaintenanceBacklog } from '../../../../storage/maintenance/scheduler.ts'
import { fullAddress } from '../../../../storage/objects/open-store.ts'
import { withoutPasswords } from '../../../config/printable.ts'
import { checkDuties } from '../../../doctor/duties.ts'
import type { BackupStatus, ErasureUnderWay } from '../../../contract/background.ts'
import type { Finding } from '../../../contract/cluster.ts'
import { erasuresUnderWay } from './erasure-progress.ts'
import type { AdminParts } from './parts.ts'

export interface BackgroundReport {
  readonly maintenance: MaintenanceBacklog
  readonly duties: readonly Finding[]
  /** Null unless the broker is the first coordinator. */
  readonly coordinated: { readonly backup: BackupStatus; readonly erasures: readonly ErasureUnderWay[] } | null
}

/** A backup is overdue after two intervals plus this time, as in the alert BayouBackupOld. */
const BACKUP_GRACE_MS = 600_000

export const unknownBackup: BackupStatus = {
  state: 'unknown',
  startedAt: null,
  ageSeconds: null,
  intervalSeconds: null,
  target: null,
  error: null,
}

export async function backgroundReport(parts: AdminParts): Promise<BackgroundReport> {
  const { engine, journal, env } = parts.broker
  const isCoordinator = engine.bundles.epochOf(internalBundle) !== null
  const backup = isCoordinator ? ((await scheduledBackup(parts)) ?? (await unscheduledBackup(parts))) : null
  const nowMs = env.clock.now()
  const others = engine.duties.list().filter(({ kind }) => kind !== 'backup' && kind !== 'erasure')
  return {
    maintenance: engine.maintenanceBacklog,
    duties: checkDuties(others, nowMs),
    coordinated: backup && { backup: withoutSecrets(backup), erasures: erasuresUnderWay(journal.state, nowMs) },
  }
}

/** Returns null if there is no schedule. */
async function scheduledBackup(parts: AdminParts): Promise<BackupStatus | null> {
  const { broker, scheduledBackups } = parts
  const { config, engine, env } = broker
  if (scheduledBackups === null) return null
  const { 'backup.target': target, 'backup.interval.ms': intervalMs } = config
  const [scheduled, byCommand] = [scheduledBackups.last(), await lastInTarget(parts, target)]
  const isLater = scheduled !== null && byCommand !== null && (!scheduled.isBackup || byCommand > scheduled.atMs)
  const [last, nowMs] = [isLater ? { atMs: byCommand, isBackup: true } : scheduled, env.clock.now()]
  const failing = engine.duties.list().find(({ kind, state }) => kind === 'backup' && state === 'failing')
  const known = { ...unknownBackup, ...(last?.isBackup === true && begun(last.atMs, nowMs)), target, intervalSeconds: intervalMs / 1000 }
  if (failing !== undefined) return { ...known, state: 'failing', error: failing.reason }
  if (last === null) return known
  const partial = scheduled?.partial
  if (partial !== undefined && partial.atMs >= last.atMs) return { ...known, state: 'failing', error: partial.warning }
  const isOverdue = nowMs - last.atMs > 2 * intervalMs + BACKUP_GRACE_MS
  return { ...known, state: isOverdue ? 'overdue' : last.isBackup ? 'ok' : 'pending' }
}

/** Returns when the newest backup began, if it is in `target`. The schedule alone does not know of backups made by a command. */
async function lastInTarget({ latestBackup }: AdminParts, target: string): Promise<number | null> {
  const lookup = await latestBackup.read()
  const note = lookup !== null && 'note' in lookup ? lookup.note : null
  return note !== null && fullAddress(note.target) === fullAddress(target) ? note.startedMs : null
}

async function unscheduledBackup({ broker, latestBackup }: AdminParts): Promise<BackupStatus> {
  const lookup = await latestBackup.read()
  if (lookup === null || 'error' in lookup) return { ...unknownBackup, ...lookup }
  const { note } = lookup
  return {
    ...unknownBackup,
    state: 'unscheduled',
    ...(note !== null && { ...begun(note.startedMs, broker.env.clock.now()), target: note.target }),
  }
}

function begun(startedAt: number, nowMs: number): Pick<BackupStatus, 'startedAt' | 'ageSeconds'> {
  return { startedAt, ageSeconds: Math.max(0, nowMs - startedAt) / 1000 }
}

function withoutSecrets({ target, error, ...backup }: BackupStatus): BackupStatus {
  return { ...backup, target: target && withoutPasswords(target), error: error && withoutPasswords(error) }
}
