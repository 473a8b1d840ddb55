/** Checks the separate stores that, according to the journal, hold write-ahead logs. */
import type { Env } from '../../storage/env.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { LaneStoreError } from '../../storage/recovery/lane-store-label.ts'
import { withLaneStores } from '../runtime/open-lane-stores.ts'
import { checkBucket } from './bucket.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { checkStore } from './store.ts'

/** Finds nothing if all lanes are in the main store. Throws StoreErrors of the main store. */
export async function checkLaneStores(main: ObjectStore, url: string, env: Env, options: OpenStoreOptions): Promise<Finding[]> {
  const check = async (store: ObjectStore): Promise<Finding[]> =>
    [...(await checkStore(store, env)), ...(await checkBucket(store, env))].map(finding => ({
      ...finding,
      subject: `lane store ${store.description}`,
    }))
  try {
    return await withLaneStores(main, url, env, options, async stores => (await Promise.all(stores.map(check))).flat())
  } catch (error) {
    if (!(error instanceof LaneStoreError)) throw error
    const message = sentence(`A broker would fail to start: ${error.message}`)
    const advice = 'See docs/STORES.md. Derived topics and the objects in the stores are checked only once this is fixed.'
    return [{ id: 'store.lanes', severity: 'error', subject: 'lane store', message, advice }]
  }
}
