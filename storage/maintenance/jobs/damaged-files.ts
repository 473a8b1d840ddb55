/** Checks damaged data files again, so that a file that was restored leaves the table's status and the jobs that have skipped it return to it. */
import { skippedUpTo } from '../cleaning-pass.ts'
import type { MaintenanceJob } from '../job.ts'
import { check, filesToRecheck } from '../rewriter/damaged-files.ts'

export const damagedFilesJob: MaintenanceJob = {
  name: 'check of damaged files',
  isDue: ({ shard, nowMs }, occasion) => occasion !== 'commit' && filesToRecheck(shard.table, nowMs).length > 0,
  async run(table, deps) {
    const { shard, nowMs } = table
    let restored = 0
    for (const file of filesToRecheck(shard.table, nowMs)) {
      if ((await check(shard.table, file, deps)) !== null) continue
      restored++
      for (const skipped of [file, ...shard.table.snapshot.slicesOf(file)]) skippedUpTo.delete(skipped)
      table.isTrimDue = true
      table.requestPass()
    }
    return restored === 0 ? null : { restored }
  },
}
