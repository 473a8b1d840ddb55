/** Helpers shared by the admin operations on links. An operation runs on the broker that got the request, which calls the other brokers. */
import type { JournalChange } from '../../../storage/journal/entries.ts'
import type { LinkRecord } from '../../../storage/journal/links.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import { appendChange, givenUp } from '../../metadata/change.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Announcer } from '../../peers/announcer.ts'
import { topicsOfLink } from '../mirror-changes.ts'
import type { LinkedTopic } from '../mirror-changes.ts'
import type { LinkParts } from '../parts.ts'
import type { LinkReport, Probe, SyncReport } from '../reports.ts'
import { SourceError } from '../source/source-error.ts'
import { sourceOf } from '../source/source.ts'
import type { Source, SourceSettings } from '../source/source.ts'

export interface AdminContext extends Pick<LinkParts, 'config' | 'env' | 'log' | 'journal' | 'engine' | 'schemas'> {
  readonly announcer: Announcer
  /** Returns the reports on a link from all brokers that answer. */
  reports(link: string): Promise<LinkReport[]>
  /** Asks the coordinator to run a sync round. Returns null if it does not answer in time. */
  sync(link: string, timeoutMs: number): Promise<SyncReport | null>
  /** Lets every broker connect to a source. */
  probe(settings: SourceSettings): Promise<{ readonly brokerId: number; readonly probe: Probe | null }[]>
}

export function linkNamed({ links }: JournalState, name: string): LinkRecord {
  const link = links.get(name)
  if (link === undefined) throw new ApiError(404, 'NO_SUCH_LINK', `there is no link ${name}`, 'bayou link list shows the links.')
  return link
}

/** Returns the topics with these names. Throws ApiError unless all of them belong to the link. */
export function topicsNamed(state: JournalState, link: string, names: readonly string[]): LinkedTopic[] {
  const linked = new Map(topicsOfLink(state, link).map(topic => [topic.name, topic]))
  return Array.from(new Set(names), name => {
    const topic = linked.get(name)
    if (topic === undefined)
      throw new ApiError(404, 'NO_SUCH_MIRROR', `the link ${link} has no mirror ${name}`, `bayou link status ${link} shows its topics.`)
    return topic
  })
}

/** Runs `work` with its own connections to the source. A SourceError becomes an ApiError with this hint. */
export async function withSource<T>(
  context: AdminContext,
  settings: SourceSettings,
  work: (source: Source) => Promise<T>,
  hint?: string,
): Promise<T> {
  const source = sourceOf(settings, context)
  try {
    return await work(source)
  } catch (error) {
    throw error instanceof SourceError ? new ApiError(502, 'SOURCE_UNUSABLE', error.message, hint) : error
  } finally {
    source.close()
  }
}

/** Appends the changes that `build` returns to the journal, and tells all brokers to read it. Throws ApiError, as `build` may. */
export async function change(context: AdminContext, build: (state: JournalState) => readonly JournalChange[]): Promise<void> {
  const { journal, env, engine, announcer } = context
  const outcome = await appendChange(journal, env.clock, state => {
    try {
      return build(state)
    } catch (error) {
      if (error instanceof ApiError) return { kind: 'refused' as const, reason: error }
      throw error
    }
  })
  if (outcome.kind === 'refused') throw outcome.reason
  if (outcome.kind !== 'appended') throw new ApiError(503, 'REQUEST_TIMED_OUT', givenUp(outcome))
  engine.syncTopics()
  await announcer.announce([])
}
