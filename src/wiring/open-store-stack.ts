/**
 * Builds the layers between a broker and its stores. From the top: the watch for silence, the copies of slow reads, the routing of lanes,
 * the retries, and the meter, which so sees every try.
 */
import type { Env } from '../../storage/env.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import type { ServerSigns } from '../../storage/objects/bucket/server-signs.ts'
import { HedgedStore } from '../../storage/objects/hedged-store.ts'
import { metered } from '../../storage/objects/metered-store.ts'
import type { StoreCause, StoreObservation } from '../../storage/objects/metered-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { WatchedStore } from '../../storage/objects/watched-store.ts'
import type { LaneStores } from '../../storage/recovery/lane-stores.ts'
import type { Config } from '../config/settings.ts'
import { writeBudget } from '../cost/budget.ts'
import type { WriteBudget } from '../cost/budget.ts'
import { noProviders } from '../cost/providers.ts'
import type { Providers } from '../cost/providers.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { openLaneStores } from '../runtime/open-lane-stores.ts'

interface StackParts {
  readonly config: Config
  readonly env: Env
  readonly metrics: Metrics
  readonly store: ObjectStore
  readonly providers?: Providers
}

export interface StoreStack {
  /** Takes every key, and counts a request under the cause that its key suggests. */
  readonly store: WatchedStore
  readonly lanes: LaneStores
  /** Null unless the main store is a bucket. */
  readonly hedged: HedgedStore | null
  readonly budget: WriteBudget | undefined
  /** Whether the main store or a lane store is known to lock its keys (`ServerSigns.locksKeys`). */
  readonly locksKeys: () => boolean
  /** Returns a view for the keys of tables, whose requests count under `cause`. It does not reach lane stores. */
  tablesFor(cause: StoreCause): ObjectStore
}

export function openStoreStack({ config, env, metrics, store: main, providers = noProviders }: StackParts): StoreStack {
  const budget = writeBudget(config, providers)
  const observe = (request: StoreObservation): void => {
    metrics.store.operation(request)
    // MinIO charges nothing for the listings that replace its polls (ADR 20).
    if (request.operation === 'list' && request.cause === 'metadata' && bucketOf(main)?.signs.locksKeys === true) return
    // Tries that the store turns away must not slow the lane down after it has recovered.
    if (request.outcome !== 'throttled' && request.outcome !== 'unavailable') budget?.count(request)
  }
  const signs = new Set<ServerSigns>()
  const lanes = openLaneStores(main, config, env, one => {
    const bucket = bucketOf(one)
    if (bucket !== null) {
      bucket.observeUpkeep = metrics.store.operation
      signs.add(bucket.signs)
    }
    return metered(one, env.clock, observe)
  })
  const hedged = bucketOf(main) === null ? null : new HedgedStore(lanes, env.clock)
  const store = new WatchedStore(hedged ?? lanes, env.clock, () => lanes.own?.silentMs ?? 0)
  const locksKeys = (): boolean => signs.values().some(one => one.locksKeys)
  return { store, lanes, hedged, budget, locksKeys, tablesFor: cause => store.over(metered(main, env.clock, observe, cause)) }
}
