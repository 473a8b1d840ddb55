/**
 * A table's metadata has a `Typing`, the state of its typed columns. Its flag `isComplete` tells readers that every value of every readable
 * message is in a column. This file computes the flag (ADR 8), and `metadata-changes.ts` decides whether a commit writes it.
 */
import { expectedGaps } from '../values/auto/marks.ts'
import { decodePath } from './actions.ts'
import type { Commit, Metadata } from './actions.ts'
import { appendedSuffix } from './app-ids.ts'
import type { SnapshotView } from './snapshot.ts'
import { isSameTyping, isUnchecked, lacksValues, marksIn, marksOfAdd, stalenessUnder, typingOf, wasTyped, withTyping } from './typing.ts'
import type { MarkedFile, Typing } from './typing.ts'
import { valueFieldsOf } from './value-columns.ts'

export type Actions = Pick<Commit, 'adds' | 'removes'> & { readonly txns: readonly { readonly appId: string }[] }

/** Whether every value of these files is in a column, and stays there. */
export function isCompleteWith(typing: Typing, files: readonly MarkedFile[]): boolean {
  const isStale = stalenessUnder(typing)
  return wasTyped(typing) && typing.swap === undefined && !files.some(file => isStale(file) || lacksValues(file) || isUnchecked(file))
}

/** Returns the table's metadata after a commit, with `isComplete` updated. `after`: that metadata as the change alone would leave it. */
export function withCompleteness(after: Metadata, before: SnapshotView, { adds, removes, txns }: Actions): Metadata {
  const noted = typingOf(after)
  // A hand-over changes nothing here, because its rows were in the table before. Besides, a `metaData` action for each append would make
  // all concurrent appends fail.
  const isHandOver = removes.length > 0 && txns.some(({ appId }) => appId.endsWith(appendedSuffix))
  if (noted === null || isHandOver) return after
  const added = adds.map(add => ({ key: decodePath(add.path), marks: marksOfAdd(add, add.path) }))
  // A new column makes those files stale that lack fields of the column's object.
  const gaps = expectedGaps([...Object.keys(noted.expected), ...marksIn(added)], valueFieldsOf(after))
  const typing = { ...noted, expected: { ...noted.expected, ...gaps } }
  if (!noted.isComplete) return withTyping(after, typing)
  const removed = new Set(removes.map(({ path }) => path))
  // If the change itself sets `Typing`, the job that made it checked an earlier version of the table, so the files that stay are checked
  // again.
  const kept = isSameTyping(noted, typingOf(before.metadata)) ? [] : Array.from(before.allFiles()).filter(({ path }) => !removed.has(path))
  const isComplete = isCompleteWith(typing, [...kept, ...added])
  return withTyping(after, isComplete ? typing : { ...typing, isComplete, wasTyped: wasTyped(noted) })
}
