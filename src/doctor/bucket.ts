/** Checks what the administrator of a bucket can change: life-cycle rules, versioning, and the clock of its server. */
import type { Env } from '../../storage/env.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import type { BucketStore } from '../../storage/objects/bucket/bucket-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { retry } from '../../storage/tasks/retry.ts'
import { checkExpiry, refusalOf, unknownRules } from './expiry.ts'
import { ok, sentence } from './finding.ts'
import type { Finding } from './finding.ts'

/** Well below the minutes after which the age of an object makes a lease or a pin lapse. */
const CLOCK_TOLERANCE_MS = 30_000

/** The rules and the clock, for a single run. */
export async function checkBucket(store: ObjectStore, env: Env): Promise<Finding[]> {
  const check = async (): Promise<Finding[]> => {
    const [expiries, versions] = await Promise.all([checkExpiry(store, env.clock.now()), checkVersioning(store)])
    return [...expiries.map(({ finding }) => finding), ...versions]
  }
  const rules = await retry(env, check, { attempts: 3 }).catch((error: unknown): Finding[] => {
    if (!(error instanceof StoreError)) throw error
    return [unknownRules(error)]
  })
  return [...rules, ...checkClock(store)]
}

/** Throws StoreError. */
export async function checkVersioning(store: ObjectStore): Promise<Finding[]> {
  const bucket = bucketOf(store)
  return bucket === null ? [] : (await Promise.all([checkVersions(bucket), checkPruning(bucket)])).flat()
}

/** Makes no request. */
export function checkClock(store: ObjectStore): Finding[] {
  const aheadMs = bucketOf(store)?.signs.clockAheadMs ?? 0
  if (Math.abs(aheadMs) < CLOCK_TOLERANCE_MS) return []
  const [minutes, side] = [Math.round(Math.abs(aheadMs) / 60_000), aheadMs > 0 ? 'ahead of' : 'behind']
  const message = `This machine's clock is about ${minutes} min ${side} the object store's clock.`
  const advice = 'Synchronize both clocks. Retention, backups and the deletion of unused files depend on them.'
  return [{ id: 'store.clock', severity: 'warning', subject: 'store', message, advice }]
}

/** Judges by the objects that were read and written so far. A replica that was written before `sinceMs` is no warning. */
export function checkReplication(store: ObjectStore, sinceMs = -Infinity): Finding[] {
  const [id, subject, signs] = ['store.replication', 'store', bucketOf(store)?.signs]
  if (signs === undefined || !signs.isReplicated) return []
  if (signs.newestReplicaMs <= sinceMs) {
    const message = 'The bucket is replicated. Conditional writes are not enforced across sites, and a replica is not a backup.'
    return [
      {
        id,
        severity: 'info',
        subject,
        message,
        advice: 'Point all brokers at the same site, and do not use a load balancer that fails over to another site.',
      },
    ]
  }
  const message =
    'The store contains objects that were replicated from another site. The newest objects may be missing, and running brokers at both sites would lose records.'
  const advice =
    'Run brokers at one site only. To switch sites, stop the brokers, wait for replication to finish, and run bayou doctor --store STORE --verify.'
  return [{ id, severity: 'warning', subject, message, advice }]
}

/** Without rules for old versions, a versioned bucket keeps every segment and heartbeat, and charges for them. */
async function checkVersions(bucket: BucketStore): Promise<Finding[]> {
  const [id, subject] = ['store.versions', 'store']
  const advice = 'Add lifecycle rules that expire noncurrent versions and delete markers (see docs/STORES.md).'
  const lasting = await bucket.foldersWithLastingVersions(['lanes/', 'meta/']).catch(refusalOf)
  if (lasting === null) return []
  if (lasting instanceof StoreError) {
    const message = sentence(`Could not determine whether the bucket keeps noncurrent versions: ${lasting.message}`)
    return [{ id, severity: 'info', subject, message, advice }]
  }
  if (lasting.length === 0) return [ok(id, subject, 'Bucket versioning is enabled, and noncurrent versions under lanes/ and meta/ expire.')]
  return [
    { id, severity: 'warning', subject, message: `The bucket keeps all object versions under ${lasting.join(' and ')} forever.`, advice },
  ]
}

/** MinIO rewrites the list of all versions of a key with each write. AWS does not. */
async function checkPruning({ pruningRefusal: refusal, endpoint }: BucketStore): Promise<Finding[]> {
  if (refusal === null || /\.amazonaws\.com(\.cn)?$/.test(endpoint ?? '')) return []
  const message = sentence(
    `Old versions of heartbeats and other frequently overwritten objects cannot be deleted, which slows MinIO down: ${refusal.message}`,
  )
  const advice = 'Grant s3:ListBucketVersions and s3:DeleteObjectVersion, and use a bucket that has no default Object Lock retention.'
  return [{ id: 'store.versions', severity: 'warning', subject: 'store', message, advice }]
}
