/**
 * Widens a BIGINT column to DOUBLE when a value with a fraction arrives: JSON does not say that `10` is a price. Readers need one type in
 * all files, so one commit replaces them all and changes the schema. The flush waits for this, so it is done for small tables only. If the
 * commit loses against the flush of another shard, the next attempt rewrites only the new files, so that it is fast enough to win.
 */
import { isMergeable } from '../delta/merge-plan.ts'
import type { SnapshotView, TableFile } from '../delta/snapshot.ts'
import { valueFieldsOf } from '../delta/value-columns.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import { fitsInto, pathName, withDoubles } from '../values/schema-growth.ts'
import type { ColumnPath } from '../values/schema-growth.ts'
import { rewrite, stage } from './rewriter/rewriter.ts'
import type { RewriterDependencies, Staged } from './rewriter/step.ts'
import { discard } from './rewriter/successors.ts'
import type { RewrittenShard } from './rewriting.ts'

const TABLE_BYTES_MAX = 16 * 1024 * 1024
const TABLE_FILES_MAX = 128
/** Maximum number of attempts if other commits keep winning. */
const ATTEMPTS_MAX = 16
/** A column that could not be widened is left alone for this long, because an attempt may read the whole table. */
const REFUSED_MS = 3_600_000

export interface WideningDependencies extends RewriterDependencies {
  readonly observer: { readonly warn: (message: string, fields: Readonly<Record<string, unknown>>) => void }
}

/** New files that no commit refers to, by the key of the file that they replace. */
type Rewritten = Map<string, Staged>

export class ColumnWidening {
  readonly #shard: RewrittenShard
  readonly #deps: WideningDependencies
  /** Monotonic time at which widening last failed, by column. */
  readonly #refused = new Map<string, number>()

  constructor(shard: RewrittenShard, deps: WideningDependencies) {
    this.#shard = shard
    this.#deps = deps
  }

  /** Widens these columns, or logs why it cannot. Never rejects: after a failure, messages with fractions are stored as bytes. */
  async widen(columns: readonly ColumnPath[]): Promise<void> {
    const { env, observer } = this.#deps
    const shard = this.#shard
    const nowMs = env.clock.monotonic()
    const paths = columns.filter(path => nowMs - (this.#refused.get(pathName(path)) ?? -Infinity) >= REFUSED_MS)
    if (paths.length === 0) return
    const unused: Rewritten = new Map()
    try {
      for (let attempt = 1; !(await this.#rewrite(paths, unused)); attempt++) {
        if (attempt === ATTEMPTS_MAX) throw new Error('other commits came first')
      }
    } catch (err) {
      for (const path of paths) this.#refused.set(pathName(path), nowMs)
      // The names of columns can be personal data.
      const fields = { topic: shard.name, columns: new Set(paths.map(pathName)).size, err }
      const advice = 'Set bayou.value.format=auto on the topic.'
      observer.warn('columns of whole numbers cannot become DOUBLE: they are NULL for messages with fractions', { ...fields, advice })
    }
    await discard(shard, [...unused.values()], this.#deps)
  }

  /** Returns false if the table has changed meanwhile. */
  async #rewrite(doubles: readonly ColumnPath[], unused: Rewritten): Promise<boolean> {
    const { snapshot } = this.#shard.table
    const before = valueFieldsOf(snapshot.metadata)
    const columns = withDoubles(before, new Set(doubles.map(pathName)))
    if (fitsInto(before, columns)) return true
    const files = allFiles(snapshot)
    // File by file, so that each keeps its age and its range of offsets.
    for (const file of files) {
      const successors =
        unused.get(file.key) ?? (await stage(this.#shard, { files: [file], rows: { kind: 'widened', doubles } }, this.#deps))
      if (successors === null) return false
      unused.set(file.key, successors)
    }
    const staged = files.map(({ key }) => unused.get(key)!)
    // If the commit throws, it may still land.
    for (const { key } of files) unused.delete(key)
    const { isDone } = await rewrite(this.#shard, { staged, metadata: { columns, widens: true, replacesAll: true } }, this.#deps)
    if (!isDone) for (const [i, { key }] of files.entries()) unused.set(key, staged[i]!)
    return isDone
  }
}

/** Throws NotMergeableError unless all files can be rewritten at once. */
function allFiles(snapshot: SnapshotView): TableFile[] {
  if (snapshot.bytes > TABLE_BYTES_MAX || snapshot.fileCount > TABLE_FILES_MAX) throw new NotMergeableError('the table is too large')
  if (!snapshot.layout.sharesFiles) throw new NotMergeableError('the table is partitioned')
  const paths = new Set(snapshot.partitions().flatMap(partition => snapshot.files(partition).map(({ path }) => path)))
  const files = [...paths].flatMap(path => snapshot.file(path) ?? []).filter(isMergeable)
  if (files.length < snapshot.fileCount) throw new NotMergeableError('the table has files of other programs')
  return files
}
