/** The part of docs/COMPATIBILITY.md about other writers and readers of tables, from the cases that test/living/main.ts must pass. */
import { cases, kinds, operations, streamsOf } from '../test/living/cases.ts'
import type { TableKind } from '../test/living/cases.ts'

type Table = (head: readonly string[], rows: readonly (readonly string[])[]) => string

const limits = [
  'Some of these operations can [fail with a conflict](OTHER-PROGRAMS.md#rows-that-other-programs-delete), or meet a [fault of delta-rs](OTHER-PROGRAMS.md#faults-of-delta-rs).',
  'Spark readStream needs `skipChangeCommits` for commits that delete or update rows. No stream can read past a VACUUM with zero retention.',
  "Pathway's rule stands for a reader that follows the log as Pathway does: if any action of a commit is marked as a data change, it treats all files of that commit as changed data.",
  'DuckDB can only append, must give all columns, and cannot add one.',
  "Spark's default log store for S3 can overwrite the commits of other writers. If a rewrite replaces the commit that gave appended rows their offsets, consumers can get these rows twice.",
]

/** Returns the paragraphs; `table` makes a table in Markdown. */
export function otherProgramsMatrix(table: Table): string[] {
  return [
    'delta-rs 1.8, DuckDB 1.5 and Spark 4.1 can run these operations beside producers and consumers. Consumers and the readers of the table then see each row once, and at the same offset.',
    table(
      ['Operation', "Consumers of a topic's own table see", 'Consumers of an attached table see'],
      operations.map(({ name, own, attached }) => [name, own, attached]),
    ),
    table(['Table', 'Written by', 'Read with'], kinds.map(rowOf)),
    limits.map(line => `- ${line}`).join('\n'),
  ]
}

function rowOf(kind: TableKind): string[] {
  const writers = cases.filter(one => one.kind === kind).map(({ writer }) => writer)
  const readers = [...kind.readers, ...operations.flatMap(({ name }) => streamsOf(kind, name))]
  return [kind.title, ...[writers, readers].map(programs => [...new Set(programs)].join(', '))]
}
