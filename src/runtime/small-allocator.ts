/** Tunes glibc's allocator for a broker in a small container (ADR 3). glibc reads its settings only when a process starts. */
import { containerLimit } from './container-use.ts'

const SMALL_BYTES = 768 * 1024 * 1024
/** The size from which a block returns to the system when it is freed. bin/bayou.js and the image set the usual one. */
const THRESHOLD = { usual: '4194304', small: '65536' }

/**
 * If each of the `brokers` has little memory, re-executes this process with a threshold that returns request buffers to the system at once.
 * Otherwise a flood of requests leaves 100 MiB of gaps in the arena. Does nothing if the user has chosen a threshold, or if the restart
 * would cut the IPC channel to a parent.
 */
export function restartIfSmall(brokers: number): void {
  const isSmall = (containerLimit() ?? Infinity) / brokers < SMALL_BYTES
  if (!isSmall || process.env['MALLOC_MMAP_THRESHOLD_'] !== THRESHOLD.usual || process.connected) return
  const args = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  process.execve?.(process.execPath, args, { ...process.env, MALLOC_MMAP_THRESHOLD_: THRESHOLD.small })
}
