/** Finds missing or damaged entries in logs that are still readable, because a later checkpoint or snapshot covers those entries. */
import { parseChecked } from '../../storage/json/checked-json.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { parseCommit } from '../../storage/delta/actions.ts'
import { readInOrder } from '../../storage/delta/load.ts'
import { provingAbsence } from '../../storage/objects/absence.ts'
import { listPages } from '../../storage/objects/list-pages.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { digits20 } from '../../storage/paths.ts'
import type { Finding } from './finding.ts'

export interface NumberedLog {
  readonly id: string
  readonly subject: string
  readonly prefix: string
  readonly format: 'json' | 'delta'
  /** Set if the objects are snapshots, which exist only for some versions, so that gaps are normal. */
  readonly hasGaps?: boolean
  /** Returns the version below which entries may have been trimmed. */
  readonly floor?: () => Promise<number>
}

/**
 * Reports damaged entries, and gaps between entries. Entries missing at the start of a log are assumed to be trimmed. Throws StoreError.
 */
export async function checkEntries(store: ObjectStore, { id, subject, prefix, format, hasGaps, floor }: NumberedLog): Promise<Finding[]> {
  const keyOf = (version: number): string => `${prefix}${digits20(version)}.json`
  const versions: number[] = []
  for await (const page of listPages(store, prefix))
    for (const { key } of page)
      // Longer numbers are no versions: see `supersededKey`.
      if (/^0{4}\d{16}\.json$/.test(key.slice(prefix.length))) versions.push(Number.parseInt(key.slice(prefix.length), 10))
  const problems: string[] = []
  for await (const { key, bytes } of readInOrder(store, versions.map(keyOf)))
    if (bytes !== null && !isReadable(bytes, key, format)) problems.push(`${key} is damaged`)
  const lowest = (await floor?.()) ?? 0
  for (const [at, version] of hasGaps === true ? [] : versions.entries()) {
    const first = Math.max(lowest, (versions[at - 1] ?? version) + 1)
    // Confirms the gap first: the listing may have missed an entry that was written meanwhile, or a trim may have overtaken the listing.
    if (
      first >= version ||
      (await provingAbsence(store).head(keyOf(first))) !== null ||
      (await store.head(keyOf(versions[at - 1]!))) === null
    )
      continue
    problems.push(
      `${keyOf(first)} is missing${version - first > 1 ? `, along with the next ${version - first === 2 ? 'entry' : `${version - first - 1} entries`}` : ''}`,
    )
  }
  const cost =
    format === 'delta' ? 'but table versions before the next checkpoint cannot be read' : 'as long as the following snapshot is intact'
  return problems.map(problem => ({
    id,
    severity: 'warning',
    subject,
    message: `${problem}. No records or state are lost, ${cost}.`,
    advice: 'Restore the object from a backup if you have one.',
  }))
}

function isReadable(bytes: Uint8Array, key: string, format: NumberedLog['format']): boolean {
  try {
    if (format === 'delta') parseCommit(bytes, key)
    else parseChecked(bytes)
    return true
  } catch (error) {
    if (error instanceof DeltaError || error instanceof SyntaxError) return false
    throw error
  }
}
