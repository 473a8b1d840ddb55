#!/usr/bin/env node
// Runs Bayou on the Node version that it needs, whichever version runs this file. Uses only syntax that old versions understand.
import { spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import module from 'node:module'
import os from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { majorMin, moduleUrl, nodeMajor } from '../lib/runtime.js'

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
 * V8 marks and compiles on four threads at once. With two cores they would crowd out the thread that serves clients. Only for Node 24, because
 * a version without one of these flags would not start.
 */
const helperFlags = [
  '--no-parallel-scavenge',
  '--concurrent-marking-max-worker-num=1',
  '--concurrent-maglev-max-threads=1',
  '--concurrent-turbofan-max-threads=1',
]
const hasFewCores = typeof os.availableParallelism === 'function' && os.availableParallelism() <= 2
const nodeFlags = hasFewCores && nodeMajor <= majorMin ? heapFlags.concat(helperFlags) : heapFlags
const allocatorIsSet =
  process.platform !== 'linux' ||
  Object.keys(allocator).some(function (name) {
    return process.env[name] !== undefined
  })
/**
 * V8 reserves 8 GiB of address space for each WebAssembly memory, and a broker has several. With this flag it reserves only their size, and
 * checks each access instead. That is slower, so it is only for a low `ulimit -v`.
 */
const smallMemories = '--disable-wasm-trap-handler'
const addressFlags = addressSpaceBytes() < 256 * Math.pow(2, 30) && process.execArgv.indexOf(smallMemories) < 0 ? [smallMemories] : []
/** How often the child of `runOn` checks that its launcher still runs. */
const launcherCheckMs = 200

/** For the other commands, these settings would not repay a second start of Node. */
const holdsMuchMemory = ['serve', 'backup'].indexOf(process.argv[2]) >= 0

if (nodeMajor >= majorMin) {
  if (((holdsMuchMemory && !allocatorIsSet) || addressFlags.length > 0) && typeof process.execve === 'function') {
    // Replaces this process with a new one that has these settings. Does not return.
    process.execve(
      process.execPath,
      [process.execPath].concat(allocatorIsSet ? [] : nodeFlags, addressFlags, process.execArgv, process.argv.slice(1)),
      Object.assign({}, process.env, allocatorIsSet ? {} : allocator),
    )
  }
  endWithLauncher()
  keepCompiledCode()
  void import(moduleUrl('main'))
} else {
  import('../lib/own-node.js')
    .then(function (found) {
      runOn(found.ownNode())
    })
    .catch(refuse)
}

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

/**
 * SIGKILL cannot be forwarded, so the child of `runOn` watches its parent. A pipe would not survive the execve of a broker in a small
 * container. The brokers of `--processes` inherit the variable, but watch their supervisor. Windows ends the child by itself.
 */
function endWithLauncher() {
  const launcher = process.env.LAUNCHER_OF_BAYOU
  if (launcher === undefined || process.send !== undefined) return
  setInterval(function () {
    if (process.ppid !== Number(launcher)) process.kill(process.pid, 'SIGKILL')
  }, launcherCheckMs).unref()
}

function refuse(error) {
  console.error('bayou needs Node ' + majorMin + ' or later; this is ' + process.version + '. ' + error.message)
  console.error('Install Node ' + majorMin + ' (https://nodejs.org), and run the command again.')
  process.exit(1)
}

function runOn(node) {
  const env = Object.assign({}, process.env, allocatorIsSet ? {} : allocator, { LAUNCHER_OF_BAYOU: String(process.pid) })
  const child = spawn(node, nodeFlags.concat(fileURLToPath(import.meta.url), process.argv.slice(2)), { stdio: 'inherit', env })
  const forward = function (signal) {
    // On Windows this would end the child at once, and the console signals it anyway.
    if (process.platform !== 'win32') child.kill(signal)
  }
  // A terminal sends SIGINT to the child too. The child treats the two signals as one.
  process.on('SIGINT', forward)
  process.on('SIGTERM', forward)
  process.on('SIGHUP', forward)
  child.on('error', function (error) {
    console.error('bayou: ' + node + ' cannot be run: ' + error.message)
    process.exit(1)
  })
  child.on('exit', function (code, signal) {
    process.exit(signal === null ? code : 128 + os.constants.signals[signal])
  })
}
