/**
 * Tunes the garbage collector of V8. Almost all memory of a broker lies outside of the JavaScript heap: frames, the cache, files being
 * written. By default V8 derives the limit for such memory from the size of the heap alone, which is small. It therefore marks the whole
 * heap again for every 10 to 25 MB that are produced, which takes a third of all CPU under load (ADR 3). The flags set here
 * derive the limit from both sizes, and let garbage grow to a share of the live memory.
 */
import { readFileSync, readdirSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { stepBack } from '../../storage/threads/background-thread.ts'

/** The share of the live memory that garbage may reach before a full collection. */
const garbagePercent = 40
/**
 * Name of V8's helper threads, which mark the heap and compile, and how many steps of nice(2) their priority is below the main thread's.
 */
const helperThread = 'node-V8Worker'
const helperSteps = 5

/** The greatest value of a flag, over three weeks. */
const longestDelayMs = 2 ** 31 - 1

/** Must be called before worker threads start, so that their heaps use the same flags. V8 ignores flags that it does not know. */
export function tuneHeap(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  setFlagsFromString(`--heap-growing-percent=${garbagePercent}`)
  // Objects that wait for a PUT survive a young collection, so V8 would allocate all of their kind in the old generation. There they keep
  // the young objects that they refer to alive until the next full collection.
  setFlagsFromString('--no-allocation-site-pretenuring')
  // Only for heaps that are created from now on: little survives in worker threads.
  setFlagsFromString('--max-semi-space-size=4')
  // The live memory of worker threads is small, so the pages of each data file would exceed the garbage share and trigger a full
  // collection. V8 starts no marking below this heap size, or below twice that including external memory.
  setFlagsFromString('--initial-old-space-size=32')
  // In a pause, V8 would collect although nothing is allocated. That frees the hidden classes of the objects of requests and files, and
  // all code that was compiled for them. The main heap has its memory reducer by now, so that can only be postponed.
  setFlagsFromString(`--memory-reducer-delay-ms=${longestDelayMs}`)
  setFlagsFromString(`--gc-memory-reducer-start-delay-ms=${longestDelayMs}`)
  // The main heap has its limit by now, so clear this flag. If it stayed set from NODE_OPTIONS, V8 would ignore the `resourceLimits` of
  // threads.
  setFlagsFromString('--max-old-space-size=0')
  stepBackHelpers()
}

/**
 * Lowers the priority of V8's helper threads. A full collection marks the heap on all of them while the program runs. On a busy machine
 * they would take half of the processor for 200 ms, and each collection would delay clients, the store and the flusher. Only Linux has
 * priorities per thread.
 */
function stepBackHelpers(): void {
  const threads = process.platform === 'linux' ? readdirSync('/proc/self/task') : []
  for (const thread of threads) {
    try {
      if (readFileSync(`/proc/self/task/${thread}/comm`, 'latin1').trim() === helperThread) stepBack(helperSteps, Number(thread))
    } catch {
      // The thread has ended, or the system does not allow the change. Then it keeps its priority, which only costs some latency.
    }
  }
}

/**
 * Frees memory that only the loading of the program needed: code that ran once, and the sources that were read to compile it. Takes about
 * 50 ms, but seconds on a busy machine. So it must be called before the broker joins its cluster and owes heartbeats.
 */
export function collectAfterLoading(): void {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as (options: { type: 'major'; flavor: 'last-resort' }) => void
  setFlagsFromString('--no-expose-gc')
  collect({ type: 'major', flavor: 'last-resort' })
}

/**
 * Lets the young generation grow with its load from 1 MB to the 16 MB that bin/bayou.js allows, so that the objects of a request or a flush
 * die young. During the start it must not grow, because what is loaded then stays alive.
 */
export function growYoungGeneration(): void {
  setFlagsFromString('--semi-space-growth-factor=2')
}
