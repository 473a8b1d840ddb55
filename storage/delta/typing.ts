/**
 * The table property that says how the rows of a table with the format `auto` should be typed, and its comparison with the *marks* of data
 * files: words such as `epoch=2` that say how the rows of a file were typed (docs/internals/FORMATS.md, "Marks").
 */
import { isOwnDataFile } from '../paths.ts'
import { isJsonShape } from '../values/auto/winning-types.ts'
import { isUncounted, parseMarks, partsOf, typingKey, untypedMark } from '../values/auto/marks.ts'
import type { CandidateType } from '../values/auto/candidate-types.ts'
import { parsedLack } from '../values/lack-marks.ts'
import type { Lack } from '../values/lack-marks.ts'
import type { AddFile, Metadata } from './actions.ts'
import type { TableFile } from './table-file.ts'
import { isInFuture } from '../tasks/in-future.ts'
import type { RecordNames } from '../record-names.ts'

export interface Typing {
  /** A hash of the topic's format configs, or `bytes` if it has no typed columns. Configs that yield the same rows have the same hash. */
  readonly format: string
  /** How often all typed files were replaced together with the schema. */
  readonly epoch: number
  /** By the key of a mark, the value that it should have. A file whose mark has another value is stale. */
  readonly expected: Readonly<Record<string, string>>
  /** For readers: every value of every readable message was in a column when this was written (`completeness.ts`). */
  readonly isComplete: boolean
  /** See the function `wasTyped`. Release 0.3.0 stored this in `isComplete`. */
  readonly wasTyped?: boolean
  /**
   * The candidate types that have lost a column's name, each as `path:type` (`candidateKey`). Absent if release 0.3.0 typed the table. That
   * release made every column with a text value a STRING, and such a column keeps its type.
   */
  readonly former?: readonly string[] | undefined
  /** Absent if release 0.10.0 or an earlier one typed the table. Local times, numbers in quotes and ids change none of its column types. */
  readonly rules?: 2 | undefined
  /** Set while all typed files are being replaced. */
  readonly swap?: PendingSwap | undefined
  /** A hash of the changes of columns that a swap could not make. They are not tried again. */
  readonly settled?: string | undefined
  /** Why the backfill has stopped. */
  readonly problem?: string | undefined
}

export interface PendingSwap {
  /** The columns that change their type or are dropped, as paths with dots. Null after a change of the format, when any column may. */
  readonly columns: readonly string[] | null
  /** Set if the table gets other names. The swap then replaces the files without typed columns too, so flushes wait while it is closing. */
  readonly names?: RecordNames | undefined
  /** The winning types: the JSON types that take the names of columns. They are chosen once per swap. */
  readonly heirs?: readonly CandidateType[] | undefined
  /** Bytes of the files whose replacements are written. Updated only a few times per swap. */
  readonly stagedBytes?: number
  /**
   * Until this time (Unix milliseconds), flushes write no typed columns and merges wait, so that the swap can commit without a conflict.
   */
  readonly closingUntilMs?: number
}

const known = new WeakMap<Metadata, Typing | null>()

/** Null if the table has no such property, or another program has damaged it. */
export function typingOf(metadata: Metadata): Typing | null {
  return known.getOrInsertComputed(metadata, () => parsed(metadata.configuration[typingKey]))
}

function parsed(text: string | null | undefined): Typing | null {
  let typing: Partial<Typing> | null
  try {
    typing = JSON.parse(text ?? 'null') as typeof typing
  } catch {
    return null
  }
  const { format, epoch, expected, swap, problem = '', former = [] } = typing ?? {}
  const isSwap = swap === undefined || swap?.columns === null || Array.isArray(swap?.columns)
  const isValid = typeof format === 'string' && Number.isSafeInteger(epoch) && typeof expected === 'object' && expected !== null
  const winners: readonly (Partial<CandidateType> | null)[] = swap?.heirs ?? []
  const hasLists =
    Array.isArray(former) &&
    Array.isArray(winners) &&
    winners.every(winner => Array.isArray(winner?.path) && isJsonShape(String(winner?.shape)))
  return isValid && isSwap && hasLists && typeof problem === 'string' ? (typing as Typing) : null
}

/** Returns `metadata` itself if it has this property already. */
export function withTyping(metadata: Metadata, typing: Typing | null): Metadata {
  if (isSameTyping(typingOf(metadata), typing)) return metadata
  const { [typingKey]: _, ...others } = metadata.configuration
  return { ...metadata, configuration: typing === null ? others : { ...others, [typingKey]: JSON.stringify(typing) } }
}

export function isSameTyping(a: Typing | null, b: Typing | null): boolean {
  return JSON.stringify(a) === JSON.stringify(b)
}

/**
 * Whether there was a time without stale files since the format or a schema last changed. If so, files that other programs rewrite from
 * them are not stale either.
 */
export function wasTyped(typing: Pick<Typing, 'isComplete' | 'wasTyped'>): boolean {
  return typing.wasTyped ?? typing.isComplete
}

export function isClosing(metadata: Metadata, nowMs: number): boolean {
  const untilMs = typingOf(metadata)?.swap?.closingUntilMs ?? 0
  return nowMs < untilMs && !isInFuture(untilMs - CLOSING_MS, nowMs)
}

export function holdsFlushes(metadata: Metadata, nowMs: number): boolean {
  return typingOf(metadata)?.swap?.names !== undefined && isClosing(metadata, nowMs)
}

/** How long a swap stays closing. */
export const CLOSING_MS = 60_000

/** Most files of a table have the same marks, and share their text. */
const texts = new Map<string, string>()
const TEXTS_MAX = 1000

/** A file of release 0.3.0 gets this mark in memory if it has messages in `value`. It is stale if the table expects `allChecked`. */
const uncheckedMark = 'checked=no'
export const allChecked: Typing['expected'] = { checked: 'yes' }

/**
 * Returns the marks of the file that an add action names, as one text. It is empty if they are not known, and undefined for a file of Bayou
 * without typed columns. `key`: the decoded path.
 */
export function marksOfAdd({ tags, stats }: AddFile, key: string): string | undefined {
  const tag = tags?.[typingKey]
  if (typeof tag !== 'string') return isOwnDataFile(key) && stats?.includes('"valueTemplate"') === false ? undefined : ''
  const text = isUncounted(tag) && hasValuesAsBytes(stats ?? '') ? `${tag} ${uncheckedMark}` : tag
  if (texts.size === TEXTS_MAX) texts.clear()
  return texts.getOrInsert(text, text)
}

/** Whether the statistics allow that a message is in the column `value`. A message is stored there if one of its values has no column. */
export function hasValuesAsBytes(stats: string, names: RecordNames = ''): boolean {
  const nulls = (names === '' ? /"nullCount":\{[^{}]*?"value":(\d+)/ : /"nullCount":\{[^{}]*?"valueBytes":(\d+)/).exec(stats)?.[1]
  return nulls === undefined || nulls !== /"numRecords":(\d+)/.exec(stats)?.[1]
}

/** Whether the file may have typed columns, whose types must be those of the table. */
export function isTyped({ marks }: Pick<TableFile, 'marks'>): boolean {
  return marks !== undefined
}

/** Whether a file with these marks was written for other columns than the table has. */
export function isOfOtherEpoch(marks: string | undefined, { epoch }: Typing): boolean {
  return parseMarks(marks).some(mark => mark.startsWith('epoch=') && mark !== `epoch=${epoch}`)
}

export type MarkedFile = Pick<TableFile, 'marks' | 'key'>

/** Whether a file may have values without a column although its marks name none. */
export function isUnchecked({ marks }: MarkedFile): boolean {
  return marks?.endsWith(uncheckedMark) === true
}

/** Whether the marks of a file say that a value is in no column. */
export function lacksValues({ marks }: MarkedFile): boolean {
  const isOfValue = (lack: Lack | null): boolean => lack !== null && lack.reason !== 'moved' && lack.reason !== 'malformed'
  return marks?.includes('lacks:') === true && parseMarks(marks).map(parsedLack).some(isOfValue)
}

/** Whether the marks of a file say that a message has no fields. */
export function hasMalformed({ marks }: Pick<TableFile, 'marks'>): boolean {
  return marks?.includes('lacks:malformed') === true
}

/** Returns a function that tells whether a file is stale: its columns may not be what a flush would make of its records now. */
export function stalenessUnder(
  typing: Pick<Typing, 'format' | 'expected' | 'isComplete' | 'wasTyped'> & Partial<Pick<Typing, 'epoch'>>,
): (file: MarkedFile) => boolean {
  const expected = new Map([...Object.entries(typing.expected), ['format', typing.format]])
  if (typing.epoch !== undefined) expected.set('epoch', String(typing.epoch))
  const byMarks = new Map<string, boolean>()
  const contradicts = (mark: string): boolean => {
    const [key, value] = partsOf(mark)
    return (expected.get(key) ?? value) !== value
  }
  return ({ marks, key }) => {
    if (marks === undefined) return typing.format !== 'bytes'
    if (marks === '') return isOwnDataFile(key) || !wasTyped(typing)
    return byMarks.getOrInsertComputed(marks, () => parseMarks(marks).some(contradicts))
  }
}

/**
 * Returns a function that tells whether a file lacks values although the table `wasTyped`, as a file with appended rows does until it is
 * backfilled. Returns null for other tables. Another program's rewrite of such a file must not count as typed: see `asUntyped`.
 */
export function stalenessOf(metadata: Metadata): ((file: TableFile | undefined) => boolean) | null {
  const typing = typingOf(metadata)
  if (typing === null || !wasTyped(typing)) return null
  const isStale = stalenessUnder(typing)
  return file => file !== undefined && (isStale(file) || lacksValues(file) || hasMalformed(file))
}

/** Gives a file of another program the mark that makes it stale. */
export function asUntyped(add: AddFile): AddFile {
  return { ...add, tags: { [typingKey]: untypedMark, ...add.tags } }
}

/** The marks of all files. */
export function marksIn(files: Iterable<Pick<TableFile, 'marks'>>): Set<string> {
  const distinct = new Set<string | undefined>()
  for (const { marks } of files) distinct.add(marks)
  return new Set(distinct.values().flatMap(text => parseMarks(text)))
}
