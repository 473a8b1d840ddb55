/** Settings for backups on a schedule (docs/DISASTER-RECOVERY.md). */
import { integer, text } from './setting.ts'
import { bucketSettings, laneStoreSettings } from './store-settings.ts'

const HOUR_MS = 3_600_000

export const backupSettings = {
  'backup.target': {
    ...laneStoreSettings['lane.store'],
    doc: 'Destination for scheduled backups, which one broker writes every backup.interval.ms. It must be outside `store`. If empty, scheduled backups are disabled.',
  },
  'backup.target.endpoint': {
    ...laneStoreSettings['lane.store.endpoint'],
    doc: 'S3 endpoint for an s3:// backup.target. If empty, it comes from the environment, as for `store`. If the target has other keys, set BACKUP_AWS_ACCESS_KEY_ID and BACKUP_AWS_SECRET_ACCESS_KEY.',
  },
  'backup.target.region': text(
    '',
    /^[\w-]{0,64}$/,
    'a region name',
    'Region of an s3:// backup.target. If empty, it is determined as for `store`.',
  ),
  'backup.target.kms.key.id': {
    ...bucketSettings['store.s3.kms.key.id'],
    doc: "KMS key for an s3:// backup.target. If empty, store.s3.kms.key.id is used if the target accepts it, and otherwise the bucket's default encryption.",
  },
  'backup.interval.ms': integer(HOUR_MS, 1000, 2 ** 31 - 1, 'Interval between the starts of scheduled backups, in milliseconds.'),
  'backup.retention.ms': integer(
    30 * 24 * HOUR_MS,
    -1,
    Number.MAX_SAFE_INTEGER,
    'Retention time for scheduled backups, in milliseconds. The latest backup never expires. -1 retains all backups.',
  ),
}
