/** Checks damaged data files again, so that a file that was restored leaves the table's status and is merged again. */
import type { MaintenanceJob } from '../job.ts'
import { check, filesToRecheck } from '../rewriter/damaged-files.ts'

export const damagedFilesJob: MaintenanceJob = {
  name: 'check of damaged files',
  isDue: ({ shard, nowMs }, occasion) => occasion !== 'commit' && filesToRecheck(shard.table, nowMs).length > 0,
  async run({ shard, nowMs }, deps) {
    let restored = 0
    for (const file of filesToRecheck(shard.table, nowMs)) if ((await check(shard.table, file, deps)) === null) restored++
    return restored === 0 ? null : { restored }
  },
}
