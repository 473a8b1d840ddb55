/** Runs a bulk merge, and uploads its files while the thread writes them. */
import type { AddFile } from '../../delta/actions.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import { lastArrivalMs } from '../../delta/retained.ts'
import { addOfFile } from '../../flush/file-stats.ts'
import { assertLed } from '../../flush/table-position.ts'
import { FileUpload, assertUploads } from '../../objects/uploads.ts'
import type { BulkMergeOptions, FilePart } from '../../parquet/merge-bulk.ts'
import { release } from '../../parquet/release.ts'
import { Slots } from '../../tasks/slots.ts'
import { newestModifiedMs, openFiles } from '../rewriting.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { storedFormOf } from '../../delta/value-columns.ts'
import type { RowCheck } from './row-check.ts'
import type { RewriterDependencies } from './step.ts'

/** One connection to S3 writes parts at about 50 MB/s. */
const PARTS_AT_ONCE = 3

/** Throws like `writeSuccessors`, after it has removed what it wrote. */
export async function uploadSuccessors(
  shard: RewrittenShard,
  files: readonly TableFile[],
  { outputs }: BulkMergeOptions,
  check: RowCheck,
  deps: RewriterDependencies,
): Promise<AddFile[]> {
  const { env, store, parquet, options } = deps
  const { location, snapshot } = shard.table
  const slots = new Slots(PARTS_AT_ONCE)
  const uploads: FileUpload[] = []
  const adds: AddFile[] = []
  const requests: Promise<unknown>[] = []
  const failures: unknown[] = []
  const watch = (request: Promise<void>): number => requests.push(request.catch((error: unknown) => failures.push(error)))
  const write = async ({ bytes, ends }: FilePart): Promise<void> => {
    await slots.enter()
    if (failures.length > 0) throw failures[0]
    assertLed(shard)
    const upload = (uploads[adds.length] ??= new FileUpload(store, location, snapshot.layout.dataFilePath(-1, 0, env.uuid())))
    const written = upload.add(bytes).then(() => release(bytes))
    watch(written.finally(() => slots.leave()))
    if (ends === undefined) return
    check.add(ends)
    adds.push(addOfFile(upload.path, {}, upload.bytes, newestModifiedMs(files), ends, lastArrivalMs(files)))
    watch(upload.complete())
  }
  await assertUploads(store, location)
  try {
    const inputs = await openFiles(shard, files, deps)
    const layout = { compression: options.parquetCompression, ...storedFormOf(snapshot.metadata) }
    await parquet.mergeBulk({ files: inputs, ownsBytes: true, ...layout, outputs, write })
    check.end(null)
  } catch (error) {
    failures.push(error)
  }
  await Promise.all(requests)
  if (failures.length === 0) return adds
  // What cannot be removed now is found later, by its note or as an orphan.
  await Promise.allSettled(uploads.map(upload => upload.discard()))
  throw failures[0]
}
