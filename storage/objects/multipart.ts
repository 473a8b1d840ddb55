/** The requests of a multipart upload, which writes an object that is never in memory as a whole. */
import { partBytes } from '../limits.ts'
import { bodyBytes } from './keys.ts'
import { StoreError, isTooLarge } from './object-store.ts'
import type { MultipartStep, ObjectStore } from './object-store.ts'

/** Like `store.multipart`, but throws StoreError `unsupported` if the store lacks it. */
export async function multipart(store: ObjectStore, key: string, step: MultipartStep): Promise<string> {
  if (store.multipart === undefined) throw new StoreError('unsupported', `${store.description} has no multipart uploads`)
  return await store.multipart(key, step)
}

export function bodyOf(step: MultipartStep): readonly Uint8Array[] {
  return step.kind === 'part' ? step.body : []
}

/** Like `store.put`, but in parts if the store or a proxy refuses so large a request. For copies of files that were uploaded in parts. */
export async function putAnySize(store: ObjectStore, key: string, body: readonly Uint8Array[]): Promise<void> {
  try {
    return await store.put(key, body)
  } catch (error) {
    if (!isTooLarge(error) || bodyBytes(body) <= partBytes) throw error
  }
  const id = await multipart(store, key, { kind: 'begin' })
  try {
    const tags: string[] = []
    for (let index = 0; index * partBytes < bodyBytes(body); index++)
      tags.push(await multipart(store, key, { kind: 'part', id, index, body: partOf(body, index) }))
    await multipart(store, key, { kind: 'complete', id, tags })
  } catch (error) {
    await Promise.allSettled([multipart(store, key, { kind: 'abort', id })])
    throw error
  }
}

function partOf(body: readonly Uint8Array[], index: number): Uint8Array[] {
  let start = index * partBytes
  return body.map(chunk => {
    const within = chunk.subarray(Math.max(0, start), Math.max(0, start + partBytes))
    start -= chunk.length
    return within
  })
}
