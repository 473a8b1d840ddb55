/** Collects what the segments of lanes hold, for recovery. */
import { scanSegments } from '../lane/scan.ts'
import type { ScanOptions } from '../lane/scan.ts'
import type { LaneId } from '../lane/types.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { LogVersion } from '../types.ts'
import { joinCommits, readControl } from '../shard/control-rows.ts'
import type { CommitPart, LogStart, TopicCommit } from '../shard/control-rows.ts'
import type { RecoveredBatch } from './recovered-state.ts'

/** GETs at once. */
const READS_AT_ONCE = 64

export class LaneTail {
  readonly batches: RecoveredBatch[] = []
  readonly logStarts: LogStart[] = []
  readonly #parts: CommitPart[] = []

  get commits(): TopicCommit[] {
    return joinCommits(this.#parts)
  }

  /** Adds segments [fromSeq, toSeq) of a lane. Without `onLost`, it throws LaneGapError or SegmentCorruptError for a damaged lane. */
  async read(store: ObjectStore, lane: LaneId, fromSeq: LogVersion, options: ScanOptions): Promise<void> {
    for await (const segment of scanSegments(store, lane, fromSeq, { ...options, concurrency: READS_AT_ONCE })) {
      if (segment.kind !== 'segment') break
      for (const row of segment.rows) this.batches.push({ row, ref: { lane, seq: segment.seq, start: row.start, end: row.end } })
      for (const row of segment.controls) {
        const control = readControl(row)
        if (control?.kind === 'logStart') this.logStarts.push(control)
        else if (control !== null) this.#parts.push(control)
      }
    }
  }
}
