/**
 * Decides how long a request may make no progress before it times out. The buffers of sockets and proxies accept megabytes at once, and
 * nothing shows when they drain. So an upload gets extra time for the bytes that may be buffered, at a rate that follows the measured
 * upload speed (ADR 12).
 */
import { smallWriteBytes } from '../upload-window.ts'

const BUFFERED_BYTES_MAX = 16 * 1024 * 1024
/** Bounds of the time allowed per byte: from 1 to 64 seconds per MiB. */
const MS_PER_BYTE_MIN = 1 / 1024
const MS_PER_BYTE_MAX = 1 / 16
/** An upload may be this many times slower than what was measured. */
const SLACK = 4
/** The rate is averaged over about this many bytes. */
const AVERAGED_BYTES = 4 * 1024 * 1024

export class Patience {
  readonly deadlineMs: number
  #msPerByte = MS_PER_BYTE_MIN

  /** `deadlineMs` is the timeout of a request without a body. */
  constructor(deadlineMs: number) {
    this.deadlineMs = deadlineMs
  }

  /** Returns the timeout for a request whose socket accepted `sentBytes` within `sendingMs`, and nothing since. */
  stillMs(sentBytes: number, sendingMs: number): number {
    if (sentBytes === 0) return this.deadlineMs
    const msPerByte = bounded(Math.max(this.#msPerByte, (SLACK * sendingMs) / sentBytes))
    return this.deadlineMs + Math.min(sentBytes, BUFFERED_BYTES_MAX) * msPerByte
  }

  answered(sentBytes: number, ms: number): void {
    if (sentBytes <= smallWriteBytes) return
    const weight = Math.min(1, sentBytes / AVERAGED_BYTES)
    this.#msPerByte = bounded(this.#msPerByte * (1 - weight) + ((SLACK * ms) / sentBytes) * weight)
  }

  /**
   * Adapts the rate after a timeout. If a small request times out, the store is unresponsive rather than slow, and longer timeouts would
   * only delay the recovery.
   */
  timedOut(sentBytes: number): void {
    this.#msPerByte = sentBytes > smallWriteBytes ? bounded(2 * this.#msPerByte) : MS_PER_BYTE_MIN
  }
}

function bounded(msPerByte: number): number {
  return Math.min(MS_PER_BYTE_MAX, Math.max(MS_PER_BYTE_MIN, msPerByte))
}
