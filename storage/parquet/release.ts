/** Frees large buffers immediately, without waiting for the garbage collector. */

/** Smaller buffers may lie in Node's pool, which is shared and cannot be released; they do not matter. */
const releasedBytesMin = 256 * 1024
/** From this size on, the allocator maps new pages for each buffer (ADR 3). */
export const mappedBytesMin = 4 * 1024 * 1024

/**
 * Frees the memory of `bytes` at once if it is large, instead of leaving it to the garbage collector: a flush uses several times its size
 * in buffers that live for milliseconds. All views on the memory are empty afterwards, so the caller must own it.
 */
export function release(bytes: Uint8Array): void {
  if (isReleasable(bytes)) (bytes.buffer as ArrayBuffer).transfer(0)
}

/** Whether `release` would free anything. Other bytes should not be kept for it, because that hides them from the garbage collector. */
export function isReleasable({ buffer }: Uint8Array): boolean {
  return buffer instanceof ArrayBuffer && buffer.byteLength >= releasedBytesMin
}

/** Below this size, the call costs more than the garbage. */
const arrayBytesMin = 8 * 1024

/**
 * Like `release`, for arrays that were created with `new` and so are not in Node's pool. When consumers read old data, the decoded columns
 * are larger than the messages; left as garbage, they would trigger a full collection every 30 MB.
 */
export function releaseArrays(...arrays: readonly (Uint8Array | Int32Array | Float64Array)[]): void {
  for (const { buffer } of arrays) if (buffer instanceof ArrayBuffer && buffer.byteLength >= arrayBytesMin) buffer.transfer(0)
}
