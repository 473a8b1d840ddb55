/**
 * Decides which columns of a table change to another type (ADR 22). It reads the *marks* of the table's files: notes in the Delta log that
 * count the rows of each candidate type, or name the type that the schema of the newest message declares.
 */
import { unpackStats } from '../../delta/column-stats.ts'
import { newestRecordMs } from '../../delta/retained.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import { isTyped, marksIn } from '../../delta/typing.ts'
import type { Typing } from '../../delta/typing.ts'
import { isJsonShape, shapeNameOf } from '../../values/auto/winning-types.ts'
import { idMapsIn, parseMarks, pathText } from '../../values/auto/marks.ts'
import { isCandidateMark, joinedCandidateMarks, parsedCandidateMark, candidateKey } from '../../values/auto/candidate-marks.ts'
import { areManyCodes, codeShape, jsonTextShape, localShape } from '../../values/auto/candidate-types.ts'
import type { CandidateType, CandidateMark } from '../../values/auto/candidate-types.ts'
import { idRank, idRankOf } from '../../values/ids.ts'
import { columnAt, groupKind, typeAt } from '../../values/value-fields.ts'
import type { ColumnPath, ValueField } from '../../values/value-fields.ts'
import { storedPath } from '../../record-names.ts'

/** Maximum number of replaced column types that are remembered. */
const FORMER_MAX = 256

const marksByFile = new WeakMap<TableFile, readonly CandidateMark[]>()

/**
 * Returns the winning types: the candidate types that are to replace the current type of their column. `former` lists the types that were
 * replaced before. It is undefined if release 0.3.0 typed the table, whose STRING columns do not change by the count of rows.
 */
export function winningTypesIn(
  all: readonly TableFile[],
  columns: readonly ValueField[],
  { former, rules }: Pick<Typing, 'former' | 'rules'>,
): CandidateType[] {
  const files = all.filter(isTyped)
  const ofIds = idMapsIn(rules === undefined ? [] : marksIn(files)).flatMap(path => {
    const shape = shapeForIds(columnAt(columns, path)?.type)
    return shape === null ? [] : { path, shape }
  })
  // The bounds of timestamps are rounded up by a millisecond.
  const newestMs = files.reduce((ms, file) => Math.max(ms, newestRecordMs(file) - 1), -1)
  const marks = joinedCandidateMarks(files.flatMap(candidateMarksOf))
  const winners = [...Map.groupBy(marks, ({ path }) => pathText(path)).values()].flatMap(ofColumn => {
    const { type, sqlType } = columnAt(columns, ofColumn[0]!.path) ?? {}
    if (type === undefined || ofIds.some(({ path }) => path.every((name, i) => name === ofColumn[0]!.path[i]))) return []
    const candidates = ofColumn.filter(({ shape }) => isJsonShape(shape) && shape !== shapeNameOf(type))
    // The type that the newest message's schema declares wins, unless it was replaced before. Otherwise producers with two schemas would
    // flip the column back and forth.
    const declared = candidates.find(
      mark => mark.kind === 'newest' && mark.number >= newestMs && former?.includes(candidateKey(mark)) !== true,
    )
    const [most] = candidates.filter(({ kind }) => kind === 'rows').sort((a, b) => b.number - a.number)
    const codes = candidates.find(
      mark => mark.shape === codeShape && areManyCodes(mark.number, mark.number + ownRows(mark.path, files, type)),
    )
    // A STRING column that codes have won is `plain`.
    const mayPass = type !== 'string' || (sqlType !== 'plain' && (most?.shape === localShape ? rules : former) !== undefined)
    const winner = declared ?? codes ?? (mayPass && most !== undefined && leads(most, files, type) ? most : undefined)
    return winner === undefined ? [] : { path: winner.path, shape: winner.shape }
  })
  return [...winners, ...ofIds]
}

/**
 * Returns the type for a struct that has ids as keys, or null if it stays. A query of its other fields must keep its meaning, so it becomes a
 * map only if these are strings, and JSON text only if it has none.
 */
function shapeForIds(type: ValueField['type'] | undefined): string | null {
  if (typeof type !== 'object' || groupKind(type) !== 'struct') return null
  const named = type.filter(({ name }) => idRankOf(name) === idRank.none)
  return named.length === 0 ? jsonTextShape : named.every(field => field.type === 'string') ? 'map_string_string' : null
}

/** Returns the list of replaced types after a swap: `former`, and the types that lose to `winners`. `columns` are those before the swap. */
export function formerAfter(former: Typing['former'], winners: readonly CandidateType[], columns: readonly ValueField[]): Typing['former'] {
  if (winners.length === 0) return former
  const losers = winners.map(({ path }) => candidateKey({ path, shape: shapeNameOf(typeAt(columns, path) ?? 'other') }))
  return [...new Set([...(former ?? []), ...losers])].slice(-FORMER_MAX)
}

/**
 * Whether a candidate type has more rows than the column's current type, by more than the square root of their sum. Two equally frequent
 * types differ by about that much, and would otherwise flip the column back and forth. A single row is never enough.
 */
function leads({ path, number: rows }: CandidateMark, files: readonly TableFile[], type: ValueField['type']): boolean {
  const own = ownRows(path, files, type, rows)
  return rows - own > Math.sqrt(rows + own)
}

/** Counts the rows that have the column's current type, until there are `enough`. */
function ownRows(path: ColumnPath, files: readonly TableFile[], type: ValueField['type'], enough = Infinity): number {
  let own = 0
  for (const file of files) {
    const counts = candidateMarksOf(file).filter(mark => mark.kind === 'rows' && pathText(mark.path) === pathText(path))
    const others = counts.reduce((sum, { number }) => sum + number, 0)
    const stored = storedPath(file.names ?? '', path)
    const nulls = typeof type === 'string' && type !== 'other' ? unpackStats(file.columnStats)(stored, type).nulls : undefined
    // Without statistics, all rows without a candidate type count for the current type. A STRING column also holds the values of its
    // candidate types, so these are subtracted.
    own += Math.max(0, (file.records ?? Infinity) - (nulls ?? 0) - (nulls === undefined || type === 'string' ? others : 0))
    if (own >= enough) break
  }
  return own
}

function candidateMarksOf(file: TableFile): readonly CandidateMark[] {
  if (!marksByFile.has(file)) {
    const marks = parseMarks(file.marks).filter(isCandidateMark)
    marksByFile.set(
      file,
      marks.flatMap(mark => parsedCandidateMark(mark) ?? []),
    )
  }
  return marksByFile.get(file)!
}
