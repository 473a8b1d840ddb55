/** Runs the journal's links on this broker (ADR 28). The code of links is loaded when the first one starts. */
import { KafkaError } from '../../protocol/errors.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { isMirror } from '../../storage/journal/links.ts'
import type { LinkRecord } from '../../storage/journal/links.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { TopicId } from '../../storage/types.ts'
import { bundleOfGroup } from '../topics/coordinator-placement.ts'
import { topicNameProblem } from '../topics/topic-names.ts'
import { MirrorEnds } from '../fetch/told-ends.ts'
import type { FetchTopic } from '../groups/offset-requests.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { SourceStart } from '../share/ports.ts'
import type { Forwarded, ProducedBatch } from './copy/forwarder.ts'
import { RefreshLinkedOffsets } from './group-calls.ts'
import { topicOfLog } from './mirror-changes.ts'
import type { LinkParts } from './parts.ts'
import type { LinkReport, SyncReport } from './reports.ts'
import type { LinkRuntime, RunningLink } from './running-link.ts'
import type { CreationRefusal } from './topic-guard.ts'
import { loadInSlices } from '../runtime/load-in-slices.ts'

/** How long to wait for the first coordinator to copy a group's offsets: a little longer than it waits for the source itself. */
const REFRESH_MS = 4000

export class Links {
  readonly #parts: LinkParts
  readonly #scope: Scope
  readonly #logLimiter: RateLimiter
  readonly #running = new Map<string, RunningLink>()
  #loading: Promise<void> | undefined
  #runtime: LinkRuntime | undefined
  #changed: PromiseWithResolvers<void> | undefined

  constructor(parts: LinkParts) {
    this.#parts = parts
    this.#logLimiter = new RateLimiter(parts.env.clock)
    this.#scope = new Scope(parts.env.clock)
  }

  start(): void {
    const { journal, engine } = this.#parts
    const ends = [journal.watch(() => this.#follow()), engine.bundles.watch(() => this.#follow())]
    this.#scope.defer(async () => ends.forEach(end => end()))
    this.#follow()
  }

  async close(): Promise<void> {
    await this.#scope.close()
  }

  /**
   * Forwards a batch for a mirror to the source, or refuses it. Batches of one connection keep the order of the calls. Returns null if the
   * topic is being promoted and `mayWait` is set: the caller then waits with `whenDecided`. The promise never rejects.
   */
  forward(produced: ProducedBatch, mayWait: boolean): Forwarded | Promise<Forwarded> | null {
    const { journal, engine } = this.#parts
    const topic = journal.state.topics.get(produced.topicId)
    const link = journal.state.links.get(topic?.mirror?.link ?? '')
    if (topic?.mirror?.state === 'promoting' && mayWait) return null
    if (topic !== undefined && isMirror(topic) && topic.mirror.state !== 'promoting' && link?.forward === false) {
      const errorMessage = `${topic.name} is a read-only mirror of the link ${link.name}: write to ${link.bootstrap}, or promote the topic`
      return { errorCode: KafkaError.POLICY_VIOLATION, errorMessage }
    }
    const running = this.#running.get(link?.name ?? '')
    if (running !== undefined) return running.forwarder.forward(produced)
    engine.refusedBatches.refused(produced.batch)
    return { errorCode: KafkaError.NOT_ENOUGH_REPLICAS, errorMessage: 'the link of the topic does not run on this broker yet' }
  }

  /**
   * Brings the end offsets that a mirror reports to clients (`toldEnds`) up to date with its source. Like `PartitionLog.refresh`, resolves
   * to false if they must not be reported.
   */
  async refreshEnds(log: PartitionLog): Promise<boolean> {
    const { journal, engine } = this.#parts
    // A read-only broker runs no links, and reports what is in the store.
    if (engine.isReadOnly) return MirrorEnds.of(log).settle(true)
    const name = topicOfLog(journal.state, log)?.mirror.link ?? ''
    return (await (this.#running.get(name) ?? (await this.#current(name)))?.ends.refresh(log)) ?? false
  }

  /** Returns a share group's position at the source. Called if the group has no state for this partition here. */
  async shareStart(groupId: string, log: PartitionLog): Promise<SourceStart> {
    const topic = topicOfLog(this.#parts.journal.state, log)
    if (topic === undefined) return 'none'
    return (await (await this.#current(topic.mirror.link))?.shareStarts.of(groupId, topic, log.partition)) ?? 'unknown'
  }

  /** Resolves when the promotion of a topic has ended or was given up, or after `timeoutMs`. */
  async whenDecided(topicId: TopicId, timeoutMs: number): Promise<void> {
    const { journal, engine, env } = this.#parts
    const untilMs = env.clock.monotonic() + timeoutMs
    while (journal.state.topics.get(topicId)?.mirror?.state === 'promoting' && env.clock.monotonic() < untilMs && !this.#scope.isClosed)
      await withTimeout(env.clock, Math.min(1000, untilMs - env.clock.monotonic()), (this.#changed ??= Promise.withResolvers()).promise)
    engine.syncTopics()
  }

  /**
   * Copies the newest offsets of a group for the mirrors among these partitions, so that a consumer that has just left the source continues
   * at its next record. Returns null if there are no links. The promise settles within a few seconds, and never rejects.
   */
  copyOffsets(groupId: string, topics: readonly FetchTopic[] | null): Promise<unknown> | null {
    if (this.#running.size === 0 || topics === null) return null
    const { leaders, peers, log, topics: known } = this.#parts
    if (!leaders.isElsewhere(internalBundle)) return this.copyOffsetsHere(groupId, topics)
    const linked = topics.filter(({ name, topicId }) => (known.byName(name) ?? known.byId(topicId))?.mirror !== undefined)
    if (linked.length === 0 || leaders.isElsewhere(bundleOfGroup(this.#parts, groupId))) return null
    return peers
      .sendOnForwardingConnection(leaders.coordinator!.broker.incarnation, RefreshLinkedOffsets, { groupId, topics: linked }, REFRESH_MS)
      .catch((error: unknown) => {
        const admitted = this.#logLimiter.admit('offsets')
        if (admitted !== null)
          log.warn({ group: groupId, reason: String(error), ...admitted }, 'a consumer may get older offsets than it has at the source')
      })
  }

  /** `copyOffsets` on the first coordinator. */
  copyOffsetsHere(groupId: string, topics: readonly FetchTopic[]): Promise<unknown> {
    return Promise.all(Array.from(this.#running.values(), link => link.copyOffsets(groupId, topics)))
  }

  /**
   * Resolves to a refusal if a client must not create this topic because the source of a link has it. Returns null at once if no source has
   * to be asked. The wait is limited.
   */
  refusalToCreate(topic: string): Promise<CreationRefusal | null> | null {
    const { journal, topics } = this.#parts
    if (journal.state.links.size === 0 || topics.byName(topic) !== null || topicNameProblem(topic) !== null) return null
    const answers = Array.from(journal.state.links.keys(), async name => await (await this.#current(name))?.guard.refusalOf(topic))
    return Promise.all(answers).then(all => all.find(one => one?.isMirrored) ?? all.find(one => one) ?? null)
  }

  /** Null if the link does not run here. */
  async report(name: string): Promise<LinkReport | null> {
    return (await this.#current(name))?.report() ?? null
  }

  /** On the first coordinator: compares topics, configs and groups with the source now. Null on other brokers. */
  async sync(name: string): Promise<SyncReport | null> {
    return (await (await this.#current(name))?.sync()) ?? null
  }

  async #current(name: string): Promise<RunningLink | undefined> {
    this.#follow()
    await this.#loading
    return this.#running.get(name)
  }

  #follow(): void {
    const { links } = this.#parts.journal.state
    if ((links.size === 0 && this.#running.size === 0) || this.#scope.isClosed || this.#parts.engine.isReadOnly) return
    this.#changed?.resolve()
    this.#changed = undefined
    if (this.#runtime === undefined) return void (this.#loading ??= this.#load())
    for (const [name, running] of this.#running) {
      if (hasSameSource(running.started, links.get(name))) continue
      running.close()
      this.#running.delete(name)
    }
    for (const link of links.values()) {
      if (!this.#running.has(link.name)) this.#running.set(link.name, this.#runtime.start(link, this.#scope.child()))
      this.#running.get(link.name)!.changed()
    }
  }

  async #load(): Promise<void> {
    await loadInSlices(this.#parts.env.clock, import.meta.url, './running-link.ts')
    const { LinkRuntime: Runtime } = await import('./running-link.ts')
    this.#runtime = new Runtime(this.#parts, this.#running)
    this.#follow()
  }
}

function hasSameSource(a: LinkRecord, b: LinkRecord | undefined): boolean {
  return a.createdMs === b?.createdMs && a.bootstrap === b.bootstrap && a.commandConfig === b.commandConfig
}
