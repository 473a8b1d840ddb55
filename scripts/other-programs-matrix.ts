/** The part of docs/COMPATIBILITY.md about other writers and readers of tables, from the cases that test/living/main.ts must pass. */
import { cases, kinds, operations, streamsOf } from '../test/living/cases.ts'
import type { Operation, TableKind } from '../test/living/cases.ts'

type Table = (head: readonly string[], rows: readonly (readonly string[])[]) => string

const limits = [
  "A DELETE, UPDATE, MERGE, overwrite or RESTORE on a topic's own table can fail with a conflict if Bayou commits while it runs, and then changes nothing. The test pauses its producer and repeats the job " +
    '([what to do](OPERATIONS.md#rows-that-other-programs-delete)).',
  'After an OPTIMIZE or Z-ORDER of delta-rs, some versions of the table can have rows twice, until Bayou takes that commit back ([details](OPERATIONS.md#optimize-by-other-programs)). Consumers get them once.',
  'Spark readStream needs `skipChangeCommits` for commits that delete or update rows, and is not tested across ADD COLUMN. No stream can read past a VACUUM without retention.',
  "Appends to a topic's own table have rows without a place, with a partition, and with offsets that they claim; those of delta-rs also bring new columns. `node test/living/large-append.ts` appends a gigabyte in one commit, by hand.",
  "Pathway's rule is a reader in the test that follows the log as Pathway does: if one action of a commit changes data, all its files count.",
  'DuckDB can only append, and must give all columns.',
  "The tables of this test are in a local folder, and Spark commits with a log store that creates each version only if it is absent. Spark's default log store for S3 can replace commits; that is tested with an imitation (`test/storage/flush/replaced-commits.test.ts`).",
]

/** Returns the paragraphs; `table` makes a table in Markdown. */
export function otherProgramsMatrix(table: Table): string[] {
  return [
    '`node test/living/main.ts` runs each operation below with each of its writers (delta-rs 1.6, DuckDB 1.5, Spark 4.2), beside a producer and consumers, and kills the broker in every fourth job. ' +
      'After each job, consumers at the end, from the start and from the middle, and the readers of the table, must see each row once and at the same offset. delta-rs also reads every version in between; with `--all-readers`, all do. CI runs this for ten minutes.',
    ...[false, true].map(isAttached => {
      const shown = kinds.filter(kind => kind.isAttached === isAttached)
      const rows = operations.map(({ name, own, attached }) => [
        name,
        isAttached ? attached : own,
        ...shown.map(kind => cellOf(kind, name)),
      ])
      return table(['Operation', 'Consumers see', ...shown.map(({ title }) => `Passes: ${title}`)], rows)
    }),
    limits.map(line => `- ${line}`).join('\n'),
  ]
}

function cellOf(kind: TableKind, operation: Operation): string {
  const writers = cases.filter(one => one.kind === kind && one.operation === operation).map(({ writer }) => writer)
  const readers = [...kind.readers, ...streamsOf(kind, operation)]
  return `by ${writers.join(', ')}${readers.length === 0 ? '' : `; read with ${readers.join(', ')}`}`
}
