/** Builds `LaneStores` from the settings `lane.store*`. It routes the requests for each lane to the store that holds that lane. */
import type { Env } from '../../storage/env.ts'
import type { LaneStoreAddress } from '../../storage/journal/cluster-changes.ts'
import { Journal } from '../../storage/journal/journal.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { fullAddress, openExistingStore, openStore } from '../../storage/objects/open-store.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { LaneStores } from '../../storage/recovery/lane-stores.ts'
import type { Config } from '../config/settings.ts'
import { laneStoreOf, laneStoreOptions, storeOptions } from '../config/store-settings.ts'

export function openLaneStores(main: ObjectStore, config: Config, env: Env, metered: (store: ObjectStore) => ObjectStore): LaneStores {
  const own = laneStoreOf(config)
  return new LaneStores({
    env,
    main,
    metered,
    mainAddress: fullAddress(config.store),
    ...(own !== null && { own: { ...own, address: fullAddress(own.address) } }),
    lost: config['lane.store.lost'].split(','),
    open: (at, mayCreate) => (mayCreate ? openStore : openExistingStore)(at.address, env, laneStoreOptions(storeOptions(config), at)),
  })
}

/**
 * For commands that inspect the store at `url`: runs `use` with the lane stores that its journal names. Throws LaneStoreError if a lane
 * cannot be reached, and StoreError.
 */
export async function withLaneStores<T>(
  main: ObjectStore,
  url: string,
  env: Env,
  options: OpenStoreOptions,
  use: (stores: readonly ObjectStore[]) => Promise<T>,
): Promise<T> {
  if ((await main.list(journalPrefix, { limit: 1 })).length === 0) return await use([])
  const journal = await Journal.open(main, env, { isReadOnly: true })
  try {
    await using lanes = await openLanes(main, journal, url, env, options)
    return await use(lanes.opened)
  } finally {
    await journal.close()
  }
}

/** Returns one store that covers the main store and all lanes, for reading. Throws as `withLaneStores` does. */
export async function openLanes(
  main: ObjectStore,
  journal: Journal,
  url: string,
  env: Env,
  options: OpenStoreOptions,
): Promise<LaneStores> {
  const open = (at: LaneStoreAddress): Promise<ObjectStore> => openExistingStore(at.address, env, laneStoreOptions(options, at))
  const lanes = new LaneStores({ env, main, mainAddress: fullAddress(url), open })
  try {
    await lanes.start(journal, true)
    return lanes
  } catch (error) {
    await lanes.close()
    throw error
  }
}
