/**
 * Relates versions of a table to offsets of its topic, so that a program can read the table at a version and continue as a consumer.
 *
 *   /v1/topics/x/versions/42                  where the partitions end at a version; `latest` for the newest one
 *   /v1/topics/x/versions?time=…              the same for the version that was the newest at a time
 *   /v1/topics/x/partitions/0/offsets/120     the first version that ends after an offset
 */
import { DeltaError } from '../../storage/delta/errors.ts'
import { firstVersion } from '../../storage/delta/version-search.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { FairSlots } from '../quotas/fair-slots.ts'
import { toMonitor } from '../callers/caller.ts'
import type { Call, Route, Rule } from './gate/route.ts'
import type { HttpSource, TopicVersions, VersionOffsets } from './http-source.ts'

export type Answer = readonly [status: number, body: object]

/** Limit of concurrent searches: each reads from the store, and may hold a table snapshot in memory. */
const SEARCHES_MAX = 4

export function versionRoutes(source: HttpSource, rule: Rule): Route[] {
  const slots = new FairSlots(SEARCHES_MAX, SEARCHES_MAX / 2)
  const route = (path: string, search: (versions: TopicVersions, call: Call) => Promise<Answer>): Route => {
    const answerOf = async (call: Call): Promise<Answer> => {
      const { name = '' } = call.parameters
      try {
        const versions = call.caller.isGranted(toMonitor(name)) ? await source.versions(name) : null
        return versions === null ? [404, { error: `no such topic: ${name}` }] : await search(versions, call)
      } catch (error) {
        if (!(error instanceof StoreError || error instanceof DeltaError)) throw error
        return [error.kind === 'truncated' ? 410 : 503, { error: `the table of ${name} cannot be read: ${error.message}` }]
      }
    }
    return {
      key: `GET /v1/topics/:name/${path}`,
      rule: { ...rule, slots },
      answer: call => answerOf(call).then(([status, body]) => ({ status, body })),
    }
  }
  return [
    route('versions/:version', (versions, { parameters: { version } }) =>
      atVersion(versions, version === 'latest' ? versions.newest : count(version)),
    ),
    route('versions', (versions, { query }) => atTime(versions, query.getAll('time').join())),
    route('partitions/:partition/offsets/:offset', (versions, { parameters: { partition, offset } }) =>
      ofOffset(versions, count(partition), count(offset)),
    ),
  ]
}

export async function atVersion(versions: TopicVersions, version: number | null): Promise<Answer> {
  const { oldest, newest, partitions } = versions
  if (version === null) return [400, { error: 'a version is a whole number, or latest' }]
  if (version > newest) return [404, { error: `the table has no version ${version} yet; its newest one is ${newest}` }]
  if (version < oldest) return [410, { error: `that is before version ${oldest}, the oldest one that is known`, oldestVersion: oldest }]
  const endOffsets = await versions.endsOf(
    version,
    Array.from({ length: partitions }, (_, partition) => partition),
  )
  return [200, { version, timestampMs: await versions.timeOf(version), endOffsets } satisfies VersionOffsets]
}

export async function atTime(versions: TopicVersions, time: unknown): Promise<Answer> {
  // A time without a zone would depend on the broker's time zone.
  const isIso = typeof time === 'string' && /^\d{4}-\d\d-\d\d(T[\d:.]+(Z|[+-]\d\d:\d\d))?$/.test(time)
  const timeMs = isIso ? Date.parse(time) : count(time)
  if (timeMs === null || Number.isNaN(timeMs))
    return [400, { error: 'time must be ISO 8601 with a zone (2026-12-01T00:00:00Z), or Unix milliseconds' }]
  return await atVersion(versions, (await firstVersion(versions, async version => (await versions.timeOf(version)) > timeMs)) - 1)
}

export async function ofOffset(versions: TopicVersions, partition: number | null, offset: number | null): Promise<Answer> {
  const { oldest, newest, partitions } = versions
  if (partition === null || offset === null) return [400, { error: 'partition and offset are whole numbers' }]
  if (partition >= partitions) return [404, { error: `the topic has no partition ${partition}` }]
  const version = await firstVersion(versions, async at => (await versions.endsOf(at, [partition]))[0]! > offset)
  if (version > newest) return [404, { error: `offset ${offset} is not in the table yet; its newest version is ${newest}` }]
  if (version === oldest && oldest > 0)
    return [410, { error: `offset ${offset} came with or before version ${oldest}, the oldest one that is known`, oldestVersion: oldest }]
  return [200, { offset, version }]
}

function count(text: unknown): number | null {
  return typeof text === 'string' && /^\d{1,16}$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : null
}
