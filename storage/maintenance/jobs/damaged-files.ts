/** Checks damaged data files again, so that a file that was restored leaves the table's status and the other jobs return to it. */
import type { MaintenanceJob } from '../job.ts'
import { check, filesToRecheck } from '../rewriter/damaged-files.ts'
import { pause } from '../rewriter/step.ts'

export const damagedFilesJob: MaintenanceJob = {
  name: 'check of damaged files',
  isDue: ({ shard, nowMs }, occasion) => occasion !== 'commit' && filesToRecheck(shard.table, nowMs).length > 0,
  async *steps(table, deps) {
    const { shard, nowMs } = table
    let restored = 0
    const errors: unknown[] = []
    for (const file of filesToRecheck(shard.table, nowMs)) {
      yield pause
      if (!shard.table.snapshot.hasFile(file.path)) continue
      await check(shard.table, file, deps).then(
        damage => (restored += Number(damage === null)),
        (error: unknown) => errors.push(error),
      )
    }
    // For the jobs that run before this one.
    if (restored > 0) table.requestPass()
    if (errors.length > 0) throw errors[0]
    return restored === 0 ? null : { restored }
  },
}
