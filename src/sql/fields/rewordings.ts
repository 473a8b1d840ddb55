/** Makes the statements that a refusal suggests, by replacing names in the refused one. */
import type { TableReference } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Suggestion } from '../errors.ts'
import type { Job } from '../job.ts'
import { withRenames } from '../renames.ts'
import { folded, identifier } from '../sql-text.ts'
import { pathText, recordAlias } from './columns.ts'
import type { Mention } from './table-use.ts'
import type { Edit, Rewording, TopicView } from './topic-view.ts'

/** On a topic without typed columns, a field gets its column only when a statement names it. */
const FIELD_NOT_ADDED = /^Binder Error: (?!.* must appear in the GROUP BY).*"value_\w+"/

/** `change` gets a function that writes a path with the same table name as the mention. The columns of the result keep their names. */
export function reworded(
  label: string,
  mentions: readonly Mention[],
  change: (nameOf: (path: readonly string[]) => string) => string,
): Rewording {
  const edits = mentions.flatMap(({ path, table, range, isColumn }): Edit[] => {
    const text = change(names => pathText([...table, ...names])) + (isColumn ? ` AS ${identifier(path.at(-1)!)}` : '')
    return range === null ? [] : [{ ...range, text }]
  })
  return { label, edits }
}

/** Gives the table the alias that makes `names` those of the record. Where it needs its own name, the alias is in a subquery. */
export function asOfRecord({ uses, references }: TopicView, names: readonly string[], sql: string): Rewording {
  const isChanged = ({ path, table }: Mention): boolean => table.length > 0 || names.includes(folded(path[0]!))
  const mentions = uses.flatMap(use => use.mentions).filter(isChanged)
  const aliased = ({ path, start, end }: TableReference): Edit => ({ start, end, text: `${pathText(path)} AS ${recordAlias}` })
  const replaced = names.map(identifier).map(name => `${recordAlias}.${name} AS ${name}`)
  const wrapped = (reference: TableReference): Edit => {
    const { path, start, end } = reference
    const to = `(SELECT * REPLACE (${replaced.join(', ')}) FROM ${pathText(path)} AS ${recordAlias})`
    const written = Buffer.from(sql).toString('utf8', start, end)
    return { start, end, text: withRenames(written, [{ reference: { ...reference, start: 0, end: end - start }, to }]) }
  }
  return {
    otherEdits: references.map(wrapped),
    label: `Use the ${names.join(' and ')} of the Kafka record`,
    edits: [
      ...references.map(aliased),
      ...mentions.flatMap(({ path, range }) => (range === null ? [] : { ...range, text: `${recordAlias}.${pathText(path)}` })),
    ],
  }
}

/**
 * `choices` has, for each lack, its rewordings. The first suggestion takes the first of each, and the second the last of each. Those that
 * DuckDB rejects are left out.
 */
export async function suggestionsFor(job: Job, sql: string, choices: readonly (readonly Rewording[])[]): Promise<Suggestion[]> {
  const suggestions: Suggestion[] = []
  for (const at of [0, -1]) {
    const chosen = choices.flatMap(some => some.filter(({ edits }) => edits.length > 0).at(at) ?? [])
    const tries = [chosen.flatMap(({ edits }) => edits), chosen.flatMap(({ edits, otherEdits = edits }) => otherEdits)]
    for (const text of new Set(tries.map(edits => edited(sql, edits)))) {
      if (chosen.length === 0 || text === suggestions[0]?.sql || !(await binds(job, text))) continue
      suggestions.push({ label: [...new Set(chosen.map(({ label }) => label))].join('. '), sql: text })
      break
    }
  }
  return suggestions
}

function edited(sql: string, edits: readonly Edit[]): string {
  const bytes = Buffer.from(sql)
  let [result, at] = ['', 0]
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start)) {
    if (start < at) continue
    result += bytes.subarray(at, start).toString() + text
    at = end
  }
  return result + bytes.subarray(at).toString()
}

async function binds(job: Job, sql: string): Promise<boolean> {
  try {
    await job.inspect(sql)
    await job.select(`DESCRIBE ${sql}`, 1)
    return true
  } catch (error) {
    if (!(error instanceof SqlError) || job.signal.aborted) throw error
    return FIELD_NOT_ADDED.test(error.message)
  }
}
