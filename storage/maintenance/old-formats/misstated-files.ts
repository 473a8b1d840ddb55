/**
 * Repairs files that earlier versions of Bayou wrote with wrong statistics: because of a compiler bug (`compiler-flags.ts`), the bounds of
 * the timestamps stand in place of those of the offsets. Consumers find the rows all the same, but other readers of the table skip them.
 * Each file is rewritten without a change of data, because the statistics in its footer may be wrong too.
 */
import { mergeOf } from '../arrangement.ts'
import type { MaintenanceJob } from '../job.ts'
import { isFit } from '../rewriter/unfit-files.ts'
import { isOfShard } from '../shard-files.ts'

/** Before this job runs, the offsets of all files without usable statistics must have been read from their content (`locateFiles`). */
export const misstatedFilesJob: MaintenanceJob = {
  name: 'repair of statistics',
  isDue: ({ shard }, occasion) => occasion === 'pass' && shard.table.snapshot.mayHaveMisstated,
  async *steps({ shard }) {
    const all = Array.from(shard.table.snapshot.allFiles())
    let files = 0
    for (const file of all.filter(one => one.isMisstated && isOfShard(shard, one) && isFit(shard, one, 'all')))
      files += (yield mergeOf([file])).files
    return files === 0 ? null : { files }
  },
}
