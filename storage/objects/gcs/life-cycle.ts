/** Interprets the life-cycle rules of a bucket of GCS. A rule acts on the objects that meet all of its conditions. */
import type { LifeCycleAction } from '../bucket/bucket-store.ts'
import type { VersionExpiry } from '../deletion-rules.ts'

export type Fields = Readonly<Record<string, unknown>>

/** Live objects without a custom time, which Bayou never sets, meet none of these conditions. */
const otherObjectsConditions = ['daysSinceNoncurrentTime', 'noncurrentTimeBefore', 'daysSinceCustomTime', 'customTimeBefore']
/** Older names of the class STANDARD. */
const standardClasses: ReadonlySet<unknown> = new Set(['MULTI_REGIONAL', 'REGIONAL', 'DURABLE_REDUCED_AVAILABILITY'])

export function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

/** Returns the expiries that a life-cycle rule guarantees. A rule with any further condition may spare some versions, and is ignored. */
export function expiriesOf(rule: unknown): VersionExpiry[] {
  const { action, condition } = fieldsOf(rule)
  const { age = 0, daysSinceNoncurrentTime = 0, isLive, matchesPrefix, ...others } = fieldsOf(condition)
  if (fieldsOf(action)['type'] !== 'Delete' || isLive === true || Object.keys(others).length > 0) return []
  const days = Math.max(Number(age), Number(daysSinceNoncurrentTime))
  return (Array.isArray(matchesPrefix) ? matchesPrefix : ['']).map(prefix => ({ prefix: String(prefix), days }))
}

/** Returns what the rules in the settings of a bucket delete of its live objects. An unknown condition counts as met. */
export function deletionsOf({ lifecycle, storageClass = 'STANDARD' }: Fields): LifeCycleAction[] {
  const rules = (listOf(fieldsOf(lifecycle)['rule']) ?? []).flatMap((rule, index) => {
    const [action, condition] = [fieldsOf(fieldsOf(rule)['action']), fieldsOf(fieldsOf(rule)['condition'])]
    const { age = 0, isLive, numNewerVersions, matchesPrefix } = condition
    if (isLive === false || Number(numNewerVersions) > 0 || otherObjectsConditions.some(name => name in condition)) return []
    // Rules of GCS have no names, so they are numbered.
    return (listOf(matchesPrefix) ?? ['']).map(prefix => ({
      name: String(index + 1),
      action,
      condition,
      prefix: String(prefix),
      days: Number(age),
    }))
  })
  // An object begins in the class of its bucket, and rules move it to others.
  const classes = [
    { name: storageClass, prefix: '', days: 0 },
    ...rules.flatMap(({ action, prefix, days }) =>
      action['type'] === 'SetStorageClass' ? [{ name: action['storageClass'], prefix, days }] : [],
    ),
  ]
  return rules.flatMap(({ name: rule, action, condition, prefix, days }) => {
    if (action['type'] !== 'Delete') return []
    const { matchesStorageClass, matchesSuffix, createdBefore, sizeAboveBytes = 0, sizeBelowBytes = Infinity } = condition
    const [wanted, suffixes] = [listOf(matchesStorageClass)?.map(classOf), listOf(matchesSuffix)?.map(String)]
    const limits = {
      aboveBytes: Number(sizeAboveBytes),
      belowBytes: Number(sizeBelowBytes),
      ...(suffixes !== undefined && { suffixes }),
      ...(typeof createdBefore === 'string' && { writtenBeforeMs: Date.parse(createdBefore) }),
    }
    const matched = classes.filter(({ name }) => wanted?.includes(classOf(name)) ?? true)
    return (matched[0] === classes[0] ? [classes[0]!] : matched).flatMap(from => {
      const [shorter, longer] = from.prefix.length < prefix.length ? [from.prefix, prefix] : [prefix, from.prefix]
      return longer.startsWith(shorter) ? [{ rule, prefix: longer, when: { days: Math.max(days, from.days) }, ...limits }] : []
    })
  })
}

function classOf(name: unknown): unknown {
  return standardClasses.has(name) ? 'STANDARD' : name
}

function listOf(value: unknown): unknown[] | undefined {
  return Array.isArray(value) && value.length > 0 ? value : undefined
}
