/** The loop over the pages of a listing: a store returns at most a thousand objects at once. */
import type { ListOptions, ObjectMeta, ObjectStore } from './object-store.ts'

/** The default page size: the most objects that S3 returns at once. */
const PAGE_OBJECTS = 1000

export interface ListPagesOptions extends Pick<ListOptions, 'deletedUpTo'> {
  /** Keys up to and including this one are left out. Default: none. */
  readonly after?: string | null
  readonly pageObjects?: number
}

/**
 * Objects whose key starts with `prefix`, in key order, at most one call per page. The caller may leave the loop early. Every page but the last
 * one is full; the last one may be empty. Throws StoreError.
 */
export async function* listPages(
  store: ObjectStore,
  prefix: string,
  { after = null, pageObjects = PAGE_OBJECTS, deletedUpTo }: ListPagesOptions = {},
): AsyncGenerator<readonly ObjectMeta[], void> {
  for (let last = after; ;) {
    const found = await store.list(prefix, {
      limit: pageObjects,
      takesMore: true,
      ...(last === null ? deletedUpTo && { deletedUpTo } : { after: last }),
    })
    if (found.length < pageObjects) return yield found
    let end = pageObjects
    for (; end <= found.length; end += pageObjects) yield found.slice(end - pageObjects, end)
    last = found[end - pageObjects - 1]!.key
  }
}
