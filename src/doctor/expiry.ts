/** Finds the life-cycle rules of a bucket that delete or archive objects which Bayou needs. */
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import type { BucketStore, LifeCycleAction } from '../../storage/objects/bucket/bucket-store.ts'
import { isKey } from '../../storage/objects/keys.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectMeta, ObjectStore } from '../../storage/objects/object-store.ts'
import { journalKey, laneStoreLabelKey, ownFolders } from '../../storage/paths.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'

export interface Expiry {
  readonly finding: Finding
  /** No object is taken away before this time. Infinity while the rule reaches none; absent if the finding names no harmful rule. */
  readonly fromMs?: number
}

const DAY_MS = 86_400_000
/** A rule is only a warning while its first deletion is further away than this. */
const YEAR_MS = 365.5 * DAY_MS
/** No setting makes Bayou write an object of this size. It needs no empty one for long. */
const OBJECT_BYTES_MAX = 5 * 1024 ** 3
/** How the keys end that Bayou needs, with the data files and deletion vectors of other Delta writers. Others end in a number. */
const keyEndings = ['.metadata.json', '.jsonl', '.avro', '.bin', '/_bayou_keys', '.checkpoint.parquet', '.snappy.parquet', '.zstd.parquet']
/** The oldest object of a folder is looked for among this many. */
const LISTED_MAX = 1000
/** Bayou needs no object of the other folders after a day. */
const lastingFolders = [...ownFolders].filter(name => !['probe', 'parcels', 'quarantine'].includes(name)).map(name => `${name}/`)
/** Objects of these storage classes of S3 cannot be read before they are restored. */
const archiveClasses: ReadonlySet<string> = new Set(['GLACIER', 'DEEP_ARCHIVE'])
/** The rules for old versions that the manual and the receipts of erasures suggest. */
const advisedRules = /^bayou-(lanes|parcels|probe|meta|erasures)$/
const EXPIRY_ADVICE =
  'Remove the rule, or limit it to noncurrent versions (see docs/STORES.md). Bayou itself deletes the objects that it no longer needs.'

/** Throws StoreError. */
export async function checkExpiry(store: ObjectStore, nowMs: number): Promise<Expiry[]> {
  const bucket = bucketOf(store)
  if (bucket === null) return []
  const actions = await bucket.lifeCycleActions().catch(refusalOf)
  if (actions instanceof StoreError) {
    const announced = bucket.url.startsWith('s3://') ? await announcedExpiries(bucket, store, nowMs) : []
    return announced.length > 0 ? announced : [{ finding: unknownRules(actions) }]
  }
  const harmful = actions.filter(canHarm)
  const oldest = harmful.length === 0 ? null : await oldestObject(store)
  const expiries: Expiry[] = []
  for (const action of harmful) {
    const { rule, prefix, storageClass, when, writtenBeforeMs = Infinity } = action
    const objects = `the objects under ${bucket.url}/${prefix}`
    const what = storageClass === undefined ? `deletes ${objects}` : `moves ${objects} to ${storageClass}`
    const isReaching = await reachesObjects(store, prefix)
    const writtenMs = isReaching ? await writtenFromMs(store, prefix, oldest, nowMs) : nowMs
    if (writtenMs >= writtenBeforeMs) continue
    const fromMs = 'atMs' in when ? when.atMs : writtenMs + when.days * DAY_MS
    const finding = expiry(`The lifecycle rule "${rule}" ${what} ${whenOf(action, oldest)}.`, fromMs - nowMs)
    expiries.push({ finding, fromMs: isReaching ? fromMs : Infinity })
  }
  return expiries
}

/** Whether the action can match an object that Bayou needs, and makes it unreadable. */
function canHarm({ prefix, storageClass, aboveBytes = 0, belowBytes = Infinity, suffixes = [''] }: LifeCycleAction): boolean {
  return (
    (storageClass === undefined || archiveClasses.has(storageClass)) &&
    lastingFolders.some(folder => folder.startsWith(prefix) || prefix.startsWith(folder)) &&
    aboveBytes + 1 < Math.min(belowBytes, OBJECT_BYTES_MAX) &&
    suffixes.some(suffix => /^\d+(\.json|\.parquet)?$/.test(suffix) || keyEndings.some(ending => ending.endsWith(suffix)))
  )
}

/** A warning if a permission would show the rules. */
export function unknownRules({ message, kind }: StoreError): Finding {
  return {
    id: 'store.expiry',
    severity: kind === 'denied' ? 'warning' : 'info',
    subject: 'store',
    message: sentence(`The bucket's lifecycle rules could not be read: ${message}`),
    advice: `${kind === 'denied' ? 'Grant that permission (see docs/STORES.md). Until then, make' : 'Make'} sure that no lifecycle rule deletes or archives current objects.`,
  }
}

function whenOf({ prefix, when }: LifeCycleAction, oldest: ObjectMeta | null): string {
  if ('atMs' in when) return `starting on ${dayOf(when.atMs)}`
  // S3 rounds up to the next midnight in UTC.
  const first = oldest?.key.startsWith(prefix) === true ? `, starting on ${dayOf(oldest.modifiedMs + (when.days + 1) * DAY_MS)}` : ''
  return `${when.days} days after they were written${first}`
}

/** For credentials that may not read the rules. */
async function announcedExpiries(bucket: BucketStore, store: ObjectStore, nowMs: number): Promise<Expiry[]> {
  const { expiries } = bucket.signs
  const oldest = await oldestObject(store)
  // In a store that no broker has used, only the objects of the tests can show a rule.
  const folders = oldest === null ? [...lastingFolders, 'probe/'] : lastingFolders
  const standing = await Promise.all(
    folders.map(async folder => {
      const announced = expiries.get(folder)
      if (announced === undefined) return []
      const object = await store.head(announced.key)
      if (object === null) {
        // An object that is gone cannot show whether the rule still holds, so it counts only this once.
        if (expiries.get(folder) === announced) expiries.delete(folder)
        return [{ ...announced, fromMs: announced.atMs }]
      }
      if (!expiries.has(folder)) return []
      // Older objects go earlier.
      const earlierMs = announced.isAmbiguous ? 0 : Math.max(0, object.modifiedMs - (await writtenFromMs(store, folder, oldest, nowMs)))
      return [{ ...announced, fromMs: announced.atMs - earlierMs }]
    }),
  )
  return Array.from(
    Map.groupBy(standing.flat(), ({ rule }) => rule),
    ([rule, objects]) => {
      const { key, atMs } = objects.reduce((a, b) => (b.atMs < a.atMs ? b : a))
      const where = `${bucket.url}/${key.split('/')[0]}/`
      if (objects.every(({ isAmbiguous }) => isAmbiguous)) return { finding: ambiguousExpiry(rule, where) }
      const fromMs = Math.min(...objects.map(one => one.fromMs))
      return { finding: expiry(`The lifecycle rule "${rule}" deletes objects under ${where} by ${dayOf(atMs)}.`, fromMs - nowMs), fromMs }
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

/** False for an empty part of a folder, such as the table of a deleted topic. A whole folder may get objects at any time. */
async function reachesObjects(store: ObjectStore, prefix: string): Promise<boolean> {
  if (lastingFolders.some(folder => folder.startsWith(prefix))) return true
  return isKey(`${prefix}name`) && (await store.list(prefix, { limit: 1 })).length > 0
}

/** No object with the prefix was written before this time. Where they are too many, it is the time of the `oldest` one of the store. */
async function writtenFromMs(store: ObjectStore, prefix: string, oldest: ObjectMeta | null, nowMs: number): Promise<number> {
  if (oldest?.key.startsWith(prefix) === true) return oldest.modifiedMs
  const listed = await store.list(prefix, { limit: LISTED_MAX })
  if (listed.length === LISTED_MAX) return oldest?.modifiedMs ?? -Infinity
  return Math.min(nowMs, ...listed.map(({ modifiedMs }) => modifiedMs))
}

function expiry(what: string, leftMs: number): Finding {
  const message = `${what} Topics and records will be lost.`
  return { id: 'store.expiry', severity: leftMs > YEAR_MS ? 'warning' : 'error', subject: 'store', message, advice: EXPIRY_ADVICE }
}

function dayOf(ms: number): string {
  const date = new Date(ms)
  return Number.isNaN(date.getTime()) ? 'an unknown day' : date.toISOString().split('T')[0]!
}

/** Returns the error if the credentials may not read a setting of the bucket, or if its server has no such setting. */
export function refusalOf(error: unknown): StoreError {
  if (error instanceof StoreError && !error.retriable) return error
  throw error
}
