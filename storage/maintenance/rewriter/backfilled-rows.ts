/** Derives the typed columns for the rows of one data file, as a flush would now. */
import { isEditedByOthers } from '../../delta/table-state.ts'
import { typingOf, wasTyped } from '../../delta/typing.ts'
import { isUnfilled } from '../../delta/unfilled.ts'
import { mergedBytesMax } from '../../delta/file-weight.ts'
import type { SnapshotView, TableFile } from '../../delta/snapshot.ts'
import { encodeGrowing } from '../../flush/growing-columns.ts'
import { assertLed } from '../../flush/table-position.ts'
import type { ParquetInput } from '../../parquet/byte-source.ts'
import type { BackfilledFile, RowPlace } from '../../parquet/backfill.ts'
import type { Edits } from '../../parquet/updated-rows.ts'
import type { ColumnPath } from '../../values/value-fields.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { storedFormOf } from '../../delta/value-columns.ts'
import type { SurvivingRows, RewriterDependencies } from './step.ts'

/** Yields the files that replace `file`, one by one. Throws StoreError, FileGoneError, and an error of the Parquet workers. */
export async function* backfilledParts(
  shard: RewrittenShard,
  file: TableFile,
  input: ParquetInput,
  { config, columns, encoding, names }: Extract<SurvivingRows, { kind: 'backfilled' }>,
  { parquet, options }: RewriterDependencies,
): AsyncGenerator<BackfilledFile> {
  const { snapshot } = shard.table
  const slices = snapshot.layout.sharesFiles ? snapshot.fileSlices(file) : null
  const request = {
    file: input,
    partitions: slices?.map(({ partition }) => partition) ?? [null],
    bytesMax: mergedBytesMax,
    edits: editsOf(snapshot, file),
    compression: options.parquetCompression,
    ...storedFormOf(snapshot.metadata),
    ...(names !== undefined && { names }),
  }
  let carried: readonly ColumnPath[] = []
  for (let next: RowPlace | null = { partition: 0, offset: 0 }; next !== null;) {
    const from: RowPlace = next
    const lookups = await encoding.lookupsFor(config)
    const ofTable = { ...config, hasOldRules: encoding.hasOldRules, names: request.names }
    const part = await encodeGrowing({ config: ofTable, columns, lookups }, async values => {
      assertLed(shard)
      const attempt = await parquet.backfill({ ...request, from, carried, values })
      carried = attempt.carried
      return attempt
    })
    yield part
    next = part.next
  }
}

function editsOf(snapshot: SnapshotView, { key }: TableFile): Edits | undefined {
  const isUpdated = snapshot.foreign.updated.has(key)
  const typing = typingOf(snapshot.metadata)
  const hasOtherFormat = typing === null || typing.swap?.columns === null
  if (!isEditedByOthers(snapshot) || (hasOtherFormat && !isUpdated)) return undefined
  // Another format or schema may put values into columns that were NULL before.
  const isFilled = !hasOtherFormat && wasTyped(typing) && !isUnfilled(snapshot.foreign.unfilledMarks.get(key) ?? [], snapshot.metadata)
  return { isUpdated, hasOtherFormat, isFilled }
}
