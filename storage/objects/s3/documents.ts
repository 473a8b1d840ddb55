/** Parses the XML documents in S3's responses. */
import type { LifeCycleAction } from '../bucket/bucket-store.ts'
import type { Page } from '../bucket/listing.ts'
import type { ObjectVersion } from '../bucket/versions.ts'
import { elementsOf, rootOf, textOf } from '../bucket/xml.ts'
import type { VersionExpiry, VersionLock } from '../deletion-rules.ts'
import type { ObjectMeta } from '../object-store.ts'
import { StoreError } from '../object-store.ts'
import type { S3Credentials } from './credentials.ts'

const ARCHIVE_ZONE = /<ArchiveZone\b/

/** A page of ListObjectsV2. Folders (`CommonPrefixes`) are entries without a size. Throws StoreError for any other document. */
export function pageOf(xml: string, doing: string): Page {
  const objects = Array.from(elementsOf(xml, 'Contents'), objectOf)
  for (const entry of elementsOf(xml, 'CommonPrefixes')) objects.push({ key: textOf(entry, 'Prefix') ?? '', bytes: 0, modifiedMs: 0 })
  const truncated = textOf(xml, 'IsTruncated')
  if (rootOf(xml) === null || (objects.length === 0 && (truncated ?? textOf(xml, 'KeyCount') ?? textOf(xml, 'Name')) === null))
    throw new StoreError('unavailable', `${doing}: the response is no listing of S3`)
  return { objects, next: truncated?.trim() === 'true' ? (textOf(xml, 'NextContinuationToken') ?? '') : null }
}

function objectOf(entry: string): ObjectMeta {
  const modifiedMs = Date.parse(textOf(entry, 'LastModified') ?? '') || 0
  return { key: textOf(entry, 'Key') ?? '', bytes: Number(textOf(entry, 'Size') ?? 0), modifiedMs }
}

export interface VersionPage {
  readonly versions: readonly ObjectVersion[]
  /** Where the next page begins; null after the last one. */
  readonly next: { readonly key: string; readonly id: string } | null
}

/** A page of ListObjectVersions. Throws StoreError for any other document. */
export function versionPageOf(xml: string, doing: string): VersionPage {
  const root = rootOf(xml)
  if (root !== 'ListVersionsResult')
    throw new StoreError(root === null ? 'unavailable' : 'unsupported', `${doing}: the response is no listing of versions`)
  const versions = Array.from(elementsOf(xml, 'Version'), entry => ({
    ...objectOf(entry),
    id: textOf(entry, 'VersionId') || 'null',
    isLatest: textOf(entry, 'IsLatest') !== 'false',
  }))
  const next = { key: textOf(xml, 'NextKeyMarker') ?? '', id: textOf(xml, 'NextVersionIdMarker') ?? '' }
  return { versions, next: textOf(xml, 'IsTruncated')?.trim() === 'true' ? next : null }
}

/** The result of CreateSession. Throws StoreError for any other document. */
export function sessionOf(xml: string): S3Credentials {
  const [accessKeyId, secretAccessKey, sessionToken, expiration] = ['AccessKeyId', 'SecretAccessKey', 'SessionToken', 'Expiration'].map(
    name => textOf(xml, name),
  )
  if (!accessKeyId || !secretAccessKey || !sessionToken || !expiration)
    throw new StoreError('unavailable', 'create a session: the response has no credentials')
  return { accessKeyId, secretAccessKey, sessionToken, expiration: new Date(expiration) }
}

/** The rules of a life-cycle configuration that remove all versions of deleted objects. */
export function versionExpiriesOf(xml: string): VersionExpiry[] {
  // A rule that keeps the newest noncurrent versions does not count: it never removes the only version of a lane segment.
  return generalRules(xml)
    .filter(rule => textOf(rule, 'NoncurrentVersionExpiration') !== null && !Number(textOf(rule, 'NewerNoncurrentVersions')))
    .map(rule => {
      const [expiration = ''] = elementsOf(rule, 'NoncurrentVersionExpiration')
      return { prefix: textOf(rule, 'Prefix') ?? '', days: Number(textOf(expiration, 'NoncurrentDays')) }
    })
}

/**
 * What a life-cycle configuration does to current objects. Bayou sets no tags, so a rule for a tag does not reach its objects. A rule for
 * the archive zone of Ceph runs in no zone that clients write to.
 */
export function lifeCycleActionsOf(xml: string): LifeCycleAction[] {
  const rules = [...elementsOf(xml, 'Rule')].filter(
    rule => textOf(rule, 'Status') === 'Enabled' && !textOf(rule, 'Key') && !ARCHIVE_ZONE.test(rule),
  )
  return rules.flatMap(rule =>
    [...elementsOf(rule, 'Expiration'), ...elementsOf(rule, 'Transition')].flatMap(action => {
      const [days, date, storageClass] = ['Days', 'Date', 'StorageClass'].map(name => textOf(action, name))
      // An expiration without a time removes only delete markers. A transition without one is made at once.
      if (!Number(days) && !date && !storageClass) return []
      const when = date ? { atMs: Date.parse(date) } : { days: Number(days) }
      // MinIO takes a size of 0 for no filter.
      const sizes = {
        aboveBytes: Number(textOf(rule, 'ObjectSizeGreaterThan')),
        belowBytes: Number(textOf(rule, 'ObjectSizeLessThan')) || Infinity,
      }
      return [
        { rule: textOf(rule, 'ID') ?? '', prefix: textOf(rule, 'Prefix') ?? '', when, ...sizes, ...(storageClass && { storageClass }) },
      ]
    }),
  )
}

/** The result of GetObjectLockConfiguration. Null if Object Lock is off. */
export function lockOf(xml: string): VersionLock | null {
  if (textOf(xml, 'ObjectLockEnabled') !== 'Enabled') return null
  if (textOf(xml, 'DefaultEventHold') !== null) return { problem: 'Object Lock holds each version until that hold is released' }
  const days = Number(textOf(xml, 'Days')) || Number(textOf(xml, 'Years')) * 366
  return days > 0
    ? { ms: days * 86_400_000 }
    : { problem: 'Object Lock is on without a default retention, so each version may have its own' }
}

/** Returns the enabled rules that apply to all objects below their prefix, without a filter on tags, size or zone. */
function generalRules(xml: string): string[] {
  return [...elementsOf(xml, 'Rule')].filter(
    rule => textOf(rule, 'Status') === 'Enabled' && !/<(Tag|ObjectSize\w+)>/.test(rule) && !ARCHIVE_ZONE.test(rule),
  )
}

/** The prefixes below which the rules of a life-cycle configuration remove both old versions and delete markers. */
export function expiringPrefixesOf(xml: string): string[] {
  const versions = versionExpiriesOf(xml).map(({ prefix }) => prefix)
  const markers = generalRules(xml).flatMap(rule =>
    textOf(rule, 'ExpiredObjectDeleteMarker') === 'true' ? [textOf(rule, 'Prefix') ?? ''] : [],
  )
  const within = (inner: string[], outer: string[]): string[] => inner.filter(prefix => outer.some(other => prefix.startsWith(other)))
  return [...within(versions, markers), ...within(markers, versions)]
}
