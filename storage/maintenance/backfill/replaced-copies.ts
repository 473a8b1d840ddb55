/**
 * Limits the space of the files that backfills have replaced, which stay in the store for running queries. Otherwise a few small messages
 * could multiply the size of a table. A new leader begins to count anew.
 */
import type { MaintainedShard, MaintenanceDependencies } from '../job.ts'
import { keepingOf } from '../keeping.ts'

const COPIES_MAX = 3
const SPARE_BYTES = 16_000_000

/** The `problem` of a backfill that has no room. */
export const postponed =
  'the table was rewritten three times within table.deleted.file.retention.ms, and the backfill goes on by itself when these copies expire'

export class ReplacedCopies {
  readonly #shard: MaintainedShard
  readonly #deps: MaintenanceDependencies
  /** With monotonic times. */
  #replaced: { readonly atMs: number; readonly bytes: number }[] = []

  constructor(shard: MaintainedShard, deps: MaintenanceDependencies) {
    this.#shard = shard
    this.#deps = deps
  }

  add(bytes: number): void {
    this.#replaced.push({ atMs: this.#deps.env.clock.monotonic(), bytes })
  }

  hasRoomFor(bytes: number): boolean {
    const { env, options } = this.#deps
    const sinceMs = env.clock.monotonic() - keepingOf(options, this.#shard.config).deletedFileRetentionMs
    this.#replaced = this.#replaced.filter(({ atMs }) => atMs > sinceMs)
    return this.#replaced.reduce((sum, one) => sum + one.bytes, bytes) <= COPIES_MAX * this.#shard.table.snapshot.bytes + SPARE_BYTES
  }
}
