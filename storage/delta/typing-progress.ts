/** The progress of the backfill of a table with the format `auto`. It is computed from the log, so any reader can tell. */
import { formatHash, parsedWish } from '../values/auto/marks.ts'
import { hasValueColumns, leafTypeAt } from '../values/value-fields.ts'
import type { ValueField } from '../values/value-fields.ts'
import { isAuto } from '../values/value-formats.ts'
import { widestOf } from '../values/wider-types.ts'
import { namesFor, yieldedParts } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import type { RecordFormats } from '../values/value-formats.ts'
import type { Metadata } from './actions.ts'
import type { TableFile } from './table-file.ts'
import { isTyped, marksIn, stalenessUnder, typingOf } from './typing.ts'
import { takenNamesOf, valueFieldsOf } from './value-columns.ts'
import { namesOf } from './schema.ts'

export interface TypingProgress {
  /** Files whose rows may lack any column, or have it with an earlier meaning. */
  readonly stale: readonly TableFile[]
  /** Columns that wait for a wider type or are about to leave, as paths with dots. Their newer values are in `<name>_<type>` or in `value`. */
  readonly changing: readonly string[]
  /** What is still to be backfilled. All three are 0 when the job is done. */
  readonly files: number
  readonly rows: number
  readonly bytes: number
  /** Why the job has stopped. */
  readonly problem?: string
}

interface Table {
  readonly metadata: Metadata
  /** Every file once. */
  readonly files: readonly TableFile[]
}

/**
 * `config`: the topic's formats of keys and values, which the table's metadata may not reflect yet. Returns null for a table that is not
 * backfilled.
 */
export function typingProgress({ metadata, files }: Table, config: Parameters<typeof formatHash>[0]): TypingProgress | null {
  const noted = typingOf(metadata)
  if (!isAuto(config) && (noted === null || config !== undefined)) return null
  const format = formatHash(config)
  const typing = noted?.format === format ? noted : null
  const isStale = stalenessUnder(typing ?? { format, expected: {}, isComplete: false })
  // Rows that other programs have appended are typed when they have got their offsets.
  const stale = files.filter(file => file.range.kind !== 'none' && isStale(file))
  const wishes = typing?.settled === undefined && config?.hasFixedColumns !== true ? tooNarrow(valueFieldsOf(metadata), marksIn(files)) : []
  const changing = [...new Set([...(typing?.swap?.columns ?? []), ...wishes])]
  const isSwapped = typing?.swap !== undefined || changing.length > 0
  const left =
    wantedNames(metadata, config) !== undefined ? files : isSwapped ? files.filter(file => isTyped(file) || isStale(file)) : stale
  const bytes = left.reduce((sum, file) => sum + file.objectBytes, 0)
  const share = bytes === 0 ? 0 : Math.max(0.01, 1 - (typing?.swap?.stagedBytes ?? 0) / bytes)
  return {
    stale,
    changing,
    files: Math.ceil(left.length * share),
    rows: Math.ceil(left.reduce((sum, file) => sum + (file.records ?? 0), 0) * share),
    bytes: Math.ceil(bytes * share),
    ...(typing?.problem !== undefined && { problem: typing.problem }),
  }
}

/** Returns the names that the topic's configs call for, unless the table has them. Without fields, the message is in `value` again. */
export function wantedNames(metadata: Metadata, config: RecordFormats | undefined): RecordNames | undefined {
  const names = namesOf(metadata)
  if (config === undefined || config.format === 'bytes') return names === '' ? undefined : ''
  if (config.fieldNames === undefined || !hasValueColumns(valueFieldsOf(metadata))) return undefined
  const wanted = namesFor([...yieldedParts(names), ...config.fieldNames.filter(name => !takenNamesOf(metadata).includes(name))])
  return wanted === names ? undefined : wanted
}

/**
 * Returns the columns that lack the values of some rows until they get a wider type. `marks` say how the rows of the data files were typed;
 * a *wish* is a mark that names a column and the type that it needs.
 */
export function tooNarrow(columns: readonly ValueField[], marks: Iterable<string>): string[] {
  return [...marks].flatMap(mark => {
    const wish = parsedWish(mark)
    const type = wish === null ? undefined : leafTypeAt(columns, wish.path)
    return type === undefined || widestOf(type, wish!.type) === type ? [] : wish!.path.join('.')
  })
}
