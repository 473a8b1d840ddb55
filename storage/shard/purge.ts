/** Removes all objects at the location of a deleted topic, and its current-state table. No other topic ever has the same location. */
import type { Env } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { abortUploads, isUploadNote } from '../objects/uploads.ts'
import { currentLocation } from '../paths.ts'
import { retry } from '../tasks/retry.ts'

const PAGE = 1000
/** Delay before a second pass, which removes what a late writer of the deleted topic has left. */
const SECOND_PASS_MS = 60_000

/** Resolves to true when nothing is left, false if the signal came first. Throws StoreErrors that are not retriable. */
export async function purgeTopic(
  store: ObjectStore,
  env: Env,
  location: string,
  signal: AbortSignal,
  isFirstShard = true,
): Promise<boolean> {
  // Shards other than the first make only the second pass, which removes what they have written meanwhile.
  const current = isFirstShard ? currentLocation(location) : null
  const removeBoth = async (): Promise<StoreError | null> => {
    const refusal = await removeAll(store, env, `${location}/`, signal)
    if (current !== null) await removeAll(store, env, `${current}/`, signal)
    return refusal
  }
  if (isFirstShard) await removeBoth()
  await env.clock.sleep(SECOND_PASS_MS, signal)
  if (signal.aborted) return false
  const refusal = await removeBoth()
  if (refusal !== null) throw refusal
  return !signal.aborted
}

/**
 * Deletes the objects below a prefix, until the signal aborts. If the store refuses to abort uploads, only their notes stay, for another
 * attempt, and the refusal is returned. Throws other StoreErrors that are not retriable.
 */
export async function removeAll(store: ObjectStore, env: Env, prefix: string, signal: AbortSignal): Promise<StoreError | null> {
  let last: string | undefined
  let refusal: StoreError | null = null
  const removePage = async (): Promise<number> => {
    const from = refusal !== null && last !== undefined ? { after: last } : { deletedUpTo: async () => last }
    const page = await store.list(prefix, { limit: PAGE, ...from })
    try {
      await abortUploads(store, page)
    } catch (error) {
      if (!(error instanceof StoreError) || error.retriable) throw error
      refusal = new StoreError(error.kind, `an unfinished upload below ${prefix} cannot be aborted: ${error.message}`)
    }
    const keys = page.map(({ key }) => key).filter(key => !isUploadNote(key))
    if (keys.length > 0) await store.delete(keys)
    last = page.at(-1)?.key
    return page.length
  }
  try {
    while (!signal.aborted && (await retry(env, removePage, { signal, delayMs: 100, delayMaxMs: 10_000 })) > 0);
  } catch (error) {
    // `retry` throws the last error when it is aborted.
    if (!signal.aborted) throw error
  }
  return refusal
}
