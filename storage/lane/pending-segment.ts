/** A segment in the memory of the lane's writer, from its first entry until the outcome of its write is known. */
import type { PutOutcome } from '../objects/object-store.ts'
import type { LogVersion } from '../types.ts'
import { controlRowBytes, segmentRowBytes } from './segment.ts'
import type { PlacedControl } from './segment.ts'
import type { LaneControlCallbacks, LaneEntry } from './types.ts'

/** The write of a segment, after a try has failed or is late. */
export interface RepeatedWrite {
  readonly key: string
  readonly body: readonly Uint8Array[]
  /** Aborts when the write has ended or is given up. The memory of the body may then be released. */
  readonly signal: AbortSignal
  /** Monotonic time at which the current try began, or the next one begins. Infinity while the store refuses the segment. */
  readonly triedAtMs: number
  /** False while the first try is only late. */
  readonly hasFailed: boolean
  /** To be called with the outcome of each copy that is sent besides the tries; `unknown` if it has failed. */
  readonly onCopy: (outcome: PutOutcome['kind']) => void
}

export interface PendingSegment {
  /** Grows if a segment before it is cut, and is final once its write has begun. */
  seq: LogVersion
  readonly entries: LaneEntry[]
  readonly controls: (PlacedControl & { readonly callbacks: LaneControlCallbacks })[]
  batchBytes: number
  controlBytes: number
  /** What the segment contributes to the writer's `pendingBytes`. */
  pendingBytes: number
  /** open → sealed → writing → durable | lost */
  phase: 'open' | 'sealed' | 'writing' | 'durable' | 'lost'
  /**
   * Whether a producer sends nothing more until this segment is durable. Its write may then start earlier, using the reserve of the cost
   * budget.
   */
  isAwaited: boolean
  readonly openedAtMs: number
  startedAtMs: number
  starts: Float64Array
  objectBytes: number
  abort: AbortController | null
  repeated: RepeatedWrite | null
}

const noStarts = new Float64Array(0)

export function openSegment(seq: LogVersion, nowMs: number): PendingSegment {
  return {
    seq,
    entries: [],
    controls: [],
    batchBytes: 0,
    controlBytes: 0,
    pendingBytes: 0,
    phase: 'open',
    isAwaited: false,
    openedAtMs: nowMs,
    startedAtMs: 0,
    starts: noStarts,
    objectBytes: 0,
    abort: null,
    repeated: null,
  }
}

/**
 * Cuts a sealed segment after the rows that fit into `bytesMax`, keeping at least one. Returns the other rows as a segment with the next
 * number, or null if there are none.
 */
export function cutSegment(segment: PendingSegment, bytesMax: number): PendingSegment | null {
  if (segment.pendingBytes <= bytesMax) return null
  const { entries, controls } = segment
  const kept = { entries: 0, controls: 0, batchBytes: 0, controlBytes: 0, pendingBytes: 0 }
  while (kept.pendingBytes < segment.pendingBytes) {
    const control = controls[kept.controls]
    const isControl = control?.rowsBefore === kept.entries
    const bytes = isControl ? controlRowBytes(control) : entries[kept.entries]!.bytes.byteLength + segmentRowBytes
    if (kept.pendingBytes > 0 && kept.pendingBytes + bytes > bytesMax) break
    kept.pendingBytes += bytes
    kept[isControl ? 'controls' : 'entries']++
    if (isControl) kept.controlBytes += bytes
    else kept.batchBytes += bytes - segmentRowBytes
  }
  if (kept.pendingBytes === segment.pendingBytes) return null
  const rest: PendingSegment = {
    ...segment,
    seq: segment.seq + 1,
    entries: entries.splice(kept.entries),
    controls: controls.splice(kept.controls).map(control => ({ ...control, rowsBefore: control.rowsBefore - kept.entries })),
  }
  for (const size of ['batchBytes', 'controlBytes', 'pendingBytes'] as const) {
    segment[size] = kept[size]
    rest[size] -= kept[size]
  }
  return rest
}
