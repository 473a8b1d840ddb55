#!/usr/bin/env node
// Starts Bayou with the settings that a process cannot give itself. An older Node must be able to parse this file, to get a clear error.
import { existsSync, readFileSync } from 'node:fs'
import module from 'node:module'
import os from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { majorMin, moduleUrl, nodeMajor, tooOld } from '../lib/runtime.js'

if (nodeMajor < majorMin) {
  console.error(tooOld)
  process.exit(1)
}

const root = dirname(dirname(fileURLToPath(import.meta.url)))

/**
 * Settings of the allocator of glibc, which reads them when a process starts. By default each thread keeps the memory that it frees, in
 * arenas of 64 MB, and after some minutes a broker holds twice what it uses. With these, all threads share one arena, and large blocks
 * return to the system when they are freed.
 */
const allocator = { MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '4194304' }
/** The young generation of a heap, MiB: see src/runtime/heap-flags.ts. */
const heapFlags = ['--max-semi-space-size=16', '--semi-space-growth-factor=1']
/**
 * V8 marks and compiles on four threads at once. With two cores they would crowd out the thread that serves clients. Only for Node 26, because
 * a version without one of these flags would not start.
 */
const helperFlags = [
  '--no-parallel-scavenge',
  '--concurrent-marking-max-worker-num=1',
  '--concurrent-maglev-max-threads=1',
  '--concurrent-turbofan-max-threads=1',
]
const hasFewCores = os.availableParallelism() <= 2
const nodeFlags = hasFewCores && nodeMajor <= majorMin ? heapFlags.concat(helperFlags) : heapFlags
const allocatorIsSet = process.platform !== 'linux' || Object.keys(allocator).some(name => process.env[name] !== undefined)
/**
 * V8 reserves 8 GiB of address space for each WebAssembly memory, and a broker has several. With this flag it reserves only their size, and
 * checks each access instead. That is slower, so it is only for a low `ulimit -v`.
 */
const smallMemories = '--disable-wasm-trap-handler'
const addressFlags = addressSpaceBytes() < 256 * 2 ** 30 && !process.execArgv.includes(smallMemories) ? [smallMemories] : []

/** For the other commands, these settings would not repay a second start of Node. */
const holdsMuchMemory = ['serve', 'backup'].includes(process.argv[2])

if (((holdsMuchMemory && !allocatorIsSet) || addressFlags.length > 0) && typeof process.execve === 'function') {
  // Replaces this process with a new one that has these settings. Does not return.
  process.execve(
    process.execPath,
    [process.execPath, ...(allocatorIsSet ? [] : nodeFlags), ...addressFlags, ...process.execArgv, ...process.argv.slice(1)],
    { ...process.env, ...(!allocatorIsSet && allocator) },
  )
}
// The records of one request survive a young collection now and then, so V8 would allocate all later ones in the old generation. Compiled
// code is only valid for the flags that it was made with, so this comes before the cache is opened.
if (['produce', 'consume', 'copy'].includes(process.argv[2]))
  process.getBuiltinModule('node:v8').setFlagsFromString('--no-allocation-site-pretenuring')
keepCompiledCode()
void import(moduleUrl('main'))

function addressSpaceBytes() {
  const limit = existsSync('/proc/self/limits') && /^Max address space +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))
  return limit ? Number(limit[1]) : Infinity
}

/**
 * Keeps compiled code for the next start, and for the worker threads, which find it through the environment variable. A start then takes
 * half of the processor time, and the compiler of TypeScript need not be loaded. The cache lies beside the packages, where only their owner
 * can write. Without write access there is no cache.
 */
function keepCompiledCode() {
  if (process.env.NODE_COMPILE_CACHE !== undefined) return
  const cache = module.enableCompileCache(join(root, 'node_modules', '.cache', 'bayou'))
  if (cache.directory !== undefined) process.env.NODE_COMPILE_CACHE = cache.directory
}
