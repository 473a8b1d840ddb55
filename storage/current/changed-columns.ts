/** Checks whether the rows of a current-state table still have the columns that their records now have in the topic's table. */
import type { TableState } from '../delta/table-state.ts'
import { marksIn, typingOf } from '../delta/typing.ts'
import { valueFieldsOf } from '../delta/value-columns.ts'
import { expectedGaps, isGap } from '../values/auto/marks.ts'
import type { Facts } from './table-format.ts'

/** How the topic's table is typed. Its property can lack the newest gaps, so they are taken from the files. */
export function typingIn({ metadata, files }: TableState): Facts['typing'] {
  const typing = typingOf(metadata)
  if (typing === null) return undefined
  const expected = { ...typing.expected, ...expectedGaps(marksIn(files), valueFieldsOf(metadata)) }
  return { format: typing.format, epoch: typing.epoch, expected }
}

/** Whether records that are already upserted now have other columns. A schema that is new to the topic changes none of them. */
export function hasChangedColumns({ typing: then }: Facts, topic: TableState): boolean {
  const now = typingIn(topic)
  if (now === undefined) return false
  if (now.format !== then?.format || now.epoch !== then.epoch) return true
  // A `gap:` key stands for an object with a field for which no column was left. If the key is gone, older rows may have got a new column.
  if (Object.keys(then.expected).some(key => isGap(key) && !(key in now.expected))) return true
  return Object.entries(now.expected).some(([key, value]) => (key in then.expected ? then.expected[key] !== value : value === 'known'))
}
