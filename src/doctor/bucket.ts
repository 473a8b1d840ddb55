/** Checks what the administrator of a bucket can change: life-cycle rules, versioning, and the clock of its server. */
import type { Env } from '../../storage/env.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import type { BucketStore, LifeCycleAction } from '../../storage/objects/bucket/bucket-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectMeta, ObjectStore } from '../../storage/objects/object-store.ts'
import { journalKey, laneStoreLabelKey, ownFolders } from '../../storage/paths.ts'
import { retry } from '../../storage/tasks/retry.ts'
import { ok, sentence } from './finding.ts'
import type { Finding } from './finding.ts'

const DAY_MS = 86_400_000
/** Well below the minutes after which the age of an object makes a lease or a pin lapse. */
const CLOCK_TOLERANCE_MS = 30_000
/** Bayou needs no object of the other folders after a day. */
const lastingFolders = [...ownFolders].filter(name => !['probe', 'parcels', 'quarantine'].includes(name)).map(name => `${name}/`)
/** Objects of these storage classes of S3 cannot be read before they are restored. */
const archiveClasses: ReadonlySet<string> = new Set(['GLACIER', 'DEEP_ARCHIVE'])
/** The rules for old versions that the manual and the receipts of erasures suggest. */
const advisedRules = /^bayou-(lanes|parcels|probe|meta|erasures)$/
const EXPIRY_ADVICE =
  'Remove the rule, or limit it to noncurrent versions (see docs/STORES.md). Bayou itself deletes the objects that it no longer needs.'

/** The rules and the clock, for a single run. */
export async function checkBucket(store: ObjectStore, env: Env): Promise<Finding[]> {
  const rules = await retry(env, () => checkRules(store), { attempts: 3 }).catch((error: unknown): Finding[] => {
    if (!(error instanceof StoreError)) throw error
    return [unknownRules(error)]
  })
  return [...rules, ...checkClock(store)]
}

/** Throws StoreError. */
export async function checkRules(store: ObjectStore): Promise<Finding[]> {
  const bucket = bucketOf(store)
  return bucket === null ? [] : (await Promise.all([checkLifeCycle(bucket, store), checkVersions(bucket), checkPruning(bucket)])).flat()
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

async function checkLifeCycle(bucket: BucketStore, store: ObjectStore): Promise<Finding[]> {
  const actions = await bucket.lifeCycleActions().catch(refusalOf)
  if (actions instanceof StoreError)
    return bucket.url.startsWith('s3://') ? await announcedExpiries(bucket, store) : [unknownRules(actions)]
  const harmful = actions.filter(
    ({ prefix, storageClass }) =>
      (storageClass === undefined || archiveClasses.has(storageClass)) &&
      lastingFolders.some(folder => folder.startsWith(prefix) || prefix.startsWith(folder)),
  )
  const oldest = harmful.length === 0 ? null : await oldestObject(store)
  return harmful.map(action => {
    const { rule, prefix, storageClass } = action
    const objects = `the objects under ${bucket.url}/${prefix}`
    const what = storageClass === undefined ? `deletes ${objects}` : `moves ${objects} to ${storageClass}`
    return expiry(`The lifecycle rule "${rule}" ${what} ${whenOf(action, oldest)}. Topics and records will be lost.`)
  })
}

function unknownRules({ message }: StoreError): Finding {
  return {
    id: 'store.expiry',
    severity: 'info',
    subject: 'store',
    message: sentence(`The bucket's lifecycle rules could not be read: ${message}`),
    advice: 'Make sure that no lifecycle rule deletes current objects.',
  }
}

function whenOf({ prefix, when }: LifeCycleAction, oldest: ObjectMeta | null): string {
  if ('atMs' in when) return `starting on ${dayOf(when.atMs)}`
  // S3 rounds up to the next midnight in UTC.
  const first = oldest?.key.startsWith(prefix) === true ? `, starting on ${dayOf(oldest.modifiedMs + (when.days + 1) * DAY_MS)}` : ''
  return `${when.days} days after they were written${first}`
}

/** For credentials that may not read the rules. */
async function announcedExpiries(bucket: BucketStore, store: ObjectStore): Promise<Finding[]> {
  const { expiries } = bucket.signs
  // In a store that no broker has used, only the objects of the tests can show a rule.
  const folders = (await oldestObject(store)) === null ? [...lastingFolders, 'probe/'] : lastingFolders
  const standing = await Promise.all(
    folders.map(async folder => {
      const announced = expiries.get(folder)
      if (announced === undefined) return []
      if ((await store.head(announced.key)) !== null) return expiries.has(folder) ? [announced] : []
      // An object that is gone cannot show whether the rule still holds, so it counts only this once.
      if (expiries.get(folder) === announced) expiries.delete(folder)
      return [announced]
    }),
  )
  return Array.from(
    Map.groupBy(standing.flat(), ({ rule }) => rule),
    ([rule, objects]) => {
      const { key, atMs } = objects.reduce((a, b) => (b.atMs < a.atMs ? b : a))
      const where = `${bucket.url}/${key.split('/')[0]}/`
      if (objects.every(({ isAmbiguous }) => isAmbiguous)) return ambiguousExpiry(rule, where)
      return expiry(`The lifecycle rule "${rule}" deletes objects under ${where} by ${dayOf(atMs)}. Topics and records will be lost.`)
    },
  )
}

function ambiguousExpiry(rule: string, where: string): Finding {
  return {
    id: 'store.expiry',
    severity: advisedRules.test(rule) ? 'info' : 'warning',
    subject: 'store',
    message: `Ceph reports that the lifecycle rule "${rule}" applies to ${where}, but not whether it deletes current objects or only noncurrent versions.`,
    advice: 'Grant s3:GetLifecycleConfiguration, so that Bayou can read the rule.',
  }
}

async function oldestObject(store: ObjectStore): Promise<ObjectMeta | null> {
  return (await store.head(journalKey(1))) ?? (await store.head(laneStoreLabelKey))
}

function expiry(message: string): Finding {
  return { id: 'store.expiry', severity: 'error', subject: 'store', message, advice: EXPIRY_ADVICE }
}

function dayOf(ms: number): string {
  const date = new Date(ms)
  return Number.isNaN(date.getTime()) ? 'an unknown day' : date.toISOString().split('T')[0]!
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

/** Returns the error if the credentials may not read a setting of the bucket, or if its server has no such setting. */
function refusalOf(error: unknown): StoreError {
  if (error instanceof StoreError && !error.retriable) return error
  throw error
}
