/** Finds the rows of a derived topic that must be erased because of an erasure in its source. */
import { earlierRecords, settleKeys } from '../../../storage/erasure/deletes.ts'
import type { Earlier, ErasedKeys } from '../../../storage/erasure/documents.ts'
import { readFingerprints } from '../../../storage/erasure/fingerprints.ts'
import { nameOfRule } from '../../../storage/erasure/keyed-hashes.ts'
import { filesAt, searchKeys } from '../../../storage/erasure/search.ts'
import type { SearchDependencies } from '../../../storage/erasure/search.ts'
import { RUNS_MAX } from '../../../storage/erasure/selection.ts'
import { positionsOf, runsOf } from '../../../storage/parquet/positions.ts'
import type { Positions, Run } from '../../../storage/parquet/positions.ts'
import type { Offset, TopicId } from '../../../storage/types.ts'
import type { RunJob } from './evaluator.ts'
import { originHeader } from './origin.ts'
import type { Job } from '../job.ts'
import { inGroups, marked, runsIn } from '../position-sets.ts'
import { literal } from '../sql-text.ts'
import type { Table } from '../tables.ts'

export interface Wanted {
  /** The erased records, by the topic id that appears in the origin headers of the rows. */
  readonly sources: ReadonlyMap<TopicId, Positions>
  /**
   * Set if the rows have the same keys as their source records. It names the erasure that has the erased keys. Its `below` has, for each
   * partition of the topic `source`, the first offset that came after the erase request.
   */
  readonly keys: (ErasedKeys & { readonly source: TopicId }) | null
  /** `erase` takes only rows of `sources`. */
  readonly earlier: Earlier | undefined
}

export interface ErasedRows {
  readonly positions: Positions
  readonly revived?: Positions
  /** Whether there may be more rows than one erasure can hold, which is `RUNS_MAX` runs of consecutive offsets. */
  readonly isCut: boolean
  /** Whether tombstones were left out of `positions`, because they hide older rows that stay. */
  readonly keepsTombstones: boolean
  /** For each partition, the first row whose source record came after the erase request, if there is one. */
  readonly later: ReadonlyMap<number, Offset>
}

const ORIGIN = `string_split(list_filter("headers", lambda h: h['key'] = ${literal(originHeader)})[-1]['value']::VARCHAR, ':')`

/** Returns the rows that were made from records of `source`, each with its place (`p`, `o`) and that of its record (`sp`, `so`). */
export function originsIn(rows: string, source: TopicId): string {
  const origins = `SELECT "partition" AS p, "offset" AS o, ${ORIGIN} AS origin FROM ${rows}`
  return `(SELECT p, o, TRY_CAST(origin[2] AS BIGINT) AS sp, TRY_CAST(origin[3] AS BIGINT) AS so FROM (${origins}) WHERE origin[1] = ${literal(source)})`
}

/** Throws SqlError, and the errors of `searchKeys`. */
export async function erasedRows(
  run: RunJob,
  table: Table,
  { sources, keys, earlier, hasCurrentTable }: Wanted & { readonly hasCurrentTable: boolean },
  deps: SearchDependencies,
): Promise<ErasedRows> {
  const { state } = table
  if (state === null) return { positions: new Map(), isCut: false, keepsTombstones: false, later: new Map() }
  const keyed = keys === null ? new Map() : await withKeys(table, keys, deps)
  const later = new Map<number, Offset>()
  let runs: Run[] = []
  const add = (more: Iterable<Run>): void => void (runs = [...runsOf(positionsOf([...runs, ...more]))])
  const search = async (job: Job, files: Table['files'], source: TopicId, erased: Positions): Promise<void> => {
    const rows = originsIn(await job.mount({ ...table, files }), source)
    const isLater = keys?.source === source ? `so >= coalesce(list_value(${keys.below.join(', ')})[sp + 1], 0)` : 'false'
    const all = await marked(job, await marked(job, rows, 'erased', erased, ['sp', 'so']), 'keyed', keyed)
    add(await runsIn(job, `(FROM ${all} WHERE erased OR (keyed AND NOT ${isLater}))`))
    if (keys?.source !== source) return
    const firsts = await job.select(`SELECT p, min(o) FROM ${rows} WHERE ${isLater} AND o IS NOT NULL GROUP BY p`, RUNS_MAX)
    for (const [partition, first] of firsts.rows as [number, number][])
      later.set(partition, Math.min(first, later.get(partition) ?? Infinity))
  }
  for (const [source, erased] of sources)
    for (const files of erased.size === 0 && keys === null ? [] : inGroups(table.files)) {
      await run(job => search(job, files, source, erased))
      runs.length = Math.min(runs.length, RUNS_MAX)
    }
  const isOfSources = `${ORIGIN}[1] IN (${Array.from(sources.keys(), literal).join(', ')})`
  const hidden = earlier === 'erase' ? await earlierRecords(state, positionsOf(runs), 'all', deps) : new Map()
  for (const files of hidden.size === 0 ? [] : inGroups(filesAt(state, hidden)))
    await run(async job => {
      const rows = `(SELECT "partition" AS p, "offset" AS o FROM ${await job.mount({ ...table, files })} WHERE ${isOfSources})`
      add(await runsIn(job, `(FROM ${await marked(job, rows, 'hidden', hidden)} WHERE hidden)`))
    })
  // Runs beyond the limit are left to the next round. The first runs hold the older rows of a partition, so no tombstone is erased before
  // the rows that it hides.
  const { positions, spared, revived } = await settleKeys(
    state,
    positionsOf(runs.slice(0, RUNS_MAX)),
    { earlier: earlier === 'keep' ? earlier : undefined, hasCurrentTable },
    deps,
  )
  return { positions, revived, isCut: runs.length >= RUNS_MAX, keepsTombstones: spared > 0, later }
}

async function withKeys({ state }: Table, erasure: ErasedKeys, deps: SearchDependencies): Promise<Positions> {
  const found = await readFingerprints(deps.store, erasure)
  if (found === null || state === null) return new Map()
  const { runs } = await searchKeys(state, rule => ({ rule, secret: found.secret, fingerprints: found.keys[nameOfRule(rule)] }), deps)
  return positionsOf(runs)
}
