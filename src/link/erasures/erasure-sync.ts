/** Repeats the erasures of another Bayou in its mirrors, at the same offsets and under the same ids (ADR 28). It runs on the first coordinator. */
import { KafkaError } from '../../../protocol/errors.ts'
import type { DecodedResponseOf } from '../../../protocol/schema/api.ts'
import { readReceipt, earlierChoices, writeOrder } from '../../../storage/erasure/documents.ts'
import { beginning } from '../../../storage/erasure/driver.ts'
import type { ErasureCalls } from '../../../storage/erasure/shard-erasures.ts'
import type { Shards } from '../../../storage/flush/shard-calls.ts'
import { isMirror } from '../../../storage/journal/links.ts'
import { obstacleTo } from '../../../storage/journal/obstacles.ts'
import { countOf, positionsOf, runsOf } from '../../../storage/parquet/positions.ts'
import { Serial } from '../../../storage/tasks/serial.ts'
import type { Offset, TopicId, Uuid } from '../../../storage/types.ts'
import { endsAtSource } from '../admin/promotion.ts'
import { hasDiverged } from '../halted-mirrors.ts'
import { topicsOfLink } from '../mirror-changes.ts'
import type { LinkedTopic } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import { FollowErasures } from './follow-erasures.ts'

type Erasure = DecodedResponseOf<typeof FollowErasures>['erasures'][number]

/** Pause between rounds. Each round makes the source list the erasures in its store. */
const ROUND_MS = 30_000
/** The link starts no erasure while this many are running, which leaves capacity for the erasures that users request here. */
const RUNNING_MAX = 50
/** Enough for a mirror that keeps up, and less than a forced promotion waits for a round. */
const CATCH_UP_MS = 2000
const GAP =
  'Records that had left the source before its erasure, and that this mirror may still have. Erase them here, with the key or the condition.'

export class ErasureSync {
  /** Why the last round has failed. */
  problem: string | null = null
  readonly #context: LinkContext
  readonly #rounds = new Serial()

  constructor(context: LinkContext) {
    this.#context = context
    context.scope.spawn(async () => {
      while (await context.scope.sleep(ROUND_MS)) await this.sync()
    })
  }

  /** Runs a round that begins after this call. Never rejects. */
  sync(): Promise<void> {
    const { scope, log } = this.#context
    return this.#rounds.run(async () => {
      try {
        await this.#round()
        this.problem = null
      } catch (error) {
        if (scope.isClosed) return
        if (this.problem === null) log.warn({ err: error }, 'a link cannot repeat the erasures of its source, and tries again')
        // Only a SourceError is shown: the message of any other error may quote a record.
        const reason = error instanceof SourceError ? error.message : "see the first coordinator's log for the reason"
        this.problem = `the source's erasures are not being applied to the mirrors: ${reason}`
      }
    })
  }

  async #round(): Promise<void> {
    const { source, link, journal, engine } = this.#context
    if (link().paused || !source.offers(FollowErasures)) return
    const topics = topicsOfLink(journal.state, link().name).filter(one => isMirror(one) && one.mirror.sourceId !== undefined)
    const mirrors = new Map(topics.map(topic => [topic.mirror.sourceId!, topic]))
    const ended: Uuid[] = []
    let failure: unknown
    for (const erasure of await this.#ask(mirrors, [])) {
      const topic = mirrors.get(erasure.topicId)
      if (topic === undefined || journal.state.erasures.has(erasure.id)) continue
      if ((await readReceipt(engine.store, { topicId: topic.id, id: erasure.id })) !== null) ended.push(erasure.id)
      else await this.#begin(erasure, topic).catch((error: unknown) => (failure ??= error))
    }
    if (ended.length > 0) await this.#ask(mirrors, ended)
    if (failure !== undefined) throw failure
  }

  /** Reports the `ended` erasures to the source, and returns the ones to repeat. Rejects with SourceError. */
  async #ask(topics: ReadonlyMap<TopicId, LinkedTopic>, ended: readonly Uuid[]): Promise<readonly Erasure[]> {
    const { source, link, journal, engine, env } = this.#context
    const mirrors = Array.from(topics, ([topicId, { createdMs }]) => ({ topicId, ageMs: Math.ceil(env.clock.now() - createdMs) }))
    const request = { clusterId: engine.clusterId, link: link().name, mirrors, running: [...journal.state.erasures.keys()], ended }
    const { errorCode, erasures } = await source.ask(FollowErasures, [0, 0], request)
    if (errorCode !== KafkaError.NONE) throw new SourceError(refusalText(errorCode, 'READ', 'its erasures'))
    return erasures
  }

  /** Flushes a mirror. Returns by partition the offset below which its table has all records. */
  async #flush({ id, partitions }: LinkedTopic): Promise<Offset[]> {
    const shards: Shards<ErasureCalls> = this.#context.engine.shardNetwork.of({ id: null, topicId: id })
    const flushes = (await Promise.all(shards.ids.map(shardId => shards.call(shardId, 'flushForErasure', null)))).flat()
    const ends = Array.from({ length: partitions }, () => 0)
    for (const [partition, , flushed] of flushes) ends[partition] = flushed
    return ends
  }

  /** Whether the table of a mirror has all that its source has now, at the latest after `CATCH_UP_MS`. Rejects with SourceError. */
  async #catchesUp(topic: LinkedTopic, ends: readonly Offset[]): Promise<boolean> {
    const { source, scope } = this.#context
    if (topic.mirror.state === 'stopped') return false
    const wanted = (await endsAtSource(source, [topic])).get(topic.id)!
    const reach = (own: readonly Offset[]): boolean => wanted.every((end, partition) => end <= (own[partition] ?? 0))
    return reach(ends) || ((await scope.sleep(CATCH_UP_MS)) && reach(await this.#flush(topic)))
  }

  /** Begins to repeat an erasure in a mirror. Does nothing if it has to wait for a later round. */
  async #begin({ id, condition, positions: listed }: Erasure, topic: LinkedTopic): Promise<void> {
    const { engine, journal, env, scope, log, link } = this.#context
    // In a mirror that has diverged, the source's offsets may refer to other records.
    if (hasDiverged(topic.mirror) || journal.state.erasures.size >= RUNNING_MAX) return
    const ends = await this.#flush(topic)
    const runs = [...runsOf(new Map(listed.map(({ partition, bounds }) => [partition, bounds])))]
    // Wait until these offsets are flushed here: a fetch from before the erasure may still deliver their records, and erasing beyond the
    // end would hit new records after a forced promotion.
    if (topic.mirror.state !== 'stopped' && runs.some(({ partition, last }) => last >= (ends[partition] ?? 0))) return
    const choice = earlierChoices.find(one => one === condition)
    // In a mirror that is behind, an erased record can be the newest of its key although the source has a later one, so only the listed
    // records are erased. To wait for the lag instead would leave them all if the source is lost meanwhile.
    const earlier = choice === 'erase' && !(await this.#catchesUp(topic, ends)) ? undefined : choice
    const copied = runs.map(run => ({ ...run, last: Math.min(run.last, (ends[run.partition] ?? 0) - 1) }))
    const positions = positionsOf(copied.filter(({ first, last }) => first <= last))
    const [name, principal, records] = [{ id, topicId: topic.id }, `Link:${link().name}`, countOf(positions)]
    await writeOrder(engine.store, {
      ...name,
      topic: topic.name,
      requestedMs: Math.floor(env.clock.now()),
      requestedBy: principal,
      condition: condition === 'key' ? 'key' : 'where',
      earlier,
      records,
      warnings: 0,
      clusterId: engine.clusterId,
      ends,
      positions,
      searches: [],
      gaps: [GAP],
    })
    const outcome = await journal.append(state => (obstacleTo('erase', topic, state) === null ? beginning(name) : []), {
      signal: scope.signal,
    })
    if (outcome.kind === 'appended' && outcome.changes.length > 0)
      log.info({ topic: topic.name, id, principal, condition, records }, 'erasure begun')
  }
}
