/**
 * Whether the kernels are used. All threads of a process share the switch, so this module must be loaded before they start. Once off, it
 * stays off until the process ends.
 */
import { channel } from 'node:diagnostics_channel'
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'

/** Gets a sentence whenever the reference has had to take over from a kernel. That of the main thread also gets those of other threads. */
export const kernelFaults = channel('bayou:kernel-fault')

const SHARED = 'bayou.kernels'
const memory = (getEnvironmentData(SHARED) as SharedArrayBuffer | undefined) ?? new SharedArrayBuffer(256)
setEnvironmentData(SHARED, memory)

/** The indexes of the shared words. The text of the fault follows them. */
const [IS_OFF, HAS_FAULT, LIBRARIES] = [0, 1, 2]
const words = new Int32Array(memory, 0, 3)
const faultText = Buffer.from(memory, words.byteLength)

export const kernels = {
  /** Cleared if this thread cannot start a kernel. */
  canStart: true,

  get areUsed(): boolean {
    return words[IS_OFF] === 0 && !this.hasFault && this.canStart
  },

  set areUsed(areUsed: boolean) {
    Atomics.store(words, IS_OFF, Number(!areUsed))
  },

  /** Whether a kernel was found to be wrong. Then no result of any kernel can be trusted, including those that are under way. */
  get hasFault(): boolean {
    return words[HAS_FAULT] !== 0
  },

  /** The first fault that was found. */
  get fault(): string | null {
    return this.hasFault ? faultText.toString().split('\0')[0]! : null
  },

  /** Turns the kernels off, because one was found to be wrong. */
  noteFault(fault: string): void {
    if (Atomics.exchange(words, HAS_FAULT, 1) !== 0) return
    faultText.write(fault)
    kernelFaults.publish(this.fault)
  },

  /** The most threads that may load the Parquet library. The kernels leave address space for them. */
  get libraries(): number {
    return Math.max(1, words[LIBRARIES]!)
  },

  set libraries(count: number) {
    Atomics.store(words, LIBRARIES, count)
  },
}
