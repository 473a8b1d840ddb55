/** A backup reads only the store, so it gives the commits that coordinators have buffered (ADR 7) the time to get there. */
import type { Clock } from '../../storage/env.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { BUFFERED_COMMITS_MS, COMMIT_DURABILITY } from '../config/group-settings.ts'

/** Returns at once if no broker and no group buffers commits. */
export async function awaitBufferedCommits(state: JournalState, clock: Pick<Clock, 'sleep'>): Promise<void> {
  const isBuffering =
    liveIncarnations(state).some(({ host }) => host['commits'] === 'buffered') ||
    state.resources.values().some(({ configs }) => configs[COMMIT_DURABILITY] === 'buffered')
  if (isBuffering) await clock.sleep(BUFFERED_COMMITS_MS)
}
