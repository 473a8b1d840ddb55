/**
 * Flushes the transactions of split topics. A shard plans its flushes by itself as long as that passes no commit marker. Otherwise it asks the first
 * shard for a *round*, which ends in one commit for all shards (P4):
 *
 *   propose (ends) → report (markers) → a consistent cut (`cut.ts`) → stage (data files) → commit → finish
 *
 * Nothing about a round is stored. If it breaks off, the next one begins from what the table has; a late commit is a conflict or has a
 * consistent cut of its own.
 */
import { dataFileKey } from '../delta/snapshot.ts'
import type { Env } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ShardId } from '../types.ts'
import { fitsInto } from '../values/schema-growth.ts'
import { consistentCut, heldPartitions } from './cut.ts'
import type { Cut, Proposal, ShardReport, Stretches } from './cut.ts'
import { hasNames, jointChange } from './joint-commits.ts'
import type { Part } from './joint-commits.ts'
import type { Shards } from './shard-calls.ts'
import { commitWhileLed } from './table-position.ts'
import type { FlushedShard } from './table-position.ts'

/** Factor by which a stuck partition enlarges its proposal in the next attempt. */
const STRETCH = 4

export interface StagedPart extends Part {
  /** False if the part only moves table ends past records of transactions that the table still leaves out. */
  readonly isProgress: boolean
}

export interface RoundCalls {
  /** Sent to the first shard: runs a round, or waits for the running one. Returns whether the round has committed. */
  round(args: null): boolean
  /**
   * Returns the ends up to which the shard would flush. `scale` multiplies the limits of one commit. The cut is empty if the shard can
   * flush by itself.
   */
  propose(args: { readonly scale: number; readonly stretches: Stretches }): Proposal
  report(args: { readonly proposed: Cut }): ShardReport
  stage(args: { readonly commitId: string; readonly cut: Cut }): StagedPart
  /** The commit is in the table. A shard that misses this call finds that out with its next flush. */
  finish(args: null): null
}

export interface RoundsDependencies {
  readonly env: Env
  readonly store: ObjectStore
  readonly shardsOf: (shard: FlushedShard) => Shards<RoundCalls>
}

/** Runs one round on the first shard, `shard`. Returns whether the round has committed. Throws StoreError and DeltaError. */
export async function runRound(shard: FlushedShard, deps: RoundsDependencies): Promise<boolean> {
  const shards = deps.shardsOf(shard)
  const { ids } = shards
  await shard.ensureTable()
  const stretches = new Map<number, number>()
  for (let scale = 1; !shard.scope.isClosed;) {
    const proposals = await Promise.all(ids.map(id => shards.call(id, 'propose', { scale, stretches: [...stretches] })))
    const proposed = proposals.flatMap(({ cut }) => cut)
    if (proposed.length === 0) return false
    const reports = await Promise.all(ids.map((id, i) => shards.call(id, 'report', { proposed: proposals[i]!.cut })))
    // A leader that was replaced does not know the transactions that have written to its successor.
    if (!(await shards.areCurrent())) throw new StoreError('unavailable', 'a shard of the topic has another leader')
    const ends = consistentCut(proposed, reports)
    const held = heldPartitions(proposed, reports)
    const limited = proposals.flatMap(proposal => proposal.limited).filter(([partition]) => !held.has(partition))
    // Transactions whose markers are ordered differently in two partitions may block each other within the limits. Progress in other
    // partitions would hide that, so each partition is checked.
    const stuck = limited.filter(([partition, start]) => ends.get(partition) === start)
    for (const [partition] of stuck) stretches.set(partition, STRETCH * (stretches.get(partition) ?? 1))
    if (stuck.length > 0) continue
    const cuts = new Map(ids.map((id, i) => [id, proposals[i]!.cut.map(([partition]) => [partition, ends.get(partition)!] as const)]))
    if (await flush(shard, shards, new Map([...cuts].filter(([, cut]) => cut.length > 0)), deps)) return true
    if (limited.length === 0) break
    scale *= 2
  }
  return false
}

/** Returns false if the cuts add nothing to the table. */
async function flush(
  shard: FlushedShard,
  shards: Shards<RoundCalls>,
  cuts: ReadonlyMap<ShardId, Cut>,
  { env, store }: RoundsDependencies,
): Promise<boolean> {
  const commitId = env.uuid()
  const results = await Promise.allSettled(Array.from(cuts, ([id, cut]) => shards.call(id, 'stage', { commitId, cut })))
  const parts = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
  const failure = results.find(result => result.status === 'rejected')
  if (failure !== undefined) return await giveUp(shard, store, parts, failure.reason)
  if (!parts.some(({ isProgress }) => isProgress)) return false
  const joint = jointChange(commitId, parts)
  // Shards have found a new column with different types, or have chosen different names. Commit only one choice for the next round.
  const isMixed = parts.some(part => !hasNames(part, joint) || (part.columns !== undefined && !fitsInto(joint.columns!, part.columns)))
  const change = isMixed ? { ...joint, commitId: env.uuid(), adds: [], txns: [] } : joint
  const outcome = await commitWhileLed(shard, env, change)
  if (isMixed || outcome.kind !== 'committed') {
    const reason = outcome.kind === 'suspended' ? outcome.reason : outcome.kind === 'conflict' ? outcome.detail : 'the table has changed'
    // After `already-applied`, the commit in the table may be our own, so its files must not be deleted.
    return await giveUp(shard, store, outcome.kind === 'already-applied' ? [] : parts, new StoreError('unavailable', reason))
  }
  shard.committed([])
  await Promise.allSettled(Array.from(cuts.keys(), id => shards.call(id, 'finish', null)))
  return true
}

/** Deletes the files of parts that are not committed and never will be. */
async function giveUp({ table }: FlushedShard, store: ObjectStore, parts: readonly StagedPart[], error: unknown): Promise<never> {
  const keys = parts.flatMap(({ adds }) => adds.flatMap(add => dataFileKey(table.location, add) ?? []))
  if (keys.length > 0) await store.delete(keys)
  throw error
}
