/**
 * Deletes parcels by age, whichever broker wrote them. That is always safe: a front replaces a request by a pointer into a parcel only
 * after the leader has read those bytes, and otherwise sends the whole request.
 */
import { listPages } from '../../../storage/objects/list-pages.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { parcelPrefix, parcelPrefixOf } from '../../../storage/paths.ts'
import { messageOf } from '../../../storage/tasks/message-of.ts'
import type { Incarnation } from '../../../storage/types.ts'
import type { Broker } from '../../api/common/services.ts'
import type { Duty } from '../../../storage/tasks/duties.ts'

/** The age at which a parcel is deleted, and the time between two sweeps. */
export const PARCEL_AGE_MS = 60_000
/** One of so many sweeps lists the whole folder in any case, for parcels that arrived late or whose writer was never seen. */
const SWEEPS_PER_WHOLE = 60

/** The duty that deletes old parcels. It lists the store only if brokers of several zones were seen since it last found no parcel. */
export function parcelSweeps({ env, journal, engine, log }: Broker): Duty {
  const hasZones = (): boolean =>
    new Set(journal.state.incarnations.values().flatMap(({ rack }) => (rack === undefined ? [] : [rack]))).size > 1
  const sweeper = new ParcelSweeper(engine.store)
  let mayExist = hasZones()
  journal.watch(() => (mayExist ||= hasZones()))
  return {
    kind: 'parcel-sweep',
    delayMs: PARCEL_AGE_MS,
    begin: () => async () => {
      const writers = hasZones() ? [...journal.state.incarnations.keys()] : []
      if (mayExist) mayExist = (await sweeper.sweep(env.clock.now() - PARCEL_AGE_MS, writers)) || hasZones()
      return { restMs: PARCEL_AGE_MS }
    },
    failed(err) {
      log.warn({ err }, 'old parcels could not be deleted')
      return messageOf(err)
    },
  }
}

/** In a bucket with versioning, it lists the parcels of each writer after the last one that it has deleted, and so passes few delete markers. */
export class ParcelSweeper {
  readonly #store: ObjectStore
  /** By the prefix of a writer. */
  readonly #deletedUpTo = new Map<string, string>()
  #hasDeadKeys = false
  #sweeps = 0

  constructor(store: ObjectStore) {
    this.#store = store
  }

  /** Deletes the parcels written before `beforeMs`, and returns whether younger ones are left. Without `writers`, it lists the whole folder. */
  async sweep(beforeMs: number, writers: readonly Incarnation[]): Promise<boolean> {
    const current = writers.map(parcelPrefixOf)
    const isByWriter = this.#hasDeadKeys && this.#deletedUpTo.size > 0 && writers.length > 0 && this.#sweeps % SWEEPS_PER_WHOLE !== 0
    const withYounger = new Set<string>()
    for (const prefix of isByWriter ? new Set([...current, ...this.#deletedUpTo.keys()]) : [parcelPrefix]) {
      const deletedUpTo = async (): Promise<string | undefined> => {
        this.#hasDeadKeys = true
        return this.#deletedUpTo.get(prefix)
      }
      for await (const page of listPages(this.#store, prefix, { deletedUpTo })) {
        const old = page.filter(({ modifiedMs }) => modifiedMs < beforeMs)
        if (old.length > 0) await this.#store.delete(old.map(({ key }) => key))
        for (const { key, modifiedMs } of page) {
          const writer = key.slice(0, key.indexOf('-') + 1)
          if (modifiedMs >= beforeMs) withYounger.add(writer)
          else if (current.includes(writer) && !withYounger.has(writer) && key > (this.#deletedUpTo.get(writer) ?? ''))
            this.#deletedUpTo.set(writer, key)
        }
      }
    }
    for (const writer of this.#deletedUpTo.keys())
      if (!current.includes(writer) && !withYounger.has(writer)) this.#deletedUpTo.delete(writer)
    this.#sweeps++
    return withYounger.size > 0
  }
}
