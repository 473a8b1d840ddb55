/** The part of docs/COMPATIBILITY.md about other writers and readers of tables, from the cases that test/living/main.ts must pass. */
import { cases, isAppendVariant, kinds, operations, streamsOf } from '../test/living/cases.ts'
import type { TableKind } from '../test/living/cases.ts'

type Table = (head: readonly string[], rows: readonly (readonly string[])[]) => string

const limits = [
  "A DELETE, UPDATE, MERGE, overwrite or RESTORE on a topic's own table can fail with a conflict if Bayou commits while it runs, and then changes nothing. The test pauses its producer and repeats the job " +
    '([what to do](OTHER-PROGRAMS.md#rows-that-other-programs-delete)).',
  'After an OPTIMIZE or Z-ORDER of delta-rs, some versions of the table can have rows twice, until Bayou takes that commit back ([details](OTHER-PROGRAMS.md#optimize-by-other-programs)). Consumers get them once.',
  'Spark readStream needs `skipChangeCommits` for commits that delete or update rows. The test starts each stream after the job, at the table version before the job. It streams across ADD COLUMN only with `--all-readers`. No stream can read past a VACUUM without retention.',
  "The test appends three kinds of rows to a topic's own table: without a partition or offset, with a partition, and with an offset already filled in. The appends of delta-rs also add columns. `node test/living/large-append.ts WRITER` appends a gigabyte in one commit; CI does not run it.",
  'Frequent appends are twelve commits at intervals of 100 ms, or as fast as the writer can.',
  'Two options of the test are for manual runs: `--transactions` keeps a transaction open during each job, and `--overtaken` lets the broker commit between the start of each job and its commit.',
  "Pathway's rule is a reader in the test that follows the log as Pathway does: if any action of a commit is marked as a data change, it treats all files of that commit as changed data.",
  'DuckDB can only append, must give all columns, and cannot add one.',
  "The tables of this test are in a local folder, and Spark commits with a log store that creates each version only if it is absent. Spark's default log store for S3 can overwrite the commits of other writers. With `--overwriting`, the test uses that log store, and makes it overwrite a commit of the broker in each job. CI only simulates this (`test/storage/flush/replaced-commits.slow.ts`). If a rewrite replaces the commit that gave appended rows their offsets, consumers can get these rows twice.",
]

/** Returns the paragraphs; `table` makes a table in Markdown. */
export function otherProgramsMatrix(table: Table): string[] {
  return [
    '`node test/living/main.ts` runs each operation below with each writer that has it (delta-rs 1.6, DuckDB 1.5, Spark 4.1), beside a producer and consumers, and kills the broker in every fourth job. ' +
      'After each job, consumers at the end, from the start and from the middle, and the readers of the table, must see each row once and at the same offset. delta-rs also reads every version in between; with `--all-readers`, all do. Each run of CI has appends and deletions; [long stages](internals/TESTING.md#ci) have the rest.',
    table(
      ['Operation', "Consumers of a topic's own table see", 'Consumers of an attached table see'],
      operations.map(({ name, own, attached }) => [isAppendVariant(name) ? `${name} (by hand: \`--all-cases\`)` : name, own, attached]),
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
