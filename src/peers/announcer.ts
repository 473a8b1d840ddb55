/**
 * Makes the other brokers read the journal at once: after an administrator's change, so that it is in force everywhere when it is
 * acknowledged, and after this broker has changed a leader. The message is a Metadata request, because a broker always reads the journal
 * before it answers one from another broker.
 */
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { peersOf } from '../../storage/cluster/context.ts'
import type { Clock } from '../../storage/env.ts'
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { firstShardId } from '../../storage/journal/shards.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import type { Peers } from './peers.ts'
import type { Leaders } from '../cluster/leaders.ts'

export interface AnnouncerConfig {
  readonly peers: Pick<Peers, 'send'>
  readonly journal: Pick<Journal, 'state' | 'newestEntries' | 'watch'>
  readonly leaders: Leaders
  readonly clock: Clock
  readonly incarnation: Incarnation
  /** The time within which a broker reads the journal by itself. */
  readonly pollMs: number
}

/** A request that has not been sent yet. It resolves to whether the broker has answered. */
interface Announcement extends PromiseWithResolvers<boolean> {
  readonly topicIds: Set<TopicId>
}

const VERSION = 12

export class Announcer {
  readonly #deps: AnnouncerConfig
  readonly #next = new Map<Incarnation, Announcement>()
  readonly #busy = new Set<Incarnation>()
  #seenVersion: number

  constructor(deps: AnnouncerConfig) {
    this.#deps = deps
    this.#seenVersion = deps.journal.state.version
    deps.journal.watch(() => this.#tellOfLeaders())
  }

  /**
   * Resolves when all brokers have read the journal, and the leaders of the `created` topics have made their tables. If a broker cannot be
   * reached, resolves after `waitMs`. Never rejects.
   */
  async announce(created: readonly TopicRecord[], waitMs = this.#deps.pollMs): Promise<void> {
    const { leaders, clock, incarnation: own } = this.#deps
    const over = new AbortController()
    const polled = clock.sleep(waitMs, over.signal)
    const byLeader = Map.groupBy(created, ({ id }) => leaders.of(firstShardId(id))?.broker.incarnation)
    const others = leaders.brokers().filter(({ incarnation }) => incarnation !== own)
    const told = others.map(async ({ incarnation }) => (await this.#tell(incarnation, byLeader.get(incarnation) ?? [])) || polled)
    await Promise.race([Promise.all(told), polled])
    over.abort()
  }

  #tellOfLeaders(): void {
    const { journal, incarnation: own } = this.#deps
    const news = journal.newestEntries.filter(({ version }) => version > this.#seenVersion)
    this.#seenVersion = journal.state.version
    if (!news.some(({ entry }) => entry.changes.some(change => announcerOf(change) === own))) return
    for (const { incarnation, status } of peersOf(journal.state, own)) if (status === 'serving') void this.#tell(incarnation, [])
  }

  #tell(to: Incarnation, created: readonly TopicRecord[]): Promise<boolean> {
    const next = this.#next.getOrInsertComputed(to, () => ({ ...Promise.withResolvers<boolean>(), topicIds: new Set<TopicId>() }))
    for (const { id } of created) next.topicIds.add(id)
    if (!this.#busy.has(to)) void this.#sendAll(to)
    return next.promise
  }

  /** One request at a time; the changes that are made meanwhile share the next one. */
  async #sendAll(to: Incarnation): Promise<void> {
    const { peers, pollMs } = this.#deps
    this.#busy.add(to)
    for (let next = this.#next.get(to); next !== undefined; next = this.#next.get(to)) {
      this.#next.delete(to)
      const topics = Array.from(next.topicIds, topicId => ({ name: null, topicId }))
      next.resolve((await peers.send(to, Metadata, VERSION, { topics }, pollMs).catch(() => null)) !== null)
    }
    this.#busy.delete(to)
  }
}

/** Returns the writer of a change after which clients look for another leader; null for other changes. */
function announcerOf(change: JournalChange): Incarnation | null {
  if (change.type === 'bundles-moved' || change.type === 'bundles-resharded') return change.from
  if (change.type === 'incarnation-draining') return change.incarnation
  return change.type === 'incarnation-fenced' ? change.by : null
}
