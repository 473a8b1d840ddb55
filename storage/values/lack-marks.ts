/**
 * The marks which say that some values of a data file's messages are in no column, and why. A *mark* is a short text in the Delta log that
 * says how the rows of a file were typed (`auto/marks.ts`).
 */
import type { MissReason } from './missed-fields.ts'

/**
 * Why values are in no column. `MissReason` explains the reasons that are not listed here.
 * - `message`: the fields of a message were not read, mostly for lack of its schema. Release 0.4.0 also wrote it for `malformed`
 * - `malformed`: a message has no fields, because it is malformed or of another format
 * - `unknown-field`: the schema of a Protobuf message lacks the field
 * - `moved`: the value is in the column `<name>_<type>`, or in that of a union's branch
 * - `keys`: a field of the values is named `keyFields`, like the column that has the fields of keys
 */
export type LackReason = MissReason | 'malformed' | 'unknown-field' | 'moved' | 'keys'

export interface Lack {
  readonly reason: LackReason
  /** The names from the top down to the field, with dots between them. Absent if the mark stands for any field. */
  readonly field?: string | undefined
}

const prefix = 'lacks:'
/**
 * The reasons whose marks name the field. Other fields are in no schema, so their names may be data, such as the keys of a map, which must
 * not stay in the Delta log after an erasure.
 */
const namedReasons: ReadonlySet<LackReason> = new Set(['type', 'number', 'moved'])
/** Maximum number of marks per file that name a field. */
const namedMax = 16

export function lackMark({ reason, field = '*' }: Lack): string {
  return `${prefix}${reason}${namedReasons.has(reason) && field !== '*' ? `:${encodeURIComponent(field.toWellFormed())}` : ''}`
}

export function isLackMark(mark: string): boolean {
  return mark.startsWith(prefix)
}

/** Returns null for other marks. The reason is not validated, because a later release may have written a new one. */
export function parsedLack(mark: string): Lack | null {
  if (!isLackMark(mark)) return null
  const [reason, field] = mark.slice(prefix.length).split(':') as [LackReason, string?]
  return { reason, field: field && new URLSearchParams(`n=${field}`).get('n')! }
}

/** Removes the field name from all marks beyond the first `namedMax` that have one. */
export function withFewLacks(marks: Iterable<string>): string[] {
  let named = 0
  return [...marks].sort().map(mark => {
    const lack = parsedLack(mark)
    return lack?.field !== undefined && ++named > namedMax ? lackMark({ reason: lack.reason }) : mark
  })
}
