/** What a poll of a table reports. */
import type { Commit } from './actions.ts'

/** Summary of a commit that Bayou did not write. */
export interface ForeignCommit {
  readonly version: number
  readonly operation: string
  readonly adds: number
  readonly removes: number
  /** Whether any row may have been added, deleted or changed, as opposed to moved. */
  readonly dataChange: boolean
  readonly metadataChanged: boolean
  readonly protocolChanged: boolean
}

export interface PollResult {
  readonly version: number
  /** Commits of other writers since the last poll, in order. */
  readonly foreign: readonly ForeignCommit[]
  /**
   * True if `foreign` is incomplete, because there were too many commits or the table was loaded anew. The caller must then treat the whole
   * snapshot as new.
   */
  readonly overlooked: boolean
  readonly suspended: string | null
}

export function foreignCommit(version: number, commit: Commit): ForeignCommit {
  return {
    version,
    operation: commit.commitInfo?.operation ?? 'unknown',
    adds: commit.adds.length,
    removes: commit.removes.length,
    dataChange: commit.adds.some(add => add.dataChange) || commit.removes.some(remove => remove.dataChange),
    metadataChanged: commit.metadata !== undefined,
    protocolChanged: commit.protocol !== undefined,
  }
}
