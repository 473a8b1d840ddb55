/**
 * Detects that a current-state table was rebuilt after its folder was deleted. Polling the old log would miss that, or mix the two logs.
 */
import type { DeltaTable } from '../delta/table.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey } from '../paths.ts'

/** A commit begins with its time and its id. */
const START_BYTES = 256

const seen = new WeakMap<DeltaTable, { readonly version: number; readonly start: string | null }>()

/** Whether the commit of the last `noteLog` is still in the store. Throws StoreError. */
export async function isSameLog(store: ObjectStore, table: DeltaTable): Promise<boolean> {
  const known = seen.get(table)
  return known === undefined || (known.start !== null && known.start === (await startOf(store, table, known.version)))
}

/** Remembers how the table's newest commit begins, for `isSameLog`. Throws StoreError. */
export async function noteLog(store: ObjectStore, table: DeltaTable): Promise<void> {
  const { version } = table.snapshot
  if (seen.get(table)?.version !== version) seen.set(table, { version, start: await startOf(store, table, version) })
}

async function startOf(store: ObjectStore, { location }: DeltaTable, version: number): Promise<string | null> {
  const bytes = await provingAbsence(store).get(deltaCommitKey(location, version), START_BYTES)
  return bytes && Buffer.from(bytes).toString('latin1')
}
