/**
 * Decides what a rewrite does when a row group reaches the limit of templates: begin another row group, or store the rows with further
 * templates as bytes too. Each row group stores its templates again, and each replay parses them again, so it must save more than that.
 *
 * Where fields are optional, each flush learns templates of its own, and nearly all later rows would be stored twice. Where keys come in
 * random order, later rows either find their template or need one that hardly any other row uses.
 */
import type { TypedColumns } from '../values/typed-columns.ts'

/** Rows with shapes that are drawn independently of each other save at most one row for each template, whatever the number of shapes. */
const savedRowsPerTemplateMin = 1.5
/** Templates shrink far more than messages do: at a seventh, the file has the same size either way, and the replay is slower. */
const savedBytesPerTemplateByteMin = 1 / 6

/**
 * Whether another row group like this one, which has `rows` rows, is worth its templates. The share of rows that it saves from being stored
 * twice is estimated by those in the second half of this one whose template the first half lacks.
 */
export function isWorthNewTemplates(typed: TypedColumns, rows: number): boolean {
  const half = Math.floor(rows / 2)
  const known = new Set(typed.templateOf.subarray(0, half)).add(0)
  const savedRows = 2 * typed.templateOf.subarray(half, rows).filter(id => !known.has(id)).length
  const savedBytes = (typed.bytesOf(rows) * savedRows) / rows
  return savedRows >= savedRowsPerTemplateMin * typed.templates.length && savedBytes >= savedBytesPerTemplateByteMin * typed.templateBytes
}
