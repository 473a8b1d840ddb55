/** Under `ulimit -v`, the kernels leave the address space to the Parquet library, which has no fallback. */
import { existsSync, readFileSync } from 'node:fs'

/**
 * V8 reserves 8 GiB for each WebAssembly memory. With the flag, which `bin/bayou.js` sets under a low limit, it reserves the memory's
 * size, at most 1 GiB. One more is for the rest of its thread.
 */
const MEMORY_BYTES = (process.execArgv.includes('--disable-wasm-trap-handler') ? 2 : 9) * 2 ** 30

/** Throws unless so many further WebAssembly memories fit. Only Linux has such a limit. */
export function assertSpaceFor(memories: number): void {
  const free = numberIn('/proc/self/limits', /^Max address space +(\d+)/m) - 1024 * numberIn('/proc/self/status', /^VmSize:\s*(\d+)/m)
  if (free < memories * MEMORY_BYTES) throw new RangeError('the limit of virtual memory leaves no space for them')
}

/** NaN if the file lacks the number, as for `unlimited`. */
function numberIn(path: string, pattern: RegExp): number {
  return existsSync(path) ? Number(pattern.exec(readFileSync(path, 'latin1'))?.[1]) : NaN
}
