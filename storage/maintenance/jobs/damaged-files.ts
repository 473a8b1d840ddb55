/** Checks damaged data files again, so that a file that was restored leaves the table's status and the other jobs return to it. */
import type { MaintenanceJob } from '../job.ts'
import { check, filesToRecheck } from '../rewriter/damaged-files.ts'

export const damagedFilesJob: MaintenanceJob = {
  name: 'check of damaged files',
  isDue: ({ shard, nowMs }, occasion) => occasion !== 'commit' && filesToRecheck(shard.table, nowMs).length > 0,
  async run(table, deps) {
    const { shard, nowMs } = table
    let restored = 0
    for (const file of filesToRecheck(shard.table, nowMs)) if ((await check(shard.table, file, deps)) === null) restored++
    if (restored === 0) return null
    // For the jobs that run before this one.
    table.requestPass()
    return { restored }
  },
}
