/**
 * The store of a cluster whose lanes may lie in stores of their own. The journal says where each incarnation has its lane, and a request
 * for a key of a lane goes there. So all code that reads, fences or collects a lane uses this one store.
 *
 * Keeps P1: an empty or foreign store is never taken for that of a lane. Each lane store has a *label*, an object with its id and the
 * cluster that owns it. A request fails unless the label has the id that the journal names. Listings check the label again, because a
 * recovery concludes from them that there are no more segments.
 */
import type { Env } from '../env.ts'
import type { LaneStoreAddress, LaneStoreRef } from '../journal/cluster-changes.ts'
import type { Journal } from '../journal/journal.ts'
import type { DeletionRules } from '../objects/deletion-rules.ts'
import { multipart } from '../objects/multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import { probeStore } from '../objects/probe.ts'
import { WatchedStore } from '../objects/watched-store.ts'
import { incarnationOfKey, lanesPrefix } from '../paths.ts'
import type { Incarnation } from '../types.ts'
import { LaneStoreError, assertApart, assertOwner, readLabel, writeLabel } from './lane-store-label.ts'

export interface LaneStoresConfig {
  readonly env: Env
  /** The store of everything else. It is not closed with this one. */
  readonly main: ObjectStore
  /** Address of the main store, the same at all brokers. */
  readonly mainAddress: string
  /** Where this process is to write its lane. Default: in the main store. */
  readonly own?: LaneStoreAddress
  /** Ids of lane stores that the operator has given up. Their lanes count as deleted. */
  readonly lost?: readonly string[]
  /** Throws StoreError. */
  readonly open: (address: LaneStoreAddress, mayCreate: boolean) => Promise<ObjectStore>
  /** Adds a meter to each store, for the requests that are routed to it. */
  readonly metered?: (store: ObjectStore) => ObjectStore
}

export class LaneStores implements ObjectStore {
  readonly description: string
  readonly url: string
  readonly endpoint: string | null
  readonly #config: LaneStoresConfig
  readonly #main: ObjectStore
  #journal: Journal | null = null
  /** The lane store of each incarnation. Entries outlive the retirement of a lane: a fenced process must still find its fence. */
  readonly #refs = new Map<Incarnation, LaneStoreRef>()
  /** Lane stores that are open or being opened, by id. */
  readonly #opening = new Map<string, Promise<ObjectStore>>()
  readonly #opened: ObjectStore[] = []
  #own: WatchedStore | null = null

  constructor(config: LaneStoresConfig) {
    this.description = config.main.description
    this.url = config.main.url
    this.endpoint = config.main.endpoint
    this.#config = config
    this.#main = this.#metered(config.main)
  }

  /** The store of this process's lane; null if that is the main store. */
  get own(): Pick<WatchedStore, 'description' | 'url' | 'silentMs'> | null {
    return this.#own
  }

  /** The lane stores that are open. After `start` these are all that the journal names. */
  get opened(): readonly ObjectStore[] {
    return this.#opened
  }

  /**
   * To be called once, before the process registers. Checks that all lanes in the journal can be reached, and prepares the store of this
   * process's lane. Returns the reference to that store for the registration. Throws LaneStoreError, and StoreErrors of the journal.
   */
  async start(journal: Journal, isReadOnly: boolean): Promise<LaneStoreRef | undefined> {
    const { env, own, lost = [] } = this.#config
    if (own !== undefined) assertApart(own, this.#config.mainAddress)
    this.#journal = journal
    journal.watch(() => this.#noteLanes())
    const store = own === undefined ? null : await explained(own, () => this.#config.open(own, !isReadOnly))
    if (store !== null) this.#opened.push(store)
    let label = store === null ? null : await explained(own!, () => readLabel(store))
    const adopt = async (): Promise<void> => {
      if (store === null || label === null) return
      // Another broker may have created the cluster and the label a moment ago.
      await journal.poll()
      assertOwner(label, store, journal.state.clusterId, this.#config.mainAddress)
      if (lost.includes(label.id)) throw new LaneStoreError(`${store.description} is named in lane.store.lost, but it is there`)
      this.#opening.set(label.id, Promise.resolve((this.#own = new WatchedStore(this.#metered(store), env.clock))))
    }
    await adopt()
    await this.#checkLanes()
    if (store === null || isReadOnly) return undefined
    await explained(own!, () => probeStore(store, env))
    if (label === null) {
      await journal.append(state => (state.clusterId === null ? [{ type: 'cluster-created', clusterId: env.uuid() }] : []))
      const owner = { clusterId: journal.state.clusterId!, store: this.#config.mainAddress }
      label = await explained(own!, () => writeLabel(store, env, owner))
      await adopt()
    }
    return { ...own!, id: label.id }
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return await this.#with(key, store => store.get(key, bytesMax))
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return await this.#with(key, store => store.getRange(key, start, endExclusive))
  }

  async head(key: string): Promise<ObjectMeta | null> {
    return await this.#with(key, store => store.head(key))
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    return await this.#with(key, store => store.putIfAbsent(key, body, signal))
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    await this.#with(key, store => store.put(key, body))
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    return await this.#with(key, store => multipart(store, key, step))
  }

  /** A prefix that names no single lane lists the main store. */
  async list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return await this.#with(prefix, async (store, ref) => {
      const [objects] = await Promise.all([store.list(prefix, options), ref && this.#verify(store, ref).catch(unreachable(ref))])
      return objects
    })
  }

  async delete(keys: readonly string[]): Promise<void> {
    if (this.#refs.size === 0) return await this.#main.delete(keys)
    for (const group of Map.groupBy(keys, incarnationOfKey).values()) await this.#with(group[0]!, store => store.delete(group))
  }

  async deletionRules(folders: readonly string[]): Promise<readonly DeletionRules[]> {
    const [main = [], ...others] = await Promise.all([
      this.#main.deletionRules?.(folders),
      ...this.#opened.map(async store => (await store.deletionRules?.([lanesPrefix])) ?? []),
    ])
    return [...main, ...others.flat().map(rules => ({ ...rules, isOfLanes: true as const }))]
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#opening.values())
    await Promise.all(this.#opened.splice(0).map(store => store.close()))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #with<T>(key: string, request: (store: ObjectStore, ref?: LaneStoreRef) => Promise<T>): Promise<T> {
    const incarnation = incarnationOfKey(key)
    if (incarnation === null || this.#journal === null) return request(this.#main)
    const send = (): Promise<T> => {
      const ref = this.#refs.get(incarnation) ?? this.#journal!.state.incarnations.get(incarnation)?.laneStore
      if (ref === undefined || this.#isLost(ref)) return request(this.#main)
      return this.#storeOf(ref).then(store => request(store, ref), unreachable(ref))
    }
    // Another broker may name a lane that has begun since the journal was read.
    return incarnation > this.#journal.state.version ? this.#journal.poll().then(send) : send()
  }

  #noteLanes(): void {
    for (const { incarnation, laneStore } of this.#journal!.state.incarnations.values())
      if (laneStore !== undefined) this.#refs.set(incarnation, laneStore)
  }

  #isLost({ id }: LaneStoreRef): boolean {
    return this.#config.lost?.includes(id) === true
  }

  async #checkLanes(): Promise<void> {
    this.#noteLanes()
    for (const { brokerId, incarnation, laneStore: ref } of this.#journal!.state.incarnations.values()) {
      if (ref === undefined || this.#isLost(ref)) continue
      try {
        await this.#storeOf(ref)
      } catch (cause) {
        if (!(cause instanceof StoreError || cause instanceof LaneStoreError)) throw cause
        throw new LaneStoreError(
          `the write-ahead log of broker ${brokerId} (incarnation ${incarnation}) is in ${ref.address} and may hold acknowledged records, ` +
            `but ${cause.message.replace(/[.\s]+$/, '')}. Make it reachable, or set lane.store to where it is now. ` +
            `If it is lost for good, lane.store.lost=${ref.id} starts without its records`,
          { cause },
        )
      }
    }
  }

  /** After a failure, the next call tries again. */
  #storeOf(ref: LaneStoreRef): Promise<ObjectStore> {
    let opening = this.#opening.get(ref.id)
    if (opening === undefined) {
      this.#opening.set(ref.id, (opening = this.#open(ref)))
      opening.catch(() => this.#opening.delete(ref.id))
    }
    return opening
  }

  async #open(ref: LaneStoreRef): Promise<ObjectStore> {
    const store = await this.#config.open(ref, false)
    try {
      await this.#verify(store, ref)
    } catch (error) {
      await store.close()
      throw error
    }
    this.#opened.push(store)
    return this.#metered(store)
  }

  #metered(store: ObjectStore): ObjectStore {
    return this.#config.metered?.(store) ?? store
  }

  async #verify(store: ObjectStore, { id }: LaneStoreRef): Promise<void> {
    const label = await readLabel(store)
    if (label === null) throw new LaneStoreError(`${store.description} has been emptied, or is another store: it has no label`)
    if (label.id !== id) throw new LaneStoreError(`${store.description} is another store: its label has the id ${label.id}`)
    assertOwner(label, store, this.#journal!.state.clusterId, this.#config.mainAddress)
  }
}

/** A running broker waits for a lane store as for any store that is down: the operator may bring it back. */
function unreachable({ address }: LaneStoreRef): (cause: unknown) => never {
  return cause => {
    if (!(cause instanceof StoreError || cause instanceof LaneStoreError)) throw cause
    throw new StoreError('unavailable', `the lane store ${address} cannot be used: ${cause.message}`, { cause })
  }
}

async function explained<T>({ address }: LaneStoreAddress, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    throw cause instanceof StoreError ? new LaneStoreError(`lane.store ${address}: ${cause.message}`, { cause }) : cause
  }
}
