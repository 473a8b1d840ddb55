/** Lets a user declare the flaws of a current-state table to be false alarms. */
import type { Env } from '../env.ts'
import { increment } from '../erasure/current-table.ts'
import type { CurrentMaintainer } from '../erasure/current-table.ts'
import type { Handlers } from '../flush/shard-calls.ts'
import { StoreError } from '../objects/object-store.ts'
import { storedFlawsOf, withFlaws } from '../current/flaws.ts'
import { appIds } from '../current/table-format.ts'

export interface CurrentCalls {
  /** To the first shard: upserts the flushed records, and accepts the flaws that the table then has. Returns their texts. */
  acceptFlaws(args: null): string[]
}

export function currentHandlers(maintainerOf: () => CurrentMaintainer | null, env: Env, signal: AbortSignal): Handlers<CurrentCalls> {
  return {
    async acceptFlaws() {
      const maintainer = maintainerOf()
      if (maintainer === null) return []
      await maintainer.catchUp()
      return await maintainer.withLog(async log => {
        const state = await log.read()
        const flaws = state === null ? [] : storedFlawsOf(state)
        if (state === null || flaws.length === 0) return []
        const metadata = withFlaws(state.metadata, state.files, true)
        if (metadata === state.metadata) return []
        const txns = [increment(state, appIds.upserts)]
        if (await log.commit({ commitId: env.uuid(), operation: 'MERGE', adds: [], removes: [], txns, metadata }, signal))
          return flaws.filter(text => !storedFlawsOf({ ...state, metadata }).includes(text))
        throw new StoreError('unavailable', 'the current-state table has changed meanwhile')
      })
    },
  }
}
