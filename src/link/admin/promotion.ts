/**
 * Promotes mirrors to ordinary topics (ADR 28). Once no other producer writes to the source, there are three steps:
 * 1. A journal entry makes this cluster's producers wait.
 * 2. The leaders finish the requests that they have forwarded, and copy up to the end of the source.
 * 3. Another journal entry lets the producers write here.
 */
import { isMirror } from '../../../storage/journal/links.ts'
import type { LinkRecord } from '../../../storage/journal/links.ts'
import { obstacleTo } from '../../../storage/journal/obstacles.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import type { Offset, TopicId, Uuid } from '../../../storage/types.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Output } from '../../contract/routes.ts'
import { givenUpPromotions, mirrorSet, mirrorsAmong, topicsOfLink } from '../mirror-changes.ts'
import type { LinkedTopic } from '../mirror-changes.ts'
import type { PartitionReport } from '../reports.ts'
import { SourceError } from '../source/source-error.ts'
import type { Source } from '../source/source.ts'
import { isSameTopic } from '../sync/topic-sync.ts'
import { partedApplication } from './applications.ts'
import { change, linkNamed, topicsNamed, withSource } from './context.ts'
import type { AdminContext } from './context.ts'
import { partitionsByTopic } from './status.ts'

export type Promoted = Output<'POST /links/:link/promote'>['topics']
type Ends = ReadonlyMap<TopicId, readonly Offset[]>

/**
 * No other producer may have written to the source for this long. It exceeds the journal's lease, after which a replaced leader forwards
 * nothing.
 */
const QUIET_MS = 5000
/** Time limits of each step: `PREPARE_MS` before producers are made to wait, and `HELD_MS` while they wait. */
const PREPARE_MS = 10_000
const HELD_MS = 3000
const CHECK_MS = 20
const SCHEMAS_LACK = 'the link has not copied all schemas yet'
const FORCE_SCHEMAS = 'After --force, a new schema here may get an id that the records use for another one.'
const FORCE = 'With --force, the topic is promoted with the records that it has.'

/**
 * Promotes the mirrors in `names`, or all if it is null. Skips topics that are promoted already. If it throws ApiError, no topic is
 * promoted.
 */
export async function promote(context: AdminContext, name: string, names: readonly string[] | null, force: boolean): Promise<Promoted> {
  const { state } = context.journal
  const link = linkNamed(state, name)
  const topics = (names === null ? topicsOfLink(state, name) : topicsNamed(state, name, names)).filter(isMirror)
  if (topics.length === 0) return []
  return await withSource(context, link, source => new Promotion(context, link, source, topics, force).run(), FORCE)
}

/**
 * Returns the source's high watermarks by the topic id of each mirror. Rejects with SourceError; with `mayLack`, a topic whose lookup fails
 * is left out instead.
 */
export async function endsAtSource(source: Source, mirrors: readonly LinkedTopic[], mayLack = false): Promise<Ends> {
  const { topics } = await source.metadata(mirrors.map(({ name }) => name))
  const present = mirrors.filter(mirror => isSameTopic(mirror, topics.get(mirror.name)))
  const found = await source.offsets(
    present.map(({ name }) => topics.get(name)!),
    'end',
  )
  const known = new Map<TopicId, Offset[]>()
  for (const { id, name } of mirrors) {
    const ends = found.get(name) ?? new SourceError(`the source no longer has the topic ${name} that was copied, or hides it from the link`)
    if (!(ends instanceof SourceError)) known.set(id, ends)
    else if (!mayLack) throw ends
  }
  return known
}

class Promotion {
  readonly #context: AdminContext
  readonly #link: LinkRecord
  readonly #source: Source
  readonly #ids: readonly TopicId[]
  readonly #force: boolean
  readonly #attempt: Uuid
  /** The last reports of the leaders. */
  #reports: ReadonlyMap<TopicId, readonly PartitionReport[]> = new Map()

  constructor(context: AdminContext, link: LinkRecord, source: Source, topics: readonly LinkedTopic[], force: boolean) {
    this.#context = context
    this.#link = link
    this.#source = source
    this.#ids = topics.map(({ id }) => id)
    this.#force = force
    this.#attempt = context.env.uuid()
  }

  /** The mirrors being promoted, in the journal's current state. */
  get #topics(): LinkedTopic[] {
    return mirrorsAmong(this.#context.journal.state, this.#ids)
  }

  async run(): Promise<Promoted> {
    const context = this.#context
    const { name } = this.#link
    if (this.#force) await context.sync(name, HELD_MS)
    else await this.#prepare()
    try {
      await change(context, state =>
        mirrorsAmong(state, this.#ids).flatMap(topic => {
          const obstacle = obstacleTo('promote', topic, state)
          if (obstacle !== null) throw refusal(obstacle.reason, obstacle.hint ?? '')
          // A stopped mirror must not go on copying.
          return topic.mirror.state === 'copying' ? [mirrorSet(topic, { state: 'promoting', attempt: this.#attempt })] : []
        }),
      )
      const promoted = await this.#finish(await this.#drain())
      context.log.info({ link: name, topics: promoted.map(topic => topic.name), force: this.#force }, 'mirrors promoted')
      if (this.#force) await context.sync(name, HELD_MS)
      return promoted
    } catch (error) {
      await change(context, state => givenUpPromotions(state, name, [this.#attempt]))
      throw error
    }
  }

  /** Returns when the mirrors are close behind the source, and only this cluster writes there. */
  async #prepare(): Promise<void> {
    const { name, paused } = this.#link
    if (paused) throw refusal(`the link ${name} is paused`, `Resume it. ${FORCE}`)
    const stopped = this.#topics.find(({ mirror }) => mirror.state === 'stopped')
    if (stopped !== undefined) throw refusal(`the mirror ${stopped.name} has stopped: ${stopped.mirror.reason}`, FORCE)
    await this.#sync()
    await this.#copied(await endsAtSource(this.#source, this.#topics), PREPARE_MS)
    const lastWrites = new Map([...this.#reports].map(([id, partitions]) => [id, partitions.map(({ lastWriteAt }) => lastWriteAt)]))
    await this.#until(2 * QUIET_MS, ({ id, name: topic }, { partition, lastWriteAt, quietMs }) => {
      const written = refusal(`producers still write to ${topic} at the source`, `Point them at this cluster, or stop them. ${FORCE}`)
      if (lastWriteAt !== lastWrites.get(id)?.[partition] && lastWriteAt !== null && quietMs < QUIET_MS) throw written
      return quietMs < QUIET_MS ? written : null
    })
    await this.#sync()
  }

  /**
   * Syncs partition counts, configs and group offsets. Refuses the promotion if it would leave some of the topics of an application (a
   * consumer group, a Kafka Streams application or a Connect cluster) at the source.
   */
  async #sync(): Promise<void> {
    const report = await this.#context.sync(this.#link.name, PREPARE_MS)
    if (report === null)
      throw new ApiError(
        503,
        'COORDINATOR_NOT_AVAILABLE',
        'the source, or the coordinator here, has not answered in time',
        `Try again. ${FORCE}`,
      )
    const ofTopics = new Map(report.topicProblems)
    const problem = report.problem ?? report.groupsProblem ?? this.#topics.flatMap(({ name }) => ofTopics.get(name) ?? [])[0]
    if (problem !== undefined) throw new SourceError(problem)
    const names = new Set(this.#topics.map(({ name }) => name))
    const parted = partedApplication(this.#context.journal.state, this.#link.name, report.applications, names)
    if (parted !== null) throw refusal(parted.message, parted.hint)
    // Until all schemas are copied, the registry here does not know which ids the source has used.
    if (report.schemas?.counts === null)
      throw refusal(
        report.schemas.problem === null ? SCHEMAS_LACK : `${SCHEMAS_LACK}: ${report.schemas.problem}`,
        `Try again. ${FORCE_SCHEMAS}`,
      )
  }

  /**
   * Copies the remaining records while the producers wait. Returns the source's end offsets; in a forced promotion some or all may be
   * missing.
   */
  async #drain(): Promise<Ends> {
    const unlessForced = (error: unknown): null => {
      if (this.#force && (error instanceof ApiError || error instanceof SourceError)) return null
      throw error
    }
    await this.#until(HELD_MS, ({ name, mirror }, { heldFor }) =>
      heldFor === this.#attempt || mirror.state === 'stopped'
        ? null
        : refusal(`the source has not answered all producers of ${name}`, FORCE),
    ).catch(unlessForced)
    const asked = async (): Promise<Ends> => {
      const ends = await withTimeout(this.#context.env.clock, HELD_MS, endsAtSource(this.#source, this.#topics, this.#force))
      if (ends === undefined) throw new SourceError('the source has not said in time where its topics end')
      return ends
    }
    const ends = (await asked().catch(unlessForced)) ?? new Map<TopicId, Offset[]>()
    await this.#copied(ends, HELD_MS).catch(unlessForced)
    // Even a forced promotion needs a report of every partition, for the mirror's own end offsets.
    if (this.#force) await this.#until(HELD_MS, () => null)
    return ends
  }

  async #finish(sourceEnds: Ends): Promise<Promoted> {
    const { name } = this.#link
    const endsOf = (id: TopicId): Offset[] => this.#reports.get(id)!.map(({ end }) => end)
    const topics = this.#topics
    const ids = topics.map(({ id }) => id)
    await change(this.#context, state => {
      const held = mirrorsAmong(state, ids)
      const changed = held.find(({ id, mirror, partitions }) => mirror.attempt !== this.#attempt || partitions !== endsOf(id).length)
      if (changed !== undefined && !this.#force) throw refusal(`the mirror ${changed.name} has changed during its promotion`, 'Try again.')
      const link = linkNamed(state, name)
      return [
        ...held.map(topic => mirrorSet(topic, { state: 'promoted', skipBelow: [], history: [], ends: endsOf(topic.id) })),
        { type: 'link-set', link: { ...link, promoted: [...new Set([...link.promoted, ...held.map(topic => topic.name)])] } },
      ]
    })
    return topics.map(({ id, name: topic, mirror }) => {
      const ends = endsOf(id)
      const heard = sourceEnds.get(id) ?? this.#reports.get(id)!.map(({ sourceEnd }) => sourceEnd ?? 0)
      const missing = heard.reduce((sum, end, partition) => sum + Math.max(0, end - (ends[partition] ?? 0)), 0)
      const isSourceKnown = sourceEnds.has(id)
      return {
        name: topic,
        ends,
        missing,
        isSourceKnown,
        mayCutTransactions: mirror.hasTransactions === true && (missing > 0 || !isSourceKnown),
      }
    })
  }

  async #copied(ends: Ends, timeoutMs: number): Promise<void> {
    await this.#until(timeoutMs, ({ id, name, partitions, mirror }, { partition, end, sourceStable, problem }) => {
      const wanted = ends.get(id)
      if (wanted === undefined || (this.#force && (mirror.state === 'stopped' || this.#link.paused))) return null
      if (wanted.length !== partitions) return refusal(`the mirror ${name} and its source have different partition counts`, 'Try again.')
      const behind = wanted[partition]! - end
      if (problem !== null) return refusal(`the mirror ${name} is not copied: ${problem}`, FORCE)
      if (behind <= 0) return null
      const cause = sourceStable === end ? ', because a transaction is open there' : ''
      return refusal(
        `partition ${partition} of ${name} is ${behind} offsets behind the source${cause}`,
        `Wait until it has no lag. ${FORCE}`,
      )
    })
  }

  /** Asks the leaders until all partitions are reported and none has an obstacle. After `timeoutMs`, throws the first obstacle. */
  async #until(timeoutMs: number, obstacleOf: (topic: LinkedTopic, partition: PartitionReport) => ApiError | null): Promise<void> {
    const { clock } = this.#context.env
    const untilMs = clock.monotonic() + timeoutMs
    for (let pauseMs = CHECK_MS; ; pauseMs = Math.min(pauseMs + CHECK_MS / 2, timeoutMs / 30)) {
      this.#reports = partitionsByTopic(await this.#context.reports(this.#link.name))
      let obstacle: ApiError | null = null
      for (const topic of this.#topics) {
        const partitions = this.#reports.get(topic.id) ?? []
        if (partitions.length < topic.partitions)
          obstacle ??= new ApiError(503, 'LEADER_NOT_AVAILABLE', `the leader of ${topic.name} does not answer`, 'Try again.')
        else for (const partition of partitions) obstacle ??= obstacleOf(topic, partition)
      }
      if (obstacle === null) return
      if (clock.monotonic() >= untilMs) throw obstacle
      await clock.sleep(pauseMs)
    }
  }
}

function refusal(message: string, hint: string): ApiError {
  return new ApiError(409, 'PROMOTION_REFUSED', message, hint)
}
