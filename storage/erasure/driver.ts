/**
 * Runs on the coordinator and takes each erasure in the journal through its steps (ADR 27). It holds no state that a successor needs: the
 * journal records the current step, and each step can be repeated.
 */
import { OUTDATED_MS, REPLACEABLE_MS } from '../delta/recent-commits.ts'
import type { Env } from '../env.ts'
import type { Shards } from '../flush/shard-calls.ts'
import type { JournalChange } from '../journal/entries.ts'
import type { ErasureProgress, RunningErasure } from '../journal/erasures.ts'
import type { Journal } from '../journal/journal.ts'
import { storedTopic } from '../journal/soft-deleted-topics.ts'
import { firstShardId, possibleShardIds } from '../journal/shards.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { parcelPrefix, quarantinePrefix } from '../paths.ts'
import type { ShardId, TopicId, Uuid } from '../types.ts'
import { factsOf, readOrder, writeReceipt } from './documents.ts'
import type { ErasureName, ErasureOrder, ErasureReceipt } from './documents.ts'
import { withoutRecords } from './failures.ts'
import { OMITTED_GAP } from './fingerprints.ts'
import { deleteAll } from './history.ts'
import type { ErasureCalls, KeptOrphans } from './shard-erasures.ts'
import type { Duties, Duty, Rest } from '../tasks/duties.ts'
import type { Scope } from '../tasks/scope.ts'

export type Followed = Required<Pick<ErasureReceipt, 'derived' | 'notReached' | 'named'>>

export interface ErasureDriverParts {
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
  readonly brokerId: number
  readonly duties: Duties
  readonly shardsOf: (topicId: TopicId) => Shards<ErasureCalls>
  /** Removes the leftovers of ended processes: unfinished files begun before `beforeMs`, and writes that landed late. */
  readonly removeUnfinished: (beforeMs: number) => Promise<void>
  /** What the receipt says about copies that the erasure cannot delete. Throws StoreError. */
  readonly copiesElsewhere: (order: ErasureOrder, endedMs: number) => Promise<Pick<ErasureReceipt, 'notReached' | 'lastByte'>>
  /** Propagates an erasure whose records are no longer served to derived topics and views. Returns null until their rows are erased too. */
  readonly follow?: (erasure: ErasureName, signal: AbortSignal) => Promise<Followed | null>
  /**
   * For a restored derived topic: finds its rows that came from erased source records (the order's `origins`), and stores the result. The
   * order's topic is flushed and is not being served.
   */
  readonly findOrigins?: (order: ErasureOrder, signal: AbortSignal) => Promise<void>
  readonly ended: (receipt: ErasureReceipt) => void
  readonly heldUp: (erasure: RunningErasure, error: unknown) => void
}

const CHECK_MS = 1000
/** Failures in a row after which the journal says that an erasure is held up. A move of its topic causes a few. */
const FAILURES_NOTED = 4

/** Adds a duty for each running erasure, until the scope is cancelled. Makes no store request while there is no erasure. */
export function driveErasures(parts: ErasureDriverParts, scope: Scope): void {
  const driven = new Map<Uuid, Scope>()
  const check = (): void => {
    const { erasures } = parts.journal.state
    for (const [id, owner] of driven) if (!erasures.has(id) && driven.delete(id)) owner.cancel()
    for (const id of erasures.keys()) {
      if (driven.has(id)) continue
      driven.set(id, scope.child())
      parts.duties.add(dutyOf(parts, id), driven.get(id)!)
    }
  }
  const unwatch = parts.journal.watch(check)
  scope.defer(async () => unwatch())
  check()
}

function dutyOf(parts: ErasureDriverParts, id: Uuid): Duty {
  let drive: Drive
  return {
    kind: 'erasure',
    subject: id,
    begin(term) {
      drive = new Drive(parts, id, term.signal)
      return () => drive.advance()
    },
    failed: (error, failures) => drive.failed(error, failures),
  }
}

/** The journal changes that begin an erasure whose *order*, the object that says which records to erase, is in the store. */
export function beginning({ id, topicId }: ErasureName): JournalChange[] {
  return [{ type: 'erasure-begun', id, topicId }]
}

/** The keys of the damaged batches of a topic, and of the damaged segments, whose topics are unknown. Throws StoreError. */
export async function quarantinedKeys(store: ObjectStore, shardIds: readonly ShardId[]): Promise<string[]> {
  const keys: string[] = []
  for (const folder of [...shardIds, 'lanes'])
    for await (const page of listPages(store, `${quarantinePrefix}${folder}/`)) keys.push(...page.map(({ key }) => key))
  return keys
}

class Drive {
  readonly #parts: ErasureDriverParts
  readonly #id: Uuid
  readonly #signal: AbortSignal
  #shardIds: readonly ShardId[] = []
  #isFlushed = false
  #followed: Followed | null = null
  #reported: string | null = null
  /** The monotonic time at which the step that began at `stepMs` was first seen. */
  #seen = { stepMs: NaN, atMs: 0 }

  constructor(parts: ErasureDriverParts, id: Uuid, signal: AbortSignal) {
    this.#parts = parts
    this.#id = id
    this.#signal = signal
  }

  async advance(): Promise<Rest> {
    const erasure = this.#parts.journal.state.erasures.get(this.#id)
    if (erasure === undefined) return 'done'
    if (await this.#step(erasure)) return { restMs: 0 }
    if (erasure.waitsFor !== undefined) await this.#advance(erasure, progressOf(erasure))
    return { restMs: CHECK_MS, waitsFor: `the end of the step "${erasure.step}"` }
  }

  /** Returns a generic reason that is safe to publish. The journal is never erased, so the error itself goes only to the log. */
  async failed(thrown: unknown, failures: number): Promise<string> {
    const error = withoutRecords(thrown)
    const { journal, brokerId, heldUp } = this.#parts
    const waitsFor = `the step fails; the log of broker ${brokerId} has the reason`
    const erasure = journal.state.erasures.get(this.#id)
    if (erasure === undefined || failures < FAILURES_NOTED) return 'the step has failed, and is tried again'
    const isNoted = waitsFor === erasure.waitsFor
    if (!isNoted || String(error) !== this.#reported) heldUp(erasure, error)
    this.#reported = String(error)
    if (!isNoted) await this.#advance(erasure, { ...progressOf(erasure), waitsFor }).catch((cause: unknown) => heldUp(erasure, cause))
    return waitsFor
  }

  /** The clock that has dated the step may have been ahead, so the time for which it was watched counts too. */
  #ageOfStep({ stepMs }: RunningErasure): number {
    const { clock } = this.#parts.env
    if (this.#seen.stepMs !== stepMs) this.#seen = { stepMs, atMs: clock.monotonic() }
    return Math.max(clock.now() - stepMs, clock.monotonic() - this.#seen.atMs)
  }

  /** Returns whether the next step can follow at once. */
  async #step(erasure: RunningErasure): Promise<boolean> {
    const { journal, shardsOf } = this.#parts
    const { id, topicId, step, tableVersion, currentVersion = 0 } = erasure
    const topic = storedTopic(journal.state, topicId) ?? journal.state.deletedTopics.get(topicId)
    this.#shardIds = topic === undefined ? this.#shardIds : possibleShardIds(topic)
    // The purge of a topic deletes its table, but not its records in the lanes.
    if (journal.state.deletedTopics.has(topicId)) return false
    const { follow = () => ({ derived: [], notReached: [], named: [] }) } = this.#parts
    this.#followed = step === 'rows' ? null : await follow(erasure, this.#signal)
    if (step === 'lanes' && this.#followed === null) return false
    if (step === 'lanes' && erasure.lanes.some(incarnation => journal.state.incarnations.has(incarnation))) return false
    if (topic === undefined)
      return await (step === 'lanes'
        ? this.#end(erasure, { foreignFiles: 0, unreadableFiles: 0 })
        : this.#advance(erasure, { step: 'lanes' }))
    if (step === 'history' && this.#ageOfStep(erasure) < REPLACEABLE_MS) return false
    const shards = shardsOf(topicId)
    const first = firstShardId(topicId)
    const forgetRows = (): Promise<unknown> => Promise.all(shards.ids.map(shardId => shards.call(shardId, 'forgetRows', null)))
    if (erasure.withholds === true && !(this.#isFlushed ||= await this.#flushRestored(erasure, shards))) return false
    // Rows are erased again in the last step: another program, or the repair of a deleted file, may have brought some back.
    const rows = step === 'history' ? 'clean' : await shards.call(first, 'eraseRows', { id })
    if (rows === 'more') return true
    if (rows === 'found') return await forgetRows().then(() => step === 'rows' || this.#advance(erasure, { step: 'rows' }))
    if (step === 'rows' || tableVersion === undefined) {
      await forgetRows()
      return await this.#advance(erasure, { step: 'history', ...(await shards.call(first, 'markErased', null)) })
    }
    const marks = { tableVersion, currentVersion }
    const isOld = this.#ageOfStep(erasure) >= OUTDATED_MS
    const erased = await shards.call(first, 'eraseHistory', { id, isOld, ...marks })
    if (erased === null) return false
    await forgetRows()
    return await (step === 'history' ? this.#advance(erasure, { step: 'lanes', ...marks }) : this.#end(erasure, erased))
  }

  /**
   * Flushes the records that a restore put into a lane because the table lacked them. Returns whether the order's rows can now be erased
   * from the table.
   */
  async #flushRestored(erasure: RunningErasure, shards: Shards<ErasureCalls>): Promise<boolean> {
    const order = await readOrder(this.#parts.store, erasure)
    const positions = await Promise.all(shards.ids.map(shardId => shards.call(shardId, 'flushForErasure', null)))
    if (positions.flat().some(([partition, , flushed]) => flushed < (order.ends[partition] ?? 0))) return false
    if (order.origins !== undefined) await this.#parts.findOrigins?.(order, this.#signal)
    return true
  }

  async #end(erasure: RunningErasure, { foreignFiles, unreadableFiles }: KeptOrphans): Promise<true> {
    const { store, env, journal, removeUnfinished, copiesElsewhere, ended } = this.#parts
    await deleteAll(store, await quarantinedKeys(store, this.#shardIds.length > 0 ? this.#shardIds : [firstShardId(erasure.topicId)]))
    for await (const page of listPages(store, parcelPrefix))
      await deleteAll(
        store,
        page.flatMap(({ key, modifiedMs }) => (modifiedMs < erasure.stepMs ? [key] : [])),
      )
    await removeUnfinished(env.clock.now() - CHECK_MS)
    const order = await readOrder(store, erasure)
    const endedMs = Math.floor(env.clock.now())
    const copies = await copiesElsewhere(order, endedMs)
    const { derived, named, notReached: ofDerived } = this.#followed!
    const notReached = [...new Set([...(order.gaps ?? []), ...copies.notReached, ...ofDerived])]
    if (order.fingerprints === 'omitted') notReached.push(OMITTED_GAP)
    if (foreignFiles > 0)
      notReached.push(`Files in the folder of the table that other programs have written and not committed: ${foreignFiles}.`)
    if (unreadableFiles > 0)
      notReached.push(
        `Uncommitted files in the folder of the table that are damaged or incomplete and could not be searched: ${unreadableFiles}.`,
      )
    const receipt = {
      ...factsOf(order),
      endedMs,
      ...copies,
      notReached,
      ...(derived.length > 0 && { derived }),
      ...(named.length > 0 && { named }),
    }
    await writeReceipt(store, receipt)
    await journal.append(() => [{ type: 'erasure-ended', id: erasure.id, stepVersion: erasure.stepVersion }], { signal: this.#signal })
    if (!journal.state.erasures.has(erasure.id)) ended(receipt)
    return true
  }

  async #advance({ id, stepVersion }: RunningErasure, progress: ErasureProgress): Promise<true> {
    await this.#parts.journal.append(() => [{ type: 'erasure-advanced', id, stepVersion, ...progress }], { signal: this.#signal })
    return true
  }
}

/** The progress of an erasure, without `waitsFor`. */
function progressOf(erasure: RunningErasure): ErasureProgress {
  const { id: _id, topicId: _topicId, stepVersion: _version, stepMs: _ms, lanes: _lanes, waitsFor: _reason, ...progress } = erasure
  return progress
}
