/** Starts worker threads. */
import { extname } from 'node:path'
import { Worker, getEnvironmentData, setEnvironmentData } from 'node:worker_threads'
import type { WorkerOptions } from 'node:worker_threads'

const LOADED = 'bayou.loaded'
/** Shared with each thread, which sets it to 1. */
const loadedFlags = new WeakMap<Worker, Int32Array>()

/**
 * `source` is the TypeScript file of the thread's program. The package runs the compiled file in its place.
 *
 * A thread inherits the flags of its process. With `--input-type`, as in `node --input-type=module -e …`, it would refuse to load its
 * program from a file, so then it inherits none.
 */
export function startThread(source: URL, options: WorkerOptions = {}): Worker {
  const program = new URL(source.href.replace(/\.ts$/, extname(import.meta.url)))
  const hasInputType = process.execArgv.some(flag => flag.startsWith('--input-type'))
  const flag = new Int32Array(new SharedArrayBuffer(4))
  setEnvironmentData(LOADED, flag)
  const worker = new Worker(program, hasInputType ? { ...options, execArgv: [] } : options)
  loadedFlags.set(worker, flag)
  return worker
}

const ownFlag = getEnvironmentData(LOADED) as Int32Array | undefined

/** In a thread: notes that all of its modules have run. */
export function markLoaded(): void {
  if (ownFlag !== undefined) Atomics.store(ownFlag, 0, 1)
}

export function isLoading(worker: Worker): boolean {
  const flag = loadedFlags.get(worker)
  return flag !== undefined && Atomics.load(flag, 0) === 0
}
