/** Finds the records of an erasure. This happens once, when it is requested, so that the condition need not be stored. */
import type { TableState } from '../delta/table-state.ts'
import type { Clock } from '../env.ts'
import type { Shards } from '../flush/shard-calls.ts'
import { identityOf } from '../current/debezium/database-keys.ts'
import type { KeyRule } from '../current/debezium/database-keys.ts'
import { ErasureRefusedError } from './failures.ts'
import type { WantedKeys } from './find-rows.ts'
import type { Run } from '../parquet/positions.ts'
import type { Offset } from '../types.ts'
import { searchKeys } from './search.ts'
import type { SearchDependencies } from './search.ts'

export interface ErasureFlush {
  /**
   * Flushes. Returns for each partition the high watermark at the time of the call, and the offset below which the table has all committed
   * records.
   */
  flushForErasure(args: null): readonly (readonly [partition: number, end: Offset, flushed: Offset])[]
}

/** Most runs of consecutive records in one erasure. Limited because the object that lists them is parsed in one turn of the event loop. */
export const RUNS_MAX = 200_000
/** A little longer than Kafka's clients let a transaction last by default. */
const FLUSH_WAIT_MS = 75_000

/**
 * Resolves when the table has all records that were acknowledged before the call, but for aborted ones. Returns the ends of the partitions at
 * the call. Throws ErasureRefusedError and StoreError.
 */
export async function flushAll(shards: Shards<ErasureFlush>, partitions: number, clock: Clock, signal: AbortSignal): Promise<Offset[]> {
  const untilMs = clock.monotonic() + FLUSH_WAIT_MS
  const flush = async () => (await Promise.all(shards.ids.map(id => shards.call(id, 'flushForErasure', null)))).flat()
  let positions = await flush()
  const ends = new Map(positions.map(([partition, end]) => [partition, end]))
  for (;;) {
    const [held] = positions.find(([partition, , flushed]) => flushed < (ends.get(partition) ?? 0)) ?? []
    if (held === undefined) return Array.from({ length: partitions }, (_, partition) => ends.get(partition) ?? 0)
    if (clock.monotonic() > untilMs)
      throw new ErasureRefusedError(
        `an open transaction keeps records of partition ${held} from being searched; try again when it has ended`,
      )
    await clock.sleep(500, signal)
    signal.throwIfAborted()
    positions = await flush()
  }
}

/**
 * Returns the records of a table that have one of the keys. `rule`: the key rule of its current-state table, if it has one. Throws
 * ErasureRefusedError, StoreError and FileGoneError.
 */
export async function findKeys(state: TableState, keys: readonly Uint8Array[], deps: SearchDependencies, rule?: KeyRule): Promise<Run[]> {
  const keysBy = (by: KeyRule): WantedKeys => ({ rule: by, identities: keys.map(key => identityOf(Buffer.from(key), by)) })
  const { runs, unplaced } = await searchKeys(state, keysBy, { ...deps, runsMax: RUNS_MAX }, rule)
  if (unplaced > 0) throw unplacedError()
  if (runs.length > RUNS_MAX) throw tooManyError()
  return runs
}

export function unplacedError(): ErasureRefusedError {
  return new ErasureRefusedError(
    'rows that another program has appended match, and have no offsets yet; try again when they have, or delete them with that program',
  )
}

export function tooManyError(): ErasureRefusedError {
  return new ErasureRefusedError(`one erasure takes at most ${RUNS_MAX} separate runs of records; divide it, for example by time`)
}
