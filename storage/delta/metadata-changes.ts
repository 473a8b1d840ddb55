/**
 * Decides whether a commit has a `metaData` action, which fails the running appends of Spark and delta-rs (ADR 8). A flaw in messages is a
 * reason for one only when it first appears. Otherwise the properties that report such flaws are updated when the columns, or the way they
 * are filled, change anyway.
 */
import { expectedGaps, isGap, partsOf } from '../values/auto/marks.ts'
import { decodePath } from './actions.ts'
import type { Metadata } from './actions.ts'
import { appendedSuffix } from './app-ids.ts'
import { flawsOfMarks, isInOtherColumn, withColumnFlaws } from './column-flaws.ts'
import { withCompleteness } from './completeness.ts'
import type { Actions } from './completeness.ts'
import { currentProperty } from './schema.ts'
import type { SnapshotView } from './snapshot.ts'
import { keyOfFlaw, statedLacks } from './stated-flaws.ts'
import type { ColumnFlaw } from './stated-flaws.ts'
import { inheritedLacksOf } from './table-state.ts'
import { isSameTyping, lacksValues, marksIn, marksOfAdd, typingOf, wasTyped, withTyping } from './typing.ts'
import type { MarkedFile, Typing } from './typing.ts'
import { valueFieldsOf } from './value-columns.ts'

/**
 * Returns the table's metadata after a commit, which is the present object if the commit needs no `metaData` action. `wanted`: the metadata
 * as the change alone would leave it.
 */
export function metadataAfter(wanted: Metadata, table: SnapshotView, actions: Actions): Metadata {
  const before = table.metadata
  // A current-state table gets its flaws from its topic.
  if (currentProperty in before.configuration) return wanted
  const typed = withCompleteness(wanted, table, actions)
  const added = actions.adds.map(add => ({ key: decodePath(add.path), marks: marksOfAdd(add, add.path) }))
  const changesColumns = typed.schemaString !== before.schemaString || !isSameTyping(rulesOf(before), rulesOf(typed))
  const stated = statedLacks(before)
  const mayWithdraw = stated.length > 0 && (actions.removes.length > 0 || added.length === 0) && !hasHadAppends(table)
  // Without flaws, `isComplete` only says whether a backfill is under way.
  const isBackfillNews = (metadata: Metadata): boolean =>
    typingOf(metadata)?.isComplete !== typingOf(before)?.isComplete && stated.every(isInOtherColumn)
  const isNew = ({ code }: ColumnFlaw): boolean => !stated.some(flaw => flaw.code === code || code.startsWith(`${flaw.code}:`))
  const mayState = flawsOfMarks(marksIn(added)).some(isNew)
  if (!changesColumns && !mayState && (added.some(lacksValues) || !(mayWithdraw || isBackfillNews(typed)))) return before

  const removed = new Set(actions.removes.map(({ path }) => path))
  const files = [...Array.from(table.allFiles()).filter(({ path }) => !removed.has(path)), ...added]
  const after = withColumnFlaws(withGaps(typed, files), { metadata: before, files, inheritedLacks: inheritedLacksOf(table) })
  if (changesColumns) return after
  const lacks = statedLacks(after)
  if (mayState && lacks.some(isNew)) return after
  const remaining = new Set(lacks.map(keyOfFlaw))
  const withdraws = mayWithdraw && stated.some(flaw => !remaining.has(keyOfFlaw(flaw)))
  return lacks.every(isInOtherColumn) && (withdraws || isBackfillNews(after)) ? after : before
}

/** The table's `Typing` without the parts that flaws in messages change. */
function rulesOf(metadata: Metadata): Typing | null {
  const typing = typingOf(metadata)
  if (typing === null) return null
  const expected = Object.fromEntries(Object.entries(typing.expected).filter(([key]) => !isGap(key)))
  return { ...typing, expected, isComplete: false, wasTyped: wasTyped(typing) }
}

/** Updates `Typing` for the values without a column that earlier commits have added. */
function withGaps(metadata: Metadata, files: readonly MarkedFile[]): Metadata {
  const typing = typingOf(metadata)
  if (typing === null) return metadata
  const marks = marksIn(files)
  const gaps = expectedGaps(marks, valueFieldsOf(metadata))
  const isClosed = ([key, value]: readonly [string, string]): boolean => gaps[key] !== value
  const lacks = files.some(lacksValues) || marks.values().filter(isGap).map(partsOf).some(isClosed)
  return withTyping(metadata, {
    ...typing,
    expected: { ...typing.expected, ...gaps },
    ...(lacks && { isComplete: false, wasTyped: wasTyped(typing) }),
  })
}

function hasHadAppends({ txns }: SnapshotView): boolean {
  return txns.keys().some(appId => appId.endsWith(appendedSuffix))
}
