/** Checks the separate stores that, according to the journal, hold write-ahead logs. */
import type { Env } from '../../storage/env.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { LaneStoreError } from '../../storage/recovery/lane-store-label.ts'
import { checkBucket } from './bucket.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { checkStore } from './store.ts'

export async function checkLaneStores(stores: readonly ObjectStore[], env: Env): Promise<Finding[]> {
  const check = async (store: ObjectStore): Promise<Finding[]> =>
    [...(await checkStore(store, env)), ...(await checkBucket(store, env))].map(finding => ({
      ...finding,
      subject: `lane store ${store.description}`,
    }))
  return (await Promise.all(stores.map(check))).flat()
}

export function laneStoreFailure(error: LaneStoreError): Finding {
  const message = sentence(`A broker would fail to start: ${error.message}`)
  const advice = 'See docs/STORES.md. Derived topics and the objects in the stores are checked only once this is fixed.'
  return { id: 'store.lanes', severity: 'error', subject: 'lane store', message, advice }
}
