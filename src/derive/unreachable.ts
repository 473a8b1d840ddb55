/** Finds, before an erasure begins, the descendants of its topic in which it may leave rows of the same person. */
import { isCompactedAhead, tableStartsOf } from '../../storage/current/losses.ts'
import type { Ancestry } from '../../storage/erasure/ancestry.ts'
import { missedBy } from '../../storage/erasure/derived-erasures.ts'
import { readOrder } from '../../storage/erasure/documents.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { positionsBetween, positionsOf, union } from '../../storage/parquet/positions.ts'
import type { Positions } from '../../storage/parquet/positions.ts'
import { storedOf } from '../sql/changes/apply.ts'
import { momentColumns, storedColumns } from '../sql/changes/columns.ts'
import { originsIn } from '../sql/derive/erased-rows.ts'
import { hasItsKeys } from '../sql/derive/plan.ts'
import type { Job } from '../sql/job.ts'
import { inGroups, marked, runsIn } from '../sql/position-sets.ts'
import { tableOf } from '../sql/tables.ts'
import type { Table } from '../sql/tables.ts'
import type { CallContext } from '../calls/call-context.ts'
import { inJob } from '../calls/queries.ts'
import { isCompacted } from './rules.ts'

export interface Unreachable {
  readonly topic: string
  /** What may stay, and what to do about it. */
  readonly problem: string
}

export class UnreachableRows {
  readonly #ancestry: Ancestry
  readonly #isExcepted: (topic: string) => boolean
  readonly #context: CallContext
  readonly #seen = new Set<string>()

  constructor(ancestry: Ancestry, isExcepted: (topic: string) => boolean, context: CallContext) {
    this.#ancestry = ancestry
    this.#isExcepted = isExcepted
    this.#context = context
  }

  /**
   * `byKey`: the erasure in `source` has the keys of its records. The descendants of a topic that is returned or excepted are left to the
   * erasure in that topic. Throws SqlError, and the errors of the store and of tables.
   */
  async below(source: TopicRecord, byKey: boolean): Promise<Unreachable[]> {
    const ancestry = this.#ancestry
    const orphans = ancestry.orphansOf(source.id)
    const found: Unreachable[] = []
    for (const topic of new Set([...orphans, ...ancestry.childrenOf(source.id)])) {
      const [{ name }, way] = [topic, `${source.id} ${topic.id} ${byKey}`]
      if (this.#isExcepted(name) || this.#seen.has(way)) continue
      this.#seen.add(way)
      const hasKeys = byKey && hasItsKeys(topic)
      const problem = ancestry.state.softDeletedTopics.has(topic.id)
        ? `${name} is deleted and kept. Purge it, or undelete it`
        : orphans.includes(topic)
          ? `${name} may have rows that came through a deleted topic. Erase in it first`
          : await this.#problemIn(topic, source, hasKeys)
      if (problem !== null) found.push({ topic: name, problem })
      else found.push(...(await this.below(topic, hasKeys && ancestry.sourcesFor(topic, source.id).length === topic.derivedFrom!.length)))
    }
    return found
  }

  async #problemIn(topic: TopicRecord, source: TopicRecord, hasKeys: boolean): Promise<string | null> {
    if (await this.#hasOutlivedRows(topic))
      return `The current-state table of ${topic.name} has rows whose records have left that topic. Erase in it first`
    if (hasKeys || !(await this.#hasLostOrigins(topic, source))) return null
    return `${topic.name} has rows whose records have left ${source.name}, so they cannot be selected there. Erase in it first`
  }

  async #hasOutlivedRows(topic: TopicRecord): Promise<boolean> {
    const current = await this.#context.parts.tables.reader.openCurrent(topic, true)?.readIfExists()
    const stored = current == null ? null : storedOf(current)
    if (stored === null) return false
    const table = await this.#tableOf(topic)
    const rows = { ...tableOf({ ...table, location: current!.location }, current!), fields: storedColumns, files: stored.files }
    const places = (mounted: string): string => `(SELECT ${momentColumns[0].name} AS sp, ${momentColumns[1].name} AS so FROM ${mounted})`
    // Compaction takes no record that still has a row.
    return await this.#hasOthers(rows, places, union([from(table, topic), ...(await this.#beingErasedIn(topic))]))
  }

  async #hasLostOrigins(topic: TopicRecord, source: TopicRecord): Promise<boolean> {
    const { state, lineage } = this.#ancestry
    const [clusterId, origins] = [state.clusterId!, this.#ancestry.sourcesFor(topic, source.id)]
    // In this order, so that the source has had the record of each row.
    const table = await this.#tableOf(topic)
    const missed = await missedBy(this.#context.parts.tables.store, topic, [source.id], this.#ancestry)
    const present = await this.#recordsOf(source)
    const positions = union([present, ...missed.map(order => order.positions), ...(await this.#beingErasedIn(source))])
    for (const topicId of origins) {
      const known = lineage.positionsIn({ clusterId, topicId }, { clusterId, topicId: source.id, positions }) ?? new Map()
      const isWhole =
        topicId === source.id && known.size === source.partitions && known.values().every(([first, end]) => first === 0 && end === END)
      if (!isWhole && (await this.#hasOthers(table, mounted => originsIn(mounted, topicId), known))) return true
    }
    return false
  }

  /** Returns the offsets from which no record has left a topic, or those of all its records if some may have left in between. */
  async #recordsOf(topic: TopicRecord): Promise<Positions> {
    const table = await this.#tableOf(topic)
    const { state } = table
    const hasHoles = state !== null && (state.editedAt + state.lostAt > 0 || isCompactedAhead(state, topic, () => 0))
    if (!hasHoles && !isCompacted(topic, this.#context.parts.broker.config)) return from(table, topic)
    const parts: Positions[] = []
    for (const files of inGroups(table.files)) {
      const search = async (job: Job) =>
        runsIn(job, `(SELECT "partition" AS p, "offset" AS o FROM ${await job.mount({ ...table, files })})`)
      parts.push(positionsOf(await inJob(this.#context, search)))
    }
    return union(parts)
  }

  /** Running erasures reach the rows of their records by themselves. */
  async #beingErasedIn({ id }: TopicRecord): Promise<Positions[]> {
    const { broker, tables } = this.#context.parts
    const running = [...broker.journal.state.erasures.values()].filter(({ topicId }) => topicId === id)
    return await Promise.all(running.map(async erasure => (await readOrder(tables.store, erasure)).positions))
  }

  /** Whether a row has a place outside `known`. `placesOf` returns the places in the columns `sp` and `so`. */
  async #hasOthers(table: Table, placesOf: (mounted: string) => string, known: Positions): Promise<boolean> {
    for (const files of inGroups(table.files)) {
      const search = async (job: Job) => {
        const rows = await marked(job, placesOf(await job.mount({ ...table, files })), 'known', known, ['sp', 'so'])
        return await job.select(`SELECT 1 FROM ${rows} WHERE NOT known LIMIT 1`, 1)
      }
      if ((await inJob(this.#context, search)).rowCount > 0) return true
    }
    return false
  }

  async #tableOf(topic: TopicRecord): Promise<Table> {
    const { parts, clock, signal } = this.#context
    const { reader, store, checkpoints } = parts.tables
    const fresh = await reader.open(topic, { flush: true, signal })
    return tableOf({ store, location: fresh.location, log: { checkpoints, clock } }, await fresh.readIfExists())
  }
}

const END = Number.MAX_SAFE_INTEGER

/** Returns all offsets from the first record of each partition on. */
function from({ state }: Table, topic: TopicRecord): Positions {
  const startOf = state === null ? () => 0 : tableStartsOf(state, topic)
  const starts = Array.from({ length: topic.partitions }, (_, partition) => startOf(partition))
  return positionsBetween(
    starts,
    starts.map(() => END),
  )
}
