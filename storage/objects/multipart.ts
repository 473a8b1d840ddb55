/** The requests of a multipart upload, which writes an object that is never in memory as a whole. */
import { StoreError } from './object-store.ts'
import type { MultipartStep, ObjectStore } from './object-store.ts'

/** Like `store.multipart`, but throws StoreError `unsupported` if the store lacks it. */
export async function multipart(store: ObjectStore, key: string, step: MultipartStep): Promise<string> {
  if (store.multipart === undefined) throw new StoreError('unsupported', `${store.description} has no multipart uploads`)
  return await store.multipart(key, step)
}

export function bodyOf(step: MultipartStep): readonly Uint8Array[] {
  return step.kind === 'part' ? step.body : []
}
