/** Deletes data files that nothing refers to. Each run searches a part of a large table; `sweep-schedule.ts` decides when a search begins. */
import { abortAbandoned } from '../../objects/uploads.ts'
import type { MaintenanceJob } from '../job.ts'

export const sweepJob: MaintenanceJob = {
  name: 'sweep',
  isDue: ({ sweep }, occasion) => occasion !== 'commit' && sweep !== null,
  async run(table, { store, env }) {
    const { upkeep, sweep } = table
    const isLeft = sweep?.after === null && (await upkeep.leavesSweep())
    const { deleted, after } = isLeft ? { deleted: 0, after: null } : await upkeep.sweep(sweep?.after)
    table.sweep = after === null ? null : { after }
    // This comes last, so that a refusal does not stop the search.
    if (sweep?.after === null && !isLeft) await abortAbandoned(store, table.shard.table.location, env.clock.now())
    return deleted === 0 ? null : { deleted }
  },
}
