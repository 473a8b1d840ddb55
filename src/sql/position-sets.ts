/**
 * Sets of record positions (partition and offset) in the searches of erasures. A search handles a table of any size, with one job for each
 * group of its files.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TableFile } from '../../storage/delta/table-file.ts'
import { RUNS_MAX } from '../../storage/erasure/selection.ts'
import { runsOf } from '../../storage/parquet/positions.ts'
import type { Positions, Run } from '../../storage/parquet/positions.ts'
import type { Job } from './job.ts'

/** A group of files, which one job searches, ends when it has this many bytes. */
const SEARCH_BYTES = 256 * 1024 * 1024

export function* inGroups(files: readonly TableFile[]): Generator<TableFile[]> {
  let [group, bytes]: [TableFile[], number] = [[], 0]
  for (const file of files) {
    group.push(file)
    if ((bytes += file.objectBytes) < SEARCH_BYTES) continue
    yield group
    ;[group, bytes] = [[], 0]
  }
  if (group.length > 0) yield group
}

/**
 * Returns the rows of a relation with one more column, `name`, which says whether `positions` contains the partition and offset in the two
 * columns `at`.
 */
export async function marked(job: Job, rows: string, name: string, positions: Positions, at = ['p', 'o']): Promise<string> {
  const runs = Array.from(runsOf(positions), ({ partition, first, last }) => `${partition},${first},${last}\n`)
  await writeFile(join(job.folder, `${name}.csv`), `p,a,b\n${runs.join('')}`)
  const set = `read_csv('${name}.csv', auto_detect = false, header = true, columns = {p: 'BIGINT', a: 'BIGINT', b: 'BIGINT'})`
  return `(SELECT r.*, coalesce(r.${at[1]} <= s.b, false) AS ${name} FROM ${rows} r ASOF LEFT JOIN ${set} s ON r.${at[0]} = s.p AND r.${at[1]} >= s.a)`
}

/** Returns the positions in the columns `p` and `o` as runs of consecutive offsets, at most `RUNS_MAX`. */
export async function runsIn(job: Job, rows: string): Promise<Run[]> {
  const numbered = `SELECT p, o, o - row_number() OVER (PARTITION BY p ORDER BY o) AS run FROM (SELECT DISTINCT p, o FROM ${rows} WHERE o IS NOT NULL)`
  const found = await job.select(`SELECT p, min(o), max(o) FROM (${numbered}) GROUP BY p, run`, RUNS_MAX)
  return (found.rows as [number, number, number][]).map(([partition, first, last]) => ({ partition, first, last }))
}
