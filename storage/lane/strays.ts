/**
 * Deletes *strays*. A write with an unknown outcome, such as the second copy of a slow one, can land after its object was deleted. No
 * recovery reads such a stray object, but it contains records.
 */
import { listPages } from '../objects/list-pages.ts'
import type { ListOptions, ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { digits20, incarnationOfKey, lanesPrefix } from '../paths.ts'
import type { Incarnation } from '../types.ts'
import { kindOf } from './listing.ts'

/** Deletes the numbered objects of a folder below a number, but no fence or wall. Throws StoreError. */
export async function deleteStrays(
  store: ObjectStore,
  folder: string,
  below: number,
  deletedUpTo?: ListOptions['deletedUpTo'],
): Promise<void> {
  const end = folder + digits20(below)
  for await (const page of listPages(store, `${folder}0`, { deletedUpTo })) {
    const earlier = page.filter(({ key }) => key < end)
    const strays = earlier.filter(object => guardOf(object) === null).map(({ key }) => key)
    if (strays.length > 0) await store.delete(strays)
    if (earlier.length < page.length) return
  }
}

/** Deletes all but the fences and walls of the retired lanes in a store. A lane without a fence was never retired. Throws StoreError. */
export async function deleteStraysOfRetired(store: ObjectStore, isRetired: (incarnation: Incarnation) => boolean): Promise<void> {
  const fenced = new Set<Incarnation>()
  const found: { readonly key: string; readonly incarnation: Incarnation }[] = []
  for await (const page of listPages(store, lanesPrefix)) {
    for (const object of page) {
      const { key } = object
      const incarnation = incarnationOfKey(key)
      if (incarnation === null || !isRetired(incarnation)) continue
      if (guardOf(object) === 'fence') fenced.add(incarnation)
      if (guardOf(object) === null) found.push({ key, incarnation })
    }
  }
  const strays = found.flatMap(({ key, incarnation }) => (fenced.has(incarnation) ? [key] : []))
  if (strays.length > 0) await store.delete(strays)
}

/**
 * Tells by its size whether an object is a fence or a wall. Checkpoints and transfers may have the same size, but lie one folder deeper.
 */
function guardOf({ key, bytes }: ObjectMeta): 'fence' | 'wall' | null {
  const kind = kindOf(bytes)
  return kind !== 'segment' && key.split('/').length === 4 ? kind : null
}
