/**
 * Puts the flushes of all shards of a topic into one commit, so that the number of commits does not grow with the shards (ADR 13). Each
 * shard writes its own files, and sends its *part* to the first shard. The first shard asks the others to flush too, and commits the parts
 * that arrive in time.
 *
 * A part is valid by itself, and its `txn` actions ensure that it is applied only once. So a shard that gets no answer commits its part
 * alone.
 */
import type { TableChange } from '../delta/change.ts'
import type { Env } from '../env.ts'
import { firstShardId } from '../journal/shards.ts'
import { StoreError } from '../objects/object-store.ts'
import { allEnded } from '../tasks/all-ended.ts'
import type { Slots } from '../tasks/slots.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { ShardId } from '../types.ts'
import { fitsInto, joinedFields } from '../values/schema-growth.ts'
import type { ValueField } from '../values/schema-growth.ts'
import { namesOfAdd } from '../record-names.ts'
import type { Shards } from './shard-calls.ts'
import { commitWhileLed } from './table-position.ts'
import type { FlushedShard } from './table-position.ts'

/** A shard's share of a joint commit. Its files are in the store. */
export type Part = Pick<TableChange, 'adds' | 'txns' | 'columns'>

export interface JointCalls {
  /** Sent to the first shard. Returns the id of the commit that contains the part, or null if no commit does or ever will. */
  commitPart(args: { readonly shardId: ShardId; readonly part: Part }): string | null
  /** Begins the next flush if it is due soon. Returns whether a part is to be expected. */
  flushAlong(args: null): boolean
}

export interface JointDependencies {
  readonly env: Env
  readonly slots: Slots
  readonly shardsOf: (shard: FlushedShard) => Shards<JointCalls>
}

/** The table version that contains a part; `alone` if no joint commit will contain it; `unknown` if one may, so its files must be kept. */
export type PartOutcome = number | 'alone' | 'unknown'

interface Waiting {
  readonly shardId: ShardId
  readonly part: Part
  readonly outcome: PromiseWithResolvers<string | null>
}

/** How long a commit waits for the parts of other shards. Later parts go into the next commit. */
const GATHER_MS = 500
/** How long a shard waits for the commit of its part. */
const ANSWER_MS = 2000
/** How long a shard commits alone after it got no answer. */
const ALONE_MS = 5000

export class JointCommits {
  readonly #shard: FlushedShard
  readonly #deps: JointDependencies
  #aloneUntilMs = -Infinity
  /** The parts for the next commit, at the first shard. */
  #waiting: Waiting[] = []
  #arrived: ((shardId: ShardId) => void) | null = null
  #isCommitting = false

  constructor(shard: FlushedShard, deps: JointDependencies) {
    this.#shard = shard
    this.#deps = deps
  }

  /** Asks the first shard to commit this shard's part. The caller must hold a flush slot. Throws StoreError and DeltaError. */
  async handIn({ adds, txns, columns }: Part): Promise<PartOutcome> {
    const { id, topicId, table, scope, isSplit } = this.#shard
    const { env, slots, shardsOf } = this.#deps
    if (!isSplit || env.clock.monotonic() < this.#aloneUntilMs || shardsOf(this.#shard).ids.length < 2) return 'alone'
    // As before every commit: redo our recent commits that another writer has replaced, and make copies of the earlier commits durable in
    // the lane.
    const isReady = await allEnded([table.checkRecentCommits(), table.keepCopies()]).catch(unavailable)
    if (isReady === undefined || scope.isClosed) return 'alone'
    const call = shardsOf(this.#shard).call(firstShardId(topicId), 'commitPart', {
      shardId: id,
      part: { adds, txns, ...(columns && { columns }) },
    })
    const commitId = await slots.lend(withTimeout(env.clock, ANSWER_MS, call.catch(unavailable), scope.signal))
    if (commitId === null) return 'alone'
    if (commitId === undefined) this.#aloneUntilMs = env.clock.monotonic() + ALONE_MS
    else await table.poll().catch(unavailable)
    return (commitId === undefined ? null : table.claim(commitId)) ?? 'unknown'
  }

  /**
   * Runs at the first shard: queues a part for the next joint commit. Resolves to the id of that commit, or to null if no commit will
   * contain the part.
   */
  take(shardId: ShardId, part: Part): Promise<string | null> {
    const outcome = Promise.withResolvers<string | null>()
    this.#waiting.push({ shardId, part, outcome })
    this.#arrived?.(shardId)
    if (!this.#isCommitting) void this.#commitAll()
    return outcome.promise
  }

  /** Never rejects: the callers of `take` get the errors. */
  async #commitAll(): Promise<void> {
    this.#isCommitting = true
    while (this.#waiting.length > 0) {
      const gathered = this.#gather()
      await Promise.allSettled([gathered])
      const batch = this.#waiting.splice(0)
      await gathered
        .then(() => this.#commit(batch))
        .catch((error: unknown) => {
          for (const { outcome } of batch) outcome.reject(error)
        })
    }
    this.#isCommitting = false
  }

  async #gather(): Promise<void> {
    const { env, shardsOf } = this.#deps
    const shards = shardsOf(this.#shard)
    const missing = new Set(shards.ids)
    for (const { shardId } of this.#waiting) missing.delete(shardId)
    if (missing.size === 0) return
    const all = Promise.withResolvers<void>()
    const done = (id: ShardId): void => void (missing.delete(id) && missing.size === 0 && all.resolve())
    this.#arrived = done
    const ask = async (id: ShardId): Promise<void> => {
      if ((await shards.call(id, 'flushAlong', null).catch(unavailable)) !== true) done(id)
    }
    for (const id of missing) ask(id).catch(all.reject)
    await withTimeout(env.clock, GATHER_MS, all.promise, this.#shard.scope.signal)
  }

  async #commit(batch: readonly Waiting[]): Promise<void> {
    const shard = this.#shard
    const { env } = this.#deps
    const taken = compatible(batch)
    const change = jointChange(
      env.uuid(),
      taken.map(({ part }) => part),
    )
    await shard.ensureTable()
    const { kind } = await commitWhileLed(shard, env, change)
    // The earlier commit that has applied these `txn` actions may be this very one. Null would wrongly promise that no commit has the
    // parts, so fail instead.
    if (kind === 'already-applied') throw new StoreError('unavailable', 'the table has changed')
    for (const one of batch) one.outcome.resolve(kind === 'committed' && taken.includes(one) ? change.commitId : null)
  }
}

/** The columns of the result fit all parts, unless these have a new column with different types. */
export function jointChange(commitId: string, parts: readonly Part[]): TableChange {
  const typed = parts.flatMap(({ columns }) => (columns === undefined ? [] : [columns]))
  return {
    commitId,
    operation: 'STREAMING UPDATE',
    adds: parts.flatMap(({ adds }) => adds),
    removes: [],
    txns: parts.flatMap(({ txns }) => txns),
    isJoint: true,
    ...namesIn(parts),
    ...(typed.length > 0 && { columns: typed.reduce<readonly ValueField[]>(joinedFields, []) }),
  }
}

/** The names of the first file. Shards may choose different ones for a table without rows. */
export function namesIn(parts: readonly Part[]): Pick<TableChange, 'names'> {
  const first = parts.find(({ adds }) => adds.length > 0)?.adds[0]
  return first === undefined ? {} : { names: namesOfAdd(first) }
}

export function hasNames({ adds }: Part, { names }: Pick<TableChange, 'names'>): boolean {
  return adds.every(add => namesOfAdd(add) === names)
}

/** Leaves out parts with the partitions of an earlier one, as from two leaders of a shard, and those with other types or names. */
function compatible(batch: readonly Waiting[]): Waiting[] {
  const appIds = new Set<string>()
  let known: readonly ValueField[] = []
  const names = namesIn(batch.map(({ part }) => part))
  return batch.filter(({ part }) => {
    const { txns, columns = [] } = part
    if (!hasNames(part, names)) return false
    const joined = joinedFields(known, columns)
    if (txns.some(({ appId }) => appIds.has(appId)) || !fitsInto(joined, columns) || !fitsInto(joined, known)) return false
    for (const { appId } of txns) appIds.add(appId)
    known = joined
    return true
  })
}

/** Swallows a StoreError: the shard continues without the others, and its own commit reports what is wrong with the store. */
function unavailable(error: unknown): undefined {
  if (error instanceof StoreError) return undefined
  throw error
}
