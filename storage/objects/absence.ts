/**
 * The proof that an object does not exist, for every reader that gives data up if it is missing (ADR 18). One read that finds nothing is
 * no proof: a host of MinIO that reaches only half of the drives denies objects that it still lists.
 */
import type { ObjectStore } from './object-store.ts'
import { StoreError } from './object-store.ts'

export type ObjectReads = Pick<ObjectStore, 'get' | 'getRange' | 'head'>

/** The object may be created or deleted between a read and the listing, so one contradiction is no fault. */
const READS_MAX = 3

export async function isListed(store: Pick<ObjectStore, 'list'>, key: string): Promise<boolean> {
  // With a limit of 1, MinIO would first try to read the object.
  return (await store.list(key, { limit: 2 })).some(listed => listed.key === key)
}

/**
 * Returns reads that answer null only if a listing does not have the key either. If the store keeps listing an object that it does not
 * find, they throw a retriable StoreError. A missing object costs a listing, so polls and reads of hints use the store itself.
 */
export function provingAbsence(store: ObjectReads & Pick<ObjectStore, 'list'>): ObjectReads {
  async function proven<T>(key: string, read: () => Promise<T | null>): Promise<T | null> {
    for (let reads = 0; reads < READS_MAX; reads++) {
      const found = await read()
      if (found !== null) return found
      if (!(await isListed(store, key))) return null
    }
    throw new StoreError('unavailable', `read ${key}: the store lists the object, but does not find it`)
  }
  return {
    get: (key, bytesMax) => proven(key, () => store.get(key, bytesMax)),
    getRange: (key, start, endExclusive) => proven(key, () => store.getRange(key, start, endExclusive)),
    head: key => proven(key, () => store.head(key)),
  }
}
