/**
 * Decides what a rewrite does when a row group reaches the limit of templates: begin another row group, or store the rows with further
 * templates as bytes too. Keys in random order make templates that no second row uses, and these cost more space and time than the bytes.
 */
import type { TypedColumns } from '../values/typed-columns.ts'

/** Events with a few labels in any order share 30 % of their templates or more. Messages with seven keys in random order share 12 %. */
const SHARED_TEMPLATES_MIN = 0.2

/** Whether enough templates of a row group, which has `rows` rows, are used by several of them. */
export function sharesTemplates({ templates, templateOf }: TypedColumns, rows: number): boolean {
  const uses = new Int32Array(templates.length + 1)
  for (const id of templateOf.subarray(0, rows)) uses[id]!++
  return uses.subarray(1).filter(count => count > 1).length >= SHARED_TEMPLATES_MIN * templates.length
}
