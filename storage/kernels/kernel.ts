/**
 * Starts the WebAssembly kernels, whose source is in `kernels/` (ADR 185). Each job that a kernel does has a plain implementation in
 * TypeScript too, the *reference*, which takes over if the kernel declines an input or has a fault.
 */
import { readFileSync } from 'node:fs'
import { messageOf } from '../tasks/message-of.ts'
import { assertSpaceFor } from './address-space.ts'
import type { KernelExports, KernelImports } from './interface.ts'
import { kernelFaults, kernels } from './switch.ts'

export const MIB = 1024 * 1024
const PAGE_BYTES = 64 * 1024
/** The memory below this address has the constants and variables of the kernels. */
export const FIRST_ADDRESS = MIB
/** The kernels read and write whole vectors, so each range needs this many unused bytes after it. */
export const SLACK_BYTES = 64

/** The types of this global come only with those of browsers. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object
  readonly Memory: new (limits: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
  readonly Instance: new (module: object, imports: object) => { readonly exports: KernelExports }
  readonly RuntimeError: ErrorConstructor
}

let compiled: object | undefined

/**
 * An instance of the kernels with its own memory. The memory never grows, because that would silently empty all views on it. Pages that
 * are not written take no space.
 */
export class Kernel {
  readonly exports: KernelExports
  readonly bytes: Buffer<ArrayBuffer>
  readonly words: Int32Array<ArrayBuffer>

  private constructor(bytes: number, imports: Partial<KernelImports>) {
    compiled ??= new WebAssembly.Module(readFileSync(new URL('./kernels.wasm', import.meta.url)))
    assertSpaceFor(1 + kernels.libraries)
    const memory = new WebAssembly.Memory({ initial: bytes / PAGE_BYTES, maximum: bytes / PAGE_BYTES })
    const modules = { 'print-host': unused, 'read-host': unused, ...imports, env: { memory } }
    this.exports = new WebAssembly.Instance(compiled, modules).exports
    this.bytes = Buffer.from(memory.buffer)
    this.words = new Int32Array(memory.buffer)
  }

  /** Returns null if the kernels are not used. `imports` has the host functions of those that will be called. */
  static start(bytes: number, imports: Partial<KernelImports>): Kernel | null {
    try {
      return kernels.areUsed ? new Kernel(bytes, imports) : null
    } catch (error) {
      // For example, the processor lacks SIMD, or the address space is limited.
      kernels.canStart = false
      kernelFaults.publish(`the kernels cannot start: ${messageOf(error)}`)
      return null
    }
  }
}

const unused = new Proxy({}, { get: () => () => 0 })

export class MemoryFullError extends Error {}

/**
 * Reports an error of a kernel, after which the reference must do the job. Throws any other error again. A kernel traps on purpose when an
 * `Area` is full. Any other trap, such as an address outside its memory, is a fault.
 */
export function noteKernelError(kernel: 'reader' | 'printer', error: unknown): void {
  const isTrap = error instanceof WebAssembly.RuntimeError
  if (error instanceof MemoryFullError || (isTrap && error.message === 'unreachable'))
    kernelFaults.publish(`the memory of the ${kernel} is full`)
  else if (isTrap) kernels.noteFault(`the ${kernel} has trapped: ${error.message}`)
  else throw error
}
