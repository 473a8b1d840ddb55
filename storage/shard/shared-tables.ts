/**
 * The calls with which the shards of a split topic get their table. Only the first shard creates it, moves it to a free folder, or begins a
 * new log for it if the old one is gone, so that this happens once. A new log begins with the *remains*: what all shards together still
 * know of the table (`delta/shard-remains.ts`).
 */
import type { AppendedCalls } from '../appended/types.ts'
import type { Remains } from '../delta/lost-log.ts'
import type { LogPosition, ShardRemains } from '../delta/shard-remains.ts'
import type { CurrentCalls } from './accept-flaws.ts'
import type { ErasureCalls } from '../erasure/shard-erasures.ts'
import type { JointCalls } from '../flush/joint-commits.ts'
import type { ReadCalls } from '../flush/read-flushes.ts'
import type { RoundCalls } from '../flush/rounds.ts'
import type { Handlers, Shards } from '../flush/shard-calls.ts'
import type { RepairedShard } from './repair/repaired-shard.ts'

export interface TableCalls {
  /** To the first shard: answers when the table is in the store. */
  provideTable(args: null): null
  /** Whether the shard has records in the table. */
  hasFlushed(args: null): boolean
  leaveLog(args: null): LogPosition | null
  addRemains(args: { readonly taken: Remains | null }): Remains
}

export type ShardCalls = RoundCalls & JointCalls & AppendedCalls & TableCalls & ReadCalls & ErasureCalls & CurrentCalls

export function tableHandlers(shard: RepairedShard): Handlers<TableCalls> {
  return {
    provideTable: async () => {
      await (shard.table.isLoaded ? shard.table.load() : shard.ensureTable())
      return null
    },
    hasFlushed: async () => shard.hasFlushed,
    leaveLog: () => shard.table.remains.leaveLog(),
    addRemains: ({ taken }) => shard.table.remains.addRemains(taken),
  }
}

/** Returns, for each shard but the first, the calls that end its commits to the old log and collect its remains. */
export function otherRemains(shards: Shards<TableCalls>): ShardRemains[] {
  return shards.ids.slice(1).map(id => ({
    leaveLog: () => shards.call(id, 'leaveLog', null),
    addRemains: taken => shards.call(id, 'addRemains', { taken }),
  }))
}

/** Whether a shard after the first has records in the table. Throws StoreError. */
export async function haveOthersFlushed(shards: Shards<TableCalls>): Promise<boolean> {
  return (await Promise.all(shards.ids.slice(1).map(id => shards.call(id, 'hasFlushed', null)))).includes(true)
}
