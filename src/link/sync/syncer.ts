/** The rounds in which the coordinator compares the topics, configs and groups of a link with its source. */
import type { Rest } from '../../../storage/tasks/duties.ts'
import { Serial } from '../../../storage/tasks/serial.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import type { FetchTopic } from '../../groups/offset-requests.ts'
import { RateLimiter } from '../../logging/logging.ts'
import { ErasureSync } from '../erasures/erasure-sync.ts'
import { givenUpPromotions, topicsOfLink } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import type { SyncReport } from '../reports.ts'
import { SchemaSync } from '../schemas/schema-sync.ts'
import { SourceError } from '../source/source-error.ts'
import type { SourceMetadata } from '../source/source.ts'
import { twinTopics } from '../topic-guard.ts'
import { ASK_MS, GroupSync } from './group-sync.ts'
import { TOPICS_PER_REQUEST } from './mirror-configs.ts'
import { isSameTopic, syncTopics } from './topic-sync.ts'

const ROUND_MS = 5000
const CONFIGS_MS = 30_000
/** A promotion that lasts longer is abandoned. It would have ended by then unless its broker has died. */
const PROMOTION_MS_MAX = 20_000

export class Syncer {
  readonly #context: LinkContext
  readonly #groups: GroupSync
  readonly #schemas: SchemaSync
  readonly #erasures: ErasureSync
  readonly #rounds = new Serial()
  readonly #logLimiter: RateLimiter
  #problem: string | null = null
  #groupsProblem: string | null = null
  #topicProblems: ReadonlyMap<string, string> = new Map()
  #twins: readonly string[] = []
  #leftBehind: ReadonlyMap<string, number> = new Map()
  /** By mirror: when its configs were last compared. */
  #configsAtMs = new Map<string, number>()

  constructor(context: LinkContext) {
    this.#context = context
    this.#groups = new GroupSync(context)
    this.#schemas = new SchemaSync(context)
    this.#erasures = new ErasureSync(context)
    this.#logLimiter = new RateLimiter(context.env.clock)
    context.scope.spawn(() => this.#watchPromotions())
  }

  async step(): Promise<Rest> {
    await this.#rounds.run(() => this.#round())
    return { restMs: ROUND_MS, waitsFor: this.#context.link().paused ? 'the link is paused' : this.#problem }
  }

  report(): SyncReport {
    return {
      problem: this.#problem,
      groupsProblem: this.#groupsProblem ?? this.#erasures.problem,
      topicProblems: [...this.#topicProblems],
      leftBehind: [...this.#leftBehind],
      groups: this.#groups.reports,
      applications: this.#groups.applications,
      twins: this.#twins,
      schemas: this.#schemas.report(),
    }
  }

  /** Runs a full round that begins after this call. */
  async sync(): Promise<SyncReport> {
    const schemas = this.#schemas.sync()
    // Cap the copied group offsets at the ends of promoted topics first, since the round may have to wait for a source that is gone.
    await this.#groups.limitToPromotions()
    await this.#rounds.run(() => this.#round(true))
    await Promise.all([schemas, this.#problem === null && this.#erasures.sync()])
    return this.report()
  }

  /**
   * Copies a group's offsets for a consumer that is asking for them. If the source is down, the consumer gets the offsets of the last
   * round.
   */
  async copyOffsets(groupId: string, topics: readonly FetchTopic[]): Promise<void> {
    const { env, scope, link, log } = this.#context
    if (link().paused || this.#problem !== null) return
    const copied = scope.attempt(
      () => this.#groups.copyAsked(groupId, topics),
      err => log.error({ err }, 'a bug: a round of a link has failed'),
    )
    const problem = await withTimeout(env.clock, ASK_MS, copied)
    if (problem !== null)
      this.#warn(
        'offsets',
        { group: groupId, reason: problem ?? 'it is slow' },
        'a consumer may get older offsets than it has at the source',
      )
  }

  /** Never rejects. */
  async #round(isWhole = false): Promise<void> {
    const { source, link, scope, log } = this.#context
    try {
      await this.#groups.limitToPromotions()
      if (link().paused) {
        this.#problem = this.#groupsProblem = null
        return
      }
      const metadata = await source.metadata(null)
      const due = this.#takeDue()
      // Topics with a problem always have their configs compared, or a config problem would vanish from the report.
      const problems = await syncTopics(this.#context, metadata, name => isWhole || due.has(name) || this.#topicProblems.has(name))
      for (const [topic, reason] of problems)
        if (this.#topicProblems.get(topic) !== reason) log.warn({ topic, reason }, 'a link cannot follow a topic of its source')
      this.#topicProblems = problems
      this.#twins = twinTopics(this.#context, metadata)
      this.#problem = null
      this.#groupsProblem = await this.#groups.copyAll(metadata)
      if (this.#groupsProblem !== null)
        this.#warn('groups', { reason: this.#groupsProblem }, 'a link cannot copy the offsets of groups, and tries again')
      await this.#watchPromoted(metadata)
    } catch (error) {
      if (scope.isClosed) return
      this.#problem = (error as Error).message
      if (error instanceof SourceError) this.#warn('source', { reason: error.message }, 'a link cannot reach its source, and tries again')
      else log.warn({ err: error }, 'a background task failed and will be tried again')
    }
  }

  /** Returns the mirrors whose configs are compared in this round: the most overdue ones, as many as fit into one request. */
  #takeDue(): Set<string> {
    const { journal, link, env } = this.#context
    const nowMs = env.clock.monotonic()
    const times = topicsOfLink(journal.state, link().name).map(({ name }) => [name, this.#configsAtMs.get(name) ?? nowMs] as const)
    const due = times.filter(([, atMs]) => nowMs - atMs >= CONFIGS_MS - ROUND_MS).sort(([, a], [, b]) => a - b)
    const names = new Set(due.slice(0, TOPICS_PER_REQUEST).map(([name]) => name))
    this.#configsAtMs = new Map(times.map(([name, atMs]) => [name, names.has(name) ? nowMs : atMs]))
    return names
  }

  /** Looks for records that the source has got after a promotion, or had before a forced one. */
  async #watchPromoted({ topics }: SourceMetadata): Promise<void> {
    const { source, journal, link, log } = this.#context
    const promoted = topicsOfLink(journal.state, link().name).filter(
      one => one.mirror.ends !== undefined && isSameTopic(one, topics.get(one.name)),
    )
    const found = await source.offsets(
      promoted.map(({ name }) => topics.get(name)!),
      'end',
    )
    const leftBehind = new Map<string, number>()
    for (const { name, mirror } of promoted) {
      const ends = found.get(name)!
      const before = this.#leftBehind.get(name) ?? 0
      const offsets =
        ends instanceof SourceError ? before : ends.reduce((sum, end, i) => sum + Math.max(0, end - (mirror.ends![i] ?? 0)), 0)
      if (offsets > 0) leftBehind.set(name, offsets)
      if (offsets > 0 && before === 0)
        log.error(
          { topic: name, offsets, advice: 'Move their producer to this cluster, and copy these records.' },
          'the source of a promoted topic has records that are not here',
        )
    }
    this.#leftBehind = leftBehind
  }

  /** Abandons promotions whose broker has died, so that the producers that wait for them can continue. */
  async #watchPromotions(): Promise<void> {
    const { journal, link, scope, log } = this.#context
    const attempts = (): string[] => topicsOfLink(journal.state, link().name).flatMap(({ mirror }) => mirror.attempt ?? [])
    for (let old = new Set(attempts()); await scope.sleep(old.size > 0 ? PROMOTION_MS_MAX : ROUND_MS); old = new Set(attempts())) {
      const stale = [...old]
      if (!attempts().some(attempt => stale.includes(attempt))) continue
      await scope.attempt(
        () => journal.append(state => givenUpPromotions(state, link().name, stale), { signal: scope.signal }),
        err => log.warn({ err }, 'a background task failed and will be tried again'),
      )
    }
  }

  #warn(key: string, fields: object, message: string): void {
    const admitted = this.#logLimiter.admit(key)
    if (admitted !== null) this.#context.log.warn({ ...fields, ...admitted }, message)
  }
}
